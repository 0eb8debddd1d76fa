"""TLS as a network that wraps another one: data, rejected connections, and buffer sizes."""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace

import pytest
import uvloop

from dev.support.certificates import (
    ALICE,
    AUTHORITY,
    ELSEWHERE,
    EXPIRED,
    LOCKED,
    NODE,
    OTHER_AUTHORITY,
    STRANGER,
)
from pegel.protocol.framing import FrameProtocol
from pegel.runtime.networks.network import RealNetwork
from pegel.runtime.tls import encryption
from pegel.runtime.tls.certificates import PemError, present, trust
from pegel.runtime.tls.encryption import EncryptedNetwork, EncryptedTransport
from pegel.runtime.tls.handshakes import Cause, HandshakeError
from pegel.security.tls import connecting_context

LOOPS = [asyncio.new_event_loop, uvloop.new_event_loop]


def _accepting(certificate: str = NODE, *, clients: str | None = None) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    text = Path(certificate).read_text()
    present(context, text, text)
    if clients is not None:
        trust(context, Path(clients).read_text())
        context.verify_mode = ssl.CERT_REQUIRED
    return context


def _connecting(authority: str = AUTHORITY, certificate: str | None = None) -> ssl.SSLContext:
    context = connecting_context(Path(authority).read_text(), check_names=True)
    if certificate is not None:
        text = Path(certificate).read_text()
        present(context, text, text)
    return context


class _Echo(FrameProtocol):
    def on_frame(self, frame: memoryview) -> None:
        self.write([len(frame).to_bytes(4, "big"), frame])


class _Keeping(FrameProtocol):
    """Records the frames and how the connection ended."""

    def __init__(self) -> None:
        super().__init__()
        self.frames: asyncio.Queue[bytes] = asyncio.Queue()
        self.ended: asyncio.Future[Exception | None] = asyncio.get_running_loop().create_future()

    def on_frame(self, frame: memoryview) -> None:
        self.frames.put_nowait(bytes(frame))

    def on_disconnected(self, exc: Exception | None) -> None:
        self.ended.set_result(exc)


def _frame(content: bytes) -> list[bytes]:
    return [len(content).to_bytes(4, "big"), content]


@pytest.mark.parametrize("new_loop", LOOPS)
async def test_frames_of_any_size_arrive_and_pauses_lose_none(
    new_loop: Callable[[], asyncio.AbstractEventLoop],
) -> None:
    network = EncryptedNetwork(RealNetwork(), to_accept=_accepting, to_connect=_connecting)
    listener = await network.listen(_Echo, "127.0.0.1", 0)
    transport, client = await network.connect(_Keeping, *listener.address)
    sizes = [0, 1, 100, 16_384, 16_385, 70_000, 3_000_000, 5, 8_191, 8_192]
    sent = [bytes([i]) * size for i, size in enumerate(sizes)]
    for content in sent:
        client.write(_frame(content))
    for content in sent:
        assert await client.frames.get() == content
        client.pause_reading()
        await asyncio.sleep(0)
        client.resume_reading()
    assert transport.get_extra_info("ssl_object").version() == "TLSv1.3"
    assert isinstance(transport, EncryptedTransport)
    assert transport._arrived.obj == b"", "what was received is kept by nobody"
    client.close()
    assert await client.ended is None
    listener.close()


async def test_frames_that_arrive_with_the_close_notification_survive_pauses():
    class Pausing(_Keeping):
        def on_frame(self, frame):
            super().on_frame(frame)
            self.pause_reading()
            asyncio.get_running_loop().call_soon(self.resume_reading)

    class Leaving(FrameProtocol):
        def on_frame(self, _request):
            self.write([part for content in sent for part in _frame(content)])
            self.close()

    sent = [b"one", b"two", b"three"]
    network = EncryptedNetwork(RealNetwork(), to_accept=_accepting, to_connect=_connecting)
    listener = await network.listen(Leaving, "127.0.0.1", 0)
    _, reader = await network.connect(Pausing, *listener.address)
    reader.write(_frame(b"begin"))
    assert await reader.ended is None
    assert [reader.frames.get_nowait() for _ in range(reader.frames.qsize())] == sent
    listener.close()


@pytest.mark.parametrize("new_loop", LOOPS)
async def test_a_listener_can_accept_clients_with_and_without_tls(
    new_loop: Callable[[], asyncio.AbstractEventLoop],
) -> None:
    network = EncryptedNetwork(RealNetwork(), to_accept=_accepting, to_connect=_connecting)
    listener = await network.listen_to_both(_Echo, "127.0.0.1", 0)
    for way in (network, RealNetwork(), network):
        _, client = await way.connect(_Keeping, *listener.address)
        sent = [bytes([i]) * size for i, size in enumerate([3, 200_000, 0, 20_000, 1_000_000])]
        for content in sent:
            client.write(_frame(content))
        for content in sent:
            assert await client.frames.get() == content
        client.close()
        assert await client.ended is None
    listener.close()


@pytest.mark.parametrize(
    ("server", "client", "host", "cause"),
    [
        (NODE, OTHER_AUTHORITY, "localhost", Cause.UNKNOWN_AUTHORITY),
        (STRANGER, AUTHORITY, "localhost", Cause.UNKNOWN_AUTHORITY),
        (EXPIRED, AUTHORITY, "localhost", Cause.EXPIRED),
        (ELSEWHERE, AUTHORITY, "localhost", Cause.WRONG_NAME),
        (ELSEWHERE, AUTHORITY, "127.0.0.1", Cause.WRONG_NAME),
    ],
)
@pytest.mark.uvloop
async def test_a_peer_with_a_wrong_certificate_is_rejected_with_a_reason(
    server: str, client: str, host: str, cause: Cause
) -> None:
    heard: asyncio.Future[HandshakeError] = asyncio.get_running_loop().create_future()
    network = EncryptedNetwork(
        RealNetwork(),
        to_accept=lambda: _accepting(server),
        to_connect=lambda: _connecting(client),
        on_refused=lambda _, error: heard.set_result(error),
    )
    listener = await network.listen(_Echo, "127.0.0.1", 0)
    with pytest.raises(HandshakeError) as refused:
        await network.connect(_Keeping, host, listener.address[1])
    assert refused.value.cause is cause
    assert (await heard).cause in {Cause.NOT_TRUSTED, Cause.CERTIFICATE_WANTED}
    listener.close()


@pytest.mark.parametrize(
    ("certificate", "cause"),
    [(None, Cause.CERTIFICATE_WANTED), (STRANGER, Cause.NOT_TRUSTED), (ALICE, None)],
)
@pytest.mark.uvloop
async def test_a_client_learns_what_is_wrong_with_its_certificate(
    certificate: str | None, cause: Cause | None
) -> None:
    network = EncryptedNetwork(
        RealNetwork(),
        to_accept=lambda: _accepting(clients=AUTHORITY),
        to_connect=lambda: _connecting(certificate=certificate),
    )
    listener = await network.listen(_Echo, "127.0.0.1", 0)
    _, client = await network.connect(_Keeping, *listener.address)
    client.write(_frame(b"hello"))
    if cause is None:
        assert await client.frames.get() == b"hello"
        client.close()
    error = await client.ended
    assert (error.cause if isinstance(error, HandshakeError) else None) is cause
    listener.close()


@pytest.mark.uvloop
async def test_plaintext_and_silence_end_a_handshake(monkeypatch: pytest.MonkeyPatch) -> None:
    heard: asyncio.Queue[Cause] = asyncio.Queue()
    network = EncryptedNetwork(
        RealNetwork(),
        to_accept=_accepting,
        to_connect=_connecting,
        on_refused=lambda _, error: heard.put_nowait(error.cause),
    )
    listener = await network.listen(_Echo, "127.0.0.1", 0)
    _, plain = await RealNetwork().connect(_Keeping, *listener.address)
    plain.write(_frame(b"hello"))
    assert await heard.get() is Cause.NOT_ENCRYPTED
    await plain.ended
    _, looking = await RealNetwork().connect(_Keeping, *listener.address)
    looking.close()  # sends nothing, and is not logged
    monkeypatch.setattr(encryption, "HANDSHAKE_TIMEOUT", 0.01)
    _, silent = await RealNetwork().connect(_Keeping, *listener.address)
    assert await heard.get() is Cause.TOO_SLOW
    await silent.ended
    monkeypatch.undo()
    monkeypatch.setattr(encryption, "MAX_HANDSHAKES", 2)
    crowd = [(await RealNetwork().connect(_Keeping, *listener.address))[1] for _ in range(3)]
    await crowd[0].ended
    assert await heard.get() is Cause.TOO_SLOW
    assert not crowd[1].ended.done()
    listener.close()
    for one in crowd:
        one.abort()

    listener = await RealNetwork().listen(_Echo, "127.0.0.1", 0)
    with pytest.raises(HandshakeError) as refused:
        await network.connect(_Keeping, *listener.address)
    assert refused.value.cause is Cause.HUNG_UP
    listener.close()


@pytest.mark.uvloop
async def test_a_handshake_that_times_out_before_its_connection_is_reported_closes_it():
    """Otherwise it has no timer any more, and stays open for as long as the peer likes."""
    aborted = []
    below = SimpleNamespace(get_extra_info=lambda _: None, abort=lambda: aborted.append(True))

    transport = encryption.EncryptedTransport(_accepting(), _Keeping(), lambda *_: None)
    transport.expire()
    transport.connection_made(below)
    assert aborted


@pytest.mark.parametrize("new_loop", LOOPS)
async def test_a_slow_reader_uses_no_more_memory_than_without_tls(
    new_loop: Callable[[], asyncio.AbstractEventLoop],
) -> None:
    """The limits of the write buffer include every byte that the kernel has yet to accept."""
    accepted: asyncio.Future[_Keeping] = asyncio.get_running_loop().create_future()

    class Server(_Keeping):
        def on_connected(self) -> None:
            accepted.set_result(self)

    network = EncryptedNetwork(RealNetwork(), to_accept=_accepting, to_connect=_connecting)
    listener = await network.listen(Server, "127.0.0.1", 0)
    _, client = await network.connect(_Keeping, *listener.address)
    server = await accepted
    assert server.transport is not None
    server.transport.set_write_buffer_limits(high=0)
    assert not server.paused
    client.pause_reading()
    written = 0
    while not server.paused:
        written += server.write(_frame(bytes(100_000)))
        await asyncio.sleep(0)
    assert server.transport.get_write_buffer_size() <= 110_000
    client.resume_reading()
    await server.drain()
    assert not server.transport.get_write_buffer_size()
    while written:
        written -= 4 + len(await client.frames.get())
    server.close()
    assert await client.ended is None
    listener.close()


def test_a_file_without_a_certificate_is_reported() -> None:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    node, alice, locked = (Path(path).read_text() for path in (NODE, ALICE, LOCKED))
    authority = Path(AUTHORITY).read_text()
    for chain, key, password, words in [
        ("", node, "", "no certificate"),
        (authority, authority, "", "no private key"),
        (alice, node, "", "does not belong"),
        (locked, locked, "", "password is missing"),
        (locked, locked, "wrong", "password is wrong"),
        (node, node.replace("MIG", "AAA", 1), "", "cannot be used"),
    ]:
        with pytest.raises(PemError, match=words):
            present(context, chain, key, password)
    present(context, "Schlüssel ü\n" + locked, locked, "secret")
    with pytest.raises(PemError, match="no certificate"):
        trust(context, "")
    with pytest.raises(PemError, match="invalid"):
        trust(context, "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----")


@pytest.mark.parametrize(
    ("hosts", "reported"),
    [("aaaa", "aa"), ("aaAaaAaa", ""), ("aaBa", "a"), ("aba", ""), ("aabca", "")],
    ids=["never succeeds", "also succeeds", "another succeeds", "several hosts", "forgotten"],
)
async def test_only_a_host_that_keeps_abandoning_handshakes_is_reported(
    monkeypatch: pytest.MonkeyPatch, hosts: str, reported: str
) -> None:
    """Each letter is a handshake of that host; a capital one is completed."""
    monkeypatch.setattr(encryption, "MAX_HANG_UP_HOSTS", 2)
    heard: list[str] = []
    accepting = encryption._Accepting(
        _Echo, _accepting, lambda peer, _: heard.append(peer[0]), lambda _: None
    )
    for port, host in enumerate(hosts):
        transport = accepting.new_transport()
        transport.peer = f"{host.lower()}:{port}"
        transport.data_received(b"\x16")
        if host.isupper():
            accepting._on_settled(transport, None)
        else:
            transport.connection_lost(None)
    assert "".join(heard) == reported
