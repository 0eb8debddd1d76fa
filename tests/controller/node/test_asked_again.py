"""Changes that a broker requests again are made once, with the same response."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest

from dev.support.waiting import until
from pegel.protocol.errors import ErrorCode
from pegel_controller.rpc import messages as m
from pegel_controller.rpc.change import Change
from pegel_controller.rpc.credential_messages import AlterCredentialsRequest, CredentialChange
from pegel_controller.rpc.framing import RpcRefusedError
from pegel_controller.rpc.quorum_messages import ChangeVoterResponse, RemoveVoterRequest
from pegel_controller.rpc.reassignment_messages import (
    AlterReassignmentsRequest,
    ReassignablePartition,
)
from tests.controller.node.cluster import CREATE, running_cluster

# In this order each of them succeeds once; a second time it would fail or do something else.
CHANGES: tuple[Change, ...] = (
    m.CreateTopicsRequest((m.CreatableTopic("t", assignments=((0, (7,)), (1, (8,)))),)),
    m.CreatePartitionsRequest((m.CreatePartitionsTopic("t", 3),)),
    m.AlterConfigsRequest(
        (m.ConfigResource(2, "t", (m.ConfigOperation("cleanup.policy", 2, "compact"),)),)
    ),
    AlterReassignmentsRequest((ReassignablePartition("t", 0, (7, 8)),)),
    AlterCredentialsRequest((CredentialChange("u", 2, 4096, b"s" * 16, b"k" * 64, b"k" * 64),)),
    AlterCredentialsRequest((CredentialChange("u", 2),)),
    m.ElectLeadersRequest(0),
    m.DeleteTopicsRequest((m.DeletableTopic("t"),)),
    m.UnregisterBrokerRequest(8),
)


def _errors(answer: object) -> list[int]:
    found = [getattr(answer, "error", 0)]
    for name in ("topics", "resources", "results", "partitions"):
        found += [item.error for item in getattr(answer, name, ())]
    return found


async def test_every_change_is_made_once_even_if_another_controller_gets_the_retry(
    tmp_path: Path,
) -> None:
    async with running_cluster(tmp_path) as cluster:
        for node_id in (7, 8):
            await cluster.broker(node_id)
        old = await cluster.active()
        answers = []
        for number, change in enumerate(CHANGES):
            if isinstance(change, m.UnregisterBrokerRequest):
                await cluster.brokers[8].die()
            named = change.under(b"%d" % number)
            answer = await old.requests.dispatch(named)
            assert not any(_errors(answer)), (change, answer)
            assert await old.requests.dispatch(named) == answer
            answers.append(answer)
        made = [e.kind for e in old.controller.history.events]
        await old.raft.transfer_leadership()
        await until(lambda: not old.active, "it has handed over")
        new = await cluster.active()
        for number, change in enumerate(CHANGES):
            assert await new.requests.dispatch(change.under(b"%d" % number)) == answers[number]
        assert [e.kind for e in new.controller.history.events][: len(made)] == made
        assert "t" not in new.image.topics_by_name
        # A new request gets the current state.
        again = await new.requests.dispatch(CHANGES[-2].under(b"new"))
        assert _errors(again) == [0, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]


async def test_a_change_that_failed_has_no_effect_when_it_arrives_again(tmp_path: Path) -> None:
    """The first attempt can arrive seconds after the second, if a link between nodes was broken."""
    async with running_cluster(tmp_path) as cluster:
        await cluster.broker(7)
        active = await cluster.active()
        delete = m.DeleteTopicsRequest((m.DeletableTopic("t"),)).under(b"delete")
        answer = await active.requests.dispatch(delete)
        assert _errors(answer) == [0, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]
        assert not any(_errors(await active.requests.dispatch(CREATE.under(b"create"))))
        assert await active.requests.dispatch(delete) == answer
        assert "t" in active.image.topics_by_name


@pytest.mark.parametrize("first", [CREATE, m.UnregisterBrokerRequest(99)], ids=["made", "failed"])
async def test_an_id_whose_response_does_not_fit_the_request_is_refused(tmp_path, first):
    async with running_cluster(tmp_path) as cluster:
        await cluster.broker(7)
        active = await cluster.active()
        answer = await active.requests.dispatch(first.under(b"one"))
        other = AlterCredentialsRequest((CredentialChange("u", 2),))
        with pytest.raises(RpcRefusedError, match="another kind of request") as refused:
            await active.requests.dispatch(other.under(b"one"))
        assert refused.value.code == ErrorCode.INVALID_REQUEST
        assert await active.requests.dispatch(first.under(b"one")) == answer


async def test_a_retry_during_the_change_waits_for_the_same_response(tmp_path: Path) -> None:
    async with running_cluster(tmp_path) as cluster:
        await cluster.broker(7)
        active = await cluster.active()
        asked = [active.requests.dispatch(CREATE.under(b"one")) for _ in range(3)]
        first, *others = await asyncio.gather(*asked)
        assert _errors(first) == [0, 0]
        assert others == [first, first]


async def test_a_broker_learns_the_result_of_a_create_after_losing_its_controller(
    tmp_path: Path,
) -> None:
    """Not TOPIC_ALREADY_EXISTS for its own topic, or an unknown result."""
    async with running_cluster(tmp_path) as cluster:
        broker = await cluster.broker(7)
        old = await cluster.active()
        broker.tasks[0].cancel()  # it applies nothing: the topic is created, and the response waits
        call = asyncio.create_task(broker.channel.call("create_topics", CREATE, 20))
        await until(lambda: "t" in old.image.topics_by_name, "made")
        assert not call.done()
        await old.raft.transfer_leadership()
        answer = await call
        assert isinstance(answer, m.CreateTopicsResponse)
        assert answer.topics[0].error == 0
        assert answer.topics[0].topic_id == old.image.topics_by_name["t"].topic_id


async def test_removing_a_voter_again_with_another_controller_succeeds(
    tmp_path: Path,
) -> None:
    async with running_cluster(tmp_path) as cluster:
        old = await cluster.active()
        await until(lambda: old.raft.lease_valid(old.world.clock.monotonic()), "heard by others")
        gone, successor = [n for n in cluster.nodes if n != old.node_id]
        request = RemoveVoterRequest(gone)
        assert await old.requests.dispatch(request.under(b"one")) == ChangeVoterResponse()
        await old.raft.transfer_leadership(successor)
        await until(lambda: cluster.nodes[successor].active, "it has taken over")
        new = cluster.nodes[successor]
        assert await new.requests.dispatch(request.under(b"one")) == ChangeVoterResponse()
        other = await new.requests.dispatch(request.under(b"two"))
        assert isinstance(other, ChangeVoterResponse)
        assert other.error == ErrorCode.VOTER_NOT_FOUND


async def test_a_change_that_takes_turns_is_neither_overtaken_nor_made_twice(
    tmp_path: Path,
) -> None:
    async with running_cluster(tmp_path) as cluster:
        await cluster.broker(7)
        active = await cluster.active()
        topics = m.CreatableTopic("large", 1_000, 1), m.CreatableTopic("t", 1, 1)
        create = m.CreateTopicsRequest(topics).under(b"create")
        delete = m.DeleteTopicsRequest((m.DeletableTopic("t"),)).under(b"delete")
        answers = await asyncio.gather(*map(active.requests.dispatch, [create, delete, create]))
        assert not any(error for answer in answers for error in _errors(answer))
        assert list(active.image.topics_by_name) == ["large"]
