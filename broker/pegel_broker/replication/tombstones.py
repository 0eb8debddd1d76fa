"""Tells compaction whether every replica has the tombstones that it is about to remove.

A replica that misses a tombstone keeps the key's old value for ever. Members of the ISR have every
committed record. Asynchronous replicas may be behind by more than ``delete.retention.ms``, and only
the leader sees their fetches, so each replica that compacts asks them how far they are.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress

from pegel.errors import PegelError
from pegel.protocol.messages.check_replica import CheckReplicaRequest, CheckReplicaResponse
from pegel.runtime.scheduling.timeouts import end_tasks
from pegel_broker.replication.leader.without_lease import AskBroker
from pegel_broker.replication.partition.metadata_cache import MetadataCache
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_broker.replication.partition.replicas import LocalReplicas
from pegel_broker.replication.repair.peer_checks import ASK_TIMEOUT


class TombstoneGuard:
    """Remembers what the asynchronous replicas of compacted partitions have last reported."""

    def __init__(self, metadata: MetadataCache, partitions: LocalReplicas, ask: AskBroker) -> None:
        self._metadata = metadata
        self._partitions = partitions
        self._ask = ask
        # For each local replica and other broker: the leader epoch, and the offset that it had.
        self._reports: dict[LocalReplica, dict[int, tuple[int, int]]] = {}
        self._asking: dict[LocalReplica, asyncio.Task[None]] = {}

    def may_expire(self, topic: str, partition: int) -> bool:
        """Whether all replicas are known to have what earlier passes over this log have compacted.

        This also asks for new reports, which a later call uses.
        """
        state = self._metadata.image.partition(topic, partition)
        replica = self._partitions.get(topic, partition)
        if state is None or len(state.keeping_up) < len(state.replicas):
            return False
        others = [r for r in state.async_replicas if r != self._metadata.node_id]
        if not others:
            return True
        if replica is None:
            return False
        if replica not in self._asking:
            self._asking[replica] = asyncio.create_task(
                self._refresh(replica, others), name="async-replica-ends"
            )
        reports = self._reports.get(replica, {})
        return all(
            epoch == state.leader_epoch and offset >= replica.log.cleaned_offset
            for epoch, offset in (reports.get(other, (-1, -1)) for other in others)
        )

    async def _refresh(self, replica: LocalReplica, others: list[int]) -> None:
        request = CheckReplicaRequest(topic=replica.core.topic, partition=replica.core.partition)
        try:
            for other in others:
                with suppress(PegelError, OSError):  # The tombstones stay until it answers.
                    answer = await self._ask(other, request, ASK_TIMEOUT)
                    assert isinstance(answer, CheckReplicaResponse)
                    report = answer.leader_epoch, answer.committed_offset
                    self._reports.setdefault(replica, {})[other] = report
        finally:
            del self._asking[replica]

    def forget_deleted(self) -> None:
        self._reports = {r: found for r, found in self._reports.items() if r in self._partitions}

    async def close(self) -> None:
        await end_tasks(list(self._asking.values()))
