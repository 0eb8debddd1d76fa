"""A history with synced topics, slow flushes and power cuts; see ``disasters``.

A synced and an unsynced topic are written all the time. The power of all nodes fails in the middle
of one node's disk calls, and sometimes while that node stops.
"""

from __future__ import annotations

import asyncio
import itertools
from collections import defaultdict
from contextlib import suppress
from unittest.mock import patch

import pegel
from dev.simulation.cluster.disaster_site import TOPIC, DisasterSite
from dev.simulation.cluster.machine import LOGS, NodeMachine
from dev.simulation.cluster.site_clients import CACHING, start_with
from pegel_broker.log.checkpoint_files import CLEAN_SHUTDOWN_FILE, JOURNAL_FILES
from pegel_broker.log.journal import journal
from pegel_broker.log.journal.format import BLOCK, Entry, decode_head, read_entries

SYNCED, PARTITIONS = "payments", 8
_SAVED_SUFFIXES = (".log", ".index", ".timeindex", ".snapshot")


class _Writes:
    """Writes to each partition, and checks the disks whenever a synced record is acknowledged."""

    def __init__(self, site: DisasterSite) -> None:
        self._site = site
        self._numbers = itertools.count()
        self.acknowledged: defaultdict[int, list[bytes]] = defaultdict(list)
        self.goes_on = False
        self._loop, self._client, _ = site.cluster.client("writer")
        self._tasks: list[asyncio.Task[None]] = []

    def start(self) -> None:
        self.goes_on = True
        places = [(TOPIC, 0), *((SYNCED, number) for number in range(PARTITIONS))]
        self._tasks = [self._loop.start(self._write(*place)) for place in places]

    def have_ended(self) -> bool:
        return all(task.done() for task in self._tasks)

    async def _write(self, topic: str, partition: int) -> None:
        while self.goes_on:
            await asyncio.sleep(0.05 * self._site.random.random())
            value = b"<payment %d>" % next(self._numbers)
            with suppress(pegel.PegelError):
                await self._client.send(topic, value, partition=partition)
                if topic == SYNCED:
                    self._on_acknowledged(partition, value)

    def _on_acknowledged(self, partition: int, value: bytes) -> None:
        self.acknowledged[partition].append(value)
        state = self._site.cluster.image().partition(SYNCED, partition)
        for machine in (self._site.nodes[n] for n in (() if state is None else state.isr)):
            if value not in _synced_bytes(machine, partition):
                self._site.cluster.fail(f"acknowledged before its sync: {value!r}, {machine.name}")


def _synced_bytes(machine: NodeMachine, partition: int) -> bytes:
    """Return the bytes of the partition's segments and of the journal that are on the disk."""
    folder, files = f"{LOGS}/{SYNCED}-{partition}/", machine.disk.files.items()
    found = [f.durable for p, f in files if p.startswith(folder) and p.endswith(".log")]
    for path, file in files:
        if path.endswith(JOURNAL_FILES) and (lap := decode_head(file.durable)) is not None:
            entries = read_entries(file.durable, lap)
            found += [bytes(entry.batches) for entry in entries if isinstance(entry, Entry)]
    return b"".join(found)


@patch.object(journal, "FILE_BYTES_MAX", 16 * BLOCK)  # so that checkpoints are frequent
def power_fails_during_syncs(site: DisasterSite) -> None:
    """Twice, so that the second cut hits logs that were recovered and truncated."""
    start_with(site, CACHING)
    settings = {"write.caching": "false", "min.insync.replicas": "2"}
    site.do(
        site.client.admin.create_topic(
            SYNCED, partitions=PARTITIONS, replication=3, config=settings
        )
    )
    for machine in site.nodes.values():
        machine.disk.flush_seconds = site.random.choice((0.001, 0.005, 0.02))
        machine.disk.torn = True
        _watch_clean_shutdown(site, machine)
    writes = _Writes(site)
    for _ in range(2):
        site.until_healthy()
        writes.start()
        site.wait(0.3 + 0.3 * site.random.random())
        cut_power_in_a_disk_call(site, sorted(site.nodes), may_stop=True)
        writes.goes_on = False
        for n in site.random.sample(sorted(site.nodes), len(site.nodes)):
            site.wait(0.5 * site.random.random())
            site.switch_on(n)
        site.until("repeating the interrupted writes", writes.have_ended)
    site.until_healthy()
    if not writes.acknowledged:
        site.cluster.fail("no progress: no synced record was acknowledged")
    for machine, (partition, values) in itertools.product(
        site.nodes.values(), writes.acknowledged.items()
    ):
        kept = _synced_bytes(machine, partition)
        if lost := [value for value in values if value not in kept]:
            site.cluster.fail(f"a synced record is lost: {lost[0]!r}, {machine.name}")


def _watch_clean_shutdown(site: DisasterSite, machine: NodeMachine) -> None:
    """The clean-shutdown file promises that the logs' files are complete and synced."""
    disk, mark = machine.disk, f"{LOGS}/{CLEAN_SHUTDOWN_FILE}"

    def check(call: str, path: str) -> None:
        is_saving = call == "sync" and path.removesuffix(".tmp").endswith(_SAVED_SUFFIXES)
        if is_saving and machine.stopping and path.startswith(LOGS) and disk.exists(mark):
            site.cluster.fail(f"a clean-shutdown file comes before a sync: {path}")

    disk.fault = check


def cut_power_in_a_disk_call(site: DisasterSite, running: list[int], *, may_stop: bool) -> None:
    """Cut the power of all nodes, during a disk call of one that is ``running``."""

    def cut() -> None:
        for machine in site.nodes.values():
            machine.down, machine.disk.crash_in = 1, None
            machine.power_off()

    chosen = site.nodes[site.random.choice(running)]
    chosen.disk.crash_in, chosen.disk.on_crash = site.random.randint(1, 250), cut
    if may_stop and site.random.random() < 0.5:
        chosen.down = 1
        chosen.stop()
    site.until("the power cut", lambda: chosen.loop is None)
    cut()
