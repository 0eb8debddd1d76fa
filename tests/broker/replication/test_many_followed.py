"""Followers of many partitions: a fetch costs only as much as has changed, and is spread over
several iterations."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from dev.support.replicas import TOPIC_ID, Replicas, turns
from dev.support.waiting import until
from pegel_broker.replication import peer_link
from pegel_broker.replication.follower import copying, fetcher_session
from pegel_broker.replication.leader import follower_fetch
from pegel_broker.replication.leader.reading import FollowerReader
from pegel_controller.metadata import records as r

MANY = 30


def counted_reads(monkeypatch: pytest.MonkeyPatch) -> list[int]:
    """The partitions that leaders read, in order."""
    reads: list[int] = []
    read = FollowerReader.read

    def count(self, number, item, replica):  # type: ignore[no-untyped-def]
        reads.append(item.partition)
        return read(self, number, item, replica)

    monkeypatch.setattr(FollowerReader, "read", count)
    return reads


@pytest.mark.interpreted
async def test_a_dead_replica_does_not_make_others_read_all_partitions_again(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """It is in no ISR: only its own fetch could let it rejoin."""
    async with Replicas(3) as replicas:
        replicas.create(1, 2, 3, partitions=MANY)
        replicas.tell()
        await replicas.produce(1, b"before")
        await replicas.kill(3)
        replicas.commit([r.BrokerFencedRecord(3, replicas.members[3].epoch, "killed")])
        replicas.commit(
            r.PartitionChangeRecord(TOPIC_ID, n, (1, 2), (), (), 1, 0, 1) for n in range(MANY)
        )
        replicas.tell(1, 2)
        await replicas.produce(1, b"after")
        await turns()
        reads = counted_reads(monkeypatch)
        for _ in range(5):
            assert not (await replicas.produce(1, b"and on")).error
        assert set(reads) == {0}


async def test_a_follower_outside_the_isr_of_many_partitions_still_waits(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Each response covers all partitions: without a wait it would fetch in a busy loop."""
    monkeypatch.setattr(follower_fetch, "READ_AT_ONCE", 4)
    # Each fetch that times out reads all partitions: none does, however slow the machine is.
    monkeypatch.setattr(follower_fetch, "NEWS_WAIT_SECONDS", 600.0)
    monkeypatch.setattr(peer_link, "LATE_AFTER", 600.0)

    async with Replicas(2, fetch_wait_max_ms=600_000) as replicas:
        replicas.create(1, 2, partitions=MANY)
        replicas.commit([r.BrokerFencedRecord(2, replicas.members[2].epoch, "starts")])
        replicas.commit(
            r.PartitionChangeRecord(TOPIC_ID, n, (1,), (), (), 1, 0, 1) for n in range(MANY)
        )
        replicas.tell()
        written = await replicas.produce(1, b"v", acks=1)
        assert not written.error
        await until(lambda: replicas.members[2].replica(0).log.stored_offset == 1)
        reads = counted_reads(monkeypatch)
        await turns(200)  # it would read several partitions in each of them without a wait
        assert len(reads) < 200


@pytest.mark.interpreted
def test_without_fetch_sessions_all_partitions_are_fetched_in_turn(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(fetcher_session, "NAMED_MAX", 4)
    partitions = fetcher_session.FetcherSession(1)
    for number in range(10):
        log = SimpleNamespace(log_end_offset=0, stored_offset=0, log_start_offset=0, is_stored=True)
        log.saved_start_offset, log.durability = 0, log
        replica = SimpleNamespace(topic_id=TOPIC_ID, log=SimpleNamespace(state=log))
        partitions.add((TOPIC_ID.int, number), fetcher_session.FetchedPartition(replica, 1))
    asked: list[int] = []
    for _ in range(5):
        ((topic,), _) = partitions.next_request()
        asked += [named.partition for named in topic.partitions]
        partitions.on_answered(0, takes_confirmations=False)
        partitions.dirty[TOPIC_ID.int, 0] = None  # it receives records all the time
    assert asked == [*range(10)] * 2


async def test_new_records_in_many_partitions_are_copied_in_parts(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(follower_fetch, "READ_AT_ONCE", 4)
    monkeypatch.setattr(fetcher_session, "NAMED_MAX", 3)
    monkeypatch.setattr(copying, "PARTITIONS_PER_TURN", 2)

    async with Replicas(3) as replicas:
        replicas.create(1, 2, 3, partitions=MANY)
        replicas.tell()
        for value in (b"first", b"second"):
            written = [replicas.produce(1, value, partition=n) for n in range(MANY)]
            assert [(await each).error for each in written] == [0] * MANY
        for follower in (replicas.members[2], replicas.members[3]):
            await until(
                lambda f=follower: all(f.replica(n).log.stored_offset == 2 for n in range(MANY))
            )
            assert await follower.values(MANY - 1) == [b"first", b"second"]
