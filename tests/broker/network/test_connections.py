"""A client connection: order, versions, limits, and when it is closed."""

from __future__ import annotations

import asyncio
import struct

import pytest

from dev.support.node import (
    RawClient,
    fetch,
    fetch_request,
    produce,
    produce_request,
    records,
    running_node,
    size_of,
)
from dev.support.waiting import until
from pegel.protocol.api_keys import APIS, ApiKey
from pegel.protocol.codec import encode_request
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.api_versions import ApiVersionsRequest, ApiVersionsResponse
from pegel.protocol.messages.fetch import FetchResponse
from pegel.protocol.messages.metadata import MetadataRequest, MetadataResponse
from pegel.protocol.messages.produce import ProduceResponse
from pegel.protocol.schema import Message
from pegel_broker.log.directory import log_directory
from pegel_broker.network import listener as listener_module
from pegel_broker.network import responses as responses_module
from pegel_broker.network.channel import Pause


async def _still_serves(client: RawClient) -> None:
    response = await client.ask(ApiVersionsRequest(), 0, ApiVersionsResponse)
    assert response.error_code == 0


def _header(api_key: int, version: int, client_id: bytes | None = b"raw") -> bytes:
    length = -1 if client_id is None else len(client_id)
    return struct.pack(">hhih", api_key, version, 77, length) + (client_id or b"")


def _framed(body: bytes) -> bytes:
    return struct.pack(">i", len(body)) + body


async def test_responses_are_sent_in_request_order() -> None:
    """A waiting fetch delays the responses behind it, but not the requests."""
    async with running_node() as node:
        await node.create("t")
        client, other = await node.connect(), await node.connect()
        waiting = await client.send(fetch_request("t", 0, max_wait_ms=10_000), 12)
        asked = [await client.send(MetadataRequest(topics=[]), 9) for _ in range(5)]
        produced = await client.send(produce_request("t", records(b"a")), 9)
        # The produce request behind the fetch is handled at once, and completes the fetch.
        number, fetched = await client.receive(FetchResponse, 12)
        assert number == waiting
        assert size_of(fetched.responses[0].partitions[0]) > 0
        for expected in asked:
            assert (await client.receive(MetadataResponse, 9))[0] == expected
        assert (await client.receive(ProduceResponse, 9))[0] == produced
        await _still_serves(other)


async def test_reading_stops_at_the_limit_of_requests_in_flight() -> None:
    async with running_node() as node:
        await node.create("t")
        client = await node.connect()
        listener = node.node.listener
        assert listener is not None
        count = responses_module.MAX_IN_FLIGHT + 100
        for _ in range(count):
            await client.send(fetch_request("t", 0, max_wait_ms=60_000), 12)
        connections = list(listener._connections)
        async with asyncio.timeout(120):
            while max(c.in_flight for c in connections) < responses_module.MAX_IN_FLIGHT:
                await asyncio.sleep(0.001)
        for _ in range(50):
            await asyncio.sleep(0.001)
        assert max(c.in_flight for c in connections) <= responses_module.MAX_IN_FLIGHT + 100
        other = await node.connect()
        assert (await produce(other, "t", records(b"a"))).error_code == 0
        for _ in range(responses_module.MAX_IN_FLIGHT):
            await client.receive(FetchResponse, 12)
        for _ in range(count - responses_module.MAX_IN_FLIGHT):
            await client.receive(FetchResponse, 12)  # they find the record at once


async def test_the_pipelined_requests_of_all_connections_are_limited(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Answering thousands in one iteration would delay the broker's heartbeats."""
    monkeypatch.setattr(responses_module, "MAX_AHEAD", 40)
    clients, each = 5, 30

    async with running_node() as node:
        await node.create("t")
        assert node.node.listener is not None
        accounting = node.node.listener.accounting
        waiting = [await node.connect() for _ in range(clients)]
        for client in waiting:
            for _ in range(each):
                await client.send(fetch_request("t", 0, max_wait_ms=60_000), 12)
        async with asyncio.timeout(120):
            while accounting.ahead < 40:
                await asyncio.sleep(0.001)
        for _ in range(50):
            await asyncio.sleep(0.001)
        share = 40 // clients + 1
        assert accounting.ahead <= 40 + clients * share
        other = await node.connect()
        assert (await produce(other, "t", records(b"a"))).error_code == 0
        for client in waiting:
            for _ in range(each):  # all are answered
                await client.receive(FetchResponse, 12)
        assert (accounting.in_flight, accounting.ahead) == (0, 0)


@pytest.mark.parametrize("version", [6, 99, 32_767, -1])
async def test_an_unsupported_version_of_api_versions_gets_the_supported_range(
    version: int,
) -> None:
    """KIP-511: the response has version 0, error 35 and the range."""
    async with running_node() as node:
        client = await node.connect()
        await client.write(_framed(_header(ApiKey.API_VERSIONS, version)))
        number, response = await client.receive(ApiVersionsResponse, 0)
        assert number == 77
        assert response.error_code == ErrorCode.UNSUPPORTED_VERSION
        ranges = {a.api_key: (a.min_version, a.max_version) for a in response.api_keys}
        assert ranges[ApiKey.API_VERSIONS] == (0, 5)
        await _still_serves(client)


@pytest.mark.parametrize(
    ("api_key", "version"),
    [
        (ApiKey.FETCH, 99),
        (ApiKey.FETCH, 3),
        (ApiKey.METADATA, -1),
        (ApiKey.PRODUCE, 2),
        (ApiKey.VOTE, 0),
        (1_234, 0),
        (-5, 0),
    ],
)
async def test_any_other_unsupported_version_closes_only_that_connection(
    api_key: int, version: int
) -> None:
    async with running_node() as node:
        client, other = await node.connect(), await node.connect()
        await _still_serves(client)
        await client.write(_framed(_header(api_key, version) + b"\0" * 20))
        assert await client.is_closed()
        await _still_serves(other)


@pytest.mark.parametrize(
    "body",
    [
        b"",
        b"\0",
        _header(ApiKey.METADATA, 9)[:9],
        _header(ApiKey.METADATA, 9, b"\xff\xfe") + b"\0\0\0",
        struct.pack(">hhih", ApiKey.METADATA, 1, 1, -2),
        struct.pack(">hhih", ApiKey.METADATA, 1, 1, 5_000) + b"x",
        _header(ApiKey.METADATA, 1) + struct.pack(">i", 2**31 - 1),
        _header(ApiKey.METADATA, 1) + struct.pack(">i", 3) + b"\0\x05ab",
        _header(ApiKey.METADATA, 9) + b"\xff\xff\xff\xff\x0f" + b"\0" * 10,
        _header(ApiKey.PRODUCE, 9) + b"\0" + b"\xff" * 40,
    ],
    ids=["empty", "one byte", "half a header", "client id", "negative", "too long", "huge array",
         "cut string", "many tags", "garbage"],
)  # fmt: skip
async def test_a_malformed_request_closes_only_that_connection(body: bytes) -> None:
    async with running_node() as node:
        client, other = await node.connect(), await node.connect()
        await client.write(_framed(body))
        assert await client.is_closed()
        await _still_serves(other)
        assert node.node.listener is not None
        assert node.node.listener.counters.protocol_errors == 1


@pytest.mark.parametrize("size", [-1, 1_025, 2**31 - 1])
async def test_a_frame_beyond_the_limit_closes_the_connection_before_it_is_read(size: int) -> None:
    async with running_node(socket_request_max_bytes=1_024) as node:
        client, other = await node.connect(), await node.connect()
        await client.write(struct.pack(">i", size))
        assert await client.is_closed()
        await _still_serves(other)


async def test_a_frame_of_exactly_the_limit_is_accepted() -> None:
    async with running_node(socket_request_max_bytes=1_024) as node:
        client = await node.connect()
        head = _header(ApiKey.API_VERSIONS, 0)
        await client.write(_framed(head + b"\0" * (1_024 - len(head))))
        _, response = await client.receive(ApiVersionsResponse, 0)
        assert response.error_code == 0


async def test_requests_can_arrive_byte_by_byte_and_many_at_once() -> None:
    async with running_node() as node:
        client = await node.connect()
        frame = b"".join(encode_request(ApiVersionsRequest(), 0, 5, None))
        for position in range(len(frame)):
            await client.write(frame[position : position + 1])
            await asyncio.sleep(0)
        await client.write(frame * 50)
        for _ in range(51):
            assert (await client.receive(ApiVersionsResponse, 0))[0] == 5


async def test_no_more_requests_are_read_from_a_client_that_reads_no_responses() -> None:
    """Its responses are limited by the write buffer, and other clients are served."""
    async with running_node() as node:
        await node.create("t")
        big, other = await node.connect(), await node.connect()
        for _ in range(8):
            await produce(other, "t", records(b"x" * 200_000))
        for _ in range(100):
            await big.send(
                fetch_request("t", 0, max_bytes=2_000_000, partition_max_bytes=2_000_000), 12
            )
        for _ in range(100):
            await asyncio.sleep(0.001)
        await _still_serves(other)
        for _ in range(100):
            _, response = await big.receive(FetchResponse, 12)
            assert size_of(response.responses[0].partitions[0]) > 1_500_000


async def test_disconnecting_cancels_waiting_requests() -> None:
    async with running_node() as node:
        await node.create("t")
        client = await node.connect()
        replicas = node.node.replicas
        assert replicas is not None
        await client.send(fetch_request("t", 0, max_wait_ms=60_000), 12)
        async with asyncio.timeout(120):
            while len(replicas.purgatory) == 0:
                await asyncio.sleep(0.001)
            client.close()
            while len(replicas.purgatory) > 0:
                await asyncio.sleep(0.001)
        replica = replicas.replica("t", 0)
        assert replica is not None
        assert not replica.watchers


async def test_api_versions_lists_every_api_with_a_handler() -> None:
    async with running_node() as node:
        client = await node.connect()
        for version in range(5):
            request = ApiVersionsRequest(
                client_software_name="raw", client_software_version="1.0-rc.1"
            )
            response = await client.ask(request, version, ApiVersionsResponse)
            assert response.error_code == 0
            ranges = {a.api_key: (a.min_version, a.max_version) for a in response.api_keys}
            assert {ApiKey.PRODUCE, ApiKey.FETCH, ApiKey.DESCRIBE_TOPIC_PARTITIONS} <= set(ranges)
            for key, (low, high) in ranges.items():
                assert high == APIS[key].max_version
                # Old librdkafka disables compression if the range of Produce does not begin at 0.
                assert low == (0 if key == ApiKey.PRODUCE else APIS[key].min_version)


@pytest.mark.parametrize("name", ["", "-x", "a b", "x\n", "ü"])
async def test_client_software_names_are_validated(name: str) -> None:
    async with running_node() as node:
        client = await node.connect()
        for request in (
            ApiVersionsRequest(client_software_name=name, client_software_version="1"),
            ApiVersionsRequest(client_software_name="x", client_software_version=name),
        ):
            response = await client.ask(request, 3, ApiVersionsResponse)
            assert response.error_code == ErrorCode.INVALID_REQUEST
        await _still_serves(client)


async def test_connections_beyond_the_limit_are_closed_at_once() -> None:
    async with running_node(max_connections=2) as node:
        assert node.node.listener is not None
        first, second = await node.connect(), await node.connect()
        await _still_serves(first)
        await _still_serves(second)
        third = await node.connect()
        assert await third.is_closed()
        assert node.node.listener.counters.refused == 1
        second.close()
        async with asyncio.timeout(120):
            while node.node.listener.connections > 1:
                await asyncio.sleep(0.001)
        await _still_serves(await node.connect())


async def test_acks_0_gets_no_response_and_errors_close_the_connection() -> None:
    async with running_node(auto_create_topics_enable=False) as node:
        await node.create("t")
        client = await node.connect()
        for _ in range(3):
            await client.send(produce_request("t", records(b"a"), acks=0), 9)
        for offset in range(3):  # the next frames are those of fetches
            found = await fetch(client, fetch_request("t", offset, max_wait_ms=10_000))
            assert size_of(found[0]) > 0
        await client.send(produce_request("no-such-topic", records(b"a"), acks=0), 9)
        assert await client.is_closed()


@pytest.mark.interpreted
async def test_an_error_in_a_response_closes_only_its_connection(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Responses are sent while an acknowledgement is processed, and others wait for the same
    one."""
    encode, failed = responses_module.encode_response, []

    def failing(message: Message, *more: int) -> object:
        if isinstance(message, ProduceResponse) and not failed:
            failed.append(message)
            raise RuntimeError("broken")
        return encode(message, *more)

    async with running_node() as node:
        await node.create("t")
        monkeypatch.setattr(responses_module, "encode_response", failing)
        first, second = await node.connect(), await node.connect()
        for client in (first, second):
            await client.send(produce_request("t", records(b"a")), 9)
        answered = (await second.receive(ProduceResponse, 9))[1]
        assert answered.responses[0].partition_responses[0].error_code == 0
        assert failed
        assert await first.is_closed()


async def test_writes_with_acks_0_are_slowed_down_to_the_speed_of_the_disk(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Only its connection can slow such a client down; no record is lost."""
    monkeypatch.setattr(log_directory, "MAX_UNWRITTEN_BYTES", 4_000)
    monkeypatch.setattr(log_directory, "CROWDED_BYTES", 1_000)

    async with running_node() as node:
        await node.create("t")
        client = await node.connect()
        for _ in range(500):
            await client.send(produce_request("t", records(b"x" * 200), acks=0), 9)
        await client.send(produce_request("t", records(b"the last"), acks=-1), 9)
        _, produced = await client.receive(ProduceResponse, 9)
        answer = produced.responses[0].partition_responses[0]
        assert (answer.error_code, answer.base_offset) == (0, 500)


@pytest.mark.parametrize("size", [100, 2_000_000])
async def test_an_incomplete_request_times_out(monkeypatch: pytest.MonkeyPatch, size: int) -> None:
    monkeypatch.setattr(listener_module, "SWEEP_INTERVAL", 0.01)
    monkeypatch.setattr(listener_module, "PARTIAL_FRAME_TIMEOUT", 0.2)

    async with running_node() as node:
        slow, other = await node.connect(), await node.connect()
        await slow.write(struct.pack(">i", size) + bytes(size // 2))
        assert await slow.is_closed()
        await _still_serves(other)  # has requested nothing until now, which is allowed


async def test_a_large_request_that_keeps_arriving_gets_more_time(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(listener_module, "SWEEP_INTERVAL", 0.01)
    monkeypatch.setattr(listener_module, "PARTIAL_FRAME_TIMEOUT", 1.0)

    async with running_node() as node:
        await node.create("t")
        large, small = await node.connect(), await node.connect()
        await _still_serves(large)
        frame = b"".join(encode_request(produce_request("t", records(bytes(500_000))), 9, 1, "x"))
        await large.write(frame[:-5000])
        await small.write(struct.pack(">i", 10_000))
        closing, left = asyncio.create_task(small.is_closed()), 5000
        while not (await asyncio.wait([closing], timeout=0.01))[0]:
            await large.write(frame[-left : 1 - left])
            left -= 1
        assert closing.result()
        await large.write(frame[-left:])
        _, response = await large.receive(ProduceResponse, 9)
        assert response.responses[0].partition_responses[0].error_code == 0


async def test_an_idle_connection_is_closed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(listener_module, "SWEEP_INTERVAL", 0.01)
    async with running_node(connections_max_idle_ms=200) as node:
        assert await (await node.connect()).is_closed()


@pytest.mark.parametrize("is_throttled", [False, True])
async def test_a_producer_that_gets_no_responses_is_not_idle(is_throttled: bool) -> None:
    async with running_node(connections_max_idle_ms=600_000) as node:
        await node.create("t")
        listener, log = node.node.listener, node.node.replicas.logs.get("t", 0)
        producer, silent = await node.connect(), await node.connect()
        for client in (producer, silent):
            await _still_serves(client)
        busy, idle = list(listener._connections)[-2:]
        for connection in (busy, idle):
            connection.last_used -= 601
            connection.read_at -= 601
        if is_throttled:
            busy.begin_pause(Pause.THROTTLED)
        await producer.send(produce_request("t", records(b"a"), acks=0), 9)
        await until(lambda: is_throttled or log.log_end_offset == 1)
        listener._sweep()
        assert await silent.is_closed()
        busy.end_pause(Pause.THROTTLED)
        await _still_serves(producer)
        assert log.log_end_offset == 1


async def test_incomplete_requests_share_a_memory_limit_and_the_oldest_continues() -> None:
    """Otherwise eight clients that have sent 90 of 100 MB each make a node hold 720 MB."""
    limit, size, clients = 1 << 20, 700_000, 6

    async with running_node(queued_max_request_bytes=limit) as node:
        await node.create("t")
        assert node.node.listener is not None
        receiving = node.node.listener.receiving
        frame = _framed(b"\0" * size)
        opened = [await node.connect() for _ in range(clients)]
        for client in opened:
            client._writer.write(frame[:-1])  # what the node does not read stays here
        highest = 0
        bystander = await node.connect()
        for _ in range(50):
            await _still_serves(bystander)
            highest = max(highest, receiving.bytes)
        assert limit < highest <= limit + size + clients * (128 << 10)
        assert highest < clients * size * 3 // 4, "not all of them are here"
        for client in opened:  # the first continues; each one that completes lets another continue
            client._writer.write(frame[-1:])
        for client in opened:
            assert await client.is_closed(), "it was read to its end, and refused"
        assert receiving.bytes == 0
        await _still_serves(bystander)


async def test_disconnecting_in_the_middle_of_a_request_frees_its_memory() -> None:
    async with running_node(queued_max_request_bytes=300_000) as node:
        assert node.node.listener is not None
        receiving = node.node.listener.receiving
        first, second = await node.connect(), await node.connect()
        first._writer.write(struct.pack(">i", 600_000) + b"\0" * 500_000)
        while receiving.bytes < 400_000:
            await asyncio.sleep(0)
        second._writer.write(_framed(b"\0" * 500_000))
        while receiving.bytes < 410_000:
            await asyncio.sleep(0)
        first.close()
        assert await second.is_closed(), "it was read to its end, and refused"
        while receiving.bytes:
            await asyncio.sleep(0)


async def test_a_slow_request_gets_no_more_time_while_it_holds_up_others(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(listener_module, "SWEEP_INTERVAL", 0.01)
    monkeypatch.setattr(listener_module, "PARTIAL_FRAME_TIMEOUT", 0.5)

    async with running_node(queued_max_request_bytes=300_000) as node:
        slow, other = await node.connect(), await node.connect()
        await slow.write(struct.pack(">i", 900_000) + bytes(800_000))
        assert node.node.listener is not None
        while node.node.listener.receiving.bytes < 400_000:
            await asyncio.sleep(0)
        other._writer.write(_framed(bytes(500_000)))
        closing = asyncio.create_task(other.is_closed())
        while not (await asyncio.wait([closing], timeout=0.05))[0]:
            slow._writer.write(bytes(1))
        assert closing.result(), "it was read to its end, and refused"


async def test_idle_connections_are_closed_to_make_room_for_active_ones() -> None:
    """Thousands of unused connections keep nobody out, with or without authentication."""
    async with running_node(max_connections=4) as node:
        listener = node.node.listener
        assert listener is not None
        used = await node.connect()
        await _still_serves(used)
        silent = [await node.connect() for _ in range(20)]
        for client in silent[:-3]:
            assert await client.is_closed()
        newcomer = await node.connect()
        await _still_serves(newcomer)
        await _still_serves(used)
        assert listener.counters.refused == 0
        assert listener.connections == 4


async def test_only_refused_producers_are_disconnected() -> None:
    async with running_node() as node:
        await node.create("t")
        writer, reader, served = await node.connect(), await node.connect(), await node.connect()
        await produce(served, "t", records(b"a"))
        node.node.replicas.authority.retire()
        await produce(writer, "t", records(b"b"))
        assert size_of((await fetch(reader, fetch_request("t", 0)))[0]) > 0
        listener = node.node.listener
        assert listener is not None
        listener.send_refused_away(60.0)
        await _still_serves(writer)  # it connected a moment ago, maybe because it was disconnected
        listener.send_refused_away(0.0)
        await _still_serves(reader)
        await _still_serves(served)
        with pytest.raises((asyncio.IncompleteReadError, ConnectionError)):
            await _still_serves(writer)


async def test_producers_wait_in_the_line_of_their_topic_and_others_by_client_id() -> None:
    async with running_node() as node:
        await node.create("t")
        for topic in ("t", "t", "other"):
            await produce(await node.connect(), topic, records(b"x"))
        tool = await node.connect()
        await tool.ask(ApiVersionsRequest(), 0, ApiVersionsResponse)
        listener = node.node.components().listener
        assert listener is not None
        assert [one.queue_key for one in listener._connections][-4:] == [
            "t",
            "t",
            "other",
            tool.client_id,
        ]


@pytest.mark.parametrize("last", Pause, ids=lambda reason: reason.name)
async def test_reading_resumes_only_when_every_pause_has_ended(last: Pause) -> None:
    async with running_node() as node:
        await node.connect()
        await until(lambda: node.node.listener._connections)
        connection = list(node.node.listener._connections)[-1]
        for reason in Pause:
            connection.begin_pause(reason)
        for reason in sorted(set(Pause) - {last}):
            connection.end_pause(reason)
        assert not connection.transport.is_reading()
        connection.end_pause(last)
        assert connection.transport.is_reading()
