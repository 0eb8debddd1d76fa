"""Verifies with transaction coordinators that producers are in a transaction (KIP-890).

All verifications of one event loop turn share one request to each coordinator.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Sequence
from typing import NamedTuple

from pegel.errors import PegelError
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.add_partitions_to_txn import (
    AddPartitionsToTxnRequest,
    AddPartitionsToTxnResponse,
    AddPartitionsToTxnTopic,
    AddPartitionsToTxnTransaction,
)
from pegel.runtime.scheduling.timeouts import end_tasks
from pegel.types import TopicPartition
from pegel_broker.coordinator.inter_broker_client import InterBrokerClient
from pegel_broker.coordinator.manager import CoordinatorManager
from pegel_broker.coordinator.runtime.kinds import TRANSACTIONS
from pegel_broker.log.errors import LogError
from pegel_broker.replication.partition.replica import LocalReplica

_log = logging.getLogger("pegel.broker")

# Seconds to wait for a coordinator. If the request adds a partition to the transaction, the
# coordinator has to commit a record before it responds.
TIMEOUT = 10.0
# This is the first version of AddPartitionsToTxn that brokers use. From this version on, one
# request can contain many transactions.
_BROKERS_FROM = 4
# The most partitions in one request. It needs a bound, because all subtasks of a stream processor
# begin their transactions at the same moment.
MAX_PARTITIONS = 3_000


class TransactionalProducer(NamedTuple):
    """A producer that claims to be in a transaction.

    The flag ``joins`` is true in transaction version 2, in which a write adds the partition to the
    transaction. If the flag is false, the partition must already be part of the transaction.
    """

    transactional_id: str
    producer_id: int
    producer_epoch: int
    joins: bool


class _PendingVerification(NamedTuple):
    """A partition to verify, and the callers that wait for the result."""

    producer: TransactionalProducer
    partition: TopicPartition
    on_answer: Callable[[ErrorCode], None]


class TransactionVerification:
    """Asks the coordinator to confirm a transaction before its first write to a partition.

    ``log/producers/verification.py`` explains why.
    """

    def __init__(self, coordinators: CoordinatorManager, peers: InterBrokerClient) -> None:
        self._coordinators = coordinators
        self._peers = peers
        self._questions: list[_PendingVerification] = []
        self._tasks: set[asyncio.Task[None]] = set()

    def ask(
        self,
        replica: LocalReplica,
        producer: TransactionalProducer,
        sequence: int,
        now_ms: int,
        on_answer: Callable[[ErrorCode], None],
    ) -> ErrorCode | None:
        """Start verifying the producer's transaction for this partition, if that is necessary.

        Returns ``ErrorCode.NONE`` if no further verification is needed, or an error if the
        producer's epoch is too old or its open transaction may be an orphan. Returns None if the
        coordinator is being asked; ``on_answer`` later gets the coordinator's response.
        """
        _, producer_id, epoch, joins = producer
        if self._coordinators.orphans.is_unchecked(replica, producer_id):
            return ErrorCode.COORDINATOR_LOAD_IN_PROGRESS  # The producer will try again.
        try:
            verification = replica.log.producers.begin_verification(
                producer_id, epoch, sequence, now_ms, has_own_epoch=joins
            )
        except LogError as error:
            return error.code
        # No verification is needed: the transaction is already open here, or was verified and is
        # about to get its first batch.
        if verification is None or verification.is_for(epoch):
            return ErrorCode.NONE
        if not self._questions:
            asyncio.get_running_loop().call_soon(self._send)

        def answered(error: ErrorCode) -> None:
            if not error and self._coordinators.orphans.end_older(replica, producer_id, epoch):
                error = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS  # The producer will try again.
            if not error:
                verification.grant(epoch)
            on_answer(error)

        self._questions.append(
            _PendingVerification(producer, TopicPartition(*replica.key), answered)
        )
        return None

    async def enter(
        self, replica: LocalReplica, producer: TransactionalProducer, now_ms: int
    ) -> ErrorCode:
        """Verify a producer's transaction before a coordinator writes records for it.

        Returns NONE or the error.
        """
        answer: asyncio.Future[ErrorCode] = asyncio.get_running_loop().create_future()

        def on_answer(error: ErrorCode) -> None:
            if not answer.done():
                answer.set_result(error)

        known = self.ask(replica, producer, -1, now_ms, on_answer)
        return await answer if known is None else known

    def _send(self) -> None:
        questions, self._questions = self._questions, []
        by_node: dict[int, list[_PendingVerification]] = {}
        for question in questions:
            error, node = self._coordinators.locate(
                TRANSACTIONS, question.producer.transactional_id
            )
            if error:
                question.on_answer(error)
            else:
                by_node.setdefault(node, []).append(question)
        for node, asked in by_node.items():
            task = asyncio.create_task(self._ask(node, asked), name=f"ask {node} of transactions")
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

    async def _ask(self, node: int, questions: Sequence[_PendingVerification]) -> None:
        for portion in split_into_requests(questions):
            answers: dict[tuple[str, TopicPartition], ErrorCode] = {}
            otherwise = ErrorCode.NETWORK_EXCEPTION
            try:
                response = await self._peers.ask(
                    node, _request(portion), TIMEOUT, min_version=_BROKERS_FROM
                )
            except PegelError as error:
                _log.info("cannot verify transactions with broker %d: %s", node, error)
            except Exception:  # Catch every error, because each caller must get an answer.
                _log.exception("verifying transactions with broker %d failed", node)
                otherwise = ErrorCode.UNKNOWN_SERVER_ERROR
            else:
                assert isinstance(response, AddPartitionsToTxnResponse)
                if response.error_code:
                    otherwise = ErrorCode(response.error_code)
                answers = _answers(response)
            for producer, partition, on_answer in portion:
                on_answer(answers.get((producer.transactional_id, partition), otherwise))

    async def close(self) -> None:
        await end_tasks(self._tasks)


def split_into_requests(
    questions: Sequence[_PendingVerification],
) -> list[list[_PendingVerification]]:
    """Split the verifications into requests, each with one producer per transactional id.

    If a request had two producers with the same transactional id, their results could not be told
    apart: a response names the transactional id, but not the producer id or epoch.

    No request has more than ``MAX_PARTITIONS`` partitions.
    """
    found: list[tuple[dict[str, TransactionalProducer], list[_PendingVerification]]] = []
    for question in questions:
        producer = question.producer
        for producers, portion in found:
            has_room = len(portion) < MAX_PARTITIONS
            if has_room and producers.setdefault(producer.transactional_id, producer) == producer:
                portion.append(question)
                break
        else:
            found.append(({producer.transactional_id: producer}, [question]))
    return [portion for _, portion in found]


def _request(questions: Sequence[_PendingVerification]) -> AddPartitionsToTxnRequest:
    topics: dict[TransactionalProducer, dict[str, dict[int, None]]] = {}
    for producer, (topic, partition), _ in questions:
        topics.setdefault(producer, {}).setdefault(topic, {})[partition] = None
    return AddPartitionsToTxnRequest(
        transactions=[
            AddPartitionsToTxnTransaction(
                transactional_id=producer.transactional_id,
                producer_id=producer.producer_id,
                producer_epoch=producer.producer_epoch,
                verify_only=not producer.joins,
                topics=[
                    AddPartitionsToTxnTopic(name=name, partitions=list(partitions))
                    for name, partitions in named.items()
                ],
            )
            for producer, named in topics.items()
        ]
    )


def _answers(
    response: AddPartitionsToTxnResponse,
) -> dict[tuple[str, TopicPartition], ErrorCode]:
    return {
        (one.transactional_id, TopicPartition(topic.name, partition.partition_index)): ErrorCode(
            partition.partition_error_code
        )
        for one in response.results_by_transaction
        for topic in one.topic_results
        for partition in topic.results_by_partition
    }
