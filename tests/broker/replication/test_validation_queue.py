"""Batches are recompressed outside the event loop, in order."""

from __future__ import annotations

import asyncio
from itertools import count
from types import SimpleNamespace

import pytest

from dev.support.node import produce_request, running_node
from dev.support.replicas import TOPIC, WALL_MS, Replicas, batch, turns
from dev.support.unreadable_batches import with_payload
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.api_versions import ApiVersionsRequest, ApiVersionsResponse
from pegel.protocol.messages.produce import ProduceResponse
from pegel.protocol.record_batch import Codec, decode_batch, encode_batch, iter_batches
from pegel.protocol.record_batch.batch import HEADER_SIZE
from pegel.runtime.scheduling.turn_budget import TurnBudget
from pegel_broker.replication.leader import validation_queue
from pegel_broker.replication.leader.producing import CHECK_SECONDS_PER_TURN

LARGE = b"many bytes " * 3000


async def _topic_of_gzip(replicas: Replicas, **config: object) -> None:
    replicas.create(1, 2, compression_type="gzip", **config)
    replicas.tell()


async def test_a_producers_batches_keep_their_order() -> None:
    async with Replicas() as replicas:
        await _topic_of_gzip(replicas)
        values = [LARGE, b"a", b"b", LARGE, LARGE, b"c"]
        asked = [
            replicas.produce(1, value, producer=(7, 0, number), acks=number % 2 or -1)
            for number, value in enumerate(values)
        ]
        answers = await asyncio.gather(*asked)
        assert [(a.error, a.base_offset) for a in answers] == [(0, n) for n in range(6)]
        again = await replicas.produce(1, LARGE, producer=(7, 0, 4))
        assert (again.error, again.base_offset) == (0, 4), "a retry has its first offset"
        data = await replicas.until_identical(1, 2)
        stored = [(decode_batch(data, at).values, h.codec) for at, h in iter_batches(data)]
        assert stored == [([value], Codec.GZIP) for value in values]
        assert not replicas.members[1].manager.validation_queue.queued


async def test_a_rejected_batch_in_the_queue_delays_nothing() -> None:
    async with Replicas() as replicas:
        await _topic_of_gzip(replicas, message_timestamp_before_max_ms=0)
        replicas.members[1].queues.named("log-write").hold()
        first = replicas.produce(1, LARGE, timeout_ms=20)
        replicas.elect(2)
        asked = [replicas.produce(1, value) for value in (LARGE, b"small")]
        await turns()
        replicas.tell(1)  # it no longer leads
        answers = [await answer for answer in (first, *asked)]
        assert {a.error for a in answers} <= {
            ErrorCode.NOT_LEADER_OR_FOLLOWER,
            ErrorCode.REQUEST_TIMED_OUT,
        }
        replicas.members[1].queues.named("log-write").release()


async def test_the_queue_has_a_size_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    async with Replicas(1) as replicas:
        replicas.create(1, compression_type="zstd")
        replicas.tell()
        monkeypatch.setattr(validation_queue, "WAITING_BYTES_MAX", 2 * len(LARGE) + 200)
        answers = await asyncio.gather(*(replicas.produce(1, LARGE) for _ in range(3)))
        assert [a.error for a in answers] == [0, 0, ErrorCode.REQUEST_TIMED_OUT]
        assert not (await replicas.produce(1, LARGE)).error


async def test_a_producer_that_waits_for_nothing_is_slowed_down(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """With acks=0, a full queue would drop its batches."""
    large = encode_batch([bytes(1 << 20)], timestamps=1, codec=Codec.ZSTD)
    monkeypatch.setattr(validation_queue, "CROWDED_BYTES", 2 * len(large))
    monkeypatch.setattr(validation_queue, "WAITING_BYTES_MAX", 8 * len(large))

    async with running_node() as node:
        await node.create("t")
        client = await node.connect()
        for _ in range(50):
            await client.send(produce_request("t", large, acks=0), 9)
        last = await client.ask(produce_request("t", large), 9, ProduceResponse)
        assert last.responses[0].partition_responses[0].base_offset == 50


@pytest.mark.parametrize("records", [1, 40_000])
async def test_costly_batches_do_not_hold_up_other_producers(
    monkeypatch: pytest.MonkeyPatch, records: int
) -> None:
    large = encode_batch([bytes(1 << 20)], timestamps=1, codec=Codec.ZSTD)
    plain = encode_batch([b"x"] * records, timestamps=1)
    is_stuck, thread_of = asyncio.Event(), validation_queue.ValidationQueue._thread
    stuck = SimpleNamespace(run=lambda *_: is_stuck.set())
    monkeypatch.setattr(validation_queue, "CROWDED_BYTES", 1)
    monkeypatch.setattr(
        validation_queue.ValidationQueue,
        "_thread",
        lambda queue, name: stuck if name == "log-codec" else thread_of(queue, name),
    )

    async with running_node() as node:
        await node.create("costly")
        await node.create("plain")
        costly, other = await node.connect(), await node.connect()
        await costly.send(produce_request("costly", large, acks=0), 9)
        await is_stuck.wait()
        for number in range(3):
            response = await other.ask(produce_request("plain", plain), 9, ProduceResponse)
            assert response.responses[0].partition_responses[0].base_offset == number * records


async def test_an_idempotent_batch_that_times_out_leaves_no_gap() -> None:
    """Otherwise the next batch counts as the first of an unknown producer, and the retry is
    rejected."""
    async with Replicas(1) as replicas:
        replicas.create(1, compression_type="gzip")
        replicas.tell()
        await replicas.produce(1, LARGE)
        queue = replicas.members[1].queues.named("log-codec")
        queue.hold()
        first = replicas.produce(1, LARGE, producer=(7, 0, 0), timeout_ms=1)
        plain = replicas.produce(1, LARGE, timeout_ms=1)
        second = replicas.produce(1, b"b", producer=(7, 0, 1))
        assert (await first).error == (await plain).error == ErrorCode.REQUEST_TIMED_OUT
        queue.release()
        assert ((await second).error, (await second).base_offset) == (0, 2)
        again = await replicas.produce(1, LARGE, producer=(7, 0, 0))
        assert (again.error, again.base_offset) == (0, 1)


@pytest.mark.interpreted
async def test_an_internal_error_delays_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    async with Replicas(1) as replicas:
        replicas.create(1, compression_type="gzip")
        replicas.tell()
        log = replicas.members[1].log
        with monkeypatch.context() as patch:
            patch.setattr(type(log), "append_as_leader", lambda *_: 1 // 0)
            assert (await replicas.produce(1, LARGE)).error == ErrorCode.UNKNOWN_SERVER_ERROR
        assert not (await replicas.produce(1, LARGE)).error


async def test_a_producer_that_waits_for_nothing_learns_of_a_new_leader() -> None:
    """Only an immediate error closes its connection. Otherwise it would go on writing here."""
    async with Replicas() as replicas:
        await _topic_of_gzip(replicas)
        manager = replicas.members[1].manager
        await replicas.produce(1, LARGE)
        replicas.members[1].queues.named("log-codec").hold()
        replicas.produce(1, LARGE, acks=0)
        replicas.elect(2)
        replicas.tell()
        for value in (LARGE, b"small"):
            refused = manager.produce(TOPIC, 0, batch(value), 0, 1000)
            assert getattr(refused, "error", None) == ErrorCode.NOT_LEADER_OR_FOLLOWER
        replicas.members[1].queues.named("log-codec").release()


def _let_four_checks_fill_a_turn(monkeypatch):
    spend, seconds = TurnBudget.spend, 0.3 * CHECK_SECONDS_PER_TURN
    monkeypatch.setattr(TurnBudget, "spend", lambda self, _: spend(self, seconds))


@pytest.mark.interpreted
async def test_many_quick_checks_do_not_hold_up_the_event_loop(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A request can have a small compressed batch for each of thousands of partitions."""
    _let_four_checks_fill_a_turn(monkeypatch)

    async with Replicas(1) as replicas:
        replicas.create(1)
        replicas.tell()
        member, numbers = replicas.members[1], count()

        def produce() -> None:
            small = encode_batch([b"%d" % next(numbers)], timestamps=WALL_MS, codec=Codec.ZSTD)
            member.manager.produce(TOPIC, 0, memoryview(small), 1, 15_000)

        for _ in range(10):
            produce()
        assert member.log.log_end_offset == 4
        assert (await replicas.produce(1, b"%d" % next(numbers))).base_offset == 10
        produce()
        assert member.log.log_end_offset == 12, "a later turn has a new budget"
        await replicas.produce(1, b"%d" % next(numbers))
        data = await replicas.until_identical(1)
        stored = [decode_batch(data, at).values for at, _ in iter_batches(data)]
        assert stored == [[b"%d" % number] for number in range(13)]


@pytest.mark.parametrize("timeout_ms", [0, 30_000])
async def test_a_large_invalid_batch_without_acks_closes_the_connection(timeout_ms: int) -> None:
    good = encode_batch([bytes(1 << 20)], timestamps=1, codec=Codec.ZSTD)
    bad = memoryview(with_payload(good, good[HEADER_SIZE:], record_count=2, last_offset_delta=1))

    async with running_node() as node:
        await node.create("t")
        client = await node.connect()
        requests = [produce_request("t", records, acks=0) for records in (good, bad)]
        for request in requests:
            request.timeout_ms = timeout_ms
        await client.send(requests[0], 9)
        last = await client.ask(produce_request("t", good), 9, ProduceResponse)
        assert last.responses[0].partition_responses[0].base_offset == 1
        await client.send(requests[1], 9)
        async with asyncio.timeout(10):
            assert await client.is_closed()


@pytest.mark.parametrize("is_valid", [True, False])
async def test_api_versions_does_not_overtake_a_write_without_acks(monkeypatch, is_valid):
    large = encode_batch([bytes(1 << 20)], timestamps=1, codec=Codec.ZSTD)
    bad = memoryview(with_payload(large, large[HEADER_SIZE:], record_count=2, last_offset_delta=1))
    checks, thread_of = asyncio.Queue(), validation_queue.ValidationQueue._thread
    held = SimpleNamespace(run=lambda *check: checks.put_nowait(check))
    monkeypatch.setattr(validation_queue.ValidationQueue, "_thread", lambda *_: held)

    async with running_node() as node:
        await node.create("t")
        producer, other = await node.connect(), await node.connect()
        await producer.send(produce_request("t", large if is_valid else bad, acks=0), 9)
        await producer.send(ApiVersionsRequest(), 0)
        check = await checks.get()
        assert (await other.ask(ApiVersionsRequest(), 0, ApiVersionsResponse)).api_keys
        thread_of(node.node.broker.replicas.validation_queue, "log-codec").run(*check)
        if is_valid:
            _, response = await producer.receive(ApiVersionsResponse, 0)
            assert response.api_keys
        else:
            assert await producer.is_closed()


@pytest.mark.interpreted
async def test_uncompressed_batches_of_a_few_kilobytes_count_too(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    _let_four_checks_fill_a_turn(monkeypatch)

    async with Replicas(1) as replicas:
        replicas.create(1)
        replicas.tell()
        member = replicas.members[1]
        for _ in range(10):
            member.manager.produce(TOPIC, 0, batch(bytes(2000)), 1, 15_000)
        assert member.log.log_end_offset == 4
        assert (await replicas.produce(1, b"last")).base_offset == 10


async def test_connections_take_turns_at_the_thread(monkeypatch: pytest.MonkeyPatch) -> None:
    def large() -> memoryview:
        return memoryview(encode_batch([bytes(1 << 20)], timestamps=1, codec=Codec.ZSTD))

    few = large()
    checked, check = [], validation_queue.check_client_batch

    def note(records, *args, **options):
        checked.append(records is few)
        return check(records, *args, **options)

    monkeypatch.setattr(validation_queue, "check_client_batch", note)

    async with running_node() as node:
        await node.create("t", 11)
        client = await node.connect()
        await client.ask(produce_request("t", large()), 9, ProduceResponse)
        checked.clear()
        replicas = node.node.broker.replicas
        waiting = [replicas.produce("t", p, large(), 1, 60_000, "a:1") for p in range(10)]
        waiting.append(replicas.produce("t", 10, few, 1, 60_000, "b:1"))
        while not all(operation.done for operation in waiting):
            await asyncio.sleep(0.005)
        assert [operation.result.error for operation in waiting] == [0] * 11
        assert checked.index(True) == validation_queue.BATCHES_PER_TURN
