"""The fetched data that waits for the reader, in one queue for each partition."""

from __future__ import annotations

from collections import OrderedDict, deque
from collections.abc import Iterator, Reversible

from pegel.consumer.fetching.completed_fetch import CompletedFetch
from pegel.consumer.subscription import PartitionState


class Prefetched:
    """Lets partitions take turns, so that the backlog of one does not delay the others."""

    def __init__(self) -> None:
        # No queue is empty. The first partition has the turn.
        self._queues: OrderedDict[PartitionState, deque[CompletedFetch]] = OrderedDict()

    def __len__(self) -> int:
        """The number of partitions with data."""
        return len(self._queues)

    def __iter__(self) -> Iterator[PartitionState]:
        """The partitions with data, in the order of their turns."""
        return iter(self._queues)

    def append(self, fetched: CompletedFetch) -> None:
        self._queues.setdefault(fetched.state, deque()).append(fetched)

    def put_back(self, older: Reversible[CompletedFetch]) -> None:
        """Put data in front of what has been fetched for its partition since."""
        for fetched in reversed(older):
            self._queues.setdefault(fetched.state, deque()).appendleft(fetched)

    def first(self) -> CompletedFetch:
        """The oldest data of the partition that has the turn."""
        return next(iter(self._queues.values()))[0]

    def after(self, first: CompletedFetch) -> CompletedFetch | None:
        """The data that follows a partition's oldest."""
        queue = self._queues[first.state]
        return queue[1] if len(queue) > 1 else None

    def remove(self, fetched: CompletedFetch) -> None:
        queue = self._queues[fetched.state]
        queue.remove(fetched)
        if not queue:
            del self._queues[fetched.state]

    def end_turn(self, state: PartitionState) -> None:
        self._queues.move_to_end(state)

    def stale(self) -> list[CompletedFetch]:
        return [fetched for queue in self._queues.values() for fetched in queue if fetched.stale]

    def clear(self) -> None:
        self._queues.clear()
