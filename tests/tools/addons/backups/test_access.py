"""A restore grants and denies exactly what the backup has."""

from itertools import product
from unittest.mock import AsyncMock

import pytest

from pegel.errors import BrokerError, broker_error
from pegel.protocol.errors import ErrorCode
from pegel.security.acl.rules import Operation, Pattern, Permission, Resource, Rule
from pegel_tools.addons.backups.access import restore_rules
from pegel_tools.addons.backups.snapshot import _named

RULES = [
    Rule(
        resource=resource,
        pattern=pattern,
        name="orders",
        principal="User:billing",
        host="192.0.2.1",
        operation=operation,
        permission=permission,
    )
    for resource, pattern, operation, permission in product(
        (Resource.TOPIC, Resource.GROUP),
        (Pattern.LITERAL, Pattern.PREFIXED),
        (Operation.READ, Operation.ALL),
        (Permission.ALLOW, Permission.DENY),
    )
]
SAVED = [_named(rule) for rule in RULES]


async def test_every_field_of_an_acl_comes_back():
    client = AsyncMock()
    assert await restore_rules(client, SAVED, 1) == 0
    client.admin.add_rules.assert_awaited_once_with(RULES, timeout=1)


async def test_acls_are_left_out_only_if_the_cluster_has_no_authorizer():
    client = AsyncMock()
    client.admin.add_rules.side_effect = broker_error(ErrorCode.SECURITY_DISABLED, "ACLs")
    assert await restore_rules(client, SAVED, 1) == len(RULES)
    client.admin.add_rules.side_effect = broker_error(ErrorCode.INVALID_REQUEST, "ACLs")
    with pytest.raises(BrokerError):
        await restore_rules(client, SAVED, 1)
