"""Whatever has ``__index__``, as NumPy's integers have, is an integer in every argument."""

from contextlib import aclosing

import pytest

import pegel
from pegel.arguments.integers import as_int, with_ints
from tests.client.consumer.simulated import simulated
from tests.client.producer.harness import connected
from tests.client.sync.served import served

TIME = 1_700_000_000_000


class N:
    """Has nothing but ``__index__``, so it fails wherever it is not converted."""

    def __init__(self, number):
        self._number = number

    def __index__(self):
        return self._number


class Array(list):
    """Like NumPy's arrays, has the method and refuses it."""

    def __index__(self):
        raise TypeError("only integer scalar arrays can be converted to a scalar index")


def test_only_integers_are_converted():
    for other in True, 1.5, "1", None, Array([1]):
        assert as_int(other) is other
    converted = with_ints({pegel.TopicPartition("t", N(1)): Array([N(2), {N(3)}, b"4"])})
    assert converted == {("t", 1): [2, {3}, b"4"]}
    assert type(next(iter(converted))) is pegel.TopicPartition


@pytest.mark.parametrize("interceptors", [(), [pegel.ProducerInterceptor()]], ids=["plain", "seen"])
def test_records_and_the_options_of_their_producer(interceptors):
    options = pegel.ClientOptions(request_timeout=N(60))
    with served() as cluster, pegel.Client(cluster.bootstrap, options=options) as client:
        client.create_topic("t", partitions=N(2), replication=N(1), timeout=N(60))
        producer = client.producer(
            acks=N(1),
            compression="gzip",
            compression_level=N(1),
            linger_ms=N(1),
            batch_bytes=N(1000),
            buffer_bytes=N(2000),
            max_in_flight=N(1),
            partitioner=lambda *_: N(1),
            interceptors=interceptors,
        )
        where = {"partition": N(1), "timestamp": N(TIME)}
        assert producer.send("t", b"", **where, timeout=N(60)) == ("t", 1, 0, TIME)
        assert producer.send_soon("t", b"", **where).result(N(60)) == ("t", 1, 1, TIME)
        assert producer.send_soon("t", b"", key=b"key").result().partition == 1
        producer.flush(N(60))
        for times in N(TIME), Array([N(TIME), TIME]):
            sent = producer.send_many(
                "t", [b""] * 2, partition=N(1), timestamps=times, timeout=N(60)
            )
            assert [(one.partition, one.timestamp) for one in sent.ranges] == [(1, TIME)]
        with pytest.raises(TypeError, match="a partition must be an int, not float"):
            producer.send("t", b"", partition=1.0)
        producer.close(N(60))
        client.close(N(60))


@pytest.mark.parametrize("where", [{"partition": N(0)}, {"timestamp": N(TIME)}])
async def test_a_partition_or_a_timestamp_alone(where):
    async with connected() as (_, client), client.producer() as producer:
        delivery = await producer.send_soon("t", b"", **where)
        for sent in await delivery, await producer.send("t", b"", **where):
            assert sent.partition == 0
            assert (sent.timestamp == TIME) == ("timestamp" in where)


@simulated
async def test_a_consumer(site):
    producer, tp = site.client.producer(), ("orders", N(1))
    for _ in range(5):
        await producer.send_soon("orders", b"", partition=N(1), timestamp=N(TIME))
    await producer.close()
    consumer = site.member(max_records=N(2), fetch_bytes=N(1000), heartbeat_interval=N(1))
    await consumer.wait_for_assignment(N(30))
    await consumer.seek_to_time(N(TIME), tp)
    assert (await consumer.offsets_at(N(TIME)))["orders", 1] == 0
    assert len(await consumer.next_batch(N(30))) == 2
    assert len((await consumer.next_batches(N(30), max_records=N(1)))[0]) == 1
    assert consumer.reached({tp: N(3)})
    assert not consumer.reached({tp: N(4)})
    consumer.seek(tp, N(4))
    await consumer.commit(
        {tp: N(4), ("orders", 0): pegel.CommittedOffset(N(0), N(0))}, timeout=N(9)
    )
    assert (await consumer.committed(tp, timeout=N(9)))["orders", 1].offset == 4
    await consumer.close(N(9))


@simulated
async def test_admin_calls(site):
    admin, tp = site.client.admin, pegel.TopicPartition("n", N(0))
    await admin.create_topic(
        "n", assignment={N(0): Array([N(1), N(2)])}, config={"retention.ms": N(10**9)}
    )
    await admin.grow_topic("n", N(2))
    await site.client.send_many("n", [b""] * 3, partition=N(0))
    assert await admin.delete_records({tp: N(2)}, timeout=N(9)) == {("n", 0): 2}
    await admin.alter_group_offsets("g", {tp: N(2)})
    assert await site.offsets() == {0: 2}


@simulated
async def test_queues_locks_and_shared_values(site):
    class Stop:
        def is_set(self):
            return bool(jobs)

    client, jobs = site.client, []
    await site.write(b"job", 0)

    async def handle(job):
        jobs.append(job.value)

    numbers = {"concurrency": N(2), "attempts": N(2), "backoff": (N(1), N(2)), "timeout": N(9)}
    await client.work("orders", handle, group="w", stop=Stop(), prefetch=N(1), **numbers)
    assert jobs == [b"job"]
    await client.queue("orders", group="w", prefetch=N(2), attempts=N(2), dead_letters="t").close()
    ownership = await client.lock("lock", ttl=N(5), timeout=N(9)).acquire(N(9))
    assert not await ownership.lost.wait(N(1))
    revision = (await client.state.entries(timeout=N(9))).revision
    await client.state.put("key", b"value", timeout=N(9))
    async with aclosing(client.state.watch("key", from_revision=N(revision + 1))) as changes:
        assert (await anext(changes)).key == "key"
