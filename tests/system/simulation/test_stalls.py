"""Nobody is blamed for the controller's own pause, and the session timeout holds."""

from __future__ import annotations

import pytest

from dev.simulation.cluster.cluster import Shape
from dev.simulation.cluster.impairments import stutter
from dev.simulation.cluster.story import story
from dev.simulation.cluster.trials import stall_all_nodes
from dev.support.tiers import marked
from pegel.admin.events import BROKER_FENCED

PATIENT = Shape(settings={"broker.session.timeout.ms": "20000"})


def fenced(told):
    events = told.run(told.client.admin.events()).events
    return [event.broker for event in events if event.kind == BROKER_FENCED]


def stall(told, node, seconds):
    told.cluster.nodes[node].pause()
    told.pass_time(seconds)
    told.cluster.nodes[node].resume()
    told.pass_time(2.0)


def keep_one_voter(told):
    active = told.cluster.active_controller()
    for n in sorted({1, 2, 3} - {active}):
        told.run(told.client.admin.remove_controller(n))
    return active


@pytest.mark.parametrize("seconds", marked([1.9, 5.0, 60.0], pytest.mark.ci, except_for=[1.9]))
def test_a_stall_of_all_nodes_changes_no_leader(seconds):
    with story(shape=Shape(nodes=4)) as told:
        stall_all_nodes(told.cluster, told.cluster.scheduler.run_until, seconds)
        assert fenced(told) == []


def test_the_only_controller_fences_nobody_for_its_own_pause():
    with story(shape=Shape(latency=(0.002, 0.02))) as told:
        keep_one_voter(told)
        stall_all_nodes(told.cluster, told.cluster.scheduler.run_until, seconds=12.0)
        assert fenced(told) == []


def test_a_controller_that_stutters_still_fences_a_hung_broker():
    with story(shape=Shape(nodes=4)) as told:
        stutter(told.cluster, told.cluster.nodes[keep_one_voter(told)], 20.0, stopped=0.45)
        told.cluster.nodes[4].pause()
        told.pass_time(8.0)
        assert not told.cluster.image().brokers[4].fenced, "the controller is late itself"
        told.pass_time(7.0)
        assert told.cluster.image().brokers[4].fenced


def test_a_new_controller_keeps_to_the_session_timeout():
    with story(shape=PATIENT) as told:
        active = told.cluster.active_controller()
        told.cluster.nodes[active].pause()
        told.pass_time(19.0)
        assert not told.cluster.image().brokers[active].fenced
        told.pass_time(3.0)
        assert told.cluster.image().brokers[active].fenced


def test_restarted_brokers_do_not_wait_for_the_session_timeout_of_a_new_controller():
    with story(shape=PATIENT) as told:
        for machine in told.cluster.nodes.values():
            machine.kill()
            machine.start()
        told.pass_time(4.0)
        assert all(node.ready.is_set() for _, node in told.cluster.running())


def test_a_broker_that_nobody_can_replace_is_fenced_late():
    with story(shape=Shape(nodes=4)) as told:
        told.run(told.client.delete_topic("t"))
        told.run(told.client.admin.create_topic("alone", assignment={0: [4]}))
        stall(told, 4, 8.0)
        assert fenced(told) == []
        stall(told, 4, 10.0)
        assert fenced(told) == [4]
