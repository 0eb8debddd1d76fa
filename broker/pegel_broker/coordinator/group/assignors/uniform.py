"""The assignor ``uniform``: members get equally many partitions, and keep those that they have.

If all members subscribe to the same topics, the result is balanced, and no partition moves without
need. Otherwise, each unassigned partition goes to the subscriber with the fewest partitions.
Partitions are then moved between a topic's subscribers for as long as that improves the balance.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from heapq import heapify, heappop, heappush, heapreplace

from pegel_broker.coordinator.group.assignors.spec import Numbered, Subscriber, in_order

# The maximum number of balancing rounds. Each round covers all topics and takes linear time. Two
# rounds are usually enough.
MAX_ROUNDS = 16

_Held = dict[int, set[int]]


def assign_uniform(members: Sequence[Subscriber], counts: Mapping[int, int]) -> dict[str, Numbered]:
    """Spread the partitions evenly over the members, moving as few partitions as possible."""
    if not members:
        return {}
    ordered = in_order(members)
    held, free = _keep(ordered, counts)
    if all(member.topics == ordered[0].topics for member in ordered):
        _share_equally(held, free)
    else:
        _share_by_subscription(ordered, held, free, counts)
    return {
        member.member_id: {
            topic: frozenset(partitions)
            for topic, partitions in sorted(held[member.member_id].items())
            if partitions
        }
        for member in members
    }


def _keep(
    members: Sequence[Subscriber], counts: Mapping[int, int]
) -> tuple[dict[str, _Held], dict[int, list[int]]]:
    """Return the partitions that each member can keep, and the sorted unassigned partitions."""
    held: dict[str, _Held] = {}
    read = frozenset[int]().union(*(member.topics for member in members))
    taken: _Held = {topic: set() for topic in read}
    for member in members:
        own = held[member.member_id] = {}
        for topic, partitions in member.assigned.items():
            if topic in member.topics:
                kept = {p for p in partitions if p < counts[topic]} - taken[topic]
                own[topic] = kept
                taken[topic] |= kept
    free = {
        topic: [p for p in range(counts[topic]) if p not in taken[topic]] for topic in sorted(taken)
    }
    return held, free


def _size(held: _Held) -> int:
    return sum(map(len, held.values()))


# -- members with the same topics


def _share_equally(held: Mapping[str, _Held], free: Mapping[int, list[int]]) -> None:
    """Divide the partitions so that the members' counts differ by at most one."""
    left = [(topic, p) for topic, partitions in free.items() for p in partitions]
    sizes = {member_id: _size(own) for member_id, own in held.items()}
    least, extra = divmod(len(left) + sum(sizes.values()), len(held))
    # If the partitions do not divide evenly, the extra ones go first to members that already have
    # more than the minimum.
    quotas = dict.fromkeys(held, least)
    for member_id in sorted(held, key=lambda m: sizes[m] <= least)[:extra]:
        quotas[member_id] += 1
    for member_id, own in held.items():
        surplus = sizes[member_id] - quotas[member_id]
        if surplus > 0:
            left += _give_up(own, surplus)
    rest = iter(left)
    for member_id, own in held.items():
        for _ in range(quotas[member_id] - sizes[member_id]):
            topic, partition = next(rest)
            own.setdefault(topic, set()).add(partition)


def _give_up(held: _Held, count: int) -> Iterator[tuple[int, int]]:
    """Take ``count`` partitions away from a member, starting with the highest-numbered."""
    for topic in sorted(held, reverse=True):
        for partition in sorted(held[topic], reverse=True)[:count]:
            held[topic].discard(partition)
            count -= 1
            yield topic, partition


# -- members with different topics


class _Topic:
    """The state of one topic during an assignment.

    Members are identified by their index in the list of members. ``holders`` maps each member to
    the partitions of this topic that the member holds.
    """

    __slots__ = ("free", "holders", "subscribers")

    def __init__(self, free: Sequence[int]) -> None:
        self.free = free
        self.holders: dict[int, set[int]] = {}
        self.subscribers: list[int] = []


def _share_by_subscription(
    members: Sequence[Subscriber],
    held: Mapping[str, _Held],
    free: Mapping[int, list[int]],
    counts: Mapping[int, int],
) -> None:
    """Assign and balance the partitions among members with different subscriptions.

    There may be a million subscriptions, so each round skips the topics in which nothing can move.
    """
    topics = {topic: _Topic(partitions) for topic, partitions in free.items()}
    for place, member in enumerate(members):
        for topic in member.topics:
            topics[topic].subscribers.append(place)
        for topic, partitions in held[member.member_id].items():
            if partitions:
                topics[topic].holders[place] = partitions
    loads = [_size(held[member.member_id]) for member in members]
    # Begin with the topics that have the most partitions per subscriber, because those topics leave
    # the least choice.
    order = sorted(
        topics,
        key=lambda t: (-counts[t] / len(topics[t].subscribers), len(topics[t].subscribers), t),
    )
    for topic in order:
        if free[topic]:
            _hand_out(topics[topic], loads)
    shared = [topics[topic] for topic in order if len(topics[topic].subscribers) > 1]
    for _ in range(MAX_ROUNDS):
        least = min(loads)
        if not sum(_even_out(topic, loads, least) for topic in shared):
            break
    for topic in order:
        for place, partitions in topics[topic].holders.items():
            held[members[place].member_id][topic] = partitions


def _hand_out(topic: _Topic, loads: list[int]) -> None:
    """Give each unassigned partition of the topic to the subscriber with the fewest partitions."""
    waiting = [(loads[place], place) for place in topic.subscribers]
    heapify(waiting)
    for partition in topic.free:
        load, place = waiting[0]
        topic.holders.setdefault(place, set()).add(partition)
        loads[place] = load + 1
        heapreplace(waiting, (load + 1, place))


def _even_out(topic: _Topic, loads: list[int], least: int) -> int:
    """Move partitions from the most loaded subscribers to the least loaded ones.

    ``least`` is the smallest number of partitions that any member of the group has. Returns how
    many partitions have moved.
    """
    givers = [(-loads[place], place) for place in topic.holders]
    if -min(givers, default=(0, 0))[0] - least <= 1:
        return 0
    takers = [(loads[place], place) for place in topic.subscribers]
    heapify(takers)
    heapify(givers)
    moves = 0
    while givers:
        load, giver = heappop(givers)
        # A member can be in both heaps. If an entry's load is out of date, push the entry again
        # with the current load.
        while takers[0][0] != loads[takers[0][1]]:
            _, place = heappop(takers)
            heappush(takers, (loads[place], place))
        fewest, taker = takers[0]
        if -load != loads[giver]:
            heappush(givers, (-loads[giver], giver))
            continue
        if -load - fewest <= 1:
            break
        partition = max(topic.holders[giver])
        topic.holders[giver].discard(partition)
        topic.holders.setdefault(taker, set()).add(partition)
        loads[giver] -= 1
        loads[taker] += 1
        moves += 1
        if topic.holders[giver]:
            heappush(givers, (-loads[giver], giver))
        else:
            del topic.holders[giver]
    return moves
