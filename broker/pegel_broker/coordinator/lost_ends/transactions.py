"""Ends transactions that are open in a partition, but not at their coordinator.

A power cut leaves such *orphans* if it takes the coordinator's note of a transaction, or the
partition's marker. An orphan blocks ``read_committed`` consumers, until its producer's next marker
ends the orphan too, rightly or not. Instead, an orphan is committed if the coordinator has a
receipt that covers it (``receipts.py``), and aborted otherwise.
"""

from __future__ import annotations

import logging
from typing import NamedTuple

from pegel.errors import PegelError
from pegel.protocol.messages.describe_transactions import (
    DescribeTransactionsRequest,
    DescribeTransactionsResponse,
    MarkerReceipt,
    TransactionState,
)
from pegel.protocol.messages.list_transactions import (
    ListTransactionsRequest,
    ListTransactionsResponse,
)
from pegel.protocol.record_batch.control import EndMarker
from pegel_broker.coordinator.inter_broker_client import InterBrokerClient
from pegel_broker.coordinator.lost_ends.corrections import Corrections
from pegel_broker.coordinator.lost_ends.receipts import Receipt, receipt_key
from pegel_broker.coordinator.lost_ends.retrying import RetriedCheck
from pegel_broker.coordinator.runtime.kinds import TRANSACTIONS
from pegel_broker.coordinator.transaction.states import BY_NAME, PREPARED
from pegel_broker.replication.manager import ReplicaManager
from pegel_broker.replication.partition.partition import Leader
from pegel_broker.replication.partition.replica import LocalReplica

_log = logging.getLogger("pegel.broker")

TIMEOUT = 5.0


class _Open(NamedTuple):
    """A transaction without a marker, in a partition that this broker leads in ``leader_epoch``."""

    replica: LocalReplica
    leader_epoch: int
    first_offset: int
    last_offset: int
    producer_id: int
    producer_epoch: int

    @property
    def identity(self) -> tuple[LocalReplica, int, int]:
        """The fields that stay the same while the producer adds records."""
        return self.replica, self.leader_epoch, self.first_offset

    @property
    def receipt_key(self) -> bytes:
        return receipt_key(self.producer_id, self.replica.topic_id, self.replica.key[1])


class _Told(NamedTuple):
    """What the coordinators have said: states by producer id, and receipts by key.

    ``unknown`` has the producers that no coordinator lists. It is empty unless all have responded.
    """

    states: dict[int, TransactionState]
    receipts: dict[bytes, Receipt]
    unknown: set[int]


def _open_of(replica: LocalReplica, producer_id: int) -> _Open | None:
    producer, role = replica.log.producers.store.get(producer_id), replica.core.state
    if producer is None or producer.transaction_first_offset < 0 or not isinstance(role, Leader):
        return None
    first_offset = producer.transaction_first_offset
    last_offset = max([first_offset, *(batch.last_offset for batch in producer.batches)])
    return _Open(replica, role.epoch, first_offset, last_offset, producer_id, producer.epoch)


class OrphanCheck:
    """Checks the transactions that were open when a partition had an unclean election.

    Only a coordinator's word makes a transaction an orphan. If no coordinator lists the producer,
    that transaction is left to the operator, who has to wait until no coordinator is away.
    """

    def __init__(
        self, replicas: ReplicaManager, peers: InterBrokerClient, corrections: Corrections
    ) -> None:
        self._replicas = replicas
        self._peers = peers
        self._corrections = corrections
        # The transactions that their coordinators have confirmed as unfinished.
        self._confirmed: set[tuple[LocalReplica, int, int]] = set()
        # The transactions for which no coordinator has a state or a receipt.
        self._unknown: set[tuple[LocalReplica, int, int]] = set()
        self.task = RetriedCheck("check transactions", self._check_all)

    def is_unchecked(self, replica: LocalReplica, producer_id: int) -> bool:
        """Whether the producer's open transaction may be an orphan; if so, hurry its check.

        Before transaction version 2, the next transaction has the same epoch. Its records and its
        marker have to wait, or the two transactions would end together.
        """
        state = self._replicas.image.partition(*replica.key)
        one = _open_of(replica, producer_id) if state and state.unclean_epochs else None
        if one is None or one.identity in self._confirmed or not self._may_have_lost_marker(one):
            return False
        self.task.wake()
        return True

    def end_older(self, replica: LocalReplica, producer_id: int, epoch: int) -> bool:
        """Have the producer's open transaction of an earlier epoch ended; return if it has one.

        Call this when the coordinator has confirmed a transaction in ``epoch``. A coordinator
        begins a transaction only after it has ended all earlier ones that it knows of.
        """
        orphan = _open_of(replica, producer_id)
        if orphan is None or orphan.producer_epoch >= epoch:
            return False
        if self._may_have_lost_marker(orphan):
            self.task.wake()
        else:
            self._end(orphan, commits=False)
        return True

    def must_wait(self, replica: LocalReplica, marker: EndMarker, *, retries: bool) -> bool:
        """Whether this marker could give an orphan the wrong outcome.

        A coordinator's marker may belong to a later transaction. An operator's marker, for which
        ``retries`` is false, may abort what no coordinator knows, but not a lost commit.
        """
        orphan = _open_of(replica, marker.producer_id)
        if orphan is None:
            return False
        is_up_to_sender = not retries and orphan.identity in self._unknown
        if not is_up_to_sender and self.is_unchecked(replica, marker.producer_id):
            return True
        if marker.producer_epoch <= orphan.producer_epoch + 1:
            return False
        if must_wait := self._may_have_lost_marker(orphan):
            self.task.wake()
        return must_wait

    def _end(self, orphan: _Open, *, commits: bool) -> None:
        """Write the marker, unless the transaction or the leadership has changed meanwhile."""
        replica, producer_id = orphan.replica, orphan.producer_id
        log = replica.log
        producer = log.producers.store.get(producer_id)
        if producer is None or log.deleted or _open_of(replica, producer_id) != orphan:
            return
        marker = EndMarker(producer_id, producer.epoch, commits, max(producer.coordinator_epoch, 0))
        end = log.log_end_offset
        self._replicas.end_transaction(
            *replica.key, marker, transaction_version=0, timeout_ms=int(TIMEOUT * 1000)
        )
        if log.log_end_offset > end:
            self._corrections.add(
                replica.name,
                f"the transaction of producer {producer_id} at offset {orphan.first_offset} was "
                + ("committed again" if commits else "aborted"),
            )

    async def _check_all(self) -> bool:
        """End the orphans; return True if no transaction is left that may be one."""
        suspects = [one for each in self._replicas.all_replicas() for one in self._suspects(each)]
        identities = {one.identity for one in suspects}
        self._confirmed &= identities
        self._unknown &= identities
        if not suspects:
            return not self._replicas.pending_replicas
        states, receipts, unknown = await self._describe(suspects)
        for suspect in suspects:
            state, receipt = states.get(suspect.producer_id), receipts.get(suspect.receipt_key)
            if receipt and receipt.covers(suspect.replica.log.state, suspect.last_offset):
                self._end(suspect, commits=True)
            elif state is not None and _will_mark(state, suspect):
                self._confirmed.add(suspect.identity)
            elif state is not None:
                self._end(suspect, commits=False)
            elif suspect.producer_id in unknown:
                self._unknown.add(suspect.identity)
        return False

    def _suspects(self, replica: LocalReplica) -> list[_Open]:
        unmarked = replica.log.producers.unstable.without_marker()
        found = (_open_of(replica, producer_id) for _, producer_id in unmarked)
        return [one for one in found if one is not None and self._may_have_lost_marker(one)]

    def _may_have_lost_marker(self, one: _Open) -> bool:
        state = self._replicas.image.partition(*one.replica.key)
        if state is None or not state.unclean_epochs:
            return False
        return one.replica.log.epoch_for_offset(one.first_offset) < state.unclean_epochs[-1]

    async def _describe(self, suspects: list[_Open]) -> _Told:
        producer_ids = sorted({one.producer_id for one in suspects})
        wanted = [MarkerReceipt(key=one.receipt_key) for one in suspects]
        topic = self._replicas.image.topics_by_name.get(TRANSACTIONS.topic)
        leaders = [] if topic is None else [p.leader for p in topic.partitions]
        listing = ListTransactionsRequest(producer_id_filters=producer_ids, wants_left_out=True)
        states, receipts = {}, {}
        unknown, away = set(producer_ids), set(range(len(leaders)))
        for node in sorted({leader for leader in leaders if leader >= 0}):
            try:
                listed = await self._peers.ask(node, listing, TIMEOUT)
                assert isinstance(listed, ListTransactionsResponse)
                ids = [one.transactional_id for one in listed.transaction_states]
                request = DescribeTransactionsRequest(transactional_ids=ids, receipts=wanted)
                described = await self._peers.ask(node, request, TIMEOUT)
            except PegelError as error:
                _log.info("cannot check transactions with broker %d: %s", node, error)
                continue
            assert isinstance(described, DescribeTransactionsResponse)
            states.update(
                {s.producer_id: s for s in described.transaction_states if not s.error_code}
            )
            receipts.update({bytes(r.key): Receipt.decode(r.receipt) for r in described.receipts})
            unknown -= {one.producer_id for one in listed.transaction_states}
            if listed.names_left_out:  # An error proves nothing.
                away = {p for p in away if leaders[p] != node or p in listed.left_out}
        return _Told(states, receipts, set() if away else unknown)


def _will_mark(state: TransactionState, transaction: _Open) -> bool:
    """Whether the coordinator is going to write this transaction's marker."""
    is_decided = BY_NAME[state.transaction_state] in PREPARED  # which may raise the epoch
    topic, partition = transaction.replica.key
    return 0 <= state.producer_epoch - transaction.producer_epoch <= int(is_decided) and any(
        one.topic == topic and partition in one.partitions for one in state.topics
    )
