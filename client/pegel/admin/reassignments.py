"""Admin calls to move replicas between brokers (KIP-455), and to unregister a broker."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from pegel.admin.base import AdminBase, brokers_share_ms
from pegel.admin.types import Reassignment, ReassignmentResult
from pegel.cluster.unanswered import needing_controller
from pegel.errors import check_result, meaning
from pegel.protocol.messages.alter_partition_reassignments import (
    AlterPartitionReassignmentsRequest,
    AlterPartitionReassignmentsResponse,
    ReassignablePartition,
    ReassignableTopic,
)
from pegel.protocol.messages.list_partition_reassignments import (
    ListPartitionReassignmentsRequest,
    ListPartitionReassignmentsResponse,
)
from pegel.protocol.messages.unregister_broker import (
    UnregisterBrokerRequest,
    UnregisterBrokerResponse,
)
from pegel.types import TopicPartition


class ReassignmentAdmin(AdminBase):
    """The part of ``Admin`` for partition reassignments."""

    async def alter_reassignments(
        self,
        targets: Mapping[TopicPartition, Sequence[int] | None],
        *,
        allow_replication_change: bool = True,
        keep_defaults: bool | None = None,
        timeout: float | None = None,
    ) -> list[ReassignmentResult]:
        """Move partitions to other replicas, preferred leader first; ``None`` cancels a move.

        Each partition succeeds or fails independently; reassignments continue after this returns.

        Args:
            keep_defaults: whether a default number of replicas goes on following the cluster's
                brokers. Without this argument, it does so unless the targets change the number.

        Raises:
            BrokerError: the request as a whole was rejected.
        """
        wait = self._timeout(timeout)
        topics: dict[str, list[ReassignablePartition]] = {}
        for (topic, partition), replicas in targets.items():
            topics.setdefault(topic, []).append(
                ReassignablePartition(
                    partition_index=partition,
                    replicas=None if replicas is None else list(replicas),
                )
            )
        request = AlterPartitionReassignmentsRequest(
            timeout_ms=brokers_share_ms(wait),
            allow_replication_factor_change=allow_replication_change,
            topics=[ReassignableTopic(name=t, partitions=p) for t, p in sorted(topics.items())],
            keeps_defaults=keep_defaults is True,
            chooses_replicas=keep_defaults is False,
        )
        response = await self._ask_controller(
            request, AlterPartitionReassignmentsResponse, timeout=wait
        )
        check_result(response, "reassignment", needs="alter")
        return [
            ReassignmentResult(
                TopicPartition(topic.name, p.partition_index),
                (p.error_message or meaning(p.error_code)) if p.error_code else None,
            )
            for topic in response.responses
            for p in topic.partitions
        ]

    async def list_reassignments(self, *, timeout: float | None = None) -> list[Reassignment]:
        """All reassignments in progress, by topic and partition."""
        wait = self._timeout(timeout)
        request = ListPartitionReassignmentsRequest(topics=None, timeout_ms=brokers_share_ms(wait))
        response = await self._ask_controller(
            request, ListPartitionReassignmentsResponse, timeout=wait, attempt_timeout=wait / 3
        )
        check_result(response, "reassignments", needs="describe")
        found = [
            Reassignment(
                TopicPartition(topic.name, p.partition_index),
                tuple(p.replicas),
                tuple(p.adding_replicas),
                tuple(p.removing_replicas),
            )
            for topic in response.topics
            for p in topic.partitions
        ]
        return sorted(found, key=lambda r: r.partition)

    async def cordon_broker(self, node_id: int, *, timeout: float | None = None) -> None:
        """Keep new replicas away from a broker until it is restarted. Only Pegel obeys this.

        The broker no longer counts for the default number of replicas.
        """
        wait = self._timeout(timeout)
        request = AlterPartitionReassignmentsRequest(
            timeout_ms=brokers_share_ms(wait), cordoned_broker_id=node_id
        )
        response = await self._ask_controller(
            request, AlterPartitionReassignmentsResponse, timeout=wait
        )
        check_result(response, f"broker {node_id}", needs="alter")

    async def unregister_broker(self, node_id: int, *, timeout: float | None = None) -> None:
        """Unregister a broker: no replicas are placed on it until it registers again.

        Raises:
            BrokerError: for example, the broker is not registered.
        """
        with needing_controller(self._cluster):
            response = await self._cluster.ask_any(
                UnregisterBrokerRequest(broker_id=node_id),
                UnregisterBrokerResponse,
                timeout=self._timeout(timeout),
            )
        check_result(response, f"broker {node_id}", needs="alter")
