"""Small values used by several handlers."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Any, TypeVar

from pegel.protocol.errors import ErrorCode
from pegel.protocol.schema import Message
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.request import Request

T = TypeVar("T")

OPERATIONS_NOT_ASKED = -(2**31)


def _bits(operations: Iterable[int]) -> int:
    return sum(1 << operation for operation in operations)


# Kafka's AclOperation numbers; without an authorizer, everything is allowed.
ALL_TOPIC_OPERATIONS = _bits([3, 4, 5, 6, 7, 8, 10, 11])
ALL_GROUP_OPERATIONS = _bits([3, 6, 8, 10, 11])
ALL_CLUSTER_OPERATIONS = _bits([5, 7, 8, 9, 10, 11, 12])


def reported_controller(broker: Broker) -> int:
    """The active controller if it is also an active broker, otherwise any broker that forwards."""
    brokers = broker.image.brokers
    active = broker.controllers.controller_id
    if active in brokers and not brokers[active].fenced:
        return active
    return min((i for i, b in brokers.items() if not b.fenced), default=-1)


def leader_endpoints(
    request: Request[Message], leaders: Iterable[int], endpoint: Callable[..., T]
) -> list[T]:
    """Where this client reaches the current leaders, for those with stale metadata (KIP-951)."""
    found = []
    for leader in sorted(leaders):
        state = request.broker.image.brokers.get(leader)
        if state is not None and (at := request.address_of(state)):
            found.append(endpoint(node_id=leader, host=at[0], port=at[1], rack=state.rack))
    return found


def identity(topic: Any) -> dict[str, Any]:
    """The fields with which a response repeats a request's topic: its name, and any id."""
    if hasattr(topic, "topic_id"):
        return {"name": topic.name, "topic_id": topic.topic_id}
    return {"name": topic.name}


def partition_errors(
    topics: Iterable[Any],
    errors: Mapping[tuple[str, int], ErrorCode],
    topic_response: Callable[..., T],
    partition_response: Callable[..., object],
) -> list[T]:
    """The errors of all partitions in a request, in its order."""
    return [
        topic_response(
            **identity(topic),
            partitions=[
                partition_response(
                    partition_index=p.partition_index,
                    error_code=errors[topic.name, p.partition_index],
                )
                for p in topic.partitions
            ],
        )
        for topic in topics
    ]
