"""Copies of the program as processes, and what they have written."""

from __future__ import annotations

import asyncio
import re
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

import pegel
from dev.campaigns.one_of_many.journal import LOCK, TOPIC, Entry
from dev.campaigns.runner import Program
from dev.support.losses import read_committed
from pegel.testing import LocalCluster
from pegel_tools.addons.locks.waiting import lock_queues


@dataclass
class Copies:
    bootstrap: str
    programs: list[Program]

    def owner(self) -> Program | None:
        """The copy that has the lock."""

        async def ask() -> int | None:
            async with pegel.AsyncClient(self.bootstrap) as client:
                queues = await lock_queues(client, 60)
            for queue in queues:
                found = re.search(r"process (\d+)$", queue.places[0].name)
                return None if found is None else int(found[1])
            return None

        pid = asyncio.run(ask())
        return next((program for program in self.programs if program.process.pid == pid), None)

    def check_running(self) -> None:
        """Raises ClusterError: a copy has exited by itself."""
        for program in self.programs:
            program.check_running()

    def count(self, line: str) -> int:
        """How often the copies have printed this line."""
        return sum(program.output().splitlines().count(line) for program in self.programs)

    def acknowledged(self) -> list[Entry]:
        """The records whose acknowledgement a copy has reported so far."""
        output = "".join(program.output() for program in self.programs)
        values = re.findall(r"acknowledged (\[.*?\])", output)
        return [Entry.from_bytes(value.encode()) for value in values]

    def written(self) -> list[Entry]:
        """All records so far."""
        with pegel.Client(self.bootstrap) as client:
            return [Entry.from_bytes(record.value) for record in read_committed(client, TOPIC)]


@contextmanager
def running_copies(cluster: LocalCluster, count: int, folder: Path) -> Iterator[Copies]:
    with pegel.Client(cluster.bootstrap) as client:
        replicas, config = min(3, len(cluster.nodes)), {"fencing.lock": LOCK}
        client.create_topic(TOPIC, partitions=1, replication=replicas, config=config)
    command = [sys.executable, "-m", "dev.campaigns.one_of_many.worker", cluster.bootstrap]
    with ExitStack() as stack:
        logs = [folder / f"copy-{number}.log" for number in range(1, count + 1)]
        programs = [stack.enter_context(Program(command, log)) for log in logs]
        yield Copies(cluster.bootstrap, programs)
