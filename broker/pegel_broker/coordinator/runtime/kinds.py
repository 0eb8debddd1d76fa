"""The kinds of coordinators, and the internal topic of each. Pure."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class CoordinatorKind:
    """A kind of coordinator, and how its internal topic is created.

    ``key_type`` is the key type in FindCoordinator requests. The ``*_setting`` fields are names of
    broker configs. The field ``configs`` holds further configs for the topic.
    """

    key_type: int
    topic: str
    partitions_setting: str
    replication_setting: str
    segment_bytes_setting: str
    min_isr_setting: str | None = None
    configs: tuple[tuple[str, str], ...] = (("compression.type", "producer"),)


GROUPS = CoordinatorKind(
    0,
    "__consumer_offsets",
    "offsets.topic.num.partitions",
    "offsets.topic.replication.factor",
    "offsets.topic.segment.bytes",
)
TRANSACTIONS = CoordinatorKind(
    1,
    "__transaction_state",
    "transaction.state.log.num.partitions",
    "transaction.state.log.replication.factor",
    "transaction.state.log.segment.bytes",
    "transaction.state.log.min.isr",
    (("compression.type", "uncompressed"), ("unclean.leader.election.enable", "false")),
)
# Share state records build on each other, so the topic cannot be compacted. Old records are deleted
# instead.
SHARE_STATES = CoordinatorKind(
    2,
    "__share_group_state",
    "share.coordinator.state.topic.num.partitions",
    "share.coordinator.state.topic.replication.factor",
    "share.coordinator.state.topic.segment.bytes",
    "share.coordinator.state.topic.min.isr",
    (("cleanup.policy", "delete"), ("retention.ms", "-1"), ("compression.type", "producer")),
)
BY_TOPIC = {kind.topic: kind for kind in (GROUPS, TRANSACTIONS, SHARE_STATES)}
# Clients look up these kinds of coordinators with FindCoordinator. Only brokers use the other
# kinds.
FOR_CLIENTS = {kind.key_type: kind for kind in (GROUPS, TRANSACTIONS)}
