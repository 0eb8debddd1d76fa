"""Finds and moves the positions of a running consumer."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import SupportsIndex

from pegel.cluster.cluster import Cluster
from pegel.cluster.list_offsets import LATEST, find_offsets
from pegel.consumer.commits.group_offsets import GroupOffsets
from pegel.consumer.fetching.fetcher import Fetcher
from pegel.consumer.lifecycle import Lifecycle
from pegel.consumer.reading.fetch_buffer import FetchBuffer
from pegel.consumer.reading.progress import Progress, RewindPoint
from pegel.consumer.subscription import PartitionState, Subscription
from pegel.types import TopicPartition


def as_offset(offset: object) -> int:
    """Return the program's argument as an offset. Raises TypeError or ValueError."""
    if not isinstance(offset, SupportsIndex):
        raise TypeError(f"an offset must be an int, not {type(offset).__name__}: {offset!r:.200}")
    number = offset.__index__()
    if number < 0:
        raise ValueError(f"an offset must be 0 or more, not {number}")
    return number


class Seeker:
    """Moves a position together with all that depends on it: commits, buffer and fetches.

    Args:
        offsets: ``None`` for a consumer without a group.
    """

    def __init__(
        self,
        *,
        cluster: Cluster,
        isolation_level: int,
        lifecycle: Lifecycle,
        subscription: Subscription,
        progress: Progress,
        fetcher: Fetcher,
        buffer: FetchBuffer,
        offsets: GroupOffsets | None,
    ) -> None:
        self._cluster, self._isolation_level, self._lifecycle = cluster, isolation_level, lifecycle
        self._subscription, self._progress = subscription, progress
        self._fetcher, self._buffer, self._offsets = fetcher, buffer, offsets

    def seek(self, state: PartitionState, offset: int) -> None:
        """Continue reading from ``offset``."""
        tp = state.topic_partition
        if self._offsets is not None:
            finished = self._progress.on_seek(state, offset)
            if finished is not None:
                self._offsets.on_processed(tp, finished)
        state.seek(offset)
        self._buffer.drop_stale()
        self._fetcher.hasten(tp)

    def rewind(self, marks: Sequence[RewindPoint]) -> None:
        """Go back to where an aborted transaction began."""
        for mark in marks:
            if {mark.state.position, self._progress.position(mark.state)} != {mark.offset}:
                mark.state.seek(mark.offset)
                self._fetcher.hasten(mark.state.topic_partition)
        if marks:
            self._buffer.drop_stale()

    async def find_position(self, state: PartitionState) -> None:
        """Look the partition's position up now, if it has none yet. Raises PegelError."""
        tp, states = state.topic_partition, self._subscription.states
        if self._offsets is not None and state.needs_start:  # one request serves all partitions
            await self._offsets.find_positions(list(states), self._lifecycle.request_timeout)
        while state.reset_time is not None and states.get(tp) is state:
            generation = state.generation
            found = await self.offsets_at(state.reset_time, [tp])
            if state.generation == generation:
                self._fetcher.positions.on_found(state, found[tp])

    async def offsets_at(
        self, time: int, partitions: Iterable[TopicPartition]
    ) -> dict[TopicPartition, int]:
        """Ask the leaders for the offsets at ``time``: milliseconds, EARLIEST or LATEST."""
        return await find_offsets(
            self._cluster,
            dict.fromkeys(partitions, time),
            timeout=self._lifecycle.request_timeout,
            # An open transaction must not hide a time. But a reader that skips to the end would get
            # only the rest of that transaction.
            isolation_level=self._isolation_level if time == LATEST else 0,
        )

    async def ends(self, partitions: Sequence[TopicPartition]) -> dict[TopicPartition, int]:
        """Ask for the ends, which include the records of open transactions."""
        times = dict.fromkeys(partitions, LATEST)
        return await find_offsets(self._cluster, times, timeout=self._lifecycle.request_timeout)
