"""What waits in a broker, or is cached there, takes a bounded amount of memory."""

import asyncio
import gc

import pytest

from dev.simulation.cluster.story import story
from pegel.protocol.messages.produce import ProduceRequest
from pegel_addons.queues.broker.leader import batch_cache
from pegel_broker.handlers.request import Request


def alive(kind):
    return [each for each in gc.get_objects() if type(each) is kind]


def test_a_write_that_waits_for_followers_does_not_keep_its_records():
    with story() as told:
        told.write(b"first")
        leader = told.cluster.nodes[told.leader]
        follower = next(each for each in told.cluster.nodes.values() if each is not leader)

        async def write():
            sent = asyncio.ensure_future(told.client.send("t", bytes(100_000)))
            await asyncio.sleep(0.05)
            messages = [r.message for r in alive(Request) if r.broker is leader.node.broker]
            (waiting,) = [each for each in messages if isinstance(each, ProduceRequest)]
            assert waiting.topic_data[0].partition_data[0].records is None
            await sent

        follower.pause()
        told.run(write(), 60.0)
        follower.resume()
        told.until_healthy()


@pytest.mark.ci
def test_a_queue_with_a_backlog_in_many_partitions_caches_only_some(monkeypatch):
    monkeypatch.setattr(batch_cache, "CACHED_BYTES_MAX", 50_000)
    jobs = [b"%1000d" % number for number in range(200)]

    async def work(client):
        await client.admin.create_topic("jobs", assignment={p: [1] for p in range(10)})
        await client.admin.alter_config("group", "g", {"share.auto.offset.reset": "earliest"})
        await client.send_many("jobs", jobs, keys=[job.strip() for job in jobs])
        async with client.queue("jobs", group="g") as worker:
            done = [(await anext(worker)).value for _ in range(60)]
            cached = [batch for each in alive(batch_cache.BatchCache) for batch in each.batches]
            assert 0 < sum(len(batch.data) for batch in cached) <= 50_000
            done += [(await anext(worker)).value for _ in range(140)]
        assert sorted(done) == jobs

    gc.collect()
    with story() as told:
        told.run(work(told.client), 120.0)
