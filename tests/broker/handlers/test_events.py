"""The cluster's history shows a setting's value only to users who may describe that setting."""

from __future__ import annotations

from dev.support.node import unhurried_node
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.messages import REQUESTS, RESPONSES
from pegel.security.acl.rules import CLUSTER_NAME, Operation, Resource, Right
from tests.broker.handlers.rights import RIGHTS, allow, connected, errors_in
from tests.broker.handlers.structs import build, each

GROUP = "a: b=c"
# Each setting as events name it, its value, and the resource on which it needs DescribeConfigs.
SETTINGS = [
    ("retention.ms", "7001", Resource.TOPIC, "orders"),
    ("log.retention.ms", "7002", Resource.CLUSTER, CLUSTER_NAME),
    (f"group {GROUP}: consumer.heartbeat.interval.ms", "7003", Resource.GROUP, GROUP),
    ("user=bob:request_percentage", "70.5", Resource.CLUSTER, CLUSTER_NAME),
]


async def ask(client, api, **fields):
    request = build(REQUESTS[api], fields)
    response = await client.ask(request, request.versions[1], RESPONSES[api])
    assert not errors_in(response), response
    return response


async def change_settings(admin) -> None:
    topics = each("name", "orders", num_partitions=1, replication_factor=1)
    await ask(admin, ApiKey.CREATE_TOPICS, topics=topics, timeout_ms=60_000)
    for kind, name, key, value in (
        (2, "orders", "retention.ms", "7001"),
        (4, "", "log.retention.ms", "7002"),
        (32, GROUP, "consumer.heartbeat.interval.ms", "7003"),
    ):
        configs = each("name", key, value=value)
        resources = each("resource_type", kind, resource_name=name, configs=configs)
        await ask(admin, ApiKey.INCREMENTAL_ALTER_CONFIGS, resources=resources)
    quota = {
        "entity": each("entity_type", "user", entity_name="bob"),
        "ops": each("key", "request_percentage", value=70.5),
    }
    await ask(admin, ApiKey.ALTER_CLIENT_QUOTAS, entries=[quota])


async def test_each_value_needs_the_right_to_describe_the_configs_of_its_resource() -> None:
    async with unhurried_node(**RIGHTS) as node:
        admin, alice = await connected(node, "admin"), await connected(node, "alice")
        await change_settings(admin)
        for granted in [Resource.TOPIC, "other"], *(where for _, _, *where in SETTINGS):
            describe = Right(Operation.DESCRIBE, Resource.CLUSTER, CLUSTER_NAME)
            await allow(admin, describe, Right(Operation.DESCRIBE_CONFIGS, *granted))
            details = [event.detail for event in (await ask(alice, ApiKey.DESCRIBE_EVENTS)).events]
            for name, value, *where in SETTINGS:
                assert f"{name}={value if where == granted else '[hidden]'}" in details
            acls = [detail for detail in details if detail.startswith("added: ")]
            assert acls
            assert "[hidden]" not in str(acls)
        assert not node.node.broker.authorizer.refused
