"""How far the reader is behind the ends of its partitions."""

from __future__ import annotations

from collections.abc import Mapping

from pegel.arguments.integers import as_int, with_ints
from pegel.consumer.reading.progress import Progress
from pegel.consumer.subscription import UNKNOWN, PartitionState, Subscription
from pegel.types import TopicPartition


def lag_of(state: PartitionState, progress: Progress) -> int | None:
    """Return the offsets between the reader and the partition's end; ``None`` if not known yet."""
    if UNKNOWN in {state.high_watermark, state.position}:
        return None
    return max(0, state.high_watermark - progress.position(state))


def has_reached(
    ends: Mapping[TopicPartition, int], subscription: Subscription, progress: Progress
) -> bool:
    """Whether each partition in ``ends`` is assigned, and has been read up to that offset."""
    states = subscription.states
    for tp, end in ends.items():
        state = states.get(tp) or states.get(with_ints(tp))
        if state is None or (end and progress.position(state) < as_int(end)):
            return False
    return True
