"""Ranks the replicas that could take over from a leader.

Hand-overs, shutdowns and fencing all choose from the ISR or the ELR here. Each of these replicas
has the committed records, but not necessarily those that the leader acknowledged with acks=1. Only
the leader knows who lacks such records, so it reports that when it gives up its partitions.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from uuid import UUID

from pegel_controller.metadata.image import NO_LEADER

# A replica is identified by its partition (topic id and number) and the id of its broker.
Replica = tuple[tuple[UUID, int], int]


@dataclass(frozen=True, slots=True)
class Handicaps:
    """What speaks against live replicas as leaders, most important first.

    Attributes:
        missing: for each replica that lacks acknowledged records, how many it lacks.
        full: the brokers whose disk is full.
        slow: the brokers that keep holding up writes.
        loading: the replicas that are still loading a coordinator's state, or await a repair.
        restarted: the brokers that have just restarted, perhaps at an address that DNS caches do
            not have yet.
    """

    missing: Mapping[Replica, int] = field(default_factory=dict)
    full: frozenset[int] = frozenset()
    slow: frozenset[int] = frozenset()
    loading: frozenset[Replica] = frozenset()
    restarted: frozenset[int] = frozenset()

    def __bool__(self) -> bool:
        return bool(self.missing or self.full or self.slow or self.loading or self.restarted)

    @property
    def impaired(self) -> frozenset[int]:
        """The brokers that should lead a partition only if no other replica can."""
        return self.full | self.slow

    def impairment(self, broker: int, async_brokers: frozenset[int]) -> int:
        """Return how impaired the broker is; lower is better.

        A full disk ranks worse than slowness, because a slow leader still accepts writes, but a
        leader with a full disk does not. The topic's ``async_brokers`` rank in between.
        """
        if broker in self.full:
            return 3
        return 2 if broker in async_brokers else int(broker in self.slow)

    def best(
        self, key: tuple[UUID, int], candidates: Iterable[int], async_brokers: frozenset[int]
    ) -> int:
        """Return the first candidate with the smallest handicap, or ``NO_LEADER``."""

        def handicap(broker: int) -> tuple[int, int, bool, bool]:
            replica = key, broker
            return (
                self.missing.get(replica, 0),
                self.impairment(broker, async_brokers),
                replica in self.loading,
                broker in self.restarted,
            )

        return min(candidates, key=handicap, default=NO_LEADER)


NO_HANDICAPS = Handicaps()
