"""The follower's side of a fetch session: which partitions each request contains."""

from __future__ import annotations

import random
from types import SimpleNamespace
from typing import cast
from uuid import UUID

import pytest

from dev.support.tiers import quick_first
from pegel.protocol.codec import decode_request, encode_request, read_request_header
from pegel.protocol.messages.fetch import FetchRequest
from pegel_broker.log.leader_epochs import LeaderEpochs
from pegel_broker.replication.follower import fetcher_session as module
from pegel_broker.replication.follower.fetcher_session import (
    FORGOTTEN_MAX,
    NAMED_MAX,
    FetchedPartition,
    FetcherSession,
    Key,
)
from pegel_broker.replication.partition.replica import LocalReplica

TOPIC = UUID(int=1)


class Log(SimpleNamespace):
    @property
    def saved_start_offset(self) -> int:
        return self.log_start_offset

    @property
    def durability(self) -> SimpleNamespace:
        return SimpleNamespace(stored_offset=self.log_end_offset - (not self.is_stored))


def partition(end: int, start: int = 0) -> FetchedPartition:
    log = Log(
        log_end_offset=end, log_start_offset=start, is_stored=True, epochs=LeaderEpochs([(3, 0)])
    )
    replica = SimpleNamespace(topic_id=TOPIC, log=SimpleNamespace(state=log))
    return FetchedPartition(cast(LocalReplica, replica), epoch=4)


def followed(*ends: int) -> tuple[FetcherSession, dict[int, FetchedPartition]]:
    it, all_of_it = FetcherSession(1 << 20), {n: partition(end) for n, end in enumerate(ends)}
    for number, following in all_of_it.items():
        it.add(key(number), following)
    return it, all_of_it


def key(number: int) -> Key:
    return TOPIC.int, number


def taken(it: FetcherSession) -> tuple[dict[int, int], list[int]]:
    """The fetch offsets in a request by partition, and its forgotten partitions."""
    topics, forgotten = it.next_request()
    named = {p.partition: p.fetch_offset for t in topics for p in t.partitions}
    return named, [number for t in forgotten for number in t.partitions]


@pytest.mark.interpreted
def test_the_first_request_contains_all_partitions_and_the_next_only_changes() -> None:
    it, partitions = followed(5, 0, 7)
    assert taken(it) == ({0: 5, 1: 0, 2: 7}, [])
    it.on_answered(99, takes_confirmations=True)
    assert (it.session_id, it.session_epoch) == (99, 1)
    assert taken(it) == ({}, [])
    partitions[2].replica.log.state.log_end_offset = 8
    it.dirty[key(2)] = it.dirty[key(1)] = None  # marked as changed, but only one has advanced
    assert taken(it) == ({2: 8}, [])


@pytest.mark.interpreted
def test_an_empty_log_sends_no_last_fetched_epoch() -> None:
    it = FetcherSession(1)
    it.add(key(0), partition(5, start=5))
    it.add(key(1), partition(6, start=5))
    topics, _ = it.next_request()
    assert [p.last_fetched_epoch for p in topics[0].partitions] == [-1, 3]


@pytest.mark.interpreted
def test_a_removed_partition_is_forgotten_once_and_named_when_it_returns() -> None:
    it, partitions = followed(5, 6)
    it.next_request()
    it.on_answered(99, takes_confirmations=True)
    assert it.remove(key(0))
    assert not it.remove(key(0))
    assert taken(it) == ({}, [0])
    assert taken(it) == ({}, [])
    it.remove(key(1))
    partitions[1].asked = None
    it.add(key(1), partitions[1])
    assert taken(it) == ({1: 6}, [])


@pytest.mark.interpreted
def test_a_partition_is_omitted_during_its_truncation() -> None:
    it, partitions = followed(5, 6)
    it.next_request()
    it.on_answered(99, takes_confirmations=True)
    partitions[1].truncating = True
    it.dirty[key(1)] = None
    assert taken(it) == ({}, [1])
    partitions[1].truncating = False
    it.dirty[key(1)] = None
    assert taken(it) == ({1: 6}, [])


@pytest.mark.interpreted
def test_the_session_epoch_wraps_to_one_and_a_reset_starts_again() -> None:
    it, _ = followed(5)
    it.next_request()
    it.on_answered(0, takes_confirmations=False)  # the leader keeps no session
    assert (it.session_id, it.session_epoch) == (0, 0)
    it.on_answered(99, takes_confirmations=True)
    it.session_epoch = 0x7FFFFFFF
    it.on_answered(99, takes_confirmations=True)
    assert it.session_epoch == 1
    it.reset()
    assert taken(it) == ({0: 5}, [])
    assert (it.session_id, it.session_epoch) == (0, 0)


@pytest.mark.interpreted
def test_more_partitions_than_fit_are_spread_over_several_requests() -> None:
    """A leader accepts a limited number of elements; here every partition has its own topic."""
    count = 2 * NAMED_MAX + 7
    it = FetcherSession(1 << 20)
    for number in range(count):
        it.add((number + 1, 0), partition(number))
    for _ in range(2):  # a new session after a lost one names all of them again
        it.reset()
        sizes = []
        while True:
            topics, _ = it.next_request()
            request = FetchRequest(max_wait_ms=0, min_bytes=1, topics=topics)
            frame = memoryview(b"".join(encode_request(request, 17, 1, "follower")))[4:]
            decode_request(read_request_header(frame), frame)
            it.on_answered(99, takes_confirmations=True)
            sizes.append(len(topics))
            if not it.dirty:
                break
        assert sizes == [NAMED_MAX, NAMED_MAX, 7]
    for key in list(it.partitions):
        it.remove(key)
    forgotten = 0
    while batch := it.next_request()[1]:
        assert len(batch) <= FORGOTTEN_MAX
        forgotten += len(batch)
    assert forgotten == count


@pytest.mark.parametrize("seed", quick_first(range(20), quick=6))
@pytest.mark.interpreted
def test_the_session_ends_up_with_all_followed_partitions_that_are_ready(
    seed: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """In whatever order partitions are removed, added, truncated and named."""
    monkeypatch.setattr(module, "NAMED_MAX", 5)
    monkeypatch.setattr(module, "FORGOTTEN_MAX", 3)
    rng = random.Random(seed)
    it, _ = followed()
    session: dict[int, int] = {}  # like the leader's: it first removes forgotten ones

    def ask() -> None:
        if it.session_id == 0:
            session.clear()
        named, forgotten = taken(it)
        assert not named.keys() & set(forgotten)
        for number in forgotten:
            session.pop(number, None)
        session.update(named)
        it.on_answered(99, takes_confirmations=True)

    for _ in range(400):
        number = rng.randrange(30)
        following = it.partitions.get(key(number))
        match rng.randrange(8):
            case 0:
                it.remove(key(number))
            case 1 | 2:  # also one that is followed already, with a new epoch
                it.add(key(number), partition(rng.randrange(9)))
                it.partitions[key(number)].truncating = rng.random() < 0.3
            case 3 | 4 if following is not None:
                following.delayed = not following.delayed
                it.dirty[key(number)] = None
            case 5 if following is not None:
                cast(SimpleNamespace, following.replica.log.state).log_end_offset += 1
                it.dirty[key(number)] = None
            case 6 if rng.random() < 0.05:
                it.reset()
            case _:
                ask()
    for _ in range(30):
        ask()
    assert session == {
        number: following.replica.log.state.log_end_offset
        for (_, number), following in it.partitions.items()
        if not following.delayed and not following.truncating
    }


@pytest.mark.interpreted
def test_discarded_records_are_requested_again_at_the_same_offset() -> None:
    """The leader considers them sent until the partition is named again."""
    it, partitions = followed(5, 6)
    it.next_request()
    it.on_answered(99, takes_confirmations=True)
    it.leave_out(key(1))
    it.dirty[key(1)] = None
    partitions[0].replica.log.state.log_end_offset = 7
    it.dirty[key(0)] = None
    assert taken(it) == ({1: 6, 0: 7}, [])


@pytest.mark.interpreted
def test_a_partition_leaves_the_session_until_it_is_stored() -> None:
    it, partitions = followed(5, 5, 5)
    taken(it)
    it.on_answered(1, takes_confirmations=False)
    logs = [following.replica.log.state for following in partitions.values()]
    for number in (0, 1):
        logs[number].log_end_offset, logs[number].is_stored = 6, number == 1
        it.dirty[key(number)] = None
    assert taken(it) == ({1: 6}, [0])
    # The response in flight may have records of partitions 1 and 2, for their old offsets.
    logs[0].is_stored, logs[1].log_end_offset = True, 7
    it.leave_out(key(2))
    it.dirty |= dict.fromkeys(map(key, partitions))
    [topic] = it.take_additions()
    assert [(named.partition, named.fetch_offset) for named in topic.partitions] == [(0, 6)]
    assert taken(it) == ({1: 7, 2: 5}, [])
