"""What a command costs apart from the time on the clock: processor time on each side, and processes on a host."""

import contextlib
import ctypes
import os
import resource
import signal
import subprocess
import tempfile
from collections.abc import Callable, Generator
from pathlib import Path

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


def processes(host: str, run: Callable[[], object]) -> int:
    """How many processes and threads the sshd of a host starts during a run, including those of the login itself."""
    listed = subprocess.check_output(["docker", "top", f"kuboard-ha-lab-{lab.NAME}-{host}", "-o", "pid,args"], text=True)
    sshd = next(line.split()[0] for line in listed.splitlines() if "[listener]" in line)

    with tempfile.TemporaryDirectory() as folder:
        # One file for each process. With `execve` alone, strace still stops at each system call, so it gets the highest priority.
        command = ["nice", "-n", "-20", "strace", "-ff", "-e", "trace=execve", "-o", f"{folder}/process", "-p", sshd]
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as tracer:
            if tracer.stderr is None or "attached" not in tracer.stderr.readline():
                raise RuntimeError(f"strace cannot attach to the sshd of {host}")
            try:
                run()
            finally:
                tracer.send_signal(signal.SIGINT)
                tracer.communicate()
        return len(list(Path(folder).iterdir())) - 1
