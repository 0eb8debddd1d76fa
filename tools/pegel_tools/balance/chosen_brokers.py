"""Plans a move to the brokers that an operator has chosen. Pure."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from pegel.text.plurals import counted
from pegel.types import TopicPartition
from pegel_tools.balance.model import BrokerLoad, PartitionLoad, Plan, PlanError
from pegel_tools.balance.placement import Placement


def plan_move(
    brokers: Sequence[BrokerLoad],
    partitions: Sequence[PartitionLoad],
    chosen: Collection[TopicPartition],
    targets: Sequence[int],
) -> Plan:
    """Moves that put the ``chosen`` partitions on ``targets``, in this order of preference.

    Raises:
        PlanError: a target is not live, a partition has no leader, or its number of replicas would
            change. Somebody who names only the new leader must not lose the other replicas.
    """
    state = Placement(brokers, partitions, set())
    if missing := [broker for broker in targets if broker not in state.staying]:
        live = ", ".join(map(str, state.staying))
        raise PlanError(f"broker {missing[0]} is not one of the live brokers, which are {live}")
    for number, p in enumerate(partitions):
        if p.partition not in chosen:
            continue
        topic, index = p.partition
        if len(targets) != len(p.replicas):
            raise PlanError(
                f"{p.partition} has {counted(len(p.replicas), 'replica')}: name as many brokers, "
                f"or first run `pegel topics alter {topic} --replication {len(targets)}`"
            )
        if not p.has_leader:
            raise PlanError(
                f"{p.partition} has no leader: `pegel explain {topic} {index}` says why"
            )
        for broker in p.replicas:
            state.drop(number, broker)
        for broker in targets:
            state.add(number, broker)
        state.reasons[number] = ["as requested"]
    return state.plan()
