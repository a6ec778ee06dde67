"""Runs the benchmark: each tool in turn on new hosts, round by round."""

import sys
from dataclasses import dataclass
from pathlib import Path

from . import cost, lab, loops, tools, verify
from .measure import timed
from .quorum import Quorum
from .route import Route
from .site import Site
from .tools import Logins, Tool
from .writer import Writer

CHANGED = 50000  # the new value of the setting; 10000 before
TALK = "printf 'LogLevel VERBOSE\\n' >/etc/ssh/sshd_config.d/talk.conf && systemctl reload ssh"
COUNT = (
    "journalctl -t sshd --no-pager -o cat | grep -c '^Accepted publickey';"
    "journalctl -t sshd --no-pager -o cat | grep -c '^Starting session'; true"
)


@dataclass
class Benchmark:
    """The benchmark. Passes each result to `note(case, hosts, rtt_ms, tool, **figures)`."""

    folder: Path
    names: list
    note: object

    def round(self, rtt_ms):
        """Six hosts: a first run, runs that change nothing, `status`, and a rolling update."""
        for tool in self._tools():
            with self.built(tool, Site(6), rtt_ms, "first") as (machines, route):
                self._again(tool, machines, rtt_ms, 3)
                if tool.name == "floor":
                    self._logins(machines, route, rtt_ms)
                self.rolled(tool, machines, route, rtt_ms)

    def first_runs(self, rtt_ms: int) -> None:
        """One more first and second run of kuboard-ha and floor, because one slow election can decide their ratio."""
        for tool in self._tools(without=("pyinfra", "ansible")):
            with self.built(tool, Site(6), rtt_ms, "first") as (machines, _):
                self.timed("again", machines, rtt_ms, tool, tool.up())

    def scale(self, count: int) -> None:
        """`count` hosts: runs that change nothing, and `status`. Ansible would take longer than all others together."""
        copies: dict[str, str] = {}
        for tool in self._tools(without=("ansible",)):
            with self.built(tool, Site(count), 0, "first") as (machines, route):
                if tool.name == tools.Ours.name:
                    copies = loops.copy(machines.hosts)
                elif copies:
                    for _ in range(3):
                        self.timed("alone", machines, 0, tool, tool.up())
                    loops.start(copies)
                self._again(tool, machines, 0, 3)
                if tool.name == "floor":
                    self._logins(machines, route, 0)

    def counted(self):
        """Connections, remote commands and bytes of a first run and of a run that changes nothing."""
        for tool in self._tools():
            machines = Site(6)
            lab.renew(machines.hosts)
            for name in machines.hosts:
                lab.on(name, TALK)
            for case in ("first", "again"):
                before = logins(machines)
                with Route(machines.hosts, 0, self.folder, count=True) as route:
                    tool.configure(machines, route)
                    run = timed(tool.up(), tool.environment(), tool.place)
                    tool.clean_up()
                after = logins(machines)
                self.note(
                    f"counts {case}", 6, 0, tool.name,
                    logins=after[0] - before[0], commands=after[1] - before[1],
                    sent=route.counts["sent"], received=route.counts["received"], peak=run.peak,
                )

    def _tools(self, without: tuple[str, ...] = ()) -> list[Tool]:
        return [kind(self.folder) for kind in tools.ALL if kind.name in self.names and kind.name not in without]

    def built(self, tool: Tool, machines: Site, rtt_ms: int, case: str | None) -> "Built":
        """New hosts after a first run, which is recorded as `case`."""
        return Built(self, tool, machines, rtt_ms, case)

    def timed(self, case, machines, rtt_ms, tool, command):
        """Runs a command and records its result."""
        run = timed(command, tool.environment(), tool.place)
        tool.clean_up()
        if case:
            self.note(case, machines.count, rtt_ms, tool.name, seconds=run.seconds, peak=run.peak)
        return run

    def _again(self, tool, machines, rtt_ms, times):
        if rtt_ms == 0:
            self._processor(tool, machines)
        for _ in range(times):
            self.timed("again", machines, rtt_ms, tool, tool.up())
            if tool.has_status:
                self.timed("status", machines, rtt_ms, tool, tool.status())
        if tool.keeps_connections:
            for case, command in (("same exchange", tool.up_like_pyinfra()), ("next", tool.next())):
                # The first run with another inventory records that change on the hosts.
                self.timed(None, machines, rtt_ms, tool, command)
                for _ in range(times):
                    self.timed(case, machines, rtt_ms, tool, command)

    def _processor(self, tool: Tool, machines: Site) -> None:
        """The last host has a replica."""
        seconds = cost.processor_seconds(list(machines.hosts)[-1], lambda: self.timed("again", machines, 0, tool, tool.up()))
        self.note("processor", machines.count, 0, tool.name, **seconds)

    def _logins(self, machines: Site, route: Route, rtt_ms: int) -> None:
        plain = Logins(self.folder)
        plain.configure(machines, route)
        for _ in range(3):
            self.timed("logins", machines, rtt_ms, plain, plain.up())

    def rolled(self, tool: Tool, machines: Site, route: Route, rtt_ms: int, value: int = CHANGED) -> None:
        """A rolling update to this value of the setting."""
        changed = Site(machines.count, snapshot_count=value)
        tool.configure(changed, route)
        members = machines.addresses("etcd")
        with Quorum(members) as quorum, Writer(members) as writer:
            run = timed(tool.roll(), tool.environment(), tool.place)
        tool.clean_up()
        verify.services(changed, verify.password_of(tool, changed))
        self.note(
            "roll", machines.count, rtt_ms, tool.name, seconds=run.seconds,
            longest=writer.longest, written=len(writer.acknowledged), lost=writer.lost, without=quorum.without,
        )


class Built:
    """A context with new hosts on which a tool has made its first run. The result is checked."""

    def __init__(self, benchmark, tool, machines, rtt_ms, case):
        self.benchmark, self.tool, self.machines, self.rtt_ms, self.case = benchmark, tool, machines, rtt_ms, case

    def __enter__(self):
        print(f"{self.tool.name}: {self.machines.count} hosts, {self.rtt_ms} ms", file=sys.stderr, flush=True)
        lab.renew(self.machines.hosts)
        self.route = Route(self.machines.hosts, self.rtt_ms, self.benchmark.folder)
        route = self.route.__enter__()
        self.tool.configure(self.machines, route)
        self.benchmark.timed(self.case, self.machines, self.rtt_ms, self.tool, self.tool.up())
        verify.services(self.machines, verify.password_of(self.tool, self.machines))
        return self.machines, route

    def __exit__(self, *failure):
        self.route.__exit__(*failure)


def logins(machines):
    """(logins, commands) of all hosts, counted in the logs of sshd."""
    pairs = [[int(word) for word in lab.on(name, COUNT).split()] for name in machines.hosts]
    return sum(pair[0] for pair in pairs), sum(pair[1] for pair in pairs)
