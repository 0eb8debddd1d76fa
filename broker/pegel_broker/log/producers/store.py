"""Stores the producers of a log as a snapshot, plus the producers that have changed since. Pure.

The event loop never walks all producers. It freezes the store, which takes constant time. Another
thread packs the frozen store into a new snapshot, and the event loop then adopts that snapshot.
"""

from __future__ import annotations

import heapq
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from itertools import groupby

from pegel_broker.log.producers.producer import Producer, ProducerSummary
from pegel_broker.log.producers.snapshot import EMPTY_SNAPSHOT, Snapshot


@dataclass(frozen=True, slots=True)
class FrozenProducers:
    """The state of the producers at one moment. It never changes, so any thread may read it.

    Attributes:
        changes: the producers that have changed since ``snapshot`` was made. Each call of
            ``ProducerStore.freeze`` that finds changes appends one mapping, which has the producers
            that changed since the previous call.
        version: how many calls of ``freeze`` had found changes when this state was captured.
    """

    snapshot: Snapshot
    changes: tuple[Mapping[int, Producer], ...] = ()
    version: int = 0

    def get(self, producer_id: int) -> Producer | None:
        for changed in reversed(self.changes):
            if producer_id in changed:
                return changed[producer_id]
        return self.snapshot.get(producer_id)

    def items(self) -> Iterator[tuple[int, Producer]]:
        """Yield the producers, sorted by id."""
        for producer_id, _ in groupby(heapq.merge(self.snapshot.ids(), *map(sorted, self.changes))):
            producer = self.get(producer_id)
            assert producer is not None
            yield producer_id, producer

    def summaries(self) -> Iterator[ProducerSummary]:
        """Yield one summary for each producer; those of changed producers come last."""
        changed = self._changed()
        yield from (one for one in self.snapshot.summaries() if one[0] not in changed)
        for producer_id in sorted(changed):
            yield changed[producer_id].summary(producer_id)

    def _changed(self) -> dict[int, Producer]:
        changed: dict[int, Producer] = {}
        for one in self.changes:
            changed.update(one)
        return changed

    def packed(self, *, expire_until_ms: int | None = None) -> FrozenProducers:
        """Encode these producers as one snapshot. This takes time, so call it in a disk queue.

        Args:
            expire_until_ms: leave out producers that wrote nothing after this time.
        """
        snapshot = self.snapshot.updated(self._changed())
        if expire_until_ms is not None:
            snapshot = snapshot.without(snapshot.silent_since(expire_until_ms))
        return FrozenProducers(snapshot, (), self.version)


class ProducerStore:
    """Stores producers by id.

    Any thread may call ``get``, but only the thread that owns the store may call the other methods.
    """

    __slots__ = ("_changed", "_count", "_frozen")

    def __init__(self, snapshot: Snapshot = EMPTY_SNAPSHOT) -> None:
        self._frozen = FrozenProducers(snapshot)
        self._changed: dict[int, Producer] = {}
        self._count = len(snapshot)

    def __len__(self) -> int:
        return self._count

    @property
    def snapshot_bytes(self) -> int:
        """The size of the latest snapshot, in bytes."""
        return self._frozen.snapshot.size

    def get(self, producer_id: int) -> Producer | None:
        """Return the producer, which the caller must not change."""
        return self._changed.get(producer_id) or self._frozen.get(producer_id)

    def to_change(self, producer_id: int, epoch: int) -> Producer:
        """Return a producer object that the caller may modify until ``freeze`` is next called.

        An unknown producer is created with ``epoch``.
        """
        producer = self._changed.get(producer_id)
        if producer is None:
            frozen = self._frozen.get(producer_id)
            producer = Producer(epoch) if frozen is None else frozen.copy()
            self._changed[producer_id] = producer
            self._count += frozen is None
        return producer

    def freeze(self) -> FrozenProducers:
        if self._changed:
            before = self._frozen
            changes = (*before.changes, self._changed)
            self._frozen = FrozenProducers(before.snapshot, changes, before.version + 1)
            self._changed = {}
        return self._frozen

    def adopt(self, packed: FrozenProducers) -> None:
        """Replace the old snapshot and its changes with a snapshot that combines them (``packed``).

        Does nothing if a newer snapshot has already been adopted.
        """
        assert not packed.changes
        frozen = self._frozen
        later = frozen.version - packed.version
        if later > len(frozen.changes):
            return
        changes = frozen.changes[len(frozen.changes) - later :]
        self._frozen = FrozenProducers(packed.snapshot, changes, frozen.version)
        changed = set(self._changed).union(*changes)
        self._count = len(packed.snapshot) + sum(one not in packed.snapshot for one in changed)
