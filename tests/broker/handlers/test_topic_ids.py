"""No API lets a topic id reach a topic that the gate has not admitted.

The APIs and their requests come from the schemas, so a new API with topic ids is tested too.
"""

from __future__ import annotations

import asyncio
from uuid import UUID

import pytest

from dev.support.node import produce, records, unhurried_node
from dev.support.waiting import until
from pegel.protocol.api_keys import APIS, ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import REQUESTS, RESPONSES
from pegel.protocol.schema import Struct
from pegel.security.acl.rules import Operation, Resource, Right
from pegel_addons.queues.broker.service import Queues
from pegel_broker.handlers.authorization import gate
from pegel_broker.handlers.request import Request
from tests.broker.handlers.rights import RIGHTS, allow, connected, errors_in
from tests.broker.handlers.structs import build, column, each

UNKNOWN, FORBIDDEN = ErrorCode.UNKNOWN_TOPIC_ID, ErrorCode.TOPIC_AUTHORIZATION_FAILED
REFUSALS = {UNKNOWN, FORBIDDEN, ErrorCode.CLUSTER_AUTHORIZATION_FAILED}
# Values for the fields with these names, in any request.
VALUES = {
    "acknowledge_types": [1],
    "acks": 1,
    "forgotten_topics_data": [],
    "group_id": "own",
    "max_records": 1,
    "max_wait_ms": 0,
    "member_id": "member",
    "partition_indexes": [0],
    "partition_max_bytes": 1_000,
    "records": records(b"x"),
    "timeout_ms": 60_000,
    "transactional_id": "own",
}


def is_topic_id(field) -> bool:
    return field.kind == "uuid" and not field.name.endswith("directory_id")


def has_topic_ids(kind) -> bool:
    return any(is_topic_id(f) or (f.element and has_topic_ids(f.element)) for f in kind.fields)


# A member's heartbeat only reports the partitions that it was given; those ids are not looked up.
WITH_IDS = [
    api
    for api in map(ApiKey, APIS)
    if has_topic_ids(REQUESTS[api]) and api is not ApiKey.CONSUMER_GROUP_HEARTBEAT
]


def filled(kind, version, ids) -> list:
    """One struct for each id if the struct is a topic, else a single one."""
    structs = []
    for topic_id in ids if any(map(is_topic_id, kind.fields)) else [None]:
        values = {}
        for field in (field for field in kind.fields if field.in_version(version)):
            if field.name in VALUES:
                values[field.name] = VALUES[field.name]
            elif is_topic_id(field):
                values[field.name] = topic_id
            elif field.names == "topic" and field.nullable_in(version):
                values[field.name] = None
            elif field.is_array and field.element:
                values[field.name] = filled(field.element, version, ids)
        structs.append(kind(**values))
    return structs


async def ask(client, api, ids, **changes):
    version = REQUESTS[api].versions[1]
    (request,) = filled(REQUESTS[api], version, ids)
    if ids and hasattr(request, "share_session_epoch"):
        await ask(client, ApiKey.SHARE_FETCH, [])  # opens the session
        request.share_session_epoch = 1
    for name, value in changes.items():
        setattr(request, name, value)
    return await client.ask(request, version, RESPONSES[api])


async def load_coordinator(client) -> None:
    find = REQUESTS[ApiKey.FIND_COORDINATOR](key="own")
    await client.ask(find, 3, RESPONSES[ApiKey.FIND_COORDINATOR])
    while errors_in(await ask(client, ApiKey.OFFSET_FETCH, [])):
        await asyncio.sleep(0.01)


@pytest.fixture(autouse=True)
def pause_at_every_step(monkeypatch):
    monkeypatch.setattr("pegel.runtime.scheduling.turns.ELEMENTS_PER_TURN", 1)


def admit_with(monkeypatch, api, image, turns=0, admit=gate.admit) -> None:
    """The broker has this earlier image when a request arrives, and for so many more turns."""

    def catch_up(broker, newest, left):
        if left:
            asyncio.get_running_loop().call_soon(catch_up, broker, newest, left - 1)
        elif broker.image is image:
            broker.image = newest

    def behind(request: Request, handler):
        broker, newest = request.broker, request.broker.image
        if request.message.api_key != api or not getattr(request.message, "share_session_epoch", 1):
            return admit(request, handler)
        broker.image = image
        answer = admit(request, handler)
        catch_up(broker, newest, turns)
        return answer

    monkeypatch.setattr(gate, "admit", behind)


async def alice_and_a_secret(node):
    """Return her client, the image from before the secret topic, and the ids of both topics."""
    admin = await connected(node, "admin")
    kinds = Resource.TOPIC, Resource.GROUP, Resource.TRANSACTIONAL_ID
    await allow(admin, *(Right(Operation.ALL, kind, "own") for kind in kinds))
    await load_coordinator(admin)
    await ask(admin, ApiKey.SHARE_FETCH, [])  # creates the internal topic
    images, ids = [], []
    for name in "own", "secret":
        images.append(node.node.broker.image)
        topics = each("name", name, num_partitions=1, replication_factor=1)
        request = build(REQUESTS[ApiKey.CREATE_TOPICS], {"topics": topics, "timeout_ms": 60_000})
        created = await admin.ask(request, 7, RESPONSES[ApiKey.CREATE_TOPICS])
        ids.append(created.topics[0].topic_id)
        while (await produce(admin, name, records(b"x"))).error_code:
            await asyncio.sleep(0.01)
    return await connected(node, "alice"), images[1], ids


def parts_about(value, topic_id) -> list:
    """The structs of a response that have this topic id."""
    if getattr(value, "topic_id", None) == topic_id:
        return [value]
    fields = type(value).fields if isinstance(value, Struct) else ()
    inner = value if isinstance(value, list) else [getattr(value, f.name) for f in fields]
    return [part for one in inner for part in parts_about(one, topic_id)]


@pytest.mark.interpreted
@pytest.mark.parametrize("api", WITH_IDS, ids=lambda api: api.name)
async def test_a_forbidden_topic_is_refused_whenever_the_broker_learns_of_it(monkeypatch, api):
    async with unhurried_node(**RIGHTS) as node:
        alice, before, ids = await alice_and_a_secret(node)
        for turns in None, 0, 1, 2, 3:
            if turns is not None:
                admit_with(monkeypatch, api, before, turns)
            response = await ask(alice, api, ids)
            errors = errors_in(parts_about(response, ids[1]))
            assert errors, (turns, response)
            assert errors <= REFUSALS, (turns, response)
            assert "secret" not in repr(response)
            assert node.node.replicas.replica("secret", 0).log.log_end_offset == 1


@pytest.mark.parametrize("api", [ApiKey.FETCH, ApiKey.SHARE_FETCH], ids=lambda api: api.name)
async def test_a_fetch_with_an_unknown_id_does_not_wait(api):
    async with unhurried_node(**RIGHTS) as node:
        alice, _, (own, _) = await alice_and_a_secret(node)
        ids = [own, UUID(int=9)]
        response = await ask(alice, api, ids, max_wait_ms=3_600_000, min_bytes=10_000)
        assert errors_in(parts_about(response, ids[1])) == {UNKNOWN}


async def test_a_waiting_share_fetch_gets_no_records_after_its_right_has_ended():
    async with unhurried_node(**RIGHTS) as node:
        alice, _, (own, _) = await alice_and_a_secret(node)
        admin = await connected(node, "admin")
        waiting = asyncio.create_task(ask(alice, ApiKey.SHARE_FETCH, [own], max_wait_ms=60_000))
        leaders = node.node.broker.service(Queues).groups._leaders
        await until(lambda: any(leader.core is not None for leader in leaders.values()))
        await allow(admin, Right(Operation.ALL, Resource.GROUP, "own"))
        await produce(admin, "own", records(b"later"))
        (refused,) = (await waiting).responses[0].partitions
        assert (refused.error_code, bytes(refused.records)) == (FORBIDDEN, b"")
        (request,) = filled(REQUESTS[ApiKey.SHARE_FETCH], 1, [own])
        request.member_id, request.max_wait_ms = "other", 10_000  # less than the lock lasts
        request.topics[0].partitions[0].acknowledgement_batches = []
        response = await admin.ask(request, 1, RESPONSES[ApiKey.SHARE_FETCH])
        assert b"later" in bytes(response.responses[0].partitions[0].records)


@pytest.mark.interpreted
@pytest.mark.parametrize("creates", [False, True])
async def test_an_id_stays_unknown_while_metadata_pauses_or_creates_a_topic(monkeypatch, creates):
    async with unhurried_node(**RIGHTS, auto_create_topics_enable=True) as node:
        alice, before, ids = await alice_and_a_secret(node)
        await allow(await connected(node, "admin"), Right(Operation.ALL, Resource.TOPIC, "new"))
        topics = [*each("name", "new", "other"), *each("topic_id", ids[1], name=None)]
        fields = {"topics": topics, "allow_auto_topic_creation": creates}
        admit_with(monkeypatch, ApiKey.METADATA, before)
        request = build(REQUESTS[ApiKey.METADATA], fields)
        response = await alice.ask(request, 13, RESPONSES[ApiKey.METADATA])
        assert column(response.topics, "name", "error_code") == [
            ("new", 0 if creates else ErrorCode.UNKNOWN_TOPIC_OR_PARTITION),
            (None, UNKNOWN),
            ("other", FORBIDDEN),
        ]


@pytest.mark.interpreted
@pytest.mark.parametrize(
    "api",
    [ApiKey.PRODUCE, ApiKey.METADATA, ApiKey.OFFSET_COMMIT, ApiKey.TXN_OFFSET_COMMIT],
    ids=lambda api: api.name,
)
async def test_a_topic_that_is_created_again_gets_nothing_for_its_old_id(monkeypatch, api):
    async with unhurried_node() as node:
        client = await node.connect()
        for name in "first", "again":
            await node.create(name)
        before, ids = node.node.broker.image, [node.topic_id("first"), node.topic_id("again")]
        assert not errors_in(await ask(client, ApiKey.DELETE_TOPICS, ids[1:]))
        await node.create("again")
        admit_with(monkeypatch, api, before)
        assert errors_in(parts_about(await ask(client, api, ids), ids[1])) == {UNKNOWN}
        ends = [node.node.replicas.replica(t, 0).log.log_end_offset for t in ("first", "again")]
        assert ends == [int(api == ApiKey.PRODUCE), 0]


@pytest.mark.parametrize("name", [None, ""], ids=["null", "empty-as-in-java"])
async def test_metadata_describes_a_topic_by_its_id_if_the_name_is_absent(name):
    async with unhurried_node(**RIGHTS) as node:
        alice, _, (own, secret) = await alice_and_a_secret(node)
        topics = each("topic_id", own, UUID(int=9), secret, name=name)
        request = build(REQUESTS[ApiKey.METADATA], {"topics": topics})
        response = await alice.ask(request, 13, RESPONSES[ApiKey.METADATA])
        assert column(response.topics, "topic_id", "name", "error_code") == [
            (own, "own", 0),
            (UUID(int=9), None, UNKNOWN),
            (secret, None, FORBIDDEN),
        ]
