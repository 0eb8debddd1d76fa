"""A consumer's fetch goes on past the segments that compaction has emptied."""

from __future__ import annotations

import pytest

from dev.support.logs import NOW, TOPIC_ID, Harness, config, read_all, settle
from dev.support.node import fetch, fetch_request, produce, records, unhurried_node
from dev.support.replicas import Replicas
from pegel.protocol.record_batch import iter_batches, read_header
from pegel.protocol.record_batch.retain import empty_batch
from pegel_broker.log import ReadResult
from pegel_broker.log.read.empty_batches import skip_empty_batches
from pegel_broker.log.read.file_slice import FileSlice
from pegel_broker.replication.send_memory import MAX_NODE_MEMORY_BYTES, SendMemory

EMPTIED = 15


async def _add_emptied_segments(log):
    header = read_header(records(b"gone"))._replace(partition_leader_epoch=0)
    for offset in range(EMPTIED):
        log.append_as_follower(bytes(empty_batch(header._replace(base_offset=offset))))
        log.roll(NOW)
    await settle(log)


async def test_the_first_response_has_records():
    async with unhurried_node() as node:
        await node.create("t", cleanup_policy="compact")
        await _add_emptied_segments(node.node.replicas.replica("t", 0).log)
        client = await node.connect()
        await produce(client, "t", records(b"kept", keys=[b"key"]))
        request = fetch_request("t", 0)
        request.max_bytes = 1  # Reads from memory would not end with a segment.
        (data,) = await fetch(client, request)
    assert [header.base_offset for _, header in iter_batches(data.records)] == [EMPTIED]


@pytest.mark.parametrize("is_in_sync", [False, True])
async def test_a_follower_copies_the_empty_batches(is_in_sync):
    """They carry the state of their producers."""
    async with Replicas(2) as replicas:
        replicas.create(1, 2, cleanup_policy="compact")
        replicas.elect(1, (1, 2) if is_in_sync else (1,))
        replicas.tell(1)
        await _add_emptied_segments(replicas.members[1].log)
        await replicas.kill(1)  # Reads from memory would not end with a segment.
        await replicas.restart(1)
        replicas.tell()
        assert len(list(iter_batches(await replicas.until_identical()))) == EMPTIED


@pytest.mark.parametrize("has_memory", [True, pytest.param(False, marks=pytest.mark.interpreted)])
async def test_a_consumer_gets_no_empty_batch_between_records(has_memory, monkeypatch):
    """kafka-go crashes at two in a row. Without memory, a large batch stays in its file."""
    if not has_memory:
        monkeypatch.setattr(SendMemory, "filtered_bytes", lambda _: 0)
    header = read_header(records(b"gone"))._replace(partition_leader_epoch=0)
    async with Replicas(1) as replicas:
        replicas.create(1, cleanup_policy="compact")
        replicas.tell()
        log = replicas.members[1].log
        for offset in range(0, 12, 3):
            for emptied in offset, offset + 1:
                log.append_as_follower(bytes(empty_batch(header._replace(base_offset=emptied))))
            log.append_as_leader(records(bytes(100_000 * (offset == 6)), keys=[b"key"]), 0, NOW)
        await settle(log)
        await replicas.stop(1)
        await replicas.restart(1)
        replicas.tell()
        offset, received = 0, []
        while offset < 12:
            found = await replicas.fetch(1, offset)
            offset = found.next_offset
            for part in found.records:
                is_stored = isinstance(part, FileSlice)
                received += (
                    ["stored"] if is_stored else [h.base_offset for _, h in iter_batches(part)]
                )
        assert received == [2, 5, 8 if has_memory else "stored", 11]


async def test_a_few_stalled_consumers_do_not_limit_the_others_to_one_batch():
    async with unhurried_node() as node:
        await node.create("t", cleanup_policy="compact")
        client = await node.connect()
        for _ in range(10):
            await produce(client, "t", records(bytes(16_000), keys=[b"key"]))
        node.node.replicas.sending.bytes += MAX_NODE_MEMORY_BYTES // 2
        (data,) = await fetch(client, fetch_request("t", 0))
    assert len(list(iter_batches(data.records))) == 10


@pytest.mark.parametrize("is_cached", [False, True])
@pytest.mark.parametrize("limit", [1, 7, EMPTIED])
async def test_the_last_empty_batch_takes_the_consumer_to_its_limit(is_cached, limit):
    h, settings = Harness(), config(cleanup_policy="compact")
    manager = await h.manager(settings)
    await _add_emptied_segments(manager.create("t", 0, TOPIC_ID))
    await manager.close()
    log = (await h.manager(settings)).get("t", 0)
    assert len(list(iter_batches(await read_all(log)))) == EMPTIED  # as a follower reads
    h.disk.cached = is_cached

    def read_from(offset):
        return log.read(offset, 1 << 20, limit_offset=limit)

    found = skip_empty_batches(read_from(0), read_from)
    found = found if isinstance(found, ReadResult) else await found
    assert (found.first_offset, found.next_offset) == (limit - 1, limit)


@pytest.mark.parametrize("place", range(3))
async def test_a_record_beside_empty_batches_is_not_skipped(place):
    h, settings = Harness(), config(cleanup_policy="compact")
    manager = await h.manager(settings)
    log = manager.create("t", 0, TOPIC_ID)
    header = read_header(records(b"gone"))._replace(partition_leader_epoch=0)
    for offset in range(4):
        if offset in (place, 3):
            log.append_as_leader(records(b"kept", keys=[b"key"]), 0, NOW)
        else:
            log.append_as_follower(bytes(empty_batch(header._replace(base_offset=offset))))
        if offset == 2:
            log.roll(NOW)
    await settle(log)
    await manager.close()
    log = (await h.manager(settings)).get("t", 0)  # A file gives all its batches in one buffer.

    def read_from(offset):
        return log.read(offset, 1 << 20, limit_offset=4)

    found = skip_empty_batches(read_from(0), read_from)
    found = found if isinstance(found, ReadResult) else await found
    assert found.first_offset <= place < found.next_offset


@pytest.mark.parametrize("place", range(3))
def test_a_record_in_any_buffer_of_a_result_is_not_skipped(place):
    empty = bytes(empty_batch(read_header(records(b"gone"))))
    buffers = [records(b"kept") if number == place else empty for number in range(3)]
    found = ReadResult(buffers, sum(map(len, buffers)), 0, 3)
    assert skip_empty_batches(found, lambda _: pytest.fail("the read went on")) is found
