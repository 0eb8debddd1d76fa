"""Records do not depend on the controllers, and a leader that was replaced acknowledges nothing."""

from __future__ import annotations

import asyncio
import json

import pytest

from dev.simulation.cluster.cluster import CLIENT_PORT, CONTROLLER_PORT, Shape
from dev.simulation.cluster.impairments import cut_off, separate_controllers
from dev.simulation.cluster.story import story
from dev.simulation.cluster.transport import ANY_PORT
from dev.support.replicas import batch
from pegel.admin.events import BROKER_FENCED
from pegel.admin.types import ConfigResourceType
from pegel.errors import PegelError
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.create_topics import CreatableTopic, CreateTopicsRequest
from pegel.protocol.messages.describe_events import DescribeEventsRequest
from pegel.protocol.messages.describe_nodes import DescribeNodesRequest
from pegel.protocol.messages.find_coordinator import FindCoordinatorRequest
from pegel.protocol.messages.init_producer_id import InitProducerIdRequest
from pegel.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic
from pegel.protocol.messages.offset_fetch import OffsetFetchRequest, OffsetFetchRequestGroup
from pegel.protocol.messages.state_session import StateSessionRequest
from pegel.protocol.messages.state_transaction import StateTransactionRequest
from pegel.protocol.partitioning import partition_for
from pegel.protocol.schema import Message
from pegel.protocol.shared_state import SessionRequestKind
from pegel_broker.handlers.authorization.gate import answer_here
from pegel_broker.handlers.confirmed import UnconfirmedError
from pegel_broker.monitoring.http.views import readiness
from pegel_broker.replication.leader.list_offsets import LATEST
from pegel_broker.replication.partition.delayed_operations import DelayedProduce
from pegel_broker.replication.partition.standing import SERVE, WAIT
from pegel_tools.health.collecting.examination import (
    describe_without_controller,
    examine,
    explain_partitions,
)

FOR_EVER = 1e6
NO_CONTROLLER = "brokers do not answer this request while no controller is active"
MAY_TAKE_EFFECT = "the change may still take effect"
PORTS = {"all": ANY_PORT, "controllers": CONTROLLER_PORT}


def note_of(told, failing_call):
    with pytest.raises(PegelError) as caught:
        told.run(failing_call)
    (note,) = caught.value.__notes__
    return note


def fenced_brokers(told):
    events = told.run(told.client.admin.events()).events
    return [event.broker for event in events if event.kind == BROKER_FENCED]


def produce_at(told, node, acks, topic="t"):
    """Hand a record to that broker, whoever leads; returns the result or the delayed operation."""
    machine = told.cluster.nodes[node]

    async def produce():
        return machine.node.replicas.produce(topic, 0, batch(b"value"), acks, 30_000)

    return told.cluster.complete(machine.loop, produce(), 10.0)


def error_of(told, outcome):
    while isinstance(outcome, DelayedProduce) and not outcome.done:
        told.pass_time(0.05)
    return (outcome.result if isinstance(outcome, DelayedProduce) else outcome).error


@pytest.mark.parametrize("acks", ["all", pytest.param(1, marks=pytest.mark.ci)])
def test_writes_go_on_without_a_majority_and_nobody_is_fenced_afterwards(acks):
    with story() as told:
        told.write(b"before")
        told.waits_for_writes(0.1, acks=acks)
        separate_controllers(told.cluster, 8.0)
        waits = told.waits_for_writes(6.0, acks=acks)
        assert told.cluster.active_controller() is None
        waits += told.waits_for_writes(5.0, acks=acks)
        assert max(waits) < 0.1
        told.until_healthy()
        assert fenced_brokers(told) == []


@pytest.mark.ci
def test_groups_and_transactions_go_on_without_a_majority():
    with story() as told:
        told.write(b"before")
        client, cluster = told.client, told.cluster

        async def copy():
            options = {"session_timeout": 6.0, "heartbeat_interval": 0.5, "commit": "manual"}
            async with (
                client.consumer("t", group="g", offset_reset="earliest", **options) as consumer,
                client.producer(transactional_id="copier") as producer,
            ):
                await consumer.next_batch(timeout=20.0)
                waits = []
                for number in range(20):
                    if number == 2:
                        separate_controllers(cluster, FOR_EVER)
                    began = cluster.now
                    async with producer.transaction():
                        await producer.send("t", b"copied", partition=0)
                    await consumer.commit({("t", 0): number})
                    assert (await client.admin.group_offsets("g"))["t", 0].offset == number
                    waits.append(cluster.now - began)
                    await asyncio.sleep(0.5)
                assert len((await client.admin.describe_group("g")).members) == 1
                return waits[2:]

        assert max(told.run(copy(), 60.0)) < 0.1
        assert cluster.active_controller() is None


@pytest.mark.ci
@pytest.mark.parametrize("outage", [6.0, 6.5, 7.0, 7.5])
def test_a_controller_that_stays_away_does_not_keep_brokers_from_the_new_one(outage):
    with story(shape=Shape(nodes=5)) as told:
        cut_off(told.cluster, 3)
        told.pass_time(3.0)
        separate_controllers(told.cluster, outage)
        told.pass_time(outage + 5.0)
        assert told.cluster.active_controller() is not None
        assert [n for n, b in told.cluster.image().brokers.items() if b.fenced] == [3]
        assert fenced_brokers(told) == [3]


@pytest.mark.ci
def test_a_leader_that_has_stalled_for_longer_than_its_lease_refuses_nothing():
    with story() as told:
        leader = told.leader
        machine = told.cluster.nodes[leader]
        told.pass_time(1.0)
        machine.pause()
        told.pass_time(1.3)
        machine.resume()
        assert not machine.node.replicas.authority.holds_lease(machine.clock.monotonic())
        assert error_of(told, produce_at(told, leader, acks=1)) is ErrorCode.NONE
        assert told.leader == leader


@pytest.mark.ci
def test_a_change_that_times_out_names_the_controller_as_a_possible_cause():
    with story() as told:
        for node in told.cluster.nodes:
            cut_off(told.cluster, node, CONTROLLER_PORT)
        told.pass_time(3.0)
        admin = told.client.admin
        for change in (
            lambda: admin.create_topic("other", timeout=10),
            lambda: admin.alter_config("topic", "t", {"retention.ms": 1000}, timeout=10),
            lambda: admin.alter_config("broker", "1", {"log.retention.ms": 1000}, timeout=10),
            lambda: told.client.state.put("key", b"value", timeout=4),
            lambda: admin.add_controller(4, "n4", 9093, timeout=10),
            lambda: admin.remove_controller(3, timeout=10),
            lambda: admin.unregister_broker(3, timeout=10),
        ):
            assert note_of(told, change()) == f"{NO_CONTROLLER}; {MAY_TAKE_EFFECT}"
        for reading in (
            lambda: admin.events(timeout=10),
            lambda: admin.create_topic("other", validate_only=True, timeout=10),
            lambda: told.client.state.get("key", timeout=4),
        ):
            assert note_of(told, reading()) == NO_CONTROLLER


@pytest.mark.ci
def test_the_controller_is_a_possible_cause_only_while_a_broker_accepts_connections():
    with story() as told:
        admin = told.client.admin
        *others, last = told.cluster.nodes.values()
        for machine in others:
            machine.kill()
        told.pass_time(3.0)
        assert NO_CONTROLLER in note_of(told, admin.delete_topic("t", timeout=10))
        last.kill()
        assert note_of(told, admin.delete_topic("t", timeout=10)) == MAY_TAKE_EFFECT


@pytest.mark.ci
def test_a_leader_that_was_replaced_while_it_stalled_acknowledges_nothing():
    with story() as told:
        old = told.leader
        told.cluster.nodes[old].pause()
        cut_off(told.cluster, old)
        told.pass_time(4.0)
        assert told.leader != old
        told.cluster.nodes[old].resume()
        assert error_of(told, produce_at(told, old, acks=1)) is ErrorCode.REQUEST_TIMED_OUT
        assert error_of(told, produce_at(told, old, acks=1)) is ErrorCode.NOT_LEADER_OR_FOLLOWER


@pytest.mark.ci
@pytest.mark.parametrize("cut", PORTS)
@pytest.mark.parametrize("acks", ["all", 1])
def test_an_isolated_leader_sends_its_producers_away(cut, acks):
    """It cannot know the new leader, and clients keep asking the broker they are connected to."""
    with story() as told:
        told.waits_for_writes(2.5, acks=acks)
        old = told.leader
        cut_off(told.cluster, old, PORTS[cut])
        assert max(told.waits_for_writes(6.0, acks=acks)) < 3.5
        assert told.leader != old


def keep_reading(told, topic):
    """Start a consumer, and return the growing list of the offsets that it has read."""
    loop, client, _ = told.cluster.client("reader")
    read = []

    async def consume():
        async with client.consumer(topic, offset_reset="earliest") as consumer:
            while True:
                if found := await consumer.next_batch(timeout=1.0):
                    read.extend(found.offsets)

    loop.start(consume())
    return read


@pytest.mark.ci
@pytest.mark.parametrize("cut", PORTS)
def test_an_isolated_leader_sends_its_consumers_away(cut):
    with story() as told:
        read = keep_reading(told, "t")
        written = len(told.waits_for_writes(2.5))
        old = told.leader
        cut_off(told.cluster, old, PORTS[cut])
        written += len(told.waits_for_writes(6.0))
        told.pass_time(0.5)
        assert read == list(range(written))
        end = told.cluster.nodes[old].node.replicas.list_offset("t", 0, LATEST)
        assert end.error is ErrorCode.NOT_LEADER_OR_FOLLOWER


@pytest.mark.ci
def test_a_leader_that_hears_of_its_fencing_but_not_of_its_successor_sends_clients_away(caplog):
    with story(shape=Shape(nodes=4)) as told:
        told.run(told.client.admin.create_topic("u", assignment={0: [4, 1, 2]}))
        read = keep_reading(told, "u")
        written = len(told.waits_for_writes(2.5, topic="u"))
        old = told.cluster.nodes[4]
        old.node.session._adopt = lambda _image: None  # the cut comes before the metadata
        old.pause()
        while not told.cluster.image().brokers[4].fenced:
            told.pass_time(0.05)
        old.resume()
        while not old.node.session.fenced:
            told.pass_time(0.001)
        cut_off(told.cluster, 4)
        written += len(told.waits_for_writes(6.0, topic="u"))
        told.pass_time(0.5)
        assert read == list(range(written))
        assert "to clients: no controller answers" in caplog.text


@pytest.mark.ci
def test_a_client_leaves_an_isolated_leader_for_brokers_that_it_once_could_not_reach():
    with story() as told:
        told.write(b"before")
        old, cluster = told.leader, told.client._cluster
        for n in set(told.cluster.nodes) - {old}:
            told.cluster.nodes[n].kill()
            told.pass_time(0.01)
            with pytest.raises(PegelError):
                told.run(told.client.admin._ask_broker(n, MetadataRequest(), Message, 0.01))
            told.cluster.nodes[n].start()
            told.pass_time(0.5)
            told.until_healthy()
            assert cluster.pool.is_failing(cluster.metadata.view.brokers[n])
        cut_off(told.cluster, old)
        assert max(told.waits_for_writes(6.0)) < 10.0


def test_the_last_running_broker_can_be_read_to_its_end():
    async def read(client):
        async with client.consumer("t", offset_reset="earliest") as consumer:
            return await consumer.end_offsets(), (await consumer.next_batch(timeout=5.0)).values

    with story() as told:
        told.write(b"a", b"b")
        for n in set(told.cluster.nodes) - {told.leader}:
            told.cluster.nodes[n].kill()
        told.pass_time(5.0)
        assert told.run(read(told.client)) == ({("t", 0): 2}, [b"a", b"b"])


@pytest.mark.ci
def test_no_request_of_a_producer_or_consumer_waits_for_a_missing_controller():
    with story() as told:
        separate_controllers(told.cluster, FOR_EVER)
        told.pass_time(3.0)
        machine = told.cluster.nodes[1]

        def at_once(request):
            work = answer_here(machine.node.broker, request)
            return told.cluster.complete(machine.loop, work, 0.1)

        topics = [MetadataRequestTopic(name="missing")]
        (topic,) = at_once(MetadataRequest(topics=topics, allow_auto_topic_creation=True)).topics
        assert topic.error_code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        (found,) = at_once(FindCoordinatorRequest(coordinator_keys=["g"])).coordinators
        assert found.error_code == ErrorCode.COORDINATOR_NOT_AVAILABLE
        answer = at_once(InitProducerIdRequest(transactional_id=None))
        assert answer.error_code == ErrorCode.COORDINATOR_LOAD_IN_PROGRESS


@pytest.mark.ci
def test_admin_and_lock_requests_wait_for_a_controller_only_while_they_hold_up_nothing():
    creation = CreateTopicsRequest(topics=[CreatableTopic(name="other")], timeout_ms=20_000)
    requests = [
        creation,
        DescribeEventsRequest(),
        DescribeNodesRequest(),
        StateTransactionRequest(),
        StateSessionRequest(kind=SessionRequestKind.LIST),
    ]
    with story() as told:
        separate_controllers(told.cluster, FOR_EVER)
        told.pass_time(6.0)

        def ask(request):
            return told.client.admin._ask_broker(1, request, Message, 20.0)

        for request in requests:
            waiting = told.loop.start(ask(request))
            told.pass_time(1.0)
            assert not waiting.done()
            told.run(ask(MetadataRequest(topics=[])), within=0.2)
            if request is creation:
                assert waiting.result().topics[0].error_code == ErrorCode.NOT_CONTROLLER
            else:
                assert waiting.result().error_code == ErrorCode.REQUEST_TIMED_OUT


@pytest.mark.ci
def test_a_leader_whose_connections_are_reset_acknowledges_nothing_alone():
    """A firewall that rejects connections makes the controller take the leader for dead."""
    with story(shape=Shape(nodes=5)) as told:
        told.run(told.client.admin.create_topic("u", assignment={0: [4, 5, 1]}))
        told.waits_for_writes(0.5, topic="u")
        network, controller = told.cluster.network, f"n{told.cluster.active_controller()}"
        cut_off(told.cluster, 4, CONTROLLER_PORT)
        del network.listeners["n4", CLIENT_PORT]
        for _ in range(20):
            network.reset_one("n4", controller, both=True)
        told.checker._one_writer = lambda: None  # both leases are valid, but only one is used
        told.pass_time(0.1)
        assert told.cluster.image().partition("u", 0).leader == 5
        assert error_of(told, produce_at(told, 4, acks=1, topic="u")) is ErrorCode.REQUEST_TIMED_OUT


@pytest.mark.ci
def test_a_reset_connection_of_a_follower_makes_the_leader_send_a_heartbeat():
    settings = {"broker.heartbeat.interval.ms": "500"}
    with story(shape=Shape(nodes=5, settings=settings)) as told:
        told.run(told.client.admin.create_topic("u", assignment={0: [4, 5]}))
        told.waits_for_writes(0.5, topic="u")
        session = told.cluster.nodes[4].node.session
        while not 0.1 < session.unanswered_for() < 0.2:
            told.pass_time(0.02)
        for _ in range(20):
            told.cluster.network.reset_one("n4", "n5", both=True)
        told.pass_time(0.05)
        assert session.unanswered_for() < 0.1


@pytest.mark.ci
def test_a_coordinator_without_producer_ids_commits_transactions_without_a_majority():
    with story() as told:

        async def new_producer():
            return told.client.producer(transactional_id="billing")

        producer = told.run(new_producer())

        async def commit():
            async with producer.transaction():
                await producer.send("t", b"value", partition=0)

        told.run(commit())
        for _, node in told.cluster.running():
            while node.broker.producer_ids.take() is not None:
                pass
        separate_controllers(told.cluster, FOR_EVER)
        told.pass_time(3.0)
        told.run(commit(), within=1.0)
        told.pass_time(0.5)
        replicas = told.cluster.nodes[told.leader].node.replicas
        assert replicas.list_offset("t", 0, LATEST, read_committed=True).offset == 4


@pytest.mark.ci
@pytest.mark.parametrize("stocked", [1, 2, 3])
def test_a_new_producer_finds_the_only_broker_that_has_producer_ids(stocked):
    with story() as told:
        cluster = told.cluster
        machine = cluster.nodes[stocked]
        cluster.complete(machine.loop, machine.node.broker.producer_ids.prepare(), 5.0)
        assert sum(not node.broker.producer_ids.is_empty for _, node in cluster.running()) == 1
        separate_controllers(cluster, FOR_EVER)
        told.pass_time(3.0)

        for offset in range(3):
            loop, client, _ = cluster.client(f"new-{offset}")
            written = cluster.complete(loop, client.send("t", b"value", partition=0), 2.0)
            assert written.offset == offset


@pytest.mark.ci
def test_a_leader_stops_as_soon_as_another_broker_knows_that_it_is_fenced():
    with story() as told:
        old = told.leader
        cut_off(told.cluster, old, CONTROLLER_PORT)
        while told.leader == old:
            told.pass_time(0.05)
        told.pass_time(0.3)
        assert produce_at(told, old, acks=0).error is ErrorCode.NOT_LEADER_OR_FOLLOWER


CONFIGS = {
    "plain": {},
    "below the minimum": {"min.insync.replicas": 3},
    "unclean elections": {"unclean.leader.election.enable": "true"},
}


@pytest.mark.ci
@pytest.mark.parametrize("case", CONFIGS)
def test_a_leader_needs_its_lease_if_a_replica_outside_the_isr_could_be_elected(case):
    with story() as told:
        if config := CONFIGS[case]:
            told.run(told.client.admin.alter_config(ConfigResourceType.TOPIC, "t", config))
        leader = told.leader
        away = told.cluster.nodes[leader % 3 + 1]
        away.down = 1
        away.kill()
        told.pass_time(1.0)
        separate_controllers(told.cluster, FOR_EVER)
        told.pass_time(3.0)
        error = error_of(told, produce_at(told, leader, acks=1))
        assert error is (ErrorCode.NONE if case == "plain" else ErrorCode.NOT_LEADER_OR_FOLLOWER)


@pytest.mark.ci
def test_a_fenced_topic_needs_the_lease():
    """Whether a token is still valid depends on current metadata."""
    with story() as told:
        told.run(
            told.client.admin.alter_config(ConfigResourceType.TOPIC, "t", {"fencing.lock": "l"})
        )
        assert produce_at(told, told.leader, acks=1).error is ErrorCode.INVALID_RECORD
        separate_controllers(told.cluster, FOR_EVER)
        told.pass_time(3.0)
        assert produce_at(told, told.leader, acks=1).error is ErrorCode.NOT_LEADER_OR_FOLLOWER


@pytest.mark.ci
def test_deleting_records_needs_the_lease():
    with story() as told:
        told.write(b"kept")
        replicas = told.cluster.nodes[told.leader].node.replicas
        separate_controllers(told.cluster, FOR_EVER)
        told.pass_time(3.0)
        assert replicas.delete_records("t", 0, 1, 1_000).error is ErrorCode.NOT_LEADER_OR_FOLLOWER
        assert replicas.replica("t", 0).log.log_start_offset == 0


@pytest.mark.ci
def test_health_says_which_partitions_go_on():
    with story() as told:
        config = {"fencing.lock": "l"}
        told.run(told.client.create_topic("fenced", partitions=1, replication=3, config=config))
        separate_controllers(told.cluster, FOR_EVER)
        told.pass_time(3.0)
        verdict = told.run(examine(told.client, 9.0)).verdict
        assert verdict.headline.text == "1 of 2 partitions cannot be written at all"
        assert [problem.kind for problem in verdict.problems] == ["undecided", "needs controller"]
        assert verdict.problems[1].text.startswith("fenced-0 cannot be written until a controller")
        (explained,) = told.run(explain_partitions(told.client, "t", 0, 9.0))
        assert "goes on leading t-0 without a controller" in explained.why
        (explained,) = told.run(explain_partitions(told.client, "fenced", 0, 9.0))
        assert "cannot be written" in explained.why
        pages = [readiness(node.components()) for _, node in told.cluster.running()]
        assert sum(json.loads(page.body).get("refusing_writes", 0) for page in pages) == 1


@pytest.mark.ci
@pytest.mark.parametrize("dead", ["leader", "follower"])
def test_explain_and_describe_cope_with_a_broker_that_nobody_can_fence(dead):
    with story() as told:
        leader = told.leader
        victim = leader if dead == "leader" else leader % 3 + 1
        separate_controllers(told.cluster, FOR_EVER)
        told.pass_time(3.0)
        told.cluster.nodes[victim].down = 1
        told.cluster.nodes[victim].kill()
        (explained,) = told.run(explain_partitions(told.client, "t", 0, 9.0))
        assert "cannot be written" in explained.why
        assert explained.outlook.sentences[0] == f"missing replicas: {victim} (does not respond)"
        (partition,) = told.run(describe_without_controller(told.client, "t", 9.0)).partitions
        assert partition.leader == leader
        assert dead == "follower" or partition.end_offset is None


@pytest.mark.ci
def test_the_only_replica_goes_on_alone():
    with story() as told:
        told.run(told.client.create_topic("alone", partitions=1, replication=1))
        told.waits_for_writes(2.5, topic="alone")
        cut_off(told.cluster, told.cluster.image().partition("alone", 0).leader)
        assert max(told.waits_for_writes(6.0, topic="alone", acks=1)) < 0.1


def _coordinator(told):
    return told.cluster.image().partition("__consumer_offsets", partition_for("g", 2)).leader


@pytest.mark.ci
@pytest.mark.parametrize("cut", PORTS)
def test_a_replaced_coordinator_tells_no_outdated_offsets(cut):
    with story() as told:
        admin = told.client.admin
        told.run(admin.alter_group_offsets("g", {("t", 0): 1}))
        old = _coordinator(told)
        machine = told.cluster.nodes[old]
        machine.pause()
        cut_off(told.cluster, old, PORTS[cut])
        told.pass_time(4.0)
        assert _coordinator(told) != old
        machine.resume()
        request = OffsetFetchRequest(groups=[OffsetFetchRequestGroup(group_id="g", topics=None)])
        with pytest.raises(UnconfirmedError):
            told.cluster.complete(machine.loop, answer_here(machine.node.broker, request), 10.0)


@pytest.mark.ci
def test_a_coordinator_expires_nobody_right_after_a_stall():
    """The heartbeats that have arrived meanwhile have yet to be read."""
    with story() as told:
        separate_controllers(told.cluster, FOR_EVER)
        told.pass_time(3.0)
        machine = told.cluster.nodes[told.leader]
        replicas = machine.node.replicas
        replica = replicas.replica("t", 0)
        assert replicas.standing(replica).timers is SERVE
        machine.pause()
        told.pass_time(1.5)
        assert replicas.standing(replica).timers is WAIT
        machine.resume()
        told.pass_time(0.05)
        assert replicas.standing(replica).timers is WAIT
        told.pass_time(0.5)
        assert replicas.standing(replica).timers is SERVE
