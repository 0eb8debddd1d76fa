"""Gives a new cluster its history.

The brokers create the topics and are killed. Then their segments are replaced, and they recover
them as after a crash. So indexes, snapshots and checkpoints are all the brokers' own.
"""

from __future__ import annotations

import shutil
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

import pegel
from dev.campaigns.aged import history as names
from dev.campaigns.aged.history import Batch, History
from pegel.protocol.partitioning import partition_for
from pegel.protocol.record_batch.batch import read_header
from pegel.runtime.checksum import crc32c
from pegel.testing import LocalCluster
from pegel_bench.chaos.transactional_copy import TransactionalCopy
from pegel_bench.load.blocking_client import BlockingClient
from pegel_bench.systems.kafka import KafkaCluster
from pegel_bench.systems.waiting import until

Cluster = LocalCluster | KafkaCluster
# A topic without a history, and with the transactions and groups of `pegel chaos`.
YOUNG, YOUNG_PARTITIONS = "young", 3
_TIMEOUT = 120.0
_CHUNK_BYTES = 1 << 20


@dataclass(frozen=True, slots=True)
class Written:
    """What the first segment of a replica has to begin with for ever."""

    path: Path
    size: int
    crc: int

    def is_intact(self) -> bool:
        return self.path.exists() and _crc(self.path, self.size) == self.crc


@dataclass(frozen=True, slots=True)
class Built:
    """``history_bytes``: the size of what every broker has, which is all but the table."""

    events: Sequence[Written]
    history_bytes: int
    table_node: int
    table_folder: Path
    table_bytes: int


def create_topics(cluster: Cluster) -> None:
    """Raises PegelError, ClusterError."""
    safe = {"min.insync.replicas": 2}
    blocking_client = BlockingClient(cluster.bootstrap)
    with pegel.Client(cluster.bootstrap) as client:
        for name, partitions in (
            (names.EVENTS, names.EVENT_PARTITIONS),
            (names.WATCHED, names.WATCHED_PARTITIONS),
            (YOUNG, YOUNG_PARTITIONS),
            (TransactionalCopy.target_of(YOUNG), YOUNG_PARTITIONS),
        ):
            client.create_topic(
                name, partitions=partitions, replication=3, config=safe, timeout=_TIMEOUT
            )
        try:
            blocking_client.coordinators(
                [names.BUSY_GROUP], _TIMEOUT
            )  # this creates the internal topic
        finally:
            blocking_client.close()
        busy = partition_for(names.BUSY_GROUP, names.OFFSETS_PARTITIONS)
        replicas = client.admin.describe_topic(names.OFFSETS).partitions[busy].replicas
        # Replicas compact independently, so on one machine more of them would only compete for
        # its cores. This one is not on the coordinator that will be killed, and is compacted to
        # its end.
        config = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01"}
        client.admin.create_topic(
            names.TABLE, assignment={0: [replicas[-1]]}, config=config, timeout=_TIMEOUT
        )
    expected = {names.EVENTS: 3 * names.EVENT_PARTITIONS, names.TABLE: 1}
    expected[names.OFFSETS] = 3 * names.OFFSETS_PARTITIONS
    until(
        lambda: all(len(_folders(cluster, topic, "*")) == n for topic, n in expected.items()),
        "the brokers have created their logs",
    )


def write_history(cluster: Cluster, history: History) -> Built:
    """Replace the logs of a cluster whose brokers were killed."""
    events: list[Written] = []
    for partitions, batches in (
        (range(names.FULL_PARTITIONS), history.event_batches()),
        ([names.ABORTS], history.transaction_batches()),
        ([names.PRODUCERS], history.producer_batches()),
    ):
        folders = [folder for n in partitions for folder in _folders(cluster, names.EVENTS, n)]
        size = _write(folders, batches)
        crc = _crc(_segment(folders[0], 0), size)
        events += [Written(_segment(folder, 0), size, crc) for folder in folders]
    commit_bytes = sum(
        _write(_folders(cluster, names.OFFSETS, n), history.commit_batches(n))
        for n in range(names.OFFSETS_PARTITIONS)
    )
    (table,) = _folders(cluster, names.TABLE, 0)
    table_bytes = _write([table], history.table_batches())
    _segment(table, history.keys + history.updates).touch()  # the active one is never compacted
    node = int(table.relative_to(cluster.data_dir).parts[0].removeprefix("node-"))
    history_bytes = sum(written.size for written in events) // 3 + commit_bytes
    return Built(events, history_bytes, node, table, table_bytes)


def _folders(cluster: Cluster, topic: str, partition: int | str) -> list[Path]:
    """The folders of a partition's replicas, once they say which topic they belong to."""
    found = cluster.data_dir.glob(f"node-*/**/{topic}-{partition}/partition.metadata")
    return sorted(path.parent for path in found)


def _segment(folder: Path, base_offset: int) -> Path:
    return folder / f"{base_offset:020d}.log"


def _write(folders: Sequence[Path], batches: Iterable[Batch]) -> int:
    """Make these batches the log of each folder. Returns their size."""
    for folder in folders:
        for path in folder.glob("0*"):  # segments, their indexes, and snapshots
            path.unlink()
    first, *others = folders
    total = 0
    file = _segment(first, 0).open("wb", buffering=_CHUNK_BYTES)
    try:
        room = names.SEGMENT_BYTES
        for batch in batches:
            if len(batch) > room:
                file.close()
                path = _segment(first, read_header(batch).base_offset)
                file, room = path.open("wb", buffering=_CHUNK_BYTES), names.SEGMENT_BYTES
            file.write(batch)
            room -= len(batch)
            total += len(batch)
    finally:
        file.close()
    for path in first.glob("*.log"):
        for folder in others:
            shutil.copyfile(path, folder / path.name)
    return total


def _crc(path: Path, size: int) -> int:
    """The checksum of the first ``size`` bytes."""
    crc = 0
    with path.open("rb") as file:
        while chunk := file.read(min(size - file.tell(), _CHUNK_BYTES)):
            crc = crc32c(chunk, crc)
    return crc
