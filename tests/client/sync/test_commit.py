"""A commit after each record: whatever happens to one, the group has its offset when it returns."""

import asyncio
import signal
import threading
from contextlib import contextmanager

import pytest

from dev.support.fake_broker import Fault
from pegel import AsyncClient, BrokerError, Client, CommitFailedError
from pegel.consumer import consumer as consumer_module
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.offset_commit import OffsetCommitRequest
from pegel.sync import direct_calls
from tests.client.consumer.group_members import fill
from tests.client.sync.served import served


class Blocking:
    """Gives a consumer for asyncio the interface of the synchronous one."""

    def __init__(self, runner, consumer):
        self._run, self._consumer = runner.run, consumer

    def __next__(self):
        return self._run(self._consumer.__anext__())

    def commit(self, *offsets):
        self._run(self._consumer.commit(*offsets))


@contextmanager
def synchronous(cluster, **options):
    with Client(cluster.bootstrap) as client, client.consumer("t", **options) as consumer:
        yield client, consumer


@contextmanager
def for_asyncio(cluster, **options):
    async def open_both():
        client = AsyncClient(cluster.bootstrap)
        return client, client.consumer("t", **options)

    with asyncio.Runner() as runner:
        client, consumer = runner.run(open_both())
        try:
            yield client, Blocking(runner, consumer)
        finally:
            runner.run(client.close())


@contextmanager
def committing(interface, commit="manual"):
    """A consumer that has committed each of its first three records."""
    with served(1) as cluster:
        cluster.add_topic("t", partitions=1)
        fill(cluster, 20)
        with interface(cluster, group="g", commit=commit) as (client, consumer):
            for _ in range(3):
                next(consumer)
                consumer.commit()
            yield cluster, client, consumer


def stored(cluster):
    return cluster.group("g").offsets["t", 0][0]


both = pytest.mark.parametrize("interface", [synchronous, for_asyncio])


@both
@pytest.mark.parametrize("commit", ["manual", "batch"])
def test_each_commit_is_one_request(interface, commit):
    with committing(interface, commit) as (cluster, _, consumer):
        for offset in range(4, 21):
            next(consumer)
            consumer.commit(None if offset % 2 else {("t", 0): offset})
            assert stored(cluster) == offset
        assert len(cluster.requests(OffsetCommitRequest)) == 20


@both
@pytest.mark.parametrize("commit", ["manual", "batch"])
@pytest.mark.parametrize(
    "fault", [Fault.DROP, Fault.DROP_AFTER, ErrorCode.NOT_COORDINATOR], ids=lambda fault: fault.name
)
def test_a_failed_attempt_is_repeated(interface, commit, fault):
    with committing(interface, commit) as (cluster, _, consumer):
        cluster.script(ApiKey.OFFSET_COMMIT, fault)
        for offset in (4, 5, 6):
            next(consumer)
            consumer.commit()
            assert stored(cluster) == offset


@both
def test_a_slow_commit_is_not_sent_again(interface, monkeypatch):
    with committing(interface, "batch") as (cluster, _, consumer):
        for module in (consumer_module, direct_calls):
            monkeypatch.setattr(module, "BRIEFLY", 0.0)
        for offset in range(4, 10):
            next(consumer)
            consumer.commit()
            assert stored(cluster) == offset
        assert len(cluster.requests(OffsetCommitRequest)) == 9


@both
def test_a_refusal_is_raised(interface):
    with committing(interface) as (cluster, _, consumer):
        cluster.script(ApiKey.OFFSET_COMMIT, *[ErrorCode.UNKNOWN_MEMBER_ID] * 2)
        next(consumer)
        with pytest.raises(CommitFailedError):
            consumer.commit()
        assert stored(cluster) == 3


def test_a_failed_send_holds_the_commit_back():
    with committing(synchronous) as (cluster, client, consumer), client.producer() as producer:
        cluster.script(ApiKey.PRODUCE, ErrorCode.INVALID_RECORD)
        producer.send_soon("t", next(consumer).value)
        with pytest.raises(BrokerError, match="INVALID_RECORD"):
            consumer.commit()
        assert stored(cluster) == 3


def test_automatic_commits_go_on_after_an_interrupted_commit():
    def interrupt(broker, message, version):
        signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)  # and never respond

    with committing(synchronous, "batch") as (cluster, _, consumer):
        cluster.script(ApiKey.OFFSET_COMMIT, interrupt)
        next(consumer)
        with pytest.raises(KeyboardInterrupt):
            consumer.commit()
        next(consumer)
        next(consumer)
        consumer.close()
        assert stored(cluster) == 5
