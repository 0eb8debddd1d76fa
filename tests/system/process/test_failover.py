"""Leaders are killed, paused and stopped while clients write.

These tests check the data; ``pegel bench failover`` measures how long it takes.
"""

from __future__ import annotations

from collections.abc import Iterator

import pytest

import pegel
from dev.support.load import ThreadedLoad
from dev.support.processes import (
    create,
    raw,
    receive_produce,
    send_produce,
    until_in_sync,
)
from dev.support.tiers import marked
from dev.support.waiting import wait_until
from pegel.protocol.errors import ErrorCode
from pegel.testing import LocalCluster

pytestmark = pytest.mark.process


@pytest.fixture(scope="module")
def cluster() -> Iterator[LocalCluster]:
    # Otherwise a leader that was replaced might lead again before the test has asked it.
    with LocalCluster(brokers=3, settings={"auto.leader.rebalance.enable": "false"}) as cluster:
        yield cluster


def _topic_led_by(cluster: LocalCluster, name: str, leader: int) -> str:
    """A topic with one partition, led by ``leader``."""
    create(cluster, name, preferred=leader)
    with pegel.Client(cluster.bootstrap) as client:

        def leads() -> bool:
            client.admin.elect_leaders([(name, 0)])
            return cluster.leader_of(name, 0) == leader

        wait_until(
            leads, f"{name} is led by {leader}"
        )  # a pause of the machine may have replaced it
    return name


def _answer(cluster: LocalCluster, topic: str, value: bytes, acks: int) -> int:
    """The error with which the leader answers a write.

    After a pause of the machine, it may have no lease yet, or another one may lead: then the write
    is repeated, as clients do.
    """
    answers: list[int] = []

    def is_answered() -> bool:
        with raw(cluster.nodes[cluster.leader_of(topic, 0)].client) as connection:
            send_produce(connection, topic, value, acks)
            answers.append(receive_produce(connection).error_code)
        return answers[-1] != ErrorCode.NOT_LEADER_OR_FOLLOWER

    wait_until(is_answered, "a leader answers")
    return answers[-1]


@pytest.mark.parametrize(
    "who",
    marked(
        ["leader", "leader and active controller"],
        pytest.mark.ci,
        except_for=["leader and active controller"],
    ),
)
def test_killing_a_leader_loses_nothing(cluster: LocalCluster, who: str) -> None:
    active = cluster.active_controller()
    others = [node_id for node_id in cluster.nodes if node_id != active]
    victim = active if "controller" in who else others[0]
    topic = _topic_led_by(cluster, f"kill-{who.replace(' ', '-')}", victim)
    with ThreadedLoad(cluster.bootstrap, topic) as writer:
        cluster.kill(victim)
        writer.more(100)
        assert cluster.leader_of(topic, 0) != victim
        cluster.restart(victim)
        until_in_sync(cluster, topic)
        writer.more(20)
    writer.assert_nothing_lost(cluster.bootstrap)
    assert cluster.active_controller() in cluster.nodes


def test_a_paused_leader_rejects_writes_when_it_resumes(cluster: LocalCluster) -> None:
    """Requests that arrived during the pause, and the first one after it: all are rejected."""
    active = cluster.active_controller()
    victim = next(node_id for node_id in cluster.nodes if node_id != active)
    topic = _topic_led_by(cluster, "pause", victim)
    with ThreadedLoad(cluster.bootstrap, topic) as writer:
        # With acks=all: records that only this leader acknowledged may be lost with it.
        assert _answer(cluster, topic, b"before", -1) == 0
        with raw(cluster.nodes[victim].client) as connection:
            cluster.pause(victim)
            for _ in range(5):
                send_produce(connection, topic, b"while asleep", 1)
            writer.more(100)
            assert cluster.leader_of(topic, 0) != victim
            cluster.resume(victim)
            send_produce(connection, topic, b"after", 1)
            for _ in range(6):
                answer = receive_produce(connection)
                assert answer.error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER
        until_in_sync(cluster, topic)
        writer.more(20)
    writer.expect(b"before")
    writer.assert_nothing_lost(cluster.bootstrap)


@pytest.mark.ci
def test_a_paused_controller_is_replaced(cluster: LocalCluster) -> None:
    active = cluster.active_controller()
    topic = _topic_led_by(cluster, "pause-controller", active)
    with ThreadedLoad(cluster.bootstrap, topic) as writer:
        cluster.pause(active)
        writer.more(100)
        assert cluster.active_controller() != active
        cluster.resume(active)
        until_in_sync(cluster, topic)
        writer.more(20)
    writer.assert_nothing_lost(cluster.bootstrap)


def test_a_leader_that_is_stopped_hands_over_first(cluster: LocalCluster) -> None:
    """No request of a client with retries fails, and the process exits."""
    active = cluster.active_controller()
    victim = next(node_id for node_id in cluster.nodes if node_id != active)
    topic = _topic_led_by(cluster, "terminate", victim)
    with ThreadedLoad(cluster.bootstrap, topic) as writer:
        cluster.terminate(victim)
        writer.more(50)
        log = cluster.log_of(victim)
        # After a pause of the machine, it no longer waits for the controller.
        assert "leadership handed over" in log or "did not answer in time" in log
        cluster.restart(victim)
        until_in_sync(cluster, topic)
    writer.assert_nothing_lost(cluster.bootstrap)


@pytest.mark.ci
def test_below_min_isr_writes_are_rejected_and_reads_continue(cluster: LocalCluster) -> None:
    """All three replicas must be in sync: without one, acks=all is rejected and acks=1 is not."""
    topic = "min-isr"
    create(cluster, topic, **{"min.insync.replicas": 3})
    with ThreadedLoad(cluster.bootstrap, topic) as writer:
        pass
    leader = cluster.leader_of(topic, 0)
    other = next(node_id for node_id in cluster.nodes if node_id != leader)
    cluster.kill(other)
    until_in_sync(cluster, topic, 2)
    for acks, error in ((-1, ErrorCode.NOT_ENOUGH_REPLICAS), (1, 0)):
        assert _answer(cluster, topic, b"acks %d" % acks, acks) == error
    writer.assert_nothing_lost(cluster.bootstrap)
    cluster.restart(other)
    until_in_sync(cluster, topic)
    writer.expect(b"acks 1")
    writer.assert_nothing_lost(cluster.bootstrap)
