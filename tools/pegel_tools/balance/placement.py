"""The planner's mutable state: which broker has which replica. Pure."""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Iterator, Sequence
from heapq import heapify, heappop, heappush

from pegel.text.plurals import joined
from pegel_tools.balance.model import BrokerLoad, Move, PartitionLoad, Plan, PlanError, shares

# Writes wait for this many replicas, even if some of those are on asynchronous brokers.
_AWAITED = 2


class Placement:
    """The replicas of all partitions, with totals for each broker.

    Partitions are identified by their index in ``partitions``.

    Invariants: no broker has two replicas of a partition; only ``add`` and ``drop`` change the
    number of its replicas; ``count``, ``topic_count``, ``size`` and ``holds`` are consistent with
    ``replicas``.
    """

    def __init__(
        self, brokers: Sequence[BrokerLoad], partitions: Sequence[PartitionLoad], leaving: set[int]
    ) -> None:
        self.partitions = partitions
        self.rack = {b.node_id: b.rack for b in brokers}
        self.staying = sorted(
            {b.node_id for b in brokers if b.live and not b.is_cordoned} - leaving
        )
        self.racks = {self.rack[b] for b in self.staying if self.rack[b] is not None}
        self.replicas = [list(p.replicas) for p in partitions]
        self.count = dict.fromkeys(self.staying, 0)
        self.size = dict.fromkeys(self.staying, 0)
        self.holds: dict[int, dict[int, None]] = {b: {} for b in self.staying}
        self.reasons: dict[int, list[str]] = {}
        self.moved = 0  # number of replicas so far
        self.topics: dict[str, list[int]] = {}  # the partitions of each
        for number, p in enumerate(partitions):
            self.topics.setdefault(p.partition.topic, []).append(number)
        self.topic_count: dict[str, Counter[int]] = {name: Counter() for name in self.topics}
        for number, p in enumerate(partitions):
            for broker in p.replicas:
                if broker in self.count:
                    self._add_replica(number, broker, p.size_bytes)
        self._heap = [(self.count[b], self.size[b], b) for b in self.staying]
        heapify(self._heap)
        # A replica that moves away frees no room here, because the broker keeps it until the move
        # has finished.
        self._room = {
            b.node_id: b.replicas_max - self.count[b.node_id]
            for b in brokers
            if b.replicas_max >= 0 and b.node_id in self.count
        }
        self._received: dict[int, dict[int, None]] = {b: {} for b in self.staying}

    def _add_replica(self, number: int, broker: int, size: int) -> None:
        self.count[broker] += 1
        self.topic_count[self.topic(number)][broker] += 1
        self.size[broker] += size
        self.holds[broker][number] = None

    def leader(self, number: int) -> int:
        """The partition's preferred leader, as planned so far."""
        return self.partitions[number].leader_among(self.replicas[number])

    def async_brokers(self, topic: str) -> frozenset[int]:
        return self.partitions[self.topics[topic][0]].async_brokers

    def move(self, number: int, giver: int, receiver: int, reason: str) -> None:
        """The receiver takes the giver's place in the order of preference."""
        self.moved += 1
        self._pass_on(number, giver, receiver)
        self.reasons.setdefault(number, []).append(reason)

    def _pass_on(self, number: int, giver: int, receiver: int) -> None:
        replicas = self.replicas[number]
        assert receiver not in replicas
        replicas[replicas.index(giver)] = receiver
        self._release(number, giver)
        self._receive(number, receiver)

    def add(self, number: int, receiver: int) -> None:
        """Give a partition one more replica, last in the order of preference."""
        assert receiver not in self.replicas[number]
        self.replicas[number].append(receiver)
        self._receive(number, receiver)

    def drop(self, number: int, giver: int) -> None:
        """Take one replica from a partition."""
        self.replicas[number].remove(giver)
        self._release(number, giver)

    def _release(self, number: int, giver: int) -> None:
        if giver in self.count:  # brokers that are down or being emptied are not counted
            self.count[giver] -= 1
            self.topic_count[self.topic(number)][giver] -= 1
            self.size[giver] -= self.partitions[number].size_bytes
            del self.holds[giver][number]
            self._received[giver].pop(number, None)
            heappush(self._heap, (self.count[giver], self.size[giver], giver))

    def _receive(self, number: int, receiver: int) -> None:
        self._add_replica(number, receiver, self.partitions[number].size_bytes)
        if receiver not in self.partitions[number].replicas:
            self._received[receiver][number] = None
        heappush(self._heap, (self.count[receiver], self.size[receiver], receiver))

    def plan(self) -> Plan:
        """The moves that lead to this placement, for the partitions that have ``reasons``."""
        before = self.partitions
        after = [
            PartitionLoad(p.partition, tuple(r), p.size_bytes, async_brokers=p.async_brokers)
            for p, r in zip(before, self.replicas, strict=True)
        ]
        moves = [
            Move(p.partition, p.replicas, after[n].replicas, p.size_bytes, tuple(reasons))
            for n, reasons in self.reasons.items()
            if (p := before[n]).replicas != after[n].replicas
        ]
        return Plan(
            tuple(sorted(moves, key=lambda move: move.partition)),
            shares(self.rack, before),
            shares(self.rack, after),
        )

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

    # -- bounds

    def has_room(self, broker: int) -> bool:
        """Whether the broker's bound allows one more replica."""
        return broker not in self._room or len(self._received[broker]) < self._room[broker]

    def make_room(self, number: int) -> int:
        """Return a broker that can take a replica of this partition, although none has room now.

        A full broker passes a replica that this plan gives it on to another one, which may in turn
        pass one on.

        Raises:
            PlanError: the replicas do not fit, however they are placed.
        """
        full = [b for b in self.staying if b not in self.replicas[number]]
        came_by: dict[int, tuple[int, int] | None] = dict.fromkeys(full)
        queue = deque(full)
        while queue:
            broker = queue.popleft()
            if self.has_room(broker):
                while (step := came_by[broker]) is not None:
                    self._pass_on(*step, broker)
                    broker = step[1]
                return broker
            for other in self.staying:
                if other not in came_by:
                    able = (n for n in self._received[broker] if n not in self.holds[other])
                    if (passed := next(able, None)) is not None:
                        came_by[other] = passed, broker
                        queue.append(other)
        raise PlanError(
            f"no broker has room for a replica of {self.partitions[number].partition}: "
            f"{'broker' if len(full) == 1 else 'brokers'} {joined(full)} would exceed the bound on "
            "replicas; delete topics, give them more memory (or raise broker.replicas.max), or add "
            "a broker"
        )

    # -- topics

    def topic(self, number: int) -> str:
        return self.partitions[number].partition.topic

    def of_topic(self, name: str) -> str:
        """The words that tell a topic's count from the total in a reason, if the two can differ."""
        return f" of {name}" if len(self.topics) > 1 else ""

    def keeps_topic_even(self, number: int, giver: int, receiver: int) -> bool:
        """Whether the replicas of the partition's topic would be at least as even as now."""
        held = self.topic_count[self.topic(number)]
        return held[giver] > held[receiver]

    # -- racks

    def rack_count(self, number: int, giver: int = -1, receiver: int = -1) -> int:
        """Racks with a replica of a partition, now or if ``giver`` passed its replica on."""
        brokers = [receiver if b == giver else b for b in self.replicas[number]]
        # Brokers without a rack count as separate racks.
        return len({self.rack.get(b) or b for b in brokers})

    def may_replace(self, number: int, giver: int, receiver: int) -> bool:
        """Whether the replicas would be in as many racks as now, and writes as quick."""
        async_brokers = self.partitions[number].async_brokers
        is_slower = receiver in async_brokers and giver not in async_brokers
        if is_slower and len(set(self.replicas[number]) - async_brokers) <= _AWAITED:
            return False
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
