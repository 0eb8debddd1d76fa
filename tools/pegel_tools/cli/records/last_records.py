"""Finds the last records of partitions, for ``pegel consume --offset -N``.

Counting offsets back from the end is not enough: the marker of a transaction has an offset but is
no record, and compaction leaves gaps.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Mapping
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pegel.consumer.consumer import Consumer
    from pegel.types import TopicPartition

_POLL = 0.05


async def find_last_records(
    consumer: Consumer,
    count: int,
    starts: Mapping[TopicPartition, int],
    ends: Mapping[TopicPartition, int],
) -> dict[TopicPartition, int]:
    """Return the offset at which each partition's last ``count`` records begin.

    Reads ever larger stretches from the end, and so moves the consumer. Raises PegelError.
    """
    found = dict(starts)
    missing = {tp: count for tp in ends if ends[tp] - count > starts[tp]}
    searched_from, length = dict(ends), 2 * count  # there is at most one marker for each record
    while missing:
        stretches = {
            tp: range(max(starts[tp], searched_from[tp] - length), searched_from[tp])
            for tp in missing
        }
        for tp, offsets in (await _last_offsets(consumer, stretches, count)).items():
            if len(offsets) >= missing[tp]:
                found[tp] = offsets[-missing.pop(tp)]
            elif stretches[tp].start == starts[tp]:
                del missing[tp]
            else:
                missing[tp] -= len(offsets)
                searched_from[tp] = stretches[tp].start
        length *= 4
    return found


async def _last_offsets(
    consumer: Consumer, stretches: Mapping[TopicPartition, range], count: int
) -> dict[TopicPartition, deque[int]]:
    """Return the offsets of up to ``count`` records at the end of each stretch."""
    from pegel.types import TopicPartition

    offsets: dict[TopicPartition, deque[int]] = {tp: deque(maxlen=count) for tp in stretches}
    for tp, stretch in stretches.items():
        consumer.seek(tp, stretch.start)
    ends = {tp: stretch.stop for tp, stretch in stretches.items()}
    while not consumer.reached(ends):
        if (batch := await consumer.next_batch(timeout=_POLL)) is not None:
            tp = TopicPartition(batch.topic, batch.partition)
            if tp in stretches:
                offsets[tp].extend(offset for offset in batch.offsets if offset < ends[tp])
    return offsets
