"""A large request is decoded in one turn of the event loop, and handled in another."""

from __future__ import annotations

import asyncio

import pytest

from dev.support.node import unhurried_node
from dev.support.waiting import until
from pegel.protocol.codec import encode_request
from pegel.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic, MetadataResponse
from pegel_broker.handlers import metadata
from pegel_broker.network import connection

MANY = connection.OWN_TURN_BYTES // 200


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
    found, decode, respond = [], connection.decode_request, metadata._respond

    def decoded(*arguments):
        asyncio.get_running_loop().call_soon(found.append, "turn")
        return decode(*arguments)

    def handled(request, message):
        found.append(len(message.topics))
        return respond(request, message)

    monkeypatch.setattr(connection, "decode_request", decoded)
    monkeypatch.setattr(metadata, "_respond", handled)
    return found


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
