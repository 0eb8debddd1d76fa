"""TLS between a transport and a protocol, and a network that encrypts all its connections.

Event loops support TLS themselves, but keep encrypted data in internal buffers of unknown size.
Here, data is encrypted when it is written. So write buffer limits, and waiting until the last byte
is sent, work as without TLS.
"""

from __future__ import annotations

import asyncio
import errno
import ssl
from collections.abc import Callable, Container, Iterable
from contextlib import suppress
from typing import Any, TypeVar, cast

from pegel.runtime.networks.network import Listener, Network
from pegel.runtime.scheduling.time_slice import time_slice_of
from pegel.runtime.tls.handshakes import Cause, HandshakeError, explain

P = TypeVar("P", bound=asyncio.BaseProtocol)
Buffer = bytes | bytearray | memoryview

# TLS connections start with a handshake record or an alert.
_TLS_STARTS = (0x16, 0x15)
_RECORD_BYTES = 16 * 1024  # maximum plain text per record
# Smaller pieces are combined into one record with their neighbours, as each record costs several
# calls.
_OWN_RECORD_BYTES = 8 * 1024
# The most that is passed to or taken from OpenSSL at once: its buffers never shrink, and each
# connection has its own. Also, such a portion stays in the processor's cache, and the peer can
# start on the first one early.
_PORTION_BYTES = 32 * 1024
# Nodes offer this application protocol (RFC 7301), so that their handshakes need not wait behind
# those of clients. The offer is not encrypted, and no server selects it. It proves nothing.
NODE_PROTOCOL = "pegel-node"
# Seconds that a client has to complete its side of the handshake.
HANDSHAKE_TIMEOUT = 10.0
# Concurrent handshakes per listener; beyond that, the oldest is dropped for a new one.
MAX_HANDSHAKES = 1_000
# Handshakes in a row that a host may abandon before it is reported, and hosts that are remembered.
HARMLESS_HANG_UPS = 2
MAX_HANG_UP_HOSTS = 1_000

_NOTHING = memoryview(b"")

OnSettled = Callable[["EncryptedTransport", HandshakeError | None], None]


class EncryptedTransport(asyncio.Protocol, asyncio.Transport):
    """The protocol of the lower transport, and the transport of the upper protocol.

    The upper protocol learns of the connection when the handshake is complete. Just before that,
    ``on_settled`` is called; if the handshake fails, with the error.
    """

    def __init__(
        self,
        context: ssl.SSLContext,
        protocol: asyncio.BaseProtocol,
        on_settled: OnSettled,
        server_name: str | None = None,
    ) -> None:
        """``server_name``: the host name expected of the peer; ``None`` if the peer is the client.

        Raises:
            ValueError: ``server_name`` is not a valid server name.
        """
        super().__init__()
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._tls = context.wrap_bio(
            self._incoming,
            self._outgoing,
            server_side=server_name is None,
            server_hostname=server_name,
        )
        self._on_settled = on_settled
        self._loop: asyncio.AbstractEventLoop  # set by ``connection_made``
        self._below: asyncio.Transport | None = None
        self._arrived = _NOTHING  # received, but not passed to OpenSSL yet
        self.peer = "?"
        self.has_spoken = False  # the peer has sent something
        self._claims_to_be_node = False
        self._is_hello_due = server_name is None  # this server has yet to answer the client's hello
        self._is_queued = False  # that answer waits for its turn
        self._was_queued = False  # at any time since ``excuse_delay``
        self._shaking = True
        self._closing = False
        self._paused = False  # the upper protocol has paused reading
        self._below_paused = False
        self._ended = False  # the peer has closed its side
        self._error: Exception | None = None
        self._queue_key = id(type(protocol))  # Each kind of listener has its own queue.
        self.set_protocol(protocol)

    # -- the protocol of the lower transport

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._below = cast(asyncio.Transport, transport)
        peer = transport.get_extra_info("peername")
        self.peer = f"{peer[0]}:{peer[1]}" if isinstance(peer, tuple) else str(peer)
        self._loop = asyncio.get_running_loop()
        if self._closing:  # expired before the loop reported the connection
            self._below.abort()
            return
        self._shake()

    def data_received(self, data: bytes) -> None:
        if self._closing:
            return
        if not self.has_spoken:
            self.has_spoken = True
            if data[0] not in _TLS_STARTS:
                self._give_up(HandshakeError(Cause.NOT_ENCRYPTED))
                return
        self._arrived = memoryview(b"".join((self._arrived, data)) if self._arrived else data)
        self._feed()
        if self._is_hello_due:
            self._on_hello(data)
        elif self._shaking:
            self._shake()
        else:
            self._deliver()

    def eof_received(self) -> bool:
        if not self._shaking and not self._closing:
            self._protocol.eof_received()
        return False  # closes the lower transport

    def connection_lost(self, exc: Exception | None) -> None:
        self._below = None
        self._closing = True
        if self._shaking:
            self._give_up(HandshakeError(Cause.HUNG_UP))
        else:
            self._protocol.connection_lost(self._error or exc)

    def pause_writing(self) -> None:
        if not self._shaking:
            self._protocol.pause_writing()

    def resume_writing(self) -> None:
        if not self._shaking:
            self._protocol.resume_writing()

    # -- the handshake

    def _on_hello(self, data: bytes) -> None:
        """Answer a client's hello, or a part of it, within the loop's ``TimeSlice``.

        The answer takes about a millisecond, so a crowd of clients would delay heartbeats.
        """
        self._claims_to_be_node |= NODE_PROTOCOL.encode() in data
        time_slice = time_slice_of(asyncio.get_running_loop())
        if self._incoming.pending > _PORTION_BYTES:  # no hello is that long, and memory is limited
            self._shake()
        elif self._is_queued:
            return
        elif self._claims_to_be_node or not time_slice.is_over(was_served=False):
            self._shake()
        else:
            self._is_queued = self._was_queued = True
            time_slice.defer(self._on_turn, was_served=False, queue_key=self._queue_key)

    def _on_turn(self) -> None:
        self._is_queued = False
        if self._shaking and not self._closing:  # otherwise the client has given up
            self._shake()

    def _shake(self) -> None:
        try:
            self._tls.do_handshake()
        except ssl.SSLWantReadError:
            if self._outgoing.pending:
                self._is_hello_due = False
            self._flush()
            if self._feed():
                self._shake()
        except ssl.SSLError as error:
            self._flush()  # an alert that tells the peer the reason
            self._give_up(explain(error))
        else:
            self._flush()
            self._shaking = self._is_hello_due = False
            self._on_settled(self, None)
            self._protocol.connection_made(self)
            self._deliver()

    def _give_up(self, error: HandshakeError) -> None:
        """The handshake failed; data already written is still sent."""
        settled, self._on_settled = self._on_settled, _ignore
        self._closing = True
        if self._below is not None:
            self._below.close()
        settled(self, error)

    def relies_on_other_than(self, trusted: Container[bytes]) -> bool:
        """Whether the peer was, or may yet be, verified by a CA outside ``trusted`` (DER)."""
        if self._closing:
            return False
        if self._shaking:
            return self._tls.context.verify_mode is not ssl.CERT_NONE
        if self._tls.getpeercert(binary_form=True) is None:
            return False
        # Python has a public method for this only from 3.13 on. A resumed session has no chain.
        chain = cast(Any, self._tls)._sslobj.get_verified_chain() or ()
        return not any(ssl.PEM_cert_to_DER_cert(one.public_bytes()) in trusted for one in chain)

    def excuse_delay(self) -> bool:
        """Return whether this server has kept the client waiting since the previous call."""
        was_queued, self._was_queued = self._was_queued, self._is_queued
        return was_queued

    def expire(self) -> None:
        """End a handshake that took too long, or whose slot is needed for a new one."""
        if self._shaking:
            self._give_up(HandshakeError(Cause.TOO_SLOW))
            self.abort()

    # -- receiving

    def _deliver(self) -> None:
        """Decrypt received data until the upper protocol pauses reading."""
        try:
            more = True
            while more and not self._paused and not self._closing:
                more = self._hand_over()
            self._flush()  # messages of TLS itself
        except ssl.SSLError as error:
            self._error = explain(error)
            self._flush()
            self._close_below()
            return
        # A protocol that has paused may still hold data, and gets the end once it has resumed.
        if self._ended and not self._closing and not self._paused:
            self._protocol.eof_received()  # its result has no effect: TLS has ended
            self.close()

    def _feed(self) -> bool:
        """Pass the next portion of received data to OpenSSL; False if there is none."""
        arrived = self._arrived
        if not arrived:
            return False
        self._incoming.write(arrived[:_PORTION_BYTES])
        left = len(arrived) > _PORTION_BYTES
        self._arrived = arrived[_PORTION_BYTES:] if left else _NOTHING  # a slice would keep it all
        return True

    def _hand_over(self) -> bool:
        """Pass one read to the upper protocol; False if at most part of a record is left."""
        if self._fills_buffers:
            buffer = self._protocol.get_buffer(-1)
            size, filled = len(buffer), self._fill(buffer)
            if filled:
                self._protocol.buffer_updated(filled)
            return 0 < filled == size
        while True:
            try:
                data = self._tls.read(_RECORD_BYTES)
                break
            except ssl.SSLWantReadError:
                if not self._feed():
                    return False
        self._ended = not data
        if data:
            self._protocol.data_received(data)
        return bool(data)

    def _fill(self, buffer: memoryview) -> int:
        filled, size = 0, len(buffer)
        while filled < size:  # each read returns at most one record
            try:
                read: Any = self._tls.read(size - filled, buffer[filled:])  # how many bytes
            except ssl.SSLWantReadError:
                if self._feed():
                    continue
                break
            if not read:
                self._ended = True
                break
            filled += read
            if not self._incoming.pending and not self._feed():
                break
        return filled

    # -- the transport of the upper protocol

    def get_protocol(self) -> asyncio.BaseProtocol:
        return cast(asyncio.BaseProtocol, self._protocol)

    def set_protocol(self, protocol: asyncio.BaseProtocol) -> None:
        self._protocol: Any = protocol
        self._fills_buffers = isinstance(protocol, asyncio.BufferedProtocol)

    def get_extra_info(self, name: str, default: Any = None) -> Any:
        """As the lower transport, plus ``ssl_object`` and ``claims_to_be_node``."""
        if name == "claims_to_be_node":
            return self._claims_to_be_node
        if name == "ssl_object":
            return self._tls
        return default if self._below is None else self._below.get_extra_info(name, default)

    def is_closing(self) -> bool:
        return self._closing

    def is_reading(self) -> bool:
        return not self._paused and not self._closing

    def pause_reading(self) -> None:
        self._paused = True
        if self._below is not None and not self._below_paused:
            self._below_paused = True
            self._below.pause_reading()

    def resume_reading(self) -> None:
        if self._paused:
            self._paused = False
            # Not called directly: the caller may be in the middle of something.
            self._loop.call_soon(self._go_on)

    def _go_on(self) -> None:
        """Resume reading, starting with the data received before the pause."""
        self._deliver()
        if self._below_paused and not self._paused and not self._closing:
            assert self._below is not None
            self._below_paused = False
            self._below.resume_reading()

    def get_write_buffer_size(self) -> int:
        """Bytes waiting to be sent: encrypted, so slightly more than was written."""
        return 0 if self._below is None else self._below.get_write_buffer_size()

    def get_write_buffer_limits(self) -> tuple[int, int]:
        return (0, 0) if self._below is None else self._below.get_write_buffer_limits()

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None:
        if self._below is not None:
            self._below.set_write_buffer_limits(high, low)

    def write(self, data: Buffer) -> None:
        if not self._closing:
            self._encrypt(data)
            self._flush()

    def writelines(self, list_of_data: Iterable[Buffer]) -> None:
        if self._closing:
            return
        small: list[Buffer] = []
        for piece in list_of_data:
            if len(piece) < _OWN_RECORD_BYTES:
                small.append(piece)
                continue
            self._encrypt(b"".join(small))
            small.clear()
            self._encrypt(piece)
        self._encrypt(small[0] if len(small) == 1 else b"".join(small))
        self._flush()

    def _encrypt(self, data: Buffer) -> None:
        size = len(data)
        written = self._tls.write(data) if 0 < size <= _PORTION_BYTES else 0
        if written == size:
            return
        rest = memoryview(data)
        while written < size:
            written += self._tls.write(rest[written : written + _PORTION_BYTES])
            if written < size:
                self._flush()

    def _flush(self) -> None:
        if self._below is not None and self._outgoing.pending:
            self._below.write(self._outgoing.read())

    def can_write_eof(self) -> bool:
        return False

    def close(self) -> None:
        """Send what has been written and a close notification; then close."""
        if not self._closing:
            with suppress(ssl.SSLError):  # it expects the peer's answer; we do not wait
                self._tls.unwrap()
            self._flush()
            self._close_below()

    def _close_below(self) -> None:
        self._closing = True
        if self._below is not None:
            self._below.close()

    def abort(self) -> None:
        self._closing = True
        if self._below is not None:
            self._below.abort()


def _ignore(_: EncryptedTransport, __: HandshakeError | None) -> None:
    """Do nothing, because the result has been reported already."""


class EncryptedNetwork:
    """Adds TLS to all connections of ``network``.

    The contexts are requested for each connection, so they can change at any time.
    """

    def __init__(
        self,
        network: Network,
        *,
        to_connect: Callable[[], ssl.SSLContext] | None = None,
        to_accept: Callable[[], ssl.SSLContext] | None = None,
        on_refused: Callable[[str, HandshakeError], None] | None = None,
        on_opened: Callable[[EncryptedTransport], None] = lambda _transport: None,
    ) -> None:
        """``on_refused`` gets the address of each client whose handshake failed, and why.

        ``on_opened`` gets each connection, in either direction, before its handshake.
        """
        self._on_opened = on_opened
        self.below = network
        self._to_connect, self._to_accept = to_connect, to_accept
        self._on_refused = on_refused

    async def listen(
        self, factory: Callable[[], asyncio.BaseProtocol], host: str, port: int
    ) -> Listener:
        """As ``Network.listen``; closes connections whose handshake takes too long."""
        assert self._to_accept is not None
        accepting = _Accepting(factory, self._to_accept, self._on_refused, self._on_opened)
        return await self.below.listen(accepting.new_transport, host, port)

    async def listen_to_both(
        self, factory: Callable[[], asyncio.BaseProtocol], host: str, port: int
    ) -> Listener:
        """As ``listen``, but accepts unencrypted connections as well."""
        assert self._to_accept is not None
        accepting = _Accepting(factory, self._to_accept, self._on_refused, self._on_opened)
        return await self.below.listen(accepting.new_undecided, host, port)

    async def connect(
        self, factory: Callable[[], P], host: str, port: int
    ) -> tuple[asyncio.Transport, P]:
        """As ``Network.connect``; returns after the handshake, which has verified ``host``.

        Raises:
            HandshakeError: the peer is not who it should be, or rejects the connection.
        """
        assert self._to_connect is not None
        settled: asyncio.Future[HandshakeError | None] = asyncio.get_running_loop().create_future()

        def on_settled(_: EncryptedTransport, error: HandshakeError | None) -> None:
            if not settled.done():
                settled.set_result(error)

        def on_reached() -> EncryptedTransport:
            transport.set_protocol(factory())
            self._on_opened(transport)
            return transport

        try:
            transport = EncryptedTransport(self._to_connect(), asyncio.Protocol(), on_settled, host)
        except ValueError as error:
            raise OSError(errno.EINVAL, f"not a server name: {host!r:.80}: {error}") from None
        try:
            await self.below.connect(on_reached, host, port)
            refused = await settled
        except BaseException:
            transport.abort()
            raise
        if refused is not None:
            raise refused
        return transport, cast(P, transport.get_protocol())


class OptionallyEncryptedNetwork(EncryptedNetwork):
    """An ``EncryptedNetwork`` whose listeners accept unencrypted connections as well."""

    listen = EncryptedNetwork.listen_to_both


def unencrypted(network: Network) -> Network:
    """The same network without TLS, to check only whether something is listening."""
    return network.below if isinstance(network, EncryptedNetwork) else network


async def shown_certificate(network: Network, host: str, port: int) -> bytes:
    """The server's own certificate, of its ``shown_chain``."""
    return (await shown_chain(network, host, port))[0]


async def shown_chain(network: Network, host: str, port: int) -> list[bytes]:
    """The certificates that a server presents, in DER, without verifying them or sending data.

    Raises:
        HandshakeError: the server does not use TLS, or requires a client certificate first.
        OSError: nothing is listening there.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    transport, _ = await EncryptedNetwork(network, to_connect=lambda: context).connect(
        asyncio.Protocol, host, port
    )
    # Python has a public method for this only from 3.13 on.
    chain = transport.get_extra_info("ssl_object")._sslobj.get_unverified_chain()
    transport.close()
    return [ssl.PEM_cert_to_DER_cert(one.public_bytes()) for one in chain]


async def speaks_tls(network: Network, host: str, port: int) -> bool:
    """Whether a peer that closed an unencrypted connection expects TLS."""
    if isinstance(network, EncryptedNetwork):
        return False
    try:
        await shown_certificate(network, host, port)
    except HandshakeError as error:
        return error.cause not in {Cause.NOT_ENCRYPTED, Cause.HUNG_UP}
    except OSError:
        return False
    return True


class _Accepting:
    """The handshakes of one listener that are in progress."""

    def __init__(
        self,
        factory: Callable[[], asyncio.BaseProtocol],
        new_context: Callable[[], ssl.SSLContext],
        on_refused: Callable[[str, HandshakeError], None] | None,
        on_opened: Callable[[EncryptedTransport], None],
    ) -> None:
        self._on_opened = on_opened
        self._factory, self._new_context, self._on_refused = factory, new_context, on_refused
        # The handshakes in progress with their timers, oldest first.
        self._under_way: dict[EncryptedTransport, asyncio.TimerHandle] = {}
        self._undecided: dict[_Undecided, None] = {}
        # Abandoned handshakes of each host since its last complete one, least recent first.
        self._hang_ups: dict[str, int] = {}

    def new_transport(self) -> EncryptedTransport:
        if len(self._under_way) >= MAX_HANDSHAKES:
            next(iter(self._under_way)).expire()
        transport = EncryptedTransport(self._new_context(), self._factory(), self._on_settled)
        self._set_timer(transport)
        self._on_opened(transport)
        return transport

    def _set_timer(self, transport: EncryptedTransport) -> None:
        loop = asyncio.get_running_loop()
        self._under_way[transport] = loop.call_later(HANDSHAKE_TIMEOUT, self._on_timer, transport)

    def _on_timer(self, transport: EncryptedTransport) -> None:
        if transport.excuse_delay():
            self._set_timer(transport)
        else:
            transport.expire()

    def _on_settled(self, transport: EncryptedTransport, error: HandshakeError | None) -> None:
        self._under_way.pop(transport).cancel()
        host = transport.peer.rpartition(":")[0]
        if error is None:
            self._hang_ups.pop(host, None)
            return
        if error.cause is Cause.HUNG_UP:
            # A client that connects and leaves without sending anything only checked the port.
            if not transport.has_spoken:
                return
            # librdkafka drops the connections that it no longer needs, even during a handshake.
            # asyncio does the same if it distrusts the certificate, but then it never succeeds.
            if self._count_hang_up(host) <= HARMLESS_HANG_UPS:
                return
        if self._on_refused is not None:
            self._on_refused(transport.peer, error)

    def _count_hang_up(self, host: str) -> int:
        """Return how many handshakes in a row this host has now abandoned."""
        count = self._hang_ups[host] = self._hang_ups.pop(host, 0) + 1
        if len(self._hang_ups) > MAX_HANG_UP_HOSTS:
            del self._hang_ups[next(iter(self._hang_ups))]
        return count

    def new_undecided(self) -> _Undecided:
        """For a client that may or may not use TLS."""
        if len(self._undecided) >= MAX_HANDSHAKES:
            next(iter(self._undecided)).abort()
        undecided = _Undecided(self)
        self._undecided[undecided] = None
        return undecided

    def forget(self, undecided: _Undecided) -> None:
        self._undecided.pop(undecided, None)

    def decide(self, undecided: _Undecided, first_byte: int) -> asyncio.BaseProtocol:
        """The protocol for the rest of the connection."""
        self.forget(undecided)
        return self.new_transport() if first_byte in _TLS_STARTS else self._factory()


class _Undecided(asyncio.Protocol):
    """A connection whose first byte will show whether it is encrypted."""

    def __init__(self, accepting: _Accepting) -> None:
        self._accepting = accepting
        self._transport: asyncio.Transport | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)

    def data_received(self, data: bytes) -> None:
        transport = self._transport
        assert transport is not None
        protocol = self._accepting.decide(self, data[0])
        transport.pause_reading()  # loops determine how a protocol reads only when reading starts
        transport.set_protocol(protocol)
        transport.resume_reading()
        protocol.connection_made(transport)
        if isinstance(protocol, asyncio.BufferedProtocol):
            rest = memoryview(data)
            while rest:
                buffer = cast(memoryview, protocol.get_buffer(len(rest)))
                size = min(len(buffer), len(rest))
                buffer[:size] = rest[:size]
                protocol.buffer_updated(size)
                rest = rest[size:]
        else:
            cast(asyncio.Protocol, protocol).data_received(data)

    def connection_lost(self, exc: Exception | None) -> None:
        self._accepting.forget(self)

    def abort(self) -> None:
        self._accepting.forget(self)
        if self._transport is not None:
            self._transport.abort()
