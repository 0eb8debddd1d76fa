"""A leader pushes records while a follower's fetch waits, and the follower confirms them."""

import asyncio
import random
from dataclasses import replace
from unittest.mock import patch

import pytest

from dev.support.logs import SYNC_QUEUES
from dev.support.replicas import TOPIC_ID, Replicas, turns
from dev.support.waiting import until
from pegel.protocol.errors import ProtocolError
from pegel_broker.handlers import fetch
from pegel_broker.replication import stream_frames
from pegel_broker.replication.follower.fetcher_session import FetchedPartition, FetcherSession
from pegel_broker.replication.leader import follower_fetch
from pegel_broker.replication.stream_frames import Pushed

FOR_EVER_MS = 3_600_000


@pytest.fixture
def endless_waits(monkeypatch):
    monkeypatch.setattr(follower_fetch, "NEWS_WAIT_SECONDS", FOR_EVER_MS / 1000)


def _watch(leader):
    (watch,) = leader.manager.follower_fetches._by_follower[2].values()
    return watch


async def _begin(replicas, partitions=1):
    """Return the leader and the follower, once the follower's fetch waits at the log ends."""
    replicas.create(1, 2, partitions=partitions)
    replicas.tell()
    for partition in range(partitions):
        assert not (await replicas.produce(1, b"first", partition=partition)).error
    leader, follower = replicas.members.values()
    await until(lambda: leader.manager.follower_fetches._by_follower and _watch(leader)._wait)
    return leader, follower


@pytest.mark.usefixtures("endless_waits")
@pytest.mark.parametrize("caching", ["false", "true"])
async def test_writes_need_no_further_fetch(caching):
    async with Replicas(2, fetch_wait_max_ms=FOR_EVER_MS) as replicas:
        leader, follower = await _begin(replicas)
        replicas.configure(write_caching=caching)
        replicas.tell()
        response = _watch(leader)._response
        for number in range(20):
            assert not (await replicas.produce(1, b"%d" % number)).error
        assert not response.done()
        assert await follower.content() == await leader.content()
        assert follower.high_watermark >= 20


@pytest.mark.usefixtures("endless_waits")
async def test_a_push_is_not_taken_for_a_confirmation():
    async with Replicas(2, fetch_wait_max_ms=FOR_EVER_MS) as replicas:
        leader, follower = await _begin(replicas)
        follower.queues.hold("log-write", *SYNC_QUEUES)
        answers = []
        for end in range(2, 5):
            answers.append(replicas.produce(1, b"pushed"))
            await until(lambda end=end: follower.log.log_end_offset == end)
        await turns()
        reported, committed = leader.replica().core.follower_end_offset(2), leader.high_watermark
        follower.queues.release("log-write", *SYNC_QUEUES)
        assert (reported, committed) == (1, 1)
        assert [result.error for result in await asyncio.gather(*answers)] == [0, 0, 0]


async def test_a_confirmation_leaves_out_records_that_came_during_its_sync():
    async with Replicas(2) as replicas:
        leader, follower = await _begin(replicas)
        journal, offsets = follower.queues.named("log-journal"), follower.log.state.durability
        journal.hold()
        first = replicas.produce(1, b"in the round")
        await until(lambda: offsets.entry_offset == 2)
        follower.queues.hold("log-write")
        second = replicas.produce(1, b"not even written")
        await until(lambda: follower.log.log_end_offset == leader.log.stored_offset == 3)
        journal.release()
        await first
        committed = leader.high_watermark
        follower.queues.release("log-write")
        await second
        assert committed == 2


@pytest.mark.usefixtures("endless_waits")
async def test_a_follower_whose_disk_hangs_gets_a_bounded_amount():
    options = {"fetch_wait_max_ms": FOR_EVER_MS, "fetch_response_max_bytes": 50_000}
    async with Replicas(2, **options) as replicas:
        leader, follower = await _begin(replicas)
        follower.queues.hold("log-write")
        answers = []
        for _ in range(30):
            answers.append(replicas.produce(1, bytes(10_000)))
            await turns(5)
        received = follower.log.log_end_offset - 1
        follower.queues.release("log-write")
        assert 0 < received <= 10
        assert not any(result.error for result in await asyncio.gather(*answers))
        assert await follower.content() == await leader.content()


@pytest.mark.usefixtures("endless_waits")
async def test_the_high_watermark_of_a_quiet_partition_goes_with_the_next_push():
    async with Replicas(2, fetch_wait_max_ms=FOR_EVER_MS) as replicas:
        _, follower = await _begin(replicas, partitions=2)
        await replicas.produce(1, b"last", partition=0)
        await replicas.produce(1, b"busy", partition=1)
        assert follower.high_watermark == 2


async def test_the_high_watermark_reaches_a_follower_after_the_last_push(monkeypatch):
    monkeypatch.setattr(follower_fetch, "NEWS_WAIT_SECONDS", 0.02)
    async with Replicas(2, fetch_wait_max_ms=FOR_EVER_MS) as replicas:
        leader, follower = await _begin(replicas)
        await until(lambda: _watch(leader)._quiet and _watch(leader)._wait)
        await replicas.produce(1, b"last")
        await until(lambda: follower.high_watermark == 2)


@pytest.mark.parametrize("following", ["nothing", "a push", "a response"])
async def test_a_lost_push_is_fetched_again_whatever_follows_it(following):
    async with Replicas(2) as replicas:
        leader, follower = await _begin(replicas)
        (fetcher,) = follower.manager._fetchers._fetchers.values()
        with patch.object(fetcher._leader, "_on_push") as lose:
            answers = [replicas.produce(1, b"lost")]
            await until(lambda: lose.called or answers[0].done())
        if following != "nothing":
            answers.append(replicas.produce(1, bytes(10 if following == "a push" else 600_000)))
        assert not any(result.error for result in await asyncio.gather(*answers))
        assert await follower.content() == await leader.content()


@pytest.mark.usefixtures("endless_waits")
async def test_a_waiting_fetch_no_longer_proves_that_a_follower_is_alive_after_a_push():
    async with Replicas(2, fetch_wait_max_ms=FOR_EVER_MS) as replicas:
        leader, follower = await _begin(replicas)
        follower.queues.hold(*SYNC_QUEUES)
        answer = replicas.produce(1, b"pushed")
        await until(lambda: follower.log.log_end_offset == 2)
        pushed_at = leader.manager.follower_fetches.heard_at()[2]
        follower.queues.release(*SYNC_QUEUES)
        await answer
        assert pushed_at < leader.manager.follower_fetches.heard_at()[2] < float("inf")


@pytest.mark.usefixtures("endless_waits")
async def test_only_the_connection_of_a_session_can_confirm_its_records():
    async with Replicas(2, fetch_wait_max_ms=FOR_EVER_MS) as replicas:
        leader, follower = await _begin(replicas)
        follower.queues.hold(*SYNC_QUEUES)
        answer = replicas.produce(1, b"pushed")
        await until(lambda: follower.log.log_end_offset == leader.log.stored_offset == 2)
        session = _watch(leader)._session
        claimed = [(TOPIC_ID.bytes, 0, 2, 2)]
        frame = stream_frames.encode_confirmation(2, follower.epoch, session.session_id, claimed)
        committed = []
        for peer in ("127.0.0.1:1", session.peer):
            fetch.confirm(leader.listener.broker, peer, memoryview(frame)[4:])
            committed.append(leader.high_watermark)
        follower.queues.release(*SYNC_QUEUES)
        await answer
        assert committed == [1, 2]


async def test_no_fetch_goes_ahead_of_a_sync_before_the_leader_has_offered_confirmations():
    """An older leader may take each fetch offset for an acknowledgement."""
    async with Replicas(2) as replicas:
        leader, follower = await _begin(replicas)
        follower.queues.hold(*SYNC_QUEUES)
        answer = replicas.produce(1, b"only written")
        await until(lambda: follower.log.state.durability.written_offset == 2)
        (fetcher,) = follower.manager._fetchers._fetchers.values()
        fresh = FetcherSession(1000)
        for key, following in fetcher._followed.partitions.items():
            fresh.add(key, FetchedPartition(following.replica, following.epoch))
        offsets = []
        for is_offered in (False, True, None, False):
            if is_offered is None:
                fresh.reset()
            else:
                fresh.on_answered(7, takes_confirmations=is_offered)
            offsets.append(
                [each.fetch_offset for t in fresh.next_request()[0] for each in t.partitions]
            )
        follower.queues.release(*SYNC_QUEUES)
        assert offsets == [[], [2], [], []]
        assert not (await answer).error
        assert leader.high_watermark == 2


async def test_a_hanging_sync_is_reported_while_another_partition_keeps_confirming(monkeypatch):
    monkeypatch.setattr(follower_fetch, "NEWS_WAIT_SECONDS", 0.05)
    async with Replicas(2, fetch_wait_max_ms=FOR_EVER_MS) as replicas:
        leader, follower = await _begin(replicas, partitions=2)
        other = follower.replica(1).log
        other.update_config(replace(other.config, write_caching=True))
        other.state.is_listed_as_synced = False
        follower.queues.hold(*SYNC_QUEUES)
        answer = replicas.produce(1, b"only written")
        async with asyncio.timeout(20):
            while leader.replica().core.follower_end_offset(2) < 2:
                await replicas.produce(1, b"confirmed at once", partition=1)
        follower.queues.release(*SYNC_QUEUES)
        assert not (await answer).error


@pytest.mark.parametrize("seed", range(20))
def test_frames_decode_to_what_was_encoded_or_are_refused(seed):
    rng = random.Random(seed)
    sent = [
        Pushed(
            rng.randbytes(16),
            *(rng.getrandbits(31) for _ in range(2)),
            *(rng.getrandbits(63) for _ in range(4)),
            rng.random() < 0.5,
            [rng.randbytes(rng.randrange(50)) for _ in range(rng.randrange(3))],
        )
        for _ in range(rng.randrange(1, 5))
    ]
    confirmed = [(each.topic_id, each.partition, each.end, each.start) for each in sent]
    push = b"".join(stream_frames.encode_push(sent))
    confirmation = stream_frames.encode_confirmation(2, 7, 99, confirmed)
    for frame in (push, confirmation):
        assert (int.from_bytes(frame[:4]), frame[4]) == (len(frame) - 4, stream_frames.MARK)

    received = stream_frames.decode_push(memoryview(push)[4:])
    assert b"".join(stream_frames.encode_push(received)) == push
    assert [each.records[0] for each in received] == [b"".join(each.records) for each in sent]
    assert stream_frames.decode_confirmation(memoryview(confirmation)[4:]) == (2, 7, 99, confirmed)
    cut = -rng.randrange(1, 30)
    with pytest.raises(ProtocolError):
        stream_frames.decode_push(memoryview(push)[4:cut])
    with pytest.raises(ProtocolError):
        stream_frames.decode_confirmation(memoryview(confirmation)[4:cut])
