"""Socket options, on every event loop that Pegel uses."""

from __future__ import annotations

import asyncio
import errno
import socket
import sys
from collections import Counter
from collections.abc import Callable
from contextlib import ExitStack, closing
from functools import partial
from typing import Any, cast
from unittest.mock import Mock

import pytest
import uvloop

from dev.support.ipv6 import needs_ipv6
from dev.support.node import free_port
from pegel.runtime.networks.network import (
    ACCEPTED_PER_TURN,
    KEEPALIVE_IDLE,
    RealNetwork,
    is_unheard,
    listen_on_loopback,
)


@pytest.mark.parametrize("new_loop", [asyncio.new_event_loop, uvloop.new_event_loop])
async def test_both_ends_detect_a_host_that_lost_power(
    new_loop: Callable[[], asyncio.AbstractEventLoop],
) -> None:
    """Nothing is sent then, and nothing reports it: only the kernels can probe each other."""
    accepted: asyncio.Future[asyncio.BaseTransport] = asyncio.get_running_loop().create_future()

    class Server(asyncio.Protocol):
        def connection_made(self, transport: asyncio.BaseTransport) -> None:
            accepted.set_result(transport)

    network = RealNetwork()
    listener = await network.listen(Server, "127.0.0.1", 0)
    client, _ = await network.connect(asyncio.Protocol, *listener.address)
    for transport in (client, await accepted):
        with socket.socket(fileno=transport.get_extra_info("socket").fileno()) as sock:
            assert sock.getsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE)
            if hasattr(socket, "TCP_KEEPIDLE"):
                idle = sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE)
                assert idle == KEEPALIVE_IDLE
            assert sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY)
            sock.detach()  # it belongs to the transport
        transport.close()
    listener.close()


def _congestion_control(sock):
    return sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, 16).rstrip(b"\0")


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has the option")
@pytest.mark.parametrize("host", ["127.0.0.1", "0.0.0.0"])
async def test_only_a_listener_on_loopback_replaces_the_system_s_congestion_control(host):
    accepted = asyncio.get_running_loop().create_future()

    class Server(asyncio.Protocol):
        def connection_made(self, transport):
            accepted.set_result(_congestion_control(transport.get_extra_info("socket")))
            transport.close()

    with (
        closing(await RealNetwork().listen(Server, host, 0)) as listener,
        socket.create_connection(("127.0.0.1", listener.address[1])) as client,
    ):
        default = _congestion_control(client)
        assert await accepted == (b"reno" if host == "127.0.0.1" else default)


@pytest.mark.parametrize("new_loop", [asyncio.new_event_loop, uvloop.new_event_loop])
def test_a_listener_continues_once_files_are_available_again(
    new_loop: Callable[[], asyncio.AbstractEventLoop],
    monkeypatch: pytest.MonkeyPatch,
    caplog: pytest.LogCaptureFixture,
) -> None:
    tries = 0
    accept = socket.socket.accept

    def out_of_files(listening: socket.socket) -> tuple[socket.socket, object]:
        nonlocal tries
        tries += 1
        if tries <= 2:
            raise OSError(errno.EMFILE, "Too many open files")
        return accept(listening)

    monkeypatch.setattr(socket.socket, "accept", out_of_files)

    async def main() -> None:
        served: asyncio.Future[bytes] = asyncio.get_running_loop().create_future()

        class Server(asyncio.Protocol):
            def data_received(self, data: bytes) -> None:
                served.set_result(data)

        network = RealNetwork()
        listener = await network.listen(Server, "127.0.0.1", 0)
        client, _ = await network.connect(asyncio.Protocol, *listener.address)
        client.write(b"hello")
        assert await served == b"hello"
        client.close()
        listener.close()
        with pytest.raises(ConnectionRefusedError):
            await network.connect(asyncio.Protocol, *listener.address)

    with asyncio.Runner(loop_factory=new_loop) as runner:
        runner.run(main())
    assert len(caplog.records) == 1, "once, not at each try"


async def test_an_address_in_use_is_reported() -> None:
    network = RealNetwork()
    listener = await network.listen(asyncio.Protocol, "localhost", 0)
    with pytest.raises(OSError, match="in use"):
        await network.listen(asyncio.Protocol, *listener.address)
    listener.close()
    again = await network.listen(asyncio.Protocol, *listener.address)
    again.close()


class _Greeter(asyncio.Protocol):
    """Tells the client which listener it has reached, and as whom."""

    def __init__(self, name: str) -> None:
        self._name = name

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        peer = transport.get_extra_info("peername")[0]
        cast(asyncio.Transport, transport).write(f"{self._name} greets {peer}".encode())
        transport.close()


async def _greeting(host: str, port: int) -> str:
    reader, writer = await asyncio.open_connection(host, port)
    greeting = await reader.read()
    writer.close()
    return greeting.decode()


@needs_ipv6
@pytest.mark.parametrize("wildcard", ["0.0.0.0", "::"])
async def test_a_wildcard_accepts_both_families_on_one_port(wildcard: str) -> None:
    listener = await RealNetwork().listen(lambda: _Greeter("all"), wildcard, 0)
    host, port = listener.address
    assert host == wildcard
    assert await _greeting("127.0.0.1", port) == "all greets 127.0.0.1"
    assert await _greeting("::1", port) == "all greets ::1"
    listener.close()


@needs_ipv6
async def test_a_loopback_listener_answers_at_both_addresses_and_at_no_other() -> None:
    listener = await RealNetwork().listen(lambda: _Greeter("local"), "127.0.0.1", 0)
    host, port = listener.address
    assert host == "127.0.0.1"
    assert await _greeting("127.0.0.1", port) == "local greets 127.0.0.1"
    assert await _greeting("::1", port) == "local greets ::1"
    listener.close()
    sockets = listen_on_loopback(port)  # Both addresses are free again.
    assert [each.getsockname()[:2] for each in sockets] == [("127.0.0.1", port), ("::1", port)]
    for each in sockets:
        each.close()


@needs_ipv6
@pytest.mark.parametrize("named_first", [False, True])
async def test_a_listener_that_names_the_other_loopback_address_gets_it(named_first: bool) -> None:
    port, hosts = free_port(), ["127.0.0.1", "::1"][:: -1 if named_first else 1]
    listeners = [await RealNetwork().listen(partial(_Greeter, host), host, port) for host in hosts]
    for host in hosts:
        assert await _greeting(host, port) == f"{host} greets {host}"
    for listener in listeners:
        listener.close()


@needs_ipv6
async def test_each_family_can_have_its_own_listener_on_a_port() -> None:
    first = await RealNetwork().listen(lambda: _Greeter("first"), "0.0.0.0", 0)
    port = first.address[1]
    second = await RealNetwork().listen(lambda: _Greeter("second"), "::", port)
    assert await _greeting("127.0.0.1", port) == "first greets 127.0.0.1"
    assert await _greeting("::1", port) == "second greets ::1"
    with pytest.raises(OSError, match="in use"):
        await RealNetwork().listen(asyncio.Protocol, "::", port)
    first.close()
    second.close()


@pytest.mark.parametrize("host", ["0.0.0.0", "::", "127.0.0.1"])
async def test_a_listener_for_both_families_works_on_a_host_without_ipv6(
    host: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    create = socket.socket.__init__

    def without_ipv6(self: socket.socket, family: int = -1, *more: Any, **named: Any) -> None:
        if family == socket.AF_INET6:
            raise OSError(errno.EAFNOSUPPORT, "Address family not supported by protocol")
        create(self, family, *more, **named)

    monkeypatch.setattr(socket.socket, "__init__", without_ipv6)
    listener = await RealNetwork().listen(lambda: _Greeter("all"), host, 0)
    assert await _greeting("127.0.0.1", listener.address[1]) == "all greets 127.0.0.1"
    listener.close()
    with pytest.raises(OSError, match="not supported"):
        await RealNetwork().listen(asyncio.Protocol, "::1", 0)


async def test_a_listener_for_127_0_0_1_works_where_ipv6_is_forbidden(monkeypatch) -> None:
    create = socket.socket.__init__

    def sandboxed(self, family=-1, *more, **named):
        if family == socket.AF_INET6:
            raise OSError(errno.EPERM, "Operation not permitted")
        create(self, family, *more, **named)

    monkeypatch.setattr(socket.socket, "__init__", sandboxed)
    listener = await RealNetwork().listen(lambda: _Greeter("one"), "127.0.0.1", 0)
    assert await _greeting("127.0.0.1", listener.address[1]) == "one greets 127.0.0.1"
    listener.close()
    with pytest.raises(PermissionError):
        await RealNetwork().listen(asyncio.Protocol, "::1", 0)


async def test_a_client_behind_a_crowd_is_accepted_within_a_few_turns() -> None:
    """A turn of a busy broker takes 50 ms, so a turn for each connection would take seconds."""
    turn, accepted = 0, Counter[int]()

    class Server(asyncio.Protocol):
        def connection_made(self, transport: asyncio.BaseTransport) -> None:
            accepted[turn] += 1
            transport.close()

    with (
        closing(await RealNetwork().listen(Server, "127.0.0.1", 0)) as listener,
        ExitStack() as crowd,
    ):
        for _ in range(100):
            crowd.enter_context(socket.create_connection(listener.address))
        while accepted.total() < 100:
            turn += 1
            await asyncio.sleep(0)
    assert len(accepted) <= 10
    assert max(accepted.values()) <= ACCEPTED_PER_TURN


@pytest.mark.linux("reads TCP_INFO")
@pytest.mark.parametrize(("retransmits", "expected"), [(0, False), (3, True)])
def test_retransmissions_are_read_correctly_under_qemu(retransmits, expected) -> None:
    def getsockopt(level, option, size):
        return bytes([1, 0, retransmits, 0]) if size >= 4 else b"\x01".ljust(size, b"\xff")

    transport = Mock(get_extra_info=lambda name: Mock(getsockopt=getsockopt))
    assert is_unheard(transport) is expected


async def test_connecting_to_a_name_does_without_the_threads_of_libuv(monkeypatch):
    """Near the limit for threads, libuv aborts the process."""
    loop = asyncio.get_running_loop()
    monkeypatch.setattr(loop, "sock_connect", None)
    monkeypatch.setattr(loop, "getaddrinfo", None)
    with closing(await RealNetwork().listen(asyncio.Protocol, "127.0.0.1", 0)) as listener:
        transport, _ = await RealNetwork().connect(
            asyncio.Protocol, "localhost", listener.address[1]
        )
        assert transport.get_extra_info("peername") == listener.address
        transport.abort()
