"""How changes of shared state are repeated, with the time and the responses passed in."""

from __future__ import annotations

import asyncio
import random
from types import SimpleNamespace

import pytest

from dev.support.fake_broker import FakeCluster, Fault
from dev.support.tiers import quick_first
from pegel.config import ClientOptions
from pegel.locks.places import Kind, leave, members
from pegel.locks.requests import StateRequests
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.state_transaction import (
    StateTransactionRequest,
    StateTransactionResponse,
)
from tests.client.locks.clients import three_brokers


@pytest.mark.parametrize(
    "refused", [ErrorCode.THROTTLING_QUOTA_EXCEEDED, ErrorCode.UNSUPPORTED_VERSION]
)
async def test_a_change_keeps_its_id_when_it_was_refused_for_now(refused: ErrorCode) -> None:
    """Otherwise it would happen twice if a broker that hung has the first attempt."""
    ids: list[bytes] = []
    codes = [refused, refused, ErrorCode.NONE]

    async def ask_any(request: StateTransactionRequest, *_: object, **__: object) -> object:
        ids.append(request.request_id)
        return StateTransactionResponse(error_code=codes[len(ids) - 1])

    cluster = SimpleNamespace(
        ask_any=ask_any,
        clock=SimpleNamespace(monotonic=lambda: 0.0),
        metadata=SimpleNamespace(view=SimpleNamespace(brokers={1: None})),
        options=ClientOptions(),
        random=random.Random(1),
        retry_pause=lambda _: 0.0,
    )
    await StateRequests(cluster).transact(StateTransactionRequest(), "x")  # type: ignore[arg-type]
    assert len(ids) == 3
    assert len({*ids}) == 1


def test_requests_stay_with_one_broker() -> None:
    """A connection to another one takes longer than the request. Clients choose different ones."""

    async def ask(seed: int) -> set[int]:
        async with three_brokers(seed) as (brokers, cluster):
            for _ in range(4):
                await StateRequests(cluster).transact(StateTransactionRequest(), "x")
            return {node for node, m in brokers.log if isinstance(m, StateTransactionRequest)}

    asked = [asyncio.run(ask(seed)) for seed in range(8)]
    assert [len(nodes) for nodes in asked] == [1] * 8
    assert len(set().union(*asked)) > 1


async def test_they_leave_a_broker_that_does_not_answer() -> None:
    """Even if callers wait for less time than it takes to give up a connection."""
    async with three_brokers() as (brokers, cluster):
        requests = StateRequests(cluster)
        await requests.transact(StateTransactionRequest(), "x")
        used = cluster.metadata.endpoints("state")[0]
        brokers.brokers[used.node_id].hung = True
        asking = asyncio.create_task(requests.transact(StateTransactionRequest(), "x"))
        while cluster.pool.ready(used, "state").in_flight == 0:
            await asyncio.sleep(0)
        asking.cancel()
        await asyncio.wait([asking])
        others = {cluster.metadata.endpoints("state")[0].node_id for _ in range(20)}
        assert others - {used.node_id}


async def test_reads_of_ranges_have_connections_of_their_own() -> None:
    """They may wait for seconds, and responses leave in order."""
    async with three_brokers() as (_, cluster):
        await StateRequests(cluster).transact(members(Kind.LOCK, "a"), "x")
        brokers = cluster.metadata.view.brokers.values()
        assert not any(cluster.pool.ready(broker, "state") for broker in brokers)


def asked(brokers: FakeCluster) -> list[tuple[int, bytes]]:
    return [(n, m.request_id) for n, m in brokers.log if isinstance(m, StateTransactionRequest)]


@pytest.mark.parametrize("seed", quick_first(range(4), quick=2))
async def test_changes_go_to_the_node_of_the_active_controller(seed: int) -> None:
    async with three_brokers(seed) as (brokers, cluster):
        brokers.controller_id = 3
        await cluster.metadata.refresh()
        await StateRequests(cluster).transact(leave("a"), "x")
        assert [node for node, _ in asked(brokers)] == [3]


@pytest.mark.parametrize("fault", [Fault.DROP, Fault.SILENCE])
async def test_if_that_node_fails_the_same_change_goes_to_another_and_so_does_the_next(
    fault: Fault, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("pegel.locks.requests.CONTROLLER_AVOIDED", 3_600.0)
    async with three_brokers() as (brokers, cluster):
        brokers.clear_scripts()
        brokers.script(ApiKey.STATE_TRANSACTION, fault, *[StateTransactionResponse()] * 2)
        requests = StateRequests(cluster)
        for _ in range(2):
            await requests.transact(leave("a"), "x")
        nodes, ids = zip(*asked(brokers), strict=True)
        assert [node == brokers.controller_id for node in nodes] == [True, False, False]
        assert ids[0] == ids[1] != ids[2]


async def test_a_client_that_was_throttled_leaves_that_node_alone() -> None:
    """Its event loop is the one that elects the leaders of partitions."""
    async with three_brokers() as (brokers, cluster):
        refused = StateTransactionResponse(error_code=ErrorCode.THROTTLING_QUOTA_EXCEEDED)
        brokers.clear_scripts()
        brokers.script(ApiKey.STATE_TRANSACTION, refused, StateTransactionResponse())
        await StateRequests(cluster).transact(leave("a"), "x")
        assert [node == brokers.controller_id for node, _ in asked(brokers)] == [True, False]
