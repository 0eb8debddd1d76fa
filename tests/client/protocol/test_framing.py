"""Frames over a transport, however the bytes are split."""

from __future__ import annotations

import asyncio
import errno
import mmap
import random
import socket
from collections.abc import Callable
from functools import partial
from itertools import pairwise

import pytest
import uvloop

from pegel.protocol import framing
from pegel.protocol.framing import FrameProtocol
from pegel.runtime.scheduling import time_slice


@pytest.fixture(autouse=True)
def _no_rest(monkeypatch: pytest.MonkeyPatch) -> None:
    """Frames are delivered at once, however slow the machine is."""
    monkeypatch.setattr(time_slice, "BUSY_SECONDS", 1e9)
    monkeypatch.setattr(time_slice, "QUIET_SECONDS", 1e9)


class Transport(asyncio.Transport):
    """Records the protocol's calls."""

    def __init__(self) -> None:
        super().__init__()
        self.aborted = False
        self.reading = True
        self.sent = bytearray()

    def write(self, data: bytes | bytearray | memoryview) -> None:
        self.sent += data

    def abort(self) -> None:
        self.aborted = True

    def close(self) -> None:
        self.aborted = True

    def pause_reading(self) -> None:
        self.reading = False

    def resume_reading(self) -> None:
        self.reading = True


class Collector(FrameProtocol):
    def __init__(self, max_frame_bytes: int = 1 << 20) -> None:
        super().__init__(max_frame_bytes)
        self.frames: list[memoryview] = []
        self.oversized: list[int] = []
        self.lost = asyncio.Event()

    def on_frame(self, frame: memoryview) -> None:
        self.frames.append(frame)

    def on_oversized(self, size: int) -> None:
        self.oversized.append(size)

    def on_disconnected(self, exc: Exception | None) -> None:
        self.lost.set()

    @property
    def received(self) -> list[bytes]:
        return [bytes(frame) for frame in self.frames]


def framed(*bodies: bytes) -> bytes:
    return b"".join(len(body).to_bytes(4, "big") + body for body in bodies)


def feed(protocol: FrameProtocol, data: bytes, step: int) -> None:
    """Delivers ``data`` like a transport, at most ``step`` bytes at a time."""
    position = 0
    while position < len(data) and protocol.transport is not None:
        buffer = protocol.get_buffer(-1)
        assert len(buffer) > 0
        piece = data[position : position + min(step, len(buffer))]
        buffer[: len(piece)] = piece
        protocol.buffer_updated(len(piece))
        position += len(piece)


def connected(protocol: Collector) -> Transport:
    transport = Transport()
    protocol.connection_made(transport)
    return transport


@pytest.mark.parametrize("step", [1, 2, 3, 4, 5, 7, 61, 1000, 1 << 20])
async def test_frames_are_complete_however_the_stream_is_split(step: int) -> None:
    rng = random.Random(step)
    sizes = [0, 1, 5, 4000, 16384, 16385, 70_000, 3, 0, 9000]
    bodies = [rng.randbytes(size) for size in sizes]
    protocol = Collector()
    connected(protocol)
    feed(protocol, framed(*bodies), step)
    assert protocol.received == bodies
    assert protocol.partial_since is None


async def test_every_split_of_two_frames() -> None:
    data = framed(b"first", b"second frame")
    for cut in range(len(data) + 1):
        protocol = Collector()
        connected(protocol)
        feed(protocol, data[:cut], 1 << 16)
        feed(protocol, data[cut:], 1 << 16)
        assert protocol.received == [b"first", b"second frame"], cut


async def test_a_delivered_frame_never_changes_and_is_writable() -> None:
    rng = random.Random(1)
    protocol = Collector()
    connected(protocol)
    bodies = [rng.randbytes(rng.choice((10, 500, 20_000))) for _ in range(500)]
    feed(protocol, framed(*bodies), 30_000)
    assert protocol.received == bodies
    assert all(not frame.readonly for frame in protocol.frames)
    protocol.frames[0][:] = b"\xff" * len(bodies[0])
    assert protocol.received[1:] == bodies[1:]


@pytest.mark.parametrize("size", [-1, 1001, 0x7FFFFFFF])
async def test_an_oversized_frame_closes_the_connection_before_memory_is_allocated(
    size: int,
) -> None:
    protocol = Collector(max_frame_bytes=1000)
    transport = connected(protocol)
    feed(protocol, framed(b"x" * 1000) + size.to_bytes(4, "big", signed=True) + b"more", 4096)
    assert len(protocol.frames) == 1
    assert protocol.oversized == [size]
    assert transport.aborted


async def test_an_incomplete_frame_times_out_and_pauses_do_not_count() -> None:
    protocol = Collector(max_frame_bytes=200 << 20)
    connected(protocol)
    feed(protocol, (150 << 20).to_bytes(4, "big") + b"begin", 4096)
    assert protocol.partial_since is not None
    protocol.pause_reading()
    assert protocol.partial_since is None
    protocol.resume_reading()
    await asyncio.sleep(0)
    assert protocol.partial_since is not None


async def test_no_frame_is_delivered_while_reading_is_paused() -> None:
    class OneAtATime(Collector):
        def on_frame(self, frame: memoryview) -> None:
            super().on_frame(frame)
            self.pause_reading()

    bodies = [b"one", b"two", b"x" * 30_000, b"four"]
    protocol = OneAtATime()
    transport = connected(protocol)
    feed(protocol, framed(*bodies), 1 << 16)
    for expected in range(1, 5):
        assert protocol.received == bodies[:expected]
        assert not transport.reading
        protocol.resume_reading()
        assert protocol.received == bodies[:expected], "not from within resume_reading"
        assert transport.reading == (expected == 4), "the end of the stream would overtake frames"
        await asyncio.sleep(0)
    assert protocol.received == bodies


async def test_other_work_runs_between_many_small_frames(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A broker that handles a thousand requests in one iteration misses its heartbeats and its
    lease."""
    monkeypatch.setattr(time_slice, "BUSY_SECONDS", 0.0)  # every frame takes longer than that

    bodies = [b"%d" % n for n in range(10)]
    protocol = Collector()
    transport = connected(protocol)
    feed(protocol, framed(*bodies) + b"\0", 1 << 16)
    seen = [len(protocol.frames)]
    while len(protocol.frames) < len(bodies):
        assert not transport.reading, "what else the peer sends waits in its kernel"
        assert protocol.partial_since is None, "it is not the peer who is slow"
        await asyncio.sleep(0)
        seen.append(len(protocol.frames))
    assert protocol.received == bodies
    assert max(after - before for before, after in pairwise([0, *seen])) <= 2
    await asyncio.sleep(0)
    assert transport.reading
    assert protocol.partial_since is not None


async def test_busy_connections_share_the_time_and_a_quiet_one_does_not_wait(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Hundreds of them, with a moment for each, delay a broker's heartbeats as much as a single
    one."""
    monkeypatch.setattr(time_slice, "BUSY_SECONDS", 0.0)

    busy = [Collector() for _ in range(20)]
    for protocol in busy:
        connected(protocol)
        feed(protocol, framed(*[b"x"] * 10), 1 << 16)

    def taken() -> int:
        return sum(len(protocol.frames) for protocol in busy)

    before, turns = taken(), 0
    while taken() < 200:
        await asyncio.sleep(0)
        assert taken() - before <= 3
        counts = [len(protocol.frames) for protocol in busy]
        assert max(counts) - min(counts) <= 2, "one after the other"
        before, turns = taken(), turns + 1
        if turns == 10:
            quiet = Collector()
            connected(quiet)
            feed(quiet, framed(b"heartbeat"), 1 << 16)
            assert quiet.received == [b"heartbeat"]
    assert turns > 50
    assert min(len(protocol.frames) for protocol in busy) == 10


async def test_a_crowd_in_one_line_does_not_hold_up_another_line(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Time is counted in frames here, and a turn has room for five."""
    crowd, other = [Collector() for _ in range(300)], Collector()
    other.queue_key = "quiet"

    def handled() -> int:
        return sum(len(protocol.frames) for protocol in (*crowd, other))

    with monkeypatch.context() as patch:
        patch.setattr(time_slice, "BUSY_SECONDS", 4)
        patch.setattr(asyncio.get_running_loop(), "time", handled)
        for protocol in (*crowd, other):
            connected(protocol)
            feed(protocol, framed(*[b"x"] * 5), 1 << 16)
        before = handled()
        for _ in range(3):
            await asyncio.sleep(0)
        assert len(other.frames) == 5
        assert 5 < handled() - before <= 15, "the crowd gets its share too"


@pytest.mark.parametrize("size", [1, 20_000])
async def test_many_quiet_connections_share_the_time_and_nodes_do_not_wait(
    monkeypatch: pytest.MonkeyPatch, size: int
) -> None:
    """A thousand clients with one request each would delay a broker's heartbeats."""
    monkeypatch.setattr(time_slice, "QUIET_SECONDS", 0.0)

    clients = [Collector() for _ in range(100)]
    for client in clients:
        client.is_low_priority = True
        connected(client)
        feed(client, framed(b"x" * size), 1 << 16)

    def taken() -> int:
        return sum(len(client.frames) for client in clients)

    before = 0
    while taken() < 100:
        assert taken() - before <= 3
        before = taken()
        node = Collector()
        connected(node)
        feed(node, framed(b"heartbeat"), 1 << 16)
        assert node.received == [b"heartbeat"]
        await asyncio.sleep(0)
    assert [client.received for client in clients] == [[b"x" * size]] * 100


async def test_a_complete_request_that_waits_does_not_time_out(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(time_slice, "QUIET_SECONDS", -1.0)
    client = Collector()
    client.is_low_priority = True
    connected(client)
    feed(client, framed(b"in two pieces"), 8)
    assert client.frames == []
    assert client.partial_since is None


@pytest.mark.parametrize("is_node", [False, True])
def test_slow_requests_of_one_connection_leave_time_for_quiet_ones_and_for_nodes(
    monkeypatch: pytest.MonkeyPatch, is_node: bool
) -> None:
    monkeypatch.setattr(time_slice, "BUSY_SECONDS", 1.0)
    monkeypatch.setattr(time_slice, "QUIET_SECONDS", 1.0)

    class Loop:
        now = 0.0
        next: Callable[[], None]

        def time(self) -> float:
            return self.now

        def call_soon(self, call: Callable[[], None]) -> None:
            self.next = call

    loop, served = Loop(), list[int]()
    shared = time_slice.TimeSlice(loop)  # type: ignore[arg-type]

    def take_long() -> None:
        loop.now += 5.0
        shared.defer(take_long, was_served=True)

    shared.is_over(was_served=True)
    take_long()
    for number in range(10):
        shared.defer(
            partial(served.append, number), was_served=is_node, is_low_priority=not is_node
        )
    loop.next()
    assert served == list(range(10))


@pytest.mark.parametrize("resumed_first", [False, True])
async def test_a_pause_while_others_are_served_is_respected(
    monkeypatch: pytest.MonkeyPatch, *, resumed_first: bool
) -> None:
    monkeypatch.setattr(time_slice, "BUSY_SECONDS", 0.0)
    protocol = Collector()
    transport = connected(protocol)
    feed(protocol, framed(*[b"x"] * 10), 1 << 16)
    there = len(protocol.frames)
    assert there < 10
    protocol.pause_reading()
    if resumed_first:
        protocol.resume_reading()
        assert not transport.reading, "its turn has not come yet"
    for _ in range(20):
        await asyncio.sleep(0)
    assert len(protocol.frames) == (10 if resumed_first else there)
    assert transport.reading == resumed_first
    protocol.resume_reading()
    for _ in range(20):
        await asyncio.sleep(0)
    assert (len(protocol.frames), transport.reading) == (10, True)


async def test_nothing_is_delivered_after_a_close_in_on_frame() -> None:
    class Closer(Collector):
        def on_frame(self, frame: memoryview) -> None:
            super().on_frame(frame)
            self.close()

    protocol = Closer()
    connected(protocol)
    feed(protocol, framed(b"one", b"two"), 100)
    assert protocol.received == [b"one"]
    protocol.write([b"ignored"])


async def test_drain_waits_for_the_transport_and_fails_if_it_is_lost() -> None:
    protocol = Collector()
    connected(protocol)
    await protocol.drain()
    protocol.pause_writing()
    assert protocol.paused
    waiting = asyncio.ensure_future(protocol.drain())
    await asyncio.sleep(0)
    assert not waiting.done()
    protocol.resume_writing()
    await waiting
    protocol.pause_writing()
    waiting = asyncio.ensure_future(protocol.drain())
    await asyncio.sleep(0)
    protocol.connection_lost(None)
    with pytest.raises(ConnectionResetError):
        await waiting
    with pytest.raises(ConnectionResetError):
        await protocol.drain()


@pytest.mark.parametrize("new_loop", [asyncio.new_event_loop, uvloop.new_event_loop])
async def test_over_a_real_socket(new_loop: object) -> None:
    loop = asyncio.get_running_loop()
    left, right = socket.socketpair()
    sender, receiver = Collector(), Collector(max_frame_bytes=8 << 20)
    await loop.create_connection(lambda: sender, sock=left)
    await loop.create_connection(lambda: receiver, sock=right)
    rng = random.Random(3)
    bodies = [rng.randbytes(size) for size in (10, 100, 3 << 20, 7, 200_000, 0)]
    bodies += [b"%d" % i for i in range(2000)]
    for body in bodies:
        sender.write([len(body).to_bytes(4, "big"), body])
        await sender.drain()
    sender.close()
    await receiver.lost.wait()
    assert receiver.received == bodies


def _chunk_after(reads: int, size: int, step: int) -> int:
    """The size of the receive buffer after so many frames of ``size`` bytes, in steps of
    ``step``."""
    protocol = Collector()
    connected(protocol)
    body = bytes(size)
    if step > size:
        feed(protocol, framed(*[body] * reads), step)
    else:
        for _ in range(reads):
            feed(protocol, framed(body), step)
    assert len(protocol.frames) == reads
    return len(protocol._chunk)


async def test_a_connection_with_one_request_at_a_time_keeps_a_small_buffer() -> None:
    """A thousand of them must not use a thousand times the memory of one busy connection."""
    assert _chunk_after(2000, 100, 100) == framing._FIRST_CHUNK_BYTES
    assert _chunk_after(2000, 10_000, 10_000) <= 4 * framing._FIRST_CHUNK_BYTES


async def test_the_buffer_grows_when_it_is_full_and_shrinks_when_idle() -> None:
    assert _chunk_after(20_000, 100, 1 << 20) == framing._LARGEST_CHUNK_BYTES
    protocol = Collector()
    connected(protocol)
    feed(protocol, framed(*[bytes(100)] * 20_000), 1 << 20)
    for _ in range(10_000):
        feed(protocol, framed(bytes(100)), 1000)
    assert len(protocol._chunk) == framing._FIRST_CHUNK_BYTES


@pytest.mark.parametrize(("over", "kind"), [(0, bytearray), (1, mmap.mmap)])
async def test_a_large_frame_uses_memory_only_as_its_bytes_arrive(
    over: int, kind: type, monkeypatch: pytest.MonkeyPatch
) -> None:
    limit = 256 * 1024
    monkeypatch.setattr(framing, "_MAP_BYTES", limit)
    body = random.Random(over).randbytes(limit + over)

    protocol = Collector()
    connected(protocol)
    feed(protocol, framed(b"before", body, b"after"), 50_000)
    assert protocol.received == [b"before", body, b"after"]
    assert isinstance(protocol.frames[1].obj, kind)


async def test_a_frame_without_memory_closes_only_its_connection(monkeypatch) -> None:
    def fail(size: int) -> None:
        raise OSError(errno.ENOMEM, "Cannot allocate memory")

    monkeypatch.setattr("pegel.protocol.framing._map", fail)
    protocol = Collector()
    protocol.max_frame_bytes = 50_000_000
    connected(protocol)
    feed(protocol, framed(b"small") + (20_000_000).to_bytes(4, "big") + b"start", 100)
    assert protocol.is_closed
    assert [bytes(frame) for frame in protocol.frames] == [b"small"]
