"""What is deleted or closed is freed at once, because nodes hardly ever run a full collection."""

import asyncio
from contextlib import suppress
from functools import partial

import pytest

import pegel
from dev.simulation.cluster.story import story
from dev.support.cycles import garbage_of_servers
from dev.support.tiers import marked


async def topics(client, name):
    await client.create_topic(name, partitions=4, config={"cleanup.policy": "compact"})
    await client.send_many(name, [b"value"] * 8, keys=[b"%d" % n for n in range(8)])
    async with client.consumer(name, offset_reset="earliest") as consumer:
        await consumer.next_batch()
        await client.delete_topic(name)


async def groups(client, name, protocol):
    consumer = partial(
        client.consumer, "t", group=name, offset_reset="earliest", group_protocol=protocol
    )
    async with consumer() as first:
        await first.next_batch()
        await first.commit()
        async with consumer() as second:
            await asyncio.gather(first.next_batch(timeout=6), second.next_batch(timeout=6))
    await client.admin.delete_group(name)


async def waiting_fetches(client, _name):
    async with client.consumer("t", min_bytes=10_000, max_wait=20) as consumer:
        await consumer.next_batch(timeout=0.5)
        await client.send("t", b"too little")


async def producers(client, name):
    async with client.producer() as producer:
        await producer.send("t", b"idempotent")
    async with client.producer(transactional_id=name) as producer:
        async with producer.transaction():
            await producer.send("t", b"committed")
        with suppress(LookupError):
            async with producer.transaction():
                await producer.send("t", b"aborted")
                raise LookupError


async def moved_replicas(client, name):
    await client.admin.create_topic(name, assignment={0: [1, 2]})
    await client.send(name, b"value")
    await client.admin.alter_reassignments({pegel.TopicPartition(name, 0): [3, 2]})
    while await client.admin.list_reassignments():
        await client.send(name, b"value")
    await client.delete_topic(name)


async def workers(client, name):
    await client.create_topic(name, partitions=1)
    await client.admin.alter_config("group", name, {"share.auto.offset.reset": "earliest"})
    await client.send(name, b"job")
    async with client.queue(name, group=name) as worker:
        await anext(worker)
    await client.delete_topic(name)
    await client.admin.delete_group(name)


async def waiting_workers(client, name):
    async with client.queue("t", group=name) as worker:
        with suppress(TimeoutError):
            await asyncio.wait_for(anext(worker), 8)


async def locks(client, name):
    async with client.lock(name):
        await client.admin.events(after=10**6, max_wait=0.1)


KINDS = {
    "topics": topics,
    "classic groups": partial(groups, protocol="classic"),
    "consumer groups": partial(groups, protocol="consumer"),
    "waiting fetches": waiting_fetches,
    "producers": producers,
    "moved replicas": moved_replicas,
    "workers": workers,
    "waiting workers": waiting_workers,
    "locks": locks,
}


def visit(told, churn, name):
    """Run ``churn`` with a client of its own, whose connections close afterwards."""
    loop, client, _ = told.cluster.client(name)

    async def run():
        async with client:
            await churn(client, name)

    told.cluster.complete(loop, run(), 60.0)
    told.pass_time(1.0)


@pytest.mark.parametrize("kind", marked(KINDS, pytest.mark.ci, except_for=["topics"]))
def test_churn_leaves_no_cycles(kind):
    with story() as told:
        told.write(b"first")
        with garbage_of_servers() as garbage:
            visit(told, KINDS[kind], "visitor")
        assert not garbage
        for machine in told.cluster.nodes.values():
            sessions = machine.node.broker.fetch_sessions._sessions.values()
            assert all(session.privileged for session in sessions)


@pytest.mark.ci
def test_moving_leaders_and_coordinators_leaves_no_cycles():
    with story() as told:
        told.write(b"first")
        for kind in ("consumer groups", "producers", "workers"):
            visit(told, KINDS[kind], kind.replace(" ", "-"))
        with garbage_of_servers() as garbage:
            for machine in told.cluster.nodes.values():
                machine.pause()
                told.pass_time(10.0)
                machine.resume()
                told.until_healthy()
        assert not garbage
