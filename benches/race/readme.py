"""The run that a new user gets: three hosts without Docker and Java, a balancer, and the start time of Kuboard's real image."""

import os
import re
from pathlib import Path

from . import cost, lab, site, verify
from .measure import timed
from .tools import Ours


def measure(folder: Path) -> dict[str, dict[str, float]]:
    """A first run, one that changes nothing, and a `status`. The profile of the first one is saved as `readme/trace.json`."""
    lab.down()
    lab.call("boot", "--subnet", f"{lab.NETWORK}.0/24", "--image", "bare", "--topology", "three")
    inventory = site.write(folder / "readme" / "inventory.yaml", with_default_flavour(lab.call("inventory", "three", "slow-standin")))

    up = [Ours.binary, "up", inventory]
    first = timed([*up, "--timings=trace.json"], dict(os.environ), inventory.parent)
    verify.get(f"http://{lab.NETWORK}.20/kuboard-resources/version.json")
    again = timed(up, dict(os.environ), inventory.parent)

    status = [Ours.binary, "status", "--check", inventory]
    processes = cost.processes("node-1", lambda: timed(status, dict(os.environ), inventory.parent))
    return {"first": {"seconds": first.seconds}, "again": {"seconds": again.seconds}, "status": {"processes": processes}}


def with_default_flavour(inventory: str) -> str:
    """The lab's QuestDB has its own Java. The comments name the archive without it."""
    pattern = r"url: .*\n( +sha256: \{ \w+: )\w+ \}\n +# for flavour no-jre: (.*)\n +# with: (\w+)"
    return re.sub(pattern, r"url: \2\n\1\3 }", inventory).replace("flavour: rt", "flavour: no-jre")
