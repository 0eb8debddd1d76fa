"""The assignor of share groups, ``simple``: several members may have the same partition.

Each partition gets a member, and each member a partition, unless subscriptions do not allow it.
Neither has many more than another. Members keep what they have where that permits.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from heapq import heapify, heapreplace
from itertools import groupby
from operator import itemgetter
from typing import Generic, TypeVar
from uuid import UUID

from pegel_broker.coordinator.group.assignors.spec import Numbered, Partitions, Subscriber

K = TypeVar("K")
Place = tuple[int, int]


class _Least(Generic[K]):
    """Finds the choice that was counted least often; counts must not go down."""

    def __init__(self, choices: Iterable[K], counts: defaultdict[K, int]) -> None:
        self._counts = counts
        self._heap = [(counts[choice], place, choice) for place, choice in enumerate(choices)]
        heapify(self._heap)

    def find(self) -> K | None:
        while self._heap:
            count, place, choice = self._heap[0]
            if count == self._counts[choice]:
                return choice
            heapreplace(self._heap, (self._counts[choice], place, choice))
        return None


class _Draft:
    """An assignment in progress: how many partitions members have, and how many share each."""

    def __init__(self, members: Sequence[Subscriber], counts: Mapping[int, int]) -> None:
        self.members = sorted(members, key=lambda member: member.member_id)
        self.places = [(topic, n) for topic in sorted(counts) for n in range(counts[topic])]
        self.loads: defaultdict[str, int] = defaultdict(int)
        self.sharing: defaultdict[Place, int] = defaultdict(int)
        self.given: dict[str, dict[int, set[int]]] = {m.member_id: {} for m in self.members}
        self._counts = counts

    def give(self, member_id: str, place: Place) -> None:
        self.given[member_id].setdefault(place[0], set()).add(place[1])
        self.loads[member_id] += 1
        self.sharing[place] += 1

    def had(self, member: Subscriber) -> list[Place]:
        """What it may keep."""
        return [
            (topic, number)
            for topic, numbers in sorted(member.assigned.items())
            if topic in member.topics
            for number in sorted(numbers)
            if number < self._counts.get(topic, 0)
        ]

    def keep(self) -> None:
        """One member keeps each partition, if it does not have too many."""
        most = -(-len(self.places) // max(len(self.members), 1))
        for member in self.members:
            for place in self.had(member):
                if not self.sharing[place] and self.loads[member.member_id] < most:
                    self.give(member.member_id, place)

    def cover(self) -> None:
        """Every partition gets a member."""
        for topic, places in groupby(self.places, key=itemgetter(0)):
            if not (free := [place for place in places if not self.sharing.get(place)]):
                continue
            least = _Least([m.member_id for m in self.members if topic in m.topics], self.loads)
            for place in free:
                if (taker := least.find()) is not None:
                    self.give(taker, place)

    def employ(self) -> None:
        """Every member gets a partition."""
        idle = [member for member in self.members if not self.loads[member.member_id]]
        if not idle:
            return
        most = -(-len(self.members) // max(len(self.places), 1))
        for member in idle:
            kept = next((p for p in self.had(member) if self.sharing[p] < most), None)
            if kept is not None:
                self.give(member.member_id, kept)
        least: dict[int, _Least[Place]] = {}
        for topic, group in groupby(self.places, key=itemgetter(0)):
            least[topic] = _Least(group, self.sharing)
        for member in idle:
            if self.loads[member.member_id]:
                continue
            found = [place for t in member.topics if t in least and (place := least[t].find())]
            if found:
                self.give(member.member_id, min(found, key=lambda p: (self.sharing[p], p)))


def place_for_one_more(
    parts: Iterable[Partitions], places: Sequence[tuple[UUID, int]]
) -> tuple[UUID, int] | None:
    """The partition for another member, if each of the others shares one and can keep it.

    Otherwise (None), some may have to give up partitions.
    """
    sharing: Counter[tuple[UUID, int]] = Counter()
    for part in parts:
        held = [(topic_id, number) for topic_id, numbers in part.items() for number in numbers]
        if len(held) != 1:
            return None
        sharing[held[0]] += 1
    place = min(places, key=sharing.__getitem__, default=None)
    return place if place is not None and sharing[place] else None


def assign_shared(members: Sequence[Subscriber], counts: Mapping[int, int]) -> dict[str, Numbered]:
    """An ``Assignor``."""
    draft = _Draft(members, counts)
    draft.keep()
    draft.cover()
    draft.employ()
    return {
        member_id: {topic: frozenset(numbers) for topic, numbers in topics.items()}
        for member_id, topics in draft.given.items()
    }
