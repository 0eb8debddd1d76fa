"""Finds and validates positions: offset look-ups, truncation detection after leader changes."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Coroutine, Sequence

from pegel.cluster.cluster import Cluster
from pegel.cluster.list_offsets import (
    EARLIEST,
    LATEST,
    OffsetAndTime,
    ask_while_leading,
)
from pegel.cluster.metadata import Metadata
from pegel.cluster.network.pool import Endpoint, ask
from pegel.cluster.request_splitting import in_portions
from pegel.config import ConsumerOptions
from pegel.consumer.subscription import UNKNOWN, PartitionState, Subscription
from pegel.errors import (
    LogTruncationError,
    OffsetOutOfRangeError,
    PegelError,
    UnsupportedVersionError,
    broker_error,
)
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.messages.offset_for_leader_epoch import (
    OffsetForLeaderEpochRequest,
    OffsetForLeaderEpochResponse,
    OffsetForLeaderPartition,
    OffsetForLeaderTopic,
)
from pegel.runtime.logging.limited_log import some
from pegel.text.plurals import no_partition
from pegel.types import TopicPartition

_log = logging.getLogger("pegel.consumer")

# Older versions of OffsetForLeaderEpoch require the permissions of a broker (Kafka before 2.3).
_FOR_READERS_FROM = 3


class Positions:
    """Looks up and validates positions in the background.

    ``is_good`` says which partitions can be fetched. A position that the log no longer has is moved
    only after the reader has processed what was fetched before, and never without a warning.

    Args:
        moved: called with a partition that got a position here, and with its earlier position
            (``UNKNOWN`` if it had none).
    """

    def __init__(
        self,
        cluster: Cluster,
        subscription: Subscription,
        options: ConsumerOptions,
        *,
        wake: Callable[[], None],
        stop: Callable[[PartitionState, PegelError], None],
        moved: Callable[[PartitionState, int], None],
    ) -> None:
        self._cluster, self._subscription, self._options = cluster, subscription, options
        self._wake, self._stop, self._moved = wake, stop, moved
        self._reset_time = EARLIEST if options.offset_reset == "earliest" else LATEST
        self._loop = asyncio.get_running_loop()
        self._tasks: dict[asyncio.Task[None], None] = {}

    def is_good(self, state: PartitionState) -> bool:
        """Whether the offset is known and, as far as is known, exists in the leader's log."""
        return state.fetch_offset != UNKNOWN and not state.looking_up

    def run(self, now: float) -> float:
        """Start whatever is needed; returns when to check again (``inf``: when woken)."""
        next_time = float("inf")
        resets: dict[Endpoint, list[PartitionState]] = {}
        checks: dict[Endpoint, list[PartitionState]] = {}
        unknown: dict[str, list[PartitionState]] = {}
        view = self._cluster.metadata.view
        for state in self._subscription.states.values():
            if state.looking_up or state.stopped is not None:
                continue
            if state.retry_at > now:
                next_time = min(next_time, state.retry_at)
                continue
            topic = view.topics.get(state.topic_partition.topic)
            leader = view.leader(*state.topic_partition)
            if state.reset_time is None:
                known = view.partition(*state.topic_partition)
                if known is not None and state.needs_check(known.leader_epoch) and leader:
                    checks.setdefault(leader, []).append(state)
            elif topic is None:
                unknown.setdefault(state.topic_partition.topic, []).append(state)
            elif leader is None:  # the others need not wait until this one has a leader
                self._on_trouble([state], broker_error(5, str(state.topic_partition)))
                next_time = min(next_time, state.retry_at)
            else:
                resets.setdefault(leader, []).append(state)
        for name, states in unknown.items():
            self._spawn(self._find(name, states), states)
        for work, by_leader in ((self._reset, resets), (self._check, checks)):
            for leader, states in by_leader.items():
                for portion in in_portions(states):
                    self._spawn(work(leader, portion), portion)
        return next_time

    def close(self) -> None:
        for task in list(self._tasks):
            task.cancel()

    def on_out_of_range(self, state: PartitionState) -> None:
        """The leader's log does not contain the offset to fetch."""
        if self._options.offset_reset == "none":
            self._stop(
                state,
                OffsetOutOfRangeError(
                    f"{state.topic_partition}: offset {state.fetch_offset} is out of range, so the "
                    'partition is no longer read: call seek(), or set offset_reset to "earliest" '
                    'or "latest"'
                ),
            )
        elif state.has_unread:
            self._ask_again_later(state)
        else:
            self._replace(state)

    def on_truncated(self, state: PartitionState, end_offset: int) -> None:
        """The leader's log diverges from what was read at ``end_offset``; -1: it cannot tell."""
        tp, read_to = state.topic_partition, state.fetch_offset
        if self._options.offset_reset == "none":
            state.checked_epoch = state.fetched_epoch
            where = "an unknown offset" if end_offset < 0 else f"offset {end_offset}"
            self._stop(
                state,
                LogTruncationError(
                    f"{tp}: records were read up to offset {read_to}, but the leader's log differs "
                    f"from {where} on, because an unclean leader election lost records; call "
                    "seek() to continue"
                ),
            )
        elif state.has_unread:
            self._ask_again_later(state)
        elif end_offset >= 0:
            _log.warning(
                "%s: records were read up to offset %d, but the log has lost those from offset %d "
                "on; reading the records that replace them",
                tp,
                read_to,
                end_offset,
            )
            state.seek(min(end_offset, read_to))
            self._moved(state, read_to)
        else:
            self._replace(state)

    def _ask_again_later(self, state: PartitionState) -> None:
        state.on_trouble(self._loop.time(), self._cluster.retry_pause(state.attempts))

    def _replace(self, state: PartitionState) -> None:
        """Look up a new position. A group is owed all records that remain after its old one."""
        keeps_offsets = self._options.group is not None and self._options.commit != "none"
        state.request_reset(EARLIEST if keeps_offsets else self._reset_time, state.fetch_offset)

    def on_found(self, state: PartitionState, offset: int) -> None:
        """``offset`` is the result of the look-up of ``state.reset_time``."""
        tp, before = state.topic_partition, state.reset_from
        if before == UNKNOWN:
            _log.debug("%s: reading from offset %d", tp, offset)
        elif offset > before and state.reset_time == EARLIEST:
            _warn_of_deleted(tp, before, offset)
        elif state.reset_time != self._reset_time:  # the position was beyond the log's end
            state.request_reset(self._reset_time, before)
            return
        else:
            _log.warning(
                '%s: offset %d is not in the log; offset_reset="%s" %s to offset %d',
                tp,
                before,
                self._options.offset_reset,
                "skips" if offset > before else "goes back",
                offset,
            )
        state.seek(offset)
        self._moved(state, before)

    def _spawn(self, work: Coroutine[None, None, None], states: list[PartitionState]) -> None:
        for state in states:
            state.looking_up = True
        task = self._loop.create_task(work)
        self._tasks[task] = None

        def finish(task: asyncio.Task[None]) -> None:
            del self._tasks[task]
            for state in states:
                state.looking_up = False
            if task.cancelled():  # not at once, because the event loop may be ending
                self._loop.call_later(self._cluster.options.retry_backoff, self._wake)
            else:
                task.result()
                self._wake()

        task.add_done_callback(finish)

    async def _find(self, topic: str, states: list[PartitionState]) -> None:
        try:
            await self._cluster.metadata.topic(topic, needs="read")
        except PegelError as error:
            self._on_trouble(states, error)

    async def _reset(self, leader: Endpoint, states: list[PartitionState]) -> None:
        # The program may have sought since this task was created.
        times = {s.topic_partition: s.reset_time for s in states if s.reset_time is not None}
        states = [state for state in states if state.topic_partition in times]
        generations = {state.topic_partition: state.generation for state in states}
        if not times:
            return
        found, failed = await self._ask_offsets(leader, times)
        started: list[str] = []
        for state in states:
            tp = state.topic_partition
            if (
                state.generation != generations[tp]
                or self._subscription.states.get(tp) is not state
            ):
                continue  # a seek or a revocation happened in the meantime
            if tp in failed:
                self._on_trouble([state], failed[tp])
                continue
            if state.reset_from == UNKNOWN:
                started.append(f"{tp} at {found[tp].offset}")
            self.on_found(state, found[tp].offset)
        if started:
            _log.info("no committed offsets to continue from; starting %s", some(started))

    async def _ask_offsets(
        self, leader: Endpoint, times: dict[TopicPartition, int]
    ) -> tuple[dict[TopicPartition, OffsetAndTime], dict[TopicPartition, PegelError]]:
        wait = self._cluster.options.request_timeout
        level = self._options.isolation_level
        return await ask_while_leading(
            self._cluster, leader, times, timeout=wait, total_timeout=wait, isolation_level=level
        )

    async def _check(self, leader: Endpoint, states: list[PartitionState]) -> None:
        """Ask where the epoch of the last record read ends in the leader's log (KIP-320)."""
        topics: dict[str, OffsetForLeaderTopic] = {}
        asked: dict[TopicPartition, tuple[PartitionState, int, int]] = {}
        view = self._cluster.metadata.view
        for state in states:
            name, partition = tp = state.topic_partition
            known = view.partition(name, partition)
            epoch = -1 if known is None else known.leader_epoch
            topic = topics.setdefault(name, OffsetForLeaderTopic(topic=name))
            topic.partitions.append(
                OffsetForLeaderPartition(
                    partition=partition,
                    current_leader_epoch=epoch,
                    leader_epoch=state.fetched_epoch,
                )
            )
            asked[tp] = (state, epoch, state.generation)
        request = OffsetForLeaderEpochRequest(replica_id=-1, topics=list(topics.values()))
        asking = self._ask_epochs(leader, request)
        try:
            response = await self._cluster.while_leading(leader, asked, asking)
        except UnsupportedVersionError:  # do without the check, like Apache Kafka's clients
            for state, epoch, _ in asked.values():
                state.checked_epoch = max(state.checked_epoch, epoch)
            return
        except PegelError as error:
            self._on_trouble(states, error)
            return
        for answer in response.topics:
            for p in answer.partitions:
                found = asked.get(TopicPartition(answer.topic, p.partition))
                if found is None:
                    continue
                state, epoch, generation = found
                if state.generation != generation:
                    continue
                if p.error_code:
                    self._on_trouble(
                        [state],
                        broker_error(p.error_code, answer.topic, needs="read", name=answer.topic),
                    )
                    continue
                parted = state.truncation(p.leader_epoch, p.end_offset)
                if parted is None:
                    state.checked_epoch = max(state.checked_epoch, epoch)
                else:
                    self.on_truncated(state, parted)

    async def _ask_epochs(
        self, leader: Endpoint, request: OffsetForLeaderEpochRequest
    ) -> OffsetForLeaderEpochResponse:
        """Raises UnsupportedVersionError if the broker accepts this only from other brokers."""
        wait = self._cluster.options.request_timeout
        connection, left = await self._cluster.pool.reach(leader, timeout=wait)
        if connection.version_for(ApiKey.OFFSET_FOR_LEADER_EPOCH) < _FOR_READERS_FROM:
            raise UnsupportedVersionError(
                f"{leader} answers OffsetForLeaderEpoch only for other brokers"
            )
        return await ask(connection, request, OffsetForLeaderEpochResponse, timeout=left)

    def _on_trouble(self, states: list[PartitionState], error: PegelError) -> None:
        now = self._loop.time()
        for state in states:
            state.on_trouble(now, self._cluster.retry_pause(state.attempts))
            if not error.retriable:
                self._stop(state, error)
        self._cluster.metadata.request_refresh()


def _warn_of_deleted(tp: TopicPartition, position: int, log_start: int) -> None:
    _log.warning(
        "%s: offsets %d to %d were deleted before they were read, for example by retention; "
        "reading on from offset %d",
        tp,
        position,
        log_start - 1,
        log_start,
    )


async def find_partitions(
    metadata: Metadata,
    topics: Sequence[str],
    partitions: Sequence[TopicPartition],
    timeout: float,
) -> list[TopicPartition]:
    """All partitions of ``topics``, then ``partitions``, once all of them are known.

    Raises, after ``timeout`` seconds at the latest:
        TopicNotFoundError, ConnectionFailedError, ValueError: a partition that does not exist.
    """
    found: list[TopicPartition] = []
    loop = asyncio.get_running_loop()
    began = loop.time()
    for name in topics:
        topic = await metadata.topic(name, timeout=timeout, spent=loop.time() - began, needs="read")
        found += [TopicPartition(name, p.index) for p in topic.partitions]
    for tp in partitions:
        topic = await metadata.topic(
            tp.topic,
            timeout=timeout,
            spent=loop.time() - began,
            needs="read",
            partition=tp.partition,
        )
        if not 0 <= tp.partition < len(topic.partitions):
            raise ValueError(no_partition(tp.topic, len(topic.partitions), tp.partition))
        found.append(tp)
    return found
