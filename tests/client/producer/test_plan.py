"""What the producer decides to send, without a broker or a connection."""

from __future__ import annotations

import asyncio
from math import inf

from pegel.cluster.metadata_cache import ClusterView
from pegel.producer.accumulator import PartitionQueue
from pegel.producer.batch import ProducerBatch
from pegel.producer.idempotence import ProducerIdentity
from pegel.producer.plan import SendLimits, plan_request, plan_sending
from pegel.protocol.messages.metadata import (
    MetadataResponse,
    MetadataResponseBroker,
    MetadataResponsePartition,
    MetadataResponseTopic,
)


def _limits(linger=0.0, request_bytes=1_000_000):
    return SendLimits(linger=linger, max_in_flight=5, request_bytes=request_bytes, compresses=False)


def _view(*leaders):
    partitions = [
        MetadataResponsePartition(partition_index=index, leader_id=leader)
        for index, leader in enumerate(leaders)
    ]
    view = ClusterView()
    view.apply(
        MetadataResponse(
            brokers=[MetadataResponseBroker(node_id=n, host="h", port=n) for n in (1, 2)],
            topics=[MetadataResponseTopic(name="t", partitions=partitions)],
        )
    )
    return view


def _queue(partition, records=1, created=0.0):
    """A queue with one open batch, in which each record counts as 100 bytes."""
    queue = PartitionQueue("t", partition)
    batch = ProducerBatch("t", partition, asyncio.get_running_loop(), created, 60.0)
    batch.extend([b"v"] * records, None, None, 0, 100 * records)
    queue.add(batch)
    return queue


async def test_due_queues_go_to_their_leaders_and_the_plan_takes_no_batch():
    first, second, third, leaderless = queues = [_queue(partition) for partition in range(4)]
    view = _view(1, 2, 1, -1)
    plan = plan_sending(queues, view, _limits(), now=0.0)
    assert plan.by_leader == {view.brokers[1]: [first, third], view.brokers[2]: [second]}
    assert (plan.leaderless, plan.next_due) == ([leaderless], inf)
    assert all(queue.open and queue.pending and not queue.in_flight for queue in queues)


async def test_a_flush_ends_the_linger_but_not_a_back_off():
    lingering, failed = queues = [_queue(0, created=1.0), _queue(1)]
    failed.retry_at = 3.0
    view, limits = _view(1, 1), _limits(linger=0.5)
    plan = plan_sending(queues, view, limits, now=1.0)
    assert (plan.by_leader, plan.next_due) == ({}, 1.5)
    plan = plan_sending(queues, view, limits.without_linger(), now=1.0)
    assert (plan.by_leader, plan.next_due) == ({view.brokers[1]: [lingering]}, 3.0)


async def test_a_request_skips_batches_that_do_not_fit_but_takes_a_large_one_alone():
    small, large, last = _queue(0), _queue(1, records=50), _queue(2)
    limits = _limits(request_bytes=1_000)
    assert plan_request([small, large, last], limits, 0.0, budget=100) == ([small, last], 98)
    assert plan_request([large, small, last], limits, 0.0, budget=100) == ([large], 50)


async def test_a_request_ends_with_the_batch_that_uses_up_the_encoding_budget():
    queues = [_queue(partition, records=10) for partition in range(3)]
    assert plan_request(queues, _limits(), 0.0, budget=15) == (queues[:2], -5)


async def test_a_queue_that_needs_a_new_epoch_is_not_planned_until_it_is_prepared():
    queue = _queue(0)
    queue.needs_epoch = True
    assert plan_request([queue], _limits(), 0.0, budget=10) == ([], 10)
    assert queue.prepare(ProducerIdentity(7, 0))
    assert plan_request([queue], _limits(), 0.0, budget=10) == ([queue], 9)
