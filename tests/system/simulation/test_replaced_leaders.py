"""A replaced leader must not tell a consumer that its successor's records do not exist.

The consumer would reset its position, which skips records or reads the whole log again.
"""

from uuid import UUID

import pytest

from dev.simulation.cluster.cluster import CONTROLLER_PORT
from dev.simulation.cluster.faults import cut_for
from dev.simulation.cluster.story import story
from dev.simulation.cluster.transport import ANY_PORT
from pegel.protocol.errors import ErrorCode
from pegel_broker.replication.leader.list_offsets import LATEST
from pegel_broker.replication.results import FetchItem, FetchPlan


def fetch(replicas, offset, last_epoch=-1):
    item = FetchItem("t", UUID(int=0), 0, offset, 1000, last_fetched_epoch=last_epoch)
    return replicas.fetch(FetchPlan([item], 0, 0, 1000), lambda results: results[0])


def errors_for_later_positions(told, node):
    """Ask in each way about a position that only a later leader can have."""
    machine = told.cluster.nodes[node]

    async def ask():
        replicas = machine.node.replicas
        return [
            replicas.end_offset_for_epoch("t", 0, 0, 1).error,
            fetch(replicas, 3).error,
            fetch(replicas, 1, last_epoch=1).error,
        ]

    return told.cluster.complete(machine.loop, ask(), 1.0)


def end_offset(told, node):
    machine = told.cluster.nodes[node]

    async def ask():
        return machine.node.replicas.list_offset("t", 0, LATEST)

    return told.cluster.complete(machine.loop, ask(), 1.0)


def cut_links(told, nodes, port):
    everyone = told.cluster.nodes
    ways = [(f"n{a}", f"n{b}") for a in everyone for b in everyone if a != b and {a, b} & nodes]
    cut_for(told.cluster, ways, 1e6, port)


def replace_leader_unnoticed(told):
    told.write(b"first")
    old = told.leader
    told.cluster.nodes[old].pause()
    cut_links(told, {old}, ANY_PORT)
    told.write(b"second")  # also reaches the old leader when it wakes up
    told.write(b"third")
    told.cluster.nodes[old].resume()
    return old


def test_a_replaced_leader_never_reports_its_old_end():
    with story() as told:
        old = replace_leader_unnoticed(told)
        errors = set()
        for _ in range(60):
            errors.add(end_offset(told, old).error)
            told.pass_time(0.05)
        assert errors == {ErrorCode.OFFSET_NOT_AVAILABLE, ErrorCode.NOT_LEADER_OR_FOLLOWER}


@pytest.mark.parametrize("awake_for", [0.0, 3.0])
def test_a_replaced_leader_does_not_judge_later_positions(awake_for):
    with story() as told:
        old = replace_leader_unnoticed(told)
        told.pass_time(awake_for)
        assert errors_for_later_positions(told, old) == [ErrorCode.NOT_LEADER_OR_FOLLOWER] * 3


def test_a_confirmed_leader_judges_positions_without_a_controller():
    with story() as told:
        told.write(b"first")
        leader = told.leader
        verdicts = [ErrorCode.NONE, ErrorCode.OFFSET_OUT_OF_RANGE, ErrorCode.OFFSET_OUT_OF_RANGE]
        assert errors_for_later_positions(told, leader) == verdicts
        cut_links(told, set(told.cluster.nodes), CONTROLLER_PORT)
        for _ in range(100):
            told.pass_time(0.05)
            assert end_offset(told, leader).offset == 1
        assert errors_for_later_positions(told, leader) == verdicts
