"""The metrics of share groups, and their progress for the metrics of consumer lag."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from uuid import UUID

from pegel.metrics import Reading
from pegel_addons.queues.broker.group.group import ShareGroup
from pegel_addons.queues.broker.leader.options import EARLIEST, ShareOptions
from pegel_addons.queues.broker.leader.partition import AcknowledgeType
from pegel_addons.queues.broker.leader.persister import Persister
from pegel_addons.queues.broker.service import Queues
from pegel_addons.queues.broker.state.records import SharePartitionKey
from pegel_broker.coordinator.group.registry import Group
from pegel_broker.handlers.context import Broker
from pegel_broker.monitoring.metrics.collector import by_label, one
from pegel_broker.monitoring.metrics.components import NodeComponents
from pegel_broker.monitoring.metrics.declared import BROKER
from pegel_broker.monitoring.metrics.group_lag import MAX_SERIES

ACKNOWLEDGEMENTS = ("gap", "accept", "release", "reject", "renew")
DELIVERIES = ("first", "repeated")

BROKER.begin("groups")
share_in_flight = BROKER.gauge(
    "share_group_in_flight_records",
    "Records that members of a share group have received and not completed; exported by the "
    "leaders of the partitions.",
    "group",
)
share_retrying = BROKER.gauge(
    "share_group_retrying_records",
    "Records that have failed, and wait in one of Pegel's workers for another attempt.",
    "group",
)
share_failed = BROKER.counter(
    "share_group_failed_records_total",
    "Records that a share group has given up: rejected by a member, or not completed within the "
    "delivery limit. They become dead letters if the group or its workers have a topic for them.",
    "group",
)
share_acknowledged = BROKER.counter(
    "share_group_acknowledged_records_total",
    f"Records acknowledged by members of share groups: {', '.join(ACKNOWLEDGEMENTS)}.",
    "type",
)
share_delivered = BROKER.counter(
    "share_group_delivered_records_total",
    f"Records delivered to members of share groups: {', '.join(DELIVERIES)}.",
    "type",
)
share_lock_timeouts = BROKER.counter(
    "share_group_lock_timeouts_total",
    "Records that a member neither completed nor released in time.",
)
share_given_up = BROKER.counter(
    "share_group_given_up_records_total",
    "Records that no member completed within the delivery limit.",
)
share_dead_letters = BROKER.counter(
    "share_group_dead_letters_total",
    "Dead letters that this broker has written for share groups.",
)
share_archiving = BROKER.gauge(
    "share_group_archiving_records",
    "Records that were given up or rejected, and wait until their dead letters can be written.",
)


def readings(node: NodeComponents) -> Iterator[Reading]:
    if node.broker is None:
        return
    shares = node.broker.service(Queues).groups
    counters = shares.counters
    busiest = shares.in_flight().most_common(MAX_SERIES)
    yield share_in_flight, [((group,), count) for group, count in busiest]
    yield by_label(share_retrying, shares.retrying().most_common(MAX_SERIES))
    # A series that began with a group's first failure would hide that failure from increase().
    failed = {group: 0 for group, _ in busiest} | counters.failed.copy()
    yield by_label(share_failed, list(failed.items()))
    acknowledged = [(kind.name.lower(), counters.acknowledged[kind]) for kind in AcknowledgeType]
    yield by_label(share_acknowledged, acknowledged)
    repeated = counters.redelivered
    delivered = zip(DELIVERIES, (counters.acquired - repeated, repeated), strict=True)
    yield by_label(share_delivered, list(delivered))
    yield one(share_lock_timeouts, counters.lock_timeouts)
    yield one(share_given_up, counters.exhausted)
    yield one(share_dead_letters, counters.dead_letters)
    yield one(share_archiving, shares.archiving())


class ShareGroupProgress:
    """The offsets that share groups would have committed if they had worked in order.

    So one slow job does not look like a group that stands still.
    """

    def __init__(self, persister: Persister, options: Callable[[str], ShareOptions]) -> None:
        self._persister = persister
        self._options = options

    @classmethod
    def of(cls, broker: Broker) -> ShareGroupProgress:
        groups = broker.service(Queues).groups
        return cls(groups.persister, groups.options)

    def topics(self, group: Group) -> Mapping[UUID, tuple[str, Collection[int]]]:
        return group.state_partitions if isinstance(group, ShareGroup) else {}

    async def offsets(
        self, group_id: str, topic_id: UUID, partitions: Sequence[int]
    ) -> dict[int, int] | None:
        keys = [SharePartitionKey(group_id, topic_id, number) for number in partitions]
        summaries = await asyncio.gather(*map(self._persister.summary, keys))
        if any(summary.error for summary in summaries):
            return None
        # Such a group will get all records of the partitions that no member has asked for yet.
        gets_all = self._options(group_id).begin_ms == EARLIEST
        return {
            number: max(0, summary.start) + max(0, summary.completed)
            for number, summary in zip(partitions, summaries, strict=True)
            if summary.start >= 0 or gets_all
        }
