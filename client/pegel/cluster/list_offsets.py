"""Looks up offsets by time, from the leaders of the partitions (ListOffsets)."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping
from functools import partial
from typing import TYPE_CHECKING, NamedTuple, TypeVar

from pegel.cluster.network.pool import ConnectionPool, Endpoint
from pegel.cluster.request_splitting import in_portions
from pegel.errors import (
    PegelError,
    RequestTimeoutError,
    TopicNotFoundError,
    broker_error,
    is_better_reason,
)
from pegel.protocol.messages.list_offsets import (
    ListOffsetsPartition,
    ListOffsetsRequest,
    ListOffsetsResponse,
    ListOffsetsTopic,
)
from pegel.runtime.scheduling.steps import ELEMENTS_PER_TURN
from pegel.runtime.scheduling.timeouts import time_limit
from pegel.text.plurals import no_partition, span
from pegel.types import TopicPartition

if TYPE_CHECKING:  # brokers use ``ask_leader`` without the rest of the client
    from pegel.cluster.cluster import Cluster

T = TypeVar("T")

# Special timestamps.
LATEST = -1
EARLIEST = -2
MAX_TIMESTAMP = -3


class OffsetAndTime(NamedTuple):
    """An offset, with its record's timestamp (milliseconds) and leader epoch.

    All three are -1 if no record is as recent as requested.
    """

    offset: int
    timestamp: int
    leader_epoch: int


async def list_offsets(
    cluster: Cluster,
    times: Mapping[TopicPartition, int],
    *,
    timeout: float,
    isolation_level: int = 0,
) -> dict[TopicPartition, OffsetAndTime]:
    """The first offset at or after each time (milliseconds, or one of the constants above).

    If a leader changes, the call retries until the time-out.

    Raises:
        TopicNotFoundError, BrokerError, ConnectionFailedError: for the first partition that has no
            result.
    """
    ask = partial(
        ask_while_leading, cluster, total_timeout=timeout, isolation_level=isolation_level
    )
    return await ask_leaders(cluster, times, ask, timeout=timeout)


async def ask_leaders(
    cluster: Cluster,
    wanted: Mapping[TopicPartition, int],
    ask: Callable[..., Awaitable[tuple[dict[TopicPartition, T], dict[TopicPartition, PegelError]]]],
    *,
    timeout: float,
    needs: str = "describe",
) -> dict[TopicPartition, T]:
    """Ask each partition's leader, and retry until all have a result. Raises as ``list_offsets``.

    ``ask(leader, some, timeout=…)`` returns one request's results, and the errors of the others.
    """
    found: dict[TopicPartition, T] = {}
    deadline = cluster.clock.monotonic() + timeout
    missing = dict(wanted)
    errors: dict[TopicPartition, PegelError] = {}
    attempts = 0
    cluster.metadata.want(tp.topic for tp in missing)
    while missing:
        left = max(0.001, deadline - cluster.clock.monotonic())
        by_leader: dict[Endpoint, dict[TopicPartition, int]] = {}
        for number, (tp, value) in enumerate(missing.items(), 1):
            if number % ELEMENTS_PER_TURN == 0:
                await asyncio.sleep(0)
            topic = await cluster.metadata.topic(
                tp.topic, timeout=left, needs=needs, partition=tp.partition
            )
            if not 0 <= tp.partition < (count := len(topic.partitions)):
                raise TopicNotFoundError(no_partition(tp.topic, count, tp.partition))
            leader = cluster.metadata.view.leader(*tp)
            if leader is None:
                errors[tp] = broker_error(5, str(tp))
            else:
                by_leader.setdefault(leader, {})[tp] = value
        answers = await asyncio.gather(
            *(
                ask(leader, dict(portion), timeout=left)
                for leader, led in by_leader.items()
                for portion in in_portions(led.items())
            )
        )
        for answer, failed in answers:
            found.update(answer)
            for tp, error in failed.items():
                if is_better_reason(error, errors.get(tp), left=left, timeout=timeout):
                    errors[tp] = error
        missing = {tp: value for tp, value in missing.items() if tp not in found}
        if not missing:
            break
        told = [errors.get(tp) or _no_result(tp) for tp in missing]
        final = next((e for e in told if not e.retriable), None)
        left = deadline - cluster.clock.monotonic()
        if final is not None or left <= 0:
            raise final or told[0]
        cluster.metadata.request_refresh()
        await asyncio.sleep(min(left, cluster.retry_pause(attempts)))
        attempts += 1
    return found


async def find_stable_ends(
    cluster: Cluster, partitions: Iterable[TopicPartition], timeout: float
) -> tuple[dict[TopicPartition, int], list[TopicPartition]]:
    """Return the last stable offsets, and the partitions in which a transaction is open there."""
    times = dict.fromkeys(partitions, LATEST)
    # In this order, a record that is written between the two requests does not look held back.
    written = await find_offsets(cluster, times, timeout=timeout)
    stable = await find_offsets(cluster, times, timeout=timeout, isolation_level=1)
    return stable, [tp for tp in times if stable[tp] < written[tp]]


async def find_offsets(
    cluster: Cluster,
    times: Mapping[TopicPartition, int],
    *,
    timeout: float,
    isolation_level: int = 0,
) -> dict[TopicPartition, int]:
    """Like ``list_offsets``, but only offsets; the end if no record is that recent."""

    async def ask(wanted: Mapping[TopicPartition, int]) -> dict[TopicPartition, int]:
        answers = await list_offsets(
            cluster, wanted, timeout=timeout, isolation_level=isolation_level
        )
        return {tp: answer.offset for tp, answer in answers.items()}

    found = await ask(times)
    if late := {tp: times[tp] for tp, offset in found.items() if offset < 0}:
        found |= await ask(dict.fromkeys(late, LATEST))
        # Records that have arrived since the first search lie before that end.
        found |= {tp: offset for tp, offset in (await ask(late)).items() if offset >= 0}
    return found


async def ask_while_leading(
    cluster: Cluster,
    leader: Endpoint,
    times: Mapping[TopicPartition, int],
    *,
    timeout: float,
    total_timeout: float,
    isolation_level: int = 0,
) -> tuple[dict[TopicPartition, OffsetAndTime], dict[TopicPartition, PegelError]]:
    """Like ``ask_leader``, but gives up on a broker that does not respond and no longer leads."""
    known = ((tp, cluster.metadata.view.partition(*tp)) for tp in times)
    epochs = {tp: partition.leader_epoch for tp, partition in known if partition is not None}
    answer = ask_leader(
        cluster.pool,
        leader,
        times,
        epochs,
        timeout=timeout,
        total_timeout=total_timeout,
        isolation_level=isolation_level,
    )
    try:
        return await cluster.while_leading(leader, times, answer)
    except RequestTimeoutError as error:
        return {}, dict.fromkeys(times, error)


async def ask_leader(
    pool: ConnectionPool,
    leader: Endpoint,
    times: Mapping[TopicPartition, int],
    leader_epochs: Mapping[TopicPartition, int],
    *,
    timeout: float,
    total_timeout: float,
    isolation_level: int = 0,
) -> tuple[dict[TopicPartition, OffsetAndTime], dict[TopicPartition, PegelError]]:
    """Send one request to one broker; returns its results, and errors for the other partitions.

    Args:
        times: in milliseconds, or one of the constants above.
        leader_epochs: if known, a broker with a different epoch returns an error.
        timeout: in seconds, including the time to connect.
        total_timeout: seconds that the caller waits in total, for the message.
    """
    topics: dict[str, ListOffsetsTopic] = {}
    for tp, time in times.items():
        topic = topics.setdefault(tp.topic, ListOffsetsTopic(name=tp.topic))
        topic.partitions.append(
            ListOffsetsPartition(
                partition_index=tp.partition,
                current_leader_epoch=leader_epochs.get(tp, -1),
                timestamp=time,
            )
        )
    request = ListOffsetsRequest(
        replica_id=-1,
        isolation_level=isolation_level,
        topics=list(topics.values()),
        timeout_ms=int(timeout * 1000),
    )
    # Older versions take this for a timestamp, and return the beginning (KIP-734).
    min_version = 7 if MAX_TIMESTAMP in times.values() else 0
    try:
        async with time_limit(timeout):
            response = await pool.ask(
                leader, request, ListOffsetsResponse, timeout=timeout, min_version=min_version
            )
    except TimeoutError:
        late = RequestTimeoutError(f"{leader} did not answer in {span(total_timeout)}")
        return {}, dict.fromkeys(times, late)
    except PegelError as error:
        return {}, dict.fromkeys(times, error)
    found: dict[TopicPartition, OffsetAndTime] = {}
    errors: dict[TopicPartition, PegelError] = {}
    for answer in response.topics:
        for p in answer.partitions:
            tp = TopicPartition(answer.name, p.partition_index)
            if p.error_code:
                errors[tp] = broker_error(p.error_code, str(tp), needs="describe", name=tp.topic)
            else:
                found[tp] = OffsetAndTime(p.offset, p.timestamp, p.leader_epoch)
    for tp in times:
        if tp not in found and tp not in errors:
            errors[tp] = _no_result(tp)
    return found, errors


def _no_result(tp: TopicPartition) -> PegelError:
    return broker_error(13, str(tp), "the broker returned no result for it")
