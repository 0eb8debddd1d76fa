"""The events of the day. After each one, the applications have to catch up and commit."""

from __future__ import annotations

import subprocess
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path

import pegel
from dev.campaigns.runner import PEGEL, TIMEOUT, Program, say
from dev.campaigns.small_site.host import peak_memory
from dev.campaigns.uneventful_day.journal import Journal, Symptom
from dev.campaigns.uneventful_day.site import NODES, Site
from pegel.testing import ClusterError
from pegel_bench.chaos.releases import Release

_HOUR, _MB = 3600, 1_000_000
# Longer than a lease, and shorter than a broker's session.
_PAUSE_SECONDS = 1.6
# Longer than any client's session, after which its group goes on at the latest.
_PATIENCE = 70.0
_MEMORY = 256 * _MB
_UPLOADS, _UPLOAD_PARTITIONS, _UPLOAD_RECORDS, _UPLOAD_BYTES = "uploads", 48, 96, 800_000

Commands = Mapping[str, Sequence[str]]


class Day:
    """A site and its applications. Each client's topic and group have the name of that client."""

    def __init__(self, folder: Path, site: Site, commands: Commands, stack: ExitStack) -> None:
        self._folder, self._site, self._commands, self._stack = folder, site, commands, stack
        self._journals = {name: Journal() for name in commands}
        self._programs: dict[str, Program] = {}

    def begin(self) -> None:
        self._site.start(*NODES)
        with pegel.Client(self._site.bootstrap) as client:
            for name in self._commands:
                client.create_topic(name, partitions=3, replication=3)
        self._start_applications()

    def sleep(self) -> None:
        """The brokers' host sleeps through the night."""
        for node in self._site.nodes.values():
            node.pause()
        time.sleep(_PAUSE_SECONDS)
        self._site.advance_clock(8 * _HOUR)
        for node in self._site.nodes.values():
            node.resume()

    def rolling_restart(self, memory: int | None = None) -> None:
        for journal in self._journals.values():
            journal.expected_leader_moves = 2  # The watched partition moves away and back.
        for node in NODES:
            self._site.stop(node)
            self._site.start(node, memory=memory)

    def power_cut(self) -> None:
        self._site.lose_power()
        self._site.start(*NODES)

    def reset_offsets(self) -> None:
        """Each group has to read all its records once more."""
        self._stop_applications()
        for name, journal in self._journals.items():
            words = ["groups", "reset-offsets", name, "--topic", name, "--to-earliest", "--execute"]
            command = [*PEGEL, *words, "--bootstrap", self._site.bootstrap]
            with Program(command, self._folder / "reset.log") as reset:
                if reset.wait():
                    raise ClusterError(f"the offsets were not reset: {reset.output()}")
            journal.read.clear()
        self._start_applications()

    def downtime(self) -> None:
        """Everything is off for longer than records and offsets are kept."""
        self._stop_applications()
        self._site.stop(*NODES)
        self._site.advance_clock(8 * 24 * _HOUR)
        for journal in self._journals.values():
            journal.written.clear()
        self._site.start(*NODES)
        self._start_applications()

    def memory_limit(self) -> None:
        """The nodes move into small containers, and each client uploads a backlog to node 1."""
        self.rolling_restart(_MEMORY)
        with pegel.Client(self._site.bootstrap) as client:
            assignment = dict.fromkeys(range(_UPLOAD_PARTITIONS), NODES[:1])
            client.admin.create_topic(_UPLOADS, assignment=assignment)
        for name, journal in self._journals.items():
            upload = Journal()
            with self._run(name, _UPLOADS, _UPLOAD_RECORDS, _UPLOAD_BYTES) as program:
                with suppress(subprocess.TimeoutExpired):
                    program.wait(_PATIENCE)
                upload.follow(program.output())
            journal.noticed += upload.noticed
            if missing := _UPLOAD_RECORDS - len(upload.written):
                journal.noticed["not uploaded"] += missing
        (node := self._site.nodes[NODES[0]]).check_running()
        say(f"  {node} has needed {peak_memory(node.process.pid) // _MB} MB")

    def settle(self, event: str) -> set[Symptom]:
        """Wait until the applications work again, and return what they have noticed."""
        journals = self._journals
        self._follow()
        before = {name: len(journal.written) for name, journal in journals.items()}
        self._expect("writes stop", lambda name: len(journals[name].written) > before[name] + 10)
        written = {name: set(journal.written) for name, journal in journals.items()}
        self._expect(
            "records are missing", lambda name: written[name] <= journals[name].read.keys()
        )
        with pegel.Client(self._site.bootstrap) as client:
            admin = client.admin
            topics = {n: admin.describe_topic(n, offsets=True, timeout=TIMEOUT) for n in journals}

            def has_committed(name: str) -> bool:
                lags = admin.group_lag(name, timeout=TIMEOUT)
                at = {lag.partition: lag.committed.offset for lag in lags if lag.committed}
                return all(
                    at.get(p.partition, 0) >= (p.end_offset or 0) for p in topics[name].partitions
                )

            self._expect("commits stop", has_committed)
        found = set()
        for name, journal in journals.items():
            for kind, count in sorted(journal.end_event().items()):
                say(f"  {name}: {kind} ({count})")
                found.add(Symptom(event, name, kind))
        return found

    def _expect(self, otherwise: str, holds: Callable[[str], bool]) -> None:
        waiting, deadline = list(self._journals), time.monotonic() + _PATIENCE
        while waiting and time.monotonic() < deadline:
            time.sleep(0.3)
            self._follow()
            for program in *self._programs.values(), *self._site.nodes.values():
                program.check_running()
            waiting = [name for name in waiting if not holds(name)]
        if waiting:  # Even in the earlier release: the rest of the day would prove nothing.
            raise ClusterError(f"{self._folder.name}: {otherwise} with {', '.join(waiting)}")

    def _follow(self) -> None:
        for name, program in self._programs.items():
            self._journals[name].follow(program.output())

    def _run(self, name: str, topic: str, *numbers: int) -> Program:
        arguments = self._site.bootstrap, self._site.clock, topic, *numbers
        log = self._folder / (f"{name}.log" if topic == name else f"{name}-{topic}.log")
        return Program([*self._commands[name], *map(str, arguments)], log)

    def _start_applications(self) -> None:
        for name, journal in self._journals.items():
            journal.expects_assignment = True
            self._programs[name] = self._stack.enter_context(self._run(name, name))

    def _stop_applications(self) -> None:
        for program in self._programs.values():
            program.process.terminate()
        for name, program in self._programs.items():
            if program.wait():
                self._journals[name].noticed["fails while it stops"] += 1
        self._follow()


EVENTS: Mapping[str, Callable[[Day], None]] = {
    "sleep": Day.sleep,
    "rolling-restart": Day.rolling_restart,
    "power-cut": Day.power_cut,
    "reset-offsets": Day.reset_offsets,
    "downtime": Day.downtime,
    "memory-limit": Day.memory_limit,
}


def live_through(
    folder: Path, release: Release | None, commands: Commands, events: Sequence[str]
) -> set[Symptom]:
    """Return what the applications have noticed. Raises ClusterError if one does not recover."""
    folder.mkdir()
    with ExitStack() as stack:
        day = Day(folder, Site(folder, release, stack), commands, stack)
        say(f"{folder.name}: start")
        day.begin()
        found = day.settle("start")
        for event in events:
            say(f"{folder.name}: {event}")
            EVENTS[event](day)
            found |= day.settle(event)
    return found
