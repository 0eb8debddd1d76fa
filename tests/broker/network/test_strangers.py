"""Limits for clients that have not authenticated: bytes, time, hashes, connections."""

from __future__ import annotations

import asyncio
import struct
import threading

import pytest

from dev.support.node import running_node
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.sasl_authenticate import SaslAuthenticateRequest
from pegel_broker.network import listener as listener_module
from pegel_broker.network.listener import ClientListener
from pegel_broker.security.sasl.sasl import BROKER_MECHANISM, BrokerCredentials, PasswordCheck
from pegel_broker.security.sasl.session import CHECKS_AT_A_TIME, UNKNOWN_FRAME_BYTES
from tests.broker.network.sasl_requests import SETTINGS, exchange, is_served, log_in, shake


async def test_a_large_frame_before_authentication_is_rejected() -> None:
    async with running_node(**SETTINGS) as node:
        stranger = await node.connect()
        await stranger.write(struct.pack(">i", UNKNOWN_FRAME_BYTES + 1))
        assert await stranger.is_closed()
        user = await node.connect()
        await log_in(user, "SCRAM-SHA-256")
        await user.write(struct.pack(">i", UNKNOWN_FRAME_BYTES + 1))
        body = struct.pack(">hhih", 3, 9, 1, -1) + b"\0"
        await user.write(body + b"\0" * (UNKNOWN_FRAME_BYTES + 1 - len(body)))
        assert len(await user.frame())


async def test_authentication_has_a_time_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(listener_module, "SWEEP_INTERVAL", 0.01)
    async with running_node(**SETTINGS) as node:
        user, silent = await node.connect(), await node.connect()
        await log_in(user, "PLAIN")
        await shake(silent, "PLAIN")
        # Not earlier: a thread hashes the password, and may get no processor for long.
        monkeypatch.setattr(listener_module, "LOGIN_TIMEOUT", 0.2)
        assert await silent.is_closed()
        assert await is_served(user)


async def test_hashing_many_passwords_does_not_block_the_event_loop(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Each takes milliseconds: threads hash a few at a time."""
    hashed_on: list[int] = []
    honest = PasswordCheck.run

    def noted(check: PasswordCheck) -> bool:
        hashed_on.append(threading.get_ident())
        return honest(check)

    monkeypatch.setattr(PasswordCheck, "run", noted)

    async with running_node(**SETTINGS) as node:
        clients = [await node.connect() for _ in range(30)]
        for client in clients:
            await shake(client, "PLAIN")
        answers = await asyncio.gather(*(exchange(c, b"\0alice\0wrong") for c in clients))
        assert {a.error_code for a in answers} == {ErrorCode.SASL_AUTHENTICATION_FAILED}
        assert len(hashed_on) == 30
        assert threading.get_ident() not in hashed_on


async def test_passwords_of_disconnected_clients_count_until_they_are_hashed(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    ends = threading.Event()
    begun: list[str] = []

    def slow(check: PasswordCheck) -> bool:
        begun.append(check.user)
        ends.wait(120)
        return False

    monkeypatch.setattr(PasswordCheck, "run", slow)

    async def is_taken(listener: ClientListener) -> None:
        """The broker has the token, and the connection waits for a response."""
        while not any(connection.in_flight for connection in listener._connections):
            await asyncio.sleep(0)

    try:
        async with running_node(**SETTINGS) as node:
            listener = node.node.listener
            assert listener is not None
            for _ in range(10):
                client = await node.connect()
                await shake(client, "PLAIN")
                await client.send(SaslAuthenticateRequest(auth_bytes=b"\0alice\0wrong"), 2)
                await is_taken(listener)
                client.close()
                while listener.connections:
                    await asyncio.sleep(0)
            while len(begun) < CHECKS_AT_A_TIME:
                await asyncio.sleep(0)
            await asyncio.to_thread(int)  # the thread pool has room for others
            assert len(begun) == CHECKS_AT_A_TIME
            ends.set()
            late = await node.connect()
            answer = await log_in(late, "PLAIN", password="wrong")
            assert answer.error_code == ErrorCode.SASL_AUTHENTICATION_FAILED
            assert len(begun) == CHECKS_AT_A_TIME + 1
    finally:
        ends.set()


async def test_unauthenticated_connections_give_way_to_authenticated_ones() -> None:
    """Authenticated clients and brokers keep theirs; the connection that has waited longest is
    closed."""
    async with running_node(**SETTINGS, max_connections=4) as node:
        listener = node.node.listener
        assert listener is not None
        user = await node.connect()
        assert (await log_in(user, "PLAIN")).error_code == 0
        silent = [await node.connect() for _ in range(8)]
        for client in silent[:5]:
            assert await client.is_closed()
        assert listener.connections == 4
        broker = await node.connect()
        assert node.node.broker is not None
        own = BrokerCredentials.of(node.node.broker.image)
        assert own is not None
        assert (await log_in(broker, BROKER_MECHANISM, own.user, own.password)).error_code == 0
        assert await silent[5].is_closed()
        others = [await node.connect() for _ in range(2)]
        for client in others:
            assert (await log_in(client, "SCRAM-SHA-256")).error_code == 0
        assert await silent[7].is_closed()
        # All connections are authenticated: now the new one is closed.
        assert await (await node.connect()).is_closed()
        assert listener.counters.refused == 1
        for client in (user, broker, *others):
            assert await is_served(client)
        user.close()
        while listener.connections == 4:
            await asyncio.sleep(0)
        assert (await log_in(await node.connect(), "PLAIN")).error_code == 0
        assert listener.counters.accepted - listener.counters.closed == listener.connections == 4
