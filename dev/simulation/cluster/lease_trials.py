"""Histories in which a leader outlives its right to lead, each on a cluster of its own.

Random faults rarely produce them, because they need particular topic configs, or a fault within a
millisecond of a heartbeat. The seed chooses the latencies, the clock rates and the timing.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Coroutine
from contextlib import suppress
from random import Random
from unittest.mock import patch

from dev.simulation.cluster.checks import Observer
from dev.simulation.cluster.cluster import CLIENT_PORT, CONTROLLER_PORT, Cluster, Shape
from dev.simulation.cluster.faults import cut_for
from dev.simulation.cluster.lifecycle import run_scenario
from dev.simulation.cluster.story import Story, begin_story
from dev.simulation.cluster.workload import coordinator_of
from dev.support.replicas import batch
from pegel import TopicPartition
from pegel.protocol.messages.offset_fetch import (
    OffsetFetchRequest,
    OffsetFetchRequestGroup,
    OffsetFetchResponse,
)
from pegel_broker.handlers.authorization.gate import answer_here
from pegel_broker.handlers.confirmed import UnconfirmedError
from pegel_broker.node.node import Node
from pegel_broker.replication.partition.standing import SERVE
from pegel_broker.replication.results import DeleteRecordsResult

# Of so many seeds in a row, one has each trial.
PERIOD = 10
# Simulated seconds after which a broker that is cut off has been replaced.
REPLACED_AFTER = 4.0
FOR_EVER = 1e6
# So many resets of random connections between two nodes hit all of them.
RESETS = 200
# The replicas and the config of topics that broker 4 must give up if it reaches only broker 5.
_TOPICS: dict[str, tuple[list[int], dict[str, str]]] = {
    "plain": ([4, 5, 2], {}),
    "below-the-minimum": ([4, 5, 1], {"min.insync.replicas": "3"}),
    "unclean": ([4, 5, 1], {"unclean.leader.election.enable": "true"}),
    "fenced": ([4, 5], {"fencing.lock": "owner"}),
}


def _leader_keeps_a_follower(told: Story, random: Random) -> None:
    """A leader is cut off together with a follower, which goes on confirming its writes."""
    for name, (replicas, config) in _TOPICS.items():
        told.run(told.client.admin.create_topic(name, assignment={0: replicas}, config=config))
    cut_for(told.cluster, [("n1", "n4")], FOR_EVER, CLIENT_PORT)
    told.cluster.nodes[1].kill()  # Broker 1 leaves the ISRs, and cannot rejoin them.
    told.cluster.nodes[1].start()
    told.pass_time(random.uniform(3.0, 4.0))
    _cut_off(told, {4, 5})
    told.pass_time(REPLACED_AFTER)
    manager = _node(told, 4).replicas
    assert manager is not None
    for name in _TOPICS:
        replica = manager.replica(name, 0)
        assert replica is not None
        if manager.accepts_writes(replica):
            told.cluster.fail(f"a replaced leader accepts writes: {name}")

    async def delete() -> None:
        result = manager.delete_records("plain", 0, 0, 1_000)
        if not isinstance(result, DeleteRecordsResult) or not result.error:
            told.cluster.fail("a replaced leader deletes records")

    _run_at(told, 4, delete())


def _coordinator_wakes_up(told: Story, random: Random) -> None:
    """A coordinator is replaced during a pause, and its successor commits a later offset."""
    cluster, admin, place = told.cluster, told.client.admin, TopicPartition("t", 0)
    told.run(admin.alter_group_offsets("g", {place: 1}))
    told.pass_time(random.random())
    state = cluster.image().partition(*coordinator_of("g"))
    assert state is not None
    machine, broker = cluster.nodes[state.leader], _node(told, state.leader).broker
    machine.pause()
    _cut_off(told, {state.leader})
    told.pass_time(REPLACED_AFTER)
    told.run(admin.alter_group_offsets("g", {place: 2}, timeout=30.0))
    machine.resume()

    async def ask() -> None:
        assert broker is not None
        replica = broker.replicas.replica(*coordinator_of("g"))
        assert replica is not None
        if broker.replicas.standing(replica).timers is SERVE:
            cluster.fail("a replaced coordinator runs its timers")
        request = OffsetFetchRequest(groups=[OffsetFetchRequestGroup(group_id="g", topics=None)])
        with suppress(UnconfirmedError):
            response = await answer_here(broker, request)
            assert isinstance(response, OffsetFetchResponse)
            if not response.groups[0].error_code:
                cluster.fail("a replaced coordinator returns outdated offsets")

    _run_at(told, state.leader, ask())


def _leader_hands_over_under_load(told: Story, random: Random) -> None:
    """Writes with acks=1 keep arriving while a leader resigns. ``Observer`` checks the result."""
    admin, place = told.client.admin, TopicPartition("moved", 0)
    told.run(admin.create_topic(place.topic, assignment={0: [4, 5, 1]}))
    told.run(admin.alter_reassignments({place: [5, 4, 1]}))
    told.pass_time(random.random())

    async def write_during_the_election() -> None:
        async with told.client.producer(acks=1, linger_ms=0) as producer:
            await producer.send(place.topic, b"first", partition=0)
            election = other_loop.start(operator.admin.elect_leaders([place]))
            while not election.done():
                await producer.send(place.topic, b"value", partition=0)
                await asyncio.sleep(0.001)
            if not election.result()[0].elected:
                told.cluster.fail("a hand-over to a healthy follower is called off")

    other_loop, operator, _ = told.cluster.client("operator")
    told.run(write_during_the_election())


def _leader_reads_old_responses(told: Story, random: Random) -> None:
    """A leader is paused right after a heartbeat. ``Checker`` sees if it has a lease afterwards.

    Its metadata is slow, so it hears from the controller before it learns of its successor.
    """
    cluster, machine, session = told.cluster, told.cluster.nodes[4], _node(told, 4).session
    loop = machine.loop
    assert session is not None
    assert loop is not None
    told.run(told.client.admin.create_topic("paused", assignment={0: [4, 5, 1]}))
    told.pass_time(random.random())
    adopt, delay = session._adopt, random.uniform(0.6, 1.0)
    with patch.object(session, "_adopt", lambda image: loop.call_later(delay, adopt, image)):
        loop.call_soon(session.wake)
        told.pass_time(cluster.shape.latency[0])
        machine.pause()
        told.pass_time(REPLACED_AFTER)
        machine.resume()
        told.pass_time(2.0)


def _firewall_rejects_leader(told: Story, random: Random) -> None:
    """A leader looks dead while it has a lease. ``Observer`` sees if it acknowledges alone."""
    cluster, manager = told.cluster, _node(told, 4).replicas
    assert manager is not None
    told.run(told.client.admin.create_topic("rejected", assignment={0: [4, 5, 1]}))
    told.waits_for_writes(random.uniform(0.2, 1.0), topic="rejected")
    cut_for(cluster, [("n4", f"n{n}") for n in cluster.nodes], FOR_EVER, CONTROLLER_PORT)
    del cluster.network.listeners["n4", CLIENT_PORT]
    for _ in range(RESETS):
        cluster.network.reset_one("n4", f"n{cluster.active_controller()}", both=True)

    async def write() -> None:
        manager.produce("rejected", 0, batch(b"value"), 1, 1_000)

    # Two leases are valid here, as the guarantees admit. The old one must not be used.
    with patch.object(told.checker, "_one_writer"):
        told.pass_time(random.uniform(0.2, 0.4))
        _run_at(told, 4, write())
        told.pass_time(2.0)


def _pushes_arrive_after_an_election(told: Story, random: Random) -> None:
    """A leader's last pushes are held up in the network until its followers have a new leader.

    ``Observer`` sees if a follower takes these records of the old epoch.
    """
    cluster, manager = told.cluster, _node(told, 4).replicas
    assert manager is not None
    told.run(told.client.admin.create_topic("pushed", assignment={0: [4, 5, 1]}))
    told.waits_for_writes(random.uniform(0.1, 0.3), topic="pushed")
    links = [("n4", f"n{n}") for n in cluster.nodes if n != 4]
    cut_for(cluster, links, FOR_EVER, CONTROLLER_PORT)
    cut_for(cluster, links, random.uniform(2.2, 3.0), CLIENT_PORT)

    async def write() -> None:
        manager.produce("pushed", 0, batch(b"held up"), -1, 10_000)

    _run_at(told, 4, write())
    told.pass_time(2 * REPLACED_AFTER)
    told.waits_for_writes(0.2, topic="pushed")


def _leader_leaves_lagging_followers(told: Story, random: Random) -> None:
    """A leader is moved or stopped while in-sync followers lack records that it acknowledged."""
    cluster, admin, place = told.cluster, told.client.admin, TopicPartition("left", 0)
    told.run(admin.create_topic(place.topic, assignment={0: [4, 5, 1]}))
    written = len(told.waits_for_writes(random.uniform(0.1, 0.5), topic=place.topic))
    lagging = random.choice([["n5"], ["n5", "n1"]])
    cut_for(cluster, [(name, "n4") for name in lagging], random.uniform(1.0, 1.4), CLIENT_PORT)
    written += len(told.waits_for_writes(0.2, acks=1, topic=place.topic))
    if random.random() < 0.5:
        told.run(admin.alter_reassignments({place: [5, 1]}))
    else:
        cluster.nodes[4].down = 1
        cluster.nodes[4].stop()
    told.pass_time(2 * REPLACED_AFTER)
    state = cluster.image().partition(*place)
    assert state is not None
    if state.leader not in {5, 1}:
        cluster.fail("a leader does not leave")
        return
    manager = _node(told, state.leader).replicas
    replica = manager.replica(*place) if manager else None
    if replica is None or replica.log.log_end_offset < written:
        cluster.fail("a chosen move loses records")


def _run_at(told: Story, node_id: int, work: Coroutine[None, None, None]) -> None:
    loop = told.cluster.nodes[node_id].loop
    assert loop is not None
    told.cluster.complete(loop, work, 10.0)


def _node(told: Story, node_id: int) -> Node:
    return dict(told.cluster.running())[node_id]


def _cut_off(told: Story, inside: Collection[int]) -> None:
    outward = [(f"n{a}", f"n{b}") for a in inside for b in told.cluster.nodes if b not in inside]
    cut_for(told.cluster, outward + [(b, a) for a, b in outward], FOR_EVER)


_TRIALS: dict[int, Callable[[Story, Random], None]] = {
    0: _leader_keeps_a_follower,
    1: _coordinator_wakes_up,
    2: _leader_hands_over_under_load,
    3: _pushes_arrive_after_an_election,
    4: _leader_reads_old_responses,
    6: _firewall_rejects_leader,
    7: _leader_leaves_lagging_followers,
    8: _leader_leaves_lagging_followers,
}


def run_lease_trial(seed: int) -> list[str]:
    """Run this seed's trial, if it has one, and return the violations."""
    trial, random = _TRIALS.get(seed % PERIOD), Random(f"{seed}-lease")
    if trial is None:
        return []
    latency = 0.0005, random.uniform(0.001, 0.003)
    shape = Shape(nodes=5, latency=latency, drift=random.uniform(0.0, 0.04))
    cluster = Cluster(seed, shape)
    with Observer(cluster).installed():
        found = run_scenario(cluster, lambda: trial(begin_story(cluster), random))
    return [f"{violation} (lease trial)" for violation in found]
