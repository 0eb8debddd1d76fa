"""The producer against brokers that fail in every way: nothing lost, doubled or reordered."""

from __future__ import annotations

import asyncio
import random

import pytest

from dev.support.fake_apis import HANDLERS
from dev.support.fake_broker import FakeBroker, FakeCluster, Fault
from dev.support.node import unhurried_node
from dev.support.tiers import quick_first
from pegel.client import AsyncClient
from pegel.config import ClientOptions
from pegel.errors import (
    BrokerError,
    BufferFullError,
    ClosedError,
    ConnectionFailedError,
    DeliveryTimeoutError,
    RecordTooLargeError,
    RequestTimeoutError,
    TopicNotFoundError,
)
from pegel.producer.interceptors import ProducerInterceptor
from pegel.producer.producer import Producer
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.init_producer_id import InitProducerIdRequest
from pegel.protocol.messages.produce import (
    PartitionProduceResponse,
    ProduceRequest,
    ProduceResponse,
    TopicProduceResponse,
)
from pegel.protocol.record_batch import encode_batch, read_header
from pegel.protocol.schema import Message
from pegel.runtime.clock import RealClock
from tests.client.producer.harness import connected, values_in


async def test_a_record_with_all_that_it_may_have() -> None:
    async with connected() as (_, client):
        where = await client.send("t", b"v", key=b"k", headers=[("h", b"1")], timestamp=1234)
        assert where == ("t", 0, 0, 1234)
        assert (await client.send("t", None, key=b"k")).offset == 1


@pytest.mark.parametrize("is_many", [False, True])
async def test_a_program_that_sends_without_a_pause_lets_others_work(is_many: bool) -> None:
    class Clock(RealClock):
        """Each look at it takes longer than one program may keep the event loop."""

        now = 0.0

        def monotonic(self) -> float:  # type: ignore[override]
            self.now += 0.02
            return self.now

    async with FakeCluster(1) as cluster:
        cluster.add_topic("t")
        async with (
            AsyncClient(cluster.bootstrap, clock=Clock()) as client,
            client.producer() as producer,
        ):
            await producer.send("t", b"the topic is known")

            async def send() -> None:
                for _ in range(10):
                    if is_many:
                        await producer.send_many_soon("t", [b"v"])
                    else:
                        await producer.send_soon("t", b"v")

            sending, turns = asyncio.create_task(send()), 0
            while not sending.done():
                await asyncio.sleep(0)
                turns += 1
            await sending
            assert 2 < turns < 100, "it gives way, and waits for nothing"


@pytest.mark.parametrize("acks", [0, 1, "all"])
@pytest.mark.parametrize("compression", ["none", "gzip", "snappy", "lz4", "zstd"])
async def test_many_records_with_keys(acks: int, compression: str) -> None:
    async with connected() as (cluster, client):
        values: list[bytes | None] = [b"value %d" % i for i in range(500)]
        keys: list[bytes | None] = [b"key %d" % (i % 7) for i in range(500)]
        async with client.producer(acks=acks, compression=compression) as producer:  # type: ignore[arg-type]
            result = await producer.send_many("t", values, keys=keys)
            assert result.count == 500
        await client.send("t", b"behind the others")  # acks=0 does not say when it is there
        assert sorted(v for p in range(1) for v in values_in(cluster, p)[:500] if v) == sorted(
            v for v in values if v
        )


async def test_long_columns_leave_the_event_loop_to_others() -> None:
    turns = 0

    async def count() -> None:
        nonlocal turns
        while True:
            turns += 1
            await asyncio.sleep(0)

    async with connected(brokers=2) as (cluster, client):
        keys = [b"%d" % n for n in range(50_000)]
        producer = client.producer()
        await producer.send("t", b"")
        others = asyncio.create_task(count())
        sent = await producer.send_many_soon("t", [b""] * 50_000, keys=keys)
        others.cancel()
        await sent
        found = sum(len(partition.values()) for partition in cluster.topics["t"].partitions)
        assert found == 50_001
    assert turns >= 20


@pytest.mark.parametrize("is_known", [True, False])
async def test_later_calls_do_not_overtake_long_columns(is_known: bool) -> None:
    async with connected() as (cluster, client):
        producer = client.producer()
        if is_known:
            for _ in range(3):  # the last one reserves space for others
                await producer.send_soon("t", b"first", key=b"k")
        calls = [
            asyncio.create_task(producer.send_many("t", [b"%d" % n] * size, keys=[b"k"] * size))
            for n, size in enumerate([6_000, 1, 5_500, 2])
        ]
        wrong = producer.send_many("t", [b""] * 5_500 + [0], keys=[b"k"] * 5_501)  # type: ignore[list-item]
        calls.append(asyncio.create_task(wrong))
        await asyncio.sleep(0)
        calls[2].cancel()
        await producer.send_soon("t", b"last", key=b"k")
        await asyncio.wait(calls, timeout=60)
        assert isinstance(calls.pop().exception(), TypeError)
        await producer.close()
        found = cluster.topics["t"].partitions[0].values()[3 * is_known :]
        assert found == [*[b"0"] * 6_000, b"1", b"3", b"3", b"last"]


@pytest.mark.parametrize(
    "interceptors", [[], [ProducerInterceptor()]], ids=["plain", "intercepted"]
)
@pytest.mark.parametrize(
    ("size", "options"),
    [
        (300, {"batch_bytes": 1000}),
        pytest.param(300, {"batch_bytes": 1000, "buffer_bytes": 2000}, marks=pytest.mark.ci),
        pytest.param(45_000, {}, marks=pytest.mark.ci),
    ],
    ids=["several batches", "more than the buffer holds", "several portions"],
)
async def test_concurrent_calls_keep_their_order_in_every_partition(
    size, options, interceptors
) -> None:
    async with connected(brokers=2, options=ClientOptions()) as (cluster, client):
        keys = [b"%d" % (n % 10) for n in range(size)]
        async with client.producer(interceptors=interceptors, **options) as producer:
            await producer.send("t", b"0", key=b"0")
            await asyncio.gather(
                producer.send_many("t", [b"1"] * size, keys=keys),
                producer.send_many("t", [b"2"] * size, keys=keys),
                *(producer.send("t", b"3", key=key) for key in keys[:10]),
            )
        found = [values_in(cluster, partition) for partition in range(2)]
        assert sum(map(len, found)) == 2 * size + 11
        for values in found:
            assert values == sorted(values)
            assert {b"1", b"2", b"3"} <= set(values)


async def test_a_call_behind_one_that_waits_for_the_buffer_says_that_the_buffer_is_full() -> None:
    async with connected() as (cluster, client):
        producer = client.producer(batch_bytes=1000, buffer_bytes=2000)
        await producer.send("t", b"")
        cluster.brokers[1].stop()
        first = asyncio.create_task(producer.send_many("t", [b"x" * 100] * 100))
        await asyncio.sleep(0)
        while not producer._sender.memory.is_used_up:
            await asyncio.sleep(0)
        with pytest.raises(BufferFullError, match="raise buffer_bytes"):
            await producer.send("t", b"", timeout=0.01)
        await producer.close(timeout=0)  # the failure goes to the call that is still waiting
        with pytest.raises(ClosedError):
            await first


@pytest.mark.interpreted
async def test_one_iteration_of_the_event_loop_encodes_a_bounded_number_of_records(
    monkeypatch,
) -> None:
    encoded = [0]

    def encode(values, **more):
        encoded[-1] += len(values)
        return encode_batch(values, **more)

    async def count() -> None:
        while True:
            encoded.append(0)
            await asyncio.sleep(0)

    monkeypatch.setattr("pegel.producer.batch.encode_batch", encode)
    async with connected(options=ClientOptions()) as (cluster, client):
        cluster.add_topic("wide", partitions=20)
        async with client.producer(linger_ms=60_000, batch_bytes=60_000) as producer:
            for partition in range(20):
                await producer.send_many_soon("wide", [b""] * 4000, partition=partition)
            counting = asyncio.create_task(count())
            await producer.flush()
            counting.cancel()
    assert sum(encoded) == 80_000
    assert max(encoded) <= 32_000  # the sender may run twice between two turns of ``count``


async def test_a_value_that_cannot_be_serialized_is_named_by_its_place_in_a_long_call() -> None:
    async with connected() as (cluster, client):
        async with client.producer(value_serializer=str.encode) as producer:
            with pytest.raises(TypeError) as caught:
                await producer.send_many("t", ["text"] * 7000 + [7])
            assert "while serializing value 7000 of a call, for t" in caught.value.__notes__
            await producer.send_many("t", list(map(str, range(7000))))
        assert values_in(cluster) == [b"%d" % n for n in range(7000)]


async def test_a_generator_may_yield_the_same_object_again_and_again() -> None:
    def changing():
        value = bytearray(1)
        for value[0] in b"abc":
            yield value

    async with connected() as (cluster, client):
        async with client.producer(value_serializer=bytes) as producer:
            await producer.send_many("t", changing())
        assert values_in(cluster) == [b"a", b"b", b"c"]


@pytest.mark.parametrize("turns", [2, 3, 4])
async def test_calls_that_arrive_at_any_moment_of_a_long_one_keep_their_order(turns) -> None:
    async with connected(options=ClientOptions()) as (cluster, client):
        async with client.producer() as producer:
            await producer.send("t", b"")
            calls = [asyncio.create_task(producer.send_many("t", [b""] * 5000 * turns))]
            for number in range(250):
                calls.append(asyncio.create_task(producer.send("t", b"%03d" % number)))
                if number % 10 == 0:
                    await asyncio.sleep(0)
            await asyncio.gather(*calls)
        assert values_in(cluster) == sorted(values_in(cluster))


async def test_calls_that_wait_in_line_use_partitions_that_were_added_meanwhile() -> None:
    async with connected() as (cluster, client):
        async with client.producer() as producer:
            await producer.send("t", b"")
            async with producer._lookups.turn("t", 60):
                calls = asyncio.gather(
                    producer.send_many("t", [b"many"], partition=1),
                    producer.send("t", b"one", partition=1),
                )
                with pytest.raises(RequestTimeoutError, match="an earlier call with many records"):
                    await producer.send("t", b"", timeout=0.001)
                grown = cluster.add_topic("other", partitions=2).partitions[1]
                cluster.topics["t"].partitions.append(grown)
                await client._cluster.metadata.refresh()
            await calls
        assert values_in(cluster, 1) == [b"many", b"one"]


async def test_a_producer_closed_during_a_call_takes_no_more_of_its_records() -> None:
    async with connected() as (_, client):
        keys = [b"%d" % n for n in range(20_000)]
        for turns in range(1, 16):  # the call has to wait for the buffer again and again
            producer = client.producer(batch_bytes=16384, buffer_bytes=32768)
            await producer.send("t", b"")
            call = asyncio.create_task(producer.send_many("t", keys, keys=keys))
            for _ in range(turns):
                await asyncio.sleep(0)
            await producer.close()
            with pytest.raises(ClosedError):
                await asyncio.wait_for(call, 5)


async def test_the_order_in_an_only_partition_does_not_depend_on_keys() -> None:
    async with connected() as (cluster, client):
        async with client.producer() as producer:
            values = [b"%d" % i for i in range(5)]
            await producer.send_many("t", values, keys=[b"a", None, b"b", None, b"a"])
        assert values_in(cluster) == values


async def test_headers_are_those_of_the_call() -> None:
    """A program may change its list, to use it again, before the records are sent."""
    async with connected() as (_, client):
        headers = [("h", b"1")]
        async with client.producer(linger_ms=1) as producer:
            await producer.send_soon("t", b"", headers=headers)
            await producer.send_many_soon("t", [b""], headers=[headers])
            headers.clear()
        async with client.consumer("t", offset_reset="earliest") as consumer:
            assert [(await anext(consumer)).headers for _ in range(2)] == [(("h", b"1"),)] * 2


@pytest.mark.usefixtures("one_turn")
async def test_calls_of_one_turn_share_a_batch_and_a_request() -> None:
    async with connected() as (cluster, client):
        async with client.producer() as producer:
            soon = [await producer.send_soon("t", b"%d" % i) for i in range(100)]
            offsets = [(await delivery).offset for delivery in soon]
        assert offsets == list(range(100))
        assert len(cluster.requests(ProduceRequest)) == 1


async def test_calls_before_the_topic_is_known_are_written_in_their_order() -> None:
    """Also a call that comes when the answer is there and the first have not gone on yet."""
    async with connected() as (cluster, client):
        async with client.producer() as producer:
            calls = [asyncio.create_task(producer.send("t", b"%03d" % i)) for i in range(100)]
            view = client._cluster.metadata.view
            while "t" not in view.topics:
                await asyncio.sleep(0)
            for i in range(100, 110):
                calls.append(asyncio.create_task(producer.send("t", b"%03d" % i)))
                await asyncio.sleep(0)
            await asyncio.gather(*calls)
        assert values_in(cluster) == [b"%03d" % i for i in range(110)]


async def test_who_waits_for_a_topic_may_be_cancelled_and_hears_that_there_is_none() -> None:
    async with connected() as (cluster, client):
        async with client.producer() as producer:
            calls = [asyncio.create_task(producer.send("t", b"%d" % i)) for i in range(4)]
            await asyncio.sleep(0)
            calls[0].cancel()
            calls[2].cancel()
            done = await asyncio.gather(*calls, return_exceptions=True)
            assert [isinstance(d, asyncio.CancelledError) for d in done] == [True, False] * 2
            lost = [asyncio.create_task(producer.send("nope", b"v")) for _ in range(3)]
            for error in await asyncio.gather(*lost, return_exceptions=True):
                assert isinstance(error, TopicNotFoundError)
        assert values_in(cluster) == [b"1", b"3"]


RETRIED = [
    Fault.DROP,
    Fault.DROP_AFTER,
    ErrorCode.NOT_LEADER_OR_FOLLOWER,
    ErrorCode.NOT_ENOUGH_REPLICAS,
    ErrorCode.REQUEST_TIMED_OUT,
    ErrorCode.UNKNOWN_TOPIC_ID,
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    ErrorCode.CORRUPT_MESSAGE,
]


@pytest.mark.parametrize("fault", RETRIED)
async def test_what_can_be_retried_is_written_once(fault: Fault | ErrorCode) -> None:
    async with connected() as (cluster, client):
        cluster.script(ApiKey.PRODUCE, fault, fault)
        assert (await client.send("t", b"v")).offset == 0
        assert values_in(cluster) == [b"v"]


async def test_a_request_without_an_answer_is_sent_again_with_its_sequence() -> None:
    async with connected(options=ClientOptions(request_timeout=0.2)) as (cluster, client):
        cluster.script(ApiKey.PRODUCE, Fault.SILENCE_AFTER)
        assert (await client.send("t", b"v")).offset == 0
        assert values_in(cluster) == [b"v"]
        assert len(cluster.requests(ProduceRequest)) == 2


async def test_a_request_is_not_sent_again_over_the_connection_that_went_silent() -> None:
    """A firewall that has forgotten a connection drops its packets for good."""
    async with connected(options=ClientOptions(request_timeout=0.2)) as (cluster, client):
        await client.send("t", b"1")
        for connection in cluster.brokers[1].connections:
            connection.pause_reading()
        await client.send("t", b"2", timeout=10)
        assert values_in(cluster) == [b"1", b"2"]


@pytest.mark.parametrize("seed", quick_first(range(12), quick=6))
async def test_any_weather_keeps_every_record_once_and_in_order(seed: int) -> None:
    """Five requests in flight, random faults: the log is what was sent."""
    rng = random.Random(seed)

    async with connected() as (cluster, client):
        faults = [*RETRIED, None, None, None, None]
        for _ in range(30):
            fault = rng.choice(faults)
            cluster.script(
                ApiKey.PRODUCE,
                fault if fault is not None else lambda b, m, v: b.answer(m, v),
            )
        sent: list[bytes | None] = [b"%d" % i for i in range(400)]
        async with client.producer(batch_bytes=200) as producer:
            soon = [await producer.send_soon("t", v, partition=0) for v in sent]
            offsets = [(await delivery).offset for delivery in soon]
        assert values_in(cluster) == sent
        assert offsets == list(range(400))


@pytest.mark.parametrize("seed", range(6))
async def test_leaders_that_move_and_die(seed: int) -> None:
    rng = random.Random(seed)
    async with connected(brokers=3) as (cluster, client):
        sent: list[bytes | None] = [b"%d" % i for i in range(300)]

        async def chaos() -> None:
            while True:
                for _ in range(rng.randrange(1, 6)):
                    await asyncio.sleep(0.002)
                victim = cluster.brokers[rng.randrange(1, 4)]
                others = [n for n in cluster.brokers if n != victim.node_id]
                victim.stop()
                for p, state in enumerate(cluster.topics["t"].partitions):
                    if state.leader == victim.node_id:
                        cluster.move("t", p, rng.choice(others))
                await asyncio.sleep(0.002)
                await victim.start()

        async with client.producer(batch_bytes=300) as producer:
            trouble = asyncio.create_task(chaos())
            soon = []
            for i, value in enumerate(sent):
                soon.append(await producer.send_soon("t", value, partition=0))
                if i % 20 == 0:
                    await asyncio.sleep(0.002)
            for delivery in soon:
                await delivery
            trouble.cancel()
            await asyncio.wait([trouble])
        assert values_in(cluster) == sent


async def test_a_broker_that_hangs_is_left_once_another_leads() -> None:
    async with connected(brokers=2, options=ClientOptions(request_timeout=1000.0, stall=0.05)) as (
        cluster,
        client,
    ):
        await client.send("t", b"before", partition=0)
        cluster.brokers[1].hung = True
        sending = asyncio.create_task(client.send("t", b"after", partition=0))
        while not cluster.brokers[1].connections:
            await asyncio.sleep(0)
        cluster.move("t", 0, 2)
        started = asyncio.get_running_loop().time()
        await sending
        assert asyncio.get_running_loop().time() - started < 60.0
        assert values_in(cluster) == [b"before", b"after"]


async def test_a_broker_that_hangs_does_not_keep_a_new_producer_from_its_id() -> None:
    """It was waited for as long as for any request: 30 s by default."""
    async with connected(brokers=2, options=ClientOptions(request_timeout=1000.0, stall=0.05)) as (
        cluster,
        client,
    ):
        cluster.script(ApiKey.INIT_PRODUCER_ID, Fault.SILENCE)
        async with asyncio.timeout(120):
            await client.send("t", b"v", partition=0)
        asked = [node for node, m in cluster.log if isinstance(m, InitProducerIdRequest)]
        assert set(asked[:2]) == {1, 2}


async def test_a_new_leader_named_in_the_answer_is_asked_at_once() -> None:
    async with connected(brokers=2, options=ClientOptions(stall=60.0)) as (cluster, client):
        await client.send("t", b"1", partition=0)
        cluster.move("t", 0, 2)
        seen = len(cluster.log)
        await client.send("t", b"2", partition=0)
        kinds = [type(m).__name__ for _, m in cluster.log[seen:]]
        assert kinds == ["ProduceRequest", "ProduceRequest"]  # no Metadata between (KIP-951)


def _epochs(cluster: FakeCluster) -> list[tuple[int, int]]:
    batches = cluster.topics["t"].partitions[0].batches
    return [(h.producer_epoch, h.base_sequence) for h, _ in batches]


@pytest.mark.parametrize(
    "code",
    [
        ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
        ErrorCode.UNKNOWN_PRODUCER_ID,
        ErrorCode.INVALID_PRODUCER_EPOCH,
    ],
)
async def test_a_broker_that_lost_the_producers_state_sees_a_new_epoch(code: ErrorCode) -> None:
    async with connected() as (cluster, client):
        await client.send("t", b"1")
        cluster.script(ApiKey.PRODUCE, code)
        await client.send("t", b"2")
        await client.send("t", b"3")
        assert values_in(cluster) == [b"1", b"2", b"3"]
        assert _epochs(cluster) == [(0, 0), (1, 0), (1, 1)]


async def test_records_lost_by_an_unclean_election_do_not_stop_the_producer() -> None:
    async with connected() as (cluster, client):
        for i in range(4):
            await client.send("t", b"%d" % i)
        partition = cluster.topics["t"].partitions[0]
        partition.truncate(2)
        state = next(iter(partition.producers.values()))
        state.batches = state.batches[:2]
        await client.send("t", b"on")
        assert values_in(cluster) == [b"0", b"1", b"on"]


async def test_a_record_that_is_refused_fails_alone() -> None:
    async with connected() as (cluster, client):
        cluster.script(ApiKey.PRODUCE, ErrorCode.INVALID_RECORD)
        with pytest.raises(BrokerError) as caught:
            await client.send("t", b"bad")
        assert caught.value.code is ErrorCode.INVALID_RECORD
        assert not caught.value.retriable
        await client.send("t", b"good")
        assert values_in(cluster) == [b"good"]
        assert _epochs(cluster) == [(1, 0)], "else a new leader would wait for what is missing"


@pytest.mark.parametrize("code", [ErrorCode.UNKNOWN_SERVER_ERROR, 9_999])
async def test_an_unknown_error_code_is_no_acknowledgement(code: int) -> None:
    def refuse(_broker, message, _version):
        (topic,) = message.topic_data
        answer = PartitionProduceResponse(index=0, error_code=code)
        refused = TopicProduceResponse(
            name=topic.name, topic_id=topic.topic_id, partition_responses=[answer]
        )
        return ProduceResponse(responses=[refused])

    async with connected() as (cluster, client):
        cluster.script(ApiKey.PRODUCE, refuse)
        with pytest.raises(BrokerError) as caught:
            await client.send("t", b"refused")
        assert caught.value.code is ErrorCode.UNKNOWN_SERVER_ERROR
        await client.send("t", b"written")
        assert values_in(cluster) == [b"written"]


async def test_a_batch_that_is_too_large_is_split_until_it_fits() -> None:
    async with connected() as (cluster, client):
        cluster.topics["t"].partitions[0].max_message_bytes = 400
        sent: list[bytes | None] = [b"%050d" % i for i in range(100)]
        result = await client.send_many("t", sent)
        assert values_in(cluster) == sent
        assert sum(r.count for r in result.ranges) == 100
        assert result.ranges[0].first_offset == 0
        async with client.producer() as producer:
            soon = [await producer.send_soon("t", v) for v in sent]
            assert [(await d).offset for d in soon] == list(range(100, 200))
        with pytest.raises(RecordTooLargeError):
            await client.send("t", b"x" * 500)


async def test_deadlines() -> None:
    async with connected() as (cluster, client):
        async with client.producer(delivery_timeout=0.5) as producer:
            await producer.send("t", b"1")
            cluster.brokers[1].stop()
            with pytest.raises(DeliveryTimeoutError, match="last error"):
                await producer.send("t", b"2")
            await cluster.brokers[1].start()
        async with client.producer() as producer:
            await producer.send("t", b"3")
        assert values_in(cluster) == [b"1", b"3"]


async def test_memory_stays_within_its_bound() -> None:
    async with connected() as (_, client):
        async with client.producer(batch_bytes=1000, buffer_bytes=5000) as producer:
            memory = producer._sender.memory
            most = 0
            soon = []
            for i in range(500):
                soon.append(await producer.send_soon("t", b"%0100d" % i, partition=0))
                most = max(most, memory.used)
            assert most <= 5000
            await producer.send_many("t", [b"x" * 100] * 500)
            for delivery in soon:
                await delivery
        assert memory.used == 0


async def test_a_failure_that_nobody_awaited_is_told_by_flush_and_by_close() -> None:
    async with connected() as (cluster, client):
        producer = client.producer()
        cluster.script(ApiKey.PRODUCE, ErrorCode.INVALID_RECORD, ErrorCode.INVALID_RECORD)
        await producer.send_soon("t", b"1")
        with pytest.raises(BrokerError) as caught:
            await producer.flush()
        assert "1 record that nobody awaited" in caught.value.__notes__[0]
        await producer.flush()
        await producer.send_soon("t", b"2")
        with pytest.raises(BrokerError):
            await producer.close()
        with pytest.raises(ClosedError):
            await producer.send("t", b"3")


async def test_closing_is_bounded_and_fails_what_is_left() -> None:
    async with connected() as (cluster, client):
        producer = client.producer()
        await producer.send("t", b"1")
        cluster.brokers[1].hung = True
        delivery = await producer.send_soon("t", b"2")
        with pytest.raises(ClosedError):
            await producer.close(timeout=0.05)
        with pytest.raises(ClosedError):
            await delivery


async def test_errors_of_the_caller() -> None:
    async with connected() as (_, client):
        with pytest.raises(TopicNotFoundError, match="pegel topics create"):
            await client.send("nope", b"v")
        with pytest.raises(TypeError, match="bytes or text"):
            await client.send("t", 1)  # type: ignore[arg-type]
        with pytest.raises(TypeError, match="bytes or text"):
            await client.send_many("t", [b"v", 1])  # type: ignore[list-item]
        with pytest.raises(ValueError, match="1 values, but 0 keys"):
            await client.send_many("t", [b"v"], keys=[])
        with pytest.raises(ValueError, match="has only partition 0, not 5"):
            await client.send("t", b"v", partition=5)
        assert client._default_producer()._sender.memory.used == 0


async def test_nobody_there_is_an_error_within_the_time_out_that_names_the_address() -> None:
    options = ClientOptions(request_timeout=0.2)
    async with AsyncClient("127.0.0.1:1", options=options) as client:
        with pytest.raises(ConnectionFailedError, match=r"127\.0\.0\.1:1"):
            await client.send("t", b"v")


async def test_cancelling_a_send_leaves_the_others_alone() -> None:
    async with connected() as (cluster, client):
        async with client.producer() as producer:
            await producer.send("t", b"0")
            sends = [asyncio.create_task(producer.send("t", b"%d" % i)) for i in range(1, 9)]
            await asyncio.sleep(0)
            sends[3].cancel()
            results = await asyncio.gather(*sends, return_exceptions=True)
        assert sum(isinstance(r, BaseException) for r in results) == 1
        assert len(values_in(cluster)) in {8, 9}


async def test_old_brokers_are_spoken_to_in_their_versions() -> None:
    async with connected() as (cluster, client):
        cluster.versions |= {
            ApiKey.PRODUCE: 7,
            ApiKey.METADATA: 5,
            ApiKey.API_VERSIONS: 0,
            ApiKey.INIT_PRODUCER_ID: 0,
        }
        assert (await client.send("t", b"v")).offset == 0
        header = read_header(cluster.topics["t"].partitions[0].batches[0][1])
        assert header.has_producer_id


async def test_a_record_that_comes_while_the_producer_closes_fails() -> None:
    """It waited for metadata; nobody sends it any more, and nobody waits for ever."""

    async def _send_many(producer: Producer) -> None:
        await producer.send_many("late", [b"many"])

    async with connected() as (cluster, client):
        cluster.add_topic("late")
        producer = client.producer()
        sending = [
            asyncio.create_task(producer.send("late", b"one")),
            asyncio.create_task(_send_many(producer)),
        ]
        await asyncio.sleep(0)  # they ask for the topic
        await producer.close()
        done, waiting = await asyncio.wait(sending, timeout=3)
        for task in waiting:
            task.cancel()
        assert not waiting
        assert all(isinstance(task.exception(), ClosedError) for task in done)


@pytest.mark.parametrize("first", ["awaited at once", "awaited after it failed"])
async def test_an_error_that_the_caller_had_is_not_raised_again(first: str) -> None:
    async with connected() as (cluster, client):
        producer = client.producer()
        cluster.script(ApiKey.PRODUCE, ErrorCode.INVALID_RECORD, ErrorCode.INVALID_RECORD)
        one = await producer.send_soon("t", b"1", partition=0)
        if first != "awaited at once":
            while not one.done:
                await asyncio.sleep(0)
        with pytest.raises(BrokerError):
            await one
        with pytest.raises(BrokerError):
            await (await producer.send_many_soon("t", [b"2", b"3"], partition=0))
        await producer.flush()
        await producer.close()


@pytest.mark.parametrize("waits", [True, False])
async def test_of_a_batch_that_was_split_only_what_nobody_awaited_is_told(waits: bool) -> None:
    """One of eight records is too large; who has its delivery is told, and nobody else."""

    def refuse_large(broker: FakeBroker, message: Message, version: int) -> Message | None:
        assert isinstance(message, ProduceRequest)
        records = message.topic_data[0].partition_data[0].records
        assert isinstance(records, bytes | bytearray | memoryview)
        cluster = broker.cluster
        cluster.script(ApiKey.PRODUCE, refuse_large)
        if len(records) < 1000:
            return broker.answer(message, version)  # type: ignore[no-any-return]
        error = ErrorCode.MESSAGE_TOO_LARGE
        return HANDLERS[ApiKey.PRODUCE](cluster, 1, message, version, error=error)  # type: ignore[no-any-return]

    async with connected() as (cluster, client):
        cluster.script(ApiKey.PRODUCE, refuse_large)
        producer = client.producer(linger_ms=5)
        sizes = [10, 10, 10, 2000, 10, 10, 10, 10]
        soon = [await producer.send_soon("t", b"x" * size, partition=0) for size in sizes]
        many = await producer.send_many_soon("t", [b"x" * size for size in sizes], partition=0)
        handled = 0
        if waits:
            for delivery in soon:
                try:
                    await delivery
                except RecordTooLargeError:
                    handled += 1
            with pytest.raises(RecordTooLargeError):
                await many
            await producer.close()
        else:
            while not (many.done and all(delivery.done for delivery in soon)):
                await asyncio.sleep(0)
            with pytest.raises(RecordTooLargeError) as caught:
                await producer.close()
            assert "2 records" in caught.value.__notes__[-1]
        assert handled == waits


async def test_a_client_without_an_id_can_send():
    """The options accept None, so the annotations that compiled code enforces must allow it."""
    async with unhurried_node() as node:
        await node.create("t")
        host, port = node.node.addresses.client
        async with AsyncClient(f"{host}:{port}", options=ClientOptions(client_id=None)) as client:
            assert (await client.send("t", b"v")).offset == 0


async def test_tasks_that_wait_for_their_records_share_requests() -> None:
    """A producer whose records come one at a time sends each at once. That must not last."""
    async with connected() as (cluster, client), client.producer() as producer:
        for _ in range(3):
            await producer.send("t", b"alone")
        for _ in range(10):
            await asyncio.gather(*[producer.send("t", b"together") for _ in range(20)])
        assert len(cluster.requests(ProduceRequest)) == 3 + 1 + 10
