"""Bits flip on the disks of all nodes, beside a seed's other faults, and brokers repair them.

Every seed runs the background check every second, and fails if a broker finds damage that no fault
has caused. Some seeds are run a second time, with damage.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, replace
from random import Random

from dev.simulation.cluster.cluster import Cluster, Shape
from dev.simulation.cluster.faults import later
from dev.simulation.cluster.plan import FAULTS_FOR
from pegel.protocol.record_batch.batch import HEADER_SIZE, iter_batches
from pegel_broker.log.partition_log import PartitionLog
from pegel_broker.log.segments.segment import Segment
from pegel_broker.replication.repair.decision import REPAIRS_MAX

FLIPS = 12
PARTS = ("records", "header", ".index", ".timeindex")
# These faults could take the one replica that is left intact.
DESTROY_REPLICAS = {
    "bit-flip",
    "failing-sync",
    "lost-disk",
    "lost-majority",
    "misdirected-write",
    "restored-disk",
}
# Changes of these bytes of a header may look legitimate: the low bytes of the base offset in a log
# with gaps, and the low byte of the leader epoch once a start has rebuilt the epochs from it.
_LOW_OFFSET_BYTES, _LOW_EPOCH_BYTE = {6, 7}, 15


def has_bit_rot(seed: int) -> bool:
    return seed % 7 == 3


def with_checks(shape: Shape, *, small_segments: bool) -> Shape:
    settings = {"log.check.interval.ms": "1000", "log.retention.check.interval.ms": "700"}
    if small_segments:
        settings |= {"log.roll.ms": "3000", "log.index.interval.bytes": "100"}
    return replace(shape, settings=settings | shape.settings)


def check_no_false_findings(cluster: Cluster) -> None:
    """No broker starts a repair or rebuilds an index, unless a fault has changed its files."""
    for n, node in cluster.running():
        if node.replicas is None or cluster.nodes[n].disk.may_be_damaged:
            continue
        rotten = cluster.rotten.get(n, ())
        for replica in node.replicas.unsorted():
            log = replica.log
            is_found = log.finding is not None and log.checkpoints.directory.offline is None
            if is_found and log.folder not in rotten:
                cluster.fail(f"a healthy replica is offline: at node {n}: {log.finding}")
        # The counter also shows findings whose repair has ended since the last look.
        if not rotten and node.replicas.logs.directories[0].stats.corrupt:
            cluster.fail(f"a healthy replica is offline, or was: at node {n}")
        if not rotten and node.replicas.logs.directories[0].stats.rebuilt_indexes:
            cluster.fail(f"an index does not match its batches: at node {n}")


@dataclass(frozen=True, slots=True)
class _Flip:
    node_id: int
    key: tuple[str, int]
    path: str
    origin: object  # see ``MemoryNode``
    position: int
    value: int
    original: int


class BitRot:
    """Damages committed batches and indexes on up to two of a partition's three replicas."""

    def __init__(self, cluster: Cluster) -> None:
        self.flips: list[_Flip] = []
        self.kinds = Counter[str]()  # what has been damaged, and in what kind of log
        self._cluster = cluster
        self._random = Random(f"{cluster.seed}-bit-rot")

    def schedule(self) -> None:
        for _ in range(FLIPS):
            later(self._cluster, 1.0 + FAULTS_FOR * self._random.random(), self._strike)

    def _strike(self, _: None) -> None:
        r, cluster = self._random, self._cluster
        found = [(n, x.log) for n, x in cluster.replica() if self._may_damage(n, x.log)]
        if found:
            n, log = r.choice(found)
            self._damage(n, log)
            twins = [(m, x) for m, x in found if m != n and x.folder == log.folder]
            if twins and r.random() < 0.3 and self._may_damage(*(twin := r.choice(twins))):
                self._damage(*twin)

    def _may_damage(self, n: int, log: PartitionLog) -> bool:
        key = log.topic, log.partition
        state = self._cluster.image().partition(*key)
        earlier = [flip.node_id for flip in self.flips if flip.key == key]
        return (
            state is not None
            and len(state.keeping_up) >= 3
            and log.high_watermark > log.log_start_offset
            and len({n, *earlier}) <= 2
            and earlier.count(n) < REPAIRS_MAX
        )

    def _damage(self, n: int, log: PartitionLog) -> None:
        r, cluster = self._random, self._cluster
        segment, part = r.choice(log.segments), r.choice(PARTS)
        path = segment.path(part if part.startswith(".") else ".log")
        file = cluster.nodes[n].disk.files.get(path)
        if file is None or any(flip.origin is file.origin for flip in self.flips):
            return
        if positions := _positions(log, bytes(file.data), part):
            at = r.choice(positions)
            original = file.data[at]
            file.data[at] ^= 1 << r.randrange(8)
            file.durable = bytes(file.data)
            key = log.topic, log.partition
            self.flips.append(_Flip(n, key, path, file.origin, at, file.data[at], original))
            self.kinds.update([part, *_kinds_of(log, segment)])
            cluster.rotten.setdefault(n, set()).add(log.folder)
            cluster.note(f"FAULT a bit of the {part} flips at n{n}: {path}, byte {at}")

    def restore_last_copies(self) -> None:
        """Follow the runbook where other faults have left only damaged replicas that may lead.

        Brokers must keep those files and wait, because the others may lack acknowledged records.
        The operator restores the files from a copy.
        """
        cluster, flips = self._cluster, list(filter(self._is_there, self.flips))
        for flip in flips:
            if (state := cluster.image().partition(*flip.key)) is None:
                continue
            holders = {*(state.isr or state.elr or state.last_known_elr[:1])}
            if flip.node_id in holders <= {f.node_id for f in flips if f.key == flip.key}:
                cluster.note(f"the operator restores {flip.path} at n{flip.node_id}")
                self.kinds["last copy"] += 1
                machine = cluster.nodes[flip.node_id]
                machine.kill()
                file = machine.disk.files[flip.path]
                file.data[flip.position] = flip.original
                file.durable = bytes(file.data)
                cluster.scheduler.after(0.1, machine.start_if_wanted)

    def left(self) -> list[str]:
        """Return the damage that a replica still has, and the repairs that have not ended."""
        found = [f"{f.path} at node {f.node_id}" for f in self.flips if self._is_there(f)]
        for n, node in self._cluster.running():
            if node.replicas is not None:
                found += [f"{damaged} at node {n}" for damaged in node.replicas.repairs.damaged()]
        return found

    def _is_there(self, flip: _Flip) -> bool:
        machine = self._cluster.nodes[flip.node_id]
        file = machine.disk.files.get(flip.path)
        if file is None or file.origin is not flip.origin:
            return False
        replicas = machine.node and machine.node.replicas
        if replicas and (replica := replicas.replica(*flip.key)):
            # The active segment's index is in memory. Its files are checked once they are used.
            active = replica.log.segments[-1]
            if flip.path in {active.path(".index"), active.path(".timeindex")}:
                return False
        return file.data[flip.position : flip.position + 1] == bytes([flip.value])


def _positions(log: PartitionLog, data: bytes, part: str) -> list[int]:
    """The bytes of this part. Of indexes, those are the positions and the timestamps."""
    if part == ".index":
        return [at for at in range(len(data)) if at % 8 >= 4]
    if part == ".timeindex":
        return [at for at in range(len(data)) if at % 12 < 8]
    spared = {_LOW_EPOCH_BYTE, *(_LOW_OFFSET_BYTES if log.state.has_gaps else ())}
    return [
        start + at
        for start, header in iter_batches(data)
        if log.log_start_offset < header.next_offset <= log.high_watermark
        for at in (range(HEADER_SIZE) if part == "header" else range(HEADER_SIZE, header.size))
        if at not in spared
    ]


def _kinds_of(log: PartitionLog, segment: Segment) -> list[str]:
    kinds = ["active" if segment is log.segments[-1] else "closed"]
    if segment.base_offset < log.cleaned_offset:
        kinds.append("compacted")
    if log.topic.startswith("__"):
        kinds.append("internal")
    return kinds
