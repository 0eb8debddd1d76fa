"""Changes of shared state that arrive when their clients have long given up."""

from __future__ import annotations

import pytest

from dev.simulation.cluster.story import story
from pegel.errors import RequestTimeoutError
from pegel.protocol.messages import state_transaction as t
from pegel.protocol.shared_state import OperationKind


def test_a_broker_that_stood_still_does_not_make_changes_for_clients_that_are_gone() -> None:
    """Otherwise, a lock would have an owner that does not know of it, and never releases it."""
    with story() as told:
        cluster, client = told.cluster, told.client
        paused = next(n for n in cluster.nodes if n != cluster.active_controller())

        async def put(key: str) -> None:
            operation = t.StateOperation(kind=OperationKind.PUT, key=key, value=b"v")
            await client._cluster.pool.ask(
                brokers[paused],
                t.StateTransactionRequest(success=[operation]),
                t.StateTransactionResponse,
                timeout=3.0,
            )

        async def keys() -> list[str]:
            return [*(await client.state.entries()).entries]

        assert cluster.complete(told.loop, keys(), 10.0) == []
        cluster.complete(told.loop, client._cluster.metadata.refresh(), 5.0)
        brokers = client._cluster.metadata.view.brokers
        cluster.complete(told.loop, put("a"), 5.0)
        cluster.nodes[paused].pause()
        with pytest.raises(RequestTimeoutError):
            cluster.complete(told.loop, put("b"), 5.0)
        assert cluster.complete(told.loop, keys(), 10.0) == ["a"]
        cluster.nodes[paused].resume()
        told.pass_time(3.0)
        assert cluster.complete(told.loop, keys(), 5.0) == ["a"]
        told.until_healthy()
