"""Reads partitions for consumers and followers, up to the offset that each may see."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from typing import TypeVar

from pegel.protocol.errors import ErrorCode
from pegel.runtime import Clock
from pegel_broker.log.errors import LogError
from pegel_broker.log.results import ReadResult
from pegel_broker.replication.leader.follower_progress import FollowerProgress
from pegel_broker.replication.partition.metadata_cache import MetadataCache
from pegel_broker.replication.partition.partition import Leader
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_broker.replication.partition.replicas import LocalReplicas
from pegel_broker.replication.partition.throttle import RateLimit
from pegel_broker.replication.results import FetchItem, FetchPlan, PartitionFetchResult
from pegel_broker.replication.send_memory import SendMemory
from pegel_controller.metadata import MetadataImage

_ALL = 2**31
# How long a consumer that waits at the log end keeps followers up to date, in seconds.
LONGEST_LOOK = 60.0
# Reads from disk in progress, by the index of their result.
Pending = dict[int, asyncio.Future[ReadResult]]
Numbered = TypeVar("Numbered", list[PartitionFetchResult], dict[int, PartitionFetchResult])


@dataclass(frozen=True, slots=True)
class ReadContext:
    """What every ``FetchReader`` on this broker needs.

    ``limit`` is leader.replication.throttled.rate (KIP-73).
    """

    clock: Clock
    metadata: MetadataCache
    partitions: LocalReplicas
    followers: FollowerProgress
    limit: RateLimit
    sending: SendMemory


class FetchReader:
    """Reads the items of one plan in order, within its ``max_bytes``."""

    def __init__(self, source: ReadContext, plan: FetchPlan, size: int = 0) -> None:
        """``size``: bytes that the response already has."""
        self._source = source
        self.plan = plan
        self.size = size
        # What the response may still hold in memory.
        self._memory_bytes = source.sending.answer_bytes()
        self.urgent = False  # an error or a divergence: respond without waiting
        # Read to the end by a consumer, while the latest records are only now being sent to
        # followers.
        self.held: list[LocalReplica] = []
        # Where this follower had already acknowledged more than this fetch says.
        self.contradicted: list[LocalReplica] = []
        self.pending: Pending = {}

    def read(self, number: int, item: FetchItem) -> PartitionFetchResult:
        result = self._read(number, item)
        if result.error is ErrorCode.OFFSET_NOT_AVAILABLE:
            return result  # it will be available later: wait for it
        if result.error or result.diverging is not None or result.preferred_read_replica >= 0:
            self.urgent = True
        return result

    def _read(self, number: int, item: FetchItem) -> PartitionFetchResult:
        source, plan = self._source, self.plan
        replica = source.partitions.find(item)
        if replica is None:
            return _not_found(source.metadata.image, item)
        core, log = replica.core, replica.log
        state = log.state
        follower = plan.replica_id >= 0
        if follower or not plan.allow_follower:
            error = core.check_leader(item.current_leader_epoch)
        else:
            error = core.check_replica(item.current_leader_epoch)
        if not error and state.offline is not None:
            # A failed log may look shorter than it is, and a follower would truncate to match.
            error = ErrorCode.KAFKA_STORAGE_ERROR
        elif not error and follower and replica.is_being_cut:
            error = ErrorCode.NOT_LEADER_OR_FOLLOWER
        elif not error and follower and not core.has_replica(plan.replica_id):
            # The metadata of one side is stale. This leader could not use the follower's offset,
            # which is sent only once, so the follower has to fetch again (as in Kafka).
            error = ErrorCode.UNKNOWN_LEADER_EPOCH
        if error:
            leader_id, leader_epoch = replica.leader_hint
            return PartitionFetchResult(error, leader_id=leader_id, leader_epoch=leader_epoch)
        committed = core.high_watermark
        # Followers get every record, and compute the last stable offset themselves.
        stable = committed if follower else log.last_stable_offset(committed)
        result = PartitionFetchResult(
            high_watermark=committed,
            last_stable_offset=stable,
            log_start_offset=state.log_start_offset,
        )
        if not isinstance(core.state, Leader) and item.fetch_offset > core.high_watermark:
            # This follower is behind what the consumer has read elsewhere or written itself. Until
            # its high watermark gets there, it cannot tell whether that offset exists (KIP-392).
            result.error = ErrorCode.OFFSET_NOT_AVAILABLE
            return result
        held = not follower and replica.hurry(min(plan.max_wait_ms / 1000, LONGEST_LOOK))
        try:
            if item.last_fetched_epoch >= 0:
                result.diverging = _divergence(replica, item)
                if result.diverging is not None:
                    return result
            if not follower and plan.rack and isinstance(core.state, Leader):
                result.preferred_read_replica = _preferred_replica(
                    source.metadata, replica, plan.rack, item.fetch_offset
                )
                if result.preferred_read_replica >= 0:
                    replica.send_readers_elsewhere()
                    return result
            limit = (
                state.log_end_offset if follower else stable if plan.read_committed else committed
            )
            room = min(item.max_bytes, plan.max_bytes - self.size)
            throttled = follower and replica.throttled_as_leader and self._is_limited(replica)
            if throttled and source.limit.wait(source.clock.monotonic()) > 0:
                self._hear(replica, item)
                return result
            min_one = self.size == 0
            read = (
                log.read(
                    item.fetch_offset,
                    max(room, 0),
                    limit_offset=limit,
                    min_one=min_one,
                    memory_bytes=self._memory_for(replica),
                )
                if room > 0 or min_one
                else ReadResult([], 0, item.fetch_offset, item.fetch_offset)
            )
        except LogError as refused:
            result.error = refused.code
            return result
        if follower:
            before = core.high_watermark
            self._hear(replica, item)
            if core.high_watermark > before and replica.is_read_elsewhere():
                self.urgent = True  # consumers that read from this follower are waiting for it
            result.high_watermark = result.last_stable_offset = core.high_watermark
        if throttled:
            size = room if isinstance(read, asyncio.Future) else read.size
            source.limit.take(source.clock.monotonic(), size)
        if plan.read_committed:
            result.find_aborted = log.aborted_from(item.fetch_offset)
        if isinstance(read, asyncio.Future):
            self.pending[number] = read
            self.size += max(room, 1)  # what it may return; later items get the rest
        else:
            result.take(read)
            if held and read.next_offset >= limit:
                self.held.append(replica)
            self.size += read.size
            if read.stored is None:
                self._memory_bytes -= read.size
            if read.size and read.next_offset < limit and room < item.max_bytes:
                # There is more, but not in this response: do not wait for min_bytes.
                self.urgent = True
        return result

    def _hear(self, replica: LocalReplica, item: FetchItem) -> None:
        """Apply the log end offset and log start offset that a follower reports."""
        if item.fetch_offset < replica.core.end_at(self.plan.replica_id):
            self.contradicted.append(replica)
        self._source.followers.on_fetch(replica, self.plan, item)

    def _memory_for(self, replica: LocalReplica) -> int:
        """How many bytes of the newest batches the response may hold in memory.

        Acknowledgements wait for in-sync followers, so those always get the newest batches from
        memory and do not pay for slow consumers.
        """
        state, replica_id = replica.core.state, self.plan.replica_id
        if replica_id >= 0 and isinstance(state, Leader) and replica_id in state.isr:
            return _ALL
        return max(0, self._memory_bytes)

    def _is_limited(self, replica: LocalReplica) -> bool:
        """Whether the KIP-73 quota of this leader applies to the fetch."""
        state = replica.core.state
        return (
            self._source.limit.limited
            and isinstance(state, Leader)
            and self.plan.replica_id not in state.isr
        )


def _not_found(image: MetadataImage, item: FetchItem) -> PartitionFetchResult:
    """Why this broker does not have the partition, and who leads it (KIP-951)."""
    name = item.topic
    if not name:
        topic = image.topics_by_id.get(item.topic_id)
        if topic is None:
            return PartitionFetchResult(ErrorCode.UNKNOWN_TOPIC_ID)
        name = topic.name
    state = image.partition(name, item.partition)
    if state is None:
        return PartitionFetchResult(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    return PartitionFetchResult(
        ErrorCode.NOT_LEADER_OR_FOLLOWER, leader_id=state.leader, leader_epoch=state.leader_epoch
    )


def _divergence(replica: LocalReplica, item: FetchItem) -> tuple[int, int] | None:
    """Where the fetcher's log diverges from this one, so that it can truncate (KIP-595).

    Raises:
        LogError: OFFSET_OUT_OF_RANGE if no common epoch is known.
    """
    epoch, end_offset = replica.log.end_offset_for_epoch(item.last_fetched_epoch)
    if epoch < 0 or end_offset < 0:
        raise LogError(
            ErrorCode.OFFSET_OUT_OF_RANGE,
            f"the end of epoch {item.last_fetched_epoch} is not known here",
        )
    if epoch < item.last_fetched_epoch or end_offset < item.fetch_offset:
        return epoch, end_offset
    return None


async def collect(results: Numbered, pending: Pending) -> Numbered:
    """Add the results of reads from disk as they complete."""
    for number, read in pending.items():
        try:
            found = await read
        except LogError as refused:
            results[number].error = refused.code
        else:
            results[number].take(found)
    return results


def _preferred_replica(
    metadata: MetadataCache, replica: LocalReplica, rack: str, fetch_offset: int
) -> int:
    """An in-sync follower in the client's rack that has the requested offset, or -1 (KIP-392)."""
    state, brokers = replica.core.state, metadata.image.brokers
    own = brokers.get(metadata.node_id)
    if not isinstance(state, Leader) or (own is not None and own.rack == rack):
        return -1
    for replica_id in state.isr:
        broker, progress = brokers.get(replica_id), state.followers.get(replica_id)
        if (
            broker is not None
            and progress is not None
            and broker.rack == rack
            and not broker.fenced
            and progress.log_start_offset <= fetch_offset <= progress.log_end_offset
        ):
            return replica_id
    return -1
