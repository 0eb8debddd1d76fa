"""Computes a group's next target assignment from its members, topics and current target."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, TypeVar

from pegel_broker.coordinator.group.assignors.racks import Racks, trade_for_racks
from pegel_broker.coordinator.group.assignors.range import assign_range, trade_numbers_for_racks
from pegel_broker.coordinator.group.assignors.spec import (
    Assignor,
    Numbered,
    Partitions,
    Subscriber,
)
from pegel_broker.coordinator.group.assignors.uniform import assign_uniform
from pegel_broker.coordinator.group.modern.group import ModernGroup, ModernMember
from pegel_broker.coordinator.group.modern.topics import TopicIndex

M = TypeVar("M", bound=ModernMember)

# For each assignor, the function that makes the assignor's result rack-aware. The assignor of share
# groups has no entry, because share groups ignore racks, as in Kafka.
_TRADES: Mapping[
    Assignor, Callable[[Sequence[Subscriber], Mapping[str, Numbered], Racks], dict[str, Numbered]]
] = {assign_uniform: trade_for_racks, assign_range: trade_numbers_for_racks}


def next_target(
    group: ModernGroup[M],
    topics: TopicIndex,
    assignor: Assignor,
    topic_names: Callable[[M], frozenset[str]],
) -> dict[str, Partitions]:
    """Compute each member's partitions.

    ``topic_names`` is a function that returns the topics that a member subscribes to.
    """
    names = {member_id: topic_names(member) for member_id, member in sorted(group.members.items())}
    found = topics.sorted(frozenset[str]().union(*names.values()))
    by_name = {topic.name: number for number, topic in enumerate(found)}
    by_id = {topic.topic_id: number for number, topic in enumerate(found)}
    subscriptions: dict[frozenset[str], frozenset[int]] = {}
    subscribers = []
    for member_id, own in names.items():
        if own not in subscriptions:
            subscriptions[own] = frozenset([by_name[name] for name in own if name in by_name])
        member = group.members[member_id]
        instance_id = getattr(member, "instance_id", None)
        now = group.target_of(member_id).items()
        assigned = {by_id[topic_id]: numbers for topic_id, numbers in now if topic_id in by_id}
        subscribers.append(
            Subscriber(member_id, instance_id, subscriptions[own], assigned, member.rack_id or None)
        )
    target = assignor(subscribers, {n: len(topic.partitions) for n, topic in enumerate(found)})
    if assignor in _TRADES and any(member.rack for member in subscribers):
        racks = {number: topics.racks_of(topic) for number, topic in enumerate(found)}
        target = _TRADES[assignor](subscribers, target, racks)
    return {
        member_id: {found[number].topic_id: partitions for number, partitions in part.items()}
        for member_id, part in target.items()
    }


def changed_parts(
    group: ModernGroup[Any], target: Mapping[str, Partitions]
) -> dict[str, Partitions]:
    """Return those new target assignments that have to be written, keyed by member id.

    An assignment has to be written if it has changed. A member's first assignment is always
    written, even if it is empty.
    """
    return {
        member_id: partitions
        for member_id, partitions in target.items()
        if group.target.get(member_id) != partitions
    }
