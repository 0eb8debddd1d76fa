"""The planner: balances replicas, leaders and bytes, separates racks, and moves little data.

Pure. It works in this order; each step preserves what the previous ones achieved:

1. move all replicas off the brokers that should be emptied, or drop those that no broker is left
   for, if nobody has chosen their number;
2. spread partitions whose replicas share a rack unnecessarily over more racks;
3. spread the replicas of each topic whose leaders could not be balanced otherwise;
4. balance replica counts to within one, moving no more replicas than necessary;
5. balance bytes to within ``bytes_tolerance`` of the mean, or ``bytes_slack`` if that is more, by
   exchanging large partitions for small ones;
6. balance preferred leaders to within one, in each topic and then in total, as far as the replicas
   allow (``leaders``).

No step gives a broker more replicas than its bound allows.

Partitions with a replica on a broker that is down take part only in step 1: they lack a replica,
and the controller replaces lost brokers itself.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Collection, Sequence
from heapq import heapify, heappop, heappush
from itertools import chain
from statistics import fmean

from pegel.text.plurals import counted
from pegel.types import TopicPartition
from pegel_tools.balance.leaders import can_lead_evenly, spread_leaders
from pegel_tools.balance.model import (
    BrokerLoad,
    PartitionLoad,
    Plan,
    PlanError,
)
from pegel_tools.balance.placement import Placement
from pegel_tools.sizes import size_text

# Exchanges to consider for each broker with too many bytes; planning must take only seconds.
EXCHANGES_PER_BROKER_MAX = 20
PASSES_MAX = 20
# A small cluster under load is never exactly balanced, and trying to make it so gains nothing.
BYTES_SLACK = 64 << 20


def plan(
    brokers: Sequence[BrokerLoad],
    partitions: Sequence[PartitionLoad],
    *,
    leaving: Collection[int] = (),
    stuck: Collection[TopicPartition] = (),
    balance: bool = True,
    bytes_tolerance: float = 0.2,
    bytes_slack: int = BYTES_SLACK,
) -> Plan:
    """Moves that empty the ``leaving`` brokers and, with ``balance``, balance the others.

    Args:
        stuck: partitions that keep their replicas on the ``leaving`` brokers.
        bytes_tolerance: how much a broker's bytes may differ from the mean, as a fraction of it.
        bytes_slack: a difference from the mean that is always acceptable; less is not worth
            copying.

    Raises:
        PlanError: a broker is unknown, or too few would remain or have room.
    """
    gone = set(leaving)
    unknown = gone - {b.node_id for b in brokers}
    if unknown:
        known = ", ".join(str(b.node_id) for b in sorted(brokers, key=lambda b: b.node_id))
        raise PlanError(f"there is no broker {min(unknown)}; the brokers are {known}")
    state = Placement(brokers, partitions, gone)
    for number, p in enumerate(partitions):
        for giver in [b for b in p.replicas if b in gone and _can_shrink(brokers, p, gone)]:
            state.drop(number, giver)
            state.reasons[number] = [f"only {counted(len(state.staying), 'broker')} will be left"]
    _check_room(state, gone, stuck, [b.node_id for b in brokers if b.is_cordoned])
    _evacuate(state, gone, stuck)
    # An exchange may make others possible, so repeat until nothing changes.
    moved = -1
    for _ in range(PASSES_MAX if balance else 0):
        if state.moved == moved:
            break
        moved = state.moved
        _part_racks(state)
        for topic in state.topics:
            if not can_lead_evenly(state, topic):
                _even_topic(state, topic)
        _even_counts(state)
        _even_bytes(state, bytes_tolerance, bytes_slack)
    spread_leaders(state, everywhere=balance)
    return state.plan()


def beyond_repair(
    brokers: Sequence[BrokerLoad], partitions: Sequence[PartitionLoad], dead: int
) -> frozenset[TopicPartition]:
    """Partitions whose replica on a dead broker has no leader to copy from, or nowhere to go."""
    receivers = {b.node_id for b in brokers if b.live and not b.is_cordoned}
    return frozenset(
        p.partition
        for p in partitions
        if dead in p.replicas
        and (not p.has_leader or receivers.issubset(p.replicas))
        and not _can_shrink(brokers, p, {dead})
    )


def _can_shrink(brokers: Sequence[BrokerLoad], p: PartitionLoad, leaving: set[int]) -> bool:
    """Whether the partition does without its replicas on the ``leaving`` brokers.

    Every other broker must have a replica already, and must be live, because the move could not
    finish otherwise. Nothing shrinks beside another cordoned broker, which may yet be used again.
    """
    if not p.may_shrink or not p.has_leader or len(p.replicas) < 2:
        return False
    others = (b for b in brokers if b.node_id not in leaving)
    return all(b.live and not b.is_cordoned and b.node_id in p.replicas for b in others)


def _check_room(
    state: Placement, leaving: set[int], stuck: Collection[TopicPartition], cordoned: Sequence[int]
) -> None:
    """Check that enough brokers remain for the replicas of every partition."""
    if not leaving:
        return
    left = len(state.staying)
    cramped = {
        p.partition.topic: len(replicas)
        for p, replicas in zip(state.partitions, state.replicas, strict=True)
        if p.partition not in stuck
        and (moved := leaving.intersection(replicas))
        and len(moved) > len(set(state.staying).difference(replicas))
    }
    if cramped:
        topic, factor = max(cramped.items(), key=lambda item: (item[1], item[0]))
        who = ", ".join(map(str, sorted(leaving)))
        others = f" ({len(cramped)} such topics)" if len(cramped) > 1 else ""
        idle = [broker for broker in cordoned if broker not in leaving]
        remedy = (
            f"restart or remove the drained broker {idle[0]}" if idle else "start another broker"
        )
        raise PlanError(
            f"broker {who} cannot be emptied: {topic!r} has {counted(factor, 'replica')}{others}, "
            f"and only {counted(left, 'live broker')} would be left; {remedy} "
            f"first, or give the topic fewer replicas (pegel topics alter {topic} --replication N)"
        )


def _evacuate(state: Placement, leaving: set[int], stuck: Collection[TopicPartition]) -> None:
    for number, replicas in enumerate(state.replicas):
        if state.partitions[number].partition in stuck:
            continue
        for giver in [b for b in replicas if b in leaving]:
            receiver = _receiver(state, number, giver)
            state.move(number, giver, receiver, f"broker {giver} is being emptied")


def _receiver(state: Placement, number: int, giver: int) -> int:
    """The least loaded broker without this partition, preferably in a rack without a replica."""
    replicas, fallback = state.replicas[number], -1
    # The highest possible number of racks: further search would not improve it.
    best = min(len(replicas), len(state.racks) or len(replicas))
    for broker in state.least_loaded():
        if broker in replicas or not state.has_room(broker):
            continue
        if not state.racks or state.rack_count(number, giver, broker) >= best:
            return broker
        if fallback < 0 or state.rack_count(number, giver, broker) > state.rack_count(
            number, giver, fallback
        ):
            fallback = broker
    return fallback if fallback >= 0 else state.make_room(number)


def _part_racks(state: Placement) -> None:
    if len(state.racks) < 2:
        return
    for number, replicas in enumerate(state.replicas):
        possible = min(len(replicas), len(state.racks))
        while state.rack_count(number) < possible and state.whole(number):
            seen: dict[object, int] = {}
            for broker in replicas:
                seen[state.rack[broker]] = seen.get(state.rack[broker], 0) + 1
            giver = next(b for b in reversed(replicas) if seen[state.rack[b]] > 1)
            rack = state.rack[giver]
            receiver = next(
                (
                    b
                    for b in state.least_loaded()
                    if b not in replicas and state.rack[b] not in seen and state.has_room(b)
                ),
                None,
            )
            if receiver is None:
                break
            state.move(number, giver, receiver, f"rack {rack} held two of its replicas")


def _even_topic(state: Placement, topic: str) -> None:
    """Balance until no broker has two more of the topic's replicas than one that could take one."""
    held, sizes = state.topic_count[topic], state.partitions
    mean = fmean(sizes[n].size_bytes for n in state.topics[topic])
    # Partitions of the usual size go first, so that the topic's bytes follow its replicas.
    offers: dict[int, dict[int, None]] = {}
    for number in sorted(state.topics[topic], key=lambda n: abs(sizes[n].size_bytes - mean)):
        if state.whole(number):
            for broker in state.replicas[number]:
                offers.setdefault(broker, {})[number] = None

    def load(broker: int) -> tuple[int, int]:
        return held[broker], state.count[broker]

    while offers:
        giver = max(offers, key=load)
        receivers = [b for b in state.staying if held[b] <= held[giver] - 2 and state.has_room(b)]
        if not receivers:
            return
        possible = (
            (number, receiver)
            for receiver in sorted(receivers, key=load)
            for number in offers[giver]
            if number not in state.holds[receiver] and state.may_replace(number, giver, receiver)
        )
        if (found := next(possible, None)) is None:
            del offers[giver]
            continue
        number, receiver = found
        reason = (
            f"broker {giver} holds {counted(held[giver], 'replica')}{state.of_topic(topic)}, "
            f"broker {receiver} {held[receiver]}"
        )
        del offers[giver][number]
        state.move(number, giver, receiver, reason)


def _even_counts(state: Placement) -> None:
    """Balance until no broker has two more replicas than another that could take one."""
    givers = [(-count, broker) for broker, count in state.count.items()]
    heapify(givers)
    by_size: dict[int, list[int]] = {}
    share = state.total_count / max(1, len(state.staying))
    mean = state.total_size / max(1, len(state.staying))
    sizes = state.partitions
    while givers:
        negative, giver = heappop(givers)
        if -negative != state.count[giver]:
            continue
        if -negative < state.fewest() + 2:
            return  # no broker has more than this one
        if giver not in by_size:
            by_size[giver] = sorted(state.holds[giver], key=lambda n: (sizes[n].size_bytes, n))
        if _give_one(state, giver, by_size[giver], share, mean):
            heappush(givers, (-state.count[giver], giver))


def _give_one(
    state: Placement, giver: int, numbers: Sequence[int], share: float, mean: float
) -> bool:
    """Move one replica to the least loaded broker that can take one.

    Its size should be the average of those that the receiver still lacks: this balances bytes as
    well, and nothing is copied twice.
    """
    ours, sizes = state.count[giver], state.partitions
    for receiver in state.least_loaded():
        theirs = state.count[receiver]
        if theirs > ours - 2:
            return False
        if not state.has_room(receiver):
            continue
        wanted = (mean - state.size[receiver]) / max(1.0, share - theirs)
        at = bisect_left(numbers, wanted, key=lambda n: sizes[n].size_bytes)
        for number in chain(numbers[at:], reversed(numbers[:at])):
            if (
                number in state.holds[giver]
                and number not in state.holds[receiver]
                and state.keeps_topic_even(number, giver, receiver)
                and state.whole(number)
                and state.may_replace(number, giver, receiver)
            ):
                reason = (
                    f"broker {giver} holds {counted(ours, 'replica')}, broker {receiver} {theirs}"
                )
                state.move(number, giver, receiver, reason)
                return True
    return False


def _even_bytes(state: Placement, tolerance: float, slack: int) -> None:
    if not state.total_size or len(state.staying) < 2:
        return
    mean = state.total_size / len(state.staying)
    off = max(mean * tolerance, slack)
    high, low = mean + off, mean - off
    for _ in range(PASSES_MAX):
        if max(state.size.values()) <= high and min(state.size.values()) >= low:
            return
        changed = False
        for giver in sorted(state.staying, key=lambda b: (-state.size[b], b)):
            for _ in range(EXCHANGES_PER_BROKER_MAX):
                roomy = filter(state.has_room, state.staying)
                receiver = min(roomy, key=lambda b: (state.size[b], b), default=giver)
                uneven = state.size[giver] > high or state.size[receiver] < low
                if not uneven or state.size[giver] <= mean or not _exchange(state, giver, receiver):
                    break
                changed = True
        if not changed:
            return


def _exchange(state: Placement, giver: int, receiver: int) -> bool:
    """Exchange a large partition for a small one, so that the sizes of both brokers converge."""
    gap = state.size[giver] - state.size[receiver]
    sizes = state.partitions
    small = sorted(
        (sizes[n].size_bytes, n) for n in state.holds[receiver] if n not in state.holds[giver]
    )
    if not small or not state.has_room(giver):
        return False
    # An exchange must not make a topic less even. Within one topic, it never does.
    spare = [entry for entry in small if state.keeps_topic_even(entry[1], receiver, giver)]
    by_topic: dict[str, list[tuple[int, int]]] = {}
    for entry in small:
        by_topic.setdefault(state.topic(entry[1]), []).append(entry)
    best: tuple[float, int, int] | None = None
    for number in state.holds[giver]:
        if number in state.holds[receiver] or not state.whole(number):
            continue
        # Both would be equal if the sizes differed by half of the gap.
        wanted = sizes[number].size_bytes - gap / 2
        others = _nearest(by_topic.get(state.topic(number), []), wanted)
        if state.keeps_topic_even(number, giver, receiver):
            others += _nearest(spare, wanted)
        for size, other in others:
            difference = sizes[number].size_bytes - size
            if 0 < difference < gap:
                candidate = (abs(gap / 2 - difference), number, other)
                if best is None or candidate < best:
                    best = candidate
    if best is None or best[0] > gap * 0.4:
        return False  # too little gain for the data to be copied
    _, number, other = best
    if not (
        state.whole(other)
        and state.may_replace(number, giver, receiver)
        and state.may_replace(other, receiver, giver)
    ):
        return False
    reason = f"broker {giver} holds {size_text(state.size[giver])}, broker {receiver} "
    reason += size_text(state.size[receiver])
    state.move(number, giver, receiver, reason)
    state.move(other, receiver, giver, reason)
    return True


def _nearest(by_size: list[tuple[int, int]], size: float) -> list[tuple[int, int]]:
    """The entries just below and above ``size``; each has a size and a partition."""
    at = bisect_left(by_size, (max(size, 0), -1))
    return by_size[max(0, at - 1) : at + 1]
