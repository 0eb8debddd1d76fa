"""Rack-aware replica placement: leaders and replicas are spread evenly over brokers and racks."""

from collections.abc import Sequence
from itertools import cycle, islice
from random import Random

from pegel_controller.metadata.image import BrokerState


def place(
    brokers: Sequence[BrokerState], partitions: int, replication_factor: int, random: Random
) -> list[tuple[int, ...]]:
    """Return each partition's replicas, preferred leader first. Only eligible brokers lead.

    Brokers that are fenced or shutting down are the last choice for the other replicas.
    """
    live = _interleave([b for b in brokers if b.eligible], random)
    fenced = _interleave([b for b in brokers if not b.eligible], random)
    assert live
    assert replication_factor <= len(live) + len(fenced)
    start = random.randrange(len(live))
    placed = []
    # A list of replicas depends only on its leader and on ``shift`` (below), so the lists repeat.
    period = len(live) * max(1, len(live) - 1)
    for partition in range(min(partitions, period)):
        # ``shift`` rotates the candidates for followers, so that the partitions of one leader do
        # not all get the same followers.
        shift, position = divmod(partition, len(live))
        first = (start + position) % len(live)
        others = live[first + 1 :] + live[:first]
        others = others[shift:] + others[:shift] + fenced
        placed.append(_choose(live[first], others, replication_factor))
    return list(islice(cycle(placed), partitions))


def _choose(first: BrokerState, others: Sequence[BrokerState], count: int) -> tuple[int, ...]:
    chosen, racks, left = [first.node_id], {first.rack}, []
    for broker in others:
        if len(chosen) == count:
            return tuple(chosen)
        if broker.rack is None or broker.rack not in racks:
            chosen.append(broker.node_id)
            racks.add(broker.rack)
        else:
            left.append(broker.node_id)
    return tuple((chosen + left)[:count])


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
