"""A restore grants and denies exactly what the backup has."""

from itertools import product
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from pegel.errors import AuthorizationError, BrokerError, UnsupportedVersionError, broker_error
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.describe_credentials import StoredCredential
from pegel.security.acl.rules import Operation, Pattern, Permission, Resource, Rule
from pegel.security.scram import Mechanism
from pegel_addons.backups.creating.snapshot import _named
from pegel_addons.backups.restoring.access import restore_rules, restore_users
from pegel_addons.backups.storage.format import CredentialBackup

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


async def test_each_user_gets_its_keys_or_is_reported():
    names = [f"user-{number:03}" for number in range(101)]
    users = [CredentialBackup(name, "SCRAM-SHA-512", 5000, "01", "02", "03") for name in names]
    users.append(CredentialBackup("without-keys", "SCRAM-SHA-512", 5000, "", "", ""))
    result = SimpleNamespace(user="user-000", error_code=0, error_message="")
    ask = AsyncMock(return_value=SimpleNamespace(results=[result]))
    client = SimpleNamespace(_cluster=SimpleNamespace(ask_any=ask))
    assert await restore_users(client, users, 7) == ["without-keys"]
    keys = {"iterations": 5000, "salt": b"\1", "stored_key": b"\2", "server_key": b"\3"}
    assert [one for call in ask.await_args_list for one in call.args[0].credentials] == [
        StoredCredential(user=name, mechanism=Mechanism.of("SCRAM-SHA-512"), **keys)
        for name in names
    ]
    assert ask.await_args.kwargs == {"timeout": 7}
    result.error_code = ErrorCode.CLUSTER_AUTHORIZATION_FAILED
    with pytest.raises(AuthorizationError, match="alter --cluster"):
        await restore_users(client, users, 7)
    ask.side_effect = UnsupportedVersionError("Apache Kafka")
    assert await restore_users(client, users, 7) == [*names, "without-keys"]
