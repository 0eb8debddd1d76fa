"""Kafka's four partition assignors, as pure functions of the members' subscriptions.

One member of a group, its leader, assigns the partitions for all. Other members may be written in
any language, so the assignors' names and data formats are Kafka's own (``group_protocol``). The
result must be correct whoever they are: every partition of a subscribed topic goes to exactly one
member that subscribed to it.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple

from pegel.consumer.members.group_protocol import (
    NO_GENERATION,
    GroupProtocolError,
    MemberSubscription,
    decode_generation,
    decode_sticky_data,
    encode_generation,
    encode_sticky_data,
)
from pegel.types import TopicPartition

Assignment = dict[str, list[TopicPartition]]
Members = Mapping[str, MemberSubscription]


class Assignor(NamedTuple):
    """One way to distribute partitions.

    Attributes:
        name: identifies it when members agree on an assignor.
        cooperative: members keep their partitions while they rejoin (KIP-429).
        assign: partition counts by topic and subscriptions by member id → partitions by member id.
        user_data: encodes the partitions that a member last owned, and in which generation.
    """

    name: str
    cooperative: bool
    assign: Callable[[Mapping[str, int], Members], Assignment]
    user_data: Callable[[Sequence[TopicPartition], int], bytes | None]


def _order(members: Members) -> list[str]:
    """Static members by instance id first, then the others by member id, as in Kafka.

    A static member gets a new member id when it restarts, and must keep its place.
    """
    return sorted(
        members, key=lambda m: (members[m].instance_id is None, members[m].instance_id or "", m)
    )


def assign_range(counts: Mapping[str, int], members: Members) -> Assignment:
    """For each topic, consecutive partitions for each member; the first ones get one more."""
    result: Assignment = {member: [] for member in members}
    order = _order(members)
    for topic in sorted(counts):
        takers = [m for m in order if topic in members[m].topics]
        if not takers:
            continue
        share, more = divmod(counts[topic], len(takers))
        start = 0
        for i, member in enumerate(takers):
            end = start + share + (i < more)
            result[member] += [TopicPartition(topic, p) for p in range(start, end)]
            start = end
    return result


def assign_round_robin(counts: Mapping[str, int], members: Members) -> Assignment:
    """All partitions of all topics in turn, each to the next member subscribed to the topic."""
    result: Assignment = {member: [] for member in members}
    order = _order(members)
    turn = 0
    for topic in sorted(counts):
        if not any(topic in members[m].topics for m in order):
            continue
        for partition in range(counts[topic]):
            while topic not in members[order[turn % len(order)]].topics:
                turn += 1
            result[order[turn % len(order)]].append(TopicPartition(topic, partition))
            turn += 1
    return result


def assign_sticky(counts: Mapping[str, int], members: Members) -> Assignment:
    """As balanced as the subscriptions allow, with as few moves as possible (KIP-54, KIP-341)."""
    owned = _claims(counts, members)
    topics = {frozenset(t for t in m.topics if t in counts) for m in members.values()}
    if len(topics) <= 1:
        return _sticky_same_topics(counts, members, owned)
    return _sticky_any_topics(counts, members, owned)


def assign_cooperative_sticky(counts: Mapping[str, int], members: Members) -> Assignment:
    """Like sticky, but a partition that moves stays unassigned until it is revoked (KIP-429).

    The owner sees that a partition is no longer assigned to it, stops reading it and rejoins; the
    next rebalance assigns it to its new owner. So no two members ever read a partition at the same
    time.
    """
    result = assign_sticky(counts, members)
    owner_of = {tp: m for m, owned in _claims(counts, members).items() for tp in owned}
    claimed = {tp: m for m in _order(members) for tp in _owned(members[m])[0]}
    for member, partitions in result.items():
        result[member] = [
            tp for tp in partitions if owner_of.get(tp, claimed.get(tp, member)) == member
        ]
    return result


def _owned(member: MemberSubscription) -> tuple[tuple[TopicPartition, ...], int]:
    """What a member owned and in which generation, wherever its client encodes that."""
    owned, generation, data = member.owned, member.generation, member.user_data
    if data is None or (owned and generation != NO_GENERATION):
        return owned, generation
    if owned:
        if len(data) == 4:
            return owned, decode_generation(data)
        return owned, generation
    try:
        return decode_sticky_data(data)
    except GroupProtocolError:
        return owned, generation


def _claims(counts: Mapping[str, int], members: Members) -> dict[str, list[TopicPartition]]:
    """The partitions that each member may keep. If several claim one, the latest generation wins.

    A member that was away may still claim partitions that were assigned to another in the meantime.
    If two members claim a partition in the same generation, neither gets it.
    """
    best: dict[TopicPartition, tuple[int, str | None]] = {}
    for name in _order(members):
        member = members[name]
        owned, generation = _owned(member)
        for tp in owned:
            if tp.topic not in member.topics or not 0 <= tp.partition < counts.get(tp.topic, 0):
                continue
            before = best.get(tp)
            if before is None or generation > before[0]:
                best[tp] = (generation, name)
            elif generation == before[0] and before[1] != name:
                best[tp] = (generation, None)
    kept: dict[str, list[TopicPartition]] = {name: [] for name in members}
    for tp in sorted(best):
        owner = best[tp][1]
        if owner is not None:
            kept[owner].append(tp)
    return kept


def _all_partitions(counts: Mapping[str, int], members: Members) -> list[TopicPartition]:
    wanted = {topic for member in members.values() for topic in member.topics}
    return [TopicPartition(t, p) for t in sorted(counts) if t in wanted for p in range(counts[t])]


def _sticky_same_topics(
    counts: Mapping[str, int], members: Members, owned: Mapping[str, list[TopicPartition]]
) -> Assignment:
    """All members have the same topics: shares differ by at most one; each keeps up to one."""
    order = _order(members)
    partitions = _all_partitions(counts, members)
    share, more = divmod(len(partitions), len(order))
    result: Assignment = {}
    # Members that own most keep the larger shares, so that fewer partitions move.
    for name in sorted(order, key=lambda m: -len(owned[m])):
        room = share
        if len(owned[name]) > share and more:
            room, more = share + 1, more - 1
        result[name] = owned[name][:room]
    taken = {tp for kept in result.values() for tp in kept}
    free = iter([tp for tp in partitions if tp not in taken])
    for name in order:
        missing = share - len(result[name])
        result[name] += [tp for _, tp in zip(range(missing), free, strict=False)]
    for name in order:
        if more and len(result[name]) == share:
            extra = next(free, None)
            if extra is not None:
                result[name].append(extra)
                more -= 1
    assert next(free, None) is None
    return {name: sorted(result[name]) for name in members}


def _sticky_any_topics(
    counts: Mapping[str, int], members: Members, owned: Mapping[str, list[TopicPartition]]
) -> Assignment:
    """Members have different topics: fill up the smallest shares, then balance one by one."""
    order = _order(members)
    result: Assignment = {name: list(owned[name]) for name in order}
    taken = {tp for kept in result.values() for tp in kept}
    takers = {t: [m for m in order if t in members[m].topics] for t in counts}
    rank = {name: i for i, name in enumerate(order)}
    free = [tp for tp in _all_partitions(counts, members) if tp not in taken]
    for tp in sorted(free, key=lambda tp: (len(takers[tp.topic]), tp)):
        least = min(takers[tp.topic], key=lambda m: (len(result[m]), rank[m]))
        result[least].append(tp)
    # Each move takes from a member with at least two more, so the sum of squares falls and this
    # terminates.
    moved = True
    while moved:
        moved = False
        for giver in sorted(order, key=lambda m: (-len(result[m]), rank[m])):
            for tp in sorted(result[giver], key=lambda tp: (tp in owned[giver], tp)):
                least = min(takers[tp.topic], key=lambda m: (len(result[m]), rank[m]))
                if len(result[giver]) >= len(result[least]) + 2:
                    result[giver].remove(tp)
                    result[least].append(tp)
                    moved = True
    return {name: sorted(result[name]) for name in members}


def _no_data(owned: Sequence[TopicPartition], generation: int) -> bytes | None:
    return None


def _sticky_data(owned: Sequence[TopicPartition], generation: int) -> bytes | None:
    return encode_sticky_data(owned, generation) if owned else None


def _cooperative_data(owned: Sequence[TopicPartition], generation: int) -> bytes | None:
    return encode_generation(generation)


ASSIGNORS: dict[str, Assignor] = {
    a.name: a
    for a in (
        Assignor("range", False, assign_range, _no_data),
        Assignor("roundrobin", False, assign_round_robin, _no_data),
        Assignor("sticky", False, assign_sticky, _sticky_data),
        Assignor("cooperative-sticky", True, assign_cooperative_sticky, _cooperative_data),
    )
}
