"""Each field of a filter narrows it, and a change that has failed is not reported as made."""

from unittest.mock import AsyncMock

from dev.support.node import running_node
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.create_acls import AclCreation, CreateAclsRequest, CreateAclsResponse
from pegel.protocol.messages.delete_acls import (
    DeleteAclsFilter,
    DeleteAclsRequest,
    DeleteAclsResponse,
)
from pegel.protocol.messages.describe_acls import DescribeAclsRequest, DescribeAclsResponse
from pegel.security.acl.rules import Operation, Pattern, Permission, Resource, Right
from tests.broker.handlers.rights import RIGHTS, allow, connected

# For each field of a filter, the value of the only rule and another one.
FIELDS = {
    "resource_type_filter": (Resource.TOPIC, Resource.GROUP),
    "pattern_type_filter": (Pattern.LITERAL, Pattern.PREFIXED),
    "resource_name_filter": ("orders", "payments"),
    "principal_filter": ("User:alice", "User:bob"),
    "host_filter": ("127.0.0.0/8", "*"),
    "operation": (Operation.READ, Operation.WRITE),
    "permission_type": (Permission.ALLOW, Permission.DENY),
}
EXACT = {name: value for name, (value, _) in FIELDS.items()}


async def describe_and_delete(admin, **changes):
    described = await admin.ask(DescribeAclsRequest(**EXACT | changes), 3, DescribeAclsResponse)
    request = DeleteAclsRequest(filters=[DeleteAclsFilter(**EXACT | changes)])
    (deleted,) = (await admin.ask(request, 3, DeleteAclsResponse)).filter_results
    return described, deleted


async def test_a_rule_is_found_only_if_every_field_matches():
    async with running_node(**RIGHTS) as node:
        admin = await connected(node, "admin")
        await allow(admin, Right(Operation.READ, Resource.TOPIC, "orders"))
        for name, (_, other) in FIELDS.items():
            described, deleted = await describe_and_delete(admin, **{name: other})
            assert described.resources == deleted.matching_acls == []
        described, deleted = await describe_and_delete(admin, operation=99)
        assert described.error_code == deleted.error_code == ErrorCode.INVALID_REQUEST
        described, deleted = await describe_and_delete(admin)
        assert len(described.resources) == len(deleted.matching_acls) == 1


async def test_each_change_gets_the_error_of_the_controller(monkeypatch):
    error = ErrorCode.REQUEST_TIMED_OUT
    monkeypatch.setattr("pegel_broker.handlers.acls.ask", AsyncMock(return_value=error))
    async with running_node(**RIGHTS) as node:
        admin = await connected(node, "admin")
        created = await admin.ask(
            CreateAclsRequest(creations=[AclCreation()] * 2), 3, CreateAclsResponse
        )
        _, deleted = await describe_and_delete(admin)
    results = [*created.results, deleted]
    assert [(one.error_code, one.error_message) for one in results] == [(error, error.message)] * 3
