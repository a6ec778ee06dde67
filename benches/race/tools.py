"""The tools. Each writes its own input files and returns the command lines that are measured."""

import os
import shutil
import sys
import tempfile
from pathlib import Path

from . import lab, site

PEERS = Path(__file__).resolve().parents[1] / "peers"
BIN = Path(sys.executable).parent
# The first key exchange of Paramiko, which is pyinfra's SSH client.
PYINFRA_EXCHANGE = "curve25519-sha256@libssh.org"


class Tool:
    """`up` builds the hosts and can be repeated; `roll` brings a changed etcd setting to one member after the other."""

    name = ""
    has_status = False  # whether it has a `status` command
    keeps_connections = False  # whether its connections can stay open for the next command

    def __init__(self, folder: Path):
        self.folder = folder / self.name
        self.place = self.folder  # the working directory of its process
        self.folder.mkdir(parents=True, exist_ok=True)

    def configure(self, machines, route):
        """Writes the input files."""
        raise NotImplementedError

    def up(self):
        """The command line of a run."""
        raise NotImplementedError

    def roll(self):
        """The command line of a rolling update. Most tools use the same one."""
        return self.up()

    def environment(self):
        """The environment variables of its process."""
        return dict(os.environ)

    def clean_up(self):
        """Ends everything that a run leaves behind, so that the next run starts as in a pipeline."""


class Ours(Tool):
    """kuboard-ha, release build."""

    name = "kuboard-ha"
    has_status = True
    keeps_connections = True
    binary = Path(os.environ.get("CARGO_TARGET_DIR", lab.REPOSITORY / "target")) / "release" / "kuboard-ha"

    def configure(self, machines, route):
        self.inventory = site.write(self.folder / "inventory.yaml", machines.inventory(route.config))
        self.open = site.write(self.folder / "open.yaml", machines.inventory(route.config, persist="60s"))
        config = site.write(self.folder / "ssh_config", f"KexAlgorithms {PYINFRA_EXCHANGE}\n{route.config.read_text()}")
        self.same_exchange = site.write(self.folder / "same-exchange.yaml", machines.inventory(config))

    def up(self):
        return [self.binary, "up", "--yes", self.inventory]

    def next(self):
        """Leaves its connections open, and uses those of the command before."""
        return [self.binary, "up", "--yes", self.open]

    def up_like_pyinfra(self) -> list[str | Path]:
        """Logs in with the key exchange of pyinfra."""
        return [self.binary, "up", "--yes", self.same_exchange]

    def status(self):
        return [self.binary, "status", self.inventory]


class Floor(Tool):
    """The manual as one shell script per host, on all hosts in parallel."""

    name = "floor"

    def configure(self, machines, route):
        self.site = site.write(self.folder / "site.sh", machines.shell())
        self.config = route.config

    def up(self):
        return [PEERS / "floor" / "run", self.site, self.config]

    def roll(self):
        return [*self.up(), "roll"]


class Ansible(Tool):
    """ansible-playbook, without connections from an earlier run."""

    name = "ansible"
    control = None

    def configure(self, machines, route):
        self.inventory = site.write(self.folder / "hosts.yml", machines.ansible())
        self.config = route.config
        self.clean_up()
        # A short path, because the path of a control socket may have only about 100 characters.
        self.control = tempfile.mkdtemp(prefix="race")

    def up(self):
        return [BIN / "ansible-playbook", "-i", self.inventory, PEERS / "ansible" / "site.yml"]

    def environment(self):
        return {
            **os.environ,
            "PATH": f"{BIN}:{os.environ['PATH']}",
            "ANSIBLE_CONFIG": str(PEERS / "ansible" / "ansible.cfg"),
            "ANSIBLE_SSH_ARGS": f"-F {self.config} -o ControlMaster=auto -o ControlPersist=60s",
            "ANSIBLE_SSH_CONTROL_PATH_DIR": str(self.control),
            "ANSIBLE_HOME": str(self.folder / "home"),
        }

    def clean_up(self):
        if self.control:
            for socket in Path(self.control).iterdir():
                os.spawnvp(os.P_WAIT, "ssh", ["ssh", "-q", "-o", f"ControlPath={socket}", "-O", "exit", "none"])
            shutil.rmtree(self.control, ignore_errors=True)
            os.makedirs(self.control)


class Pyinfra(Tool):
    """pyinfra with a plain deploy."""

    name = "pyinfra"

    def __init__(self, folder):
        super().__init__(folder)
        # pyinfra keeps the order of operations only if the deploy is in its working directory.
        self.place = PEERS / "pyinfra"

    def configure(self, machines, route):
        self.inventory = site.write(
            self.folder / "inventory.py", machines.pyinfra(route.ports, route.key, route.known_hosts)
        )

    def up(self):
        return [BIN / "pyinfra", "-y", self.inventory, "deploy.py"]


class Logins(Tool):
    """One `ssh HOST true` for each host in parallel, to measure the logins alone."""

    name = "ssh true"

    def configure(self, machines, route):
        self.addresses, self.config = list(machines.hosts.values()), route.config

    def up(self):
        every = " & ".join(f"ssh -F {self.config} -o BatchMode=yes {address} true" for address in self.addresses)
        return ["sh", "-c", f"{every} & wait"]


ALL = [Ours, Floor, Ansible, Pyinfra]
