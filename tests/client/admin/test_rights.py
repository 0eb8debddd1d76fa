"""The admin adds, finds, explains and removes exactly the rules that it is asked for."""

from contextlib import asynccontextmanager

import pytest

import pegel
from dev.support.node import running_node
from pegel.errors import AuthorizationError
from pegel.security.acl.rules import CLUSTER_NAME, Operation, Pattern, Permission, Resource, Rule
from pegel_controller.config.broker_keys import STANDARD_AUTHORIZER

TIMEOUT = 1000
HOST = "192.0.2.1"
RESOURCES = {"topic": "orders", "group": "billing-*", "transaction": "job", "cluster": True}
PLACES = [
    (Resource.TOPIC, Pattern.LITERAL, "orders"),
    (Resource.GROUP, Pattern.PREFIXED, "billing-"),
    (Resource.CLUSTER, Pattern.LITERAL, CLUSTER_NAME),
    (Resource.TRANSACTIONAL_ID, Pattern.LITERAL, "job"),
]


@asynccontextmanager
async def new_admin(**settings):
    """Also checks that each request gets the caller's timeout, and not the default."""
    async with (
        running_node(authorizer_class_name=STANDARD_AUTHORIZER, **settings) as node,
        pegel.AsyncClient("{}:{}".format(*node.node.addresses.client)) as client,
    ):
        ask_any = client._cluster.ask_any

        async def checking(request, *rest, **options):
            assert "Acls" not in type(request).__name__ or options["timeout"] > TIMEOUT / 2
            return await ask_any(request, *rest, **options)

        client._cluster.ask_any = checking
        yield client.admin


@pytest.mark.parametrize("permission", [Permission.ALLOW, Permission.DENY])
async def test_only_the_named_rules_are_added_and_removed(permission):
    rules = [Rule(*place, "User:alice", HOST, Operation.DESCRIBE, permission) for place in PLACES]
    bystanders = [
        rules[0]._replace(principal="User:bob"),
        rules[0]._replace(host="*"),
        rules[0]._replace(operation=Operation.READ),
        rules[0]._replace(pattern=Pattern.PREFIXED),
        rules[0]._replace(name="payments"),
        rules[0]._replace(resource=Resource.GROUP),
        rules[1]._replace(name="bill"),
    ]
    async with new_admin(super_users="User:ANONYMOUS") as admin:
        add = admin.allow if permission is Permission.ALLOW else admin.deny
        await admin.add_rules(bystanders, timeout=TIMEOUT)
        assert (
            sorted(await add("alice", "describe", **RESOURCES, host=HOST, timeout=TIMEOUT)) == rules
        )
        assert await admin.rules("alice", **RESOURCES, timeout=TIMEOUT) == sorted(
            rules + bystanders[1:4]
        )
        assert (
            await admin.remove_rules("alice", "describe", **RESOURCES, host=HOST, timeout=TIMEOUT)
            == rules
        )
        with pytest.raises(ValueError, match="all rules"):
            await admin.remove_rules()
        assert await admin.rules("bob", timeout=TIMEOUT) == bystanders[:1]
        assert await admin.remove_rules("bob", timeout=TIMEOUT) == [bystanders[0]]
        assert await admin.remove_rules(host="*", timeout=TIMEOUT) == [bystanders[1]]
        assert await admin.remove_rules(operation="read", timeout=TIMEOUT) == [bystanders[2]]
        assert await admin.remove_rules(topic="orders*", timeout=TIMEOUT) == [bystanders[3]]
        assert await admin.rules(timeout=TIMEOUT) == sorted(bystanders[4:])
        (rule,) = await add("carol", "describe", topic="orders", timeout=TIMEOUT)
        assert rule.host == "*"


@pytest.mark.parametrize("is_open", [False, True])
async def test_an_explanation_names_the_rule_that_decides(is_open):
    async def decisions(*asked, **where):
        found = await admin.explain_right(*asked, **where, timeout=TIMEOUT)
        assert all(one.about for one in found)
        return [(one.decision.allowed, one.decision.rule) for one in found]

    async with new_admin(
        super_users="User:ANONYMOUS;User:root", allow_everyone_if_no_acl_found=is_open
    ) as admin:
        assert await decisions("alice", "describe", **RESOURCES) == [(is_open, None)] * 4
        (allowing,) = await admin.allow("alice", "write", topic="ord*", timeout=TIMEOUT)
        (denying,) = await admin.deny("alice", "write", topic="orders", host=HOST, timeout=TIMEOUT)
        (wider,) = await admin.allow("alice", "create", cluster=True, timeout=TIMEOUT)
        assert await decisions("alice", "write", topic="orders") == [(True, allowing)]
        assert await decisions("alice", "write", topic="orders", host=HOST) == [(False, denying)]
        assert await decisions("alice", "write", topic="orders*", host=HOST) == [(True, allowing)]
        assert await decisions("alice", "create", topic="orders") == [(True, wider)]
        any_topic = None if is_open else allowing
        assert await decisions("alice", "idempotent-write", cluster=True) == [(True, any_topic)]
        assert await decisions("bob", "write", topic="orders") == [(False, None)]
        assert await decisions("root", "write", topic="orders") == [(True, None)]
        with pytest.raises(ValueError, match="nowhere"):
            await decisions("alice", "write", topic="orders", host="nowhere")


async def test_a_refusal_names_the_right_that_is_missing():
    async with new_admin(allow_everyone_if_no_acl_found=True) as admin:
        await admin.allow("root", "all", cluster=True, timeout=TIMEOUT)
        for method, right in (
            (admin.allow, "alter"),
            (admin.remove_rules, "alter"),
            (admin.explain_right, "describe-configs"),
        ):
            with pytest.raises(AuthorizationError, match=f" {right} --cluster"):
                await method("alice", "read", topic="orders", timeout=TIMEOUT)
        with pytest.raises(AuthorizationError, match=" describe --cluster"):
            await admin.rules(timeout=TIMEOUT)
