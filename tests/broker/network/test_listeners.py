"""Several listeners of one broker: the addresses that their clients get, and their principals."""

from __future__ import annotations

import asyncio
import random
import ssl
from dataclasses import replace
from uuid import UUID

import pytest

import pegel
from dev.support.certificates import ALICE, AUTHORITY, NODE
from dev.support.node import NodeUnderTest, RawClient, running_node
from pegel.cluster.network.pool import ConnectionPool, Endpoint
from pegel.config import ClientOptions
from pegel.protocol.messages.describe_cluster import DescribeClusterRequest, DescribeClusterResponse
from pegel.protocol.messages.metadata import MetadataRequest, MetadataResponse
from pegel.runtime.clock import RealClock
from pegel.runtime.networks.network import RealNetwork
from pegel_broker.config.node_config import ListenerConfig
from pegel_broker.config.principal import BROKER
from pegel_broker.handlers.request import Request
from pegel_broker.network.connection import ClientConnection
from pegel_broker.security.sasl.sasl import BrokerCredentials
from pegel_controller.metadata import BrokerState

OUT = ListenerConfig("OUT", "SSL", ("127.0.0.1", 0))
GUARDED = ListenerConfig("GUARDED", "SASL_PLAINTEXT", ("127.0.0.1", 0), ("broker.example", 0))


def _connections(node: NodeUnderTest) -> list[ClientConnection]:
    assert node.node.listener is not None
    return list(node.node.listener._connections)


async def test_each_listener_has_its_own_protocol_and_advertises_itself() -> None:
    async with running_node(
        further=(OUT, GUARDED), users="alice:secret", certificate=NODE, only_tls=False
    ) as node:
        first, (out, guarded) = node.node.addresses.client, node.node.addresses.further
        assert first is not None
        async with pegel.AsyncClient(f"{first[0]}:{first[1]}") as client:
            await client.create_topic("t", partitions=1, replication=1)
            await client.send("t", b"in plain words")
        async with (
            pegel.AsyncClient(f"{out[0]}:{out[1]}", tls=AUTHORITY) as client,
            client.consumer("t", offset_reset="earliest") as consumer,
        ):
            assert [r.value for r in await consumer.next_batch()] == [b"in plain words"]
        credentials = pegel.Scram512("alice", "secret")
        pool = ConnectionPool(
            RealNetwork(), RealClock(), random.Random(1), ClientOptions(credentials=credentials)
        )
        there = Endpoint(-1, *guarded)
        told = await pool.ask(there, MetadataRequest(topics=[]), MetadataResponse, timeout=20)
        assert [(b.host, b.port) for b in told.brokers] == [("broker.example", guarded[1])]
        described = await pool.ask(
            there, DescribeClusterRequest(), DescribeClusterResponse, timeout=20
        )
        assert [b.host for b in described.brokers] == ["broker.example"]
        await pool.close()
        stranger = RawClient(*await asyncio.open_connection(*guarded))
        await stranger.send(MetadataRequest(topics=[]), 9)
        assert await stranger.is_closed()
        stranger.close()


def _state(node_id: int, *listeners: tuple[str, str, int]) -> BrokerState:
    return BrokerState(node_id, "inside", node_id, None, 1, UUID(int=1), "", listeners=listeners)


@pytest.mark.parametrize(
    ("came_by", "other", "told"),
    [
        ("OUT", _state(2, ("IN", "inside", 2), ("OUT", "outside", 9)), ("outside", 9)),
        ("IN", _state(2, ("IN", "inside", 2), ("OUT", "outside", 9)), ("inside", 2)),
        ("OUT", _state(2, ("IN", "inside", 2)), None),
        # Listeners are replaced node by node; and releases with a single listener did not name it.
        ("IN", _state(2, ("PLAINTEXT", "inside", 2)), ("inside", 2)),
        ("OUT", _state(2), ("inside", 2)),
        ("", _state(2, ("IN", "inside", 2)), ("inside", 2)),
    ],
)
async def test_which_address_a_client_gets(
    came_by: str, other: BrokerState, told: tuple[str, int] | None
) -> None:
    async with running_node() as node:
        assert node.node.broker is not None
        node.node.broker.listener = "IN"
        request = Request(node.node.broker, MetadataRequest(), 9, None, "?", listener=came_by)
        assert request.address_of(other) == told


async def test_a_leader_without_the_clients_listener_is_omitted() -> None:
    async with running_node() as node:
        await node.create("t")
        broker = node.node.broker
        assert broker is not None
        own = broker.image.brokers[1]
        other = replace(own, listeners=(("IN", "inside", 1),))
        broker.image = replace(broker.image, brokers={1: other})
        assert node.node.listener is not None
        node.node.listener.shared = replace(node.node.listener.shared, listener="OUT")
        client = await node.connect()
        for version, error in ((5, 5), (6, 72)):
            answer = await client.ask(MetadataRequest(topics=None), version, MetadataResponse)
            assert answer.brokers == []
            [partition] = answer.topics[0].partitions
            assert (partition.error_code, partition.leader_id) == (error, -1)


# -- who shows a certificate


@pytest.mark.parametrize(
    ("rules", "name"),
    [("DEFAULT", "User:CN=alice"), ("RULE:^CN=(.*?)$/$1/U", "User:ALICE")],
)
async def test_a_client_certificate_determines_the_principal(rules: str, name: str) -> None:
    async with running_node(
        certificate=NODE, ssl_client_auth="requested", ssl_principal_mapping_rules=rules
    ) as node:
        host, port = node.node.addresses.client or ("", 0)
        for certificate, called in ((ALICE, name), (None, "User:ANONYMOUS")):
            tls = pegel.Tls(ca=AUTHORITY, certificate=certificate)
            async with pegel.AsyncClient(f"{host}:{port}", tls=tls) as client:
                await client.admin.list_topics()
                assert {c.login.principal for c in _connections(node)} == {called}
            while _connections(node):
                await asyncio.sleep(0)


@pytest.mark.parametrize("rules", ["RULE:^CN=bob$/bob/", "RULE:.*(alice)/__pegel_broker/"])
async def test_a_certificate_without_a_valid_principal_is_rejected(rules: str) -> None:
    async with running_node(
        certificate=NODE, ssl_client_auth="required", ssl_principal_mapping_rules=rules
    ) as node:
        host, port = node.node.addresses.client or ("", 0)
        context = ssl.create_default_context(cafile=AUTHORITY)
        context.load_cert_chain(ALICE)
        client = RawClient(*await asyncio.open_connection(host, port, ssl=context))
        assert await client.is_closed()
        client.close()


async def test_brokers_are_authenticated_even_if_clients_are_not() -> None:
    async with running_node(certificate=NODE, ssl_client_auth="required") as node:
        assert node.node.broker is not None
        own = BrokerCredentials.of(node.node.broker.image)
        assert own is not None
        host, port = node.node.addresses.client or ("", 0)
        tls = pegel.Tls(ca=AUTHORITY, certificate=ALICE)
        async with pegel.AsyncClient(f"{host}:{port}", tls=tls, credentials=own) as client:
            await client.admin.list_topics()
            known = [
                c.login.session.principal for c in _connections(node) if c.login.session is not None
            ]
            assert set(known) == {BROKER}
        guessed = type(own)(own.user, "00" * 32)
        async with pegel.AsyncClient(f"{host}:{port}", tls=tls, credentials=guessed) as client:
            with pytest.raises(pegel.AuthenticationError):
                await client.admin.list_topics()


async def test_brokers_replace_clients_at_the_connection_limit() -> None:
    listener = ListenerConfig("OUT", "PLAINTEXT", ("127.0.0.1", 0))
    async with running_node(further=(listener,), max_connections=2) as node:
        (outside,) = node.node.addresses.further
        asked = MetadataRequest(topics=[])
        clients = [RawClient(*await asyncio.open_connection(*outside)) for _ in range(2)]
        for client in clients:
            await client.ask(asked, 12, MetadataResponse)
        for _ in range(2):
            broker = await node.connect()
            assert (await broker.ask(asked, 12, MetadataResponse)).brokers
        for client in clients:
            assert await client.is_closed()
            client.close()
        late = RawClient(*await asyncio.open_connection(*outside))
        assert await late.is_closed()
        late.close()
