"""A move that Pegel chooses loses no record, even if only the leader has acknowledged it."""

from __future__ import annotations

from contextlib import contextmanager

import pytest

from dev.simulation.cluster.cluster import CLIENT_PORT, Shape
from dev.simulation.cluster.faults import cut_for
from dev.simulation.cluster.story import story
from pegel import TopicPartition

PARTITION = TopicPartition("u", 0)


@contextmanager
def lagging(*followers):
    """Broker 1 leads "u". These followers are in sync, but get no records for a while."""
    settings = {"auto.leader.rebalance.enable": "false", "broker.session.timeout.ms": "9000"}
    with story(shape=Shape(lag_ms=30_000, nodes=5, settings=settings)) as told:
        told.run(told.client.admin.create_topic("u", assignment={0: [1, 4, 5]}))
        written = len(told.waits_for_writes(0.1, topic="u"))
        cut_for(told.cluster, [(f"n{n}", "n1") for n in followers], 2.0, CLIENT_PORT)
        written += len(told.waits_for_writes(0.3, acks=1, topic="u"))
        yield told
        told.pass_time(3.0)
        leader = told.cluster.nodes[state(told).leader].node
        assert leader.replicas.replica(*PARTITION).core.high_watermark == written


def state(told):
    return told.cluster.image().partition(*PARTITION)


def reassign(told, replicas):
    told.loop.start(told.client.admin.alter_reassignments({PARTITION: replicas}))
    told.pass_time(0.1)


def test_a_move_to_a_preferred_leader_that_lacks_records_is_called_off():
    with lagging(4) as told:
        reassign(told, [4, 5, 1])
        (result,) = told.run(told.client.admin.elect_leaders([PARTITION]))
        assert not result.elected
        assert (state(told).leader, state(told).reason) == (1, "hand-over called off")
        told.pass_time(3.0)
        told.run(told.client.admin.elect_leaders([PARTITION]))
        assert state(told).leader == 4


def test_a_leader_that_moves_away_hands_over_to_the_follower_with_the_records():
    with lagging(4) as told:
        reassign(told, [4, 5])
        told.pass_time(1.0)
        assert (state(told).leader, state(told).replicas) == (5, (4, 5))


@pytest.mark.ci
def test_a_leader_that_moves_away_stays_until_a_follower_has_the_records():
    with lagging(4, 5) as told:
        reassign(told, [4, 5])
        told.pass_time(1.0)
        assert state(told).leader == 1
        told.pass_time(3.0)
        assert state(told).replicas == (4, 5)


@pytest.mark.ci
def test_a_successor_does_not_pass_the_partition_on_to_a_follower_that_lacks_older_records():
    with lagging(4) as told:
        reassign(told, [4, 5])
        cut_for(told.cluster, [("n4", "n5")], 2.0, CLIENT_PORT)
        while state(told).leader == 1:
            told.pass_time(0.05)
        reassign(told, [4])
        told.pass_time(0.8)
        assert state(told).leader == 5


def test_a_stopping_leader_is_followed_by_the_replica_with_the_records():
    with lagging(4) as told:
        told.cluster.nodes[1].stop()
        told.pass_time(0.5)
        assert state(told).leader == 5


@pytest.mark.ci
def test_a_stopping_leader_waits_until_a_follower_has_the_records():
    with lagging(4, 5) as told:
        told.cluster.nodes[1].stop()
        told.pass_time(3.0)
        assert state(told).leader != 1


@pytest.mark.ci
def test_a_successor_that_stops_before_it_knows_of_its_election_passes_the_records_on():
    with lagging(4) as told:
        successor = told.cluster.nodes[5]
        session = successor.node.session
        # The metadata arrives late at broker 5, while its heartbeats go on.
        adopt = session._adopt
        session._adopt = lambda image: successor.loop.call_later(0.5, adopt, image)
        told.cluster.nodes[1].stop()
        while state(told).leader == 1:
            told.pass_time(0.01)
        assert state(told).leader == 5
        successor.stop()
        told.pass_time(1.5)
        assert state(told).leader == 4


@pytest.mark.ci
def test_a_stopping_leader_does_not_rely_on_a_follower_that_stops_too():
    with lagging(4) as told:
        told.cluster.nodes[5].down = 1
        told.cluster.nodes[1].stop()
        told.pass_time(0.249)
        told.cluster.nodes[5].stop()
        told.pass_time(3.0)
        assert state(told).leader == 4


@pytest.mark.ci
def test_a_move_to_distant_brokers_ends_while_writes_with_acks_1_go_on():
    """The followers need longer for the newest record than a heartbeat can wait."""
    with story(shape=Shape(lag_ms=30_000, nodes=5)) as told:
        told.run(told.client.admin.create_topic("u", assignment={0: [4, 5]}))
        network, near = told.cluster.network, told.cluster.network.delay
        network.delay = lambda a, b: near(a, b) + 0.2 * ({a, b} == {"n4", "n5"})
        move = told.client.admin.alter_reassignments({PARTITION: [5]})
        told.loop.call_later(1.0, told.loop.start, move)
        written = len(told.waits_for_writes(4.0, acks=1, topic="u"))
        assert state(told).replicas == (5,)
        assert told.cluster.nodes[5].node.replicas.replica(*PARTITION).log.log_end_offset == written


@pytest.mark.ci
def test_a_stopping_leader_without_in_sync_followers_is_followed_by_the_longest_log():
    with story(shape=Shape(lag_ms=1_000, nodes=5)) as told:
        config = {"min.insync.replicas": 3}
        told.run(told.client.admin.create_topic("u", assignment={0: [1, 4, 5]}, config=config))
        told.waits_for_writes(0.1, topic="u")
        for follower in ("n4", "n5"):
            cut_for(told.cluster, [(follower, "n1")], 30.0, CLIENT_PORT)
            told.waits_for_writes(0.3, acks=1, topic="u")
        told.pass_time(2.0)
        assert state(told).elr == (4, 5)
        told.cluster.nodes[1].down = 1
        told.cluster.nodes[1].stop()
        told.pass_time(8.0)
        assert state(told).leader == 5


@pytest.mark.ci
def test_hand_overs_that_are_called_off_do_not_keep_a_silent_follower_in_sync():
    """Each of them begins a leader epoch, which must not restart the time that the follower has."""
    with story(shape=Shape(lag_ms=30_000, nodes=5)) as told:
        config = {"min.insync.replicas": 1}
        told.run(told.client.admin.create_topic("u", assignment={0: [4, 5]}, config=config))
        told.waits_for_writes(0.1, topic="u")
        cut_for(told.cluster, [("n5", "n4")], 100.0, CLIENT_PORT)
        told.waits_for_writes(0.3, acks=1, topic="u")
        reassign(told, [5])
        assert max(told.waits_for_writes(0.1, topic="u")) < 5.0
        assert state(told).isr == (4,)


@pytest.mark.ci
def test_a_stopping_leader_waits_for_an_eligible_follower_that_is_restarting():
    with story(shape=Shape(lag_ms=30_000, nodes=5)) as told:
        config, nodes = {"min.insync.replicas": 2}, told.cluster.nodes
        told.run(told.client.admin.create_topic("u", assignment={0: [4, 5]}, config=config))
        nodes[4].down = nodes[5].down = 1
        nodes[5].stop()
        told.pass_time(1.0)
        written = len(told.waits_for_writes(0.3, acks=1, topic="u"))
        nodes[4].stop()
        told.pass_time(4.0)
        nodes[5].down = 0
        nodes[5].start()
        told.pass_time(2.0)
        assert state(told).leader == 5
        assert nodes[5].node.replicas.replica(*PARTITION).log.log_end_offset == written > 0


@pytest.mark.ci
def test_a_stop_that_waits_for_one_partition_hands_the_others_over_at_once():
    with story(shape=Shape(lag_ms=30_000, nodes=5)) as told:
        config = {"min.insync.replicas": 2}
        told.run(told.client.admin.create_topic("u", assignment={0: [4, 5]}, config=config))
        told.run(told.client.admin.create_topic("other", assignment={0: [4, 1, 2]}))
        for n in (5, 4):
            told.waits_for_writes(0.1, acks=1, topic="u")
            told.cluster.nodes[n].down = 1
            told.cluster.nodes[n].stop()
            told.pass_time(0.5)
        for _ in range(10):
            other = told.cluster.image().partition("other", 0)
            assert (state(told).leader, other.leader, other.leader_epoch) == (4, 1, 1)
            told.waits_for_writes(0.5, topic="other")
