"""Every API, requested by an anonymous client, a user without ACLs, a user with exactly the
required one, and a super user. Errors and required operations are those of Apache Kafka 4.4."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from pathlib import Path
from types import SimpleNamespace
from typing import Any, NamedTuple

import pytest

from dev.support.node import NodeUnderTest, RawClient, fetch_request, records, running_node
from pegel.protocol import messages as m
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import RESPONSES
from pegel.protocol.messages.create_acls import AclCreation, CreateAclsRequest, CreateAclsResponse
from pegel.protocol.messages.delete_acls import DeleteAclsFilter
from pegel.protocol.messages.produce import PartitionProduceData, TopicProduceData
from pegel.protocol.record_batch.encode import encode_batch
from pegel.protocol.schema import Message, Struct
from pegel.security.acl.rules import CLUSTER_NAME, Operation, Pattern, Permission, Resource, Right
from pegel_broker.handlers.authorization.document import document
from pegel_broker.handlers.authorization.needs import (
    ALTERNATIVELY,
    NEEDS,
    NOT_OFFERED,
    NoRightNeeded,
)
from pegel_broker.handlers.authorization.special import SPECIAL
from pegel_broker.handlers.registry import advertised
from tests.broker.handlers.rights import RIGHTS, allow, connected, errors_in

O, R, E = Operation, Resource, ErrorCode  # noqa: E741
TOPIC, GROUP, CLUSTER, TRANSACTION = (
    E.TOPIC_AUTHORIZATION_FAILED,
    E.GROUP_AUTHORIZATION_FAILED,
    E.CLUSTER_AUTHORIZATION_FAILED,
    E.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
)
REFUSALS = {TOPIC, GROUP, CLUSTER, TRANSACTION}


def on(operation: Operation, resource: Resource = R.CLUSTER, name: str = CLUSTER_NAME) -> Right:
    return Right(operation, resource, name)


class Row(NamedTuple):
    """``refusal``: the error for a user without ACLs; None: a list is empty, which ``seen``
    names."""

    fields: Mapping[str, object]
    rights: Sequence[Right]
    refusal: ErrorCode | None
    seen: str = ""


def part(api: str, struct: str, **fields: object) -> Struct:
    """A struct of the messages of an API."""
    module = __import__(f"pegel.protocol.messages.{api}", fromlist=[struct])
    made: Struct = getattr(module, struct)(**fields)
    return made


def share_state(api: str, topic: str) -> list[Struct]:
    return [part(api, topic, partitions=[part(api, "PartitionData")])]


def cluster(operation: Operation, /, **fields: object) -> Row:
    return Row(fields, [on(operation)], CLUSTER)


_RULE = AclCreation(
    resource_type=R.GROUP,
    resource_name="x",
    principal="User:x",
    host="*",
    operation=O.READ,
    permission_type=Permission.ALLOW,
)
_NO_RULE = DeleteAclsFilter(
    resource_type_filter=R.GROUP,
    resource_name_filter="y",
    principal_filter="User:y",
    host_filter="*",
    operation=O.READ,
    permission_type=Permission.ALLOW,
)
_ORDERS = [on(O.READ, R.TOPIC, "orders")]
_GROUP = [on(O.READ, R.GROUP, "g")]
_IN_TRANSACTION = [on(O.WRITE, R.TRANSACTIONAL_ID, "t")]
ROWS: Mapping[ApiKey, Row] = {
    ApiKey.PRODUCE: Row(
        {
            "acks": 1, "timeout_ms": 5000,
            "topic_data": [
                TopicProduceData(name="orders", partition_data=[
                    PartitionProduceData(index=0, records=memoryview(records(b"x")))
                ])
            ],
        },
        [on(O.WRITE, R.TOPIC, "orders")], TOPIC,
    ),
    ApiKey.FETCH: Row(
        {f.name: getattr(fetch_request("orders", 0), f.name)
         for f in type(fetch_request("orders", 0)).fields},
        _ORDERS, TOPIC,
    ),
    ApiKey.LIST_OFFSETS: Row(
        {"replica_id": -1, "topics": [part("list_offsets", "ListOffsetsTopic", name="orders",
            partitions=[part("list_offsets", "ListOffsetsPartition", timestamp=-1)])]},
        [on(O.DESCRIBE, R.TOPIC, "orders")], TOPIC,
    ),
    ApiKey.METADATA: Row({"topics": None}, [on(O.DESCRIBE, R.TOPIC, "orders")], None, "topics"),
    ApiKey.OFFSET_COMMIT: Row(
        {"group_id": "g", "topics": [part("offset_commit", "OffsetCommitRequestTopic",
            name="orders", partitions=[part("offset_commit", "OffsetCommitRequestPartition")])]},
        [*_GROUP, *_ORDERS], GROUP,
    ),
    ApiKey.OFFSET_FETCH: Row(
        {"groups": [part("offset_fetch", "OffsetFetchRequestGroup", group_id="g", topics=[
            part("offset_fetch", "OffsetFetchRequestTopics", name="orders", partition_indexes=[0])
        ])]},
        [on(O.DESCRIBE, R.GROUP, "g"), on(O.DESCRIBE, R.TOPIC, "orders")], GROUP,
    ),
    ApiKey.FIND_COORDINATOR: Row(
        {"coordinator_keys": ["g"]}, [on(O.DESCRIBE, R.GROUP, "g")], GROUP
    ),
    ApiKey.JOIN_GROUP: Row({"group_id": "g"}, _GROUP, GROUP),
    ApiKey.HEARTBEAT: Row({"group_id": "g"}, _GROUP, GROUP),
    ApiKey.LEAVE_GROUP: Row({"group_id": "g"}, _GROUP, GROUP),
    ApiKey.SYNC_GROUP: Row(
        {"group_id": "g", "protocol_type": "consumer", "protocol_name": "range"}, _GROUP, GROUP
    ),
    ApiKey.DESCRIBE_GROUPS: Row({"groups": ["g"]}, [on(O.DESCRIBE, R.GROUP, "g")], GROUP),
    ApiKey.LIST_GROUPS: Row({}, [on(O.DESCRIBE, R.GROUP, "g")], None, "groups"),
    ApiKey.CREATE_TOPICS: Row(
        {"validate_only": True, "topics": [part("create_topics", "CreatableTopic", name="new",
            num_partitions=1, replication_factor=1)]},
        [on(O.CREATE, R.TOPIC, "new")], TOPIC,
    ),
    ApiKey.DELETE_TOPICS: Row(
        {"timeout_ms": 5000, "topics": [part("delete_topics", "DeleteTopicState", name="spare")]},
        [on(O.DELETE, R.TOPIC, "spare")], TOPIC,
    ),
    ApiKey.DELETE_RECORDS: Row(
        {"timeout_ms": 5000, "topics": [part("delete_records", "DeleteRecordsTopic", name="orders",
            partitions=[part("delete_records", "DeleteRecordsPartition", offset=0)])]},
        [on(O.DELETE, R.TOPIC, "orders")], TOPIC,
    ),
    ApiKey.INIT_PRODUCER_ID: Row(
        {"transactional_id": None, "producer_id": -1, "producer_epoch": -1},
        [on(O.IDEMPOTENT_WRITE)], CLUSTER,
    ),
    ApiKey.OFFSET_FOR_LEADER_EPOCH: Row(
        {"topics": [part("offset_for_leader_epoch", "OffsetForLeaderTopic", topic="orders",
            partitions=[part("offset_for_leader_epoch", "OffsetForLeaderPartition")])]},
        [on(O.DESCRIBE, R.TOPIC, "orders")], TOPIC,
    ),
    ApiKey.ADD_PARTITIONS_TO_TXN: cluster(
        O.CLUSTER_ACTION,
        transactions=[part("add_partitions_to_txn", "AddPartitionsToTxnTransaction",
            transactional_id="t", verify_only=True, topics=[
                part("add_partitions_to_txn", "AddPartitionsToTxnTopic", name="orders",
                     partitions=[0])
            ])],
    ),
    ApiKey.ADD_OFFSETS_TO_TXN: Row(
        {"transactional_id": "t", "group_id": "g"}, [*_IN_TRANSACTION, *_GROUP], TRANSACTION
    ),
    ApiKey.END_TXN: Row({"transactional_id": "t"}, _IN_TRANSACTION, TRANSACTION),
    ApiKey.WRITE_TXN_MARKERS: cluster(
        O.ALTER, markers=[part("write_txn_markers", "WritableTxnMarker", topics=[
            part("write_txn_markers", "WritableTxnMarkerTopic", name="orders",
                 partition_indexes=[0])
        ])],
    ),
    ApiKey.TXN_OFFSET_COMMIT: Row(
        {"transactional_id": "t", "group_id": "g", "topics": [
            part("txn_offset_commit", "TxnOffsetCommitRequestTopic", name="orders",
                 partitions=[part("txn_offset_commit", "TxnOffsetCommitRequestPartition")])
        ]},
        [*_IN_TRANSACTION, *_GROUP, *_ORDERS], TRANSACTION,
    ),
    ApiKey.DESCRIBE_ACLS: cluster(
        O.DESCRIBE, resource_type_filter=1, pattern_type_filter=1, operation=1, permission_type=1,
        resource_name_filter=None, principal_filter=None, host_filter=None,
    ),
    ApiKey.CREATE_ACLS: cluster(O.ALTER, creations=[_RULE]),
    ApiKey.DELETE_ACLS: cluster(O.ALTER, filters=[_NO_RULE]),
    ApiKey.DESCRIBE_CONFIGS: Row(
        {"resources": [part("describe_configs", "DescribeConfigsResource", resource_type=2,
            resource_name="orders", configuration_keys=[])]},
        [on(O.DESCRIBE_CONFIGS, R.TOPIC, "orders")], TOPIC,
    ),
    ApiKey.ALTER_CONFIGS: Row(
        {"validate_only": True, "resources": [
            part("alter_configs", "AlterConfigsResource", resource_type=2, resource_name="orders")
        ]},
        [on(O.ALTER_CONFIGS, R.TOPIC, "orders")], TOPIC,
    ),
    ApiKey.INCREMENTAL_ALTER_CONFIGS: Row(
        {"validate_only": True, "resources": [
            part("incremental_alter_configs", "AlterConfigsResource", resource_type=4,
                 resource_name="1")
        ]},
        [on(O.ALTER_CONFIGS)], CLUSTER,
    ),
    ApiKey.ALTER_REPLICA_LOG_DIRS: cluster(
        O.ALTER, dirs=[part("alter_replica_log_dirs", "AlterReplicaLogDir", path="/x", topics=[
            part("alter_replica_log_dirs", "AlterReplicaLogDirTopic", name="orders", partitions=[0])
        ])],
    ),
    ApiKey.DESCRIBE_LOG_DIRS: cluster(O.DESCRIBE, topics=None),
    ApiKey.CREATE_PARTITIONS: Row(
        {"validate_only": True, "timeout_ms": 5000, "topics": [
            part("create_partitions", "CreatePartitionsTopic", name="orders", count=9,
                 assignments=None)
        ]},
        [on(O.ALTER, R.TOPIC, "orders")], TOPIC,
    ),
    ApiKey.DELETE_GROUPS: Row({"groups_names": ["g"]}, [on(O.DELETE, R.GROUP, "g")], GROUP),
    ApiKey.ELECT_LEADERS: cluster(O.ALTER, topic_partitions=None, timeout_ms=5000),
    ApiKey.ALTER_PARTITION_REASSIGNMENTS: cluster(O.ALTER),
    ApiKey.LIST_PARTITION_REASSIGNMENTS: cluster(O.DESCRIBE),
    ApiKey.OFFSET_DELETE: Row(
        {"group_id": "g", "topics": [part("offset_delete", "OffsetDeleteRequestTopic",
            name="orders", partitions=[part("offset_delete", "OffsetDeleteRequestPartition")])]},
        [on(O.DELETE, R.GROUP, "g"), *_ORDERS], GROUP,
    ),
    ApiKey.SHARE_GROUP_HEARTBEAT: Row(
        {"group_id": "s", "member_id": "m", "member_epoch": 0,
         "subscribed_topic_names": ["orders"]},
        [on(O.READ, R.GROUP, "s"), on(O.DESCRIBE, R.TOPIC, "orders")], GROUP,
    ),
    ApiKey.SHARE_GROUP_DESCRIBE: Row(
        {"group_ids": ["s"]},
        [on(O.DESCRIBE, R.GROUP, "s"), on(O.DESCRIBE, R.TOPIC, "orders")], GROUP,
    ),
    ApiKey.SHARE_FETCH: Row({"group_id": "s", "member_id": "m"}, [on(O.READ, R.GROUP, "s")], GROUP),
    ApiKey.SHARE_ACKNOWLEDGE: Row(
        {"group_id": "s", "member_id": "m"}, [on(O.READ, R.GROUP, "s")], GROUP
    ),
    ApiKey.DESCRIBE_SHARE_GROUP_OFFSETS: Row(
        {"groups": [part("describe_share_group_offsets", "DescribeShareGroupOffsetsRequestGroup",
            group_id="s", topics=[part("describe_share_group_offsets",
                "DescribeShareGroupOffsetsRequestTopic", topic_name="orders", partitions=[0])])]},
        [on(O.DESCRIBE, R.GROUP, "s"), on(O.DESCRIBE, R.TOPIC, "orders")], GROUP,
    ),
    ApiKey.ALTER_SHARE_GROUP_OFFSETS: Row(
        {"group_id": "s", "topics": [part("alter_share_group_offsets",
            "AlterShareGroupOffsetsRequestTopic", topic_name="orders", partitions=[
                part("alter_share_group_offsets", "AlterShareGroupOffsetsRequestPartition")])]},
        [on(O.READ, R.GROUP, "s"), *_ORDERS], GROUP,
    ),
    ApiKey.DELETE_SHARE_GROUP_OFFSETS: Row(
        {"group_id": "s", "topics": [part("delete_share_group_offsets",
            "DeleteShareGroupOffsetsRequestTopic", topic_name="orders")]},
        [on(O.DELETE, R.GROUP, "s"), *_ORDERS], GROUP,
    ),
    ApiKey.INITIALIZE_SHARE_GROUP_STATE: cluster(
        O.CLUSTER_ACTION, group_id="s",
        topics=share_state("initialize_share_group_state", "InitializeStateData"),
    ),
    ApiKey.READ_SHARE_GROUP_STATE: cluster(
        O.CLUSTER_ACTION, group_id="s",
        topics=share_state("read_share_group_state", "ReadStateData"),
    ),
    ApiKey.WRITE_SHARE_GROUP_STATE: cluster(
        O.CLUSTER_ACTION, group_id="s",
        topics=share_state("write_share_group_state", "WriteStateData"),
    ),
    ApiKey.DELETE_SHARE_GROUP_STATE: cluster(
        O.CLUSTER_ACTION, group_id="s",
        topics=share_state("delete_share_group_state", "DeleteStateData"),
    ),
    ApiKey.READ_SHARE_GROUP_STATE_SUMMARY: cluster(
        O.CLUSTER_ACTION, group_id="s",
        topics=share_state("read_share_group_state", "ReadStateData"),
    ),
    ApiKey.DESCRIBE_CLIENT_QUOTAS: cluster(O.DESCRIBE_CONFIGS),
    ApiKey.ALTER_CLIENT_QUOTAS: cluster(
        O.ALTER_CONFIGS, validate_only=True, entries=[part("alter_client_quotas", "EntryData",
            entity=[part("alter_client_quotas", "EntityData", entity_type="user",
                         entity_name="u")])],
    ),
    ApiKey.DESCRIBE_USER_SCRAM_CREDENTIALS: cluster(
        O.DESCRIBE, users=[part("describe_user_scram_credentials", "UserName", name="x")]
    ),
    ApiKey.ALTER_USER_SCRAM_CREDENTIALS: cluster(
        O.ALTER,
        deletions=[part("alter_user_scram_credentials", "ScramCredentialDeletion", name="x")],
    ),
    ApiKey.DESCRIBE_QUORUM: cluster(O.DESCRIBE),
    ApiKey.UPDATE_FEATURES: cluster(O.ALTER, validate_only=True),
    ApiKey.DESCRIBE_CLUSTER: Row(
        {"include_cluster_authorized_operations": True, "endpoint_type": 1}, [on(O.DESCRIBE)],
        None, "cluster_authorized_operations",
    ),
    ApiKey.DESCRIBE_PRODUCERS: Row(
        {"topics": [part("describe_producers", "TopicRequest", name="orders",
                         partition_indexes=[0])]},
        _ORDERS, TOPIC,
    ),
    ApiKey.UNREGISTER_CONTROLLER: cluster(O.ALTER, controller_id=99),
    ApiKey.UNREGISTER_BROKER: cluster(O.ALTER, broker_id=99),
    ApiKey.DESCRIBE_TRANSACTIONS: Row(
        {"transactional_ids": ["t"]}, [on(O.DESCRIBE, R.TRANSACTIONAL_ID, "t")], TRANSACTION
    ),
    ApiKey.LIST_TRANSACTIONS: Row(
        {}, [on(O.DESCRIBE, R.TRANSACTIONAL_ID, "t")], None, "transaction_states"
    ),
    ApiKey.CONSUMER_GROUP_HEARTBEAT: Row(
        {"group_id": "k", "member_id": "m", "subscribed_topic_names": ["orders"]},
        [on(O.READ, R.GROUP, "k"), on(O.DESCRIBE, R.TOPIC, "orders")], GROUP,
    ),
    ApiKey.CONSUMER_GROUP_DESCRIBE: Row(
        {"group_ids": ["g"]}, [on(O.DESCRIBE, R.GROUP, "g")], GROUP
    ),
    ApiKey.LIST_CONFIG_RESOURCES: cluster(O.DESCRIBE_CONFIGS),
    ApiKey.DESCRIBE_TOPIC_PARTITIONS: Row({}, [on(O.DESCRIBE, R.TOPIC, "orders")], None, "topics"),
    ApiKey.ADD_RAFT_VOTER: cluster(O.ALTER, voter_id=99),
    ApiKey.REMOVE_RAFT_VOTER: cluster(O.ALTER, voter_id=99),
    ApiKey.DESCRIBE_SHARE_PARTITIONS: Row(
        {"group_id": "s", "topics": ["orders"]},
        [on(O.DESCRIBE, R.GROUP, "s"), on(O.DESCRIBE, R.TOPIC, "orders")], GROUP,
    ),
    ApiKey.DESCRIBE_GROUP_ACTIVITY: Row(
        {"group_id": "g", "topics": ["orders"]},
        [on(O.DESCRIBE, R.GROUP, "g"), on(O.DESCRIBE, R.TOPIC, "orders")], GROUP,
    ),
    ApiKey.STATE_TRANSACTION: Row(
        {"success": [part("state_transaction", "StateOperation", kind=1, key="t", value=b"v")]},
        [on(O.WRITE, R.TRANSACTIONAL_ID, "t")], TRANSACTION,
    ),
    ApiKey.STATE_SESSION: Row(
        {"ttl_ms": 10_000}, [on(O.WRITE, R.TRANSACTIONAL_ID, "t")], TRANSACTION
    ),
    ApiKey.WATCH_STATE: Row(
        {"ranges": [part("watch_state", "StateRange", key="t")]},
        [on(O.DESCRIBE, R.TRANSACTIONAL_ID, "t")], TRANSACTION,
    ),
    ApiKey.DESCRIBE_EVENTS: cluster(O.DESCRIBE),
    ApiKey.DESCRIBE_LEVELS: cluster(O.DESCRIBE),
    ApiKey.DESCRIBE_THROTTLED: cluster(O.DESCRIBE_CONFIGS),
    ApiKey.DESCRIBE_NODES: cluster(O.DESCRIBE),
    ApiKey.PAUSE_COMMITS: cluster(O.ALTER),
    ApiKey.RESTORE_RECORDS: cluster(O.ALTER, topic="orders", records=None),
    ApiKey.CHECK_REPLICA: cluster(O.ALTER, topic="orders"),
    ApiKey.DESCRIBE_CREDENTIALS: cluster(O.ALTER),
    ApiKey.RESTORE_CREDENTIALS: cluster(O.ALTER),
}  # fmt: skip


async def ask(client: RawClient, api_key: ApiKey) -> Any:
    request: Message = m.REQUESTS[api_key](**ROWS[api_key].fields)
    version = min(advertised()[api_key].client_version, 12 if api_key in {0, 1} else 99)
    return await client.ask(request, version, RESPONSES[api_key])


async def prepare(node: NodeUnderTest, admin: RawClient) -> None:
    """Creates what the requests refer to."""
    for topic in ("orders", "spare"):
        request = m.REQUESTS[ApiKey.CREATE_TOPICS](
            timeout_ms=10_000,
            topics=[
                part(
                    "create_topics",
                    "CreatableTopic",
                    name=topic,
                    num_partitions=1,
                    replication_factor=1,
                )
            ],
        )
        assert not errors_in(await admin.ask(request, 7, RESPONSES[ApiKey.CREATE_TOPICS]))
    for key_type, name in ((0, "g"), (1, "t")):
        find = m.REQUESTS[ApiKey.FIND_COORDINATOR](key_type=key_type, coordinator_keys=[name])
        async with asyncio.timeout(120):
            while errors_in(await admin.ask(find, 6, RESPONSES[ApiKey.FIND_COORDINATOR])):
                await asyncio.sleep(0.01)
    async with asyncio.timeout(120):
        while errors_in(await ask(admin, ApiKey.OFFSET_COMMIT)):
            await asyncio.sleep(0.01)
    begin = m.REQUESTS[ApiKey.INIT_PRODUCER_ID](transactional_id="t", transaction_timeout_ms=10_000)
    async with asyncio.timeout(120):
        while errors_in(await admin.ask(begin, 5, RESPONSES[ApiKey.INIT_PRODUCER_ID])):
            await asyncio.sleep(0.01)


def test_apis_with_conditional_rights_declare_when_they_apply() -> None:
    """Otherwise every request would need them."""
    sometimes = {
        api
        for api, needs in NEEDS.items()
        if not isinstance(needs, NoRightNeeded)
        and any(
            need.when and (need.resource, need.when) != (Resource.CLUSTER, ALTERNATIVELY)
            for need in needs
        )
    }
    assert sometimes <= SPECIAL.keys()


def test_every_served_api_has_a_row() -> None:
    assert NEEDS.keys() == advertised().keys()
    asks = {key for key, needs in NEEDS.items() if not isinstance(needs, NoRightNeeded)}
    assert asks == ROWS.keys()


async def test_each_api_requires_its_rights() -> None:
    async with running_node(**RIGHTS) as node:
        admin = await connected(node, "admin")
        await prepare(node, admin)
        alice = await connected(node, "alice")
        # These delete what other rows need, so they come last.
        last = [ApiKey.DELETE_TOPICS, ApiKey.OFFSET_DELETE, ApiKey.DELETE_GROUPS]
        for api_key in [*(key for key in ROWS if key not in last), *last]:
            row = ROWS[api_key]
            await allow(admin)
            stranger = await node.connect()
            await stranger.send(m.REQUESTS[api_key](), advertised()[api_key].max_version)
            assert await stranger.is_closed(), api_key.name
            answer = await ask(alice, api_key)
            if row.refusal is None:
                assert not errors_in(answer), api_key.name
                assert not getattr(answer, row.seen), api_key.name
            else:
                assert errors_in(answer) == {row.refusal}, api_key.name
            for missing in row.rights if len(row.rights) > 1 else ():
                await allow(admin, *(right for right in row.rights if right != missing))
                assert errors_in(await ask(alice, api_key)) & REFUSALS, (api_key.name, missing)
            await allow(admin, *row.rights)
            answer = await ask(alice, api_key)
            if api_key != ApiKey.CREATE_TOPICS:  # reading its settings is a separate right
                assert not errors_in(answer) & REFUSALS, api_key.name
            assert not row.seen or getattr(answer, row.seen), api_key.name
            assert not errors_in(await ask(admin, api_key)) & REFUSALS, api_key.name


async def test_apis_that_do_nothing_here_need_no_right() -> None:
    async with running_node(**RIGHTS) as node:
        alice = await connected(node, "alice")
        for api_key, needs in NEEDS.items():
            if needs is NOT_OFFERED:
                version = advertised()[api_key].max_version
                answer = await alice.ask(m.REQUESTS[api_key](), version, RESPONSES[api_key])
                assert errors_in(answer) <= {
                    E.UNSUPPORTED_VERSION,
                    E.DELEGATION_TOKEN_AUTH_DISABLED,
                    E.INVALID_REQUEST,  # with which Kafka Streams shows the reason
                }


async def test_brokers_decide_as_rights_explain_says() -> None:
    """If another right is enough: one on the cluster instead of the topic, or the reverse."""
    missing = part("delete_topics", "DeleteTopicState", name="none")
    asked = {
        ApiKey.CREATE_TOPICS: (on(O.CREATE, R.TOPIC, "new"), ROWS[ApiKey.CREATE_TOPICS].fields),
        ApiKey.DELETE_TOPICS: (
            on(O.DELETE, R.TOPIC, "none"),
            {"timeout_ms": 5000, "topics": [missing]},
        ),
        ApiKey.DELETE_RECORDS: (None, ROWS[ApiKey.DELETE_RECORDS].fields),
        ApiKey.INIT_PRODUCER_ID: (on(O.IDEMPOTENT_WRITE), ROWS[ApiKey.INIT_PRODUCER_ID].fields),
    }
    granted = [
        on(O.ALL),
        on(O.CREATE),
        on(O.DELETE),
        on(O.ALTER),
        on(O.IDEMPOTENT_WRITE),
        on(O.WRITE, R.TOPIC, "spare"),
        on(O.CREATE, R.TOPIC, "new"),
        on(O.DELETE, R.TOPIC, "none"),
    ]

    async with running_node(**RIGHTS) as node:
        admin, alice = await connected(node, "admin"), await connected(node, "alice")
        rights = node.node.broker.authorizer  # type: ignore[union-attr]
        assert rights is not None
        for own in granted:
            await allow(admin, own)
            for api_key, (right, fields) in asked.items():
                request = m.REQUESTS[api_key](**fields)
                version = advertised()[api_key].max_version
                answer = await alice.ask(request, version, RESPONSES[api_key])
                refused = bool(errors_in(answer) & REFUSALS)
                if api_key == ApiKey.CREATE_TOPICS:  # reading its settings is a separate right
                    refused = answer.topics[0].error_code in REFUSALS
                expected = (
                    right is not None
                    and rights.rules.explain("User:alice", "127.0.0.1", right).allowed
                )
                assert refused != expected, (own, api_key.name)


async def test_a_cluster_right_deletes_topics_that_the_user_cannot_describe() -> None:
    async with running_node(**RIGHTS) as node:
        admin, alice = await connected(node, "admin"), await connected(node, "alice")
        await prepare(node, admin)
        await allow(admin, on(O.ALL))
        assert errors_in(await ask(alice, ApiKey.DELETE_TOPICS)) == set()
        assert errors_in(await ask(alice, ApiKey.DELETE_RECORDS)) == {TOPIC}


async def test_describing_the_cluster_is_enough_to_see_who_is_throttled() -> None:
    async with running_node(**RIGHTS) as node:
        admin, alice = await connected(node, "admin"), await connected(node, "alice")
        await allow(admin, on(O.DESCRIBE))
        assert not errors_in(await ask(alice, ApiKey.DESCRIBE_THROTTLED))
        assert errors_in(await ask(alice, ApiKey.DESCRIBE_CLIENT_QUOTAS)) == {CLUSTER}


@pytest.mark.parametrize("user", ["admin", "alice"])
async def test_clients_cannot_add_internal_topics_to_a_transaction(user: str) -> None:
    """Whatever rights they have: only coordinators write there."""
    topics = [
        part("add_partitions_to_txn", "AddPartitionsToTxnTopic", name=name, partitions=[0])
        for name in ("orders", "none", "__consumer_offsets")
    ]
    request = m.REQUESTS[ApiKey.ADD_PARTITIONS_TO_TXN](
        v3_and_below_transactional_id="t", v3_and_below_topics=topics
    )

    async with running_node(**RIGHTS) as node:
        admin = await connected(node, "admin")
        await prepare(node, admin)
        await allow(admin, *_IN_TRANSACTION, on(O.WRITE, R.TOPIC, "*"))
        client = await connected(node, user)
        answer = await client.ask(request, 3, RESPONSES[ApiKey.ADD_PARTITIONS_TO_TXN])
        told = {
            topic.name: topic.results_by_partition[0].partition_error_code
            for topic in answer.results_by_topic_v3_and_below
        }
        assert told == {
            "orders": E.OPERATION_NOT_ATTEMPTED,
            "none": E.UNKNOWN_TOPIC_OR_PARTITION,
            "__consumer_offsets": TOPIC,
        }


async def test_a_transactional_id_needs_a_right_only_in_transactions() -> None:
    async with running_node(**RIGHTS) as node:
        admin, alice = await connected(node, "admin"), await connected(node, "alice")
        await prepare(node, admin)
        await allow(admin, on(O.WRITE, R.TOPIC, "orders"))
        fields = {**ROWS[ApiKey.PRODUCE].fields, "transactional_id": "t"}
        write = m.REQUESTS[ApiKey.PRODUCE](**fields)
        assert not errors_in(await alice.ask(write, 12, RESPONSES[ApiKey.PRODUCE]))
        inside = encode_batch([b"x"], timestamps=1, transactional=True, producer_id=1)
        data = [PartitionProduceData(index=0, records=memoryview(inside))]
        write.topic_data = [TopicProduceData(name="orders", partition_data=data)]
        assert errors_in(await alice.ask(write, 12, RESPONSES[ApiKey.PRODUCE])) == {TRANSACTION}


# -- what one may not see is not told


async def metadata_of(client: RawClient, *names: str, version: int = 12, **more: object) -> Any:
    topics = [part("metadata", "MetadataRequestTopic", name=name) for name in names]
    request = m.REQUESTS[ApiKey.METADATA](topics=topics, **more)
    return await client.ask(request, version, RESPONSES[ApiKey.METADATA])


async def test_a_topic_that_a_user_cannot_describe_looks_nonexistent() -> None:
    async with running_node(**RIGHTS) as node:
        admin = await connected(node, "admin")
        await prepare(node, admin)
        alice = await connected(node, "alice")
        answer = await metadata_of(alice, "orders", "none")
        assert [(t.name, t.error_code, t.topic_id.int) for t in answer.topics] == [
            ("orders", TOPIC, 0),
            ("none", TOPIC, 0),
        ]
        assert answer.brokers, "who may nothing finds the brokers all the same"
        for version in (0, 1, 9):
            one = await metadata_of(alice, "orders", version=version)
            assert [(t.name, t.error_code) for t in one.topics] == [("orders", TOPIC)]
        its_id = node.topic_id("orders")
        by_id = part("metadata", "MetadataRequestTopic", name=None, topic_id=its_id)
        request = m.REQUESTS[ApiKey.METADATA](topics=[by_id])
        (topic,) = (await alice.ask(request, 12, RESPONSES[ApiKey.METADATA])).topics
        assert (topic.name, topic.error_code) == (None, TOPIC)
        await allow(admin, on(O.DESCRIBE, R.TOPIC, "orders"))
        seen = await metadata_of(alice, "orders", "none")
        assert {t.name: t.error_code for t in seen.topics} == {"orders": 0, "none": TOPIC}


async def test_a_request_for_thousands_of_topics_reveals_no_more() -> None:
    async with running_node(**RIGHTS) as node:
        admin, alice = await connected(node, "admin"), await connected(node, "alice")
        await prepare(node, admin)
        await allow(admin, on(O.DESCRIBE, R.TOPIC, "7"))
        names = ["orders", *map(str, range(2_500))]
        topics = [part("metadata", "MetadataRequestTopic", name=name) for name in names]
        its_id = node.topic_id("orders")
        topics.append(part("metadata", "MetadataRequestTopic", name=None, topic_id=its_id))
        request = m.REQUESTS[ApiKey.METADATA](topics=topics, allow_auto_topic_creation=False)
        answer = await alice.ask(request, 12, RESPONSES[ApiKey.METADATA])
    told = {topic.name: topic.error_code for topic in answer.topics}
    assert told == dict.fromkeys([*names, None], TOPIC) | {"7": E.UNKNOWN_TOPIC_OR_PARTITION}


async def test_a_missing_topic_is_auto_created_for_users_with_create_rights() -> None:
    async with running_node(**RIGHTS) as node:
        admin = await connected(node, "admin")
        alice = await connected(node, "alice")
        await allow(admin, on(O.WRITE, R.TOPIC, "new"))
        (topic,) = (await metadata_of(alice, "new")).topics
        assert topic.error_code == TOPIC
        await allow(admin, on(O.WRITE, R.TOPIC, "new"), on(O.CREATE, R.TOPIC, "new"))
        (topic,) = (await metadata_of(alice, "new")).topics
        assert topic.error_code == 0
        await allow(admin, on(O.WRITE, R.TOPIC, "newer"), on(O.CREATE))
        (topic,) = (await metadata_of(alice, "newer")).topics
        assert topic.error_code == 0


async def test_users_see_their_authorized_operations() -> None:
    async with running_node(**RIGHTS) as node:
        admin = await connected(node, "admin")
        await prepare(node, admin)
        alice = await connected(node, "alice")
        await allow(
            admin,
            on(O.READ, R.TOPIC, "orders"),
            on(O.ALTER_CONFIGS, R.TOPIC, "orders"),
            on(O.DELETE, R.GROUP, "g"),
            on(O.ALTER),
        )
        with_all = {"include_topic_authorized_operations": True}
        (topic,) = (await metadata_of(alice, "orders", **with_all)).topics
        assert topic.topic_authorized_operations == bits(3, 8, 10, 11)
        described = await alice.ask(
            m.REQUESTS[ApiKey.DESCRIBE_GROUPS](groups=["g"], include_authorized_operations=True),
            5,
            RESPONSES[ApiKey.DESCRIBE_GROUPS],
        )
        assert described.groups[0].authorized_operations == bits(6, 8)
        cluster_ = await ask(alice, ApiKey.DESCRIBE_CLUSTER)
        assert cluster_.cluster_authorized_operations == bits(7, 8)
        (topic,) = (await metadata_of(admin, "orders", **with_all)).topics
        assert topic.topic_authorized_operations == bits(3, 4, 5, 6, 7, 8, 10, 11)


def bits(*operations: int) -> int:
    return sum(1 << operation for operation in operations)


async def test_a_fetch_session_reflects_changed_rights() -> None:
    async with running_node(**RIGHTS) as node:
        admin = await connected(node, "admin")
        await prepare(node, admin)
        alice = await connected(node, "alice")

        async def fetch(session: int, epoch: int, *offsets: int) -> Any:
            request = fetch_request("orders", *offsets, session=(session, epoch))
            return await alice.ask(request, 12, RESPONSES[ApiKey.FETCH])

        await allow(admin, on(O.READ, R.TOPIC, "orders"))
        opened = await fetch(0, 0, 0)
        assert not errors_in(opened)
        await allow(admin)
        assert errors_in(await fetch(opened.session_id, 1)) == {TOPIC}
        await ask(admin, ApiKey.PRODUCE)
        assert errors_in(await fetch(opened.session_id, 2)) == {TOPIC}
        await allow(admin, on(O.READ, R.TOPIC, "orders"))
        again = await fetch(opened.session_id, 3)
        assert not errors_in(again)
        assert again.responses[0].partitions[0].records, "nothing was named anew"


async def test_a_waiting_fetch_returns_no_records_once_the_right_is_revoked() -> None:
    async with running_node(**RIGHTS) as node:
        admin = await connected(node, "admin")
        await prepare(node, admin)
        alice = await connected(node, "alice")
        await allow(admin, on(O.READ, R.TOPIC, "orders"))
        waiting = fetch_request("orders", 0, max_wait_ms=60_000)
        await alice.send(waiting, 12)
        broker = node.node.broker
        assert broker is not None
        async with asyncio.timeout(120):
            while not broker.replicas.purgatory.by_kind()["fetch"]:
                await asyncio.sleep(0.01)
        await allow(admin)
        assert not errors_in(await ask(admin, ApiKey.PRODUCE))
        _, answer = await alice.receive(RESPONSES[ApiKey.FETCH], 12)
        assert errors_in(answer) == {TOPIC}
        assert not answer.responses[0].partitions[0].records


async def test_offsets_of_a_topic_that_becomes_known_during_a_wait_are_not_revealed(
    monkeypatch,
) -> None:
    async with running_node(**RIGHTS) as node:
        broker = node.node.broker
        before = broker.image
        admin = await connected(node, "admin")
        await prepare(node, admin)
        topic = part("offset_fetch", "OffsetFetchRequestTopics", partition_indexes=[0])
        topic.topic_id = node.topic_id("spare")
        alice = await connected(node, "alice")
        await allow(admin, on(O.DESCRIBE, R.GROUP, "g"))
        now = broker.image

        async def settle(_partition):
            broker.image = now
            return E.NONE

        monkeypatch.setattr(broker.coordinators.groups, "is_settled", lambda _: False)
        monkeypatch.setattr(broker.coordinators.groups, "settle", settle)
        broker.image = before  # as if it had not heard of the topic yet
        group = part("offset_fetch", "OffsetFetchRequestGroup", group_id="g", topics=[topic])
        request = m.REQUESTS[ApiKey.OFFSET_FETCH](groups=[group], require_stable=True)
        answer = await alice.ask(request, 10, RESPONSES[ApiKey.OFFSET_FETCH])
        assert errors_in(answer) == {E.UNKNOWN_TOPIC_ID}


async def test_a_topic_unknown_to_the_broker_is_not_deleted_without_delete_rights() -> None:
    async with running_node(**RIGHTS) as node:
        broker = node.node.broker
        assert broker is not None
        before = broker.image
        admin = await connected(node, "admin")
        await prepare(node, admin)
        its_id = node.topic_id("spare")
        alice = await connected(node, "alice")
        await allow(admin, on(O.DESCRIBE, R.TOPIC, "spare"))
        now, broker.image = broker.image, before  # as if it had not heard of the topic yet
        by_id = part("delete_topics", "DeleteTopicState", name=None, topic_id=its_id)
        request = m.REQUESTS[ApiKey.DELETE_TOPICS](timeout_ms=5000, topics=[by_id])
        answer = await alice.ask(request, 6, RESPONSES[ApiKey.DELETE_TOPICS])
        assert errors_in(answer) == {E.UNKNOWN_TOPIC_ID}
        assert errors_in(await ask(alice, ApiKey.DELETE_TOPICS)) == {E.UNKNOWN_TOPIC_OR_PARTITION}
        broker.image = now
        assert errors_in(await ask(alice, ApiKey.DELETE_TOPICS)) == {TOPIC}
        assert not errors_in(await ask(admin, ApiKey.DELETE_TOPICS)), "it is still there"


class Compared(str):
    """Counts how often it is compared with another one."""

    __slots__ = ()
    times = 0
    __hash__ = str.__hash__

    def __eq__(self, other: object) -> bool:
        Compared.times += 1
        return str.__eq__(self, other)


def test_checking_denied_groups_takes_linear_time() -> None:
    """Otherwise the most groups that a request may name would block a broker for seconds."""
    keys = [Compared(f"group-{n}") for n in range(100)]
    asked = m.REQUESTS[ApiKey.FIND_COORDINATOR](key_type=0, coordinator_keys=keys)
    asking: Any = SimpleNamespace(
        message=asked, version=6, may=lambda *_: False, partly=lambda _, told: told
    )
    assert [c.key for c in SPECIAL[ApiKey.FIND_COORDINATOR](asking)] == keys
    assert Compared.times <= 2 * len(keys)


async def test_only_brokers_fetch_as_followers_and_a_denied_write_with_acks_0_disconnects() -> None:
    async with running_node(**RIGHTS) as node:
        admin = await connected(node, "admin")
        await prepare(node, admin)
        alice = await connected(node, "alice")
        await allow(admin, on(O.READ, R.TOPIC, "orders"))
        request = fetch_request("orders", 0)
        request.replica_id = 7
        answer = await alice.ask(request, 12, RESPONSES[ApiKey.FETCH])
        assert answer.error_code == CLUSTER
        write = m.REQUESTS[ApiKey.PRODUCE](**{**ROWS[ApiKey.PRODUCE].fields, "acks": 0})
        await alice.send(write, 12)
        assert await alice.is_closed()


async def test_resources_without_acls_can_be_open_to_everybody() -> None:
    async with running_node(**RIGHTS, allow_everyone_if_no_acl_found=True) as node:
        admin = await connected(node, "admin")
        await prepare(node, admin)
        alice = await connected(node, "alice")
        assert not errors_in(await ask(alice, ApiKey.PRODUCE))
        await allow(admin, on(O.READ, R.TOPIC, "orders"))
        assert errors_in(await ask(alice, ApiKey.PRODUCE)) == {TOPIC}


async def test_denials_are_logged_once_and_counted(caplog: pytest.LogCaptureFixture) -> None:
    async with running_node(**RIGHTS) as node:
        alice = await connected(node, "alice")
        for _ in range(3):
            await metadata_of(alice, "orders")
        rights = node.node.broker.authorizer  # type: ignore[union-attr]
        assert rights is not None
        assert rights.refused == {R.TOPIC: 3}
    (line,) = [r.getMessage() for r in caplog.records if r.name == "pegel.authorizer"]
    assert "authorization_failed principal='User:alice'" in line
    assert "api=Metadata operation=Describe resource=Topic name='orders'" in line


async def test_acl_changes_are_validated_listed_and_logged(
    caplog: pytest.LogCaptureFixture,
) -> None:
    caplog.set_level("INFO", "pegel.authorizer")
    async with running_node(**RIGHTS) as node:
        admin = await connected(node, "admin")
        good = AclCreation(
            resource_type=R.TOPIC,
            resource_name="or",
            resource_pattern_type=Pattern.PREFIXED,
            principal="User:alice",
            host="*",
            operation=O.READ,
            permission_type=Permission.DENY,
        )
        bad = AclCreation(resource_type=R.CLUSTER, resource_name="x", operation=O.READ)
        made = await admin.ask(CreateAclsRequest(creations=[good, bad]), 3, CreateAclsResponse)
        assert [r.error_code for r in made.results] == [0, E.INVALID_REQUEST]
        told = await ask(admin, ApiKey.DESCRIBE_ACLS)
        assert [(r.resource_name, r.pattern_type, len(r.acls)) for r in told.resources] == [
            ("or", Pattern.PREFIXED, 1)
        ]
    assert "rule='deny User:alice read topic prefixed or *'" in caplog.text


def test_the_manual_lists_the_rights_of_each_api() -> None:
    """``make docs`` writes it."""
    assert (
        Path(__file__).parents[3] / "docs/reference/acl-operations.md"
    ).read_text() == document()
