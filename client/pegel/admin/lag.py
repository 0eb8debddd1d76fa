"""Measures a group's lag once, as ``pegel.monitoring.lag`` defines it."""

from __future__ import annotations

import logging
from collections.abc import Mapping

from pegel.cluster.cluster import Cluster
from pegel.errors import PegelError
from pegel.monitoring.lag import LagClock, Readable, RecordAt, Unread
from pegel.monitoring.leaders import Leader, LeaderQuestions
from pegel.types import TopicPartition

_log = logging.getLogger("pegel.admin")

# Unless ages are wanted, a partition is read only to see whether any record is left. That is worth
# a batch for lags that a few markers could explain, and for some more partitions, smallest first.
_FEW_MARKERS = 10
_MORE_PARTITIONS = 16


async def find_unread(
    cluster: Cluster,
    positions: Mapping[TopicPartition, int],
    readable: Mapping[TopicPartition, Readable],
    leaders: Mapping[TopicPartition, Leader],
    *,
    with_ages: bool,
    timeout: float,
) -> dict[TopicPartition, Unread]:
    """Return what is unread in each readable partition.

    If a partition cannot be read in time, all of its offsets count, and their age is unknown.
    """
    clock = LagClock()
    places = [RecordAt(tp, positions.get(tp, known.start)) for tp, known in readable.items()]
    searches = clock.searches(places, readable)
    if not with_ages:
        small = sum(len(offsets) <= _FEW_MARKERS for offsets in searches.values())
        by_size = sorted(searches.items(), key=lambda search: len(search[1]))
        searches = dict(by_size[: small + _MORE_PARTITIONS])
    questions = LeaderQuestions(cluster.pool, cluster.random, timeout=timeout, on_error=_on_error)
    clock.note_found(await questions.next_records(searches, leaders, at_most=len(searches)))
    return {place.partition: clock.unread(place, readable[place.partition]) for place in places}


def _on_error(error: PegelError) -> None:
    _log.debug("cannot read a group's next record: %s", error)
