"""Changes of shared state wait for the limit of their rate, and for elections."""

from __future__ import annotations

import asyncio
from pathlib import Path
from unittest.mock import patch

import pytest

from dev.support.broker_session import NEVER, HandClock
from dev.support.waiting import until
from pegel_addons.locks.controller import pacing as state_pacing
from pegel_addons.locks.controller.messages import ConfirmStateRequest, RenewStateSessionsRequest
from pegel_addons.locks.controller.pacing import ELECTION_PAUSE, WAIT_MAX, StatePacing
from pegel_addons.locks.controller.shared_state import state_of
from pegel_controller.node import broker_probes
from tests.addons.locks.controller.shared_state import PUT, offered
from tests.controller.node.cluster import running_cluster


class Paced:
    """Changes by number; each one that has passed uses up one of ``allowed``."""

    def __init__(self, allowed: int) -> None:
        self.allowed, self.clock = allowed, HandClock()
        self.pacing = StatePacing(lambda _now: max(0, self.allowed), self.clock)
        self.pacing._timer.arm = lambda _deadline: None  # type: ignore[method-assign, assignment]
        self.passed: list[int] = []
        self.tasks: list[asyncio.Task[None]] = []

    async def ask(self, count: int, *, is_crowded: bool = False) -> list[int]:
        async def change(number: int) -> None:
            await self.pacing.turn(is_crowded=is_crowded)
            self.allowed -= 1
            self.passed.append(number)

        for _ in range(count):
            self.tasks.append(asyncio.create_task(change(len(self.tasks))))
        await asyncio.sleep(0)
        return self.passed

    async def after(self, seconds: float, allowed: int) -> list[int]:
        self.clock.now += seconds
        self.allowed = allowed
        self.pacing._release()
        await asyncio.sleep(0)
        return self.passed


async def test_changes_above_the_limit_go_on_in_their_order_but_do_not_wait_for_ever() -> None:
    paced = Paced(allowed=1)
    assert await paced.ask(4) == [0]
    paced.allowed = 1
    assert await paced.ask(1) == [0], "it does not overtake"
    assert await paced.after(0.01, allowed=2) == [0, 1, 2]
    assert await paced.ask(1, is_crowded=True) == [0, 1, 2, 5]
    assert await paced.after(WAIT_MAX, allowed=0) == [0, 1, 2, 5, 3, 4]


@pytest.mark.parametrize("is_crowded", [False, True])
async def test_no_change_overtakes_one_that_has_just_got_its_turn(is_crowded: bool) -> None:
    paced = Paced(allowed=0)
    await paced.ask(1)
    paced.allowed = 1
    asyncio.get_running_loop().call_soon(paced.pacing._release)
    await paced.ask(1, is_crowded=is_crowded)
    assert await paced.after(0.01, allowed=2) == [0, 1]


@pytest.mark.parametrize("is_crowded", [False, True])
async def test_no_change_goes_on_in_a_pause_unless_pauses_do_not_end(is_crowded: bool) -> None:
    paced = Paced(allowed=9)
    paced.pacing.pause()
    assert await paced.ask(1, is_crowded=is_crowded) == []
    assert await paced.after(ELECTION_PAUSE / 2, allowed=9) == []
    assert await paced.after(ELECTION_PAUSE, allowed=9) == [0]
    paced.pacing.pause()
    await paced.ask(1, is_crowded=is_crowded)
    paced.clock.now += WAIT_MAX
    paced.pacing.pause()
    assert await paced.after(0.0, allowed=9) == [0, 1]


@pytest.mark.parametrize("sign", ["its connection closes", "its session expires"])
@pytest.mark.ci
async def test_only_changes_wait_when_a_broker_may_be_dead(tmp_path: Path, sign: str) -> None:
    with patch.multiple(state_pacing, ELECTION_PAUSE=NEVER, WAIT_MAX=NEVER):
        async with running_cluster(tmp_path) as cluster:
            node, broker = await offered(cluster)
            node._request_extension._pacing._paused_until = float("-inf")
            for task in broker.tasks:
                task.cancel()
            if sign == "its connection closes":
                await broker.channel.close()
            await until(lambda: node._request_extension._pacing._paused_until > 0, "it has noticed")
            assert node.image.brokers[7].fenced == (sign == "its session expires")
            changing = asyncio.create_task(node.requests.dispatch(PUT))
            await asyncio.sleep(0)
            for request in (ConfirmStateRequest(), RenewStateSessionsRequest(())):
                assert not (await node.requests.dispatch(request)).error
            assert not state_of(node.controller.proposed.image).entries
            node._request_extension._pacing._paused_until = float("-inf")
            assert not (await changing).error


async def test_the_broker_on_the_node_of_a_dead_leader_is_probed_at_once(tmp_path: Path) -> None:
    with patch.object(broker_probes, "TAKEOVER_PROBE_DELAY", NEVER):
        async with running_cluster(tmp_path) as cluster:
            old = await cluster.active()
            broker = await cluster.broker(old.node_id)
            for node in cluster.nodes.values():
                await until(lambda n=node: n.image.index == old.image.index, "replicated")  # type: ignore[misc]
            await cluster.kill(old.node_id)
            await broker.die()
            new = await cluster.active()
            await until(lambda: new.image.brokers[old.node_id].fenced, "the broker is fenced")
            assert new.controller.history.events[-1].reason == "killed"
