"""No name of one test reaches the cluster, or another test, as it is."""

from __future__ import annotations

import importlib
import random
import re

import pytest

from dev.support.messages import NEWER_THAN_KIO, all_messages, make, versions_of
from pegel.consumer.members.group_protocol import (
    MemberSubscription,
    decode_assignment,
    decode_subscription,
    encode_assignment,
    encode_subscription,
)
from pegel.protocol.api_keys import APIS, FIRST_OWN_KEY, ApiKey
from pegel.protocol.messages import REQUESTS, RESPONSES
from pegel.protocol.messages.api_versions import (
    ApiVersion,
    ApiVersionsResponse,
    FinalizedFeatureKey,
)
from pegel.protocol.messages.consumer_group_heartbeat import ConsumerGroupHeartbeatRequest
from pegel.protocol.messages.create_topics import CreatableTopicResult, CreateTopicsResponse
from pegel.protocol.messages.find_coordinator import Coordinator, FindCoordinatorResponse
from pegel.protocol.messages.incremental_alter_configs import (
    AlterConfigsResource,
    IncrementalAlterConfigsRequest,
)
from pegel.protocol.messages.list_groups import ListedGroup, ListGroupsResponse
from pegel.protocol.messages.metadata import (
    MetadataResponse,
    MetadataResponseBroker,
    MetadataResponseTopic,
)
from pegel.protocol.schema import Message, Struct
from pegel.testing.suite.messages.names import Names, RefusedError, rename_topics, why_not
from pegel.types import TopicPartition

NAMES = Names("mine-")


def same(host: str, port: int) -> tuple[str, int]:
    return host, port


@pytest.mark.ci
@pytest.mark.parametrize("cls", all_messages(), ids=lambda cls: cls.__name__)
def test_the_schema_knows_every_name_that_kafkas_has(cls: type[Message]) -> None:
    """``kio`` gives types to fields by the entity types of Kafka's own schemas."""
    if cls.api_key >= FIRST_OWN_KEY:
        return
    kinds = {"TopicName": "topic", "GroupId": "group", "TransactionalId": "transaction"}
    kind = "request" if cls.is_request else "response"
    known = [version for version in versions_of(cls) if version != NEWER_THAN_KIO.get(cls.api_key)]
    for version in known[-1:]:
        module = f"kio.schema.{APIS[cls.api_key].module}.v{version}.{kind}"
        theirs = vars(importlib.import_module(module))
        for struct in structs(cls):
            fields = {field.name: field for field in struct.fields}
            for name, theirs_type in getattr(
                theirs.get(struct.__name__), "__annotations__", {}
            ).items():
                found = re.search(r"\b(TopicName|GroupId|TransactionalId)\b", str(theirs_type))
                if found and fields[name].in_version(version):
                    assert fields[name].names == kinds[found[1]], f"{struct.__name__}.{name}"


def structs(cls: type[Struct]) -> list[type[Struct]]:
    inner = [field.element for field in cls.fields if field.element is not None]
    return [cls, *(found for one in inner for found in structs(one))]


# Their responses have other fields with keys; test_state_names.py tests them.
STATE = {ApiKey.STATE_TRANSACTION, ApiKey.WATCH_STATE}


@pytest.mark.parametrize("key", [key for key in APIS if not why_not(key) and key not in STATE])
def test_what_goes_in_comes_out_the_same(key: int) -> None:
    rng = random.Random(key)
    for version in versions_of(REQUESTS[key]):
        request = make(REQUESTS[key], version, rng)
        before = repr(request)
        try:
            NAMES.inward(request)
        except RefusedError:
            continue
        NAMES.outward(request, same)
        assert repr(request) == before


@pytest.mark.parametrize("key", [key for key in APIS if why_not(key)])
def test_what_cannot_be_kept_apart_is_refused_with_a_sentence(key: int) -> None:
    with pytest.raises(RefusedError, match=r"refused in a test: .+"):
        NAMES.inward(REQUESTS[key]())


def test_a_test_sees_no_topics_and_groups_of_others() -> None:
    topics = [MetadataResponseTopic(name=name) for name in ("mine-orders", "yours-orders", "all")]
    metadata = MetadataResponse(topics=topics)
    NAMES.outward(metadata, same)
    assert [topic.name for topic in metadata.topics] == ["orders"]

    groups = ListGroupsResponse(groups=[ListedGroup(group_id=g) for g in ("yours-a", "mine-a")])
    NAMES.outward(groups, same)
    assert [group.group_id for group in groups.groups] == ["a"]


def test_every_way_to_a_broker_leads_through_its_listener() -> None:
    def listener(host: str, port: int) -> tuple[str, int]:
        return "listener", port + 1

    metadata = MetadataResponse(brokers=[MetadataResponseBroker(node_id=1, host="b", port=1)])
    coordinators = FindCoordinatorResponse(
        host="", port=-1, coordinators=[Coordinator(key="mine-g", host="b", port=1)]
    )
    for message in (metadata, coordinators):
        NAMES.outward(message, listener)
    assert (metadata.brokers[0].host, metadata.brokers[0].port) == ("listener", 2)
    assert (coordinators.coordinators[0].host, coordinators.coordinators[0].port) == ("listener", 2)
    assert (coordinators.host, coordinators.port) == ("", -1)


def test_errors_speak_of_the_tests_own_names() -> None:
    failed = CreatableTopicResult(name="mine-a", error_message="Topic 'mine-a' is there.")
    response = CreateTopicsResponse(topics=[failed])
    NAMES.outward(response, same)
    assert response.topics[0].error_message == "Topic 'a' is there."


def test_only_what_can_be_translated_is_offered() -> None:
    def offered(key: int, highest: int) -> list[tuple[int, int]]:
        keys = [ApiVersion(api_key=key, min_version=0, max_version=highest)]
        message = ApiVersionsResponse(api_keys=keys)
        NAMES.outward(message, same)
        return [(one.min_version, one.max_version) for one in message.api_keys]

    assert offered(0, 99) == [(0, APIS[0].max_version)]
    assert offered(38, 1) == []  # delegation tokens
    assert offered(999, 1) == []


@pytest.mark.parametrize(
    ("kind", "refused"), [(2, False), (32, False), (4, True), (8, True), (16, True)]
)
def test_a_test_may_set_up_its_topics_and_groups_but_no_broker(kind: int, refused: bool) -> None:
    resource = AlterConfigsResource(resource_type=kind, resource_name="1")
    request = IncrementalAlterConfigsRequest(resources=[resource])
    if refused:
        with pytest.raises(RefusedError):
            NAMES.inward(request)
    else:
        NAMES.inward(request)
        assert resource.resource_name == "mine-1"


def test_clients_choose_the_classic_group_protocol() -> None:
    levels = {"group.version": 1, "transaction.version": 2}
    features = [FinalizedFeatureKey(name=n, max_version_level=v) for n, v in levels.items()]
    message = ApiVersionsResponse(finalized_features=features)
    NAMES.outward(message, lambda host, port: (host, port))
    assert [feature.name for feature in message.finalized_features] == ["transaction.version"]


def test_a_pattern_finds_the_tests_own_topics() -> None:
    def asked(pattern: str) -> str:
        request = ConsumerGroupHeartbeatRequest(group_id="g", subscribed_topic_regex=pattern)
        NAMES.inward(request)
        return request.subscribed_topic_regex or ""

    for pattern in ("^orders.*", "orders.*|bills", "[^b].*"):
        own = re.compile(asked(pattern))
        assert own.fullmatch("mine-orders-eu")
        assert not own.fullmatch("orders-eu")
        assert not own.fullmatch("yours-orders-eu")
    with pytest.raises(RefusedError):
        asked("^orders|^bills")


def test_members_tell_each_other_names_that_the_broker_knows() -> None:
    """A coordinator of groups with members of both protocols reads what they say."""
    owned = (TopicPartition("bills", 1), TopicPartition("orders", 0))
    subscription = MemberSubscription(("bills", "orders"), owned, 7, b"mine", "rack")
    renamed = rename_topics(encode_subscription(subscription), "subscription", "x-".__add__)
    found = decode_subscription(renamed)
    assert found.topics == ("x-bills", "x-orders")
    assert found.owned == (TopicPartition("x-bills", 1), TopicPartition("x-orders", 0))
    assert (found.generation, found.user_data, found.rack) == (7, b"mine", "rack")

    renamed = rename_topics(encode_assignment(owned), "assignment", "x-".__add__)
    assert decode_assignment(renamed) == found.owned


@pytest.mark.parametrize("kind", ["subscription", "assignment"])
def test_bytes_of_other_kinds_of_groups_are_handed_on(kind: str) -> None:
    rng = random.Random(1)
    for size in range(60):
        data = rng.randbytes(size)
        assert rename_topics(data, kind, str) == data
    for data in (b"", b"\0\1", b"\0\0\xff\xff\xff\xff", b"\0\0\0\0\0\1\0\5ab"):
        assert rename_topics(data, kind, "x-".__add__) == data


def test_responses_of_every_api_can_be_translated() -> None:
    rng = random.Random(2)
    for key in APIS:
        if not why_not(key):
            for version in versions_of(RESPONSES[key]):
                NAMES.outward(make(RESPONSES[key], version, rng), same)
