"""Coordinators of a cluster that gets old: failovers stay short, and logs and state stay small."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from random import Random
from unittest.mock import patch

import pytest

from dev.simulation.cluster.cluster import Shape
from dev.simulation.cluster.story import Story, story
from dev.support.tiers import quick_first
from pegel.errors import PegelError
from pegel_broker.coordinator.group.shard import GroupShard
from pegel_broker.coordinator.runtime import replica_log, standby, steps
from pegel_broker.coordinator.runtime.kinds import GROUPS

NAMES = [f"group-{number}" for number in range(6)]
PARTITIONS = 3
ROLL_BYTES = 2_000


@contextmanager
def with_groups(seed: int = 1) -> Iterator[Story]:
    settings = {"log.cleaner.backoff.ms": "500", "min.insync.replicas": "2"}
    with (
        patch.object(replica_log, "ROLL_BYTES", ROLL_BYTES),
        patch.object(steps, "TOMBSTONES_PER_STEP", 2),
        story(seed, Shape(settings=settings)) as told,
    ):
        create(told, "orders")
        yield told


def create(told: Story, topic: str) -> None:
    work = told.client.create_topic(topic, partitions=PARTITIONS, replication=3)
    told.cluster.complete(told.loop, work, 60.0)
    told.pass_time(0.5)  # until all brokers know it


def commit(told: Story, group: str, topic: str, offset: int) -> None:
    offsets = {(topic, number): offset for number in range(PARTITIONS)}
    work = told.client.admin.alter_group_offsets(group, offsets, timeout=60.0)
    told.cluster.complete(told.loop, work, 61.0)


def committed(told: Story, group: str) -> dict[tuple[str, int], int]:
    work = told.client.admin.group_offsets(group, missing_ok=True, timeout=60.0)
    return {tp: found.offset for tp, found in told.cluster.complete(told.loop, work, 61.0).items()}


def machines(told: Story) -> Iterator[GroupShard]:
    """Of coordinators and standbys."""
    for machine in told.cluster.nodes.values():
        assert machine.node is not None
        assert machine.node.coordinators is not None
        standbys = machine.node.coordinators.groups.standbys
        for partition in standbys.partitions():
            standby = standbys.get(partition)
            assert standby is not None
            yield standby.machine


@pytest.mark.ci
@pytest.mark.parametrize("rounds", [4, pytest.param(40, marks=pytest.mark.long)])
def test_neither_a_failover_nor_the_logs_grow_with_the_number_of_commits(rounds: int) -> None:
    with with_groups() as told:
        for offset in range(rounds * 3):
            for group in NAMES:
                commit(told, group, "orders", offset)
            told.pass_time(0.1)
        told.pass_time(3.0)
        sizes = [r.log.size_bytes for _, r in told.cluster.replica() if r.log.topic == GROUPS.topic]
        assert len(sizes) == 6
        assert max(sizes) < 3 * ROLL_BYTES
        state = told.cluster.image().partition(GROUPS.topic, 0)
        assert state is not None
        with patch.object(GroupShard, "replay", side_effect=AssertionError("replayed")):
            told.cluster.nodes[state.leader].down = 1
            told.cluster.nodes[state.leader].kill()
            for group in NAMES:
                assert committed(told, group)["orders", 0] == rounds * 3 - 1


def test_groups_are_counted_once_and_forgotten_by_standbys_too() -> None:
    with with_groups() as told:
        for group in NAMES:
            commit(told, group, "orders", 1)
        told.pass_time(2.0)
        nodes = [machine.node for machine in told.cluster.nodes.values()]
        assert sum(node.coordinators.group_states().total() for node in nodes) == len(NAMES)
        assert sum(len(shard.groups) for shard in machines(told)) == 3 * len(NAMES)
        for group in NAMES:
            told.cluster.complete(told.loop, told.client.admin.delete_group(group), 10.0)
        told.pass_time(2.0)
        assert sum(len(shard.groups) for shard in machines(told)) == 0


def test_a_broker_that_returns_becomes_a_coordinator_only_when_it_has_loaded() -> None:
    def leader(topic: str, partition: int = 0) -> int:
        return told.cluster.image().topics_by_name[topic].partitions[partition].leader

    with with_groups() as told, patch.object(standby, "FEW_RECORDS", 0):
        for group in NAMES:
            commit(told, group, "orders", 1)
        node_id = leader(GROUPS.topic)
        told.cluster.nodes[node_id].kill()
        with patch.object(standby.Standbys, "_catch_up"):  # it takes very long
            told.cluster.nodes[node_id].start()
            told.pass_time(12.0)
            assert node_id in [leader("orders", number) for number in range(PARTITIONS)]
            assert leader(GROUPS.topic) != node_id
        told.pass_time(7.0)
        assert leader(GROUPS.topic) == node_id


def _break(told: Story, random: Random) -> None:
    """One node or all of them crash or lose power, now or in one of their next disk calls."""
    nodes = list(told.cluster.nodes.values())
    for machine in nodes if random.random() < 0.2 else [random.choice(nodes)]:
        fail = machine.power_off if random.random() < 0.5 else machine.kill

        def die(fail=fail, machine=machine) -> None:
            fail()
            told.cluster.scheduler.after(random.choice((0.1, 3.0)), machine.start_if_wanted)

        if random.random() < 0.5:
            die()
        else:
            machine.disk.crash_in, machine.disk.on_crash = random.randint(1, 30), die


def _mend(told: Story) -> None:
    for machine in told.cluster.nodes.values():
        machine.disk.crash_in = None
    told.until_healthy()


@pytest.mark.parametrize("seed", quick_first(range(12), quick=0, ci=2))
def test_a_new_topic_never_inherits_offsets_whatever_fails_around_the_deletion(seed: int) -> None:
    random = Random(seed)
    with with_groups(seed) as told:
        for offset in range(1, 4):
            create(told, "scratch")
            assert [key for key in committed(told, NAMES[0]) if key[0] == "scratch"] == []
            for group in NAMES:
                commit(told, group, "scratch", 777)
                commit(told, group, "orders", offset)
            deletion = told.loop.start(told.client.admin.delete_topic("scratch", timeout=60.0))
            told.pass_time(random.choice((0.005, 0.01, 0.02, 0.05)))
            _break(told, random)
            while not deletion.done():
                told.pass_time(0.05)
            # If its response was lost, the second attempt does not find the topic.
            assert deletion.exception() is None or isinstance(deletion.exception(), PegelError)
            told.pass_time(0.2)
            _mend(told)
        create(told, "scratch")
        _break(told, random)
        expected = {("orders", number): 3 for number in range(PARTITIONS)}
        assert [committed(told, group) for group in NAMES] == [expected] * len(NAMES)
        _mend(told)
        told.pass_time(10.0)  # leaders move back, and their predecessors replay the log again
        for _ in range(20):
            stored = sum(len(g.offsets) for shard in machines(told) for g in shard.groups.values())
            if stored == 3 * len(NAMES) * PARTITIONS:
                break
            told.pass_time(0.5)  # a leader has moved just now
        assert stored == 3 * len(NAMES) * PARTITIONS
