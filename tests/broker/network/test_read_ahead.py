"""How far a broker reads ahead of its writes, for producers that do not wait for followers."""

import errno

import pytest

from dev.support.logs import NOW, TOPIC_ID, Harness, batch, drain, settle
from dev.support.node import produce, produce_request, records, running_node
from dev.support.waiting import until
from pegel.protocol.messages.api_versions import ApiVersionsRequest, ApiVersionsResponse
from pegel_broker.log.directory import log_directory
from pegel_broker.network import requests

# Two of these exceed the limit of the tests.
BATCH = records(b"x" * 600)


@pytest.fixture(autouse=True)
def small_limit(monkeypatch):
    monkeypatch.setattr(requests, "READ_AHEAD_BYTES", 1_000)


async def _log_with_held_writes(node):
    await node.create("t")
    await produce(await node.connect(), "t", BATCH)
    writes = node.node.world.new_disk_queue.named("log-write")
    writes.hold()
    writes.run(lambda: None, lambda _: None)  # Otherwise the event loop would write.
    return node.node.broker.replicas.replica("t", 0).log, writes


@pytest.mark.parametrize(("acks", "taken"), [(0, 2), (1, 2), (-1, 6)])
async def test_only_acks_all_is_read_far_ahead_of_the_writes(acks, taken):
    async with running_node() as node:
        log, writes = await _log_with_held_writes(node)
        producer, other = await node.connect(), await node.connect()
        for _ in range(6):
            await producer.send(produce_request("t", BATCH, acks=acks), 9)
        await until(lambda: log.log_end_offset > taken)
        await other.ask(ApiVersionsRequest(), 0, ApiVersionsResponse)
        assert log.log_end_offset == 1 + taken
        writes.release()
        await until(lambda: log.state.durability.written_offset == 7)


async def test_a_small_producer_does_not_wait_for_the_records_of_a_large_one():
    async with running_node() as node:
        log, writes = await _log_with_held_writes(node)
        large, small = await node.connect(), await node.connect()
        for _ in range(6):
            await large.send(produce_request("t", BATCH, acks=0), 9)
        for _ in range(4):
            await small.send(produce_request("t", records(b"x"), acks=0), 9)
        await until(lambda: log.log_end_offset == 1 + 2 + 4)
        writes.release()


async def _waiting_producer(harness):
    manager = await harness.manager()
    log, resumed = manager.create("t", 0, TOPIC_ID), []
    await settle(log)
    assert not log.await_written(resumed.clear)
    harness.queues.hold("log-write")
    log.append_as_leader(batch(size=100_000), 0, NOW)
    assert log.await_written(lambda: resumed.append(True))
    await drain()
    assert not resumed
    return manager, log, resumed


async def test_a_producer_waits_for_neither_syncs_nor_later_records(monkeypatch):
    monkeypatch.setattr(log_directory, "CROWDED_BYTES", 1_000)
    harness = Harness()
    manager, log, resumed = await _waiting_producer(harness)
    syncs = "log-journal", "log-sync-0", "log-sync-1", "log-sync-2"
    harness.queues.hold(*syncs)
    log.append_as_leader(batch(size=100_000), 0, NOW)
    harness.disk.fault = lambda _call, _path: harness.queues.hold("log-write")  # after one write
    harness.queues.release("log-write")
    await until(lambda: resumed)
    assert (
        log.state.durability.durable_offset
        < log.state.durability.written_offset
        < log.log_end_offset
    )
    harness.disk.fault = None
    harness.queues.release("log-write", *syncs)
    await manager.close()


@pytest.mark.parametrize("event", ["failed", "deleted", "disk failed", "disk full"])
async def test_a_producer_goes_on_to_get_its_error(event):
    def refuse(_call, path):
        if path.endswith(".log"):
            raise OSError(errno.ENOSPC, "No space left on device", path)

    harness = Harness()
    manager, log, resumed = await _waiting_producer(harness)
    if event == "failed":
        log.fail("damaged")
    elif event == "deleted":
        manager.delete("t", 0)
    elif event == "disk failed":
        manager.directories[0].fail("broken")
    else:
        harness.disk.fault = refuse
        harness.queues.release("log-write")
    await until(lambda: resumed)
    assert resumed == [True]
    assert log.state.durability.written_offset == 0
    harness.disk.fault = None
    harness.queues.release("log-write")
    await manager.close()
