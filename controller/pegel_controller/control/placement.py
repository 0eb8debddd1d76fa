"""Rack-aware replica placement: leaders and replicas are spread evenly over brokers and racks."""

from collections import Counter
from collections.abc import Mapping, Sequence
from itertools import chain, cycle, islice
from random import Random

from pegel_controller.metadata.image import BrokerState


def place(
    brokers: Sequence[BrokerState],
    partitions: int,
    replication_factor: int,
    random: Random,
    async_brokers: frozenset[int] = frozenset(),
) -> list[tuple[int, ...]]:
    """Return each partition's replicas, preferred leader first. Only eligible brokers lead.

    Brokers that are fenced or shutting down are the last choice for the other replicas. The
    ``async_brokers`` lead only if no other broker is live.
    """
    live = _interleave([b for b in brokers if b.eligible], random)
    fenced = _interleave([b for b in brokers if not b.eligible], random)
    assert live
    assert replication_factor <= len(live) + len(fenced)
    leaders = [b for b in live if b.node_id not in async_brokers] or live
    start = random.randrange(len(leaders))
    placed = []
    # A list of replicas depends only on its leader and on ``shift`` (below), so the lists repeat.
    period = len(leaders) * max(1, len(live) - 1)
    for partition in range(min(partitions, period)):
        # ``shift`` rotates the candidates for followers, so that the partitions of one leader do
        # not all get the same followers.
        shift, position = divmod(partition, len(leaders))
        first = live.index(leaders[(start + position) % len(leaders)])
        others = live[first + 1 :] + live[:first]
        others = others[shift:] + others[:shift]
        placed.append(_choose(live[first], others + fenced, replication_factor, async_brokers))
    return list(islice(cycle(placed), partitions))


def fits(placed: Sequence[tuple[int, ...]], room: Mapping[int, int]) -> bool:
    """``room``: how many more replicas each broker with a bound can take."""
    if not room:
        return True
    needed = Counter(chain.from_iterable(placed))
    return all(needed[broker] <= left for broker, left in room.items())


def place_within(
    brokers: Sequence[BrokerState],
    partitions: int,
    replication_factor: int,
    room: Mapping[int, int],
    async_brokers: frozenset[int] = frozenset(),
) -> list[tuple[int, ...]] | None:
    """Like ``place``, but no broker gets more than its ``room``. None if the replicas do not fit.

    A broker is *scarce* if it cannot take a replica of each remaining partition. Scarce brokers are
    used only as far as the remaining partitions can do without them.
    """
    free = {b.node_id: room.get(b.node_id, partitions) for b in brokers}
    leads, holds = Counter[int](), Counter[int]()
    placed = []
    for left in range(partitions, 0, -1):
        spare = sum(min(count, left) for count in free.values()) - left * replication_factor
        if spare < 0:
            return None
        scarce_max = replication_factor + spare - sum(count >= left for count in free.values())
        # Each later partition needs a live broker to lead it.
        live_max = sum(free[b.node_id] for b in brokers if b.eligible) - (left - 1)
        chosen: list[BrokerState] = []
        while len(chosen) < replication_factor:
            able = [
                b
                for b in brokers
                if b not in chosen
                and free[b.node_id] >= (1 if scarce_max > 0 else left)
                and (live_max > 0 if b.eligible else chosen)
            ]
            if not able:
                return None
            racks = {b.rack for b in chosen} - {None}
            counts = holds if chosen else leads
            ids = [b.node_id for b in chosen]
            avoided = avoided_brokers(ids, replication_factor, async_brokers)
            best = min(
                able,
                key=lambda b: (
                    b.rack in racks,
                    not b.eligible,
                    b.node_id in avoided,
                    counts[b.node_id],
                ),
            )
            scarce_max -= free[best.node_id] < left
            live_max -= best.eligible
            chosen.append(best)
        replicas = tuple(b.node_id for b in chosen)
        leads[replicas[0]] += 1
        holds.update(replicas)
        for broker in replicas:
            free[broker] -= 1
        placed.append(replicas)
    return placed


def _choose(
    first: BrokerState, others: Sequence[BrokerState], count: int, async_brokers: frozenset[int]
) -> tuple[int, ...]:
    chosen, racks, left = [first.node_id], {first.rack}, []
    for broker in others:
        if len(chosen) == count:
            return tuple(chosen)
        is_new_rack = broker.rack is None or broker.rack not in racks
        if is_new_rack and broker.node_id not in avoided_brokers(chosen, count, async_brokers):
            chosen.append(broker.node_id)
            racks.add(broker.rack)
        else:
            left.append(broker)
    while len(chosen) < count:
        avoided = avoided_brokers(chosen, count, async_brokers)
        best = min(
            left, key=lambda b: (b.rack is not None and b.rack in racks, b.node_id in avoided)
        )
        left.remove(best)
        chosen.append(best.node_id)
        racks.add(best.rack)
    return tuple(chosen)


def avoided_brokers(
    chosen: Sequence[int], count: int, async_brokers: frozenset[int]
) -> frozenset[int]:
    """Return the brokers that should not get the next of a partition's ``count`` replicas.

    Writes wait for two replicas, so the leader and one follower should not be asynchronous.
    Separate racks matter more, and with two replicas in all, so does a copy at the other site.
    """
    has_room = len(chosen) > 0 and len(async_brokers.intersection(chosen)) < max(count - 2, 1)
    return frozenset() if has_room else async_brokers


def _interleave(brokers: Sequence[BrokerState], random: Random) -> list[BrokerState]:
    racks: dict[str, list[BrokerState]] = {}
    for broker in sorted(brokers, key=lambda b: b.node_id):
        racks.setdefault(broker.rack or "", []).append(broker)
    for members in racks.values():
        random.shuffle(members)
    order: list[BrokerState] = []
    longest = max((len(m) for m in racks.values()), default=0)
    for row in range(longest):
        order.extend(racks[rack][row] for rack in sorted(racks) if row < len(racks[rack]))
    return order
