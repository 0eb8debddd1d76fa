"""The assignor ``range``: a member gets the same partition numbers in each of its topics.

That lets consumers join the records of several topics. The numbers match only for topics with the
same subscribers and the same number of partitions, and such topics are divided as if they were one
topic. In a new group, each member gets consecutive partitions. Later, members keep their partitions
as long as balance allows.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from itertools import islice
from typing import NamedTuple

from pegel_broker.coordinator.group.assignors.racks import Racks, trade_with_spares
from pegel_broker.coordinator.group.assignors.spec import Numbered, Subscriber, in_order


class _TopicClass(NamedTuple):
    """A set of topics that the range assignor divides in the same way.

    Attributes:
        size: how many partitions each of the topics has.
        takers: the topics' subscribers, sorted with ``in_order``.
    """

    topics: list[int]
    size: int
    takers: list[Subscriber]


def assign_range(members: Sequence[Subscriber], counts: Mapping[int, int]) -> dict[str, Numbered]:
    """Assign partitions by range.

    Each topic is divided evenly: its subscribers' shares differ by at most one partition.
    """
    owners: dict[int, list[tuple[int, str]]] = {}
    for member in in_order(members):
        for topic, numbers in member.assigned.items():
            if topic in member.topics:
                owners.setdefault(topic, []).extend((n, member.member_id) for n in numbers)
    assigned: dict[str, dict[int, frozenset[int]]] = {m.member_id: {} for m in members}
    for alike in _alike(members, counts):
        for member_id, part in _divide(alike, owners).items():
            if part:
                assigned[member_id].update(dict.fromkeys(alike.topics, frozenset(part)))
    return dict(assigned)


def trade_numbers_for_racks(
    members: Sequence[Subscriber], target: Mapping[str, Numbered], racks: Racks
) -> dict[str, Numbered]:
    """Do what ``trade_for_racks`` does, but for an assignment that ``assign_range`` computed.

    Topics that are divided in the same way must stay aligned, so members trade a partition number
    for all of these topics at once. The trades are kept only if more partitions end up in their
    owner's rack.
    """
    traded = {member_id: dict(part) for member_id, part in target.items()}
    for alike in _alike(members, {topic: len(where) for topic, where in racks.items()}):
        near = [
            Counter(rack for topic in alike.topics for rack in set(racks[topic][number]))
            for number in range(alike.size)
        ]
        read_in = {member.rack for member in alike.takers}
        first = alike.topics[0]
        before: dict[str, Numbered] = {
            member.member_id: {first: target[member.member_id].get(first, frozenset())}
            for member in alike.takers
        }
        best = {first: [_nearest_racks(counted, read_in) for counted in near]}
        after = trade_with_spares(alike.takers, before, best)
        if _count(alike, after, near) <= _count(alike, before, near):
            continue
        for member_id, part in after.items():
            numbers = part.get(first, frozenset())
            if numbers != before[member_id][first]:
                for topic in alike.topics:
                    traded[member_id].pop(topic, None)
                    if numbers:
                        traded[member_id][topic] = numbers
    return dict(traded)


def _alike(members: Sequence[Subscriber], counts: Mapping[int, int]) -> Iterator[_TopicClass]:
    # Group the members by subscription first. There may be thousands of members and of topics, but
    # most members subscribe to the same topics.
    subscribers: dict[frozenset[int], list[int]] = {}
    ordered = in_order(members)
    for place, member in enumerate(ordered):
        subscribers.setdefault(member.topics, []).append(place)
    subscriptions: dict[int, list[int]] = {}
    for number, topics in enumerate(subscribers):
        for topic in topics:
            subscriptions.setdefault(topic, []).append(number)
    found: dict[tuple[int, tuple[int, ...]], list[int]] = {}
    for topic in sorted(subscriptions):
        found.setdefault((counts[topic], tuple(subscriptions[topic])), []).append(topic)
    places = list(subscribers.values())
    for (count, numbers), alike in found.items():
        takers = sorted(place for number in numbers for place in places[number])
        yield _TopicClass(alike, count, [ordered[place] for place in takers])


def _divide(
    alike: _TopicClass, owners: Mapping[int, list[tuple[int, str]]]
) -> dict[str, list[int]]:
    """Divide the partition numbers among the subscribers, and return each subscriber's share."""
    held: dict[str, list[int]] = {member.member_id: [] for member in alike.takers}
    # The topics may have been divided differently until now. So each partition number goes to the
    # member that currently owns it in more topics than any other member does.
    had = Counter(
        place for topic in alike.topics for place in owners.get(topic, ()) if place[0] < alike.size
    )
    taken: set[int] = set()
    for (number, member_id), _ in had.most_common():
        if number not in taken:
            taken.add(number)
            held[member_id].append(number)
    least, extra = divmod(alike.size, len(held))
    for numbers in held.values():
        numbers.sort()
        more = len(numbers) > least and extra > 0
        extra -= more
        del numbers[least + more :]
    kept = {number for numbers in held.values() for number in numbers}
    free = iter([number for number in range(alike.size) if number not in kept])
    for numbers in held.values():
        more = len(numbers) <= least and extra > 0
        extra -= more
        numbers.extend(islice(free, max(0, least + more - len(numbers))))
    return held


def _nearest_racks(near: Counter[str], read_in: set[str | None]) -> list[str]:
    """Return the racks that are best placed to read one partition number across several topics.

    For each rack, ``near`` counts the topics whose partition with that number has a replica in the
    rack. The racks with the highest count are returned. ``read_in`` holds the racks in which
    consumers run. If at least one rack with a consumer has a replica, the racks without a consumer
    are ignored.
    """
    where = {rack: count for rack, count in near.items() if rack in read_in} or near
    most = max(where.values(), default=0)
    return sorted(rack for rack, count in where.items() if count == most)


def _count(alike: _TopicClass, target: Mapping[str, Numbered], near: Sequence[Counter[str]]) -> int:
    """Count the partitions that have a replica in their consumer's rack."""
    return sum(
        near[number][member.rack]
        for member in alike.takers
        if member.rack is not None
        for numbers in target[member.member_id].values()
        for number in numbers
    )
