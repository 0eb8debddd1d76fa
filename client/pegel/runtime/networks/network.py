"""The network interface: listen and connect, using asyncio's transports and protocols."""

from __future__ import annotations

import asyncio
import errno
import ipaddress
import logging
import os
import socket
import struct
import sys
from collections.abc import Callable, Sequence
from contextlib import ExitStack, suppress
from typing import Protocol, TypeVar
from weakref import WeakValueDictionary

from pegel.runtime.networks.free_ports import HOST
from pegel.runtime.networks.happy_eyeballs import Address, first_to_connect, in_turn
from pegel.runtime.networks.name_lookup import look_up, look_up_blocking
from pegel.text.parsing.addresses import is_everywhere, is_loopback, write_address

_log = logging.getLogger("pegel.network")

P = TypeVar("P", bound=asyncio.BaseProtocol)

# A host that loses power does not close its connections, and a peer that only waits for a response
# would never notice, not even when the host is back. So the kernel sends keepalives after this many
# seconds of silence, and repeats them. A host that has restarted resets the connection.
KEEPALIVE_IDLE, KEEPALIVE_INTERVAL, KEEPALIVE_PROBES = 15, 5, 3
_TCP_OPTIONS = {
    "TCP_NODELAY": 1,
    "TCP_KEEPIDLE": KEEPALIVE_IDLE,
    "TCP_KEEPALIVE": KEEPALIVE_IDLE,  # its name on macOS
    "TCP_KEEPINTVL": KEEPALIVE_INTERVAL,
    "TCP_KEEPCNT": KEEPALIVE_PROBES,
}

# This many retransmissions in a row take 1.4 s on a fast network. The pause doubles after each.
_RETRANSMISSIONS = 3
_RETRANSMITS_AT = 2  # the byte of ``tcpi_retransmits`` in Linux's ``struct tcp_info``
# If asked for less than an int, QEMU's user mode fills one byte and leaves the others undefined.
_INFO_BYTES = 4


def can_tell_losses(transport: asyncio.BaseTransport) -> bool:
    """Whether ``is_unheard`` can be asked about this connection."""
    return sys.platform == "linux" and transport.get_extra_info("socket") is not None


def is_unheard(transport: asyncio.BaseTransport) -> bool:
    """Whether data is sent again and again without reaching the peer's host.

    The host of a peer that is slow, hangs, or does not read, still acknowledges what it gets.
    """
    connected = transport.get_extra_info("socket")
    try:
        info: bytes = connected.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _INFO_BYTES)
    except OSError:  # sandboxes may not provide it
        return False
    return info[_RETRANSMITS_AT] >= _RETRANSMISSIONS


def unacknowledged_bytes(transport: asyncio.WriteTransport) -> int:
    """Bytes written that the peer's host has not acknowledged, as far as the system tells."""
    waiting = transport.get_write_buffer_size()
    if sys.platform == "linux" and (connected := transport.get_extra_info("socket")) is not None:
        import fcntl
        import termios

        # Sandboxes may not provide SIOCOUTQ, see tcp(7). A closed socket raises ValueError.
        with suppress(OSError, ValueError):
            answer = fcntl.ioctl(connected.fileno(), termios.TIOCOUTQ, bytes(4))
            waiting += int.from_bytes(answer, sys.byteorder)
    return waiting


# The classes of uvloop and of asyncio, neither of which exports them.
_PLAIN_TRANSPORTS = "TCPTransport", "_SelectorSocketTransport"


class Descriptor(Protocol):
    """An open socket, for system calls that take its number."""

    def fileno(self) -> int: ...

    def close(self) -> None: ...


def duplicate_socket(transport: asyncio.BaseTransport) -> Descriptor | None:
    """Return a copy of the socket, to which a thread may write while the transport does not.

    Returns None unless the transport is the event loop's own, because any other may encrypt or
    delay its data. Also returns None if no descriptor is free.
    """
    connected = transport.get_extra_info("socket")
    if connected is None or type(transport).__name__ not in _PLAIN_TRANSPORTS:
        return None
    try:
        duplicate: Descriptor = connected.dup()
    except OSError:
        return None
    return duplicate


def discard_unsent(transport: asyncio.BaseTransport) -> None:
    """Make the kernel discard unsent data when the connection is closed.

    Otherwise it is resent for minutes, and may arrive after data sent on a newer connection.
    """
    connected = transport.get_extra_info("socket")
    if connected is not None:
        _set_option(connected, socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))


def _set_option(sock: socket.socket, level: int, option: int, value: int | bytes) -> None:
    """Set a socket option, tolerating a connection that the peer has reset.

    macOS refuses options after a reset (setsockopt(2), EINVAL). The options no longer matter then,
    and the next read reports the reset.
    """
    try:
        sock.setsockopt(level, option, value)
    except OSError as error:
        if error.errno != errno.EINVAL or sys.platform == "linux":
            raise


class Listener(Protocol):
    """A bound, accepting socket."""

    @property
    def address(self) -> tuple[str, int]:
        """Host and port actually bound (the port is never 0)."""
        ...

    def close(self) -> None:
        """Stop accepting at once. Existing connections stay open."""
        ...


class Network(Protocol):
    """Opens listeners and connections."""

    async def listen(
        self, factory: Callable[[], asyncio.BaseProtocol], host: str, port: int
    ) -> Listener:
        """Accept connections on ``host:port`` (0 picks a free port).

        As in Kafka, both ``0.0.0.0`` and ``::`` mean all addresses of both families.

        Raises:
            OSError: the address is in use or cannot be bound.
        """
        ...

    async def connect(
        self, factory: Callable[[], P], host: str, port: int
    ) -> tuple[asyncio.Transport, P]:
        """Open one connection. The caller sets the time-out (``time_limit``).

        ``factory`` is called once the host has accepted the connection.

        Raises:
            ConnectionRefusedError: nothing listens at the addresses to which ``host`` resolves.
            OSError: any other failure.
        """
        ...


# Seconds before a failed ``accept`` is retried; meanwhile, connections wait in the kernel's queue.
ACCEPT_RETRY = 0.1
# Seconds between warnings while no connections can be accepted.
COMPLAINT_INTERVAL = 60.0
_BACKLOG = 1024
ACCEPTED_PER_TURN = 16


class _RealListener:
    """Accepts connections itself, as uvloop's servers close permanently when ``accept`` fails.

    If a process ran out of file descriptors for a moment, it would never accept a connection again.
    """

    def __init__(
        self, factory: Callable[[], asyncio.BaseProtocol], sockets: Sequence[socket.socket]
    ) -> None:
        self._factory = factory
        self._sockets = list(sockets)
        self._loop = asyncio.get_running_loop()
        self._opening: set[asyncio.Task[None]] = set()
        self._complained_at = -COMPLAINT_INTERVAL
        name = self._sockets[0].getsockname()
        self._address = (str(name[0]), int(name[1]))
        for listening in self._sockets:
            self._loop.add_reader(listening, self._accept, listening)

    @property
    def address(self) -> tuple[str, int]:
        return self._address

    def close(self) -> None:
        for family in {listening.family for listening in self._sockets}:
            self.close_family(family)

    def close_family(self, family: int) -> None:
        for listening in [each for each in self._sockets if each.family == family]:
            self._sockets.remove(listening)
            self._loop.remove_reader(listening)
            listening.close()

    def _accept(self, listening: socket.socket) -> None:
        """Accept a few connections per event loop iteration.

        Requests of earlier connections are read in between, so that many new connections do not
        make them look silent, and rejected ones are closed before more are accepted. One at a time
        is too few: on a busy loop, a client behind hundreds of others would wait for seconds.
        """
        for _ in range(ACCEPTED_PER_TURN):
            try:
                accepted, _peer = listening.accept()
            except (BlockingIOError, InterruptedError, ConnectionAbortedError):
                return
            except OSError as error:
                self._pause_accepting(listening, error)
                return
            accepted.setblocking(False)
            task = self._loop.create_task(self._open(accepted))
            self._opening.add(task)
            task.add_done_callback(self._opening.discard)

    async def _open(self, accepted: socket.socket) -> None:
        try:
            if sys.platform != "linux":  # on macOS, it does not inherit KEEPALIVE_IDLE
                _set_options(accepted)
            await self._loop.connect_accepted_socket(self._factory, accepted)
        except OSError as error:  # the client has already disconnected
            _log.debug("a connection was not opened: %s", error)
            accepted.close()

    def _pause_accepting(self, listening: socket.socket, error: OSError) -> None:
        """Retry soon: other connections or processes will free what is missing."""
        self._loop.remove_reader(listening)
        self._loop.call_later(ACCEPT_RETRY, self._resume, listening)
        now = self._loop.time()
        if now - self._complained_at >= COMPLAINT_INTERVAL:
            self._complained_at = now
            where = write_address(*self._address)
            _log.warning("%s cannot accept connections for now: %s", where, error)

    def _resume(self, listening: socket.socket) -> None:
        if listening in self._sockets:
            self._loop.add_reader(listening, self._accept, listening)


def accept_at(
    factory: Callable[[], asyncio.BaseProtocol], sockets: Sequence[socket.socket]
) -> Listener:
    """Accept connections on sockets that are already listening."""
    for listening in sockets:
        listening.setblocking(False)
    return _RealListener(factory, sockets)


class RealNetwork:
    """TCP on the running event loop."""

    async def listen(
        self, factory: Callable[[], asyncio.BaseProtocol], host: str, port: int
    ) -> Listener:
        found = await look_up(host, port, socket.AI_PASSIVE)
        named = list(dict.fromkeys(Address(family, place) for family, _, _, _, place in found))
        for address in named:
            if borrower := _borrowed.pop((address.family, port), None):
                borrower.close_family(address.family)
        other = _other_family(host, named[0].family, port)
        sockets = _listen_on_one_port(named, other, port)
        listener = _RealListener(factory, sockets)
        if other and len(sockets) > 1:
            _borrowed[other[0].family, listener.address[1]] = listener
        return listener

    async def connect(
        self, factory: Callable[[], P], host: str, port: int
    ) -> tuple[asyncio.Transport, P]:
        loop = asyncio.get_running_loop()
        try:
            addresses = await resolve(host, port)
            if addresses:  # a host name; uvloop would only wait for the first address
                transport, protocol = await loop.create_connection(
                    factory, sock=await first_to_connect(addresses, _connect)
                )
            else:
                transport, protocol = await loop.create_connection(factory, host, port)
        except (ValueError, OverflowError) as error:
            # An invalid host name or port; these can come from peers.
            raise OSError(errno.EINVAL, f"not an address: {host!r:.80}:{port}: {error}") from None
        sock = transport.get_extra_info("socket")
        if sock is not None:
            _set_options(sock)
        return transport, protocol


async def resolve(host: str, port: int) -> list[Address]:
    """The addresses of a host name, in the order to try them; empty if it is an IP address."""
    try:
        ipaddress.ip_address(host)
    except ValueError:
        found = await look_up(host, port)
        return in_turn([Address(family, place) for family, _, _, _, place in found])
    return []


async def _connect(address: Address) -> socket.socket:
    """Connect a socket. Raises OSError.

    uvloop's ``sock_connect`` starts libuv's threads, and aborts the process if it cannot.
    """
    sock = socket.socket(address.family, socket.SOCK_STREAM)
    try:
        sock.setblocking(False)
        if (error := sock.connect_ex(address.place)) == errno.EINPROGRESS:
            await _until_writable(sock)
            error = sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        if error:
            raise OSError(error, os.strerror(error))
    except BaseException:
        sock.close()
        raise
    return sock


async def _until_writable(sock: socket.socket) -> None:
    loop, is_writable = asyncio.get_running_loop(), asyncio.Event()
    loop.add_writer(sock.fileno(), is_writable.set)
    try:
        await is_writable.wait()
    finally:
        loop.remove_writer(sock.fileno())


_ABSENT = (errno.EADDRNOTAVAIL, errno.EAFNOSUPPORT, errno.EPROTONOSUPPORT)
# Attempts to find a port for port 0: a port that is free in one family may be taken in the other.
_PORT_ATTEMPTS = 10
# Listeners that also bound the other address family, by that family and port. Such a
# listener gives the family up to a listener that names it explicitly, because Kafka allows one
# listener for each family on a port (KIP-797).
_borrowed: WeakValueDictionary[tuple[int, int], _RealListener] = WeakValueDictionary()


def is_this_host(host: str) -> bool:
    """Whether ``host`` resolves to this machine. Blocks during the look-up, and sends nothing."""
    try:
        found = look_up_blocking(host)
    except (OSError, UnicodeError):  # in Kubernetes, a pod's own name may not be known yet
        return host.partition(".")[0] == socket.gethostname().partition(".")[0]
    for family, kind, protocol, _, address in found:
        with suppress(OSError), socket.socket(family, kind, protocol) as probe:
            probe.bind(address)
            return True
    return False


def listen_on_loopback(port: int) -> list[socket.socket]:
    """Listen at 127.0.0.1 and, if this host has it, at ::1; port 0 picks a free one.

    The sockets do not block, and that of 127.0.0.1 is the first. Raises OSError.
    """
    named = Address(socket.AF_INET, (HOST, port))
    return _listen_on_one_port([named], _other_family(HOST, named.family, port), port)


def name_of_peer(peer: object, listening_host: str) -> str:
    """A transport's ``peername`` as host:port, which no other connection of the listener has.

    All clients of a listener for 127.0.0.1 have that address, also those that came through ::1.
    Otherwise, ACLs and limits for the address would depend on how "localhost" resolves.
    """
    if not isinstance(peer, tuple):
        return "?"
    if listening_host == HOST and peer[0] == "::1":
        return f"{HOST}:{peer[1]}/ipv6"
    return f"{peer[0]}:{peer[1]}"


def _other_family(host: str, family: int, port: int) -> list[Address]:
    """The address of the other family at which a listener for ``host`` answers too, if any."""
    if host == HOST:  # Clients of "localhost" may choose either address.
        return [Address(socket.AF_INET6, ("::1", port))]
    if not is_everywhere(host):
        return []
    if family == socket.AF_INET:
        return [Address(socket.AF_INET6, ("::", port))]
    return [Address(socket.AF_INET, ("0.0.0.0", port))]


def _listen_on_one_port(
    named: Sequence[Address], other: Sequence[Address], port: int
) -> list[socket.socket]:
    """Listen on those of the addresses that this host has. Raises OSError."""
    for _ in range(0 if port else _PORT_ATTEMPTS):
        try:
            return _listen_on_all([*named, *other], port, optional=other, may_be_in_use=False)
        except OSError as error:
            if error.errno != errno.EADDRINUSE:
                raise
    return _listen_on_all([*named, *other], port, optional=other, may_be_in_use=True)


def _listen_on_all(
    addresses: Sequence[Address], port: int, *, optional: Sequence[Address], may_be_in_use: bool
) -> list[socket.socket]:
    """Listen on all addresses.

    An ``optional`` address is skipped if it is forbidden, or with ``may_be_in_use`` if it is taken.
    """
    sockets: list[socket.socket] = []
    errors: list[OSError] = []
    with ExitStack() as on_failure:
        for address in addresses:
            host, _, *scope = address.place
            try:
                listening = _listen(address.family, (host, port, *scope))
            except OSError as error:
                if error.errno == errno.EADDRINUSE and address in optional and may_be_in_use:
                    _log.warning(
                        "not listening on %s: it is in use", write_address(str(host), port)
                    )
                elif isinstance(error, PermissionError) and address in optional:
                    _log.debug("not listening on %s: %s", host, error.strerror)  # a sandbox
                elif error.errno not in _ABSENT:  # "localhost" is also ::1 on hosts without IPv6
                    raise
                errors.append(error)
            else:
                sockets.append(on_failure.enter_context(listening))
                port = listening.getsockname()[1]
        if not sockets:
            raise errors[0]
        on_failure.pop_all()
    return sockets


def _listen(family: int, address: tuple[object, ...]) -> socket.socket:
    listening = socket.socket(family, socket.SOCK_STREAM, socket.IPPROTO_TCP)
    try:
        listening.setblocking(False)
        listening.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        if family == socket.AF_INET6:  # or IPv4 clients would appear as ::ffff:a.b.c.d
            listening.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        listening.bind(address)
        _set_options(listening)  # on Linux, accepted connections inherit them
        if is_loopback(str(address[0])):
            _send_without_pacing(listening)
        listening.listen(_BACKLOG)
    except BaseException:
        listening.close()
        raise
    return listening


def _send_without_pacing(listening: socket.socket) -> None:
    """Choose Reno, the congestion control that Linux lets any program use.

    If the system's default is BBR, timers would space out the packets. Over loopback they protect
    no network, and cost about a tenth of a busy broker's processor time.
    """
    if sys.platform == "linux":
        with suppress(OSError):  # Sandboxes may not provide the option.
            listening.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, b"reno")


def _set_options(sock: socket.socket) -> None:
    """Send small responses at once, and detect half-open connections."""
    if sock.family not in (socket.AF_INET, socket.AF_INET6):
        return
    _set_option(sock, socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for name, value in _TCP_OPTIONS.items():
        option = getattr(socket, name, None)
        if option is not None:
            _set_option(sock, socket.IPPROTO_TCP, option, value)
