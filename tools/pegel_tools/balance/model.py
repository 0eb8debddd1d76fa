"""The input and output of the planner. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from pegel.errors import PegelError
from pegel.types import TopicPartition


class PlanError(PegelError, ValueError):
    """No plan can achieve what was requested; the text says what would be possible."""


@dataclass(frozen=True, slots=True)
class BrokerLoad:
    """One broker, as the planner sees it.

    ``live``: whether it can get replicas and lead. ``replicas_max``: the bound on its replicas, or
    -1 if it has none. A broker that ``is_cordoned`` is being drained, and gets no replicas.
    """

    node_id: int
    rack: str | None = None
    live: bool = True
    replicas_max: int = -1
    is_cordoned: bool = False


@dataclass(frozen=True, slots=True)
class PartitionLoad:
    """One partition, as the planner sees it.

    ``replicas``: preferred leader first. ``size_bytes`` is the size of a single replica.
    ``behind``: the replicas that are not in sync. ``adding``: those that a move is still copying.
    ``may_shrink``: whether nobody has chosen the number of replicas. ``async_brokers`` lead only
    if no other replica can.
    """

    partition: TopicPartition
    replicas: tuple[int, ...]
    size_bytes: int = 0
    behind: tuple[int, ...] = ()
    adding: tuple[int, ...] = ()
    has_leader: bool = True
    may_shrink: bool = False
    async_brokers: frozenset[int] = frozenset()

    def leader_among(self, replicas: Sequence[int]) -> int:
        """The preferred leader, if the partition has these replicas."""
        return next((b for b in replicas if b not in self.async_brokers), replicas[0])


@dataclass(frozen=True, slots=True)
class Move:
    """New replicas for one partition, and the reasons, in words.

    ``is_under_way``: the move was started earlier, and only has to be waited for.
    """

    partition: TopicPartition
    before: tuple[int, ...]
    after: tuple[int, ...]
    size_bytes: int
    reasons: tuple[str, ...]
    is_under_way: bool = False

    @property
    def added(self) -> tuple[int, ...]:
        return tuple(b for b in self.after if b not in self.before)

    @property
    def removed(self) -> tuple[int, ...]:
        return tuple(b for b in self.before if b not in self.after)

    @property
    def bytes_to_copy(self) -> int:
        return self.size_bytes * len(self.added)


@dataclass(frozen=True, slots=True)
class Share:
    """What one broker has: replicas, how many it is the preferred leader of, and their size."""

    replicas: int = 0
    leaders: int = 0
    size_bytes: int = 0


@dataclass(frozen=True, slots=True)
class Plan:
    """The moves, ordered by partition; and the shares of every broker before and after."""

    moves: tuple[Move, ...]
    before: dict[int, Share]
    after: dict[int, Share]

    @property
    def bytes_to_copy(self) -> int:
        return sum(move.bytes_to_copy for move in self.moves)


def shares(brokers: Iterable[int], partitions: Sequence[PartitionLoad]) -> dict[int, Share]:
    """Each broker's share, including brokers without any replicas."""
    found = {broker: [0, 0, 0] for broker in sorted(brokers)}
    for p in partitions:
        for broker in p.replicas:
            entry = found.get(broker)
            if entry is None:
                entry = found[broker] = [0, 0, 0]
            entry[0] += 1
            entry[2] += p.size_bytes
        found[p.leader_among(p.replicas)][1] += 1
    return {broker: Share(*entry) for broker, entry in found.items()}
