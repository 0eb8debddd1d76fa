"""Measures a group's lag once, as ``pegel.monitoring.lag`` defines it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from heapq import nsmallest

from pegel.admin.types import PartitionLag
from pegel.cluster.cluster import Cluster
from pegel.errors import AuthorizationError, PegelError
from pegel.monitoring.lag import LagClock, RecordAt, Unread, Watermarks, deleted_unread
from pegel.monitoring.leaders import Leader, LeaderQuestions
from pegel.protocol.messages.describe_group_activity import TopicActivity
from pegel.runtime.scheduling.steps import listed
from pegel.runtime.scheduling.turns import completed
from pegel.types import TopicPartition

# Unless ages are wanted, a partition is read only to see whether any record is left. That is worth
# a batch for lags that a few markers could explain, and for some more partitions, smallest first.
_FEW_MARKERS = 10
_MORE_PARTITIONS = 16


async def find_unread(
    cluster: Cluster,
    positions: Mapping[TopicPartition, int],
    watermarks: Mapping[TopicPartition, Watermarks],
    leaders: Mapping[TopicPartition, Leader],
    *,
    with_ages: bool,
    timeout: float,
) -> tuple[dict[TopicPartition, Unread], PegelError | None]:
    """Return what is unread in each partition with watermarks, and any error.

    If a partition cannot be read in time, all of its offsets count, and their age is unknown.
    """
    clock = LagClock()
    places = await completed(
        listed(RecordAt(tp, positions.get(tp, known.start)) for tp, known in watermarks.items())
    )
    searches = clock.searches(places, watermarks)
    if not with_ages:
        searches = cheap_searches(searches)
    errors: list[PegelError] = []
    questions = LeaderQuestions(
        cluster.pool, cluster.random, timeout=timeout, on_error=errors.append
    )
    clock.note_found(await questions.next_records(searches, leaders, at_most=len(searches)))
    unread = (clock.unread(place, watermarks[place.partition]) for place in places)
    found = dict(zip(watermarks, await completed(listed(unread)), strict=True))
    # A missing right must not hide a failure, which health takes more seriously.
    return found, min(errors, key=lambda error: isinstance(error, AuthorizationError), default=None)


def cheap_searches(searches: Mapping[RecordAt, range]) -> dict[RecordAt, range]:
    """Select the searches that are worth a request if no ages are wanted."""
    small = {at: offsets for at, offsets in searches.items() if len(offsets) <= _FEW_MARKERS}
    larger = ((at, offsets) for at, offsets in searches.items() if len(offsets) > _FEW_MARKERS)
    return small | dict(nsmallest(_MORE_PARTITIONS, larger, key=lambda search: len(search[1])))


def with_losses(
    lags: Sequence[PartitionLag], activity: Sequence[TopicActivity]
) -> Iterator[PartitionLag]:
    """Add the lost records: those that the coordinator has counted, and those deleted since."""
    counts = {(t.topic_name, p.partition_index): p for t in activity for p in t.partitions}

    def lost(lag: PartitionLag) -> int:
        if lag.committed is None:
            return 0
        offset, start = lag.committed.offset, lag.start_offset or 0
        count = counts.get((lag.topic, lag.partition))
        if count is None or count.counted_to < 0:
            return deleted_unread(offset, start)
        return count.lost_records + max(0, start - max(offset, count.counted_to))

    return (replace(lag, lost=lost(lag)) for lag in lags)


def with_waits(
    lags: Sequence[PartitionLag], activity: Sequence[TopicActivity]
) -> Iterator[PartitionLag]:
    """Add the wait of each oldest unread record that the coordinator saw arrive."""
    told = {(t.topic_name, p.partition_index): p.waited_ms for t in activity for p in t.partitions}

    def waited(lag: PartitionLag) -> float | None:
        if lag.records == 0:
            return 0.0
        waited_ms = told.get((lag.topic, lag.partition), -1)
        # Records that cannot be read may be markers, for which nobody waits.
        return waited_ms / 1000 if waited_ms >= 0 and lag.records and not lag.error else None

    return (replace(lag, waited=waited(lag)) for lag in lags)
