"""Transactions against brokers that fail in every way, at each level of ``transaction.version``."""

from __future__ import annotations

import asyncio
import gc
import random
import warnings
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest

from dev.support.fake_broker import FakeCluster, Fault
from dev.support.leftovers import assert_no_task_is_left
from pegel.client import AsyncClient
from pegel.config import ClientOptions
from pegel.errors import (
    AuthorizationError,
    BrokerError,
    CommitFailedError,
    PegelError,
    ProducerFencedError,
    RecordTooLargeError,
    TransactionAbortedError,
    TransactionError,
    UnsupportedVersionError,
)
from pegel.producer.producer import Producer
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.add_partitions_to_txn import AddPartitionsToTxnRequest
from pegel.protocol.messages.end_txn import EndTxnRequest
from pegel.protocol.messages.init_producer_id import InitProducerIdRequest
from pegel.types import TopicPartition

OPTIONS = ClientOptions(request_timeout=5.0, connect_timeout=5.0, stall=0.05)
LEVELS = pytest.mark.parametrize("level", [0, 2])


@asynccontextmanager
async def connected(
    level: int = 2, **versions: int
) -> AsyncIterator[tuple[FakeCluster, AsyncClient]]:
    async with FakeCluster(2) as cluster:
        cluster.add_topic("in", partitions=2)
        cluster.add_topic("t", partitions=4)
        cluster.transaction_version = level
        cluster.versions = {ApiKey[name.upper()]: highest for name, highest in versions.items()}
        async with AsyncClient(cluster.bootstrap, options=OPTIONS, rng=random.Random(3)) as client:
            async with asyncio.timeout(120):
                yield cluster, client
    await assert_no_task_is_left()


def seen(cluster: FakeCluster, topic: str = "t") -> list[bytes | None]:
    return sorted(v for p in cluster.topics[topic].partitions for v in p.committed_values())


async def lose(producer: Producer, *values: bytes, partition: int | None = None) -> None:
    """A transaction that nobody will see anything of: the last record is awaited by nobody."""
    async with producer.transaction():
        for value in values[:-1]:
            await producer.send("t", value, partition=partition)
        await producer.send_soon("t", values[-1], partition=partition)
        if len(values[-1]) < 1 << 20:
            raise KeyError


async def one_more(producer: Producer, value: bytes) -> None:
    async with producer.transaction():
        await producer.send("t", value)


@LEVELS
async def test_all_is_seen_or_nothing(level: int) -> None:
    async with connected(level) as (cluster, client):
        async with client.producer(transactional_id="x") as producer:
            for i in range(3):
                async with producer.transaction():
                    await producer.send_many("t", [b"a%d" % i] * 4, keys=[b"1", b"2", b"3", b"4"])
                    assert seen(cluster) == sorted([b"a0"] * 4 * (i > 0) + [b"a1"] * 4 * (i > 1))
                with pytest.raises(KeyError):
                    await lose(producer, b"lost", b"lost too")
            async with producer.transaction():
                pass  # nothing to end
            assert cluster.transactions["x"].ended == [True, False] * 3
            assert len(cluster.requests(EndTxnRequest)) == 6
        assert len(cluster.requests(InitProducerIdRequest)) == 1
        assert bool(cluster.requests(AddPartitionsToTxnRequest)) is (level < 2)


@LEVELS
async def test_what_was_read_is_committed_with_what_is_written(level: int) -> None:
    """And after an abort it is read again, in the same loop."""
    async with connected(level) as (cluster, client):
        await client.send_many("in", [b"%d" % i for i in range(10)], partition=0)
        done: list[int] = []
        async with (
            client.producer(transactional_id="x") as producer,
            client.consumer("in", group="g", offset_reset="earliest") as consumer,
        ):
            turns = 0
            async for batch in consumer.batches():
                turns += 1
                try:
                    async with producer.transaction(consumer):
                        await producer.send_many("t", batch.values)
                        if turns < 3:
                            raise KeyError
                except KeyError:
                    assert cluster.group("g").offsets == {}
                    continue
                done += batch.offsets
                if done[-1] == 9:
                    break
            assert done == list(range(10))
            assert cluster.group("g").offsets == {TopicPartition("in", 0): (10, -1, "")}
        assert seen(cluster) == [b"%d" % i for i in range(10)]


async def test_by_record_nothing_is_skipped_or_repeated() -> None:
    async with connected() as (cluster, client):
        await client.send_many("in", [b"%d" % i for i in range(6)], partition=0)
        tp = TopicPartition("in", 0)
        async with (
            client.producer(transactional_id="x") as producer,
            client.consumer("in", group="g", offset_reset="earliest") as consumer,
        ):
            turns = 0
            async for record in consumer:
                turns += 1
                if record.offset == 1:
                    continue  # belongs to the next transaction
                try:
                    async with producer.transaction(consumer):
                        await producer.send("t", record.value)
                        if turns == 4:
                            raise KeyError
                except KeyError:
                    assert cluster.group("g").offsets[tp][0] == 3
                    continue
                assert cluster.group("g").offsets[tp][0] == record.offset + 1
                if record.offset == 5:
                    break
            assert turns == 7
        assert seen(cluster) == [b"0", b"2", b"3", b"4", b"5"]


@LEVELS
@pytest.mark.parametrize(
    ("api", "faults"),
    [
        (ApiKey.PRODUCE, [Fault.DROP_AFTER, ErrorCode.NOT_LEADER_OR_FOLLOWER, Fault.DROP]),
        (ApiKey.ADD_PARTITIONS_TO_TXN, [ErrorCode.CONCURRENT_TRANSACTIONS, Fault.DROP_AFTER]),
        (ApiKey.ADD_OFFSETS_TO_TXN, [ErrorCode.NOT_COORDINATOR, Fault.DROP_AFTER]),
        (ApiKey.TXN_OFFSET_COMMIT, [ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, Fault.DROP_AFTER]),
        (ApiKey.END_TXN, [ErrorCode.CONCURRENT_TRANSACTIONS, Fault.DROP_AFTER, Fault.DROP]),
        (ApiKey.FIND_COORDINATOR, [ErrorCode.COORDINATOR_NOT_AVAILABLE, Fault.DROP]),
        (ApiKey.INIT_PRODUCER_ID, [ErrorCode.CONCURRENT_TRANSACTIONS, Fault.DROP_AFTER]),
    ],
)
async def test_trouble_that_passes_is_not_noticed(
    level: int, api: ApiKey, faults: list[Fault | ErrorCode]
) -> None:
    async with connected(level) as (cluster, client):
        await client.send("in", b"0", partition=0)
        async with client.consumer(
            partitions=[("in", 0)], group="g", offset_reset="earliest"
        ) as consumer:
            assert await consumer.next_batch()
            cluster.script(api, *faults)
            async with client.producer(transactional_id="x") as producer:
                async with producer.transaction(consumer):
                    await producer.send_many("t", [b"a", b"b"], keys=[b"1", b"2"])
                await one_more(producer, b"c")
        assert seen(cluster) == [b"a", b"b", b"c"]
        assert cluster.group("g").offsets[TopicPartition("in", 0)][0] == 1


@LEVELS
async def test_a_coordinator_that_dies_is_replaced(level: int) -> None:
    async with connected(level) as (cluster, client):
        async with client.producer(transactional_id="x") as producer:
            await producer.begin_transaction()
            await producer.send("t", b"a", partition=1)
            cluster.coordinator_id = 2
            cluster.move("t", 0, 2)
            cluster.brokers[1].stop()
            await producer.send("t", b"b", partition=0)
            await producer.commit_transaction()
        assert seen(cluster) == [b"a", b"b"]


@LEVELS
async def test_a_record_that_is_refused_costs_its_transaction_and_no_other(level: int) -> None:
    async with connected(level) as (cluster, client):
        async with client.producer(transactional_id="x") as producer:
            await one_more(producer, b"a")
            with pytest.raises(RecordTooLargeError):
                await lose(producer, b"lost", bytes(2 << 20), b"lost")
            with pytest.raises(
                TransactionAbortedError, match=r"will be seen.*t-0.*TOO_LARGE"
            ) as got:
                await lose(producer, b"lost", bytes(2 << 20), partition=0)
            assert not got.value.retriable  # it would be as large again
            for partition in range(4):
                async with producer.transaction():
                    await producer.send("t", b"b", partition=partition)
        assert seen(cluster) == [b"a", *[b"b"] * 4]
        assert len(cluster.requests(InitProducerIdRequest)) == 1


@LEVELS
async def test_who_swallows_an_error_does_not_commit(level: int) -> None:
    async with connected(level) as (cluster, client):
        async with client.producer(transactional_id="x") as producer:
            await producer.begin_transaction()
            with pytest.raises(RecordTooLargeError):
                await producer.send("t", bytes(2 << 20))
            with pytest.raises(TransactionAbortedError):
                await producer.send("t", b"lost")
            with pytest.raises(TransactionAbortedError):
                await producer.commit_transaction()
            await one_more(producer, b"a")
        assert seen(cluster) == [b"a"]


@LEVELS
async def test_a_fenced_producer_says_by_whom_and_what_to_do(level: int) -> None:
    async with connected(level) as (cluster, client):
        async with client.producer(transactional_id="x") as old:
            await old.begin_transaction()
            await old.send("t", b"lost", partition=0)
            async with client.producer(transactional_id="x") as new:
                await one_more(new, b"a")
                with pytest.raises(ProducerFencedError, match="newer producer"):
                    await old.send("t", b"lost", partition=0)
                for ask in (old.commit_transaction, old.begin_transaction, old.abort_transaction):
                    with pytest.raises(
                        ProducerFencedError, match=r"another producer with.*epoch.*id of its own"
                    ):
                        await ask()
                await one_more(new, b"b")
        assert seen(cluster) == [b"a", b"b"]


async def test_an_old_broker_that_gives_no_new_epoch_ends_a_producer_in_doubt() -> None:
    """Before Apache Kafka 2.5 a sequence that is in doubt stays so."""
    async with (
        connected(0, init_producer_id=1) as (cluster, client),
        client.producer(transactional_id="x", delivery_timeout=1.0) as producer,
    ):
        await one_more(producer, b"a")
        cluster.script(ApiKey.PRODUCE, *[Fault.SILENCE] * 50)
        with pytest.raises(PegelError):
            await one_more(producer, b"lost")
        cluster.clear_scripts()
        with pytest.raises(UnsupportedVersionError):
            await one_more(producer, b"lost")


async def test_after_doubt_a_new_epoch_begins() -> None:
    async with connected(0) as (cluster, client):
        async with client.producer(transactional_id="x", delivery_timeout=1.0) as producer:
            async with producer.transaction():
                await producer.send("t", b"a", partition=1)
            cluster.brokers[2].hung = True
            with pytest.raises(PegelError):
                async with producer.transaction():
                    await producer.send("t", b"lost", partition=1)
            cluster.brokers[2].hung = False
            await one_more(producer, b"b")
        assert seen(cluster) == [b"a", b"b"]
        assert len(cluster.requests(InitProducerIdRequest)) == 2


async def test_a_member_that_lost_its_partitions_does_not_commit() -> None:
    async with connected() as (cluster, client):
        await client.send("in", b"0", partition=0)
        async with (
            client.producer(transactional_id="x") as producer,
            client.consumer("in", group="g", offset_reset="earliest") as consumer,
        ):
            assert await consumer.next_batch()
            await producer.begin_transaction(consumer)
            await producer.send("t", b"lost")
            group = cluster.group("g")
            group.expel(next(iter(group.members)))
            with pytest.raises(TransactionAbortedError) as got:
                await producer.commit_transaction()
            assert isinstance(got.value.__cause__, CommitFailedError)
            assert got.value.retriable
            batch = await consumer.next_batch()
            assert batch is not None
            async with producer.transaction(consumer):
                await producer.send_many("t", batch.values)
        assert seen(cluster) == [b"0"]


async def test_use_that_makes_no_sense_is_told_so() -> None:
    async with connected() as (cluster, client):
        async with client.producer() as plain:
            with pytest.raises(TransactionError, match="transactional_id="):
                plain.transaction()
        async with client.producer(transactional_id="x") as producer:
            for send in (producer.send("t", b"x"), producer.send_many("t", [b"x"])):
                with pytest.raises(TransactionError, match="transactions only, and none is open"):
                    await send
            for end in (producer.commit_transaction, producer.abort_transaction):
                with pytest.raises(TransactionError, match="there is no transaction to"):
                    await end()
            async with producer.transaction():
                with pytest.raises(TransactionError, match="open already"):
                    await producer.begin_transaction()
                await producer.abort_transaction()
                with pytest.raises(TransactionError, match="none is open"):
                    await producer.send("t", b"x")
            async with client.consumer("in") as consumer:
                with pytest.raises(ValueError, match="give the consumer a group"):
                    await producer.begin_transaction(consumer)
            async with (
                AsyncClient(cluster.bootstrap) as other,
                other.consumer("in", group="g") as consumer,
            ):
                with pytest.raises(ValueError, match="with the same client"):
                    await producer.begin_transaction(consumer)
            async with client.consumer("in", group="g") as consumer, producer.transaction(consumer):
                with pytest.raises(ValueError, match="leave out this commit"):
                    await consumer.commit()
        cluster.script(ApiKey.INIT_PRODUCER_ID, ErrorCode.INVALID_TRANSACTION_TIMEOUT)
        with pytest.raises(BrokerError, match=r"transaction_timeout=901 is more than.*give less"):
            await client.producer(transactional_id="y", transaction_timeout=901).begin_transaction()


def test_a_producer_that_gets_no_identity_leaves_nothing_behind() -> None:
    async def body() -> None:
        async with connected() as (cluster, client):
            refusal = ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
            cluster.script(ApiKey.INIT_PRODUCER_ID, refusal)
            with pytest.raises(AuthorizationError):
                async with client.producer(transactional_id="x"):
                    pass
            gc.collect()

    with warnings.catch_warnings():
        warnings.simplefilter("error")
        asyncio.run(body())


@pytest.mark.parametrize(("level", "api"), [(0, ApiKey.ADD_PARTITIONS_TO_TXN), (2, ApiKey.PRODUCE)])
async def test_a_transactional_id_whose_right_was_taken_away_is_named(
    level: int, api: ApiKey
) -> None:
    async with connected(level) as (cluster, client):
        producer = client.producer(transactional_id="x")
        await producer.begin_transaction()
        refusal = ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
        cluster.script(api, refusal)
        with pytest.raises(AuthorizationError, match="allow <user> write --transaction x"):
            await producer.send("t", b"a")


async def test_whoever_gives_up_waiting_for_the_end_does_not_change_it() -> None:
    async with connected() as (cluster, client):
        async with client.producer(transactional_id="x") as producer:
            await producer.begin_transaction()
            await producer.send("t", b"a")
            cluster.script(ApiKey.END_TXN, *[ErrorCode.CONCURRENT_TRANSACTIONS] * 4)
            with pytest.raises(TimeoutError):
                async with asyncio.timeout(0):
                    await producer.commit_transaction()
            await one_more(producer, b"b")
        assert seen(cluster) == [b"a", b"b"]


async def test_a_producer_that_is_closed_aborts_what_is_open() -> None:
    async with connected() as (cluster, client):
        producer = client.producer(transactional_id="x")
        await producer.begin_transaction()
        await producer.send("t", b"lost")
        with pytest.raises(TransactionAbortedError, match="call commit_transaction"):
            await producer.close()
        assert cluster.transactions["x"].ended == [False]


@pytest.mark.parametrize("done", [True, False])
async def test_where_nobody_says_how_it_ended_the_group_does(done: bool) -> None:
    async with connected() as (cluster, client):
        await client.send("in", b"0", partition=0)
        async with client.consumer("in", group="g", offset_reset="earliest") as consumer:
            async with client.producer(transactional_id="x", delivery_timeout=1.0) as producer:
                batch = await consumer.next_batch()
                assert batch is not None
                await producer.begin_transaction(consumer)
                await producer.send_many("t", batch.values)
                fault = Fault.SILENCE_AFTER if done else Fault.SILENCE
                cluster.script(ApiKey.END_TXN, *[fault] * 9)
                with pytest.raises(TransactionError, match=r"not known whether.*with a new one"):
                    await producer.commit_transaction()
            cluster.clear_scripts()
            async with client.producer(transactional_id="x") as producer:
                while batch is not None or seen(cluster) != [b"0"]:
                    batch = await consumer.next_batch(timeout=0.3)
                    if batch is not None:
                        async with producer.transaction(consumer):
                            await producer.send_many("t", batch.values)
        assert seen(cluster) == [b"0"]


@LEVELS
async def test_a_cancellation_at_the_end_of_the_block_leaves_no_transaction_open(level):
    async def cancelled():
        async with producer.transaction():
            await producer.send("t", b"2")
            asyncio.get_running_loop().call_soon(asyncio.current_task().cancel)

    async with (
        connected(level) as (cluster, client),
        client.producer(transactional_id="x") as producer,
    ):
        await one_more(producer, b"1")
        with pytest.raises(asyncio.CancelledError):
            await asyncio.create_task(cancelled())
        await one_more(producer, b"3")
        assert seen(cluster) == [b"1", b"2", b"3"]  # a commit that has begun is completed
