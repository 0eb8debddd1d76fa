"""Records for which no client waits are sent to followers in groups; others are not delayed."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine
from dataclasses import replace

import pytest

from dev.support.replicas import TOPIC, TOPIC_ID, Replicas, turns
from dev.support.waiting import until
from pegel.protocol.errors import ErrorCode
from pegel_broker.replication import peer_link
from pegel_broker.replication.leader import consumer_fetch as fetching_module
from pegel_broker.replication.leader import follower_fetch
from pegel_broker.replication.leader.list_offsets import LATEST
from pegel_broker.replication.partition import fetch_batching
from pegel_broker.replication.partition import replica as hosted_module
from pegel_broker.replication.results import OffsetResult

FOR_EVER = 60.0


@pytest.fixture(autouse=True)
def _held_for_ever(monkeypatch: pytest.MonkeyPatch) -> None:
    """Held records are sent only for a reason, however slow the machine is."""
    monkeypatch.setattr(fetch_batching, "BATCHING_SECONDS", FOR_EVER)
    monkeypatch.setattr(follower_fetch, "NEWS_WAIT_SECONDS", FOR_EVER)
    monkeypatch.setattr(peer_link, "LATE_AFTER", FOR_EVER)


def pair() -> Replicas:
    """Broker 1 will lead and 2 follow; a fetch does not time out before the test ends."""
    return Replicas(2, fetch_wait_max_ms=int(FOR_EVER * 1000))


async def held(replicas: Replicas) -> None:
    """Broker 1 leads, 2 follows; 2 has the first of two records, and the second is held."""
    replicas.create(1, 2, partitions=2)
    replicas.tell()
    follower = replicas.members[2].log
    await until(lambda: bool(replicas.members[1].replica().watchers))
    await replicas.produce(1, b"first", acks=1)
    await until(lambda: follower.log_end_offset == 1, "a record on its own goes at once")
    await replicas.produce(1, b"second", acks=1)
    await turns()
    assert follower.log_end_offset == 1


async def test_records_nobody_waits_for_are_sent_together(monkeypatch: pytest.MonkeyPatch) -> None:
    async with pair() as replicas:
        monkeypatch.setattr(fetch_batching, "BATCHING_SECONDS", 0.2)
        replicas.create(1, 2)
        replicas.tell()
        two = replicas.members[2]
        answers = []
        on_sent = fetch_batching.FetchBatching.on_sent
        monkeypatch.setattr(
            fetch_batching.FetchBatching, "on_sent", lambda it: answers.append(on_sent(it))
        )
        loop = asyncio.get_running_loop()
        began = loop.time()
        for number in range(20):
            await replicas.produce(1, b"%d" % number, acks=1)
            await asyncio.sleep(0)
        await until(lambda: two.log.log_end_offset == 20, "the time is up")
        assert len(answers) <= 2 + (loop.time() - began) / 0.2
        assert await two.values() == [b"%d" % number for number in range(20)]


async def _by_acks_all(replicas: Replicas) -> None:
    assert (await replicas.produce(1, b"third", acks=-1)).error is ErrorCode.NONE


async def _by_acks_all_elsewhere(replicas: Replicas) -> None:
    """Records of another partition for the same follower take the held ones along."""
    assert (await replicas.produce(1, b"third", acks=-1, partition=1)).error is ErrorCode.NONE


async def _by_a_consumer(replicas: Replicas) -> None:
    found = await replicas.fetch(1, 1, max_wait_ms=60_000)
    assert found.next_offset == 2


async def _by_a_consumer_that_does_not_wait(replicas: Replicas) -> None:
    """Like a consumer whose other partitions always have records."""
    assert (await replicas.fetch(1, 1)).next_offset == 2, "it finds what was acknowledged"


async def _by_a_consumer_of_all_there_is(replicas: Replicas) -> None:
    """There are records for it: the response contains them and the held ones."""
    assert (await replicas.fetch(1, 0, max_wait_ms=60_000)).next_offset == 2


async def _by_a_question_for_the_end(replicas: Replicas) -> None:
    manager = replicas.members[1].manager
    await manager.count_all([(TOPIC, 0)])
    found = manager.list_offset(TOPIC, 0, LATEST)
    assert isinstance(found, OffsetResult)
    assert found.offset == 2


async def _by_size(replicas: Replicas) -> None:
    await replicas.produce(1, b"x" * fetch_batching.ENOUGH_BYTES, acks=1)


async def _by_a_hand_over(replicas: Replicas) -> None:
    manager = replicas.members[1].manager
    await manager.succession.acknowledge(
        manager.authority.hand_over([(TOPIC_ID, 0, 0)]), timeout=60.0
    )


async def _by_the_end_of_the_broker(replicas: Replicas) -> None:
    manager = replicas.members[1].manager
    manager.authority.retire()
    await manager.succession.acknowledge_all(timeout=60.0)


@pytest.mark.parametrize(
    "hurry",
    [
        _by_acks_all, _by_acks_all_elsewhere, _by_a_consumer, _by_a_consumer_that_does_not_wait,
        _by_a_consumer_of_all_there_is, _by_a_question_for_the_end, _by_size, _by_a_hand_over,
        _by_the_end_of_the_broker,
    ],
)  # fmt: skip
async def test_held_records_are_sent_when_somebody_needs_them(
    hurry: Callable[[Replicas], Coroutine[None, None, None]],
) -> None:
    async with pair() as replicas:
        await held(replicas)
        await hurry(replicas)
        await until(lambda: replicas.members[2].log.log_end_offset >= 2)
        assert (await replicas.members[2].values())[:2] == [b"first", b"second"]


async def test_below_min_isr_no_records_are_held() -> None:
    """The high watermark does not advance then: there is nothing to wait for."""
    async with pair() as replicas:
        await held(replicas)
        replicas.configure(min_insync_replicas=3)
        replicas.commit([replace(replicas.partition, isr=(1,), partition_epoch=1)])
        replicas.tell()
        await replicas.members[1].manager.succession.acknowledge_all(timeout=60.0)
        await until(lambda: replicas.members[2].log.log_end_offset == 2)


async def test_a_list_offsets_request_waits_only_for_records_with_acks_1() -> None:
    """Records with acks=all are visible once all replicas have them, as in Kafka."""
    async with pair() as replicas:
        replicas.create(1, 2)
        replicas.tell(1)  # the other one does not follow
        one = replicas.members[1]
        writing = replicas.produce(1, b"for all", acks=-1)
        asking = asyncio.ensure_future(one.manager.count_all([(TOPIC, 0), ("unknown", 7)]))
        await asyncio.sleep(0)
        await asyncio.sleep(0)
        assert asking.done()
        await replicas.produce(1, b"for one", acks=1)
        await one.manager.count_all([(TOPIC, 0)])
        assert (one.high_watermark, one.replica().delayed_list_offsets) == (0, []), (
            "it waits no longer"
        )
        writing.cancel()


async def test_a_consumer_waits_only_once_for_a_missing_follower(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(fetching_module, "CATCH_UP_SECONDS", 0.01)
    monkeypatch.setattr(hosted_module, "NEXT_FETCH_SECONDS", FOR_EVER)

    async with pair() as replicas:
        replicas.create(1, 2)
        replicas.tell(1)  # the other one does not follow
        await replicas.produce(1, b"for one", acks=1)
        assert (await replicas.fetch(1, 0)).size == 0
        again = asyncio.ensure_future(replicas.fetch(1, 0))
        await asyncio.sleep(0)
        assert again.done()


async def test_nothing_is_held_for_a_follower_that_is_joining_the_isr() -> None:
    """It needs all committed records at one moment, and the leader continues to write."""
    async with pair() as replicas:
        replicas.alter = lambda _: None  # the controller is slow
        replicas.create(1, 2, partitions=2)
        replicas.commit([replace(replicas.partition, isr=(1,), partition_epoch=1)])
        replicas.tell()
        for number in range(5):
            await replicas.produce(1, b"next", acks=1)
            await until(lambda n=number: replicas.members[2].log.log_end_offset == n + 1)


async def test_a_consumer_at_the_end_of_the_log_gets_each_record_at_once() -> None:
    async with pair() as replicas:
        await held(replicas)
        for offset in range(1, 10):
            waiting = asyncio.ensure_future(replicas.fetch(1, offset, max_wait_ms=60_000))
            await asyncio.sleep(0)
            assert (await waiting).next_offset == offset + 1
            await replicas.produce(1, b"next", acks=1)
