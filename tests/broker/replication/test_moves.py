"""A replica added by a reassignment is copied at a limited rate until it is in sync."""

from __future__ import annotations

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dev.support.replicas import TOPIC, TOPIC_ID, Replicas, turns
from dev.support.waiting import until
from pegel_broker.log.directory import log_directory
from pegel_broker.replication.follower import fetcher, throttled
from pegel_broker.replication.follower.copying import RecordCopier
from pegel_broker.replication.partition import move_pace
from pegel_broker.replication.partition.move_pace import MoveWork
from pegel_broker.replication.partition.partition import Leader
from pegel_broker.replication.partition.throttle import (
    SMALL_FETCH_BYTES,
    UNLIMITED,
    RateLimit,
    throttled_replicas,
)
from pegel_controller.metadata import records as r
from pegel_controller.metadata.features import REPLICATION
from pegel_controller.metadata.image import RESOURCE_BROKER

VALUE = b"x" * 10_000


def move(cluster: Replicas, **change: tuple[int, ...]) -> None:
    """Commits other replicas of partition 0."""
    now = cluster.partition
    cluster.commit([replace(now, partition_epoch=now.partition_epoch + 1, **change)])


def limit(replicas: Replicas, side: str, rate: int) -> None:
    key = f"{side}.replication.throttled.rate"
    replicas.commit([r.ConfigRecord(RESOURCE_BROKER, "", key, str(rate))])


async def test_an_added_replica_is_throttled_until_it_is_in_sync_and_the_removed_one_is_deleted():
    async with Replicas(3) as replicas:
        replicas.create(1, 2)
        replicas.tell()
        for _ in range(200):
            await replicas.produce(1, VALUE)
        move(replicas, replicas=(1, 3, 2), adding=(3,), removing=(2,), original=(1, 2))
        replicas.tell()
        three = replicas.members[3]
        assert three.replica().throttled
        await until(lambda: 3 in replicas.partition.isr)
        replicas.tell()
        assert not three.replica().throttled
        await replicas.produce(1, b"after it joined")
        await replicas.until_identical()
        move(replicas, replicas=(1, 3), isr=(1, 3))
        replicas.tell()
        two = replicas.members[2]
        assert two.manager.replica(TOPIC, 0) is None
        await until(lambda: not any("orders-0" in path for path in two.disk.files))
        await replicas.produce(1, b"without it")
        await replicas.until_identical(1, 3)


async def test_a_move_does_not_increase_the_required_number_of_in_sync_replicas() -> None:
    """With one replica and min.insync.replicas 2, writes continue while a second one is added."""
    async with Replicas(2) as replicas:
        replicas.create(1, min_insync_replicas=2)
        replicas.tell()
        assert not (await replicas.produce(1, b"before")).error
        move(replicas, replicas=(1, 2), adding=(2,), original=(1,))
        replicas.tell(1)
        assert not (await replicas.produce(1, b"on the way")).error


async def test_a_leader_limits_the_bytes_sent_to_throttled_replicas() -> None:
    """KIP-73; in-sync replicas are never throttled."""
    async with Replicas(3) as replicas:
        replicas.create(1, 2, leader_replication_throttled_replicas="0:1")
        limit(replicas, "leader", 50_000)
        replicas.tell()
        for _ in range(150):
            await replicas.produce(1, VALUE)
        one, three = replicas.members[1], replicas.members[3]
        assert one.manager.leader_limit.limited
        move(replicas, replicas=(1, 2, 3), adding=(3,), original=(1, 2))
        replicas.tell()
        await until(lambda: three.log.log_end_offset > 0)
        await turns(100)
        assert three.log.log_end_offset < 150, "one burst at most, and the round it ends in"
        await replicas.produce(1, b"in sync replicas go on")
        assert three.log.log_end_offset < 150
        limit(replicas, "leader", UNLIMITED)
        replicas.tell()
        await until(lambda: three.log.log_end_offset == 151)


async def test_a_leader_does_not_throttle_an_asynchronous_replica_that_keeps_up() -> None:
    """Kafka's tool for reassignments lists every leader as throttled."""
    async with Replicas(3) as replicas:
        replicas.alter = lambda _: None  # The ISR stays as this test commits it.
        replicas.commit([r.FeatureRecord(REPLICATION, 1)])
        replicas.create(1, 2, 3, async_brokers=3, min_insync_replicas=2)
        replicas.configure(leader_replication_throttled_replicas="*")
        move(replicas, isr=(1, 2), async_replicas=(3,))
        limit(replicas, "leader", 1)
        replicas.tell()
        for _ in range(20):
            await replicas.produce(1, VALUE)
        await until(lambda: replicas.members[3].log.log_end_offset == 20)
        assert not replicas.asked


async def test_a_follower_limits_the_bytes_it_fetches() -> None:
    async with Replicas(3) as replicas:
        replicas.create(1, 2)
        limit(replicas, "follower", 100_000)
        replicas.tell()
        for _ in range(150):
            await replicas.produce(1, VALUE)
        three = replicas.members[3]
        move(replicas, replicas=(1, 2, 3), adding=(3,), original=(1, 2))
        replicas.tell()
        await until(lambda: three.log.log_end_offset > 0)
        await turns(100)
        assert three.log.log_end_offset < 150
        limit(replicas, "follower", UNLIMITED)
        replicas.tell()
        await until(lambda: three.log.log_end_offset == 150)


async def test_records_fetched_from_an_old_leader_are_not_claimed_before_they_are_on_disk() -> None:
    """The follower's disk hangs during the leader change: the new leader must not count them."""
    async with Replicas(3) as replicas:
        replicas.create(1, 2, 3)
        replicas.tell()
        await replicas.produce(1, b"a")
        await replicas.until_identical()
        three = replicas.members[3]
        writes = [q for q in three.queues.made if "write" in q.name]
        assert writes
        for queue in writes:
            queue.hold()
        replicas.produce(1, b"b")
        await until(lambda: three.log.log_end_offset == 2)
        await until(lambda: replicas.members[2].log.stored_offset == 2)
        assert three.log.stored_offset == 1
        replicas.elect(2)
        replicas.tell()
        await turns(100)
        followers = replicas.members[2].replica().core.state.followers
        assert followers[3].log_end_offset < 2
        for queue in writes:
            queue.release()
        await until(lambda: replicas.members[2].high_watermark == 2)


async def test_a_follower_pays_back_what_exceeded_its_limit(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    """At one byte a second, and thousands per fetch, the next one is hours away."""
    monkeypatch.setattr(throttled, "QUOTA_WAIT_MAX", 0.001)

    async with Replicas(2) as replicas:
        replicas.create(1)
        limit(replicas, "follower", 1)
        replicas.tell()
        for _ in range(50):
            await replicas.produce(1, VALUE)
        two = replicas.members[2]
        move(replicas, replicas=(1, 2), adding=(2,), original=(1,))
        replicas.tell()
        await until(lambda: two.log.log_end_offset > 0)
        taken = two.log.log_end_offset
        assert taken < 50
        await turns(200)
        assert two.log.log_end_offset == taken
        limit(replicas, "follower", UNLIMITED)
        replicas.tell()
        await until(lambda: two.log.log_end_offset == 50)
    assert not [record for record in caplog.records if record.exc_info]


async def test_a_throttled_follower_that_leaves_the_isr_again_is_throttled_again() -> None:
    async with Replicas(2) as replicas:
        replicas.create(1, 2, follower_replication_throttled_replicas="*")
        two = replicas.members[2]
        for _ in range(2):
            move(replicas, isr=(1,))
            replicas.tell()
            assert two.replica().throttled
            await replicas.produce(1, b"a")
            await until(lambda: 2 in replicas.partition.isr)
            replicas.tell()
            assert not two.replica().throttled


async def test_records_fetched_while_a_fetcher_waits_are_not_claimed_before_they_are_on_disk() -> (
    None
):
    """Two fetchers of a broker wait for a third, and a partition moves from one to the other."""
    async with Replicas(3) as replicas:
        replicas.commit(
            [
                r.TopicRecord(TOPIC, TOPIC_ID),
                r.PartitionRecord(TOPIC_ID, 0, (2, 1), (2, 1), 2),
                r.PartitionRecord(TOPIC_ID, 1, (1, 2), (1, 2), 1),
            ]
        )
        replicas.tell()
        await replicas.produce(2, b"a", b"b")
        await replicas.produce(1, b"c", partition=1)
        one, two, three = (replicas.members[i] for i in (1, 2, 3))
        turn = three.manager._fetchers._throttled.turn
        await turn.acquire()
        now = replicas.partition
        replicas.commit(
            [
                replace(
                    now,
                    partition_epoch=1,
                    partition=number,
                    replicas=(*old, 3),
                    isr=old,
                    leader=old[0],
                    adding=(3,),
                    original=old,
                )
                for number, old in enumerate([(2, 1), (1, 2)])
            ]
        )
        replicas.tell()
        assert three.replica(0).throttled
        await turns(100)  # both fetchers are connected and wait for their turn
        three.queues.named("log-write").hold()
        content = await two.content(0)
        three.log.append_as_follower(memoryview(content))  # the records of its last fetch
        replicas.elect(1)
        replicas.tell(1, 3)
        turn.release()
        await turns(200)
        assert (three.log.stored_offset, three.log.log_end_offset) == (0, 2)
        state = one.replica(0).core.state
        assert isinstance(state, Leader)
        claimed = state.followers[3].log_end_offset
        three.queues.named("log-write").release()
        assert claimed <= 0, "nothing of it is written"
        await until(lambda: 3 in replicas.partition.isr)


@given(
    rate=st.integers(1, 10**9),
    sizes=st.lists(st.tuples(st.floats(0, 5), st.integers(0, 10**8)), max_size=50),
)
def test_a_limit_lets_its_rate_through_and_one_burst(
    rate: int, sizes: list[tuple[float, int]]
) -> None:
    limit, now, taken, last = RateLimit(rate), 0.0, 0, 0
    for gap, size in sizes:
        now += gap
        if limit.wait(now) == 0:
            limit.take(now, size)
            taken, last = taken + size, size
    assert taken - last <= rate * (now + 1) + 1
    wait = limit.wait(now)
    assert limit.wait(now + wait * 1.0001 + 1e-6) < 1e-3


def test_without_a_limit_nothing_waits() -> None:
    limit = RateLimit()
    limit.take(0.0, 10**15)
    assert limit.wait(0.0) == 0.0


@pytest.mark.parametrize(
    ("rate", "size"),
    [(1, 1), (50_000, 50_000), (5_000_000, SMALL_FETCH_BYTES), (50_000_000, 5_000_000)],
)
def test_a_low_limit_gets_small_fetches(rate: int, size: int) -> None:
    assert RateLimit(rate).fetch_bytes == size


@pytest.fixture
def responses(monkeypatch) -> list[int]:
    """The bytes of each response with records that a follower gets. They all come from files."""
    monkeypatch.setattr(log_directory, "TAIL_CACHE_BYTES", 0)
    sizes, take = [], RecordCopier.take

    def note(copier, response):
        take(copier, response)
        if copier.response_bytes:
            sizes.append(copier.response_bytes)

    monkeypatch.setattr(RecordCopier, "take", note)
    return sizes


async def with_history(replicas: Replicas, *owners: int, batches: int = 30) -> None:
    """Creates the topic, and writes batches of 100 kB that reach only the first of ``owners``."""
    replicas.create(*owners, min_insync_replicas=1)
    move(replicas, isr=owners[:1])
    replicas.tell(owners[0])
    for _ in range(batches):
        await replicas.produce(owners[0], *[VALUE] * 10)


async def add_replica(replicas: Replicas) -> None:
    move(replicas, replicas=(1, 2), adding=(2,), original=(1,))
    replicas.tell()
    await until(lambda: 2 in replicas.partition.isr)


@pytest.mark.interpreted
async def test_fetches_grow_on_a_quick_link_but_not_beyond_the_bound(responses, monkeypatch):
    monkeypatch.setattr(move_pace, "TRANSFER_SECONDS", 1e6)
    monkeypatch.setattr(move_pace, "BUSY_MARGIN", 1e6)
    async with Replicas(2, fetch_response_max_bytes=2_000_000) as replicas:
        await with_history(replicas, 1, batches=60)
        await add_replica(replicas)
        await replicas.until_identical()
    assert [round(size / 100_000) for size in responses] == [2, 8, 19, 19, 12]


@pytest.mark.interpreted
@pytest.mark.parametrize("side", ["leader", "follower"])
async def test_a_quota_on_either_side_keeps_fetches_small(responses, monkeypatch, side):
    monkeypatch.setattr(move_pace, "FIRST_FETCH_BYTES", 10**7)
    async with Replicas(2) as replicas:
        await with_history(replicas, 1)
        replicas.configure(leader_replication_throttled_replicas="*")
        limit(replicas, side, 5_000_000)
        await add_replica(replicas)
    assert SMALL_FETCH_BYTES / 2 < max(responses) <= SMALL_FETCH_BYTES


@pytest.mark.interpreted
@pytest.mark.parametrize("is_cached", [True, False])
async def test_a_leader_charges_a_whole_batch_to_a_low_quota(responses, is_cached):
    async with Replicas(2) as replicas:
        await with_history(replicas, 1, batches=3)
        one = replicas.members[1]
        one.disk.cached = is_cached
        replicas.configure(leader_replication_throttled_replicas="*")
        limit(replicas, "leader", 10)
        move(replicas, replicas=(1, 2), adding=(2,), original=(1,))
        replicas.tell()
        await until(lambda: responses)
        wait = one.manager.leader_limit.wait(one.world.clock.monotonic())
    assert wait == pytest.approx(responses[0] / 10, rel=0.1)


@pytest.mark.interpreted
async def test_a_large_response_is_appended_no_faster_than_it_is_written(responses, monkeypatch):
    monkeypatch.setattr(move_pace, "FIRST_FETCH_BYTES", 10**7)
    monkeypatch.setattr(fetcher, "THROTTLED_STEP_BYTES", 250_000)
    async with Replicas(2) as replicas:
        await with_history(replicas, 1)
        two = replicas.members[2]
        two.queues.named("log-write").hold()
        move(replicas, replicas=(1, 2), adding=(2,), original=(1,))
        replicas.tell()
        await until(lambda: two.log.log_end_offset > 0)
        await turns()
        assert (
            two.log.log_end_offset * len(VALUE) <= 3 * fetcher.THROTTLED_STEP_BYTES < responses[0]
        )
        assert not two.manager._fetchers._throttled.turn.locked(), "other leaders are not held up"
        two.queues.named("log-write").release()
        await replicas.until_identical()


@pytest.mark.interpreted
async def test_a_batch_that_is_larger_than_a_step_is_copied(responses, monkeypatch):
    monkeypatch.setattr(fetcher, "THROTTLED_STEP_BYTES", 1000)
    async with Replicas(2) as replicas:
        await with_history(replicas, 1, batches=3)
        await add_replica(replicas)
        await replicas.until_identical()
    assert round(sum(responses) / 100_000) == 3


@pytest.mark.interpreted
@pytest.mark.usefixtures("responses")
@pytest.mark.parametrize("is_move", [True, False])
async def test_both_sides_count_the_work_for_a_move_and_for_nothing_else(monkeypatch, is_move):
    counted = set()
    monkeypatch.setattr(MoveWork, "add", lambda work, *_, **__: counted.add(work))
    async with Replicas(2) as replicas:
        if is_move:
            await with_history(replicas, 1, batches=5)
            await add_replica(replicas)
        else:  # A follower returns with a backlog.
            await with_history(replicas, 1, 2, batches=5)
            replicas.tell()
        await replicas.until_identical()
        both = {member.manager.move_work for member in replicas.members.values()}
        assert counted == (both if is_move else set())


@pytest.mark.interpreted
@pytest.mark.parametrize("tired", [1, 2], ids=["leader", "follower"])
async def test_a_pause_on_either_side_holds_up_the_move_but_no_write(responses, monkeypatch, tired):
    async with Replicas(3) as replicas:
        await with_history(replicas, 1, 3, batches=5)
        replicas.tell()
        await until(lambda: 3 in replicas.partition.isr)
        work = replicas.members[tired].manager.move_work
        monkeypatch.setattr(MoveWork, "pause", lambda each: 1e6 if each is work else 0)
        responses.clear()
        move(replicas, replicas=(1, 3, 2), adding=(2,), original=(1, 3))
        replicas.tell()
        await turns()
        assert not responses
        assert not (await replicas.produce(1, *[VALUE] * 10)).error
        assert replicas.members[2].log.log_end_offset == 0


async def test_the_limit_for_moves_applies_beside_that_for_followers() -> None:
    async with Replicas(1) as replicas:
        replicas.create(1)
        fetching = replicas.members[1].manager._fetchers.limit
        for moves, followers, expected in ((5000, None, 5000), (5000, 700, 700), (9, 700, 9)):
            replicas.configure(
                of_the_topic=False,
                reassignment_throttled_rate=moves,
                **({"follower_replication_throttled_rate": followers} if followers else {}),
            )
            replicas.tell()
            assert fetching.rate == expected


def test_replica_lists_are_parsed_as_in_kip_73() -> None:
    assert throttled_replicas(["*"]) is None
    assert throttled_replicas(["0:1", "12:3", "nonsense", "1:x"]) == {(0, 1), (12, 3)}
    assert throttled_replicas([]) == frozenset()
