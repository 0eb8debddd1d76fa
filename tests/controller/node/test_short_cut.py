"""A single change from the broker beside the active controller is decided without a task."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory
from unittest.mock import patch

import pytest

from pegel.protocol.errors import ErrorCode
from pegel_controller.node.node import ControllerNode
from pegel_controller.raft.messages import decode
from pegel_controller.rpc.framing import RpcRefusedError
from tests.controller.node.test_node import Cluster, run, until
from tests.controller.node.test_state_requests import KEY, PUT, offered

CHANGE = PUT.under(b"id")


async def idle(cluster: Cluster) -> ControllerNode:
    node, _ = await offered(cluster)
    await until(
        lambda: node._leadership.is_idle and not any(node.raft.follower_lag().values()),
        "everything is applied, and on all followers",
    )
    return node


def version(node: ControllerNode) -> int:
    entry = node.controller.proposed.image.state.entries.get(KEY)
    return 0 if entry is None else entry.version


def test_the_followers_get_it_at_once_and_its_response_waits_for_them(tmp_path: Path) -> None:
    async def test(cluster: Cluster) -> None:
        node = await idle(cluster)
        with patch.object(node.links, "send", wraps=node.links.send) as send:
            begun = node.requests.begin(CHANGE)
        assert [len(decode(call.args[1]).entries) for call in send.call_args_list] == [1, 1]
        assert not begun.done()
        assert node.requests.begin(PUT.under(b"other")) is None, "it shares a sync with others"
        response = await begun
        assert (response.error, response.revision) == (0, node.image.state.revision)

    run(tmp_path, test)


def test_it_is_not_made_again_before_its_commit() -> None:
    async def test(cluster: Cluster) -> None:
        node = await idle(cluster)
        node.requests.begin(CHANGE).cancel()
        response = await node.requests.dispatch(CHANGE)
        assert (response.error, response.revision) == (0, node.image.state.revision)
        assert version(node) == 1

    with TemporaryDirectory() as path:
        run(Path(path), test)


def test_a_change_that_is_committed_does_not_take_it() -> None:
    async def test(cluster: Cluster) -> None:
        node = await idle(cluster)
        await node.requests.dispatch(CHANGE)
        assert node._leadership.is_idle
        assert node.requests.begin(CHANGE) is None
        assert version(node) == 1

    with TemporaryDirectory() as path:
        run(Path(path), test)


def test_it_overtakes_neither_an_election_nor_the_same_change(tmp_path: Path) -> None:
    async def test(cluster: Cluster) -> None:
        node = await idle(cluster)
        node._pacing._paused_until = float("inf")
        assert node.requests.begin(CHANGE) is None
        waiting = asyncio.create_task(node.requests.dispatch(CHANGE))
        await asyncio.sleep(0)
        with patch.object(node._pacing, "is_open", return_value=True):
            assert node.requests.begin(CHANGE) is None
        assert not (await waiting).error
        assert version(node) == 1

    run(tmp_path, test)


def test_what_it_has_refused_stays_refused(tmp_path: Path) -> None:
    async def test(cluster: Cluster) -> None:
        node = await idle(cluster)
        state = node.controller.state
        with patch.object(state, "limits", replace(state.limits, keys_max=0)):
            with patch.object(node.raft, "lease_valid", return_value=False):
                assert node.requests.begin(CHANGE) is None, "another one may know better"
            refusal = node.requests.begin(CHANGE).result()
        assert refusal.error == ErrorCode.POLICY_VIOLATION
        assert node.requests.begin(CHANGE) is None
        assert await node.requests.dispatch(CHANGE) == refusal

    run(tmp_path, test)


def test_the_task_that_it_wakes_cannot_enter_raft_again(tmp_path: Path) -> None:
    async def test(cluster: Cluster) -> None:
        node = await idle(cluster)
        await node.requests.begin(CHANGE)
        assert node.raft._applied_index < node.image.index, "this runs while the entry is applied"
        assert node.requests.begin(PUT.under(b"next")) is None
        assert not (await node.requests.dispatch(PUT.under(b"next"))).error
        assert version(node) == 2

    run(tmp_path, test)


def test_the_next_controller_knows_the_outcome(tmp_path: Path) -> None:
    async def test(cluster: Cluster) -> None:
        old = await idle(cluster)
        assert all(n.requests.begin(CHANGE) is None for n in cluster.nodes.values() if n is not old)
        begun = old.requests.begin(CHANGE)
        old.raft.step_down()
        with pytest.raises(RpcRefusedError):
            await begun
        await cluster.kill(old.node_id)
        new = await cluster.active()
        assert not (await new.requests.dispatch(CHANGE)).error
        assert version(new) == 1

    run(tmp_path, test)
