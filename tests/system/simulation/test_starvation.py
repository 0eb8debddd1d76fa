"""Slow nodes keep their connections and their clients, while real faults are still noticed."""

from __future__ import annotations

from contextlib import closing, contextmanager

import pytest

from dev.simulation.cluster import starvation
from dev.simulation.cluster.cluster import CLIENT_PORT, Cluster, Shape
from dev.simulation.cluster.impairments import cut_off
from dev.simulation.cluster.story import begin_story, story
from dev.support.tiers import marked
from pegel.cluster.network.connection import Connection
from pegel.errors import ConnectionFailedError
from pegel.protocol.messages.describe_cluster import DescribeClusterRequest
from pegel.runtime.tls import encryption
from pegel.security.tls import client_contexts
from pegel_broker.network.listener import ClientListener
from pegel_broker.node.broker_part import BrokerPart

PATIENT = Shape(nodes=4, settings={"broker.session.timeout.ms": "20000"})


def node(told, node_id):
    return told.cluster.nodes[node_id].node


def black_hole(told, source, target):
    """The existing connections lose all data for good, as when a firewall forgets them."""
    for caller, called in told.cluster.network.connections.values():
        if (caller.host, called.host) == (f"n{source}", f"n{target}"):
            caller.on_data = called.on_data = lambda _data: None


def open_connections(told, source, target):
    return {
        number
        for number, (caller, called) in told.cluster.network.connections.items()
        if (caller.host, called.host) == (f"n{source}", f"n{target}") and not caller.is_closing()
    }


def ask(told, source, target, timeout=10.0):
    question = node(told, source).broker.peers.ask(target, DescribeClusterRequest(), timeout)
    return told.cluster.complete(told.cluster.nodes[source].loop, question, 20.0)


@pytest.mark.parametrize("seed", marked([0, 1, 3, 8, 12], pytest.mark.ci, except_for=[3]))
def test_a_starved_cluster_does_not_break_itself(seed):
    assert starvation.run_starvation(seed) == []


def test_nodes_keep_all_their_connections_to_a_node_that_is_only_late():
    with story(shape=PATIENT) as told:
        told.run(told.client.admin.create_topic("led", assignment={0: [4, 1, 2]}))
        told.pass_time(2.0)
        before = open_connections(told, 1, 4)
        told.cluster.nodes[4].pause()
        told.cluster.scheduler.after(5.0, told.cluster.nodes[4].resume)
        told.pass_time(7.0)
        assert len(before) == 2, "those of a fetcher and of the link checks"
        assert open_connections(told, 1, 4) == before


def test_a_broker_keeps_its_connection_to_a_controller_that_is_only_late():
    with story(shape=PATIENT) as told:
        active, channel = told.cluster.active_controller(), node(told, 4).broker.controllers
        before = channel._connection
        for n in (1, 2, 3):
            told.cluster.nodes[n].pause()
            told.cluster.scheduler.after(3.0, told.cluster.nodes[n].resume)
        told.pass_time(2.9)
        assert channel.controller_id == -1
        told.pass_time(0.11)
        assert (channel.controller_id, channel._connection) == (active, before)


def test_connections_that_lose_everything_are_replaced_before_anybody_is_fenced():
    with story(shape=Shape(nodes=4)) as told:
        active = told.cluster.active_controller()
        told.run(told.client.admin.create_topic("led", assignment={0: [active, 4]}))
        told.pass_time(1.0)
        black_hole(told, 4, active)
        assert max(told.waits_for_writes(4.0, topic="led")) < 2.6
        assert not any(broker.fenced for broker in told.cluster.image().brokers.values())
        assert set(told.cluster.image().partition("led", 0).isr) == {active, 4}


def test_a_request_waits_for_a_slow_broker_but_not_for_a_dead_connection():
    with story(shape=PATIENT) as told:
        ask(told, 1, 4)
        told.cluster.nodes[4].pause()
        told.cluster.scheduler.after(5.0, told.cluster.nodes[4].resume)
        assert ask(told, 1, 4).brokers
        ask(told, 1, 4)
        black_hole(told, 1, 4)
        began = told.cluster.now
        with pytest.raises(ConnectionFailedError):
            ask(told, 1, 4)
        assert ask(told, 1, 4).brokers
        assert told.cluster.now - began < 2.1


def test_a_response_that_was_read_just_before_a_doubt_ends_it():
    async def doubt_in_vain():
        link = node(told, 1).broker.peers._link(4, DescribeClusterRequest.api_key)
        before = await link.get()
        link.doubt()
        link.on_response(2.0)
        return await link.get() is before

    with story(shape=PATIENT) as told:
        assert told.cluster.complete(told.cluster.nodes[1].loop, doubt_in_vain(), 5.0)


def test_a_request_stops_waiting_for_a_broker_that_is_fenced():
    with story(shape=Shape(nodes=4)) as told:
        ask(told, 1, 4)
        told.cluster.nodes[4].pause()
        began = told.cluster.now
        with pytest.raises(ConnectionFailedError):
            ask(told, 1, 4)
        assert told.cluster.now - began < 2.2


@pytest.mark.parametrize(("share", "after"), [(0.99, 2.0), (0.003, 9.0)])
def test_a_starved_broker_closes_its_clients_later(monkeypatch, share, after):
    silences = []
    with story(shape=Shape(nodes=4)) as told:
        silence = node(told, 4).part(BrokerPart).session.unanswered_for
        monkeypatch.setattr(
            ClientListener, "send_refused_away", lambda *_: silences.append(silence())
        )
        told.cluster.nodes[4].slow_down(share)
        told.pass_time(2.0)
        cut_off(told.cluster, 4)
        told.pass_time(12.0)
        assert after <= silences[0] < after + 2.0


@contextmanager
def crowded(count):
    """Node 1 is slow, and has just got so many TLS hellos. Yields the story and their tasks."""
    with closing(Cluster(1, PATIENT)) as cluster:
        starvation.encrypt(cluster)
        told = begin_story(cluster, starvation.TLS)
        cluster.nodes[1].slow_down(0.02)
        machine = cluster.new_machine("crowd")
        loop = machine.new_loop()
        network = starvation.network_of_crowd(machine.new_world(loop).network, starvation.TLS)
        opening = (Connection.open(network, machine.clock, "n1", CLIENT_PORT) for _ in range(count))
        crowd = [loop.start(each) for each in opening]
        cluster.advance(0.1)
        yield told, crowd


def test_a_broker_logs_in_before_the_clients_that_came_first():
    with crowded(40) as (told, crowd):
        assert ask(told, 2, 1).brokers
        assert sum(task.done() for task in crowd) < len(crowd) / 2


def test_a_handshake_does_not_time_out_while_it_waits_for_its_turn(monkeypatch):
    monkeypatch.setattr(encryption, "HANDSHAKE_TIMEOUT", 2.0)
    with crowded(30) as (told, crowd):
        told.cluster.advance(4.0)
        assert not all(task.done() for task in crowd)
        told.cluster.advance(16.0)
        assert not any(task.result().closed for task in crowd)


def test_a_client_that_claims_to_be_a_node_has_no_priority_for_its_work():
    with crowded(0) as (told, _):
        context = client_contexts(starvation.TLS)()
        context.set_alpn_protocols([encryption.NODE_PROTOCOL])
        machine = told.cluster.new_machine("pretender")
        loop = machine.new_loop()
        below = machine.new_world(loop).network
        network = encryption.EncryptedNetwork(below, to_connect=lambda: context)
        opening = Connection.open(network, machine.clock, "n1", CLIENT_PORT)
        connection = told.cluster.complete(loop, opening, 10.0)
        (accepted,) = (
            called.get_protocol().get_protocol()
            for caller, called in told.cluster.network.connections.values()
            if caller.host == "pretender"
        )
        assert not accepted.is_low_priority, "a broker would log in next"
        told.cluster.complete(loop, connection.request(DescribeClusterRequest()), 10.0)
        assert accepted.is_low_priority
