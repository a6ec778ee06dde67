"""What a command costs apart from the time on the clock: processor time on each side, and processes on a host."""

import contextlib
import ctypes
import os
import resource
import statistics
import subprocess
import time
from collections.abc import Callable, Generator

from . import lab

PR_SET_CHILD_SUBREAPER = 36
SSHD = "sshd=$(systemctl show -p MainPID --value ssh)"
# The kernel adds the times of a process to those of its parent when it ends.
AWAIT_LOGOUT = """timeout 30 sh -c "while pgrep -P $sshd >/dev/null; do sleep 0.1; done" """


def processor_seconds(host: str, run: Callable[[], object], times: int = 3) -> dict[str, float]:
    """The mean of some runs: on this machine with all SSH clients, and on one host with all that its sshd starts."""
    host_before = host_seconds(host)
    own_before = own_seconds()
    with awaiting_daemons():
        for _ in range(times):
            run()

    controller = own_seconds() - own_before
    return {"controller": controller / times, "host": (host_seconds(host) - host_before) / times}


def own_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def host_seconds(host: str) -> float:
    ticks = lab.on(host, f"{SSHD}; {AWAIT_LOGOUT} && cut -d ' ' -f 14-17 /proc/$sshd/stat")
    return sum(map(int, ticks.split())) / os.sysconf("SC_CLK_TCK")


@contextlib.contextmanager
def awaiting_daemons() -> Generator[None, None, None]:
    """Adopts the SSH masters that leave their tool, so that their time counts."""
    prctl = ctypes.CDLL(None).prctl
    prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    yield
    with contextlib.suppress(ChildProcessError):
        while True:
            os.wait()
    prctl(PR_SET_CHILD_SUBREAPER, 0, 0, 0, 0)


def processes(host: str, run: Callable[[], object], times: int = 9) -> int:
    """The median of the processes and threads that a host starts during a run, less those that it starts in as much idle time."""
    init = subprocess.check_output(["docker", "inspect", "-f", "{{.State.Pid}}", f"kuboard-ha-lab-{lab.NAME}-{host}"], text=True)

    def last_id() -> int:
        return int(subprocess.check_output(["nsenter", "--pid", "--target", init.strip(), "cat", "/proc/sys/kernel/ns_last_pid"]))

    def count() -> int:
        before, begun = last_id(), time.monotonic()
        run()
        after = last_id()
        time.sleep(time.monotonic() - begun)
        return (after - before) - (last_id() - after)

    return statistics.median_high(count() for _ in range(times))
