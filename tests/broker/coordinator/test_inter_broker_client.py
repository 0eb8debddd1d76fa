"""Requests between brokers."""

from __future__ import annotations

from dataclasses import replace

import pytest

from dev.support.node import running_node
from pegel.cluster.network.connection import Connection
from pegel.errors import ConnectionFailedError, RequestTimeoutError, UnsupportedVersionError
from pegel.protocol.messages.find_coordinator import (
    FindCoordinatorRequest,
    FindCoordinatorResponse,
)
from pegel.protocol.messages.write_txn_markers import WriteTxnMarkersRequest
from pegel_broker.coordinator.inter_broker_client import InterBrokerClient
from pegel_controller.metadata import MetadataDelta

QUESTION = FindCoordinatorRequest(key_type=0, coordinator_keys=["g"])


@pytest.mark.parametrize("asks", [1, 2])
async def test_the_newest_common_version_is_used_with_and_without_a_socket(asks: int) -> None:
    async with running_node() as node:
        broker = node.node.broker
        assert broker is not None
        peers = broker.peers
        if asks != broker.node_id:
            peers = InterBrokerClient(broker.world, asks, lambda: broker.image, peers._here)
        answer = await peers.ask(broker.node_id, QUESTION, 10.0, min_version=4)
        assert isinstance(answer, FindCoordinatorResponse)
        assert [one.key for one in answer.coordinators] == ["g"]
        await peers.close()


async def test_an_unreachable_or_outdated_broker_is_an_error() -> None:
    async with running_node() as node:
        broker = node.node.broker
        assert broker is not None
        peers = InterBrokerClient(broker.world, 2, lambda: broker.image, broker.peers._here)
        with pytest.raises(ConnectionFailedError, match="broker 7 is not registered"):
            await peers.ask(7, QUESTION, 10.0)
        with pytest.raises(UnsupportedVersionError):
            await peers.ask(broker.node_id, QUESTION, 10.0, min_version=7)
        await peers.close()


async def test_a_marker_that_timed_out_does_not_arrive_later() -> None:
    """By then its transaction may be over, and the producer's next one may have begun."""
    async with running_node() as node:
        broker = node.node.broker
        assert broker is not None
        peers = InterBrokerClient(broker.world, 2, lambda: broker.image, broker.peers._here)
        with pytest.MonkeyPatch.context() as patch:
            withdrawn: list[str] = []
            patch.setattr(Connection, "withdraw", lambda self: withdrawn.append(self.host))
            for question in (QUESTION, WriteTxnMarkersRequest()):
                await peers.ask(broker.node_id, question, 10.0)  # it is connected from now on
                with pytest.raises(RequestTimeoutError):
                    await peers.ask(broker.node_id, question, 0.0)
                assert len(withdrawn) == isinstance(question, WriteTxnMarkersRequest)
        await peers.close()


@pytest.mark.parametrize("returns", [1, 2, 3])
async def test_connections_to_a_broker_that_was_away_are_replaced(returns: int) -> None:
    """Its host may have another address now, and nobody answers at the old one."""
    async with running_node() as node:
        broker = node.node.broker
        assert broker is not None
        image, one = broker.image, broker.image.brokers[broker.node_id]
        known = {i: replace(one, node_id=i) for i in (1, 2, 3)}
        known[broker.node_id] = one
        after = replace(image, brokers=known)
        before = replace(after, brokers={**known, returns: replace(known[returns], fenced=True)})
        peers = InterBrokerClient(broker.world, 2, lambda: after, broker.peers._here)
        await peers.ask(1, QUESTION, 10.0)
        connection = await peers._link(1, QUESTION.api_key).get()
        peers.on_metadata(MetadataDelta.between(before, after))
        assert connection.closed == (returns in {1, 2}), "also if this broker itself was away"
        await peers.ask(1, QUESTION, 10.0)
        await peers.close()
