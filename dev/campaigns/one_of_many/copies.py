"""Copies of the program as processes that can be killed and paused, and what they have written."""

from __future__ import annotations

import asyncio
import os
import re
import signal
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path
from types import TracebackType

import pegel
from dev.campaigns.one_of_many.journal import LOCK, TOPIC, Entry
from pegel.testing import LocalCluster
from pegel_tools.addons.locks.waiting import lock_queues

ROOT = Path(__file__).resolve().parents[3]


class Copies:
    """A number of copies at one cluster; a copy that is killed is started again."""

    def __init__(self, cluster: LocalCluster, count: int) -> None:
        self.cluster = cluster
        self._resources = ExitStack()
        self._client = self._resources.enter_context(pegel.Client(cluster.bootstrap))
        self._output = self._resources.enter_context(tempfile.TemporaryFile())  # noqa: SIM115
        self._started = 0
        replicas = min(3, len(cluster.nodes))
        self._client.create_topic(
            TOPIC, partitions=1, replication=replicas, config={"fencing.lock": LOCK}
        )
        self.running: dict[int, subprocess.Popen[bytes]] = {}
        for _ in range(count):
            self.start()

    def __enter__(self) -> Copies:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        for process in self.running.values():
            process.kill()
            process.wait()
        self._resources.close()

    def start(self) -> None:
        self._started += 1
        command = [
            sys.executable,
            "-m",
            "dev.campaigns.one_of_many.worker",
            self.cluster.bootstrap,
            f"copy-{self._started}",
        ]
        process = subprocess.Popen(command, cwd=ROOT, stdout=self._output)
        self.running[process.pid] = process

    def owner(self) -> int | None:
        """The process that has the lock."""

        async def ask() -> int | None:
            async with pegel.AsyncClient(self.cluster.bootstrap) as client:
                queues = await lock_queues(client, 60)
            for queue in queues:
                found = re.search(r"process (\d+)$", queue.places[0].name)
                return None if found is None else int(found[1])
            return None

        pid = asyncio.run(ask())
        return pid if pid in self.running else None

    def kill(self, pid: int) -> None:
        """Kill a copy, and start another one."""
        process = self.running.pop(pid)
        process.kill()
        process.wait()
        self.start()

    def pause(self, pid: int) -> None:
        os.kill(pid, signal.SIGSTOP)

    def resume(self, pid: int) -> None:
        os.kill(pid, signal.SIGCONT)

    def check_running(self) -> None:
        """Raises AssertionError: one has ended by itself."""
        ended = [pid for pid, process in self.running.items() if process.poll() is not None]
        assert not ended, f"copies ended by themselves: {ended}"

    def count(self, line: bytes) -> int:
        """How often the copies have printed this line."""
        return os.pread(self._output.fileno(), 1 << 30, 0).split(b"\n").count(line)

    def written(self) -> list[Entry]:
        """All records so far."""
        with self._client.consumer(partitions=[(TOPIC, 0)], offset_reset="earliest") as consumer:
            end = self._client.admin.describe_topic(TOPIC, offsets=True).partitions[0].end_offset
            found: list[Entry] = []
            while len(found) < (end or 0):
                batch = consumer.next_batch(timeout=180)
                assert batch is not None
                found += map(Entry.from_bytes, batch.values)
        return found
