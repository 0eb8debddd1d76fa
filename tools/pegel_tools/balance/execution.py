"""Executes a plan: reassigns a few partitions at a time, and reports the progress in bytes.

Works with any cluster that supports KIP-455. If this process is stopped, reassignments that have
started continue in the cluster.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace

from pegel.admin.admin import Admin
from pegel.admin.types import PlacementDescription
from pegel.client import AsyncClient
from pegel.errors import PegelError
from pegel.runtime.clock import Clock
from pegel.text.plurals import counted
from pegel.types import TopicPartition
from pegel_tools.balance.limit import read_limit, set_limit
from pegel_tools.balance.model import BrokerLoad, Move, PartitionLoad, Plan, PlanError
from pegel_tools.balance.planner import beyond_repair, plan
from pegel_tools.copying.asking import hidden_topics

# Default number of partitions that move at the same time.
CONCURRENT_MOVES = 10
POLL_INTERVAL = 0.5
# The remaining time is estimated from the bytes copied in this many seconds.
RATE_WINDOW = 15.0

Sizes = dict[tuple[str, int, int], int]


@dataclass(frozen=True, slots=True)
class Cluster:
    """The input of the planner; ``moving`` are the reassignments in progress."""

    brokers: tuple[BrokerLoad, ...]
    partitions: tuple[PartitionLoad, ...]
    moving: tuple[Move, ...]

    def with_moving(
        self, planned: Sequence[Move], matters: Callable[[Move], bool]
    ) -> tuple[Move, ...]:
        """Return the moves to wait for: the planned ones, and running ones that the plan needs."""
        changed = {move.partition for move in planned}
        return (*planned, *(m for m in self.moving if m.partition not in changed and matters(m)))


@dataclass(frozen=True, slots=True)
class Progress:
    """How far the moves of a plan have got.

    ``rate`` is in bytes per second; ``seconds_left`` is None until it can be estimated.
    ``awaited``: brokers that are down, and without which some of the moves cannot finish.
    """

    moves_done: int
    moves_total: int
    bytes_done: int
    bytes_total: int
    seconds_left: float | None = None
    rate: float = 0.0
    awaited: tuple[int, ...] = ()


@dataclass(slots=True)
class ExecutionResult:
    """The moves that were rejected or did not end as planned, each with its reason."""

    failed: dict[TopicPartition, str] = field(default_factory=dict)


async def look(admin: Admin, timeout: float) -> Cluster:
    """The cluster as it will be after the current reassignments. Raises PegelError."""
    described, topics, moves, sizes = await asyncio.gather(
        admin.describe_cluster(timeout=timeout),
        admin.list_topics(internal=True, timeout=timeout),
        admin.list_reassignments(timeout=timeout),
        replica_sizes(admin, timeout),
    )
    placement = await _placement(admin, timeout)  # afterwards, so that it has all those topics
    by_partition = {move.partition: move for move in moves}
    bounds, cordoned = placement.replicas_max, placement.cordoned
    brokers = tuple(
        BrokerLoad(
            b.node_id, b.rack, not b.fenced, bounds.get(b.node_id, -1), b.node_id in cordoned
        )
        for b in described.brokers
    )
    partitions, moving = [], []
    for topic in topics:
        may_shrink = topic.name in placement.shrinkable_topics
        async_brokers = frozenset(topic.async_brokers)
        for p in topic.partitions:
            key = TopicPartition(topic.name, p.partition)
            size = max((sizes.get((*key, broker), 0) for broker in p.replicas), default=0)
            replicas, adding = p.replicas, tuple[int, ...]()
            if move := by_partition.get(key):
                replicas, adding = move.target, move.adding
                before = tuple(b for b in move.replicas if b not in adding)
                moving.append(Move(key, before, replicas, size, (), is_under_way=True))
            behind = tuple(b for b in replicas if b not in p.isr)
            partitions.append(
                PartitionLoad(
                    key, replicas, size, behind, adding, p.leader >= 0, may_shrink, async_brokers
                )
            )
    return Cluster(brokers, tuple(partitions), tuple(moving))


async def _placement(admin: Admin, timeout: float) -> PlacementDescription:
    """Apache Kafka has no such limits, and all of its numbers of replicas count as chosen."""
    with suppress(PegelError):  # The controller still refuses a move beyond a bound.
        return await admin.describe_placement(timeout=timeout)
    return PlacementDescription()


async def cordoned_brokers(admin: Admin, timeout: float) -> frozenset[int]:
    """Return the brokers that a new topic cannot count on, because they are being drained."""
    return (await _placement(admin, timeout)).cordoned


async def plan_drain(
    client: AsyncClient, node: int, timeout: float, *, cordons: bool
) -> tuple[Cluster, Plan, frozenset[TopicPartition]]:
    """Return the cluster, the plan that empties a broker, and the partitions that have to stay.

    With ``cordons``, the broker gets no further replicas, unless the drain is refused.

    Raises:
        PegelError, PlanError.
    """
    found = await look(client.admin, timeout)
    is_down = any(b.node_id == node and not b.live for b in found.brokers)
    stuck = beyond_repair(found.brokers, found.partitions, node) if is_down else frozenset()
    planned = plan(found.brokers, found.partitions, leaving=[node], stuck=stuck, balance=False)
    await check_nothing_hidden(client, found, node, timeout)
    if not cordons:
        return found, planned, stuck
    await client.admin.cordon_broker(node, timeout=timeout)
    return await plan_drain(client, node, timeout, cordons=False)  # with what has been added since


async def check_nothing_hidden(
    client: AsyncClient, found: Cluster, node: int, timeout: float
) -> None:
    """Raise a PlanError if broker ``node`` may have replicas of topics that this user cannot see.

    Live brokers name all their replicas. One that is down may have any topic that the others have.
    """
    is_live = any(broker.node_id == node and broker.live for broker in found.brokers)
    sizes = await replica_sizes(client.admin, timeout)
    stored = {topic for topic, _, broker in sizes if broker == node or not is_live}
    listed = {one.partition.topic for one in found.partitions}
    if hidden := await hidden_topics(client, stored - listed):
        raise PlanError(
            f"broker {node} may have replicas of {counted(len(hidden), 'topic')} that this user "
            f"cannot see, such as {min(hidden)}: use a login that may describe all topics"
        )


async def replica_sizes(admin: Admin, timeout: float) -> Sizes:
    """Size in bytes of every replica on a live broker, by topic, partition and broker."""
    return {
        (replica.topic, replica.partition, directory.node_id): replica.size_bytes
        for directory in await admin.describe_log_dirs(timeout=timeout)
        for replica in directory.replicas
    }


async def carry_out(
    admin: Admin,
    clock: Clock,
    moves: Sequence[Move],
    timeout: float,
    on_progress: Callable[[Progress], None],
    *,
    concurrent: int = CONCURRENT_MOVES,
    limit: float | None = None,
    keep_defaults: bool = True,
) -> ExecutionResult:
    """Execute the moves, wait for them, then elect the intended leaders.

    Args:
        limit: bytes per second that each broker may copy, until no partitions move any more.
        keep_defaults: false if the user has chosen the number of replicas that the moves give.

    Raises:
        PegelError: the cluster did not respond within ``timeout`` seconds, or has no such throttle.
    """
    if limit is not None:
        await read_limit(admin, timeout)
    outcome = ExecutionResult()
    # Moves without copying take effect at once and unblock others.
    waiting = deque(sorted((m for m in moves if not m.is_under_way), key=lambda m: bool(m.added)))
    running = {move.partition: move for move in moves if move.is_under_way}
    if running and limit is not None:
        await set_limit(admin, limit, timeout)
    down: set[int] = set()
    were_down: set[int] = set()
    meter = _Meter(clock, moves)
    sizes: Sizes = {}
    while waiting or running:
        begun: dict[TopicPartition, Move] = {}
        while waiting and len(running) + len(begun) < concurrent:
            move = waiting.popleft()
            begun[move.partition] = move
        if begun:
            if limit is not None:  # repeated, as the cluster removes it when idle
                await set_limit(admin, limit, timeout)
            results = await admin.alter_reassignments(
                {move.partition: move.after for move in begun.values()},
                keep_defaults=keep_defaults,
                timeout=timeout,
            )
            for result in results:
                if result.error is not None:
                    outcome.failed[result.partition] = result.error
                    meter.drop(begun.pop(result.partition))
            running |= begun
        under_way = {m.partition for m in await admin.list_reassignments(timeout=timeout)}
        for partition in [p for p in running if p not in under_way]:
            meter.finish(running.pop(partition))
        if running:
            with suppress(PegelError):  # a broker is down; this is only needed for the progress
                brokers = (await admin.describe_cluster(timeout=timeout)).brokers
                down = {broker.node_id for broker in brokers if broker.fenced}
                were_down |= down
                if _copies(running):
                    sizes = await replica_sizes(admin, timeout)
        progress = meter.read(list(running.values()), sizes)
        on_progress(replace(progress, awaited=_awaited(running.values(), down)))
        if running:
            await asyncio.sleep(POLL_INTERVAL)
    if limit is not None and not await admin.list_reassignments(timeout=timeout):
        await set_limit(admin, None, timeout)
    await _check(admin, moves, were_down, timeout, outcome)
    done = [move.partition for move in moves if move.partition not in outcome.failed]
    if done:
        await admin.elect_leaders(done, timeout=timeout)
    return outcome


def _copies(running: dict[TopicPartition, Move]) -> bool:
    return any(move.added for move in running.values())


def _awaited(running: Iterable[Move], down: set[int]) -> tuple[int, ...]:
    """The receivers that are down, and the brokers of partitions that have no live source.

    A move that copies nothing can only be waiting for the replicas that stay: enough of them must
    be in sync before the others are removed.
    """
    found: set[int] = set()
    for move in running:
        found |= down.intersection(move.added or move.after)
        found |= set(move.before) if down.issuperset(move.before) else set()
    return tuple(sorted(found))


async def _check(
    admin: Admin,
    moves: Sequence[Move],
    were_down: set[int],
    timeout: float,
    outcome: ExecutionResult,
) -> None:
    """Moves that somebody else cancelled or changed have ended as well.

    A move has still done its job if another broker took the place of one that was down, unless
    that is a broker that the move was to relieve. The controller may also have added a replica.
    """
    topics = {t.name: t for t in await admin.list_topics(internal=True, timeout=timeout)}
    for move in moves:
        topic = topics.get(move.partition.topic)
        if topic is None or move.partition in outcome.failed:
            continue  # deleted in the meantime
        replicas = topic.partitions[move.partition.partition].replicas
        if (
            len(replicas) < len(move.after)
            or not were_down >= set(move.after) - set(replicas)
            or not set(move.removed).isdisjoint(replicas)
        ):
            outcome.failed[move.partition] = f"it ended with the replicas {list(replicas)}"


class _Meter:
    """Measures the bytes copied and the speed."""

    def __init__(self, clock: Clock, moves: Sequence[Move]) -> None:
        self._clock = clock
        self._moves_total = len(moves)
        self._bytes_total = sum(move.bytes_to_copy for move in moves)
        self._moves_done = 0
        self._bytes_done = 0
        self._samples: deque[tuple[float, int]] = deque([(clock.monotonic(), 0)])

    def finish(self, move: Move) -> None:
        self._moves_done += 1
        self._bytes_done += move.bytes_to_copy

    def drop(self, move: Move) -> None:
        self._moves_total -= 1
        self._bytes_total -= move.bytes_to_copy

    def read(self, running: Sequence[Move], sizes: Sizes) -> Progress:
        copied = self._bytes_done + sum(
            min(sizes.get((*move.partition, broker), 0), move.size_bytes)
            for move in running
            for broker in move.added
        )
        now = self._clock.monotonic()
        self._samples.append((now, copied))
        while now - self._samples[0][0] > RATE_WINDOW and len(self._samples) > 2:
            self._samples.popleft()
        began, before = self._samples[0]
        rate = (copied - before) / (now - began) if now > began else 0.0
        left = self._bytes_total - copied
        seconds = left / rate if rate > 0 else (0.0 if not left else None)
        return Progress(
            self._moves_done, self._moves_total, copied, self._bytes_total, seconds, rate
        )
