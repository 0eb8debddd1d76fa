"""The planner's mutable state: which broker has which replica."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from heapq import heapify, heappop, heappush

from pegel_tools.balance.model import BrokerLoad, PartitionLoad


class Placement:
    """The replicas of all partitions, with totals for each broker.

    Partitions are identified by their index in ``partitions``.

    Invariants: no broker has two replicas of a partition; the number of replicas of a partition
    never changes; ``count``, ``size`` and ``holds`` are consistent with ``replicas``.
    """

    def __init__(
        self, brokers: Sequence[BrokerLoad], partitions: Sequence[PartitionLoad], leaving: set[int]
    ) -> None:
        self.partitions = partitions
        self.rack = {b.node_id: b.rack for b in brokers}
        self.staying = sorted(b.node_id for b in brokers if b.live and b.node_id not in leaving)
        self.racks = {self.rack[b] for b in self.staying if self.rack[b] is not None}
        self.replicas = [list(p.replicas) for p in partitions]
        self.count = dict.fromkeys(self.staying, 0)
        self.size = dict.fromkeys(self.staying, 0)
        self.holds: dict[int, dict[int, None]] = {b: {} for b in self.staying}
        self.reasons: dict[int, list[str]] = {}
        self.moved = 0  # number of replicas so far
        for number, p in enumerate(partitions):
            for broker in p.replicas:
                if broker in self.count:
                    self._add_replica(number, broker, p.size_bytes)
        self._heap = [(self.count[b], self.size[b], b) for b in self.staying]
        heapify(self._heap)

    def _add_replica(self, number: int, broker: int, size: int) -> None:
        self.count[broker] += 1
        self.size[broker] += size
        self.holds[broker][number] = None

    def move(self, number: int, giver: int, receiver: int, reason: str) -> None:
        """The receiver takes the giver's place in the order of preference."""
        self.moved += 1
        replicas = self.replicas[number]
        assert receiver not in replicas
        replicas[replicas.index(giver)] = receiver
        size = self.partitions[number].size_bytes
        if giver in self.count:  # brokers that are being emptied are not counted
            self.count[giver] -= 1
            self.size[giver] -= size
            del self.holds[giver][number]
            heappush(self._heap, (self.count[giver], self.size[giver], giver))
        self._add_replica(number, receiver, size)
        heappush(self._heap, (self.count[receiver], self.size[receiver], receiver))
        self.reasons.setdefault(number, []).append(reason)

    @property
    def total_count(self) -> int:
        return sum(self.count.values())

    @property
    def total_size(self) -> int:
        return sum(self.size.values())

    def fewest(self) -> int:
        """The number of replicas on the broker that has fewest."""
        return self.count[next(self.least_loaded())]

    def whole(self, number: int) -> bool:
        """Whether all its replicas are on brokers that are live and remain; else leave it alone."""
        return all(b in self.count for b in self.replicas[number])

    # -- racks

    def rack_count(self, number: int, giver: int = -1, receiver: int = -1) -> int:
        """Racks with a replica of a partition, now or if ``giver`` passed its replica on."""
        brokers = [receiver if b == giver else b for b in self.replicas[number]]
        # Brokers without a rack count as separate racks.
        return len({self.rack.get(b) or b for b in brokers})

    def keeps_racks(self, number: int, giver: int, receiver: int) -> bool:
        """Whether the replicas would be in at least as many racks as now."""
        ours, theirs = self.rack.get(giver), self.rack.get(receiver)
        if ours == theirs:
            return True
        return self.rack_count(number, giver, receiver) >= self.rack_count(number)

    # -- least loaded brokers

    def least_loaded(self) -> Iterator[int]:
        """Remaining brokers, fewest replicas first, then fewest bytes; stop when one fits."""
        looked_at = []
        try:
            while self._heap:
                entry = heappop(self._heap)
                count, size, broker = entry
                if (count, size) != (self.count[broker], self.size[broker]):
                    continue  # outdated: there is a newer entry
                looked_at.append(entry)
                yield broker
        finally:
            for entry in dict.fromkeys(looked_at):
                heappush(self._heap, entry)
