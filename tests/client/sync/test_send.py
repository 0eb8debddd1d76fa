"""``send`` of the synchronous producer: whatever happens, each record is written once, in order."""

from __future__ import annotations

import random
import signal
import threading
from contextlib import contextmanager

import pytest

from dev.support.fake_broker import Fault
from dev.support.tiers import quick_first
from pegel import BrokerError, Client, ClosedError, RequestTimeoutError
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch import decode_batch
from pegel.sync import direct_calls
from tests.client.sync.served import served


@contextmanager
def connected():
    """A cluster, and a producer that has written one record to it."""
    with served(1) as cluster, Client(cluster.bootstrap) as client:
        client.create_topic("t", partitions=1)
        with client.producer() as producer:
            producer.send("t", b"first")
            yield cluster, producer


def written(cluster):
    batches = cluster.topics["t"].partitions[0].batches
    return [value for _, data in batches for value in decode_batch(data).values][1:]


@pytest.mark.parametrize(
    "fault",
    [Fault.DROP, Fault.DROP_AFTER, ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.UNKNOWN_PRODUCER_ID],
    ids=lambda fault: fault.name,
)
def test_a_record_that_is_retried_is_written_once(fault):
    with connected() as (cluster, producer):
        cluster.script(ApiKey.PRODUCE, fault)
        assert [producer.send("t", b"%d" % n).offset for n in (1, 2, 3)] == [1, 2, 3]
        assert written(cluster) == [b"1", b"2", b"3"]


def test_a_refusal_is_raised_and_not_sent_again():
    with connected() as (cluster, producer):
        cluster.script(ApiKey.PRODUCE, ErrorCode.INVALID_RECORD)
        with pytest.raises(BrokerError) as caught:
            producer.send("t", b"refused")
        assert caught.value.code == ErrorCode.INVALID_RECORD
        producer.send("t", b"next")
        producer.flush()
        assert written(cluster) == [b"next"]


def test_the_timeout_of_a_call():
    with connected() as (cluster, producer):
        cluster.script(ApiKey.PRODUCE, Fault.SILENCE_AFTER)
        with pytest.raises(RequestTimeoutError, match="may still be written"):
            producer.send("t", b"", timeout=0.05)
        producer.close(timeout=0)
        with pytest.raises(ClosedError):
            producer.send("t", b"")


@pytest.mark.parametrize("seed", quick_first(range(10), quick=2, ci=0))
def test_threads_share_a_producer_while_connections_break(seed):
    with connected() as (cluster, producer):
        offsets = {}

        def work(name):
            rng = random.Random(f"{seed} {name}")
            for n in range(100):
                value = b"%d %d" % (name, n)
                if rng.random() < 0.02:
                    cluster.script(ApiKey.PRODUCE, rng.choice([Fault.DROP, Fault.DROP_AFTER]))
                if rng.random() < 0.1:
                    producer.send_soon("t", value)
                else:
                    offsets[value] = producer.send("t", value).offset

        threads = [threading.Thread(target=work, args=(name,)) for name in range(3)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        producer.flush()
        found = written(cluster)
    for name in range(3):
        mine = [value for value in found if value.startswith(b"%d " % name)]
        assert mine == [b"%d %d" % (name, n) for n in range(100)]
    assert all(found[offset - 1] == value for value, offset in offsets.items())


def test_an_acknowledgement_after_the_brief_wait_is_returned(monkeypatch):
    monkeypatch.setattr(direct_calls, "_BRIEFLY", 0.0)
    with connected() as (cluster, producer):
        cluster.script(ApiKey.PRODUCE, Fault.DROP)
        assert [producer.send("t", b"%d" % n).offset for n in (1, 2)] == [1, 2]
        assert written(cluster) == [b"1", b"2"]


def test_an_interrupted_send_is_withdrawn():
    def interrupt(key, partitions):  # runs while the caller waits
        if key == b"interrupted":
            signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)
        return 0

    with served(1) as cluster, Client(cluster.bootstrap) as client:
        client.create_topic("t", partitions=1)
        client.send("t", b"first")
        with client.producer(linger_ms=60_000, partitioner=interrupt) as producer:
            producer.send_soon("t", b"before")
            with pytest.raises(KeyboardInterrupt):
                producer.send("t", b"interrupted", key=b"interrupted")
            producer.send_soon("t", b"after")
        assert written(cluster) == [b"before", b"after"]


def test_the_error_of_a_partitioner_reaches_the_caller():
    with served(1) as cluster, Client(cluster.bootstrap) as client:
        client.create_topic("t", partitions=1)
        with client.producer(partitioner=lambda key, count: 0 // int(key)) as producer:
            producer.send("t", b"first", key=b"1")
            with pytest.raises(ZeroDivisionError):
                producer.send("t", b"lost", key=b"0")
            producer.send("t", b"next", key=b"1")
        assert written(cluster) == [b"next"]


def test_a_topic_that_is_created_again_gets_the_next_record():
    with served(1) as cluster, Client(cluster.bootstrap) as client:
        for _ in range(2):
            client.create_topic("t", partitions=1)
            assert [client.send("t", b"").offset for _ in range(3)] == [0, 1, 2]
            client.delete_topic("t")
