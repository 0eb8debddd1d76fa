"""A replaced leader must not tell a consumer that its successor's records do not exist.

The consumer would reset its position, which skips records or reads the whole log again.
"""

import asyncio
from uuid import UUID

import pytest

from dev.simulation.cluster.cluster import CLIENT_PORT, CONTROLLER_PORT, Shape
from dev.simulation.cluster.impairments import cut_off, separate_controllers
from dev.simulation.cluster.story import story
from pegel import TopicPartition
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import delete_records as dr
from pegel.protocol.messages import list_offsets as lo
from pegel.protocol.messages.offset_for_leader_epoch import (
    OffsetForLeaderEpochRequest,
    OffsetForLeaderPartition,
    OffsetForLeaderTopic,
)
from pegel.protocol.schema import Message
from pegel_broker.handlers.authorization.gate import answer_here
from pegel_broker.replication.leader.list_offsets import LATEST, MAX_TIMESTAMP
from pegel_broker.replication.results import FetchItem, FetchPlan


def fetch(replicas, offset, last_epoch=-1):
    item = FetchItem("t", UUID(int=0), 0, offset, 1000, last_fetched_epoch=last_epoch)
    return replicas.fetch(FetchPlan([item], 0, 0, 1000), lambda results: results[0])


def errors_for_later_positions(told, node):
    """Ask in each way about a position that only a later leader can have."""
    machine = told.cluster.nodes[node]

    async def ask():
        replicas = machine.node.replicas
        epoch = replicas.replica("t", 0).core.state.epoch
        return [
            replicas.end_offset_for_epoch("t", 0, epoch, epoch + 1).error,
            fetch(replicas, 3).error,
            fetch(replicas, 1, last_epoch=epoch + 1).error,
        ]

    return told.cluster.complete(machine.loop, ask(), 1.0)


def list_offset(told, node, timestamp=LATEST):
    machine = told.cluster.nodes[node]

    async def ask():
        found = machine.node.replicas.list_offset("t", 0, timestamp)
        return await found if isinstance(found, asyncio.Future) else found

    return told.cluster.complete(machine.loop, ask(), 1.0)


def replace_leader_unnoticed(told):
    told.write(b"first")
    old = told.leader
    told.cluster.nodes[old].pause()
    cut_off(told.cluster, old)
    told.write(b"second")  # also reaches the old leader when it wakes up
    told.write(b"third")
    told.cluster.nodes[old].resume()
    return old


def move_to(told, replicas):
    told.run(told.client.admin.alter_reassignments({TopicPartition("t", 0): replicas}))


def lead_at_a_plain_broker(told):
    """Make broker 4, which is no controller, the leader, and write one record."""
    for replicas in [4], [4, 5, 1]:
        move_to(told, replicas)
        told.until_healthy()
    told.write(b"first")


def kill_the_others(told):
    """Kill all nodes but broker 4, wait until it has noticed, and return their machines."""
    others = [machine for node, machine in told.cluster.nodes.items() if node != 4]
    for machine in others:
        machine.down = 1
        machine.kill()
    told.pass_time(3.0)
    return others


def hand_over_unnoticed(told):
    lead_at_a_plain_broker(told)
    old = told.cluster.nodes[4].node
    move_to(told, [5, 1])
    while not old.replicas.replica("t", 0).core.state.resigned:
        told.pass_time(0.0001)
    old.session._adopt = lambda _image: None  # the election's metadata does not arrive
    while told.leader == 4:
        told.pass_time(0.001)
    told.pass_time(0.01)


@pytest.mark.parametrize("cut", ["controllers", pytest.param("all", marks=pytest.mark.ci)])
def test_a_leader_that_has_handed_over_never_reports_its_old_end(cut):
    with story(shape=Shape(nodes=5)) as told:
        hand_over_unnoticed(told)
        if cut == "all":
            cut_off(told.cluster, 4)
        else:
            separate_controllers(told.cluster, 1e6)
        for _ in range(60):
            assert list_offset(told, 4).error
            told.pass_time(0.05)


def test_the_last_running_broker_reports_its_end_even_if_it_has_handed_over():
    with story(shape=Shape(nodes=5)) as told:
        hand_over_unnoticed(told)
        kill_the_others(told)
        assert list_offset(told, 4).offset == 1


def test_a_lease_that_is_in_doubt_does_not_let_a_leader_judge_later_positions():
    """A firewall that rejects connections makes the controller take the leader for dead."""
    with story(shape=Shape(nodes=5)) as told:
        lead_at_a_plain_broker(told)
        network, controller = told.cluster.network, f"n{told.cluster.active_controller()}"
        cut_off(told.cluster, 4, CONTROLLER_PORT)
        del network.listeners["n4", CLIENT_PORT]
        for _ in range(20):
            network.reset_one("n4", controller, both=True)
        told.checker._one_writer = lambda: None  # both leases are valid, but only one is used
        told.pass_time(0.1)
        assert told.leader != 4
        assert errors_for_later_positions(told, 4) == [ErrorCode.NOT_LEADER_OR_FOLLOWER] * 3


def test_a_client_that_validates_its_position_at_a_replaced_leader_is_disconnected(caplog):
    with story() as told:
        old = told.leader
        cut_off(told.cluster, old)
        told.pass_time(4.0)
        assert "to clients: no controller answers" not in caplog.text
        position = OffsetForLeaderPartition(partition=0, leader_epoch=1)
        request = OffsetForLeaderEpochRequest(
            topics=[OffsetForLeaderTopic(topic="t", partitions=[position])]
        )
        told.run(told.client.admin._ask_broker(old, request, Message, 1.0))
        told.pass_time(4.0)
        assert "to clients: no controller answers" in caplog.text


def test_a_replaced_leader_never_reports_its_old_end():
    with story() as told:
        old = replace_leader_unnoticed(told)
        errors = set()
        for _ in range(60):
            errors.add(list_offset(told, old).error)
            told.pass_time(0.05)
        assert errors == {ErrorCode.OFFSET_NOT_AVAILABLE, ErrorCode.NOT_LEADER_OR_FOLLOWER}


def test_a_replaced_leader_does_not_judge_later_positions():
    with story() as told:
        old = replace_leader_unnoticed(told)
        for seconds in 0.0, 3.0:
            told.pass_time(seconds)
            assert errors_for_later_positions(told, old) == [ErrorCode.NOT_LEADER_OR_FOLLOWER] * 3


def test_a_confirmed_leader_judges_positions_without_a_controller():
    with story() as told:
        told.write(b"first")
        leader = told.leader
        verdicts = [ErrorCode.NONE, ErrorCode.OFFSET_OUT_OF_RANGE, ErrorCode.OFFSET_OUT_OF_RANGE]
        assert errors_for_later_positions(told, leader) == verdicts
        separate_controllers(told.cluster, 1e6)
        for _ in range(100):
            told.pass_time(0.05)
            assert list_offset(told, leader).offset == 1
        assert errors_for_later_positions(told, leader) == verdicts


@pytest.mark.parametrize("timestamp", [MAX_TIMESTAMP, pytest.param(2**62, marks=pytest.mark.ci)])
def test_a_replaced_leader_does_not_search_its_old_log_by_time(timestamp):
    with story(shape=Shape(nodes=5)) as told:
        hand_over_unnoticed(told)
        assert list_offset(told, 4, timestamp).error is ErrorCode.OFFSET_NOT_AVAILABLE


def test_brokers_that_were_dead_before_a_pause_may_have_taken_over():
    with story(shape=Shape(nodes=5)) as told:
        lead_at_a_plain_broker(told)
        others = kill_the_others(told)
        told.cluster.nodes[4].pause()
        cut_off(told.cluster, 4)
        for machine in others:
            machine.down = 0
            machine.start()
        told.pass_time(20.0)
        told.write(b"second")
        told.cluster.nodes[4].resume()
        for _ in range(60):
            assert list_offset(told, 4).error
            told.pass_time(0.05)


def test_a_stopping_broker_keeps_reporting_the_end_of_an_only_replica():
    with story(shape=Shape(nodes=5)) as told:
        told.write(b"first")
        move_to(told, [4])
        told.until_healthy()
        told.cluster.nodes[4].node.replicas.authority.retire()
        assert [list_offset(told, 4).offset for _ in range(2)] == [1, 1]


def ask_once(told, node, request):
    machine = told.cluster.nodes[node]
    response = told.cluster.complete(machine.loop, answer_here(machine.node.broker, request), 5.0)
    return response.topics[0].partitions[0]


def end_request():
    partition = lo.ListOffsetsPartition(partition_index=0, timestamp=LATEST)
    return lo.ListOffsetsRequest(
        replica_id=-1, topics=[lo.ListOffsetsTopic(name="t", partitions=[partition])]
    )


def test_requests_that_clients_do_not_retry_wait_after_a_pause_of_all_nodes():
    partition = dr.DeleteRecordsPartition(partition_index=0, offset=1)
    deletion = dr.DeleteRecordsRequest(
        topics=[dr.DeleteRecordsTopic(name="t", partitions=[partition])], timeout_ms=3000
    )
    with story() as told:
        told.write(b"first", b"second")
        leader, results = told.leader, []
        for request in (end_request(), deletion):
            for machine in told.cluster.nodes.values():
                machine.pause()
            told.pass_time(1.6)
            for machine in told.cluster.nodes.values():
                machine.resume()
            results.append(ask_once(told, leader, request))
            told.until_healthy()
        assert (results[0].offset, results[1].low_watermark) == (2, 1)


def test_a_request_that_waits_at_a_replaced_leader_is_refused():
    with story() as told:
        old = replace_leader_unnoticed(told)
        assert ask_once(told, old, end_request()).error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER
