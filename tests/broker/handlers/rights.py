"""The settings of a node that checks ACLs, its users, and requests that grant rights."""

from __future__ import annotations

from typing import Any

from dev.support.node import NodeUnderTest, RawClient
from pegel.protocol.messages.create_acls import AclCreation, CreateAclsRequest, CreateAclsResponse
from pegel.protocol.messages.delete_acls import (
    DeleteAclsFilter,
    DeleteAclsRequest,
    DeleteAclsResponse,
)
from pegel.protocol.schema import Struct
from pegel.security.acl.rules import Pattern, Permission, Right
from tests.broker.network.sasl_requests import log_in

RIGHTS = {
    "users": "admin:a\nalice:a\n",
    "authorizer_class_name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super_users": "User:admin",
    "connection_failed_authentication_delay_ms": 1,
}


def errors_in(value: Any) -> set[int]:
    """Every error code of a response, whatever its field is called."""
    if isinstance(value, list):
        return set().union(*map(errors_in, value))
    if not isinstance(value, Struct):
        return set()
    found = set()
    for field in type(value).fields:
        inner = getattr(value, field.name)
        found |= {inner} if field.name.endswith("error_code") else errors_in(inner)
    return found - {0}


async def connected(node: NodeUnderTest, user: str) -> RawClient:
    client = await node.connect()
    assert (await log_in(client, "PLAIN", user, "a")).error_code == 0
    return client


async def allow(admin: RawClient, *rights: Right) -> None:
    """Replaces all ACLs."""
    everything = DeleteAclsFilter(
        resource_type_filter=1,
        pattern_type_filter=1,
        operation=1,
        permission_type=1,
        resource_name_filter=None,
        principal_filter=None,
        host_filter=None,
    )
    gone = await admin.ask(DeleteAclsRequest(filters=[everything]), 3, DeleteAclsResponse)
    assert not errors_in(gone)
    wanted = [
        AclCreation(
            resource_type=resource,
            resource_name=name,
            resource_pattern_type=Pattern.LITERAL,
            principal="User:alice",
            host="127.0.0.0/8",
            operation=operation,
            permission_type=Permission.ALLOW,
        )
        for operation, resource, name in rights
    ]
    made = await admin.ask(CreateAclsRequest(creations=wanted), 3, CreateAclsResponse)
    assert not errors_in(made)
