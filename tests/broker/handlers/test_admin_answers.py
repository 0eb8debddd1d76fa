"""Routine requests of tools and consoles get the responses and errors of Apache Kafka."""

from __future__ import annotations

import pytest
from kafka.protocol.broker_version_data import infer_broker_version_from_api_versions

from dev.support.node import produce, records, running_node
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.api_versions import ApiVersionsRequest, ApiVersionsResponse
from pegel.protocol.messages.create_acls import (
    AclCreation,
    CreateAclsRequest,
    CreateAclsResponse,
)
from pegel.protocol.messages.create_delegation_token import (
    CreateDelegationTokenRequest,
    CreateDelegationTokenResponse,
)
from pegel.protocol.messages.describe_acls import DescribeAclsRequest, DescribeAclsResponse
from pegel.protocol.messages.describe_producers import (
    DescribeProducersRequest,
    DescribeProducersResponse,
    TopicRequest,
)
from pegel.protocol.messages.describe_transactions import (
    DescribeTransactionsRequest,
    DescribeTransactionsResponse,
)
from pegel.protocol.messages.list_config_resources import (
    ListConfigResourcesRequest,
    ListConfigResourcesResponse,
)
from pegel.protocol.messages.list_transactions import (
    ListTransactionsRequest,
    ListTransactionsResponse,
)
from pegel.protocol.messages.streams_group_heartbeat import (
    StreamsGroupHeartbeatRequest,
    StreamsGroupHeartbeatResponse,
)
from pegel.protocol.messages.update_features import (
    FeatureUpdateKey,
    UpdateFeaturesRequest,
    UpdateFeaturesResponse,
)
from pegel.runtime.scheduling import turns
from pegel_broker.handlers import features
from pegel_broker.handlers.registry import advertised
from tests.broker.network.sasl_requests import log_in

KAFKA_4_4 = {*range(4), *range(8, 52), 55, 57, 60, 61, *range(64, 67), 68, 69, *range(74, 82),
             *range(83, 93), 94}  # fmt: skip


def test_every_api_of_kafka_is_declared() -> None:
    assert set(advertised()) >= KAFKA_4_4


def test_clients_infer_a_release_whose_apis_we_have() -> None:
    spoken = {key: (info.min_version, info.max_version) for key, info in advertised().items()}
    assert infer_broker_version_from_api_versions(spoken) == (4, 3)  # the newest that it knows


@pytest.mark.parametrize("version", [0, 2, 3, 4])
async def test_feature_levels_are_reported_if_the_client_can_read_them(version: int) -> None:
    async with running_node() as node:
        client = await node.connect()
        asked = ApiVersionsRequest(client_software_name="a", client_software_version="1")
        answer = await client.ask(asked, version, ApiVersionsResponse)
        supported = {f.name: (f.min_version, f.max_version) for f in answer.supported_features}
        finalized = {f.name: f.max_version_level for f in answer.finalized_features}
        offered = {name: level for name, level in features.LEVELS.items() if level}
        if version < 3:
            assert (supported, finalized) == ({}, {})
            return
        changeable = (
            "transaction.version",
            "group.version",
            "replication.version",
            "share.version",
            "state.version",
        )  # see test_features.py
        for name in changeable:
            assert (supported.pop(name, None) is not None) == (version >= 4)
            assert finalized.pop(name) > 0
        told = features.LEVELS if version >= 4 else offered
        assert supported == {n: (level, level) for n, level in told.items() if n not in changeable}
        assert finalized == offered
        assert answer.finalized_features_epoch >= 0


async def test_the_feature_level_is_that_of_the_release() -> None:
    async with running_node() as node:
        client = await node.connect()

        async def update(version: int, **levels: int) -> UpdateFeaturesResponse:
            updates = [
                FeatureUpdateKey(feature=name.replace("_", "."), max_version_level=level)
                for name, level in levels.items()
            ]
            request = UpdateFeaturesRequest(feature_updates=updates)
            return await client.ask(request, version, UpdateFeaturesResponse)

        same = await update(1, metadata_version=27)
        assert (same.error_code, [r.feature for r in same.results]) == (0, ["metadata.version"])
        assert (await update(2, metadata_version=27)).error_code == 0
        for levels, why in (
            ({"metadata_version": 27, "streams_version": 1}, "only supports version 0"),
            ({"nothing": 1}, "does not support this feature"),
        ):
            refused = await update(2, **levels)
            assert refused.error_code == ErrorCode.INVALID_UPDATE_VERSION
            assert why in (refused.error_message or "")


async def test_acl_requests_without_an_authorizer_are_rejected() -> None:
    async with running_node() as node:
        client = await node.connect()
        described = await client.ask(DescribeAclsRequest(), 3, DescribeAclsResponse)
        assert described.error_code == ErrorCode.SECURITY_DISABLED
        assert described.error_message == "No Authorizer is configured on the broker"
        asked = CreateAclsRequest(creations=[AclCreation(), AclCreation()])
        created = await client.ask(asked, 3, CreateAclsResponse)
        assert [r.error_code for r in created.results] == [ErrorCode.SECURITY_DISABLED] * 2


@pytest.mark.parametrize("users", [None, "alice:secret"])
async def test_delegation_tokens_are_not_supported(users: str | None) -> None:
    async with running_node(**({} if users is None else {"users": users})) as node:
        client = await node.connect()
        if users is not None:
            await log_in(client, "PLAIN", "alice", "secret")
        request = CreateDelegationTokenRequest(max_lifetime_ms=-1)
        answer = await client.ask(request, 3, CreateDelegationTokenResponse)
        assert (answer.error_code, answer.principal_name) == (
            (ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED, "ANONYMOUS")
            if users is None
            else (ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED, "alice")
        )


async def test_listing_transactions_before_there_is_a_coordinator() -> None:
    async with running_node() as node:
        client = await node.connect()
        asked = ListTransactionsRequest(state_filters=["Ongoing", "Huh"])
        listed = await client.ask(asked, 2, ListTransactionsResponse)
        assert (listed.error_code, listed.transaction_states) == (0, [])
        assert listed.unknown_state_filters == ["Huh"]
        named = DescribeTransactionsRequest(transactional_ids=["a", "", "a"])
        described = await client.ask(named, 0, DescribeTransactionsResponse)
        assert [(t.transactional_id, t.error_code) for t in described.transaction_states] == [
            ("a", ErrorCode.NOT_COORDINATOR),
            ("", ErrorCode.INVALID_REQUEST),
            ("a", ErrorCode.NOT_COORDINATOR),
        ]


async def test_idempotent_producers_are_described(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(turns, "ELEMENTS_PER_TURN", 1)
    async with running_node() as node:
        await node.create("t")
        client = await node.connect()
        for producer in ((7, 0, 0), (7, 0, 2), (5, 3, 0)):
            batch = records(b"a", b"b", producer=producer)
            assert (await produce(client, "t", batch)).error_code == 0
        wanted = [TopicRequest(name="t", partition_indexes=[0, 1, 0])]
        wanted.append(TopicRequest(name="nowhere", partition_indexes=[0]))
        answer = await client.ask(
            DescribeProducersRequest(topics=wanted), 0, DescribeProducersResponse
        )
        here, nowhere = answer.topics
        first, second = here.partitions
        told = [(p.producer_id, p.producer_epoch, p.last_sequence) for p in first.active_producers]
        assert told == [(5, 3, 1), (7, 0, 3)]
        assert {p.current_txn_start_offset for p in first.active_producers} == {-1}
        unknown = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        assert (second.error_code, nowhere.partitions[0].error_code) == (unknown, unknown)


async def test_resources_with_settings_are_listed() -> None:
    async with running_node() as node:
        await node.create("t")
        client = await node.connect()

        async def listed(version: int, *kinds: int) -> list[tuple[int, str]]:
            asked = ListConfigResourcesRequest(resource_types=list(kinds))
            answer = await client.ask(asked, version, ListConfigResourcesResponse)
            assert answer.error_code == 0
            return [(r.resource_type, r.resource_name) for r in answer.config_resources]

        assert await listed(0) == []  # client metrics
        assert await listed(1) == [(2, "t"), (4, "1"), (8, "1")]
        assert await listed(1, 16, 32) == []
        unknown = ListConfigResourcesRequest(resource_types=[77])
        answer = await client.ask(unknown, 1, ListConfigResourcesResponse)
        assert answer.error_code == ErrorCode.UNSUPPORTED_VERSION


async def test_unsupported_group_types_are_rejected_and_not_ignored() -> None:
    async with running_node() as node:
        client = await node.connect()
        beat = StreamsGroupHeartbeatRequest(group_id="g", member_id="m")
        answer = await client.ask(beat, 0, StreamsGroupHeartbeatResponse)
        assert answer.error_code == ErrorCode.INVALID_REQUEST
        assert "group.protocol=classic" in (answer.error_message or "")
