"""Errors for ports that belong to another known service instead of a broker."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine

import pytest

from dev.support.fake_broker import FakeCluster
from dev.support.node import running_node
from pegel import AsyncClient
from pegel.cluster.network.connection import Connection
from pegel.errors import ConnectionFailedError
from pegel.runtime.clock import RealClock
from pegel.runtime.networks.network import RealNetwork

# No test waits for so long: a wrong port is reported at once.
_TIMEOUT = 1000.0
_PATIENCE = 30.0

_CALLS: dict[str, Callable[[AsyncClient], Coroutine[None, None, object]]] = {
    "send": lambda c: c.send("t", b"v", timeout=_TIMEOUT),
    "list topics": lambda c: c.admin.list_topics(timeout=_TIMEOUT),
    "describe": lambda c: c.admin.describe_cluster(timeout=_TIMEOUT),
    "create": lambda c: c.admin.create_topic("t", timeout=_TIMEOUT),
}


@pytest.mark.parametrize("port", ["http", "controller"])
async def test_the_service_on_a_wrong_port_is_named_at_once(port: str) -> None:
    async with running_node(pages=True) as node:
        address = getattr(node.node.addresses, port)
        assert address is not None
        what = {"http": "is an HTTP port", "controller": "is the port of a controller"}[port]
        for call in _CALLS.values():
            async with AsyncClient(f"{address[0]}:{address[1]}") as client:
                with pytest.raises(ConnectionFailedError, match=what) as refused:
                    async with asyncio.timeout(_PATIENCE):
                        await call(client)
            assert "clients use the port of a broker" in str(refused.value)


async def test_a_wrong_port_beside_a_broker_does_no_harm() -> None:
    async with running_node(pages=True) as node:
        assert node.node.addresses.http is not None
        host, port = node.node.addresses.http
        async with FakeCluster() as cluster:
            cluster.add_topic("t")
            for call in list(_CALLS.values())[:3]:
                async with AsyncClient(f"{host}:{port},{cluster.bootstrap}") as client:
                    async with asyncio.timeout(_PATIENCE):
                        await call(client)


@pytest.mark.parametrize("order", [1, -1])
async def test_a_wrong_port_does_not_hide_a_missing_login(order: int) -> None:
    """With one broker, the default addresses of the commands include the node's other ports."""
    async with running_node(pages=True, users="alice:secret") as node:
        own = node.node.addresses
        addresses = [f"{host}:{port}" for host, port in (own.client, own.controller, own.http)]
        for call in _CALLS.values():
            async with AsyncClient(",".join(addresses[::order])) as client:
                with pytest.raises(ConnectionFailedError, match="closed the connection"):
                    async with asyncio.timeout(_PATIENCE):
                        await call(client)


async def test_a_server_that_disconnects_and_then_hangs_delays_nobody() -> None:
    class Moody(asyncio.Protocol):
        """Closes the connection after the first bytes, unless they are few."""

        def connection_made(self, transport: asyncio.BaseTransport) -> None:
            self.transport = transport

        def data_received(self, data: bytes) -> None:
            if len(data) > 10:
                self.transport.close()

    server = await asyncio.get_running_loop().create_server(Moody, "127.0.0.1", 0)
    port = server.sockets[0].getsockname()[1]
    with pytest.raises(ConnectionFailedError, match="closed the connection") as refused:
        await Connection.open(RealNetwork(), RealClock(), "127.0.0.1", port, timeout=_TIMEOUT)
    assert not refused.value.shut_out
    server.close()


async def test_a_server_that_always_disconnects_is_retried() -> None:
    """A proxy does that until the broker behind it is up."""

    class HangingUp(asyncio.Protocol):
        def connection_made(self, transport: asyncio.BaseTransport) -> None:
            transport.close()

    server = await asyncio.get_running_loop().create_server(HangingUp, "127.0.0.1", 0)
    port = server.sockets[0].getsockname()[1]
    async with AsyncClient(f"127.0.0.1:{port}") as client:
        with pytest.raises(ConnectionFailedError, match="closed the connection") as refused:
            await client.admin.list_topics(timeout=0.5)
    assert not refused.value.shut_out
    server.close()
