"""Transactional batches wait for their coordinator's verification in order, and delay nobody
else."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest

from dev.support.replicas import TOPIC, WALL_MS, LoopClock, Replicas, turns
from pegel.errors import ConnectionFailedError
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.add_partitions_to_txn import (
    AddPartitionsToTxnPartitionResult,
    AddPartitionsToTxnRequest,
    AddPartitionsToTxnResponse,
    AddPartitionsToTxnResult,
    AddPartitionsToTxnTopicResult,
)
from pegel.protocol.record_batch import encode_batch
from pegel.protocol.record_batch.control import EndMarker
from pegel.protocol.schema import Message
from pegel_broker.coordinator.lost_ends.corrections import Corrections
from pegel_broker.coordinator.lost_ends.transactions import OrphanCheck
from pegel_broker.coordinator.transaction_verification import (
    TransactionalProducer,
    TransactionVerification,
)
from pegel_broker.coordinator.transactional_produce import TransactionalProduce, refusal
from pegel_broker.log.validation import SMALL_BYTES
from pegel_broker.replication.manager import ReplicaManager
from pegel_broker.replication.partition.delayed_operations import DelayedProduce
from pegel_broker.replication.results import PartitionProduceResult

TIMEOUT_MS = 20_000
CLAIM = TransactionalProducer("t", 7, 3, joins=True)


class Coordinator:
    """Coordinates every transactional id; responds when the test tells it to."""

    def __init__(self, replicas: ReplicaManager) -> None:
        self.orphans = OrphanCheck(replicas, self, Corrections(LoopClock()))  # type: ignore[arg-type]
        self.asked: list[tuple[AddPartitionsToTxnRequest, asyncio.Future[ErrorCode]]] = []

    def locate(self, _kind: object, transactional_id: str) -> tuple[ErrorCode, int]:
        if transactional_id == "nowhere":
            return ErrorCode.COORDINATOR_NOT_AVAILABLE, -1
        return ErrorCode.NONE, 1

    async def ask(self, _node: int, message: Message, _timeout: float, **_: int) -> Message:
        assert isinstance(message, AddPartitionsToTxnRequest)
        answer: asyncio.Future[ErrorCode] = asyncio.get_running_loop().create_future()
        self.asked.append((message, answer))
        error = await answer
        return AddPartitionsToTxnResponse(
            results_by_transaction=[
                AddPartitionsToTxnResult(
                    transactional_id=one.transactional_id,
                    topic_results=[
                        AddPartitionsToTxnTopicResult(
                            name=topic.name,
                            results_by_partition=[
                                AddPartitionsToTxnPartitionResult(
                                    partition_index=number, partition_error_code=error
                                )
                                for number in topic.partitions
                            ],
                        )
                        for topic in one.topics
                    ],
                )
                for one in message.transactions
            ]
        )


class Broker:
    """The leader of two partitions."""

    def __init__(self, replicas: Replicas) -> None:
        self.manager = replicas.members[1].manager
        self.coordinator = Coordinator(self.manager)
        self.verification = TransactionVerification(self.coordinator, self.coordinator)  # type: ignore[arg-type]
        self.transactional_produce = TransactionalProduce(
            LoopClock(), self.manager, self.verification
        )

    def produce(
        self,
        sequence: int,
        *,
        producer: TransactionalProducer = CLAIM,
        partition: int = 0,
        timeout_ms: int = 20_000,
        size: int = 1,
    ) -> asyncio.Future[PartitionProduceResult]:
        records = encode_batch(
            [b"%d" % sequence * size],
            timestamps=WALL_MS,
            producer_id=producer.producer_id,
            producer_epoch=producer.producer_epoch,
            base_sequence=sequence,
            transactional=True,
        )
        replica = self.manager.replica(TOPIC, partition)
        assert replica is not None
        answer: asyncio.Future[PartitionProduceResult]
        answer = asyncio.get_running_loop().create_future()
        result = self.transactional_produce.produce(
            producer, replica, memoryview(records), -1, timeout_ms, 12
        )
        if isinstance(result, DelayedProduce):
            result.on_done = answer.set_result
        else:
            answer.set_result(result)
        return answer


@asynccontextmanager
async def leading() -> AsyncIterator[tuple[Broker, Replicas]]:
    async with Replicas() as replicas:
        replicas.create(1, partitions=2)
        replicas.tell()
        broker = Broker(replicas)
        yield broker, replicas
        await broker.verification.close()


async def test_one_verification_serves_all_waiting_batches() -> None:
    async with leading() as (broker, replicas):
        asked = [broker.produce(n) for n in range(3)]
        there = broker.produce(0, partition=1)
        other = broker.produce(0, producer=TransactionalProducer("u", 8, 0, joins=False))
        plain = await replicas.produce(1, b"plain")
        assert plain.base_offset == 0, "nobody else waits"
        await turns()
        ((message, answer),) = broker.coordinator.asked
        told = [(t.transactional_id, t.verify_only) for t in message.transactions]
        assert told == [("t", False), ("u", True)]
        (topic,) = message.transactions[0].topics
        assert (topic.name, topic.partitions) == (TOPIC, [0, 1])
        asked.append(broker.produce(3))
        answer.set_result(ErrorCode.NONE)
        assert [(await a).base_offset for a in asked] == [1, 2, 3, 4]
        assert ((await there).base_offset, (await other).base_offset) == (0, 5)
        assert (await broker.produce(4)).base_offset == 6, "it is open: nobody is asked"
        assert len(broker.coordinator.asked) == 1


async def test_a_verification_overtaken_by_a_marker_admits_no_batch() -> None:
    async with leading() as (broker, replicas):
        late = broker.produce(0)
        await turns()
        broker.manager.end_transaction(
            TOPIC, 0, EndMarker(7, 4, False, 0), transaction_version=2, timeout_ms=TIMEOUT_MS
        )
        broker.coordinator.asked[0][1].set_result(ErrorCode.NONE)
        assert (await late).error is ErrorCode.INVALID_PRODUCER_EPOCH
        assert replicas.members[1].log.log_end_offset == 1


async def test_batches_rejected_for_now_are_retried_in_order() -> None:
    async with leading() as (broker, _):
        assert (await broker.produce(0, producer=CLAIM._replace(transactional_id="nowhere"))).error
        first, second = broker.produce(0), broker.produce(1)
        await turns()
        broker.coordinator.asked[0][1].set_exception(ConnectionFailedError("gone"))
        errors = {(await first).error, (await second).error}
        assert errors == {ErrorCode.NOT_ENOUGH_REPLICAS}
        second = broker.produce(1)  # it is quicker than the one before it
        await turns()
        broker.coordinator.asked[1][1].set_result(ErrorCode.NONE)
        assert (await second).error is ErrorCode.NOT_ENOUGH_REPLICAS
        in_order = [broker.produce(n) for n in (0, 1)]
        await turns()
        broker.coordinator.asked[2][1].set_result(ErrorCode.NONE)
        assert [(await each).base_offset for each in in_order] == [0, 1]


async def test_a_verification_ends_with_the_refusal_of_its_batch() -> None:
    """The transaction may be ending by the time of the next one: only the coordinator knows."""
    async with leading() as (broker, _):
        producer = CLAIM._replace(joins=False)
        broker.manager.end_transaction(
            TOPIC, 0, EndMarker(7, 3, False, 0), transaction_version=0, timeout_ms=TIMEOUT_MS
        )
        gap = broker.produce(3, producer=producer)
        await turns()
        broker.coordinator.asked[0][1].set_result(ErrorCode.NONE)
        assert (await gap).error is ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
        after = broker.produce(4, producer=producer)
        await turns()
        broker.coordinator.asked[1][1].set_result(ErrorCode.CONCURRENT_TRANSACTIONS)
        assert (await after).error is ErrorCode.NOT_ENOUGH_REPLICAS


async def test_a_verification_lasts_until_large_batches_are_checked() -> None:
    async with leading() as (broker, replicas):
        replicas.configure(compression_type="gzip")
        replicas.tell()
        asked = [broker.produce(n, size=SMALL_BYTES) for n in range(2)]
        await turns()
        broker.coordinator.asked[0][1].set_result(ErrorCode.NONE)
        assert [(await each).error for each in asked] == [ErrorCode.NONE] * 2


async def test_a_verification_that_times_out_is_still_used_for_the_retry() -> None:
    async with leading() as (broker, _):
        assert (await broker.produce(0, timeout_ms=1)).error is ErrorCode.REQUEST_TIMED_OUT
        broker.coordinator.asked[0][1].set_result(ErrorCode.NONE)
        await turns()
        again = await broker.produce(0)
        assert (again.error, again.base_offset) == (ErrorCode.NONE, 0)


async def test_a_coordinator_verifies_before_it_writes_for_a_producer() -> None:
    async with leading() as (broker, replicas):
        commit = encode_batch(
            [b"x"], timestamps=WALL_MS, producer_id=7, producer_epoch=3, transactional=True
        )
        replica = replicas.members[1].replica()
        write = broker.manager.append_for_coordinator
        assert write(replica, memoryview(commit))[0] is ErrorCode.INVALID_TXN_STATE
        entered = asyncio.ensure_future(broker.verification.enter(replica, CLAIM, WALL_MS))
        await turns()
        broker.coordinator.asked[0][1].set_result(ErrorCode.NONE)
        assert await entered is ErrorCode.NONE
        assert write(replica, memoryview(commit)) == (ErrorCode.NONE, 1)
        assert await broker.verification.enter(replica, CLAIM, WALL_MS) is ErrorCode.NONE


@pytest.mark.parametrize(
    ("said", "joins", "version", "told"),
    [
        (ErrorCode.NOT_COORDINATOR, True, 12, ErrorCode.NOT_ENOUGH_REPLICAS),
        (ErrorCode.CONCURRENT_TRANSACTIONS, False, 11, ErrorCode.NOT_ENOUGH_REPLICAS),
        (ErrorCode.CONCURRENT_TRANSACTIONS, True, 12, ErrorCode.CONCURRENT_TRANSACTIONS),
        (ErrorCode.PRODUCER_FENCED, True, 12, ErrorCode.INVALID_PRODUCER_EPOCH),
        (ErrorCode.TRANSACTION_ABORTABLE, False, 11, ErrorCode.TRANSACTION_ABORTABLE),
        (ErrorCode.TRANSACTION_ABORTABLE, False, 10, ErrorCode.INVALID_TXN_STATE),
        (ErrorCode.INVALID_PRODUCER_ID_MAPPING, True, 12, ErrorCode.INVALID_PRODUCER_ID_MAPPING),
    ],
)
def test_errors_are_those_that_clients_know(
    said: ErrorCode, joins: bool, version: int, told: ErrorCode
) -> None:
    assert refusal(said, CLAIM._replace(joins=joins), version).error is told
