"""The pure partition core: roles, epochs, the ISR and the high watermark."""

from __future__ import annotations

import random
from dataclasses import replace

import pytest

from dev.support.tiers import quick_first
from pegel.protocol.errors import ErrorCode
from pegel_broker.replication.partition.follower_links import FollowerLinks
from pegel_broker.replication.partition.isr import JOIN_SECONDS, ReplicaProgress
from pegel_broker.replication.partition.partition import (
    Follower,
    Idle,
    Leader,
    Partition,
)
from pegel_controller.metadata.image import PartitionState

LAG = 30.0


def _partition(node_id: int = 1, eligible: set[int] | None = None) -> Partition:
    return Partition("t", 0, node_id, lambda b, _epoch: eligible is None or b in eligible)


def _state(leader: int, isr: tuple[int, ...] = (1, 2, 3), epoch: int = 0, version: int = 0):  # type: ignore[no-untyped-def]
    return PartitionState((1, 2, 3), isr, leader, epoch, version)


def _leader(isr: tuple[int, ...] = (1, 2, 3), end: int = 0, high_watermark: int = 0) -> Partition:
    core = _partition()
    assert core.update(0.0, _state(1, isr), end, high_watermark)
    return core


def _fetch(core: Partition, now: float, replica: int, offset: int, end: int) -> ErrorCode:
    return core.on_fetch(now, replica, 50 + replica, offset, 0, end)


def _isr(core: Partition) -> tuple[int, ...]:
    assert isinstance(core.state, Leader)
    return core.state.isr


def test_roles_follow_the_metadata() -> None:
    core = _partition()
    assert core.update(0, _state(1), 10, 5)
    assert isinstance(core.state, Leader)
    assert (core.state.epoch, core.state.epoch_start_offset, core.high_watermark) == (0, 10, 5)
    assert core.update(0, _state(2, epoch=1), 12, 5)
    assert core.state == Follower(2, 1)
    assert core.update(0, _state(-1, epoch=2), 12, 5)
    assert core.state == Idle(2)
    gone = replace(_state(2, epoch=3), replicas=(2, 3))
    assert core.update(0, gone, 12, 5)
    assert core.state == Idle(3)


def test_an_older_epoch_is_ignored() -> None:
    core = _partition()
    core.update(0, _state(1, epoch=5), 10, 0)
    assert not core.update(0, _state(2, epoch=4), 10, 0)
    assert isinstance(core.state, Leader)


def test_metadata_with_the_same_epoch_keeps_the_leaders_state() -> None:
    core = _leader()
    _fetch(core, 1, 2, 7, 7)
    assert not core.update(2, _state(1, (1, 2), version=1), 7, 0)
    assert isinstance(core.state, Leader)
    assert core.state.isr == (1, 2)
    assert core.state.followers[2].log_end_offset == 7


def test_an_older_partition_epoch_does_not_restore_an_old_isr() -> None:
    core = _leader()
    core.propose((1, 2))
    core.on_isr_accepted(1, 0, 2, (1, 2))
    core.update(2, _state(1, (1, 2, 3), version=1), 0, 0)
    assert _isr(core) == (1, 2)


@pytest.mark.parametrize(
    ("asked", "error"),
    [
        (-1, ErrorCode.NONE),
        (4, ErrorCode.FENCED_LEADER_EPOCH),
        (5, ErrorCode.NONE),
        (6, ErrorCode.UNKNOWN_LEADER_EPOCH),
    ],
)
def test_leader_epochs_of_consumers(asked: int, error: ErrorCode) -> None:
    leader, follower, idle = _partition(1), _partition(2), _partition(4)
    for core in (leader, follower, idle):
        core.update(0, _state(1, epoch=5), 0, 0)
    assert leader.check_leader(asked) is leader.check_leader(asked, or_follower=True) is error
    assert follower.check_leader(asked, or_follower=True) is error
    assert follower.check_leader(asked) is (error or ErrorCode.NOT_LEADER_OR_FOLLOWER)
    assert idle.check_leader(asked, or_follower=True) is (error or ErrorCode.NOT_LEADER_OR_FOLLOWER)


def test_the_high_watermark_is_the_lowest_end_and_never_decreases() -> None:
    core = _leader((1,), end=10)
    assert core.advance(8, 1)
    assert not core.advance(7, 1)
    assert core.high_watermark == 8
    core = _leader(end=10)
    _fetch(core, 1, 2, 7, 10)
    _fetch(core, 1, 3, 9, 10)
    assert core.advance(10, 1)
    assert core.high_watermark == 7


def test_a_replica_that_has_not_fetched_yet_holds_back_the_high_watermark() -> None:
    core = _leader(end=10)
    assert not core.advance(10, 1)
    _fetch(core, 1, 2, 10, 10)
    assert not core.advance(10, 1)
    _fetch(core, 1, 3, 4, 10)
    assert core.advance(10, 1)
    assert core.high_watermark == 4
    assert not core.advance(10, 1)


def test_the_leader_counts_only_what_it_has_on_disk() -> None:
    core = _leader((1,), end=10)
    assert core.advance(6, 1)
    assert core.high_watermark == 6


def test_a_followers_high_watermark_never_exceeds_its_log_end() -> None:
    core = _partition(2)
    core.update(0, _state(1), 0, 0)
    assert core.on_leader_high_watermark(10, 7)
    assert core.high_watermark == 7
    assert not core.on_leader_high_watermark(5, 9)
    assert core.high_watermark == 7
    assert not _leader(end=10).on_leader_high_watermark(10, 10)


def test_the_high_watermark_does_not_advance_below_min_isr() -> None:
    core = _leader((1,), end=10)
    assert not core.advance(10, 2)
    assert not core.has_enough_in_sync(2)
    assert core.has_enough_in_sync(1)


def test_min_isr_above_the_replication_factor_means_all_replicas() -> None:
    core = _leader()
    assert core.has_enough_in_sync(5)


def test_only_replicas_of_the_partition_may_fetch_as_followers() -> None:
    core = _leader()
    assert _fetch(core, 0, 9, 0, 0) is ErrorCode.UNKNOWN_LEADER_EPOCH
    assert _partition().on_fetch(0, 2, 1, 0, 0, 0) is ErrorCode.NOT_LEADER_OR_FOLLOWER


def test_fetches_from_before_a_restart_are_ignored() -> None:
    """Its disk was replaced, and the network delivers an old request."""
    core = _leader((1, 2), end=9)
    assert core.on_fetch(1, 2, 7, 9, 0, 9) is ErrorCode.NONE
    assert core.on_fetch(2, 2, 8, 4, 0, 9) is ErrorCode.NONE
    assert core.on_fetch(3, 2, 7, 9, 0, 9) is ErrorCode.NOT_LEADER_OR_FOLLOWER
    core.advance(9, 1)
    assert core.high_watermark == 4


def test_a_follower_that_lags_for_too_long_leaves_the_isr() -> None:
    core = _leader(end=0)
    for replica in (2, 3):
        _fetch(core, 10, replica, 0, 0)
    _fetch(core, 20, 2, 5, 5)
    assert core.wanted_isr(40, 5, LAG) is None
    assert core.followers_behind(5) == {3}
    assert core.wanted_isr(40.1, 5, LAG) == (1, 2)


def test_a_follower_at_the_log_end_never_lags() -> None:
    core = _leader(end=5)
    for replica in (2, 3):
        _fetch(core, 1, replica, 5, 5)
    assert core.wanted_isr(1e9, 5, LAG) is None
    assert not core.followers_behind(5)


def test_a_busy_follower_is_caught_up_as_of_its_previous_fetch() -> None:
    progress = ReplicaProgress(caught_up_at=0)
    progress.on_fetch(10, 0, 0, 1, leader_end=100)
    progress.on_fetch(20, 100, 0, 1, leader_end=200)
    progress.on_stored(20, 100, leader_end=200)
    assert progress.caught_up_at == 10
    assert not progress.lags(39, 200, LAG)
    assert progress.lags(41, 200, LAG)


@pytest.mark.parametrize(("confirms", "lags"), [(True, False), (False, True)])
def test_a_distant_follower_is_caught_up_although_it_trails_several_pushes(confirms, lags):
    progress = ReplicaProgress(caught_up_at=0)
    written = 0
    for second in range(1, 100):
        progress.on_fetch(second, written, 0, 1, 10 * second, pushed_offset=10 * second - 10)
        if confirms:
            written = max(0, 10 * second - 30)
            progress.on_written(second, written, leader_end=10 * second)
        progress.on_stored(second, written, leader_end=10 * second)
    assert progress.lags(100, 990, LAG) == lags


@pytest.mark.parametrize(("syncs", "lags"), [("end three fetches later", False), ("hang", True)])
def test_a_follower_that_fetches_ahead_is_caught_up_only_as_far_as_it_has_synced(syncs, lags):
    progress = ReplicaProgress(caught_up_at=0)
    for second in range(1, 100):
        offset, end = 10 * second, 10 * second + 10
        progress.on_fetch(second, offset, 0, 1, leader_end=end)
        progress.on_stored(second, 0 if syncs == "hang" else max(0, offset - 30), leader_end=end)
    assert progress.lags(100, end, LAG) == lags


def test_a_follower_with_all_committed_records_joins_the_isr() -> None:
    core = _leader((1,), end=10, high_watermark=8)
    _fetch(core, 1, 2, 9, 10)
    # Not below the start of this epoch: records that the leader had then may be committed
    # unnoticed.
    assert core.wanted_isr(1, 10, LAG) is None
    _fetch(core, 2, 2, 10, 10)
    assert core.wanted_isr(2, 10, LAG) == (1, 2)


def test_a_follower_removed_for_its_lag_rejoins_only_when_it_has_caught_up() -> None:
    """Otherwise the ISR would shrink and grow in turns while the high watermark does not
    advance."""
    core = _leader((1, 2), end=0)
    _fetch(core, 1, 2, 3, 3)
    assert core.wanted_isr(40, 9, LAG) == (1,)
    core.propose((1,))
    core.on_isr_accepted(40, 0, 1, (1,))
    core.update(40, _state(1, (1,), version=1), 9, 0)
    assert not core.advance(9, 2)  # below min ISR: broker 2 has all committed records
    assert core.wanted_isr(40, 9, LAG) is None
    _fetch(core, 41, 2, 9, 9)
    assert core.wanted_isr(41, 9, LAG) == (1, 2)


def test_a_follower_that_may_not_be_in_sync_does_not_join() -> None:
    core = _partition(eligible={1, 3})
    core.update(0, _state(1, (1,)), 0, 0)
    for replica in (2, 3):
        _fetch(core, 1, replica, 0, 0)
    assert core.wanted_isr(1, 0, LAG) == (1, 3)


def test_a_request_to_join_includes_no_dead_replica() -> None:
    """The controller would reject the whole request."""
    core = _partition(eligible={1, 2})
    core.update(0, _state(1, (1, 3)), 0, 0)
    assert core.wanted_isr(1, 0, LAG) is None
    assert core.wanted_isr(1, 0, LAG, remove_ineligible=True) == (1,)
    _fetch(core, 1, 2, 0, 0)
    assert core.wanted_isr(1, 0, LAG) == (1, 2)


def test_one_isr_change_at_a_time() -> None:
    core = _leader((1,))
    _fetch(core, 1, 2, 0, 0)
    assert core.wanted_isr(1, 0, LAG) == (1, 2)
    assert core.propose((1, 2)) == [(1, -1), (2, 52)]
    _fetch(core, 1, 3, 0, 0)
    assert core.wanted_isr(1, 0, LAG) is None
    with pytest.raises(AssertionError):
        core.propose((1, 2, 3))


def test_after_a_response_the_leader_waits_for_the_metadata() -> None:
    """It may contain a higher minimum or replication factor, which makes the removed replicas
    eligible. Until the leader knows it, it would continue alone."""
    core = _leader((1,))
    for replica in (2, 3):
        _fetch(core, 1, replica, 0, 0)
    core.propose((1, 2))
    core.on_isr_accepted(2, 0, 2, (1, 2))  # the first one was something else
    assert core.wanted_isr(2, 0, LAG) is None
    core.update(3, _state(1, (1,), version=1), 0, 0)
    assert core.wanted_isr(3, 0, LAG) is None
    core.update(4, _state(1, (1, 2), version=2), 0, 0)
    assert core.wanted_isr(4, 0, LAG) == (1, 2, 3)


def test_an_expansion_counts_when_it_is_requested_and_a_shrink_when_it_is_committed() -> None:
    core = _leader((1, 2), end=0)
    _fetch(core, 1, 2, 4, 4)
    core.propose((1, 2, 3))
    assert not core.advance(4, 1), "3 may be a member by now"
    core.on_isr_refused(0, definite=False)
    assert not core.advance(4, 1), "nobody knows whether it was done"
    core.on_isr_refused(0, definite=True)
    assert core.advance(4, 1)
    core.propose((1,))
    assert not core.advance(9, 1), "2 may still be a member"
    core.on_isr_accepted(2, 0, 1, (1,))
    assert core.advance(9, 1)


def test_responses_from_an_earlier_leadership_are_ignored() -> None:
    core = _leader((1, 2))
    core.propose((1,))
    core.update(1, _state(2, (1, 2), epoch=1, version=1), 0, 0)
    core.update(2, _state(1, (1, 2), epoch=2, version=2), 0, 0)
    core.on_isr_accepted(3, 0, 1, (1,))
    assert _isr(core) == (1, 2)
    core.propose((1,))
    core.on_isr_refused(0, definite=True)
    assert isinstance(core.state, Leader)
    assert core.state.proposed == (1,)


@pytest.mark.parametrize("seed", quick_first(range(60), quick=6))
def test_every_electable_replica_has_all_committed_records(seed: int) -> None:
    """A random leadership, checked against the controller's state at each step.

    ``committed`` is the controller's ISR; responses are lost, delayed, or arrive as metadata. The
    high watermark must never exceed the log end of a replica that the controller could elect.
    """
    rng = random.Random(seed)
    core = _leader((1, 2, 3), end=rng.randrange(3))
    stable = end = core.state.epoch_start_offset if isinstance(core.state, Leader) else 0
    minimum = rng.choice([1, 2, 3])
    ends = {2: 0, 3: 0}  # what the followers really have
    committed, version = (1, 2, 3), 0
    unanswered: list[tuple[tuple[int, ...], int]] = []
    now = 0.0
    for _ in range(400):
        now += rng.random() * 5
        before = core.high_watermark
        match rng.randrange(7):
            case 0 | 1:
                end += rng.randrange(1, 4)
            case 2:
                stable = rng.randint(stable, end)
            case 3:
                replica = rng.choice([2, 3])
                ends[replica] = rng.randint(ends[replica], end)
                _fetch(core, now, replica, ends[replica], end)
            case 4:
                wanted = core.wanted_isr(now, end, LAG)
                if wanted is not None:
                    core.propose(wanted)
                    if rng.random() < 0.8:  # the request arrives
                        committed, version = wanted, version + 1
                        unanswered.append((wanted, version))
                    else:
                        core.on_isr_refused(0, definite=True)
            case 5:
                if unanswered:
                    isr, at = unanswered.pop(rng.randrange(len(unanswered)))
                    core.on_isr_accepted(now, 0, at, isr)
            case 6:
                core.update(now, _state(1, committed, version=version), end, 0)
        core.advance(stable, minimum)
        assert core.high_watermark >= before
        assert core.high_watermark <= stable
        for replica in committed:
            assert replica == 1 or core.high_watermark <= ends[replica], (seed, replica)
        assert isinstance(core.state, Leader)
        assert set(committed) <= set(core.state.maximal_isr) | set(core.state.isr)


def test_a_follower_with_nothing_to_fetch_is_caught_up_until_the_log_grows() -> None:
    """It need not fetch an idle partition again and again to stay in sync."""
    core = _leader(end=5)
    for replica in (2, 3):
        _fetch(core, 1.0, replica, 5, 5)
    core.on_append(1000.0, 5)
    assert core.wanted_isr(1000.0 + LAG, 6, LAG) is None  # as it is
    # Follower 2 gets it, 3 does not: another record does not excuse who was behind before.
    _fetch(core, 1001.0, 2, 6, 6)
    core.on_append(1020.0, 6)
    assert core.wanted_isr(1000.5 + LAG, 7, LAG) == (1, 2)


def test_only_a_follower_that_began_to_sync_in_the_isr_counts_as_stalled():
    core = _leader(isr=(1, 2), end=10)
    for replica in (2, 3):
        core.on_fetch(1.0, replica, 50 + replica, 10, 0, 10, stored_offset=5)
    assert core.stalled_followers(since=2.0, stored_offset=10) == [2]
    assert core.stalled_followers(since=0.5, stored_offset=10) == []
    assert core.stalled_followers(since=2.0, stored_offset=5) == [], "the leader is as slow"
    core.update(1.5, _state(1, isr=(1,), version=1), 10, 0)
    assert core.stalled_followers(since=2.0, stored_offset=10) == [2]
    assert core.on_confirmed(3.0, 2, 52, 10, 10, 10, 10)
    assert core.stalled_followers(since=4.0, stored_offset=10) == []


class Trailing:
    """Follower 3 is outside the ISR, and fetches a round trip behind steady writes."""

    def __init__(self, round_trip=0.2):
        self.core, self.links = _leader(isr=(1, 2)), FollowerLinks(2.5, LAG)
        self.now, self.end, self.round_trip = 0.0, 0, round_trip
        self.sent = 0  # the log end at its latest fetch

    def step(self, *, fetches=True):
        """Write for a round trip, and return the ISR that the leader then wants."""
        self.now, self.end = self.now + self.round_trip, self.end + 10
        _fetch(self.core, self.now, 2, self.end, self.end)
        self.core.advance(self.end, 2)
        if fetches:
            _fetch(self.core, self.now, 3, self.sent, self.end)
            self.sent = self.end
        wanted = self.core.wanted_isr(self.now, self.end, LAG, links=self.links)
        if wanted is None:
            for follower in self.core.await_joining(self.now, self.end, LAG, self.links):
                self.links.on_join_failed(follower, self.now)
            self.core.advance(self.end, 2)
        return wanted


@pytest.mark.parametrize("round_trip", [0.001, 0.2, 1.5])
def test_the_high_watermark_waits_for_a_follower_that_is_about_to_join(round_trip) -> None:
    trailing = Trailing(round_trip)
    assert [trailing.step() for _ in range(3)] == [None, None, (1, 2, 3)]


def test_the_high_watermark_does_not_wait_for_a_follower_with_a_backlog() -> None:
    trailing = Trailing()
    for offset in range(20):
        trailing.sent = offset
        assert trailing.step() is None
        assert trailing.core.high_watermark == trailing.end


def test_a_follower_that_fails_to_join_holds_writes_up_ever_more_rarely() -> None:
    trailing, waits = Trailing(), []
    while trailing.now < 300:
        trailing.step(fetches=not trailing.core.state.joining)
        if trailing.core.high_watermark < trailing.end:
            waits.append(trailing.now)
    assert 0 < len(waits) * trailing.round_trip < 8 * (JOIN_SECONDS + trailing.round_trip)
    assert not [at for at in waits if 160 < at < 260]


@pytest.mark.parametrize("reason", ["full", "fenced"])
def test_the_wait_for_a_joining_follower_ends_with_its_failure(reason) -> None:
    trailing, eligible = Trailing(), {1, 2, 3}
    trailing.core._may_be_in_sync = lambda broker, _epoch: broker in eligible
    trailing.step()
    trailing.step()
    assert trailing.core.state.joining
    if reason == "full":
        trailing.links.full.add(3)
    else:
        eligible.remove(3)
    trailing.step(fetches=False)
    assert trailing.core.high_watermark == trailing.end


@pytest.mark.parametrize(("isr", "is_awaited"), [((1, 2), False), ((1,), True)])
def test_a_slow_follower_is_waited_for_only_by_a_leader_that_is_alone(isr, is_awaited) -> None:
    core, links = _leader(isr), FollowerLinks(2.5, LAG)
    links.slow = {3: "is slow"}
    _fetch(core, 0.1, 3, 0, 10)
    _fetch(core, 0.2, 3, 10, 20)
    core.await_joining(0.2, 20, LAG, links)
    assert (3 in core.state.joining) is is_awaited


def test_a_late_fetch_is_older_if_any_of_its_offsets_is() -> None:
    progress = ReplicaProgress(0.0, log_end_offset=9, stored_offset=8, log_start_offset=5)
    assert all(progress.is_ahead_of(*late) for late in [(8, 8, 5), (9, 7, 5), (9, 8, 0)])
    assert not any(progress.is_ahead_of(*new) for new in [(9, 8, 5), (9, 9, 5), (10, 8, 5)])
