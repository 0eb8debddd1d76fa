"""Which part of a request reaches its handler, and which part of the response reaches the client.

The client may do everything with resources that are named ``own…``, and describe those that are
named ``seen…``. Only what it has asked for by name counts as a denial.
"""

from __future__ import annotations

import inspect
from types import SimpleNamespace
from uuid import UUID

import pytest

from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import REQUESTS, RESPONSES
from pegel.protocol.record_batch import encode_batch
from pegel.security.acl.authorizer import Authorizer
from pegel.security.acl.rules import CLUSTER_NAME, Operation, Pattern, Permission, Resource, Rule
from pegel_broker.handlers.authorization import gate
from pegel_broker.handlers.request import Request
from pegel_broker.security.authorizer import BrokerAuthorizer
from pegel_broker.security.errors import CloseConnectionError
from tests.broker.handlers.structs import build, column, each

TOPIC, GROUP = ErrorCode.TOPIC_AUTHORIZATION_FAILED, ErrorCode.GROUP_AUTHORIZATION_FAILED
IDS = {name: UUID(int=number) for number, name in enumerate(["own", "seen", "secret"], 1)}
ONLY_DESCRIBE = 1 << Operation.DESCRIBE


class Client:
    """``handled``: what the handler got of the last request. ``denials``: how many that caused."""

    def __init__(self) -> None:
        self._rules = Authorizer([], open_without_rules=False)
        for resource in Resource.TOPIC, Resource.GROUP, Resource.TRANSACTIONAL_ID:
            self.allow(Operation.ALL, resource, "own")
            self.allow(Operation.DESCRIBE, resource, "seen")
        topics = {name: SimpleNamespace(name=name) for name in IDS}
        image = SimpleNamespace(
            partition=lambda name, _: topics.get(name),
            topics_by_name=topics,
            topics_by_id={IDS[name]: topics[name] for name in IDS},
        )
        self._broker = SimpleNamespace(
            image=image, value_now={"auto.create.topics.enable": True}.get
        )

    def allow(self, operation, resource=Resource.CLUSTER, prefix=CLUSTER_NAME) -> None:
        self._rules.add(
            Rule(resource, Pattern.PREFIXED, prefix, "User:alice", "*", operation, Permission.ALLOW)
        )

    async def ask(self, api: ApiKey, version: int, response: dict | None = None, **fields):
        """``response`` is that of the handler."""

        def handler(request):
            self.handled, self.handled_version = request.message, request.version
            return build(RESPONSES[api], response or {})

        self.handled, authorizer = None, BrokerAuthorizer(self._rules, lambda: 0)
        message = build(REQUESTS[api], fields)
        request = Request(
            self._broker, message, version, "c", "127.0.0.1:1", principal="User:alice"
        )
        self._broker.authorizer = authorizer
        answer = gate.admit(request, handler)
        answer = await answer if inspect.isawaitable(answer) else answer
        self.denials = authorizer.refused.total()
        return answer


@pytest.fixture
def client() -> Client:
    return Client()


@pytest.mark.parametrize(
    ("api", "version", "asked", "field", "name"),
    [
        (ApiKey.METADATA, 0, {"topics": []}, "topics", "name"),
        (ApiKey.METADATA, 12, {"topics": None}, "topics", "name"),
        (ApiKey.LIST_GROUPS, 4, {}, "groups", "group_id"),
        (ApiKey.LIST_TRANSACTIONS, 0, {}, "transaction_states", "transactional_id"),
        (ApiKey.OFFSET_FETCH, 7, {"group_id": "seen", "topics": None}, "topics", "name"),
    ],
)
async def test_lists_leave_out_what_the_client_may_not_see(
    client, api, version, asked, field, name
):
    answer = await client.ask(api, version, {field: each(name, *IDS)}, **asked)
    assert (column(getattr(answer, field), name), client.denials) == (["own", "seen"], 0)


async def test_metadata_neither_reveals_nor_creates_a_topic_without_the_right(client):
    allowed = ["own-new", "seen"]
    topics = [*each("name", "secret", "seen-new", *allowed), {"topic_id": IDS["secret"]}]
    answer = await client.ask(ApiKey.METADATA, 12, topics=topics, allow_auto_topic_creation=True)
    assert (column(client.handled.topics, "name"), client.denials) == (allowed, 3)
    assert column(answer.topics, "name", "error_code") == [
        ("secret", TOPIC),
        (None, TOPIC),
        ("seen-new", TOPIC),
    ]


async def test_a_refused_topic_does_not_become_a_request_for_all(client):
    await client.ask(ApiKey.METADATA, 0, topics=each("name", "secret"))
    assert (client.handled.topics, client.handled_version) == ([], 1)


@pytest.mark.parametrize("api", [ApiKey.METADATA, ApiKey.DESCRIBE_CLUSTER])
async def test_operations_on_the_cluster_are_told_only_to_those_who_may_describe_it(client, api):
    for right, expected in (
        (Operation.CREATE, 0),
        (Operation.DESCRIBE, 1 << Operation.CREATE | ONLY_DESCRIBE),
    ):
        client.allow(right)
        answer = await client.ask(
            api,
            1,
            {"cluster_authorized_operations": -1},
            include_cluster_authorized_operations=True,
        )
        assert (answer.cluster_authorized_operations, client.denials) == (expected, 0)


async def test_partitions_are_described_only_for_visible_topics(client):
    api = ApiKey.DESCRIBE_TOPIC_PARTITIONS
    response = {"topics": each("name", "seen", topic_authorized_operations=-1)}
    seen, secret = (
        await client.ask(api, 0, response, topics=each("name", "secret", "seen"))
    ).topics
    assert (seen.topic_authorized_operations, secret.error_code) == (ONLY_DESCRIBE, TOPIC)
    assert column(client.handled.topics, "name") == ["seen"]
    answer = await client.ask(api, 0, topics=each("name", "secret"))
    assert (answer.topics, client.handled) == ([secret], None)
    await client.ask(api, 0, cursor=None)
    assert (column(client.handled.topics, "name"), client.denials) == (["own", "seen"], 0)
    for first in "secret", "seen":
        await client.ask(api, 0, cursor={"topic_name": first})
        assert column(client.handled.topics, "name") == ["seen"]
        assert (client.handled.cursor is None) == (first == "secret")


async def test_a_transaction_shows_only_visible_topics(client):
    response = {"transaction_states": [{"topics": each("topic", *IDS)}]}
    answer = await client.ask(ApiKey.DESCRIBE_TRANSACTIONS, 0, response, transactional_ids=["seen"])
    assert column(answer.transaction_states[0].topics, "topic") == ["own", "seen"]


async def test_the_right_to_create_a_topic_does_not_reveal_its_settings(client):
    client.allow(Operation.CREATE, Resource.TOPIC, "new")
    created = each("name", "own", "new", num_partitions=2, replication_factor=3, configs=[{}])
    answer = await client.ask(
        ApiKey.CREATE_TOPICS, 7, {"topics": created}, topics=each("name", "own", "new", "seen")
    )
    assert (column(client.handled.topics, "name"), client.denials) == (["own", "new"], 1)
    own, new, seen = answer.topics
    assert column(
        [own, new], "topic_config_error_code", "num_partitions", "replication_factor"
    ) == [(0, 2, 3), (TOPIC, -1, -1)]
    assert (len(own.configs), new.configs, seen.error_code) == (1, [], TOPIC)


@pytest.mark.parametrize(
    ("name", "error", "denials"),
    [
        ("seen", TOPIC, 1),
        ("secret", TOPIC, 1),
        ("seen-missing", ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, 0),
        ("secret-missing", TOPIC, 1),
    ],
)
async def test_a_refused_deletion_does_not_tell_whether_a_hidden_topic_exists(
    client, name, error, denials
):
    answer = await client.ask(ApiKey.DELETE_TOPICS, 5, topic_names=[name, "own"])
    assert (client.handled.topic_names, client.denials) == (["own"], denials)
    assert column(answer.responses, "name", "error_code") == [(name, error)]


async def test_a_refused_deletion_by_id_names_only_visible_topics(client):
    topics = each("topic_id", *IDS.values(), UUID(int=9), name=None)
    answer = await client.ask(ApiKey.DELETE_TOPICS, 6, topics=topics)
    assert (column(client.handled.topics, "topic_id"), client.denials) == ([IDS["own"]], 2)
    assert [(one.name or None, one.error_code) for one in answer.responses] == [
        ("seen", TOPIC),
        (None, TOPIC),
        (None, ErrorCode.UNKNOWN_TOPIC_ID),
    ]
    client.allow(Operation.DELETE)
    await client.ask(ApiKey.DELETE_TOPICS, 6, topics=topics)
    assert len(client.handled.topics) == 4


async def test_each_resource_needs_its_own_right_to_be_configured(client):
    invalid, topic, broker, group = 99, 2, 4, 32
    resources = each("resource_type", invalid, topic, broker, group, resource_name="seen")
    resources += each("resource_type", topic, group, resource_name="own")
    answer = await client.ask(ApiKey.ALTER_CONFIGS, 2, resources=resources)
    assert column(client.handled.resources, "resource_type", "resource_name") == [
        (invalid, "seen"),
        (topic, "own"),
        (group, "own"),
    ]
    assert column(answer.responses, "error_code") == [
        TOPIC,
        ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
        GROUP,
    ]


@pytest.mark.parametrize(
    ("api", "asked", "error"),
    [
        (ApiKey.CONSUMER_GROUP_HEARTBEAT, {"group_id": "secret"}, GROUP),
        (
            ApiKey.CONSUMER_GROUP_HEARTBEAT,
            {"group_id": "own", "subscribed_topic_names": [*IDS]},
            TOPIC,
        ),
        (ApiKey.SHARE_FETCH, {"group_id": "secret"}, GROUP),
    ],
)
async def test_a_member_is_told_which_resource_it_may_not_use(client, api, asked, error):
    answer = await client.ask(api, 1, **asked)
    assert (answer.error_code, client.handled) == (error, None)
    assert "secret" in answer.error_message


@pytest.mark.parametrize(
    ("api", "field"),
    [
        (ApiKey.CONSUMER_GROUP_DESCRIBE, "assignment"),
        (ApiKey.CONSUMER_GROUP_DESCRIBE, "target_assignment"),
        (ApiKey.SHARE_GROUP_DESCRIBE, "assignment"),
    ],
)
async def test_a_group_that_reads_a_hidden_topic_is_not_described(client, api, field):
    groups = [
        {
            "group_id": "seen",
            "authorized_operations": -1,
            "members": [{field: {"topic_partitions": each("topic_name", "own", topic)}}],
        }
        for topic in ("seen", "secret")
    ]
    shown, hidden = (await client.ask(api, 1, {"groups": groups}, group_ids=["seen"])).groups
    assert (shown.error_code, len(shown.members), shown.authorized_operations) == (
        0,
        1,
        ONLY_DESCRIBE,
    )
    assert (hidden.group_id, hidden.error_code, hidden.members) == ("seen", TOPIC, [])


async def test_offsets_are_deleted_only_in_readable_topics(client):
    topics = each("name", "own", "seen", partitions=[{}])
    answer = await client.ask(ApiKey.OFFSET_DELETE, 0, group_id="own", topics=topics)
    assert column(client.handled.topics, "name") == ["own"]
    assert [(one.name, one.partitions[0].error_code) for one in answer.topics] == [("seen", TOPIC)]


@pytest.mark.parametrize(
    ("key_type", "error"), [(0, GROUP), (1, ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)]
)
async def test_only_coordinators_of_visible_keys_are_found(client, key_type, error):
    api = ApiKey.FIND_COORDINATOR
    assert not (await client.ask(api, 3, key_type=key_type, key="seen")).error_code
    old = await client.ask(api, 3, key_type=key_type, key="secret")
    (new,) = (await client.ask(api, 4, key_type=key_type, coordinator_keys=[*IDS])).coordinators
    assert (client.handled.coordinator_keys, new.key) == (["own", "seen"], "secret")
    assert column([old, new], "error_code", "node_id", "port") == [(error, -1, -1)] * 2


async def test_offsets_are_fetched_only_for_visible_groups_and_topics(client):
    assert (await client.ask(ApiKey.OFFSET_FETCH, 7, group_id="secret")).error_code == GROUP
    groups = each("group_id", "seen", "secret", topics=each("name", *IDS, partition_indexes=[4]))
    seen, secret = (
        await client.ask(
            ApiKey.OFFSET_FETCH, 8, {"groups": each("group_id", "seen")}, groups=groups
        )
    ).groups
    assert [column(group.topics, "name") for group in client.handled.groups] == [["own", "seen"]]
    assert (secret.error_code, secret.topics, column(seen.topics, "name")) == (
        GROUP,
        [],
        ["secret"],
    )
    assert column(
        seen.topics[0].partitions, "partition_index", "committed_offset", "error_code"
    ) == [(4, -1, TOPIC)]


async def test_a_share_group_shows_only_its_offsets_in_visible_topics(client):
    topics = each("topic_name", "seen", "secret", partitions=[{"start_offset": 5, "lag": 6}])
    groups = [
        {"group_id": "own", "topics": None},
        *each("group_id", "seen", "secret", topics=each("topic_name", "seen", "secret")),
    ]
    response = {"groups": each("group_id", "own", "seen", topics=topics)}
    own, seen, secret = (
        await client.ask(ApiKey.DESCRIBE_SHARE_GROUP_OFFSETS, 1, response, groups=groups)
    ).groups
    assert column(own.topics, "topic_name") == ["seen"]
    partitions = [topic.partitions[0] for topic in seen.topics]
    assert column(partitions, "start_offset", "lag", "error_code") == [(5, 6, 0), (-1, -1, TOPIC)]
    assert (secret.error_code, secret.topics, client.denials) == (GROUP, [], 2)


async def test_only_brokers_see_the_epochs_of_all_topics(client):
    for handled in ["own", "seen"], [*IDS]:
        await client.ask(ApiKey.OFFSET_FOR_LEADER_EPOCH, 4, topics=each("topic", *IDS))
        assert (column(client.handled.topics, "topic"), client.denials) == (
            handled,
            3 - len(handled),
        )
        client.allow(Operation.CLUSTER_ACTION)


@pytest.mark.parametrize(
    ("api", "field", "error"),
    [
        (ApiKey.JOIN_GROUP, "group_id", GROUP),
        (
            ApiKey.INIT_PRODUCER_ID,
            "transactional_id",
            ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
        ),
    ],
)
async def test_the_right_to_describe_does_not_let_a_client_take_part(client, api, field, error):
    assert (await client.ask(api, 3, **{field: "own"})).error_code == 0
    assert (await client.ask(api, 3, **{field: "seen"})).error_code == error
    assert client.handled is None


async def test_a_transaction_gets_all_partitions_or_none(client):
    async def errors(name: str, *topics: str) -> list[int]:
        answer = await client.ask(
            ApiKey.ADD_PARTITIONS_TO_TXN,
            3,
            v3_and_below_transactional_id=name,
            v3_and_below_topics=each("name", *topics, partitions=[0]),
        )
        return [
            topic.results_by_partition[0].partition_error_code
            for topic in answer.results_by_topic_v3_and_below
        ]

    assert await errors("own", "own") == []
    assert await errors("seen", "own") == [ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED]
    assert await errors("own", "own", "seen") == [ErrorCode.OPERATION_NOT_ATTEMPTED, TOPIC]
    assert client.handled is None


async def test_asking_twice_for_a_share_group_reveals_no_hidden_topic(client):
    groups = [{"group_id": "own", "topics": topics} for topics in (None, [])]
    response = {"groups": [{"group_id": "own", "topics": each("topic_name", *IDS)}, groups[1]]}
    answer = await client.ask(ApiKey.DESCRIBE_SHARE_GROUP_OFFSETS, 1, response, groups=groups)
    assert column(answer.groups[0].topics, "topic_name") == ["own", "seen"]


async def test_refused_share_offsets_do_not_tell_whether_a_topic_exists(client):
    partitions = [{"partition_index": 2, "start_offset": 5, "leader_epoch": 3, "lag": 4}]
    topics = [{"topic_name": n, "topic_id": IDS[n], "partitions": partitions} for n in IDS]
    groups = [{"group_id": "own", "topics": each("topic_name", *IDS)}]
    response = {"groups": [{"group_id": "own", "topics": topics}]}
    answer = await client.ask(ApiKey.DESCRIBE_SHARE_GROUP_OFFSETS, 1, response, groups=groups)
    _, seen, secret = answer.groups[0].topics
    assert (seen.topic_id, secret.topic_id) == (IDS["seen"], UUID(int=0))
    assert column(seen.partitions + secret.partitions, *partitions[0], "error_code") == [
        (2, 5, 3, 4, 0),
        (2, -1, 0, -1, TOPIC),
    ]


async def test_the_allowed_part_of_a_dry_run_is_still_a_dry_run(client):
    response = {"results": each("name", "own")}
    answer = await client.ask(
        ApiKey.CREATE_PARTITIONS, 3, response, topics=each("name", *IDS), validate_only=True
    )
    assert (column(client.handled.topics, "name"), client.handled.validate_only) == (["own"], True)
    assert column(answer.results, "name", "error_code") == [
        ("own", 0),
        ("seen", TOPIC),
        ("secret", TOPIC),
    ]


async def test_a_group_of_others_is_not_deleted_however_often_it_is_named(client):
    await client.ask(ApiKey.DELETE_GROUPS, 2, groups_names=["seen", "own", "seen", ""])
    assert (client.handled.groups_names, client.denials) == (["own"], 3)
    answer = await client.ask(ApiKey.DELETE_GROUPS, 2, groups_names=["seen"])
    assert (column(answer.results, "error_code"), client.handled) == ([GROUP], None)


async def test_the_right_to_delete_all_topics_does_not_cover_deleting_records(client):
    client.allow(Operation.DELETE)
    await client.ask(ApiKey.DELETE_RECORDS, 2, topics=each("name", *IDS))
    assert column(client.handled.topics, "name") == ["own"]


@pytest.mark.parametrize(("transaction", "topic"), [(None, "seen"), ("seen", "own")])
async def test_a_refused_write_closes_the_connection_only_if_it_gets_no_response(
    client, transaction, topic
):
    records = encode_batch([b"x"], timestamps=1, producer_id=1, transactional=bool(transaction))
    data = each("name", topic, partition_data=[{"records": records}])
    write = {"transactional_id": transaction, "topic_data": data}
    answer = await client.ask(ApiKey.PRODUCE, 9, acks=1, **write)
    assert (column(answer.responses, "name"), client.handled) == ([topic], None)
    with pytest.raises(CloseConnectionError):
        await client.ask(ApiKey.PRODUCE, 9, acks=0, **write)
    assert client.handled is None


@pytest.mark.parametrize("right", [Operation.ALTER, Operation.CLUSTER_ACTION])
async def test_either_of_two_alternative_rights_is_enough(client, right):
    await client.ask(ApiKey.WRITE_TXN_MARKERS, 1)
    assert (client.handled, client.denials) == (None, 1)
    client.allow(right)
    await client.ask(ApiKey.WRITE_TXN_MARKERS, 1)
    assert (client.handled is not None, client.denials) == (True, 0)


@pytest.mark.parametrize(
    ("transaction", "group", "error"),
    [
        ("own", "own", 0),
        ("own", "seen", GROUP),
        ("seen", "own", ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED),
    ],
)
async def test_one_of_two_required_rights_is_not_enough(client, transaction, group, error):
    answer = await client.ask(
        ApiKey.ADD_OFFSETS_TO_TXN, 3, transactional_id=transaction, group_id=group
    )
    assert (answer.error_code, client.handled is None) == (error, bool(error))
