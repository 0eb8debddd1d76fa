"""Controllers that join and leave a running quorum (KIP-853), over real sockets."""

from __future__ import annotations

import asyncio
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from dev.support.node import free_port
from dev.support.waiting import until
from dev.support.world import real_world
from pegel.protocol.errors import ErrorCode
from pegel.runtime.version import NUMBER
from pegel_controller.node.controller_addresses import Controllers
from pegel_controller.node.node import ControllerNode
from pegel_controller.raft.options import RaftOptions
from pegel_controller.rpc import messages as m
from pegel_controller.rpc.channel import ControllerChannel
from pegel_controller.rpc.framing import RpcRefusedError
from pegel_controller.rpc.hello import ROLE_CONTROLLER, HelloRequest
from pegel_controller.rpc.quorum_messages import (
    AddVoterRequest,
    ChangeVoterResponse,
    RemoveVoterRequest,
)
from tests.controller.node.cluster import Cluster, running_cluster

WAIT = 30.0


async def start_joining(cluster: Cluster, node_id: int, port: int) -> ControllerNode:
    """A controller that the running ones do not know yet."""
    told: list[Controllers] = []
    node = ControllerNode(
        real_world(node_id),
        node_id,
        str(cluster.path / str(node_id)),
        cluster.voters,
        raft_options=cluster.options,
        address=("127.0.0.1", port),
        on_controllers=told.append,
    )
    node.told = told  # type: ignore[attr-defined]
    cluster.nodes[node_id] = node
    await node.start()
    return node


async def change(
    channel: ControllerChannel, request: AddVoterRequest | RemoveVoterRequest
) -> ChangeVoterResponse:
    method = "add_voter" if isinstance(request, AddVoterRequest) else "remove_voter"
    response = await channel.call(method, request, WAIT)
    assert isinstance(response, ChangeVoterResponse)
    return response


async def status(channel: ControllerChannel) -> m.StatusResponse:
    response = await channel.call("status", m.StatusRequest(), WAIT)
    assert isinstance(response, m.StatusResponse)
    return response


def voters(found: m.StatusResponse) -> list[int]:
    return sorted(voter.node_id for voter in found.voters)


async def test_a_controller_joins_votes_and_leads_after_the_others_have_left(
    tmp_path: Path,
) -> None:
    async with running_cluster(tmp_path) as cluster:
        broker = await cluster.broker(10)
        channel = broker.channel
        port = free_port()
        new = await start_joining(cluster, 4, port)
        assert voters(await status(channel)) == [1, 2, 3]
        answer = await change(channel, AddVoterRequest(4, "127.0.0.1", port))
        assert (answer.error, answer.message) == (0, "")
        found = await status(channel)
        assert voters(found) == [1, 2, 3, 4]
        joined = next(voter for voter in found.voters if voter.node_id == 4)
        assert (joined.host, joined.port) == ("127.0.0.1", port)
        assert joined.last_heard_ms >= 0
        assert joined.last_caught_up_ms >= 0
        await until(lambda: new.image.controllers == {4: ("127.0.0.1", port)}, "it is told")
        again = await change(channel, AddVoterRequest(4, "127.0.0.1", port))
        assert again.error == ErrorCode.DUPLICATE_VOTER
        assert "voters are 1, 2, 3, 4" in again.message
        assert [o.node_id for o in found.observers] == [10], "brokers follow, and do not vote"
        channel.set_controllers(new.controllers)
        for gone in (1, 2, 3):
            answer = await change(channel, RemoveVoterRequest(gone))
            assert (answer.error, answer.message) == (0, ""), gone
            await cluster.nodes.pop(gone).close()
        assert voters(await status(channel)) == [4]
        assert new.active
        last = await change(channel, RemoveVoterRequest(4))
        assert last.error == ErrorCode.INVALID_REQUEST
        assert "is the last voter: add another controller first" in last.message
        unknown = await change(channel, RemoveVoterRequest(1))
        assert unknown.error == ErrorCode.VOTER_NOT_FOUND


@pytest.mark.ci
async def test_a_controller_that_does_not_run_cannot_be_added(tmp_path: Path) -> None:
    async with running_cluster(tmp_path) as cluster:
        active = await cluster.active()
        channel = (await cluster.broker(10)).channel
        port = free_port()
        request = AddVoterRequest(4, "127.0.0.1", port, timeout_ms=200)
        answer = await change(channel, request)
        assert answer.error == ErrorCode.REQUEST_TIMED_OUT
        assert "is it running there" in answer.message
        assert voters(await status(channel)) == [1, 2, 3]
        assert active.status().learners == ()
        assert active.image.controllers == {4: None}


@pytest.mark.ci
async def test_a_controller_is_added_only_under_its_own_id(tmp_path: Path) -> None:
    async with running_cluster(tmp_path) as cluster:
        channel = (await cluster.broker(10)).channel
        port = free_port()
        await start_joining(cluster, 4, port)
        async with asyncio.timeout(WAIT):
            wrong, message = AddVoterRequest(5, "127.0.0.1", port, timeout_ms=500), ""
            while "does not have the id 5" not in message:  # a busy machine may not connect in time
                message = (await change(channel, wrong)).message
        assert not (await change(channel, AddVoterRequest(4, "127.0.0.1", port))).error
        assert voters(await status(channel)) == [1, 2, 3, 4]
        other = await change(channel, RemoveVoterRequest(2, cluster_id="another"))
        assert other.error == ErrorCode.INCONSISTENT_CLUSTER_ID


async def test_a_removal_that_would_lose_the_quorum_names_the_voter_to_remove(
    tmp_path: Path,
) -> None:
    async with running_cluster(tmp_path) as cluster:
        active = await cluster.active()
        channel = (await cluster.broker(10)).channel
        dead, alive = sorted({1, 2, 3} - {active.node_id})
        await cluster.kill(dead)
        await until(lambda: not active.links.connected(dead), "the connection breaks")
        answer = await change(channel, RemoveVoterRequest(alive))
        assert answer.error == ErrorCode.INVALID_REQUEST
        assert f"remove {dead} instead" in answer.message
        answer = await change(channel, RemoveVoterRequest(dead))
        assert answer.error == 0
        assert voters(await status(channel)) == sorted({active.node_id, alive})


async def test_a_controller_that_just_died_does_not_count_when_another_is_removed(
    tmp_path: Path,
) -> None:
    """It responded a moment ago, and its connection is still open, but the rest would have no
    quorum."""
    async with running_cluster(tmp_path) as cluster:
        active = await cluster.active()
        channel = (await cluster.broker(10)).channel
        dead, alive = sorted({1, 2, 3} - {active.node_id})
        silent = cluster.nodes[dead]
        silent.on_raft_message = lambda *_: None  # type: ignore[method-assign]
        assert active.links.connected(dead)
        answer = await change(channel, RemoveVoterRequest(alive))
        assert answer.error == ErrorCode.INVALID_REQUEST
        assert f"remove {dead} instead" in answer.message
        assert not (await change(channel, RemoveVoterRequest(dead))).error


async def test_an_added_voter_is_known_after_all_have_restarted(tmp_path: Path) -> None:
    """Three of four are then needed: the configuration names only three."""
    async with running_cluster(tmp_path) as cluster:
        cluster.options = RaftOptions()
        channel = (await cluster.broker(10)).channel
        port = free_port()
        await start_joining(cluster, 4, port)
        assert not (await change(channel, AddVoterRequest(4, "127.0.0.1", port))).error
        for node_id in (1, 2, 3, 4):
            node = cluster.nodes[node_id]
            await until(lambda n=node: 4 in n.image.controllers, "all have it")  # type: ignore[misc]
        for node_id in (1, 2, 3, 4):
            await cluster.nodes.pop(node_id).close()
        for node_id in (1, 2, 3):
            await cluster.start(node_id)
        await start_joining(cluster, 4, port)
        active = await cluster.active()
        assert sorted(active.status().voters) == [1, 2, 3, 4]


async def _lead(cluster: Cluster, node_id: int) -> None:
    await (await cluster.active()).raft.transfer_leadership(node_id)
    await until(lambda: cluster.nodes[node_id].active, f"{node_id} leads")


async def test_a_returning_controller_follows_a_leader_that_joined_meanwhile(
    tmp_path: Path,
) -> None:
    """It must not reject the leader as a stranger, and has to learn its address."""
    async with running_cluster(tmp_path) as cluster:
        active = await cluster.active()
        channel = (await cluster.broker(10)).channel
        away = min({1, 2, 3} - {active.node_id})
        await cluster.nodes.pop(away).close()
        port = free_port()
        leader = await start_joining(cluster, 4, port)
        channel.set_controllers({**cluster.voters, 4: ("127.0.0.1", port)})
        assert not (await change(channel, AddVoterRequest(4, "127.0.0.1", port))).error
        await _lead(cluster, 4)
        back = await cluster.start(away)
        await until(lambda: 4 in back.image.controllers, "it hears the leader")
        await until(lambda: leader.links.connected(away), "they are connected")
        assert back.raft.leader_id == 4


async def test_messages_from_strangers_are_rejected(tmp_path: Path) -> None:
    """From another cluster or none: by every controller. From this one: by the leader, which
    knows all members."""
    async with running_cluster(tmp_path) as cluster:
        active = await cluster.active()
        await until(lambda: bool(active.image.cluster_id), "the cluster has an id")
        ours = active.image.cluster_id
        follower = cluster.nodes[min({1, 2, 3} - {active.node_id})]
        await until(lambda: follower.image.cluster_id == ours, "it is told")
        for node, cluster_id in ((active, ours), (active, ""), (follower, ""), (follower, "no")):
            with pytest.raises(RpcRefusedError):
                node.greet(HelloRequest(9, ROLE_CONTROLLER, cluster_id, version=NUMBER))
        told = follower.greet(HelloRequest(9, ROLE_CONTROLLER, ours, version=NUMBER))
        assert (told.leader_id, told.active) == (active.node_id, False)
        assert (told.leader_host, told.leader_port) == cluster.voters[active.node_id]


async def test_a_returning_broker_learns_the_address_of_the_leader(tmp_path: Path) -> None:
    """It knows only one controller, which does not lead."""
    async with running_cluster(tmp_path) as cluster:
        active = await cluster.active()
        other = min({1, 2, 3} - {active.node_id})
        known = {other: cluster.voters[other]}
        channel = ControllerChannel(real_world(11), 11, known, lambda: "")
        channel.start()
        assert (await status(channel)).leader_id == active.node_id
        await channel.close()


async def test_a_broker_tries_the_initial_controllers_if_no_other_responds(
    tmp_path: Path,
) -> None:
    """They left and returned while it was down."""
    async with running_cluster(tmp_path) as cluster:
        active = await cluster.active()
        nobody = free_port()
        channel = ControllerChannel(real_world(11), 11, cluster.voters, lambda: "")
        channel.set_controllers({9: ("127.0.0.1", nobody)})
        channel.start()
        assert (await status(channel)).leader_id == active.node_id
        await channel.close()


async def test_a_broker_finds_controllers_that_have_moved_to_their_configured_addresses(
    tmp_path: Path,
) -> None:
    async with running_cluster(tmp_path) as cluster:
        active = await cluster.active()
        stored = {node_id: ("127.0.0.1", free_port()) for node_id in cluster.voters}
        channel = ControllerChannel(real_world(11), 11, stored, str, configured=cluster.voters)
        channel.start()
        assert (await status(channel)).leader_id == active.node_id
        await channel.close()


async def test_another_cluster_at_an_outdated_address_does_not_reject_a_broker(
    tmp_path: Path,
) -> None:
    async with running_cluster(tmp_path) as cluster:
        await cluster.active()
        refusals, called = [], []
        greet = cluster.nodes[1].greet
        cluster.nodes[1].greet = lambda hello: called.append(hello.node_id) or greet(hello)
        channel = ControllerChannel(
            real_world(11),
            11,
            {1: ("127.0.0.1", free_port())},
            lambda: "another cluster",
            on_refused_hello=refusals.append,
            configured=cluster.voters,
        )
        channel.start()
        await until(lambda: called.count(11) > 1, "the broker has tried the outdated address twice")
        assert (refusals, channel.controller_id) == ([], -1)
        await channel.close()


@pytest.mark.ci
async def test_a_running_controller_is_added_only_with_its_own_address() -> None:
    with TemporaryDirectory() as folder:  # The table of safeguards calls this without fixtures.
        async with running_cluster(Path(folder)) as cluster:
            await cluster.active()
            channel = (await cluster.broker(10)).channel
            port = free_port()
            await start_joining(cluster, 4, port)
            for wrong in free_port(), cluster.voters[2][1]:
                answer = await change(
                    channel, AddVoterRequest(4, "127.0.0.1", wrong, timeout_ms=1000)
                )
                assert answer.error == ErrorCode.REQUEST_TIMED_OUT
            assert not (await change(channel, AddVoterRequest(4, "127.0.0.1", port))).error


@pytest.mark.ci
@pytest.mark.parametrize("has_moved", [True, False])
async def test_an_added_voter_moves_only_to_where_it_answers(
    tmp_path: Path, has_moved: bool
) -> None:
    async with running_cluster(tmp_path) as cluster:
        await cluster.active()
        broker = await cluster.broker(10)
        old, new = ("127.0.0.1", free_port()), ("127.0.0.1", free_port())
        await start_joining(cluster, 4, old[1])
        assert not (await change(broker.channel, AddVoterRequest(4, *old))).error
        await cluster.brokers.pop(10).die()
        for node_id in 1, 2, 3, 4:
            await cluster.kill(node_id)
        cluster.options = RaftOptions()
        cluster.voters[4] = new
        for node_id in 1, 2, 3:
            await cluster.start(node_id)
        active = await cluster.active()
        assert not await active.links.answers_at(4, cluster.voters[2])
        expected = new if has_moved else old
        await start_joining(cluster, 4, expected[1])
        others = [cluster.nodes[node_id] for node_id in (1, 2, 3)]
        await until(lambda: all(n.links.connected(4) for n in others), "all reach controller 4")
        await until(
            lambda: all(n.image.controllers == {4: expected} for n in others), "all have stored it"
        )
