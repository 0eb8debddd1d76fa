"""One slow broker does not set the pace; a distant one, or a slow cluster, changes nothing."""

from __future__ import annotations

from contextlib import contextmanager
from random import Random

import pytest

from dev.simulation.cluster.cluster import Shape
from dev.simulation.cluster.faults import later
from dev.simulation.cluster.impairments import stutter
from dev.simulation.cluster.story import story
from pegel.admin.events import PARTITION_CHANGED
from pegel.admin.types import ConfigResourceType
from pegel_controller.rpc.node_messages import ProcessorLoad
from pegel_tools.health.collecting.examination import examine, explain_partitions

SLOW = 3


@contextmanager
def three_partitions(min_insync_replicas=2, settings=None):
    """Each broker leads one partition of the topic "u"."""
    with story(shape=Shape(lag_ms=30_000, settings=settings or {})) as told:
        config = {"min.insync.replicas": min_insync_replicas}
        told.run(told.client.create_topic("u", partitions=3, replication=3, config=config))
        told.waits_for_writes(0.5, topic="u")
        yield told


def partitions(told):
    return told.cluster.image().topics_by_name["u"].partitions


def changes(told):
    events = told.run(told.client.admin.events(topic="u")).events
    return [event for event in events if event.kind == PARTITION_CHANGED]


def slow_brokers(told):
    return {n.node_id: n.slow for n in told.run(told.client.admin.describe_nodes()) if n.slow}


@pytest.mark.ci
@pytest.mark.parametrize("slow", [1, 2, pytest.param(3, marks=pytest.mark.nightly)])
def test_a_broker_that_stutters_leaves_once_and_returns_when_it_is_steady(slow):
    with three_partitions() as told:
        stutter(told.cluster, told.cluster.nodes[slow], 18.0, stopped=0.4)
        assert max(told.waits_for_writes(5.0, topic="u")) > 0.3
        # The first write of each new producer may ask the slow broker for a producer id.
        assert max(told.waits_for_writes(13.0, topic="u")[3:]) < 0.05
        assert not any(slow in p.isr for p in partitions(told))
        assert list(slow_brokers(told)) == [slow]
        assert "held up writes" in slow_brokers(told)[slow]
        problems = told.run(examine(told.client, 9.0)).problems
        assert any(f"is slow: it {slow_brokers(told)[slow][:14]}" in p.text for p in problems)
        (explained,) = told.run(explain_partitions(told.client, "u", 0, 9.0))
        assert f"broker {slow} is slow: it held up writes" in " ".join(explained.outlook.sentences)
        left = [event for event in changes(told) if slow in event.old_isr and slow not in event.isr]
        assert len(left) == 3
        assert all(event.detail.startswith(f"broker {slow} held up writes") for event in left)
        assert [e.reason for e in changes(told) if e.leader != e.old_leader] == [
            "the leader is slow"
        ]
        told.pass_time(18.0)
        assert all(len(p.isr) == 3 and p.leader == p.replicas[0] for p in partitions(told))
        assert slow_brokers(told) == {}


def test_a_follower_with_a_slow_disk_leaves():
    with three_partitions() as told:
        told.cluster.nodes[SLOW].disk.slow = 0.6
        told.waits_for_writes(12.0, topic="u")
        assert not any(SLOW in p.isr for p in partitions(told))


@pytest.mark.ci
@pytest.mark.parametrize("cause", ["disk", "stutter"])
def test_a_leader_reports_its_own_disk_but_not_its_own_pauses(cause):
    with story(shape=Shape(lag_ms=30_000)) as told:
        slow = told.leader
        if cause == "disk":
            told.cluster.nodes[slow].disk.slow = 0.6
        else:
            stutter(told.cluster, told.cluster.nodes[slow], 12.0, stopped=0.4)
        told.waits_for_writes(8.0)
        assert (told.leader != slow) == (cause == "disk")


@pytest.mark.ci
def test_a_slow_follower_stays_if_acks_all_needs_it():
    with three_partitions(min_insync_replicas=3) as told:
        stutter(told.cluster, told.cluster.nodes[SLOW], 8.0, stopped=0.4)
        told.waits_for_writes(8.0, topic="u")
        assert list(slow_brokers(told)) == [SLOW]
        assert all(len(event.isr) == 3 for event in changes(told))


@pytest.mark.ci
@pytest.mark.parametrize("min_insync_replicas", [1, 2])
def test_a_slow_follower_returns_at_once_if_another_replica_fails(min_insync_replicas):
    with three_partitions(min_insync_replicas) as told:
        stutter(told.cluster, told.cluster.nodes[SLOW], 12.0, stopped=0.4)
        told.waits_for_writes(7.0, topic="u")
        assert not any(SLOW in p.isr for p in partitions(told))
        told.cluster.nodes[1].down = 1
        told.cluster.nodes[1].kill()
        told.waits_for_writes(4.0, topic="u")
        assert all(set(p.isr) == {2, SLOW} for p in partitions(told))


@pytest.mark.ci
def test_the_setting_turns_it_off():
    with three_partitions() as told:
        off = {"replica.slow.threshold.ms": 0}
        told.run(told.client.admin.alter_config(ConfigResourceType.BROKER, "", off))
        stutter(told.cluster, told.cluster.nodes[SLOW], 8.0, stopped=0.4)
        told.waits_for_writes(8.0, topic="u")
        assert changes(told) == []


@pytest.mark.ci
def test_a_distant_follower_stays():
    """Its round trip is 300 ms, three times the threshold."""
    with story(shape=Shape(lag_ms=30_000)) as told:
        far, network = told.leader % 3 + 1, told.cluster.network
        near = network.delay
        network.delay = lambda a, b: near(a, b) + 0.15 * ((a == f"n{far}") != (b == f"n{far}"))
        told.cluster.nodes[far].kill()  # it moves there
        told.cluster.nodes[far].start()
        told.pass_time(1.0)
        told.until_healthy()
        before = told.cluster.image().partition("t", 0)
        assert before.leader != far
        assert min(told.waits_for_writes(10.0)) > 0.25
        assert told.cluster.image().partition("t", 0) == before


@pytest.mark.ci
def test_nobody_leaves_if_the_whole_machine_stutters():
    with three_partitions() as told:
        for machine in told.cluster.nodes.values():
            stutter(told.cluster, machine, 10.0, stopped=0.4)
        told.waits_for_writes(18.0)
        assert slow_brokers(told) == {}
        assert told.cluster.image().partition("t", 0).partition_epoch == 0


@pytest.mark.ci
@pytest.mark.parametrize("together", [True, False], ids=["together", "independently"])
def test_nobody_leaves_if_all_are_slow(together):
    with three_partitions() as told:
        cluster = told.cluster
        for n, machine in cluster.nodes.items():
            r, at = Random(0 if together else n), 0.0
            while (at := at + r.uniform(0.05, 0.6)) < 15.0:
                later(cluster, at, lambda _, machine=machine: machine.pause())
                at += r.uniform(0.05, 0.4)
                later(cluster, at, machine.resume)
        told.waits_for_writes(15.0, topic="u")
        assert changes(told) == []


@pytest.mark.ci
def test_a_busy_broker_keeps_its_partitions_also_when_the_load_ends():
    with three_partitions() as told:
        meter = told.cluster.nodes[SLOW].node.session._load_meter
        meter.read = lambda: ProcessorLoad(running=95)
        stutter(told.cluster, told.cluster.nodes[SLOW], 8.0, stopped=0.4)
        told.waits_for_writes(8.0, topic="u")
        del meter.read
        problems = told.run(examine(told.client, 9.0)).problems
        assert [(p.kind, p.about["broker"]) for p in problems] == [("overloaded", SLOW)]
        told.pass_time(35.0)
        assert not told.run(examine(told.client, 9.0)).problems
        assert changes(told) == []


@pytest.mark.ci
def test_leaders_stop_moving_if_the_delays_follow_a_partition():
    with three_partitions() as told:
        for step in range(60):

            def hold_up_the_leader(_):
                machine = told.cluster.nodes[partitions(told)[0].leader]
                machine.pause()
                later(told.cluster, 0.4, machine.resume)

            later(told.cluster, step / 2, hold_up_the_leader)
        told.waits_for_writes(18.0, topic="u")
        settled = partitions(told)
        told.waits_for_writes(12.0, topic="u")
        assert partitions(told) == settled
        assert all(len(p.isr) == 3 for p in settled)
        assert [e.reason for e in changes(told)].count("the leader is slow") == 1
