"""A host name with several addresses, some of which are unreachable."""

from __future__ import annotations

import asyncio
import socket
from collections.abc import Callable

import pytest
import uvloop

from pegel.runtime.networks.happy_eyeballs import Address, first_to_connect, in_turn
from pegel.runtime.networks.network import RealNetwork

SILENT, REFUSES, UNREACHABLE, ANSWERS, TOO = (
    Address(socket.AF_INET, (f"192.0.2.{i}", 9092)) for i in range(5)
)


async def _attempt(address: Address) -> socket.socket:
    if address is SILENT:
        await asyncio.get_running_loop().create_future()
    if address is REFUSES:
        raise ConnectionRefusedError("refused")
    if address is UNREACHABLE:
        raise OSError("no route")
    return socket.socket()


@pytest.mark.parametrize(
    "addresses",
    [[SILENT, ANSWERS], [SILENT, REFUSES, SILENT, ANSWERS], [REFUSES, ANSWERS], [ANSWERS, TOO]],
)
async def test_the_first_address_that_accepts_is_used(addresses: list[Address]) -> None:
    (await first_to_connect(addresses, _attempt, delay=0.001)).close()
    await asyncio.sleep(0)
    assert len(asyncio.all_tasks()) == 1


async def test_connection_refused_is_reported_only_if_every_address_refuses() -> None:
    with pytest.raises(ConnectionRefusedError):
        await first_to_connect([REFUSES, REFUSES], _attempt)
    with pytest.raises(OSError, match="refused; no route") as caught:
        await first_to_connect([REFUSES, UNREACHABLE], _attempt)
    assert not isinstance(caught.value, ConnectionRefusedError)


def test_ipv4_and_ipv6_addresses_alternate() -> None:
    old = [Address(socket.AF_INET, (str(i), 1)) for i in range(3)]
    new = [Address(socket.AF_INET6, (str(i), 1)) for i in range(2)]
    assert in_turn([*new, *old, *old]) == [new[0], old[0], new[1], old[1], old[2]]


@pytest.mark.parametrize("new_loop", [asyncio.new_event_loop, uvloop.new_event_loop])
async def test_a_host_name_is_connected_at_its_reachable_address(
    new_loop: Callable[[], asyncio.AbstractEventLoop], monkeypatch: pytest.MonkeyPatch
) -> None:
    network = RealNetwork()
    listener = await network.listen(asyncio.Protocol, "127.0.0.1", 0)
    port = listener.address[1]

    async def resolve(name: str, port: int) -> list[Address]:
        return [Address(socket.AF_INET, (host, port)) for host in ("127.0.0.2", "127.0.0.1")]

    monkeypatch.setattr("pegel.runtime.networks.network.resolve", resolve)
    transport, _ = await network.connect(asyncio.Protocol, "broker.example", port)
    assert transport.get_extra_info("peername") == ("127.0.0.1", port)
    transport.close()
    listener.close()
