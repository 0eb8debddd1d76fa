"""Aborts transactions that are open in a partition, but not at their coordinator.

A power cut leaves such *orphans* if it takes the coordinator's note of a transaction, or the
partition's marker. An orphan blocks ``read_committed`` consumers, until the next commit of its
producer commits the orphan too.
"""

from __future__ import annotations

import logging
from typing import NamedTuple

from pegel.errors import PegelError
from pegel.protocol.messages.describe_transactions import (
    DescribeTransactionsRequest,
    DescribeTransactionsResponse,
    TransactionState,
)
from pegel.protocol.messages.list_transactions import (
    ListTransactionsRequest,
    ListTransactionsResponse,
)
from pegel.protocol.record_batch.control import EndMarker
from pegel_broker.coordinator.inter_broker_client import InterBrokerClient
from pegel_broker.coordinator.lost_ends.corrections import Corrections
from pegel_broker.coordinator.lost_ends.retrying import RetriedCheck
from pegel_broker.coordinator.runtime.kinds import TRANSACTIONS
from pegel_broker.replication.manager import ReplicaManager
from pegel_broker.replication.partition.partition import Leader
from pegel_broker.replication.partition.replica import LocalReplica

_log = logging.getLogger("pegel.broker")

TIMEOUT = 5.0


class _Open(NamedTuple):
    """A transaction without a marker, in a partition that this broker leads in ``leader_epoch``."""

    replica: LocalReplica
    leader_epoch: int
    producer_id: int
    first_offset: int


class OrphanCheck:
    """Checks the transactions that were open when a partition had an unclean election.

    Only a coordinator's word makes a transaction an orphan. If no coordinator lists the producer,
    the right one may just be away, so that transaction is left to the operator.
    """

    def __init__(
        self, replicas: ReplicaManager, peers: InterBrokerClient, corrections: Corrections
    ) -> None:
        self._replicas = replicas
        self._peers = peers
        self._corrections = corrections
        self.task = RetriedCheck("check transactions", self._check_all)

    def abort_older(self, replica: LocalReplica, producer_id: int, epoch: int) -> bool:
        """Abort the producer's open transaction of an earlier epoch; return whether it had one.

        Call this when the coordinator has confirmed a transaction in ``epoch``. A coordinator
        begins a transaction only after it has ended all earlier ones that it knows of.
        """
        producer = replica.log.producers.store.get(producer_id)
        if producer is None or producer.transaction_first_offset < 0 or producer.epoch >= epoch:
            return False
        leader_epoch = replica.core.state.epoch
        self._abort(_Open(replica, leader_epoch, producer_id, producer.transaction_first_offset))
        return True

    def _abort(self, orphan: _Open) -> None:
        """Write the marker, unless the transaction or the leadership has ended meanwhile."""
        replica, leader_epoch, producer_id, first_offset = orphan
        log = replica.log
        producer = log.producers.store.get(producer_id)
        if producer is None or producer.transaction_first_offset != first_offset:
            return
        if log.deleted or replica.core.state.epoch != leader_epoch:
            return
        marker = EndMarker(producer_id, producer.epoch, False, max(producer.coordinator_epoch, 0))
        end = log.log_end_offset
        self._replicas.end_transaction(
            *replica.key, marker, transaction_version=0, timeout_ms=int(TIMEOUT * 1000)
        )
        if log.log_end_offset > end:
            self._corrections.add(
                replica.name,
                f"the transaction of producer {producer_id} at offset {first_offset} was aborted",
            )

    async def _check_all(self) -> bool:
        """Abort the orphans; return True if no transaction is left that may be one."""
        suspects = [one for each in self._replicas.all_replicas() for one in self._suspects(each)]
        if not suspects:
            return not self._replicas.pending_replicas
        known = await self._describe(sorted({one.producer_id for one in suspects}))
        for suspect in suspects:
            state = known.get(suspect.producer_id)
            if state is not None and not _includes(state, *suspect.replica.key):
                self._abort(suspect)
        return False

    def _suspects(self, replica: LocalReplica) -> list[_Open]:
        log, role = replica.log, replica.core.state
        if not log.producers.unstable or not isinstance(role, Leader):
            return []
        state = self._replicas.image.partition(*replica.key)
        if state is None or not state.unclean_epochs:
            return []
        return [
            _Open(replica, role.epoch, producer_id, first_offset)
            for first_offset, producer_id in log.producers.unstable.without_marker()
            if log.epoch_for_offset(first_offset) < state.unclean_epochs[-1]
        ]

    async def _describe(self, producer_ids: list[int]) -> dict[int, TransactionState]:
        """Return what the coordinators that respond know about these producers."""
        topic = self._replicas.image.topics_by_name.get(TRANSACTIONS.topic)
        leaders = set() if topic is None else {p.leader for p in topic.partitions if p.leader >= 0}
        found = {}
        for node in sorted(leaders):
            try:
                listing = ListTransactionsRequest(producer_id_filters=producer_ids)
                listed = await self._peers.ask(node, listing, TIMEOUT)
                assert isinstance(listed, ListTransactionsResponse)
                ids = [one.transactional_id for one in listed.transaction_states]
                request = DescribeTransactionsRequest(transactional_ids=ids)
                described = await self._peers.ask(node, request, TIMEOUT)
            except PegelError as error:
                _log.info("cannot check transactions with broker %d: %s", node, error)
                continue
            assert isinstance(described, DescribeTransactionsResponse)
            found.update(
                {s.producer_id: s for s in described.transaction_states if not s.error_code}
            )
        return found


def _includes(state: TransactionState, topic: str, partition: int) -> bool:
    """Whether the coordinator is going to write a marker to this partition."""
    return any(one.topic == topic and partition in one.partitions for one in state.topics)
