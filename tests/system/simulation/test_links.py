"""A broken link causes delays of seconds, and none after it is restored."""

from __future__ import annotations

import pytest

from dev.simulation.cluster.cluster import Shape
from dev.simulation.cluster.disk import Slowest
from dev.simulation.cluster.story import Story, story
from dev.support.tiers import marked

LAG_MS = 30_000


def _cut(told: Story, one: int, other: int) -> None:
    for source, target in ((one, other), (other, one)):
        told.cluster.network.cut(f"n{source}", f"n{target}")


def _mend(told: Story, one: int, other: int) -> None:
    for source, target in ((one, other), (other, one)):
        told.cluster.network.mend(f"n{source}", f"n{target}")


def _pass_quickly(told: Story, seconds: float) -> None:
    told.cluster.scheduler.run_until(told.cluster.now + seconds)


def _isr(told: Story) -> set[int]:
    state = told.cluster.image().partition("t", 0)
    assert state is not None
    return set(state.isr)


def _time_to_write(told: Story, *values: bytes) -> float:
    began = told.cluster.now
    told.write(*values)
    return told.cluster.now - began


@pytest.mark.parametrize("seconds", ["5", pytest.param("13", marks=pytest.mark.ci)])
def test_a_cut_between_two_brokers_delays_writes_for_seconds_and_none_after_the_repair(
    seconds: str,
) -> None:
    """Both reach the controller, so neither is fenced; writes were blocked for the whole cut."""
    with story(shape=Shape(nodes=5, lag_ms=LAG_MS)) as told:
        active = told.cluster.active_controller()
        state = told.cluster.image().partition("t", 0)
        assert state is not None
        follower = next(n for n in state.isr if n not in {told.leader, active})
        if told.leader == active:  # the follower's heartbeats would be lost too
            follower = next(n for n in state.isr if n != told.leader)
        told.write(b"before")
        _cut(told, told.leader, follower)
        assert _time_to_write(told, b"while one cannot have it") < 4.0
        assert _isr(told) == set(state.isr) - {follower}
        assert _time_to_write(told, b"without it") < 0.1
        _pass_quickly(told, float(seconds))
        _mend(told, told.leader, follower)
        _pass_quickly(told, 2.0)
        assert _isr(told) == set(state.isr)
        assert _time_to_write(told, b"with all of them") < 0.1
        told.until_healthy()


@pytest.mark.parametrize("hung", ["one follower", "both followers", "all"])
def test_a_follower_whose_sync_hangs_leaves_the_isr_only_if_the_others_are_better_off(hung) -> None:
    with story(shape=Shape(lag_ms=LAG_MS)) as told:
        told.write(b"before")
        nodes = sorted(told.cluster.nodes, key=lambda n: n == told.leader)
        slow = nodes[: ["one follower", "both followers", "all"].index(hung) + 1]
        for n in slow:
            told.cluster.nodes[n].disk.flush_seconds = 6.0
        took = _time_to_write(told, b"slowly")
        if hung == "one follower":
            assert 2.5 < took < 3.6
            assert _isr(told) == {1, 2, 3} - {*slow}
        else:
            assert _isr(told) == {1, 2, 3}
        for n in slow:
            told.cluster.nodes[n].disk.flush_seconds = 0.001
        told.until_healthy()


@pytest.mark.parametrize("is_shared", [True, False])
def test_brokers_keep_their_partitions_if_no_disk_is_better_off(is_shared) -> None:
    """Only the leader has a reason to sync, so the others have to try their disks."""
    with story(shape=Shape(write_caching=True)) as told:
        told.write(b"before")
        told.pass_time(10.0)
        leader = told.leader
        slow = list(told.cluster.nodes.values()) if is_shared else [told.cluster.nodes[leader]]
        for machine in slow:
            machine.disk.flush_seconds = 15.0
        told.cluster.nodes[leader].node.broker.replicas.logs.try_disks()
        told.pass_time(12.0)
        assert _time_to_write(told, b"at once") < 1.0
        assert (told.leader == leader) is is_shared
        for machine in slow:
            machine.disk.flush_seconds = 0.001
        told.until_healthy()


def _slow_down(told: Story, assignment, flush_seconds) -> None:
    """Put the topic "slow" in the place of "t", and then slow down the disks of some nodes."""
    told.run(told.client.admin.delete_topic("t"))
    told.run(told.client.admin.create_topic("slow", assignment=assignment))
    told.waits_for_writes(1.0, topic="slow")
    told.pass_time(10.0)
    for n, seconds in flush_seconds.items():
        told.cluster.nodes[n].disk.flush_seconds = seconds


@pytest.mark.ci
@pytest.mark.parametrize(
    ("assignment", "flush_seconds"),
    [
        pytest.param({0: [4, 5, 6], 1: [4, 5, 1]}, {4: 12.0, 5: 6.0, 6: 7.0}, id="all replicas"),
        pytest.param({0: [4]}, {4: 16.0}, id="the only replica"),
    ],
)
def test_a_lasting_slow_disk_fences_nobody_if_no_replica_is_better_off(assignment, flush_seconds):
    with story(shape=Shape(nodes=max(flush_seconds), write_caching=True)) as told:
        _slow_down(told, assignment, flush_seconds)
        assert max(told.waits_for_writes(60.0, topic="slow")) < 1.0
        assert told.cluster.image().partition("slow", 0).leader_epoch == 0


@pytest.mark.ci
def test_a_disk_that_hangs_is_found_among_slow_ones() -> None:
    with story(shape=Shape(nodes=6, write_caching=True)) as told:
        _slow_down(told, {0: [4, 5, 6]}, {4: 1000.0, 5: 1.5, 6: 1.5})
        told.waits_for_writes(25.0, topic="slow")
        assert [n for n, broker in told.cluster.image().brokers.items() if broker.fenced] == [4]


def test_a_follower_with_a_slow_disk_does_not_count_as_disconnected() -> None:
    with story(shape=Shape(lag_ms=LAG_MS, write_caching=True)) as told:
        told.write(b"before")
        follower = next(n for n in told.cluster.nodes if n != told.leader)
        disk = told.cluster.nodes[follower].disk
        disk.slow, disk.random = 4.5, Slowest(0)
        assert 4.5 < _time_to_write(told, b"slowly") < 9.5
        assert _isr(told) == {1, 2, 3}
        told.cluster.nodes[follower].disk.slow = 0.0


@pytest.mark.parametrize("seconds", marked(["3", "9", "40"], pytest.mark.ci, except_for=["3"]))
def test_a_controller_is_reachable_at_once_after_a_cut(seconds: str) -> None:
    """TCP retransmits lost data after a pause that can be as long as the cut was."""
    with story() as told:
        cluster = told.cluster
        active = cluster.active_controller()
        assert active is not None
        cut_off = next(n for n in (1, 2, 3) if n != active)
        others = [n for n in (1, 2, 3) if n != cut_off]
        for other in others:
            _cut(told, cut_off, other)
        _pass_quickly(told, float(seconds))
        for other in others:
            _mend(told, cut_off, other)
        _pass_quickly(told, 2.0)
        leader = cluster.nodes[cluster.active_controller() or 0].node
        assert leader is not None
        assert leader.controller is not None
        now = cluster.nodes[cluster.active_controller() or 0].clock.monotonic()
        heard = leader.controller.raft.followers()
        assert all(now - view.heard_at < 0.5 for view in heard.values())
        assert set(leader.controller.raft.follower_lag().values()) == {0}
        told.until_healthy()
