"""``pegel rights`` changes only the rules that it is given, and says which rule decides."""

import json

import pytest

from dev.support.node import unhurried_node
from tests.tools.cli.harness import node_and_commands, on_node

pytestmark = pytest.mark.process

AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"


async def test_a_denial_overrides_a_wider_rule_until_it_is_removed():
    async def may_write():
        found = json.loads(await on_node(node, "rights explain alice write orders-eu --json"))
        return [(one["allowed"], one["rule"]["name"]) for one in found["decisions"]]

    settings = {"authorizer_class_name": AUTHORIZER, "super_users": "User:ANONYMOUS"}
    async with unhurried_node(**settings) as node:
        await on_node(node, "rights allow alice write orders-*")
        await on_node(node, "rights deny alice write orders-eu")
        assert await may_write() == [(False, "orders-eu")]
        await on_node(node, "rights remove alice write orders-eu")
        assert await may_write() == [(True, "orders-")]
        _, left = (await on_node(node, "rights list")).splitlines()
        assert left.split() == ["alice", "may", "write", "topic", "orders-*", "*"]


async def test_a_rule_for_an_unknown_user_is_added_with_a_warning():
    settings = {"authorizer_class_name": AUTHORIZER, "super_users": "User:ANONYMOUS"}
    async with node_and_commands(**settings) as (_, run):
        await run("users add alice", stdin=b"a long secret\n")
        assert "did you mean 'alice'?" in (await run("rights allow alicee read t")).err
        assert "alicee" in (await run("rights list")).out
        for who in "alice", "User:alice", "*", "CN=shop":
            assert not (await run(f"rights allow {who} read t")).err
