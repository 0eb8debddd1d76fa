"""One end of a simulated connection: an asyncio transport over a pipe to the other end."""

from __future__ import annotations

import asyncio
import errno
import socket
import struct
import zlib
from collections import deque
from random import Random
from typing import Any

from dev.simulation.cluster.kernel import Scheduler, SimLoop

SEND_WINDOW_BYTES = 256 * 1024  # buffered by both kernels before the sender's own buffer fills
HIGH_WATER_BYTES = 64 * 1024
FIN, RESET = "fin", "reset"
RETRANSMIT_FIRST = 0.2  # seconds after which a kernel retransmits unacknowledged data
ANY_PORT = -1


class Paths:
    """The state of the paths between hosts, which decides when data arrives.

    Attributes:
        cuts: (from, to, port) of hosts whose packets are lost, with the number of causes; the port
            is that of the listener, in both directions, or ``ANY_PORT``.
        slow: maximum extra delay in seconds for a (from, to) pair.
        distances: by host, the lasting delay in seconds of its way to and from other hosts.
        discarding: names of the hosts and processes that can make the kernel discard unsent data.
            Elsewhere such data still arrives, as it does from other clients, so that brokers get
            late requests.
    """

    def __init__(self, scheduler: Scheduler, random: Random) -> None:
        self.scheduler = scheduler
        self.random = random
        self.latency = (0.0001, 0.0006)
        self.cuts: dict[tuple[str, str, int], int] = {}
        self.slow: dict[tuple[str, str], float] = {}
        self.distances: dict[str, float] = {}
        self.discarding: set[str] = set()
        self.off: set[str] = set()  # hosts without power; only for lookups, never iterated
        self.connections: dict[int, tuple[SimTransport, SimTransport]] = {}
        self.messages = 0  # writes to all connections

    def delay(self, source: str, target: str) -> float:
        if source == target:
            return 0.00002
        low, high = self.latency
        delay = low + (high - low) * self.random.random()
        if self.distances:
            delay += self.distances.get(source, 0.0) + self.distances.get(target, 0.0)
        extra = self.slow.get((source, target))
        if extra is not None:
            delay += extra * self.random.random()
        return delay

    def is_cut(self, source: str, target: str, port: int) -> bool:
        off, cuts = self.off, self.cuts
        if off and (source in off or target in off):
            return True
        return bool(cuts) and ((source, target, ANY_PORT) in cuts or (source, target, port) in cuts)


class Pipe:
    """Data that one end has sent and the other has not received yet."""

    __slots__ = (
        "_last_at", "_lost_at", "_network", "_port", "_receiver", "segments", "source", "target",
        "unread",
    )  # fmt: skip

    def __init__(self, network: Paths, source: str, receiver: SimTransport, port: int) -> None:
        self._network = network
        self._receiver = receiver
        self._port = port  # of the listener to which the connection was made
        self._last_at = 0.0
        self._lost_at = -1.0  # when the first missing segment was sent; -1: none is missing
        self.source = source
        self.target = receiver.host
        # (time of arrival, time of sending, pieces or FIN or RESET)
        self.segments: deque[tuple[float, float, Any]] = deque()
        self.unread = 0

    def send(self, what: Any) -> None:
        network, segments = self._network, self.segments
        network.messages += 1
        scheduler = network.scheduler
        now = scheduler.now
        if type(what) is bytes:
            self.unread += len(what)
            if segments:
                last = segments[-1]
                if last[1] == now and type(last[2]) is list:
                    last[2].append(what)
                    return
            what = [what]
        at = now + network.delay(self.source, self.target)
        if at < self._last_at:  # no reordering
            at = self._last_at
        self._last_at = at
        segments.append((at, now, what))
        scheduler.at(at, self.pump)

    def drop(self) -> None:
        self.segments.clear()
        self._lost_at = -1.0

    def stop_retransmitting(self) -> None:
        """Lost data never arrives, nor does the data behind it. Data that is only slow arrives."""
        if self._lost_at >= 0 or self.is_cut():
            self.drop()

    def is_cut(self) -> bool:
        return self._network.is_cut(self.source, self.target, self._port)

    def retransmit_soon(self) -> None:
        """The path is restored: lost data arrives with its next retransmission."""
        if self._lost_at >= 0 and self.segments:
            scheduler = self._network.scheduler
            scheduler.after(self._until_retransmission(scheduler.now), self._retransmit)

    def _until_retransmission(self, now: float) -> float:
        """The time until the next retransmission.

        Kernels double the interval between attempts: after a long cut, the next one may take as
        long again as the cut lasted, and anything sent in the meantime waits behind it.
        """
        wait, at = RETRANSMIT_FIRST, self._lost_at + RETRANSMIT_FIRST
        while at <= now:
            wait *= 2
            at += wait
        return at - now

    def _retransmit(self, _: None = None) -> None:
        if self._lost_at >= 0 and not self.is_cut():
            self._lost_at = -1.0
            self.pump()

    def pump(self, _: None = None) -> None:
        """Deliver what has arrived, unless the path is cut or an earlier segment was lost."""
        network, segments = self._network, self.segments
        if not segments or self._lost_at >= 0:
            return
        if (network.cuts or network.off) and self.is_cut():
            self._lost_at = segments[0][1]
            return
        scheduler = network.scheduler
        now, trace = scheduler.now, scheduler.trace
        while segments and segments[0][0] <= now:
            what = segments.popleft()[2]
            if type(what) is list:
                data = what[0] if len(what) == 1 else b"".join(what)
                receiver = self._receiver
                if trace.hashed:
                    trace.add(
                        now,
                        f"{self.source}>{self.target} #{receiver.number} "
                        f"{len(data)} {zlib.crc32(data):08x}",
                    )
                else:
                    trace.events += 1
                receiver.on_data(data)
            elif what == FIN:
                self._receiver.on_fin()
            else:
                self._receiver.on_reset()


class _Socket:
    """A socket with one option: ``SO_LINGER``."""

    def __init__(self) -> None:
        self.resets_on_close = False

    def setsockopt(self, level: int, option: int, value: bytes) -> None:
        if (level, option) == (socket.SOL_SOCKET, socket.SO_LINGER):
            self.resets_on_close = struct.unpack("ii", value) == (1, 0)

    def getsockopt(self, *_: int) -> bytes:
        raise OSError(errno.ENOPROTOOPT, "not simulated")

    def fileno(self) -> int:
        raise OSError(errno.EBADF, "not simulated")


class SimTransport(asyncio.Transport):
    """One end of a connection."""

    def __init__(self, network: Paths, loop: SimLoop, host: str, number: int) -> None:
        super().__init__()
        self.loop = loop
        self.host = host
        self.number = number
        self.vanished = False  # this end's kernel has forgotten the connection
        self.out: Pipe
        self._network = network
        self.peer: SimTransport  # the other end
        self._peer_name = ("", 0)
        self._socket = _Socket() if {host, loop.name} & network.discarding else None
        self._protocol: Any = None
        self._fills_buffers = False  # whether it is a BufferedProtocol
        self._read_entry = [self._read, ()]
        self._received: deque[bytes | memoryview] = deque()
        self._eof = False
        self._reading = True
        self._read_scheduled = False
        self._closing = False
        self._lost = False
        self._writing_paused = False

    def join(self, peer: SimTransport, peer_name: tuple[str, int], port: int) -> None:
        self.peer, self._peer_name = peer, peer_name
        self.out = Pipe(self._network, self.host, peer, port)

    def begin(self, protocol: asyncio.BaseProtocol) -> None:
        """The process accepts the connection; data may have arrived before."""
        self.set_protocol(protocol)
        protocol.connection_made(self)
        self._schedule_read()

    # -- incoming segments

    def on_data(self, data: bytes) -> None:
        if self.vanished or self._closing:
            self.peer.out.unread = 0
            self._answer_reset()
            return
        self._received.append(data)
        if not self._read_scheduled:
            self._schedule_read()

    def on_fin(self) -> None:
        if not self.vanished and not self._closing:
            self._eof = True
            self._schedule_read()

    def on_reset(self) -> None:
        if not self.vanished:
            self._end(ConnectionResetError(errno.ECONNRESET, "Connection reset by peer"))

    def _answer_reset(self) -> None:
        """Data arrived for a socket that is closed here."""
        if self.host not in self._network.off:
            self.out.drop()
            self.out.send(RESET)

    def _schedule_read(self) -> None:
        if (
            not self._read_scheduled
            and self._reading
            and self._protocol is not None
            and (self._received or self._eof)
        ):
            self._read_scheduled = True
            self.loop.soon(self._read_entry)

    def _read(self) -> None:
        self._read_scheduled = False
        protocol, received = self._protocol, self._received
        while received and self._reading and not self._closing:
            data = received.popleft()
            size = len(data)
            if self._fills_buffers:
                buffer = protocol.get_buffer(-1)
                if len(buffer) < size:
                    received.appendleft(memoryview(data)[len(buffer) :])
                    size = len(buffer)
                    data = data[:size]
                buffer[:size] = data
                self.peer.on_read(size)
                protocol.buffer_updated(size)
            else:
                self.peer.on_read(size)
                protocol.data_received(bytes(data))
        if self._eof and not received and self._reading and not self._closing:
            self._eof = False
            if not protocol.eof_received():
                self.close()

    # -- sending

    def write(self, data: Any) -> None:
        if self._closing or self.vanished or not len(data):
            return
        out, data = self.out, bytes(data)
        if self.loop.on_write is not None:
            self.loop.on_write(data)
        out.send(data)
        if out.unread > SEND_WINDOW_BYTES + HIGH_WATER_BYTES and not self._writing_paused:
            self._writing_paused = True
            self._protocol.pause_writing()

    def writelines(self, list_of_data: Any) -> None:
        self.write(b"".join(list_of_data))

    def on_read(self, size: int) -> None:
        """The process at the other end has read this many bytes."""
        out = self.out
        out.unread = out.unread - size if out.unread > size else 0
        if self._writing_paused and self.get_write_buffer_size() < HIGH_WATER_BYTES // 4:
            self._writing_paused = False
            if not self._closing and self._protocol is not None:
                self.loop.call_soon(self._protocol.resume_writing)

    def get_write_buffer_size(self) -> int:
        return max(0, self.out.unread - SEND_WINDOW_BYTES)

    def get_write_buffer_limits(self) -> tuple[int, int]:
        return HIGH_WATER_BYTES // 4, HIGH_WATER_BYTES

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None:
        pass

    def can_write_eof(self) -> bool:
        return False

    # -- reading

    def is_reading(self) -> bool:
        return self._reading and not self._closing

    def pause_reading(self) -> None:
        self._reading = False

    def resume_reading(self) -> None:
        self._reading = True
        self._schedule_read()

    # -- closing

    def close(self) -> None:
        if self._closing or self.vanished:
            return
        if self._socket is not None and self._socket.resets_on_close:
            self.out.stop_retransmitting()
            self.out.send(RESET)
        else:
            self.out.send(FIN)
        self._end(None)

    def abort(self) -> None:
        self.close()

    def is_closing(self) -> bool:
        return self._closing

    def _end(self, error: Exception | None) -> None:
        if self._closing:
            return
        self._closing = True
        self._received.clear()
        if self._protocol is not None and not self._lost:
            self._lost = True
            self.loop.call_soon(self._tell_lost, self._protocol, error)
        self._forget()

    def _tell_lost(self, protocol: asyncio.BaseProtocol, error: Exception | None) -> None:
        protocol.connection_lost(error)
        self._protocol = None  # as in asyncio, so that the protocol can be freed

    def _forget(self) -> None:
        """Closed at both ends, with nothing in transit: forget the connection."""
        peer = self.peer
        if (self._closing or self.vanished) and (peer._closing or peer.vanished):
            self._network.connections.pop(self.number, None)

    def on_process_end(self) -> None:
        """The kernel closes the socket: normally, or with a reset if there was unread data."""
        if self._closing or self.vanished:
            return
        reset = bool(self._received) or self._network.random.random() < 0.3
        self.out.send(RESET if reset else FIN)
        self._closing = True
        self._forget()

    def vanish(self) -> None:
        """The host has lost power."""
        self.vanished = True
        if hasattr(self, "out"):
            self.out.drop()
        self._received.clear()

    # -- properties

    def get_extra_info(self, name: str, default: Any = None) -> Any:
        if name == "peername":
            return self._peer_name
        if name == "sockname":
            return (self.host, 0)
        if name == "socket" and self._socket is not None:
            return self._socket
        return default

    def get_protocol(self) -> asyncio.BaseProtocol:
        return self._protocol

    def set_protocol(self, protocol: asyncio.BaseProtocol) -> None:
        self._protocol = protocol
        self._fills_buffers = isinstance(protocol, asyncio.BufferedProtocol)
