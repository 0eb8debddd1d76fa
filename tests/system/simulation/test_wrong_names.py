"""A node's name may lead elsewhere for a while. That must not last, and must not pass for proof."""

from __future__ import annotations

import inspect
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from unittest.mock import patch

import pytest

from dev.simulation.cluster.cluster import CLIENT_PORT, CONTROLLER_PORT, Cluster, Shape
from dev.simulation.cluster.disk import HANGS
from dev.simulation.cluster.names import OTHER_PROGRAM, UNUSED_ADDRESS, Answer
from dev.simulation.cluster.plan import WRONG_NAMES_FROM
from dev.simulation.cluster.simulate import simulate
from dev.simulation.cluster.story import Story, begin_story, story
from dev.support.tiers import marked, quick_first
from pegel.errors import PegelError
from pegel.protocol.messages.describe_cluster import DescribeClusterRequest
from pegel_broker.coordinator.inter_broker_client import InterBrokerClient
from pegel_broker.monitoring.http.views import why_not_in_sync
from pegel_controller.rpc import hello, server


def _mislead(told: Story, n: int, answer: Answer) -> None:
    """The other nodes get this answer for the name of node ``n``."""
    hosts = [machine.name for machine in told.cluster.nodes.values()]
    told.cluster.network.names.mislead(hosts, f"n{n}", answer)


def _restart(told: Story, *nodes: int) -> None:
    for n in nodes:
        told.cluster.nodes[n].kill()
    for n in nodes:
        told.cluster.nodes[n].start()


def _reset(told: Story, one: int, other: int, port: int) -> None:
    for ends in list(told.cluster.network.connections.values()):
        is_between = {end.host for end in ends} == {f"n{one}", f"n{other}"}
        if is_between and ends[0].get_extra_info("peername")[1] == port:
            for end in ends:
                end.on_reset()


def _isr(told: Story) -> set[int]:
    return set(told.cluster.image().partition("t", 0).isr)


@contextmanager
def _unobserved(nodes: int = 3) -> Iterator[Story]:
    """A story without the observer of Raft, which would mix two clusters up."""
    cluster = Cluster(1, Shape(nodes=nodes))
    yield begin_story(cluster)
    assert not cluster.violations
    assert not cluster.problems()
    cluster.close()


def _other_cluster(told: Story, node_id: int) -> str:
    """Start a cluster of one node in the same network, and return the name of its host."""
    config = replace(
        told.cluster.nodes[node_id].config,
        controllers={node_id: ("foreign", CONTROLLER_PORT)},
        listen=("foreign", CLIENT_PORT),
    )
    told.cluster.new_node(config, "foreign").start()
    told.pass_time(5.0)
    return "foreign"


def _lead_elsewhere(told: Story) -> None:
    """Make sure that the partition's leader is not the active controller."""
    while told.leader == (active := told.cluster.active_controller()):
        machine = told.cluster.nodes[active]
        told.cluster.complete(machine.loop, machine.node.controller.raft.transfer_leadership(), 5.0)
        told.pass_time(1.0)


@pytest.mark.parametrize(
    "older", marked(["none", "caller", "called"], pytest.mark.ci, except_for=["none"])
)
def test_nodes_that_got_each_others_addresses_recover_once_the_names_are_right(older: str) -> None:
    """Either end of a link between controllers notices, because the other may be older."""
    check = hello.HelloRequest.is_for_another
    skipped = {"none": None, "caller": hello.__name__, "called": server.__name__}[older]

    def check_unless_older(request: hello.HelloRequest, node_id: int) -> bool:
        caller = inspect.currentframe().f_back.f_globals["__name__"]
        return caller != skipped and check(request, node_id)

    with patch.object(hello.HelloRequest, "is_for_another", check_unless_older), story() as told:
        told.write(b"before")
        for n, heir in (1, 2), (2, 3), (3, 1):
            _mislead(told, n, Answer(f"n{heir}"))
        _restart(told, 1, 2, 3)
        told.pass_time(5.0)
        for n, node in told.cluster.running():
            assert not any(map(node.controller.links.connected, {1, 2, 3} - {n}))
        told.cluster.network.names.correct_all()
        told.until_healthy()
        told.write(b"after")


@pytest.mark.parametrize("to", ["follower", "other cluster"])
def test_a_follower_that_reached_another_broker_connects_again(
    to: str, caplog: pytest.LogCaptureFixture
) -> None:
    with _unobserved() as told:
        _lead_elsewhere(told)
        leader = told.leader
        follower, other = sorted({1, 2, 3} - {leader})
        wrong = f"n{other}" if to == "follower" else _other_cluster(told, leader)
        told.cluster.network.names.mislead([f"n{follower}"], f"n{leader}", Answer(wrong))
        _reset(told, follower, leader, CLIENT_PORT)
        told.write(b"without that follower")
        assert _isr(told) == {leader, other}
        assert f"n{leader}:{CLIENT_PORT} is not broker {leader} of this cluster" in caplog.text
        told.cluster.network.names.correct_all()
        told.pass_time(2.0)
        assert _isr(told) == {1, 2, 3}


@pytest.mark.parametrize("to", ["other broker", "other cluster"])
def test_no_broker_answers_in_the_name_of_another(to: str) -> None:
    """Markers, the verification of transactions and the witnesses of a lease use this client."""
    with _unobserved() as told:
        wrong = "n3" if to == "other broker" else _other_cluster(told, 2)
        machine = told.cluster.clients["client"]
        world = machine.new_world(told.loop)
        asking = InterBrokerClient(world, 1, told.cluster.image, here=None)
        told.cluster.network.names.mislead(["client"], "n2", Answer(wrong))
        with pytest.raises(PegelError, match="is not broker 2 of this cluster"):
            told.run(asking.ask(2, DescribeClusterRequest(), 5.0))
        told.cluster.network.names.correct_all()
        assert len(told.run(asking.ask(2, DescribeClusterRequest(), 5.0)).brokers) == 3
        told.run(asking.close())


def test_a_broker_knows_the_active_controller_by_the_id_that_it_reports() -> None:
    with story(shape=Shape(nodes=4)) as told:
        for n, heir in (1, 2), (2, 3), (3, 1):
            told.cluster.network.names.mislead(["n4"], f"n{n}", Answer(f"n{heir}"))
        _restart(told, 4)
        told.pass_time(3.0)
        assert told.cluster.nodes[4].node.channel.controller_id == told.cluster.active_controller()


def test_a_node_keeps_running_if_one_name_leads_to_another_cluster() -> None:
    with _unobserved(nodes=4) as told:
        active = told.cluster.active_controller()
        _mislead(told, active, Answer(_other_cluster(told, active)))
        _restart(told, 4)
        process = told.cluster.nodes[4].loop
        told.pass_time(3.0)
        told.cluster.network.names.correct_all()
        told.until_healthy()
        assert told.cluster.nodes[4].loop is process


def test_a_node_stops_if_most_of_its_controllers_belong_to_another_cluster() -> None:
    with _unobserved(nodes=4) as told:
        foreign = Answer(_other_cluster(told, 1))
        for n in 1, 2, 3:
            told.cluster.network.names.mislead(["n4"], f"n{n}", foreign)
        _restart(told, 4)
        node = told.cluster.nodes[4].loop
        told.pass_time(2.0)
        assert node.dead


def test_a_name_that_refuses_connections_does_not_make_a_broker_look_dead() -> None:
    with story() as told:
        _lead_elsewhere(told)
        leader, active = told.leader, told.cluster.active_controller()
        before = told.cluster.image().partition("t", 0)
        _mislead(told, leader, Answer(OTHER_PROGRAM))
        # The broker takes a moment to connect again, so that the controller's probe comes first.
        told.cluster.network.names.mislead([f"n{leader}"], f"n{active}", Answer(f"n{active}", 0.3))
        _reset(told, leader, active, CONTROLLER_PORT)
        told.pass_time(3.0)
        assert told.cluster.image().partition("t", 0) == before


@pytest.mark.parametrize("victim", ["controller", "broker"])
def test_a_new_controller_does_not_take_such_a_broker_for_dead_either(victim: str) -> None:
    """The old controller hangs, so the broker's connection and its lease are intact."""
    with story(shape=Shape(nodes=4)) as told:
        cluster, active = told.cluster, told.cluster.active_controller()
        n = 4 if victim == "broker" else min({1, 2, 3} - {active})
        _mislead(told, n, Answer(OTHER_PROGRAM))
        cluster.nodes[active].pause()
        for _ in range(150):
            told.pass_time(0.02)
            assert not cluster.image().brokers[n].fenced
        assert cluster.active_controller() != active


def _reset_calls(told: Story, callers: set[int], n: int) -> None:
    """Reset the connections that these nodes have opened to the controller of node ``n``."""
    hosts = {f"n{caller}" for caller in callers}
    for calling, called in list(told.cluster.network.connections.values()):
        is_for_controller = calling.get_extra_info("peername")[1] == CONTROLLER_PORT
        if calling.host in hosts and called.host == f"n{n}" and is_for_controller:
            calling.on_reset()
            called.on_reset()


def test_a_follower_keeps_its_leader_although_the_leaders_name_refuses_connections() -> None:
    with story() as told:
        active = told.cluster.active_controller()
        follower = min({1, 2, 3} - {active})
        raft = told.cluster.nodes[follower].node.controller.raft
        told.cluster.network.names.mislead([f"n{follower}"], f"n{active}", Answer(OTHER_PROGRAM))
        _reset_calls(told, {follower}, active)
        for _ in range(100):
            told.pass_time(0.01)
            assert raft.leader_id == active


def test_the_active_controller_stays_if_the_others_connect_again() -> None:
    with story() as told:
        active = told.cluster.active_controller()
        raft = told.cluster.nodes[active].node.controller.raft
        term = raft.term
        _reset_calls(told, {1, 2, 3} - {active}, active)
        told.pass_time(3.0)
        assert (told.cluster.active_controller(), raft.term) == (active, term)


@pytest.mark.parametrize("to", [OTHER_PROGRAM, UNUSED_ADDRESS, None])
def test_a_controller_that_nobody_can_call_hands_over_before_it_fences(to: str | None) -> None:
    with story() as told:
        active = told.cluster.active_controller()
        _mislead(told, active, Answer(to))
        _reset_calls(told, {1, 2, 3} - {active}, active)
        for _ in range(200):
            told.pass_time(0.02)
            assert not any(broker.fenced for broker in told.cluster.image().brokers.values())
        assert told.cluster.active_controller() not in {active, None}


def test_a_controller_that_nobody_can_call_passes_over_a_voter_that_cannot_lead() -> None:
    with story() as told:
        active = told.cluster.active_controller()
        stuck, healthy = sorted({1, 2, 3} - {active})
        told.cluster.nodes[stuck].disk.slow = HANGS
        told.run(told.client.admin.create_topic("u", assignment={0: [healthy]}))
        _mislead(told, active, Answer(UNUSED_ADDRESS))
        _reset_calls(told, {stuck, healthy}, active)
        told.pass_time(5.0)
        assert told.cluster.active_controller() == healthy


def test_a_new_pod_that_wins_an_election_does_not_fence_the_last_reachable_broker() -> None:
    with story() as told:
        active = told.cluster.active_controller()
        replaced, other = sorted({1, 2, 3} - {active})
        _mislead(told, replaced, Answer(UNUSED_ADDRESS))
        _restart(told, replaced)
        told.pass_time(3.0)
        told.cluster.nodes[active].kill()
        for _ in range(200):
            told.pass_time(0.02)
            assert not told.cluster.image().brokers[other].fenced
        assert told.cluster.active_controller() == other


def test_a_partition_without_a_leader_takes_no_pod_out_of_the_service() -> None:
    with story() as told:
        config = {"min.insync.replicas": 1}
        told.run(told.client.create_topic("u", partitions=1, replication=3, config=config))
        leader = told.cluster.image().partition("u", 0).leader
        others = sorted({1, 2, 3} - {leader})
        for n in others:
            told.cluster.network.cut(f"n{n}", f"n{leader}", CLIENT_PORT)
        told.run(told.client.send("u", b"only the leader has this"))
        nodes = [told.cluster.nodes[n].node for n in others]
        assert all("not in sync" in why_not_in_sync(node.components()) for node in nodes)
        told.cluster.nodes[leader].kill()
        told.pass_time(6.0)
        assert told.cluster.image().partition("u", 0).leader == -1
        assert [why_not_in_sync(node.components()) for node in nodes] == ["", ""]


def test_a_killed_leader_is_still_replaced_at_once() -> None:
    with story() as told:
        _lead_elsewhere(told)
        leader = told.leader
        told.cluster.nodes[leader].kill()
        told.pass_time(0.1)
        assert told.leader not in {leader, -1}


@pytest.mark.parametrize("number", quick_first(range(20), quick=0, ci=5))
def test_random_histories_with_wrong_names_keep_all_guarantees(number: int) -> None:
    assert not simulate(WRONG_NAMES_FROM + number).violations
