"""``transaction.version``: reported by ApiVersions, changed by UpdateFeatures, used once all
brokers support it."""

from __future__ import annotations

from uuid import UUID

import pytest

from dev.support.node import RawClient, running_node
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.api_versions import ApiVersionsRequest, ApiVersionsResponse
from pegel.protocol.messages.update_features import (
    FeatureUpdateKey,
    UpdateFeaturesRequest,
    UpdateFeaturesResponse,
)
from pegel_broker.coordinator.transaction import level
from pegel_controller.metadata.features import SUPPORTED, TRANSACTIONS
from pegel_controller.rpc.messages import (
    HeartbeatRequest,
    HeartbeatResponse,
    RegisterBrokerRequest,
    RegisterBrokerResponse,
)


@pytest.fixture(autouse=True)
def offered(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(level, "OFFERED", True)


async def told(client: RawClient, version: int = 4) -> tuple[object, object]:
    """Supported and finalized levels."""
    asked = ApiVersionsRequest(client_software_name="a", client_software_version="1")
    answer = await client.ask(asked, version, ApiVersionsResponse)
    supported = {f.name: (f.min_version, f.max_version) for f in answer.supported_features}
    finalized = {f.name: f.max_version_level for f in answer.finalized_features}
    return supported.get(TRANSACTIONS), finalized.get(TRANSACTIONS)


async def update(
    client: RawClient, to: int, version: int = 2, *, validate_only: bool = False, **kind: object
) -> UpdateFeaturesResponse:
    one = FeatureUpdateKey(**{"feature": TRANSACTIONS, "max_version_level": to, **kind})
    request = UpdateFeaturesRequest(
        timeout_ms=10_000, feature_updates=[one], validate_only=validate_only
    )
    return await client.ask(request, version, UpdateFeaturesResponse)


async def test_a_new_cluster_uses_the_newest_transaction_version() -> None:
    async with running_node() as node:
        client = await node.connect()
        assert await told(client) == ((0, 2), 2)
        assert await told(client, 3) == (None, 2)  # it could not read a range from 0 on


async def test_the_version_can_be_changed_within_its_range() -> None:
    async with running_node() as node:
        client = await node.connect()
        refused = await update(client, 1)
        assert refused.error_code == ErrorCode.INVALID_UPDATE_VERSION
        assert "ask for a downgrade" in (refused.error_message or "")
        assert (await update(client, 1, upgrade_type=2, validate_only=True)).error_code == 0
        assert await told(client) == ((0, 2), 2)
        assert (await update(client, 1, upgrade_type=2)).error_code == 0
        assert await told(client) == ((0, 2), 1)
        done = await update(client, 0, 0, allow_downgrade=True)
        assert (done.error_code, [r.feature for r in done.results]) == (0, [TRANSACTIONS])
        assert await told(client) == ((0, 2), None)
        assert (await update(client, 2)).error_code == 0
        assert await told(client) == ((0, 2), 2)
        assert "versions 0-2" in ((await update(client, 3)).error_message or "")


async def test_transactions_are_unavailable_until_all_brokers_support_them() -> None:
    async with running_node() as node:
        client = await node.connect()
        broker = node.node.broker
        assert broker is not None
        old = RegisterBrokerRequest(2, UUID(int=2), "127.0.0.1", 1)
        assert old.features == ()  # it does not know this field
        refused = await broker.controllers.call("register_broker", old, 10.0)
        assert isinstance(refused, RegisterBrokerResponse)
        assert refused.error == ErrorCode.UNSUPPORTED_VERSION
        for feature in SUPPORTED:
            done = await update(client, 0, upgrade_type=2, feature=feature)
            assert done.error_code == 0
        assert level.transactions_offered(broker.image)

        joined = await broker.controllers.call("register_broker", old, 10.0)
        assert isinstance(joined, RegisterBrokerResponse)
        while 2 not in broker.image.brokers:
            broker.changed.clear()
            await broker.changed.wait()
        assert not level.transactions_offered(broker.image)
        assert await told(client) == ((0, 2), None)
        assert "Broker 2 does not support" in ((await update(client, 1)).error_message or "")

        upgraded = HeartbeatRequest(
            2, joined.broker_epoch, 0, wants_fence=True, features=level.supported_features()
        )
        answer = await broker.controllers.call("heartbeat", upgraded, 10.0)
        assert isinstance(answer, HeartbeatResponse)
        assert not answer.error
        while not level.transactions_offered(broker.image):
            broker.changed.clear()
            await broker.changed.wait()
        assert await told(client) == ((0, 2), 2)
