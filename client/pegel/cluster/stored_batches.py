"""Reads record batches as brokers store them, from many partitions at once."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from typing import Protocol, TypeVar
from uuid import UUID

from pegel.cluster.cluster import Cluster
from pegel.cluster.intact_batches import explain_damage, intact_batches
from pegel.cluster.list_offsets import EARLIEST, list_offsets
from pegel.cluster.network.pool import FETCH, Endpoint
from pegel.errors import (
    CorruptResponseError,
    PegelError,
    RequestTimeoutError,
    TopicNotFoundError,
    broker_error,
    to_error_code,
)
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.fetch import (
    AbortedTransaction,
    FetchPartition,
    FetchRequest,
    FetchResponse,
    FetchTopic,
    PartitionData,
)
from pegel.protocol.record_batch.batch import BatchHeader, iter_batches
from pegel.protocol.record_batch.compression import Buffer, CorruptBatchError
from pegel.protocol.schema import NULL_UUID
from pegel.types import TopicPartition

# For each broker, one response at a time is kept in memory.
_RESPONSE_BYTES = 8 << 20
_PARTITION_BYTES = 1 << 20
_PARTITIONS_AT_ONCE = 200
_READ_UNCOMMITTED, _READ_COMMITTED = 0, 1
_NAMES_ONLY = 12  # the last version of Fetch with names instead of ids


class Seen(Protocol):
    """The result of processing a response's batches; ``next_offset`` is where to continue."""

    @property
    def next_offset(self) -> int: ...


S = TypeVar("S", bound=Seen)

# Called with the batches of a response, which may be none, the aborted transactions in them, and
# the offsets to read from and up to. Raises CorruptBatchError if fetching again may help, and
# CorruptResponseError if not.
See = Callable[[Buffer, Sequence[AbortedTransaction] | None, int, int], S]
# Called with a partition, where reading it began, and what was seen.
Take = Callable[[TopicPartition, int, S], Awaitable[None]]


async def read_partitions(
    cluster: Cluster,
    wanted: Mapping[TopicPartition, tuple[int, int]],
    topic_ids: Mapping[str, str],
    see: See[S],
    take: Take[S],
    *,
    timeout: float,
    committed: bool = True,
    checked: bool = False,
    failures: dict[TopicPartition, PegelError] | None = None,
) -> set[str]:
    """Pass on everything from the first to the second offset of each partition, in order.

    With ``committed``, waits for open transactions, and names those that were aborted. Follows
    leaders that move. Records that are deleted meanwhile are skipped. Returns the topics that are
    deleted meanwhile.

    Args:
        checked: ``see`` gets only intact batches. A damaged one is fetched again, because
            another replica may take over.
        failures: gets the partitions for which the last response had an error or damage.

    Raises:
        PegelError: a partition could not be read for ``timeout`` seconds.
    """
    gone: set[str] = set()
    left = dict(wanted)
    failures = {} if failures is None else failures
    failing_since: float | None = None
    attempts = 0
    while left:
        by_leader: dict[Endpoint, list[TopicPartition]] = {}
        error: PegelError | None = None
        gone |= await deleted_topics(cluster, {tp.topic for tp in left}, topic_ids, timeout)
        left = {tp: offsets for tp, offsets in left.items() if tp.topic not in gone}
        for tp in left:
            leader = cluster.metadata.view.leader(*tp)
            if leader is None:
                error = broker_error(ErrorCode.LEADER_NOT_AVAILABLE, str(tp))
            elif len(by_leader.setdefault(leader, [])) < _PARTITIONS_AT_ONCE:
                by_leader[leader].append(tp)
        answers = await asyncio.gather(
            *(
                _fetch(cluster, leader, tps, left, timeout, committed=committed)
                for leader, tps in by_leader.items()
            )
        )
        moved = False
        for found, failed in answers:
            error = failed or error
            for tp, data in found.items():
                # A partition that has had its turn moves to the end: only the first partition of a
                # request gets a batch larger than the limits.
                start, end = left[tp]
                outcome = await _read(
                    cluster,
                    tp,
                    data,
                    start=start,
                    end=end,
                    see=see,
                    checked=checked,
                    timeout=timeout,
                )
                if isinstance(outcome, PegelError):
                    error = failures[tp] = outcome
                    left[tp] = left.pop(tp)
                elif outcome.next_offset > start:
                    moved = True
                    failures.pop(tp, None)
                    await take(tp, start, outcome)
                    del left[tp]
                    if outcome.next_offset < end:
                        left[tp] = outcome.next_offset, end
                elif data.records:  # If that lasts, the batch's length is damaged.
                    failures[tp] = PegelError(explain_damage(tp, start, "a batch is incomplete"))
        if moved or not left:
            failing_since, attempts = None, 0
        elif error is None:  # a log that lost its tail never reaches the end offset
            tp, (start, _) = next(iter(left.items()))
            error = RequestTimeoutError(f"{tp} has no records from offset {start} on")
        if error is None or not left:
            continue
        now = cluster.clock.monotonic()
        failing_since = now if failing_since is None else failing_since
        if not error.retriable or now - failing_since >= timeout:
            raise error
        cluster.metadata.request_refresh()
        await asyncio.sleep(cluster.retry_pause(attempts))
        attempts += 1
    return gone


async def deleted_topics(
    cluster: Cluster, topics: Iterable[str], topic_ids: Mapping[str, str], timeout: float
) -> set[str]:
    """Return the topics that were deleted, including those recreated under the same name."""
    gone = set()
    for name in sorted(topics):
        try:
            topic = await cluster.metadata.topic(name, timeout=timeout)
        except TopicNotFoundError:
            gone.add(name)
        else:
            if str(topic.topic_id) != topic_ids[name]:
                gone.add(name)
    return gone


async def _fetch(
    cluster: Cluster,
    leader: Endpoint,
    partitions: list[TopicPartition],
    left: Mapping[TopicPartition, tuple[int, int]],
    timeout: float,
    *,
    committed: bool = True,
) -> tuple[dict[TopicPartition, PartitionData], PegelError | None]:
    """Fetch once from a broker; return the data by partition, and the error if it failed."""
    wanted = {
        tp: FetchPartition(
            partition=tp.partition, fetch_offset=left[tp][0], partition_max_bytes=_PARTITION_BYTES
        )
        for tp in partitions
    }
    request = FetchRequest(
        max_wait_ms=500,
        min_bytes=1,
        max_bytes=_RESPONSE_BYTES,
        isolation_level=_READ_COMMITTED if committed else _READ_UNCOMMITTED,
    )
    return await fetch_from(cluster, leader, request, wanted, timeout)


async def fetch_from(
    cluster: Cluster,
    leader: Endpoint,
    request: FetchRequest,
    partitions: Mapping[TopicPartition, FetchPartition],
    timeout: float,
) -> tuple[dict[TopicPartition, PartitionData], PegelError | None]:
    """Add the partitions to the request, and return the response or why there is none."""
    topics: dict[str, FetchTopic] = {}
    names: dict[UUID, str] = {}
    for tp, partition in partitions.items():
        topic_id = cluster.metadata.view.topics[tp.topic].topic_id
        names[topic_id] = tp.topic
        topic = topics.setdefault(tp.topic, FetchTopic(topic=tp.topic, topic_id=topic_id))
        topic.partitions.append(partition)
    request.topics = list(topics.values())
    cluster.pool.name_user()  # here: another task awaits the answer
    asking = cluster.pool.transfer(
        leader,
        request,
        FetchResponse,
        purpose=FETCH,
        timeout=timeout,
        max_version=_NAMES_ONLY if NULL_UUID in names else None,
    )
    try:
        response = await cluster.while_leading(leader, partitions, asking)
    except PegelError as error:
        return {}, error
    if response.error_code:
        return {}, broker_error(response.error_code, f"fetch from {leader}")
    if response.throttle_time_ms:  # because of a quota
        await asyncio.sleep(response.throttle_time_ms / 1000)
    found = {
        TopicPartition(topic.topic or names[topic.topic_id], data.partition_index): data
        for topic in response.responses
        for data in topic.partitions
    }
    return {tp: found[tp] for tp in partitions if tp in found}, None


async def _read(
    cluster: Cluster,
    tp: TopicPartition,
    data: PartitionData,
    *,
    start: int,
    end: int,
    see: See[S],
    checked: bool,
    timeout: float,
) -> S | PegelError:
    code = to_error_code(data.error_code)
    if code is ErrorCode.OFFSET_OUT_OF_RANGE:
        first = (await list_offsets(cluster, {tp: EARLIEST}, timeout=timeout))[tp].offset
        if first <= start:
            return RequestTimeoutError(f"{tp} ends before offset {start}")
        return see(b"", None, min(first, end), end)
    if code is ErrorCode.CORRUPT_MESSAGE:
        return PegelError(explain_damage(tp, start), retriable=True)
    if code is not ErrorCode.NONE:
        return broker_error(data.error_code, str(tp), needs="read", name=tp.topic)
    records = data.records
    assert records is None or isinstance(records, bytes | bytearray | memoryview)
    try:
        records = intact_batches(data, start) if checked else records
        return see(records or b"", data.aborted_transactions, start, end)
    except CorruptBatchError as error:
        return PegelError(explain_damage(tp, start, error.message), retriable=True)
    except CorruptResponseError as error:
        raise CorruptResponseError(f"{tp}: {error}") from None


async def read_batch(
    cluster: Cluster, tp: TopicPartition, offset: int, timeout: float
) -> BatchHeader | None:
    """The header of the batch at an offset; ``None`` if there is none, or no leader now."""
    await cluster.metadata.topic(tp.topic, timeout=timeout, needs="read", partition=tp.partition)
    leader = cluster.metadata.view.leader(*tp)
    if leader is None:
        return None
    found, error = await _fetch(cluster, leader, [tp], {tp: (offset, offset + 1)}, timeout)
    if error is not None:
        raise error
    records = found[tp].records if tp in found else None
    assert records is None or isinstance(records, bytes | bytearray | memoryview)
    return next((header for _, header in iter_batches(records or b"")), None)
