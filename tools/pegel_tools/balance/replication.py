"""Plans a new replication factor for a topic. Pure."""

from __future__ import annotations

from collections.abc import Sequence

from pegel.text.plurals import counted
from pegel_tools.balance.model import BrokerLoad, PartitionLoad, Plan, PlanError
from pegel_tools.balance.placement import Placement


def plan_replication(
    brokers: Sequence[BrokerLoad], partitions: Sequence[PartitionLoad], topic: str, factor: int
) -> Plan:
    """Moves that give each partition of ``topic`` exactly ``factor`` replicas.

    New replicas go to the least loaded live brokers, in racks without a replica if possible. No
    replica that stays is moved.

    Raises:
        PlanError: too few brokers are live or have room, or a partition has no leader.
    """
    state = Placement(brokers, partitions, set())
    for number, p in enumerate(partitions):
        if p.partition.topic != topic:
            continue
        replicas = state.replicas[number]
        # The broker of an unfinished new replica has died: another one can take its place.
        spares = len(set(state.staying).difference(replicas))
        for dead in [b for b in p.adding if b not in state.count]:
            if len(replicas) + spares > factor:
                state.drop(number, dead)
        while len(replicas) < factor:
            state.add(number, _receiver(state, number, factor))
        while len(replicas) > factor:
            state.drop(number, _least_needed(state, number))
        if tuple(replicas) != p.replicas:
            if not p.has_leader:
                raise PlanError(
                    f"{p.partition} has no leader, so its replicas cannot be changed: "
                    f"`pegel explain {topic} {p.partition.partition}` says why"
                )
            state.reasons[number] = [f"replication factor {factor}"]
    _even_out(state, factor)
    return state.plan()


def _even_out(state: Placement, factor: int) -> None:
    """Pass new replicas on to less loaded brokers: the last partitions had little choice."""
    for number in state.reasons:
        replicas = state.replicas[number]
        for giver in [b for b in replicas if b not in state.partitions[number].replicas]:
            state.drop(number, giver)
            state.add(number, _receiver(state, number, factor))


def _receiver(state: Placement, number: int, factor: int) -> int:
    replicas = state.replicas[number]
    racks = {state.rack.get(b) for b in replicas} - {None}
    able = [b for b in state.staying if b not in replicas]
    if not able:
        raise PlanError(
            f"{counted(factor, 'replica')} need {factor} brokers, but the cluster has only "
            f"{counted(len(state.staying), 'live broker')}: start more brokers first"
        )
    roomy = [b for b in able if state.has_room(b)] or [state.make_room(number)]
    return min(roomy, key=lambda b: (state.rack[b] in racks, state.count[b], state.size[b], b))


def _least_needed(state: Placement, number: int) -> int:
    """Drop replicas that lack records first. Then keep the racks, and the preferred leader."""
    replicas, behind = state.replicas[number], state.partitions[number].behind
    racks = [state.rack.get(b) for b in replicas]
    return max(
        replicas,
        key=lambda b: (
            b not in state.count,
            b in behind,
            b != replicas[0],
            state.rack.get(b) is not None and racks.count(state.rack[b]) > 1,
            state.count.get(b, 0),
            b,
        ),
    )
