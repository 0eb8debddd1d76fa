"""Leases are granted only by a controller that cannot have been replaced when it was asked."""

from __future__ import annotations

import asyncio

import pytest

from dev.simulation.cluster.story import Story, story
from dev.simulation.cluster.transport import ANY_PORT
from pegel.protocol.errors import ErrorCode
from pegel_controller.rpc.framing import RpcRefusedError
from pegel_controller.rpc.messages import HeartbeatRequest


def _cut_off(told: Story, node: int) -> None:
    network = told.cluster.network
    for other in told.cluster.nodes:
        if other != node:
            network.cut(f"n{node}", f"n{other}", ANY_PORT)
            network.cut(f"n{other}", f"n{node}", ANY_PORT)


def test_a_controller_that_may_have_been_replaced_grants_no_lease() -> None:
    """Between the end of its lease and its election timeout, it still considers itself active.

    The broker next to it still asks it. A lease from it could outlast the grace period that another
    controller waits for.
    """
    with story() as told:
        told.pass_time(1.0)
        active = told.cluster.active_controller()
        assert active is not None
        machine = told.cluster.nodes[active]
        assert machine.node is not None
        assert machine.node.controller is not None
        assert machine.node.session is not None
        assert machine.loop is not None
        controller, session = machine.node.controller, machine.node.session
        _cut_off(told, active)
        while controller.raft.lease_valid(machine.clock.monotonic()):
            told.pass_time(0.005)
        assert controller.active
        request = HeartbeatRequest(
            active,
            session.broker_epoch,
            session.applied_index,
            features=session._registration.features,  # A change of them would need a commit.
        )

        async def ask() -> None:
            with pytest.raises(RpcRefusedError) as refused:
                await asyncio.wait_for(controller.requests.dispatch(request), 1.0)
            assert refused.value.code == ErrorCode.NOT_CONTROLLER

        told.cluster.complete(machine.loop, ask(), 2.0)
        assert not controller.active
