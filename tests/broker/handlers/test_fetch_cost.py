"""A fetch works only on what has changed, and leaves nothing behind."""

from random import Random

import pytest

import pegel
from dev.support.calls import counting_calls
from dev.support.node import fetch, fetch_request, produce, records, size_of, unhurried_node
from dev.support.waiting import until
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.fetch import FetchResponse
from pegel_broker.replication.leader import consumer_fetch
from pegel_broker.replication.leader.reading import ConsumerReader

LONG = 100_000  # ms


def admin_of(node):
    return pegel.AsyncClient(f"127.0.0.1:{node.node.addresses.client[1]}")


async def send_waiting(node, client, request):
    await client.send(request, 12)
    await until(lambda: node.node.replicas.purgatory.by_kind()["fetch"], pause=0)


async def received(client):
    return (await client.receive(FetchResponse, 12))[1].responses[0].partitions


@pytest.mark.interpreted
@pytest.mark.parametrize("has_session", [False, True])
async def test_unchanged_partitions_are_not_read_again(monkeypatch, has_session):
    async with unhurried_node() as node:
        await node.create("t", 8)
        consumer, producer = await node.connect(), await node.connect()
        first = fetch_request("t", *[0] * 8, session=(0, 0 if has_session else -1))
        session_id = (await consumer.ask(first, 12, FetchResponse)).session_id
        read, seen = ConsumerReader.read, []
        monkeypatch.setattr(
            ConsumerReader, "read", lambda *given: seen.append(given[2].partition) or read(*given)
        )
        again = fetch_request("t", *[0] * 8, max_wait_ms=LONG)
        if has_session:
            again = fetch_request("t", max_wait_ms=LONG, session=(session_id, 1))
        await send_waiting(node, consumer, again)
        await produce(producer, "t", records(b"x"), partition=5)
        assert [p.partition_index for p in await received(consumer) if size_of(p)] == seen == [5]

        consumer.close()
        await until(lambda: not node.node.replicas.replica("t", 0).quiet_readers, pause=0)
        assert not len(node.node.broker.fetch_sessions)


@pytest.mark.ci
@pytest.mark.parametrize("seed", range(3))
async def test_an_old_connection_gets_what_a_new_one_gets(seed):
    rng = Random(seed)
    async with unhurried_node() as node, admin_of(node) as client:
        await node.create("t", 3)
        old, offsets = await node.connect(), [0, 0, 0]
        for _ in range(40):
            partition = rng.randrange(3)
            match rng.choices(["write", "trim", "recreate", "wait"], [4, 2, 1, 2])[0]:
                case "write":
                    await produce(old, "t", records(b"x"), partition=partition)
                case "trim":
                    log = node.node.replicas.replica("t", partition).log
                    log.delete_records_before(log.high_watermark)
                case "recreate":
                    await client.delete_topic("t")
                    await node.create("t", 3)
            request = fetch_request("t", *offsets)
            request.isolation_level = rng.randrange(2)
            found = await fetch(old, request)
            assert found == await fetch(await node.connect(), request)
            offsets = [data.high_watermark for data in found]


async def test_a_quiet_partition_that_is_deleted_ends_the_wait():
    async with unhurried_node() as node, admin_of(node) as client:
        await node.create("t")
        consumer = await node.connect()
        await fetch(consumer, fetch_request("t", 0))
        await send_waiting(node, consumer, fetch_request("t", 0, max_wait_ms=10 * LONG))
        await client.delete_topic("t")
        assert (await received(consumer))[0].error_code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION


async def test_waiting_for_min_bytes_costs_each_write_the_same():
    batch, writes = records(b"x"), 200
    async with unhurried_node() as node:
        await node.create("t", 4)
        consumer, producer = await node.connect(), await node.connect()
        await produce(producer, "t", batch)
        request = fetch_request("t", 0, 0, 0, 0, max_wait_ms=LONG, min_bytes=writes * len(batch))
        await send_waiting(node, consumer, request)
        costs = []
        for number in range(1, writes):
            with counting_calls() as count:
                await produce(producer, "t", batch, partition=number % 4)
            costs.append(count.calls)
        assert [size_of(data) for data in await received(consumer)] == [50 * len(batch)] * 4
        assert min(costs[-20:]) < 1.1 * min(costs[10:30])


@pytest.mark.parametrize("written", [[], [0], [7], [1, 2, 6]])
async def test_a_fetch_that_takes_turns_gets_the_same_response(monkeypatch, written):
    async with unhurried_node() as node:
        await node.create("t", 8)
        client, request = await node.connect(), fetch_request("t", *[0] * 8)
        for partition in written:
            await produce(client, "t", records(b"x"), partition=partition)
        expected = await fetch(client, request)
        monkeypatch.setattr(consumer_fetch, "READS_PER_TURN", 2)
        assert await fetch(await node.connect(), request) == expected


@pytest.mark.interpreted
async def test_a_fetch_does_not_wait_for_a_record_that_arrived_during_its_pause(monkeypatch):
    async with unhurried_node() as node:
        await node.create("t", 3)
        consumer, producer = await node.connect(), await node.connect()
        monkeypatch.setattr(consumer_fetch, "READS_PER_TURN", 1)
        go_on = consumer_fetch._fetch_in_turns

        async def after_a_write(*given):
            await produce(producer, "t", records(b"x"), partition=0)
            return await go_on(*given)

        monkeypatch.setattr(consumer_fetch, "_fetch_in_turns", after_a_write)
        found = await fetch(consumer, fetch_request("t", 0, 0, 0, max_wait_ms=10 * LONG))
        assert [p.partition_index for p in found if size_of(p)] == [0]
