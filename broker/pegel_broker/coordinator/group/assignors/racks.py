"""Makes an assignment rack-aware by swapping partitions between members, keeping it balanced.

A partition is *near* its owner if it has a replica in the owner's rack, and *far* if its replicas
are all in other racks. Two members trade one partition each if that leaves fewer far partitions.
Every member keeps the same number of partitions, unless there are more members than partitions.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Mapping, Sequence
from typing import TypeAlias

from pegel_broker.coordinator.group.assignors.spec import Numbered, Subscriber

# This maps each topic and partition to the racks that have a replica of the partition.
Racks = Mapping[int, Sequence[Sequence[str]]]
# The maximum number of rounds of swapping partitions. Each round takes linear time, and the third
# round usually finds nothing more to swap.
MAX_ROUNDS = 16
# The maximum number of candidate partitions that are examined for one swap. A candidate is
# unsuitable if the swap would give either member a partition of a topic that the member does not
# subscribe to.
_MOST_LOOKS = 16

_Place: TypeAlias = tuple[int, int]
# The partitions that are available for swapping, keyed by a pair of racks. The first rack is that
# of the partition's owner, and the second rack has a replica of the partition. The second rack is
# None for the partitions that have no replica in their owner's rack.
_Offers: TypeAlias = dict[tuple[str | None, str | None], deque[_Place]]


def trade_for_racks(
    members: Sequence[Subscriber], target: Mapping[str, Numbered], racks: Racks
) -> dict[str, Numbered]:
    """Swap partitions so that more of them have a replica in their owner's rack.

    Returns the new target assignment. A member without a rack is equally well served by any
    partition.
    """
    if all(member.topics == members[0].topics for member in members):
        return trade_with_spares(members, target, racks)
    return _trade_all(members, target, racks)


def trade_with_spares(
    members: Sequence[Subscriber], target: Mapping[str, Numbered], racks: Racks
) -> dict[str, Numbered]:
    """Trade partitions between members that all subscribe to the same topics.

    If there are more members than partitions, the members without a partition take part too. Each
    of them gets a placeholder partition to trade with, which is removed afterwards.
    """
    sizes = {
        member.member_id: sum(map(len, target[member.member_id].values())) for member in members
    }
    if max(sizes.values(), default=0) != 1 or min(sizes.values()) == 1:
        return _trade_all(members, target, racks)
    topic = min(racks)
    count = len(racks[topic])
    spares: Counter[str | None] = Counter()
    traders: list[Subscriber] = []
    padded: dict[str, Numbered] = {}
    places = sum(sizes.values())
    for member in members:
        if sizes[member.member_id]:
            padded[member.member_id] = target[member.member_id]
        # Each rack gets at most as many placeholder partitions as there are real partitions,
        # because any further placeholders could never be traded.
        elif spares[member.rack] < places:
            padded[member.member_id] = {topic: frozenset([count + spares.total()])}
            spares[member.rack] += 1
        else:
            continue
        traders.append(member)
    traded = _trade_all(traders, padded, {**racks, topic: [*racks[topic], *[()] * spares.total()]})
    for member_id, part in traded.items():
        if max(part.get(topic, ()), default=0) >= count:
            traded[member_id] = {}
    return {**target, **traded}


def _trade_all(
    members: Sequence[Subscriber], target: Mapping[str, Numbered], racks: Racks
) -> dict[str, Numbered]:
    known = {member.member_id: member for member in members}
    # Sort by partition, so that the order does not depend on the owners. A second run on the result
    # then makes no further trades.
    owners = dict(
        sorted(
            ((topic, partition), known[member_id])
            for member_id, part in target.items()
            for topic, partitions in part.items()
            for partition in partitions
        )
    )
    if not any(_is_far(place, owner, racks) for place, owner in owners.items()):
        return dict(target)
    for _ in range(MAX_ROUNDS):
        if not _trade(owners, racks):
            break
    held: dict[str, dict[int, set[int]]] = {member_id: {} for member_id in target}
    for (topic, partition), owner in owners.items():
        held[owner.member_id].setdefault(topic, set()).add(partition)
    return {
        member_id: {topic: frozenset(partitions) for topic, partitions in part.items()}
        for member_id, part in held.items()
    }


def _is_far(place: _Place, owner: Subscriber, racks: Racks) -> bool:
    where = racks[place[0]][place[1]]
    return owner.rack is not None and len(where) > 0 and owner.rack not in where


def _trade(owners: dict[_Place, Subscriber], racks: Racks) -> bool:
    """Do one round of swaps, so that more partitions have a replica in their owner's rack.

    Returns whether any partitions were swapped.
    """
    far = [place for place, owner in owners.items() if _is_far(place, owner, racks)]
    offers: _Offers = {}
    nowhere = [place for place in owners if not racks[place[0]][place[1]]]
    for place in (*nowhere, *far):
        offers.setdefault((owners[place].rack, None), deque()).append(place)
    # First offer the partitions that have no replica in their owner's rack, because swapping such a
    # partition can help both members.
    for place in dict.fromkeys([*far, *owners]):
        for rack in racks[place[0]][place[1]]:
            offers.setdefault((owners[place].rack, rack), deque()).append(place)
    traded = False
    for place in far:
        owner = owners[place]
        if not _is_far(place, owner, racks):  # the partition was already traded in this round
            continue
        where = racks[place[0]][place[1]]
        # Prefer a swap that gives the owner a partition with a replica in the owner's rack. Failing
        # that, accept a partition that has no replica in its current owner's rack either.
        choice = [
            *((near, owner.rack) for near in (*where, None)),
            *((near, None) for near in where),
        ]
        for key in choice:
            other = _find_exchange(place, owner, key[0], offers.get(key), owners)
            if other is not None:
                owners[place], owners[other] = owners[other], owner
                traded = True
                break
    return traded


def _find_exchange(
    place: _Place,
    owner: Subscriber,
    rack: str | None,
    offers: deque[_Place] | None,
    owners: Mapping[_Place, Subscriber],
) -> _Place | None:
    """Return a partition that a member in ``rack`` would swap for the partition ``place``."""
    looks = 0
    while offers and looks < _MOST_LOOKS:
        other = offers.popleft()
        giver = owners[other]
        if giver.rack != rack:  # the offered partition was already traded in this round
            continue
        if other[0] in owner.topics and place[0] in giver.topics:
            return other
        offers.append(other)  # Keep the offer, because it may still suit another member.
        looks += 1
    return None
