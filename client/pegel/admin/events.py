"""The event history of a Pegel cluster, and the eligible leader replicas of a topic."""

from __future__ import annotations

from dataclasses import dataclass

from pegel.admin.base import AdminBase, only_in_pegel
from pegel.cluster.unanswered import needing_controller
from pegel.errors import UnsupportedVersionError, broker_error, check_result, left_out
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.describe_events import (
    DescribedEvent,
    DescribeEventsRequest,
    DescribeEventsResponse,
)
from pegel.protocol.messages.describe_topic_partitions import (
    DescribeTopicPartitionsRequest,
    DescribeTopicPartitionsResponse,
    TopicRequest,
)

PARTITION_CHANGED = "partition changed"
BROKER_FENCED = "broker fenced"
BROKER_REGISTERED = "broker registered"
BROKER_SHUTTING_DOWN = "broker shutting down"
BROKER_UNFENCED = "broker unfenced"
BROKER_UNREGISTERED = "broker unregistered"
REPLICA_FAILED = "replica failed"
TOPIC_CREATED = "topic created"


@dataclass(frozen=True, slots=True)
class ClusterEvent:
    """One change of a broker, topic or partition, from the metadata log.

    ``broker`` and ``partition`` are -1 and ``topic`` is "" if they do not apply. ``at_ms`` is the
    controller's wall clock, -1 if unknown. ``leader``, ``isr``, ``replicas`` and
    ``eligible_leader_replicas`` are the partition's state after the change, ``old_leader`` and
    ``old_isr`` its state before.

    If the leader has changed, ``election`` is "clean", "preferred", "eligible", "unclean" or
    "offline"; it is empty if an earlier release recorded the event. ``has_lost_disk`` means that
    the new leader was the last complete replica, and has returned with an empty disk.
    """

    sequence: int
    metadata_index: int
    at_ms: int
    kind: str
    broker: int = -1
    topic: str = ""
    partition: int = -1
    reason: str = ""
    detail: str = ""
    leader: int = -1
    old_leader: int = -1
    leader_epoch: int = -1
    isr: tuple[int, ...] = ()
    old_isr: tuple[int, ...] = ()
    eligible_leader_replicas: tuple[int, ...] = ()
    replicas: tuple[int, ...] = ()
    election: str = ""
    has_lost_disk: bool = False


@dataclass(frozen=True, slots=True)
class EventPage:
    """One page of a cluster's events.

    Pass ``last`` as ``after`` to get the next page; events before ``first`` are no longer kept.
    """

    events: tuple[ClusterEvent, ...]
    last: int
    first: int


class EventAdmin(AdminBase):
    """The part of ``Admin`` for the history of the metadata, and for elections."""

    async def events(
        self,
        *,
        after: int = 0,
        topic: str = "",
        partition: int = -1,
        limit: int = 1_000,
        max_wait: float = 0.0,
        timeout: float | None = None,
    ) -> EventPage:
        """What happened to brokers and partitions after event ``after``, oldest first.

        Args:
            topic: only events of this topic, and those of brokers, which may be their causes.
            max_wait: seconds to wait if there are no events yet.

        Raises:
            UnsupportedFeatureError: not a Pegel cluster.
            BrokerError: the active controller does not respond.
        """
        cluster, timeout = self._cluster, self._timeout(timeout)
        request = DescribeEventsRequest(
            after=after,
            topic=topic,
            partition=partition,
            limit=limit,
            max_wait_ms=int(max_wait * 1000),
        )
        with (
            only_in_pegel("this cluster keeps no history of its metadata: only Pegel's brokers do"),
            needing_controller(cluster, is_change=False),
        ):
            response = await cluster.ask_any(
                request,
                DescribeEventsResponse,
                timeout=timeout + max_wait,
                attempt_timeout=timeout / 3 + max_wait,
            )
        check_result(response, "events")
        return EventPage(tuple(_event(e) for e in response.events), response.last, response.first)

    async def eligible_leader_replicas(
        self, topic: str, *, timeout: float | None = None
    ) -> dict[int, tuple[int, ...]]:
        """Return each partition's eligible leader replicas, which may lead too (KIP-966)."""
        wait = self._timeout(timeout)
        request = DescribeTopicPartitionsRequest(topics=[TopicRequest(name=topic)])
        eligible: dict[int, tuple[int, ...]] = {}
        while True:
            try:
                response = await self._ask_broker(
                    None, request, DescribeTopicPartitionsResponse, wait
                )
            except UnsupportedVersionError:
                return {}
            before = len(eligible)
            for found in response.topics:
                if found.error_code not in {ErrorCode.NONE, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION}:
                    raise broker_error(
                        found.error_code, f"topic {topic!r}", needs="describe", name=topic
                    )
                for p in found.partitions:
                    eligible[p.partition_index] = tuple(p.eligible_leader_replicas or ())
            if response.next_cursor is None:
                return eligible
            if len(eligible) == before:
                raise left_out(f"the rest of topic {topic!r}")
            request = DescribeTopicPartitionsRequest(
                topics=request.topics, cursor=response.next_cursor
            )


def _event(e: DescribedEvent) -> ClusterEvent:
    return ClusterEvent(
        sequence=e.sequence,
        metadata_index=e.metadata_index,
        at_ms=e.at_ms,
        kind=e.kind,
        broker=e.broker_id,
        topic=e.topic,
        partition=e.partition,
        reason=e.reason,
        detail=e.detail,
        leader=e.leader,
        old_leader=e.old_leader,
        leader_epoch=e.leader_epoch,
        isr=tuple(e.isr),
        old_isr=tuple(e.old_isr),
        eligible_leader_replicas=tuple(e.eligible_leader_replicas),
        replicas=tuple(e.replicas),
        election=e.election,
        has_lost_disk=e.has_lost_disk,
    )
