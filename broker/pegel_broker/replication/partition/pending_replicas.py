"""Replicas whose metadata has changed and that wait to be updated. Pure.

A single entry of the metadata log can change thousands of partitions, for example by creating a
large topic or fencing a broker. Applying that in one go would block the event loop, and with it
every produce request to other topics.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable
from uuid import UUID

# If there are at most this many changes to replicas, they are all applied immediately.
FEW = 32
# If there are more changes, this many replicas are created or removed per turn of the event loop,
# which takes about a millisecond. The turns have to be short, or they would delay heartbeats, each
# of which takes several turns on both the broker and the controller.
SLICE = 8
# Changing the role or ISR of an existing replica is this many times cheaper than creating a
# replica.
ROLES_FOR_ONE = 8
# Seconds to pause after each slice of role or ISR changes. The pause leaves time for clients:
# thousands of roles change when a broker fails, which is just when all clients need the event loop.
REST = 0.005


def _raise(error: Exception) -> None:
    raise error


class PendingReplicas:
    """The replicas whose metadata change is not applied yet, keyed by topic id and partition.

    Until a pending replica is updated, the broker behaves as if it had not heard of the change. For
    example, it does not know a new topic, or still follows a leader that is gone.

    Args:
        on_all_here: called when nothing is pending any more; CreateTopics waits for that.
        on_failed: called when a change could not be applied. The metadata is then only partly
            applied, and this broker must stop.
    """

    def __init__(
        self,
        *,
        on_all_here: Callable[[], None] = lambda: None,
        on_failed: Callable[[Exception], None] = _raise,
    ) -> None:
        # This is an OrderedDict because repeatedly popping from the front of a plain dict gets
        # slower each time. Its own keys have the topic id as a number, which is quicker to hash.
        self._waiting: OrderedDict[tuple[int, int], tuple[UUID, int]] = OrderedDict()
        self._on_all_here = on_all_here
        self.on_failed = on_failed
        self._afterwards: dict[Callable[[], None], None] = {}

    def pending(self) -> bool:
        return bool(self._waiting)

    def __len__(self) -> int:
        return len(self._waiting)

    def add(self, key: tuple[UUID, int], *, in_use: bool = False) -> None:
        """Add a replica. Replicas that are ``in_use`` are updated before all others."""
        place = key[0].int, key[1]
        self._waiting[place] = key
        if in_use:
            self._waiting.move_to_end(place, last=False)

    def take(self) -> tuple[UUID, int]:
        """Remove and return the next replica."""
        return self._waiting.popitem(last=False)[1]

    def take_all(self, wanted: Callable[[tuple[UUID, int]], bool]) -> list[tuple[UUID, int]]:
        """Remove and return the replicas that match; the others stay pending."""
        found = [place for place, key in self._waiting.items() if wanted(key)]
        return [self._waiting.pop(place) for place in found]

    def afterwards(self, call: Callable[[], None]) -> None:
        """Run ``call`` when nothing is pending any more. A call that is added twice runs once."""
        self._afterwards[call] = None

    def all_here(self) -> None:
        """Run the callbacks that were waiting for all pending replicas to be updated."""
        self._on_all_here()
        calls, self._afterwards = self._afterwards, {}
        for call in calls:
            call()

    def clear(self) -> None:
        self._waiting.clear()
        self._afterwards.clear()
