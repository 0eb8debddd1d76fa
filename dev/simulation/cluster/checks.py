"""Invariants that must hold at every moment, whatever fails; checked from outside the tested code.

``Observer`` sees each append and each committed metadata entry as it happens. After each step,
``Checker.step`` applies the rules to the replicas (``_facts``), partitions and metadata that
have changed in it, according to ``marks``; at intervals, ``Checker.look`` checks everything,
regardless of marks.
"""

from __future__ import annotations

import asyncio
import zlib
from bisect import bisect_left
from collections.abc import Callable, Iterator, Set
from contextlib import contextmanager
from struct import Struct
from typing import Any
from unittest import mock

from dev.simulation.cluster.chosen_moves import ChosenMoves
from dev.simulation.cluster.cluster import Cluster
from dev.simulation.cluster.kernel import SimLoop
from dev.simulation.cluster.marks import changes_noted
from dev.support.compaction_history import records_of
from pegel.protocol.record_batch.batch import BatchHeader, iter_batches, read_header
from pegel_broker.log.partition_log import PartitionLog
from pegel_broker.log.results import Buffer
from pegel_broker.node.node import Node
from pegel_broker.replication.partition.partition import Follower, Leader
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_controller.metadata import MetadataImage
from pegel_controller.metadata.image import PartitionState
from pegel_controller.node.node import ControllerNode
from pegel_controller.raft.states import Leader as RaftLeader

# Topics that need two replicas in sync: losing one disk does not affect them.
DURABLE = frozenset({"main", "fast", "t"})
INTERVAL = 0.5  # simulated seconds
Key = tuple[int, int]  # a topic id as a number (which is fast to hash), and a partition
# Node id and current process of a replica, the replica, and the type of its state: see ``_facts``.
Facts = tuple[Any, ...]
Loops = Set[SimLoop | None]
_CRC_AT = 17  # offset within a batch
_checksum: Callable[[Any, int], tuple[int]] = Struct(">I").unpack_from  # type: ignore[assignment]


class Observer:
    """Patched into the code during a simulation; sees what would be missed between two checks."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        # The latest epoch in which a leader wrote to a partition, and which node that was.
        self.writers: dict[Key, tuple[int, str]] = {}
        self.entries: dict[int, tuple[int, int]] = {}  # metadata: index -> term, checksum
        self.appends = 0
        self.moves = ChosenMoves(cluster)

    @contextmanager
    def installed(self) -> Iterator[None]:
        append, apply = PartitionLog.append_as_leader, ControllerNode.apply
        lead, await_offset = PartitionLog._append_at_end, LocalReplica.await_offset
        observer = self

        def append_as_leader(log: PartitionLog, records: Any, epoch: int, *more: Any) -> Any:
            result = append(log, records, epoch, *more)
            observer.on_append(log, epoch)
            return result

        def lead_log(log: PartitionLog, batch: Buffer, *more: Any) -> Any:
            observer.on_transaction(log, read_header(batch))
            return lead(log, batch, *more)

        def await_acks(replica: LocalReplica, operation: Any, *, all_replicas: bool) -> bool:
            if not all_replicas:
                observer.on_acknowledging_alone(replica)
                observer.moves.on_acknowledged_alone(replica, operation.required_offset)
            return await_offset(replica, operation, all_replicas=all_replicas)

        def apply_entry(node: ControllerNode, index: int, term: int, data: bytes) -> None:
            is_new, before = index not in observer.entries, node.image
            observer.on_entry(node, index, term, data)
            apply(node, index, term, data)
            if is_new:
                observer.moves.on_committed(before, node.image)

        with (
            changes_noted(self.cluster.changed),
            mock.patch.object(PartitionLog, "append_as_leader", append_as_leader),
            mock.patch.object(PartitionLog, "_append_at_end", lead_log),
            mock.patch.object(LocalReplica, "await_offset", await_acks),
            mock.patch.object(ControllerNode, "apply", apply_entry),
        ):
            yield

    def on_append(self, log: PartitionLog, epoch: int) -> None:
        """No two brokers write to a partition in one epoch, nor in an older epoch than before.

        Only a leader without a lease may append in an older epoch: it acknowledges nothing alone.
        """
        loop = asyncio.get_running_loop()
        assert isinstance(loop, SimLoop)
        node = loop.name.partition(".")[0]
        key = (log.topic_id.int, log.partition)
        newest, writer = self.writers.get(key, (-1, ""))
        where = f"{log.topic}-{log.partition}"
        if epoch < newest and self._holds_lease(node):
            self.cluster.fail(
                f"two writers: {node} appends to {where} in epoch {epoch}, {writer} did in {newest}"
            )
        elif epoch == newest and node != writer:
            self.cluster.fail(f"two writers: {node} and {writer} append to {where} in {epoch}")
        self.writers[key] = max((epoch, node), (newest, writer))
        self.appends += 1

    def _holds_lease(self, name: str) -> bool:
        machine = next(machine for machine in self.cluster.nodes.values() if machine.name == name)
        assert machine.node is not None
        assert machine.node.replicas is not None
        return machine.node.replicas.authority.holds_lease(machine.clock.monotonic())

    def on_acknowledging_alone(self, replica: LocalReplica) -> None:
        """A leader that has a successor acknowledges no write that only it has."""
        core = replica.core
        topic = self.cluster.image().topics_by_id.get(replica.topic_id)
        if topic is None or core.partition >= len(topic.partitions):
            return
        state = topic.partitions[core.partition]
        if state.leader_epoch > core.state.epoch and state.leader not in {-1, core.node_id}:
            self.cluster.fail(
                f"two writers: node {core.node_id} acknowledges {replica.name} alone, although "
                f"node {state.leader} has replaced it"
            )

    def on_transaction(self, log: PartitionLog, header: BatchHeader) -> None:
        """A producer must not write after its successor, or its next transaction, has begun."""
        newest = self.cluster.producer_epochs.get(header.producer_id, -1)
        if not header.is_control and header.is_transactional and header.producer_epoch < newest:
            self.cluster.fail(
                f"zombie: epoch {header.producer_epoch} of producer {header.producer_id} writes to "
                f"{log.topic}-{log.partition}, and {newest} has begun"
            )

    def on_entry(self, node: ControllerNode, index: int, term: int, data: bytes) -> None:
        """Every controller applies the same entry at an index (state machine safety)."""
        entry = (term, zlib.crc32(data))
        if self.entries.setdefault(index, entry) != entry:
            self.cluster.fail(f"metadata: entry {index} is not the same at node {node.node_id}")


class Checker:
    """Remembers earlier observations, for values that must never decrease."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.leaders: dict[tuple[Key, int], int] = {}
        self.committed: dict[Key, int] = {}
        self.content: dict[Key, dict[int, tuple[int]]] = {}  # checksums by offset
        self.originals: dict[tuple[Key, int], bytes] = {}  # whole batches of compacted topics
        self.marks: dict[LocalReplica, int] = {}
        self.terms: dict[str, int] = {}
        self.indexes: dict[str, int] = {}
        self.newest_image = 0
        self.elected: dict[int, int] = {}  # by Raft term
        self.images: dict[tuple[SimLoop, str], MetadataImage] = {}
        self.metadata: dict[int, MetadataImage] = {}  # by index
        self.compared = 0
        self.spares_passing = False  # topics that may lose what is in sync on only one node
        self.registered: set[int] = set()  # nodes whose current process is the one in the metadata
        # The state at the last check, which was either correct or has been reported: of replicas,
        # of the same by partition and node, and of partitions.
        self.seen: dict[LocalReplica, Facts] = {}
        self.replicas: dict[Key, dict[int, Facts]] = {}
        self.judged: dict[Key, PartitionState] = {}  # removed when a replica changes
        # Partitions with several nodes that consider themselves the leader, and which of them
        # accept writes.
        self.contested: dict[Key, list[int]] = {}
        self.missed_wakeups: dict[Node, int] = {}

    def step(self) -> None:
        """After each step: check what was marked as changed in it."""
        changed = self.cluster.changed
        if changed.metadata or changed.replicas:
            self._look_at(changed.metadata, changed.replicas)
        if self.contested:
            self._one_writer()

    def look(self) -> None:
        """Check everything, whether marked or not."""
        loops = {machine.loop for machine in self.cluster.nodes.values()}
        self._look_at(loops, loops)
        self._one_writer()
        self._no_missed_wakeups()

    def _look_at(self, metadata: Loops, replicas: Loops) -> None:
        """Check these processes' metadata and replicas, and the partitions that have changed."""
        cluster, changed, news = self.cluster, set[Key](), False
        self.spares_passing = cluster.may_lose_one_copy
        for n, node in cluster.running():
            loop = cluster.nodes[n].loop
            if loop in metadata:
                news |= self._metadata(n, node)
            if loop in replicas:
                self._replicas(n, node, changed)
        cluster.changed.clear()
        image = cluster.image()
        if metadata:
            registered = {n for n, node in cluster.running() if _is_registered(n, node, image)}
            if registered != self.registered:
                self.registered, changed = registered, set(self.replicas)
        for key in changed:
            self.judged.pop(key, None)
        # An image older than one seen before lacks some decisions; the next one that does not
        # counts as changed.
        if image.index >= self.newest_image:
            self.newest_image = image.index
            for key in self.replicas if news else changed:
                self._partition(key, image)

    def _no_missed_wakeups(self) -> None:
        """Followers and producers are notified of each change, without a periodic check."""
        for n, node in self.cluster.running():
            missed = 0 if node.replicas is None else node.replicas.stats.missed_wakeups
            if missed > self.missed_wakeups.get(node, 0):
                self.cluster.fail(f"node {n} has missed {missed} wake-ups of fetches of followers")
            self.missed_wakeups[node] = missed

    # -- individual nodes

    def _metadata(self, n: int, node: Node) -> bool:
        """Terms and the applied index never decrease while a process lives. True: it has changed.

        A crash may undo a term that was not yet synced, as nobody has heard of it. (The simulation
        of Raft checks that everything a node sent was synced before.)
        """
        loop, news = self.cluster.nodes[n].loop, False
        assert loop is not None
        if node.controller is not None:
            raft = node.controller.raft
            term = raft.term
            core = raft._node
            if core is not None and isinstance(core.state, RaftLeader):
                first = self.elected.setdefault(term, n)
                if first != n:
                    self.cluster.fail(f"raft: nodes {first} and {n} lead in term {term}")
            news = self._same_metadata(f"controller {n}", loop, node.controller.image)
            before = self.terms.get(loop.name, 0)
            if term < before:
                self.cluster.fail(f"raft: node {n} goes from term {before} to {term}")
            self.terms[loop.name] = term
        if node.session is not None:
            index = node.session.image.index
            if index < self.indexes.get(loop.name, 0):
                self.cluster.fail(f"metadata: broker {n} goes back to index {index}")
            self.indexes[loop.name] = index
            news |= self._same_metadata(f"broker {n}", loop, node.session.image)
        return news

    def _same_metadata(self, who: str, loop: SimLoop, image: MetadataImage) -> bool:
        """All nodes that applied up to an index have the same metadata."""
        before = self.images.get((loop, who))
        if before is image or not image.index:
            return False
        self.images[loop, who] = image
        known = self.metadata.setdefault(image.index, image)
        if known is not image:
            self.compared += 1
            if known != image:
                self.cluster.fail(f"metadata: {who} has others up to index {image.index}")
        return True

    def _replicas(self, n: int, node: Node, changed: set[Key]) -> None:
        """Check the changed replicas of a node, and add their partitions to ``changed``."""
        seen, spares_passing = self.seen, self.spares_passing
        for replica in node.replicas.unsorted() if node.replicas is not None else ():
            if spares_passing and replica.core.topic not in DURABLE:
                continue
            facts = _facts(n, node, replica)
            if seen.get(replica) != facts:
                seen[replica] = facts
                key = (replica.topic_id.int, replica.core.partition)
                self.replicas.setdefault(key, {})[n] = facts
                self._replica(n, key, replica)
                changed.add(key)

    def _replica(self, n: int, key: Key, replica: LocalReplica) -> None:
        core = replica.core
        state, mark = core.state, core.high_watermark
        where = f"{core.topic}-{core.partition}"
        if isinstance(state, Leader):
            if sum(facts[3] is Leader for facts in self.replicas[key].values()) > 1:
                self.contested.setdefault(key, [])
            first = self.leaders.setdefault((key, state.epoch), n)
            if first != n:
                self.cluster.fail(f"two leaders of {where} in epoch {state.epoch}: {first}, {n}")
            if n not in state.isr:
                self.cluster.fail(f"leader {n} of {where} is not in its ISR {state.isr}")
            if mark > replica.log.stored_offset and replica.log.offline is None:
                self.cluster.fail(f"high watermark {mark} of {where} is not stored at its leader")
        before = self.marks.get(replica, 0)
        # If a follower's disk has corrupted data, it may copy records from its leader again.
        is_rotten = replica.log.folder in self.cluster.rotten.get(n, ())
        is_damaged = is_rotten or self.cluster.nodes[n].disk.may_be_damaged
        if mark < before and not (isinstance(state, Follower) and is_damaged):
            self.cluster.fail(f"high watermark of {where} at node {n} falls: {before} to {mark}")
        self.marks[replica] = mark
        if mark > self.committed.get(key, 0):
            self._committed(key, replica, mark)

    def _committed(self, key: Key, replica: LocalReplica, mark: int) -> None:
        """Remember what is committed: it must stay so."""
        self.committed[key] = mark

    # -- individual partitions

    def _there(self, key: Key) -> list[tuple[int, LocalReplica]]:
        """The replicas of a partition whose node is running and has not removed them."""
        nodes, spares_passing = self.cluster.nodes, self.spares_passing
        return [
            (n, facts[2])
            for n, facts in self.replicas[key].items()
            if nodes[n].node is facts[1]
            and not facts[2].log.deleted
            and not (spares_passing and facts[2].core.topic not in DURABLE)
        ]

    def _one_writer(self) -> None:
        """No two leaders of a partition hold a lease for it at the same time."""
        for key, told in list(self.contested.items()):
            there = self._there(key)
            accepting = [n for n, replica in there if self._accepts_writes(n, replica)]
            if len(accepting) > 1 and accepting != told:
                self.cluster.fail(f"two leaders accept writes for {_name(there)}: {accepting}")
            self.contested[key] = accepting
            if sum(isinstance(replica.core.state, Leader) for _, replica in there) < 2:
                del self.contested[key]

    def _accepts_writes(self, n: int, replica: LocalReplica) -> bool:
        machine, state = self.cluster.nodes[n], replica.core.state
        node = machine.node
        return (
            isinstance(state, Leader)
            and not state.resigned
            and replica.log.offline is None
            and not machine.paused
            and node is not None
            and node.replicas is not None
            and node.replicas.authority.holds_lease(machine.clock.monotonic())
        )

    def _partition(self, key: Key, image: MetadataImage) -> None:
        some = next(iter(self.replicas[key].values()))
        known = image.topics_by_id.get(some[2].topic_id)
        if known is None or key[1] >= len(known.partitions):
            return
        state = known.partitions[key[1]]
        if self.judged.get(key) is state:
            return
        self.judged[key] = state
        there, committed = self._there(key), self.committed.get(key, 0)
        trusted = {*state.isr, *state.elr}
        for n, replica in there:
            if replica.log.offline is not None:
                continue
            if n in trusted and n in self.registered:
                self._holds_all(n, replica, state, committed)
            core = replica.core.state
            if (
                isinstance(core, Leader)
                and core.epoch == state.leader_epoch
                and core.partition_epoch <= state.partition_epoch
                and not set(state.isr) <= set(core.maximal_isr)
            ):
                self.cluster.fail(
                    f"{_name(there)}: the controller's ISR {state.isr} is not within its "
                    f"leader's maximal ISR {core.maximal_isr}"
                )
        self._same_content(key, [one for one in there if one[0] in trusted], committed)

    def _holds_all(
        self, n: int, replica: LocalReplica, state: PartitionState, committed: int
    ) -> None:
        """Every eligible leader has everything that was acknowledged, in its files."""
        confirmed = max(replica.log.stored_offset, replica.log.state.durability.confirmed_offset)
        if confirmed < committed:
            self.cluster.fail(
                f"node {n} may lead {replica.core.topic}-{replica.core.partition} "
                f"(ISR {state.isr}, ELR {state.elr}) and holds up to {confirmed} of {committed}"
            )

    def _same_content(
        self, key: Key, trusted: list[tuple[int, LocalReplica]], committed: int
    ) -> None:
        """Batches below the high watermark are identical on all eligible leaders.

        A follower that catches up gets them as they are after its leader's compaction.
        """
        known = self.content.setdefault(key, {})
        for n, replica in trusted:
            limit = min(committed, replica.core.high_watermark)
            # Backwards, until reaching one that was compared before.
            for offset, cached in _cached_below(replica, limit):
                found = _checksum(cached, _CRC_AT)
                before = known.setdefault(offset, found)
                if before is not found and before == found:
                    break
                if replica.log.config.compact_policy:
                    batch = bytes(cached)
                    original = self.originals.setdefault((key, offset), batch)
                    if before != found and _is_left_of(batch, original):
                        continue
                if before != found:
                    self.cluster.fail(
                        f"{_name(trusted)}@{offset} at node {n} is another batch than committed"
                    )


def _cached_below(replica: LocalReplica, limit: int) -> Iterator[tuple[int, Buffer]]:
    """The base offset and the bytes of each cached batch below ``limit``, the newest first."""
    tail = replica.log._tail
    for index in range(bisect_left(tail._offsets, limit, tail._head) - 1, tail._head - 1, -1):
        run = tail._buffers[index]
        for at, header in reversed(list(iter_batches(run))):
            if header.base_offset < limit:
                yield header.base_offset, run[at : at + header.size]


def _is_left_of(batch: bytes, original: bytes) -> bool:
    """Whether compaction can have made ``batch``: it only removes records."""
    records = records_of(original)
    return _identity(batch) == _identity(original) and all(
        record in records for record in records_of(batch)
    )


def _identity(batch: bytes) -> tuple[int, ...]:
    """The fields of the header that compaction must not change."""
    header = read_header(batch)
    return (
        header.base_offset,
        header.last_offset,
        header.partition_leader_epoch,
        header.producer_id,
        header.producer_epoch,
        header.base_sequence,
        header.is_transactional,
        header.is_control,
    )


def _is_registered(n: int, node: Node, image: MetadataImage) -> bool:
    """Until a restarted node has registered, the metadata describes its previous process."""
    broker = image.brokers.get(n)
    return (
        node.session is not None
        and broker is not None
        and node.session.broker_epoch == broker.broker_epoch
    )


def _facts(n: int, node: Node, replica: LocalReplica) -> Facts:
    """All attributes of a replica that the rules use.

    Batches enter and leave the tail of a log only at its ends, so comparing the last one is enough.
    """
    core, log = replica.core, replica.log
    state, tail = core.state, log._tail
    buffers = tail._buffers
    led: tuple[Any, ...] = ()
    if isinstance(state, Leader):
        led = (state.isr, state.proposed, state.partition_epoch)
    return (
        n,
        node,
        replica,
        type(state),
        state.epoch,
        led,
        core.high_watermark,
        log,
        log.stored_offset,
        log.offline,
        log.deleted,
        len(buffers),
        tail._head,
        buffers[-1] if buffers else None,
    )


def _name(there: list[tuple[int, LocalReplica]]) -> str:
    core = there[0][1].core
    return f"{core.topic}-{core.partition}"
