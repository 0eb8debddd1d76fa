"""One of the bootstrap addresses has a certificate that the client does not accept."""

import asyncio

import pytest

import pegel
from dev.support.fake_broker import FakeCluster
from pegel.protocol.messages.metadata import MetadataRequest, MetadataResponse
from pegel.runtime.networks.network import RealNetwork
from pegel.runtime.tls.handshakes import Cause, HandshakeError


class Network(RealNetwork):
    async def connect(self, protocol, host, port):
        if host == "wrong":
            raise HandshakeError(Cause.ENCRYPTED)
        if host == "silent":
            await asyncio.Future()
        return await super().connect(protocol, host, port)


async def _ask_in_turn(client):
    request = MetadataRequest(topics=[])
    return await client._cluster.ask_any(request, MetadataResponse, attempt_timeout=30.0)


async def test_a_request_that_asks_one_broker_at_a_time_goes_on_to_the_next():
    async with FakeCluster() as cluster:
        async with pegel.AsyncClient(["wrong", cluster.bootstrap], network=Network()) as client:
            assert (await _ask_in_turn(client)).brokers
        async with pegel.AsyncClient("wrong", network=Network()) as client:
            with pytest.raises(pegel.EncryptionError):
                await _ask_in_turn(client)


async def test_a_timeout_names_the_error_while_another_address_is_silent():
    async with pegel.AsyncClient("wrong,silent", network=Network()) as client:
        with pytest.raises(pegel.ConnectionFailedError, match=r"wrong:9092: .*TLS"):
            await client.admin.list_topics(timeout=1.0)
