"""Writes do not wait for the replicas on ``async.brokers``, which step in when they are needed."""

import asyncio
from contextlib import contextmanager
from statistics import median

import pytest

from dev.simulation.cluster.cluster import Shape
from dev.simulation.cluster.machine import LOGS
from dev.simulation.cluster.semi_sync import SEMI_SYNC_SEEDS
from dev.simulation.cluster.simulate import simulate
from dev.simulation.cluster.story import story
from dev.support.tiers import quick_first
from pegel.monitoring.reasons import Reason
from pegel.types import TopicPartition
from pegel_broker.monitoring.metrics import declared
from pegel_broker.monitoring.metrics.partitions import PartitionReadings
from pegel_broker.replication.leader.appending import Appender
from pegel_tools.health.collecting.examination import examine
from pegel_tools.health.judging.problem import Health

FAR = 3
ROUND_TRIP = 0.03
QUICK = ROUND_TRIP / 3


@contextmanager
def two_sites(nodes=3, **settings):
    """Node 3 is asynchronous and distant. The topic "t" has its replicas on the nodes 1 to 3."""
    settings = {"async.brokers": str(FAR)} | {k.replace("_", "."): v for k, v in settings.items()}
    with story(shape=Shape(nodes=nodes, lag_ms=30_000, settings=settings)) as told:
        told.cluster.network.distances[f"n{FAR}"] = ROUND_TRIP / 2
        move(told, [1, 2, FAR])
        until(told, lambda: (state(told).leader, state(told).async_replicas) == (1, (FAR,)))
        yield told


def state(told, topic="t"):
    return told.cluster.image().partition(topic, 0)


def until(told, condition, seconds=20.0):
    assert told.cluster.reaches(condition, lambda: told.pass_time(0.05), seconds), state(told)


def move(told, replicas):
    told.run(told.client.admin.alter_reassignments({TopicPartition("t", 0): replicas}))
    until(told, lambda: state(told).replicas == tuple(replicas))


def soon(told, action):
    told.cluster.scheduler.after(0.5, lambda _: action())


def lag_of_far(told):
    readings = PartitionReadings(lambda: None).readings(told.cluster.nodes[1].node.replicas)
    return dict(next(rows for metric, rows in readings if metric is declared.async_lag))[
        (str(FAR),)
    ]


@pytest.mark.parametrize("number", quick_first(range(40), quick=1, ci=6))
def test_random_histories_with_asynchronous_brokers_keep_all_guarantees(number):
    assert not simulate(SEMI_SYNC_SEEDS[number]).violations


@pytest.mark.parametrize("handicap", ["distance", "disk"])
def test_writes_do_not_wait_for_it_and_the_isr_stays_as_it_is(handicap):
    with two_sites() as told:
        if handicap == "disk":
            told.cluster.network.distances.clear()
            told.cluster.nodes[FAR].disk.flush_seconds = 0.3  # That would make it a slow broker.
        before = state(told)
        assert median(told.waits_for_writes(6.0)) < QUICK
        assert state(told) == before
        described = told.run(told.client.admin.describe_topic("t"))
        (partition,) = described.partitions
        assert described.async_brokers == partition.async_replicas == (FAR,)
        assert ({*partition.isr}, {*partition.awaited}) == ({1, 2, FAR}, {1, 2})
        found = told.run(examine(told.client, 5.0))
        assert [(p.kind, p.health) for p in found.problems] == [("async replicas", Health.HEALTHY)]
        assert found.can_lose == [1, 2, 3]


@pytest.mark.parametrize("victim", [1, 2])
def test_it_steps_in_for_a_dead_node_and_back_later(victim, monkeypatch):
    refusals, refusal = [], Appender._refusal

    def noted(*arguments):
        found = refusal(*arguments)
        refusals.extend([found.error.name] if found else [])
        return found

    monkeypatch.setattr(Appender, "_refusal", noted)
    with two_sites() as told:
        soon(told, told.cluster.nodes[victim].kill)
        assert max(told.waits_for_writes(3.0)) < 1.0
        assert "NOT_ENOUGH_REPLICAS" not in refusals
        assert (state(told).leader, state(told).isr) == (3 - victim, (3 - victim, FAR))
        told.cluster.nodes[victim].start()
        told.waits_for_writes(3.0)
        assert (state(told).isr, state(told).async_replicas) == ((1, 2), (FAR,))
        events = told.run(told.client.admin.events(topic="t")).events
        assert Reason.STEPPED_IN in {event.reason for event in events}


def test_it_takes_the_place_of_a_follower_that_is_stuck():
    with two_sites() as told:
        disk = told.cluster.nodes[2].disk
        soon(told, lambda: setattr(disk, "flush_seconds", 4.0))
        assert max(told.waits_for_writes(3.0)) < 1.0
        assert state(told).isr == (1, FAR)
        disk.flush_seconds = 0.0
        until(told, lambda: state(told).isr == (1, 2))


def test_no_replica_steps_in_if_all_disks_are_stuck():
    with two_sites() as told:
        before = state(told)
        for machine in told.cluster.nodes.values():
            machine.disk.flush_seconds = 0.9
        told.waits_for_writes(4.0)
        assert state(told) == before


def test_its_death_delays_no_write_and_counts_as_a_missing_replica():
    with two_sites() as told:
        soon(told, told.cluster.nodes[FAR].kill)
        assert max(told.waits_for_writes(3.0)[1:]) < QUICK  # The first one gets a producer id.
        assert {*state(told).keeping_up} == {1, 2}
        assert lag_of_far(told) > 2.0
        told.cluster.nodes[FAR].start()
        assert median(told.waits_for_writes(3.0)) < QUICK
        assert state(told).async_replicas == (FAR,)
        assert lag_of_far(told) < 0.5


def test_it_is_not_elected_while_it_may_lack_records():
    with two_sites() as told:
        cluster = told.cluster
        cluster.nodes[FAR].pause()
        told.write(b"only on the near disks")
        cluster.nodes[1].power_off()
        cluster.nodes[2].power_off()
        cluster.nodes[FAR].resume()
        cluster.nodes[2].start()
        until(told, lambda: state(told).leader == 2 and FAR in state(told).isr, 40.0)
        assert cluster.nodes[FAR].node.replicas.replica("t", 0).log.log_end_offset == 1


def test_it_leads_only_until_another_replica_can():
    with two_sites(nodes=4) as told:
        move(told, [FAR, 4])
        until(told, lambda: state(told).leader == 4)
        told.cluster.nodes[4].kill()
        until(told, lambda: state(told).leader == FAR)
        told.cluster.nodes[4].start()
        until(told, lambda: state(told).leader == 4)


def test_a_move_to_it_ends_under_load():
    with two_sites(nodes=4) as told:
        move(told, [1, 2, 4])
        target = {TopicPartition("t", 0): [FAR, 1, 2]}
        soon(told, lambda: told.loop.start(told.client.admin.alter_reassignments(target)))
        told.waits_for_writes(4.0)
        after = state(told)
        assert (after.replicas, after.leader, after.async_replicas) == ((FAR, 1, 2), 1, (FAR,))


def test_writes_wait_for_it_again_without_the_setting():
    with two_sites() as told:
        told.run(told.client.admin.alter_config("topic", "t", {"async.brokers": ""}))
        until(told, lambda: (len(state(told).isr), state(told).async_replicas) == (3, ()))
        assert min(told.waits_for_writes(1.0)) > ROUND_TRIP


def test_a_topic_with_a_minimum_of_one_goes_on_waiting_for_it():
    """Only a node's file can lead to this, because the controller refuses such a change."""
    with two_sites(offsets_topic_replication_factor="3", transaction_state_log_min_isr="1") as told:

        async def commit():
            async with told.client.producer(transactional_id="one") as p, p.transaction():
                await p.send("t", b"value")

        told.run(commit())
        told.pass_time(2.0)
        assert len(state(told, "__transaction_state").isr) == 3
        assert "async ignored" in {p.kind for p in told.run(examine(told.client, 5.0)).problems}


def test_a_deletion_waits_for_it():
    with two_sites() as told:
        told.write(b"first", b"second")
        told.run(told.client.admin.delete_records({TopicPartition("t", 0): 2}))
        assert told.cluster.nodes[FAR].node.replicas.replica("t", 0).log.log_start_offset == 2


def test_a_tombstone_stays_until_it_has_stored_the_tombstone():
    with two_sites(log_cleaner_backoff_ms="100") as told:
        cluster, far = told.cluster, told.cluster.nodes[FAR]
        config = {"cleanup.policy": "compact", "delete.retention.ms": "0", "segment.ms": "100"}
        told.run(
            told.client.admin.alter_config("topic", "t", config | {"min.cleanable.dirty.ratio": 0})
        )

        async def write_others(seconds):
            for _ in range(round(seconds / 0.2)):
                await told.client.send("t", b"value", key=b"other")
                await asyncio.sleep(0.2)

        def has_key(n):
            files = cluster.nodes[n].disk.files.items()
            return any(b"deleted" in f.data for path, f in files if path.startswith(f"{LOGS}/t-0/"))

        far.disk.flush_seconds = 6.0
        told.run(told.client.send("t", None, key=b"deleted"))
        told.run(write_others(4.0))
        assert state(told).async_replicas == (FAR,)
        assert [has_key(1), has_key(2)] == [True, True]
        far.disk.flush_seconds = 0.0
        told.run(write_others(12.0))
        assert [has_key(1), has_key(2)] == [False, False]
