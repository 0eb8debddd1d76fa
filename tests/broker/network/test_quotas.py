"""Clients with quotas: a request beyond the quota is answered at once, and then the client is
muted."""

from __future__ import annotations

import asyncio
import logging

import pytest

from dev.support.node import (
    NodeUnderTest,
    RawClient,
    fetch_request,
    produce_request,
    records,
    running_node,
    size_of,
    unhurried_node,
)
from pegel.protocol.codec import encode_request
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.add_partitions_to_txn import AddPartitionsToTxnRequest
from pegel.protocol.messages.api_versions import ApiVersionsRequest
from pegel.protocol.messages.create_topics import (
    CreatableTopic,
    CreateTopicsRequest,
    CreateTopicsResponse,
)
from pegel.protocol.messages.fetch import FetchResponse
from pegel.protocol.messages.list_offsets import ListOffsetsRequest
from pegel.protocol.messages.metadata import MetadataRequest, MetadataResponse
from pegel.protocol.messages.produce import ProduceResponse
from pegel.protocol.messages.write_txn_markers import WriteTxnMarkersRequest
from pegel.protocol.schema import Message
from pegel_broker.config.node_config import ListenerConfig
from pegel_broker.handlers.quota_client import is_exempt
from pegel_broker.handlers.request import Request
from pegel_broker.network.accounting import ResponseSlot
from pegel_broker.quota.clients import Throttle
from pegel_broker.quota.exempt import watcher_id
from pegel_controller.metadata.quotas import Limit
from tests.broker.network.quota_requests import limit

DAYS = 1.0  # bytes per second: writing a batch mutes the client for longer than the test


async def connect(node: NodeUnderTest, client_id: str) -> RawClient:
    client = await node.connect()
    client.client_id = client_id
    return client


async def write(client: RawClient, size: int = 1000, acks: int = -1) -> ProduceResponse:
    request = produce_request("t", records(b"x" * size), acks=acks)
    return await client.ask(request, 12, ProduceResponse)


async def ask_in_vain(node: NodeUnderTest, muted: RawClient, *others: RawClient) -> None:
    """Sends a request that is not read, while others are served as usual."""
    await muted.send(MetadataRequest(topics=[]), 12)
    answer = asyncio.ensure_future(muted.frame())
    for other in others:
        for _ in range(3):
            assert (await other.ask(MetadataRequest(topics=[]), 12, MetadataResponse)).brokers
    assert not answer.done()
    answer.cancel()


async def test_a_producer_beyond_its_quota_gets_a_response_and_is_muted(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async with running_node() as node:
        await node.create("t")
        greedy, modest = await connect(node, "greedy"), await connect(node, "modest")
        await limit(node, "producer_byte_rate", DAYS, client_id="greedy")
        with caplog.at_level(logging.WARNING):
            answer = await write(greedy)
        assert answer.responses[0].partition_responses[0].error_code == 0
        assert answer.throttle_time_ms > 60_000
        assert (await write(modest)).throttle_time_ms == 0
        await ask_in_vain(node, greedy, modest)
        assert "client_far_above_quota" in caplog.text
        assert "greedy" in caplog.text
        broker = node.node.broker
        assert broker is not None
        (waits,) = broker.quotas.throttled(broker.world.clock.monotonic())
        assert (waits.kind, waits.client_id) == ("producer_byte_rate", "greedy")


async def test_pipelined_requests_wait_as_well() -> None:
    async with running_node() as node:
        await node.create("t")
        greedy, modest = await connect(node, "greedy"), await connect(node, "modest")
        await limit(node, "producer_byte_rate", DAYS, client_id="greedy")
        frame = encode_request(produce_request("t", records(b"x" * 1000)), 12, 1, "greedy")
        await greedy.write(b"".join(frame) * 5)
        assert (await greedy.receive(ProduceResponse, 12))[1].throttle_time_ms > 60_000
        await ask_in_vain(node, greedy, modest)


@pytest.mark.interpreted
async def test_time_muted_by_a_quota_does_not_count_as_event_loop_delay(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with running_node() as node:
        client = await connect(node, "greedy")
        await limit(node, "request_percentage", 1e9, client_id="greedy")
        broker, listener = node.node.broker, node.node.listener
        assert broker is not None
        assert listener is not None
        waits = iter([Throttle(0.05, "request_percentage", 2e9, Limit(None, None, 1e9), False)])
        monkeypatch.setattr(broker.quotas, "charge", lambda *_: next(waits, None))
        finished: list[ResponseSlot] = []
        monkeypatch.setattr(listener.accounting, "finished", lambda slot, *_: finished.append(slot))
        frame = encode_request(MetadataRequest(topics=[]), 12, 1, "greedy")
        await client.write(b"".join(frame) * 2)
        for _ in range(2):
            await client.receive(MetadataResponse, 12)
        first, second = finished
        assert first.throttled == 0
        assert 0.045 < second.throttled <= second.started - second.arrived


async def test_quotas_apply_to_acks_0() -> None:
    async with running_node() as node:
        await node.create("t")
        greedy, modest = await connect(node, "greedy"), await connect(node, "modest")
        await limit(node, "producer_byte_rate", DAYS, user="ANONYMOUS", client_id="greedy")
        await greedy.send(produce_request("t", records(b"x" * 1000), acks=0), 12)
        await ask_in_vain(node, greedy, modest)


async def test_a_consumer_gets_at_most_the_bytes_of_its_quota_windows_at_once() -> None:
    async with running_node() as node:
        await node.create("t")
        reader, writer = await connect(node, "reader"), await connect(node, "writer")
        for _ in range(10):
            await write(writer, 5000)
        await limit(node, "consumer_byte_rate", 1100, user=None)
        answer = await reader.ask(fetch_request("t", 0), 12, FetchResponse)
        (partition,) = answer.responses[0].partitions
        assert 10_000 < size_of(partition) <= 11_000  # of what would fill a response
        assert answer.throttle_time_ms == 0
        for offset in range(2, 10):  # each in less than 10 s
            answer = await reader.ask(fetch_request("t", offset), 12, FetchResponse)
            if answer.throttle_time_ms:
                break
        assert answer.throttle_time_ms > 0
        assert size_of(answer.responses[0].partitions[0]) > 0


async def test_a_client_is_unmuted_after_the_throttle_time() -> None:
    async with running_node() as node:
        await node.create("t")
        client = await connect(node, "c")
        await limit(node, "producer_byte_rate", 20_000, client_id=None)
        for _ in range(50):
            if (await write(client, 50_000)).throttle_time_ms:
                break
        else:
            pytest.fail("it was never told to wait")
        assert (await write(client, 1)).responses


@pytest.mark.parametrize("api", ["Metadata", "Produce"])
async def test_request_time_quotas(api: str) -> None:
    async with running_node() as node:
        await node.create("t")
        client = await connect(node, "busy")
        await limit(node, "request_percentage", 1e-9, client_id="busy")
        answer: Message
        if api == "Metadata":
            answer = await client.ask(MetadataRequest(), 12, MetadataResponse)
        else:
            answer = await write(client)
        assert 0 < answer.throttle_time_ms <= 1000  # type: ignore[attr-defined]


@pytest.mark.parametrize("name", ["broker-1", "broker-1-fetcher", "broker-1-lag", "broker-x"])
async def test_a_client_that_claims_to_be_a_broker_has_a_quota(name: str) -> None:
    async with running_node() as node:
        await node.create("t")
        client = await connect(node, name)
        await limit(node, "request_percentage", 1e-9, user=None)
        assert (await client.ask(MetadataRequest(), 12, MetadataResponse)).throttle_time_ms > 0


async def test_brokers_are_exempt() -> None:
    """By their kinds of requests, and by an id that no client knows."""
    async with running_node() as node:
        broker = node.node.broker
        assert broker is not None
        follower = fetch_request("t", 0)
        follower.replica_id = 1
        joining, watching = AddPartitionsToTxnRequest(), ListOffsetsRequest()
        for message, version in (
            (follower, 12),
            (WriteTxnMarkersRequest(), 2),
            (ApiVersionsRequest(), 4),
            (joining, 4),
        ):
            unknown = Request(broker, message, version, "any", "?")
            assert is_exempt(unknown)
            # If there are users, brokers authenticate.
            unknown.principal = "User:CN=alice"
            assert not is_exempt(unknown)
        assert not is_exempt(Request(broker, joining, 3, "any", "?"))
        assert not is_exempt(Request(broker, fetch_request("t", 0), 12, "any", "?"))
        watcher = watcher_id(broker.image.brokers[1])
        assert is_exempt(Request(broker, watching, 7, watcher, "?"))
        for stranger in (f"{watcher}x", "broker-2-lag", "broker-٣", "broker-" + "9" * 5_000, None):
            assert not is_exempt(Request(broker, watching, 7, stranger, "?"))


async def test_long_client_ids_take_little_memory() -> None:
    async with running_node() as node:
        await node.create("t")
        await limit(node, "producer_byte_rate", DAYS, client_id=None)
        await write(await connect(node, "c" * 30_000))
        broker = node.node.broker
        assert broker is not None
        (waits,) = broker.quotas.throttled(broker.world.clock.monotonic())
        assert waits.client_id == "c" * 1025


async def test_many_connections_to_one_listener_do_not_delay_brokers_at_theirs() -> None:
    listener = ListenerConfig("OUT", "PLAINTEXT", ("127.0.0.1", 0))
    async with running_node(further=(listener,), max_connection_creation_rate=1) as node:
        (outside,) = node.node.addresses.further
        for _ in range(40):  # after half of them, the rest would wait more than ten seconds
            _, writer = await asyncio.open_connection(*outside)
            writer.close()
        inside = await node.connect()
        assert (await inside.ask(MetadataRequest(topics=[]), 12, MetadataResponse)).brokers


async def test_the_quota_windows_can_be_configured() -> None:
    async with running_node(quota_window_num=2, quota_window_size_seconds=3600) as node:
        await node.create("t")
        client = await connect(node, "c")
        await limit(node, "producer_byte_rate", 1, client_id="c")
        assert (await write(client, 3000)).throttle_time_ms == 0
        assert (await write(client, 3000)).throttle_time_ms > 0


async def test_a_client_that_creates_too_many_partitions_is_rejected() -> None:
    async with running_node(
        controller_quota_window_num=2, controller_quota_window_size_seconds=3600
    ) as node:
        client = await connect(node, "c")
        await limit(node, "controller_mutation_rate", 0.001, user=None)

        async def create(name: str, version: int = 7) -> tuple[int, int]:
            topic = CreatableTopic(name=name, num_partitions=8, replication_factor=1)
            request = CreateTopicsRequest(topics=[topic], timeout_ms=10_000)
            answer = await client.ask(request, version, CreateTopicsResponse)
            return answer.topics[0].error_code, answer.throttle_time_ms

        assert await create("a") == (0, 0)  # the quota is free again after 800 s
        error, throttle_ms = await create("b")
        assert error == ErrorCode.THROTTLING_QUOTA_EXCEEDED
        assert throttle_ms > 60_000
        client = await connect(node, "c")
        error, throttle_ms = await create("b", version=5)
        assert (error, throttle_ms > 60_000) == (0, True)  # its version has no such error
        await ask_in_vain(node, client, await connect(node, "d"))


async def is_served(client: RawClient) -> bool:
    try:
        return bool((await client.ask(MetadataRequest(topics=[]), 12, MetadataResponse)).brokers)
    except (asyncio.IncompleteReadError, ConnectionError):
        return False


async def test_an_address_that_connects_too_often_is_disconnected(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async with running_node() as node:
        first = await node.connect()
        await limit(node, "connection_creation_rate", 1, ip="127.0.0.1")
        with caplog.at_level(logging.WARNING):
            for _ in range(200):  # each in less than a second
                if not await is_served(await node.connect()):
                    break
        assert "connection_creation_rate" in caplog.text
        assert await is_served(first)


async def test_connections_wait_if_there_are_too_many_from_all_addresses() -> None:
    async with running_node(max_connection_creation_rate=2) as node:
        listener = node.node.listener
        assert listener is not None
        for _ in range(200):
            client = await node.connect()
            assert await is_served(client)  # later
            if listener.delayed:
                break
        assert listener.delayed > 0
        assert listener.counters.refused == 0


@pytest.mark.uvloop
async def test_a_client_slightly_above_its_quota_continues() -> None:
    """Both throttle times are too short for a timer of uvloop."""
    async with unhurried_node() as node:
        client = await connect(node, "modest")
        assert (await client.ask(MetadataRequest(topics=[]), 12, MetadataResponse)).brokers
        assert node.node.listener is not None
        for connection in node.node.listener._connections:
            connection.mute(0.0001)
            connection.mute(0.0002)
        assert (await client.ask(MetadataRequest(topics=[]), 12, MetadataResponse)).brokers
