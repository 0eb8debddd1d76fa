"""A large request is decoded in one turn of the event loop, and handled in another."""

from __future__ import annotations

import asyncio
from dataclasses import replace

import pytest

from dev.support.node import running_node, unhurried_node
from dev.support.waiting import until
from pegel.protocol.codec import encode_request
from pegel.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic, MetadataResponse
from pegel.runtime.scheduling.time_slice import TimeSlice
from pegel_broker.handlers import metadata
from pegel_broker.network import requests

MANY = requests.OWN_TURN_BYTES // 200


def _frames(*sizes):
    """A request for that many topics for each size. The size is also the correlation id."""
    pieces = []
    for size in sizes:
        topics = [MetadataRequestTopic(name=f"{number:0200}") for number in range(size)]
        request = MetadataRequest(topics=topics, allow_auto_topic_creation=False)
        pieces += encode_request(request, 9, size, "raw")
    return b"".join(pieces)


@pytest.fixture
def events(monkeypatch):
    """The size of each handled request, and "turn" in the turn after each decoding."""
    found, decode, respond = [], requests.decode_request, metadata._respond

    def decoded(*arguments):
        asyncio.get_running_loop().call_soon(found.append, "turn")
        return decode(*arguments)

    def handled(request):
        found.append(len(request.message.topics))
        return respond(request)

    monkeypatch.setattr(requests, "decode_request", decoded)
    monkeypatch.setattr(metadata, "_respond", handled)
    return found


@pytest.mark.interpreted
@pytest.mark.parametrize(("size", "expected"), [(1, [1, "turn"]), (MANY, ["turn", MANY])])
async def test_only_a_large_request_waits(events, size, expected):
    async with unhurried_node() as node:
        client = await node.connect()
        await client.write(_frames(size))
        await client.frame()
    assert events == expected


async def test_later_requests_do_not_overtake(events):
    sizes = [1, MANY, 2, MANY + 1, 3 * MANY, 3]
    async with unhurried_node() as node:
        client = await node.connect()
        await client.write(_frames(*sizes))
        assert [(await client.receive(MetadataResponse, 9))[0] for _ in sizes] == sizes
    assert [event for event in events if event != "turn"] == sizes


async def test_a_request_is_handled_although_its_client_closes_at_once(events):
    async with unhurried_node() as node:
        client = await node.connect()
        await client.write(_frames(MANY))
        client._writer.close()
        await until(lambda: MANY in events)


async def test_a_failing_handler_costs_one_connection(monkeypatch):
    async with unhurried_node() as node:
        client, bystander = await node.connect(), await node.connect()
        with monkeypatch.context() as patch:
            patch.setattr(metadata, "_respond", None)
            await client.write(_frames(MANY))
            assert await client.is_closed()
        await bystander.write(_frames(MANY))
        assert (await bystander.receive(MetadataResponse, 9))[0] == MANY


@pytest.fixture
def waiting(monkeypatch):
    """The callbacks of postponed requests, which wait until the test calls them."""
    found = []
    monkeypatch.setattr(TimeSlice, "after_others", lambda _, go_on, **__: found.append(go_on))
    return found


@pytest.mark.interpreted
async def test_only_a_few_decoded_requests_wait(events, waiting):
    async with unhurried_node() as node:
        for _ in range(2):  # Requests of closed connections give their places back.
            events.clear()
            for _ in range(requests.MAX_POSTPONED + 2):
                client = await node.connect()
                await client.write(_frames(MANY))
            await until(lambda: events.count("turn") == requests.MAX_POSTPONED + 2)
            assert (len(waiting), events.count(MANY)) == (requests.MAX_POSTPONED, 2)
            for one in list(node.node.listener._connections):
                one.abort()
            while waiting:
                waiting.pop()()


@pytest.mark.interpreted
async def test_a_waiting_request_counts_towards_the_memory_for_requests(waiting):
    async with running_node(queued_max_request_bytes=requests.OWN_TURN_BYTES) as node:
        first, second = await node.connect(), await node.connect()
        await first.write(_frames(MANY))
        await until(lambda: waiting)
        await second.write(_frames(MANY))
        await until(lambda: node.node.listener.receiving.is_full)
        for client in (first, second):
            await until(lambda: waiting)
            waiting.pop()()
            await client.frame()


@pytest.mark.interpreted
async def test_the_wait_is_not_blamed_on_the_handler(waiting):
    now = 0.0
    async with unhurried_node() as node:
        listener = node.node.listener
        listener.shared = replace(listener.shared, now=lambda: now)
        client = await node.connect()
        await client.write(_frames(MANY))
        await until(lambda: waiting)
        now = 0.5
        waiting.pop()()
        await client.frame()
        stats = listener.accounting.by_api[MetadataRequest.api_key]
        assert (stats.queue, stats.local) == (0.5, 0.0)
