"""Clients that request much and read slowly: the memory their responses use, and how they end."""

from __future__ import annotations

import asyncio
import errno
import socket
from collections.abc import Callable, Coroutine
from unittest.mock import patch

import pytest
import uvloop

from dev.support.disk_queue import LoopDiskQueue
from dev.support.node import (
    NodeUnderTest,
    RawClient,
    fetch,
    fetch_request,
    produce,
    records,
    size_of,
    unhurried_node,
)
from dev.support.waiting import until
from pegel.protocol.codec import encode_request
from pegel.protocol.messages.fetch import FetchRequest, FetchResponse
from pegel.protocol.messages.metadata import MetadataRequest, MetadataResponse
from pegel.protocol.record_batch.batch import iter_batches
from pegel_broker.log import PartitionLog
from pegel_broker.log.directory import log_directory, read_handles
from pegel_broker.log.read import file_reader
from pegel_broker.log.read.file_slice import FileSlice
from pegel_broker.network import large_response
from pegel_broker.replication import send_memory

pytestmark = pytest.mark.real_time  # full sockets depend on the timers of TCP

BATCHES, BATCH_BYTES = 30, 50_000
HEAD_BYTES = 100  # of a response, before its records
ALL = fetch_request("t", 0, max_bytes=1 << 30, partition_max_bytes=1 << 30)


@pytest.fixture(autouse=True)
def _all_in_files(monkeypatch: pytest.MonkeyPatch) -> None:
    """Batches are not cached in memory, and are sent in small pieces."""
    monkeypatch.setattr(log_directory, "TAIL_CACHE_BYTES", 0)
    monkeypatch.setattr(send_memory, "PIECE_BYTES", 10_000)


def _log(node: NodeUnderTest, topic: str = "t") -> PartitionLog:
    assert node.node.replicas is not None
    replica = node.node.replicas.replica(topic, 0)
    assert replica is not None
    return replica.log


async def _fill(node: NodeUnderTest, **config: object) -> bytes:
    """Creates topic "t"; returns all its bytes."""
    await node.create("t", **config)
    client = await node.connect()
    for number in range(BATCHES):
        answer = await produce(client, "t", records(bytes([number]) * BATCH_BYTES))
        assert answer.error_code == 0
    log, found = _log(node), []
    while (offset := sum(len(f) for f in found)) < log.log_end_offset:
        read = log.read(offset, 1, limit_offset=log.log_end_offset)
        found.append((await read if isinstance(read, asyncio.Future) else read).records)
    return b"".join(piece for pieces in found for piece in pieces)


async def _slow_client(node: NodeUnderTest) -> RawClient:
    """Neither kernel buffers much unread data."""
    sock = socket.socket()
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    sock.setblocking(False)
    assert node.node.addresses.client is not None
    await asyncio.get_running_loop().sock_connect(sock, node.node.addresses.client)
    client = RawClient(*await asyncio.open_connection(sock=sock, limit=4096))
    node._clients.append(client)
    await client.ask(MetadataRequest(topics=[]), 9, MetadataResponse)
    assert node.node.listener is not None
    newest = list(node.node.listener._connections)[-1]
    assert newest.transport is not None
    newest.transport.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4096)
    return client


async def _begin(node: NodeUnderTest, client: RawClient, request: FetchRequest = ALL) -> None:
    """Waits until the response to ``request`` has started, and is stuck."""
    assert node.node.listener is not None
    peer = "{}:{}".format(*client._writer.get_extra_info("sockname"))
    (connection,) = (one for one in node.node.listener._connections if one.peer == peer)
    await client.send(request, 12)
    await until(lambda: connection.paused)


async def _rest(client: RawClient) -> bytes:
    _, response = await client.receive(FetchResponse, 12)
    return bytes(response.responses[0].partitions[0].records)  # type: ignore[arg-type]


async def _assert_nothing_is_held(node: NodeUnderTest) -> None:
    assert node.node.replicas is not None
    memory, files = node.node.replicas.sending, _log(node).checkpoints.directory
    await until(
        lambda: memory.bytes == 0 and not files.handles._sending and not files.handles._to_close
    )


@pytest.mark.parametrize("run_loop", [asyncio.run, pytest.param(uvloop.run, marks=pytest.mark.ci)])
@pytest.mark.parametrize("cached", [True, pytest.param(False, marks=pytest.mark.ci)])
def test_a_large_response_is_complete_and_in_order(
    run_loop: Callable[[Coroutine[None, None, None]], None], cached: bool
) -> None:
    """From the page cache or the device, to fast and slow readers."""

    async def main() -> None:
        async with unhurried_node() as node:
            expected = await _fill(node)
            node.disk.cached = cached
            for client in (await node.connect(), await _slow_client(node)):
                await client.send(ALL, 12)
                await client.send(MetadataRequest(topics=[]), 9)
                await client.send(ALL, 12)
                assert await _rest(client) == expected
                await client.receive(MetadataResponse, 9)
                assert await _rest(client) == expected
            await _assert_nothing_is_held(node)

    run_loop(main())


async def _fill_with_single_records(node: NodeUnderTest) -> bytearray:
    """Creates topic "t" with 100 batches; returns the content of its file."""
    await node.create("t")
    client = await node.connect()
    for number in range(100):
        await produce(client, "t", records(bytes([number]) * 400))
    return node.disk.files[_log(node).segments[0].path()].data


@pytest.mark.parametrize("cached", [True, False])
@pytest.mark.parametrize("rate_min", [0, 10**12])
async def test_small_batches_are_checked_in_turns(cached, rate_min, monkeypatch) -> None:
    """Two responses take turns, so neither may use the other's buffer."""
    monkeypatch.setattr(large_response, "TURN_BATCHES", 3)
    monkeypatch.setattr(large_response, "BATCHES_PER_SECOND_MIN", rate_min)
    counts, check = [], FileSlice.check
    monkeypatch.setattr(
        FileSlice, "check", lambda *given: counts.append(check(*given)) or counts[-1]
    )
    async with unhurried_node() as node:
        stored = await _fill_with_single_records(node)
        node.disk.cached = cached
        one, other = await node.connect(), await node.connect()
        await one.send(ALL, 12)
        await other.send(fetch_request("t", 10, max_bytes=1 << 30, partition_max_bytes=1 << 30), 12)
        assert (await _rest(one), await _rest(other)) == (stored, stored[len(stored) // 10 :])
        await _assert_nothing_is_held(node)
    assert sum(counts) == 190
    assert (max(counts) == 3) == (rate_min == 0)


@patch.object(log_directory, "TAIL_CACHE_BYTES", 0)
@patch.multiple(large_response, TURN_BATCHES=3, BATCHES_PER_SECOND_MIN=0)
async def test_no_piece_is_sent_before_all_of_it_is_checked() -> None:
    async with unhurried_node() as node:
        (await _fill_with_single_records(node))[-5] ^= 1
        client = await node.connect()
        await client.send(ALL, 12)
        with pytest.raises((asyncio.IncompleteReadError, ConnectionError)):
            await _rest(client)
        assert "99" in _log(node).finding
        await _assert_nothing_is_held(node)


async def test_a_small_response_can_come_from_a_file_too(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(file_reader, "_WINDOW_BYTES", 61)
    async with unhurried_node() as node:
        await node.create("t")
        client = await node.connect()
        for value in (b"a", b"b"):
            await produce(client, "t", records(value))
        for offset, count in ((0, 2), (1, 1)):
            for _ in range(2):  # the first time the file is opened
                (found,) = await fetch(client, fetch_request("t", offset))
            assert found.records is not None
            assert [h.base_offset for _, h in iter_batches(found.records)] == [0, 1][-count:]


async def test_slow_readers_share_a_limit_and_starve_nobody(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    most, readers = 50_000, 40
    monkeypatch.setattr(send_memory, "MAX_NODE_MEMORY_BYTES", most)
    monkeypatch.setattr(send_memory, "LEAST_PIECE_BYTES", 100)

    async with unhurried_node() as node:
        expected = await _fill(node)
        assert node.node.replicas is not None
        memory = node.node.replicas.sending
        slow = [await _slow_client(node) for _ in range(readers)]
        for client in slow:
            await _begin(node, client)
        # The kernel takes a few more bytes now and then, so the readers exchange their pieces, and
        # only this bound holds at every moment.
        bound = (
            most
            + send_memory.PIECE_BYTES
            + (readers + 1) * (send_memory.LEAST_PIECE_BYTES + HEAD_BYTES)
        )
        assert 0 < memory.bytes <= bound
        quick = await node.connect()
        await quick.send(ALL, 12)
        assert await _rest(quick) == expected
        # Recent batches are in memory, but are not used from there.
        monkeypatch.setattr(log_directory, "TAIL_CACHE_BYTES", 1 << 20)
        await produce(quick, "t", records(b"new" * 100_000))
        late = await _slow_client(node)
        await _begin(node, late, fetch_request("t", BATCHES))
        assert memory.bytes <= bound
        assert b"new" * 100_000 in await _rest(late)
        assert await _rest(slow[0]) == expected
        for client in slow[1:]:
            client.close()
        await _assert_nothing_is_held(node)


async def test_the_newest_batches_held_by_a_response_are_limited(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(log_directory, "TAIL_CACHE_BYTES", 1 << 30)
    monkeypatch.setattr(send_memory, "MAX_ANSWER_MEMORY_BYTES", 3 * BATCH_BYTES)

    async with unhurried_node() as node:
        expected = await _fill(node)
        assert node.node.replicas is not None
        client = await _slow_client(node)
        await _begin(node, client)
        assert node.node.replicas.sending.bytes <= 3 * BATCH_BYTES
        assert await _rest(client) == expected


async def test_few_files_are_kept_open_for_responses(monkeypatch: pytest.MonkeyPatch) -> None:
    """Beyond the limit responses are shorter, but never empty."""
    monkeypatch.setattr(read_handles, "MAX_SENDING_FILES", 0)

    async with unhurried_node() as node:
        expected = await _fill(node)
        client, got, offset = await node.connect(), b"", 0
        while offset < BATCHES:
            await client.send(fetch_request("t", offset, partition_max_bytes=1 << 30), 12)
            got += await _rest(client)
            offset = len(got) * BATCHES // len(expected)
        assert got == expected


async def test_a_segment_deleted_while_it_is_sent_arrives_complete() -> None:
    async with unhurried_node() as node:
        expected = await _fill(node)
        log = _log(node)
        client = await _slow_client(node)
        await _begin(node, client)
        first = log.segments[0]
        log.roll(0)
        await until(lambda: not log._writer.saver.unwritten)
        log.delete_records_before(BATCHES)
        await until(lambda: first.path() not in node.disk.files)
        assert await _rest(client) == expected
        await _assert_nothing_is_held(node)


async def test_a_topic_deleted_while_it_is_sent_arrives_complete() -> None:
    async with unhurried_node() as node:
        expected = await _fill(node)
        log = _log(node)
        client = await _slow_client(node)
        await _begin(node, client)
        await log.delete()
        assert await _rest(client) == expected


async def test_a_response_that_cannot_be_completed_closes_its_connection() -> None:
    """Its length has already been sent, so there is no other way to report it."""
    async with unhurried_node() as node:
        await _fill(node)
        cut, kept = await _slow_client(node), await _slow_client(node)
        await _begin(node, cut)
        await _begin(node, kept, fetch_request("t", 0, partition_max_bytes=10 * BATCH_BYTES))
        await _log(node).truncate_to(BATCHES // 2)
        with pytest.raises(asyncio.IncompleteReadError):
            await cut.frame()
        assert len(await _rest(kept)) > 9 * BATCH_BYTES  # all below the truncation
        await _assert_nothing_is_held(node)


async def test_a_segment_that_is_cut_during_a_response_is_damaged() -> None:
    async with unhurried_node() as node:
        await _fill(node)
        client, log = await _slow_client(node), _log(node)
        await _begin(node, client)
        del log.checkpoints.directory.disk.files[log.segments[0].path()].data[-100:]
        with pytest.raises((asyncio.IncompleteReadError, ConnectionResetError)):
            await client.frame()
        assert "the file has shrunk unexpectedly" in log.finding


async def test_an_open_file_that_does_not_outlive_its_topic_is_no_failed_disk() -> None:
    def stale(call: str, path: str) -> None:
        if call == "read" and "/t-0/" in path:
            raise OSError(errno.ESTALE, "Stale file handle")

    async with unhurried_node() as node:
        await _fill(node)
        client, log = await _slow_client(node), _log(node)
        await _begin(node, client)
        directory = log.checkpoints.directory
        directory.disk.cached = False
        await log.delete()
        directory.disk.fault = stale
        with pytest.raises((asyncio.IncompleteReadError, ConnectionResetError)):
            await client.frame()
        assert directory.offline is None


async def test_a_disk_that_fails_during_a_response_ends_it() -> None:
    def fail(call: str, path: str) -> None:
        if call == "read":
            raise OSError(errno.EIO, "Input/output error", path)

    async with unhurried_node() as node:
        await _fill(node)
        client, other = await _slow_client(node), await node.connect()
        await _begin(node, client)
        node.disk.cached, node.disk.fault = False, fail
        with pytest.raises(asyncio.IncompleteReadError):
            await client.frame()
        node.disk.fault = None
        assert _log(node).offline is not None
        await other.ask(MetadataRequest(topics=[]), 9, MetadataResponse)


async def test_a_disk_that_hangs_during_a_response_delays_nobody_else(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(large_response, "READ_TIMEOUT", 0.05)
    async with unhurried_node() as node:
        await _fill(node)
        client, other = await _slow_client(node), await node.connect()
        await _begin(node, client)
        node.disk.cached = False
        reads = _log(node).checkpoints.directory.reads._queue._queue
        assert isinstance(reads, LoopDiskQueue)
        reads.hold()
        with pytest.raises(asyncio.IncompleteReadError):
            await client.frame()
        await other.ask(MetadataRequest(topics=[]), 9, MetadataResponse)
        reads.release()
        await _assert_nothing_is_held(node)


async def test_a_client_that_disconnects_during_a_response_leaves_nothing_behind() -> None:
    async with unhurried_node() as node:
        await _fill(node)
        for _ in range(3):
            client = await _slow_client(node)
            await _begin(node, client)
            client.close()
        await _assert_nothing_is_held(node)


async def test_a_response_is_complete_when_the_kernel_has_its_last_byte() -> None:
    async with unhurried_node() as node:
        expected = await _fill(node)
        listener = node.node.listener
        assert listener is not None
        client = await _slow_client(node)
        stats = listener.accounting.by_api[1]
        finished, sent = stats.count, listener.counters.sent_bytes
        await _begin(node, client)
        assert stats.count == finished
        assert listener.counters.sent_bytes - sent < len(expected) // 2
        await _rest(client)
        await until(lambda: stats.count == finished + 1)
        size = len(b"".join(encode_request(ALL, 12, 1, "raw")))
        assert 0 < listener.counters.sent_bytes - sent - len(expected) < 200 + size


async def test_a_client_that_never_reads_its_response_is_closed_as_idle(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    # A sweep during the set-up would close the connections that fill the topic.
    monkeypatch.setattr("pegel_broker.network.listener.SWEEP_INTERVAL", 3_600.0)
    async with unhurried_node(connections_max_idle_ms=1) as node:
        await _fill(node)
        client = await _slow_client(node)
        await _begin(node, client)
        assert node.node.listener is not None
        listener, stuck = node.node.listener, list(node.node.listener._connections)[-1]
        while stuck in listener._connections:  # some bytes may still fit into the socket
            await asyncio.sleep(0.002)  # more than connections.max.idle.ms
            listener._sweep()
        with pytest.raises((asyncio.IncompleteReadError, ConnectionResetError)):
            await client.frame()
        await _assert_nothing_is_held(node)


@pytest.mark.parametrize("asked", [1 << 30, pytest.param(3 * BATCH_BYTES, marks=pytest.mark.ci)])
async def test_the_broker_limits_a_response_but_the_first_batch_is_complete(asked: int) -> None:
    """As in Kafka: the smaller one of the request's max_bytes and the broker's fetch.max.bytes."""
    async with unhurried_node(fetch_max_bytes=5 * BATCH_BYTES + 1_000) as node:
        await _fill(node)
        client = await node.connect()
        (found,) = await fetch(
            client, fetch_request("t", 0, max_bytes=asked, partition_max_bytes=1 << 30)
        )
        allowed = min(asked, 5 * BATCH_BYTES + 1_000)
        assert allowed - BATCH_BYTES - 1_000 < size_of(found) <= allowed
        (found,) = await fetch(client, fetch_request("t", 0, max_bytes=1))
        assert BATCH_BYTES < size_of(found) < 2 * BATCH_BYTES
        # A min_bytes above the limit is not waited for.
        request = fetch_request("t", 0, max_wait_ms=60_000, min_bytes=1 << 30, max_bytes=asked)
        await fetch(client, request)
