"""Restores who may use a cluster, and how much: users, ACLs and quotas."""

from __future__ import annotations

from collections.abc import Sequence

from pegel.client import AsyncClient
from pegel.errors import BrokerError, UnsupportedVersionError, broker_error
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.describe_credentials import StoredCredential
from pegel.protocol.messages.restore_credentials import (
    RestoreCredentialsRequest,
    RestoreCredentialsResponse,
)
from pegel.security.acl.rules import Operation, Pattern, Permission, Resource, Rule
from pegel.security.scram import Mechanism
from pegel_addons.backups.storage.format import (
    BackupError,
    CredentialBackup,
    Moment,
    QuotaBackup,
    RuleBackup,
)
from pegel_tools.copying.asking import each

_CREDENTIALS_AT_ONCE = 100


async def restore_quotas(client: AsyncClient, moment: Moment, timeout: float) -> None:
    async def restore(quota: QuotaBackup) -> None:
        await client.admin.set_quota(
            quota.limits,
            user=quota.user,
            client_id=quota.client_id,
            address=quota.address,
            timeout=timeout,
        )

    await each(moment.quotas, restore)


async def restore_rules(client: AsyncClient, rules: Sequence[RuleBackup], timeout: float) -> int:
    """Returns how many were left out."""
    if rules:
        try:
            await client.admin.add_rules([_rule(rule) for rule in rules], timeout=timeout)
        except BrokerError as error:
            if error.code is not ErrorCode.SECURITY_DISABLED:
                raise
            return len(rules)
    return 0


def _rule(rule: RuleBackup) -> Rule:
    try:
        return Rule(
            resource=Resource[rule.resource],
            pattern=Pattern[rule.pattern],
            name=rule.name,
            principal=rule.principal,
            host=rule.host,
            operation=Operation[rule.operation],
            permission=Permission[rule.permission],
        )
    except KeyError as error:
        raise BackupError(f"this release does not know {error} in an ACL") from None


async def restore_users(
    client: AsyncClient, users: Sequence[CredentialBackup], timeout: float
) -> list[str]:
    """Returns the users that need a new password."""
    known = [one for one in users if one.stored_key]
    without = sorted({one.user for one in users} - {one.user for one in known})
    for begin in range(0, len(known), _CREDENTIALS_AT_ONCE):
        request = RestoreCredentialsRequest(
            credentials=[_credential(one) for one in known[begin : begin + _CREDENTIALS_AT_ONCE]]
        )
        try:
            response = await client._cluster.ask_any(
                request, RestoreCredentialsResponse, timeout=timeout
            )
        except UnsupportedVersionError:
            return sorted({one.user for one in users})
        for result in response.results:
            if result.error_code:
                what = f"user {result.user!r}"
                raise broker_error(
                    result.error_code, what, result.error_message or None, needs="alter"
                )
    return without


def _credential(one: CredentialBackup) -> StoredCredential:
    return StoredCredential(
        user=one.user,
        mechanism=Mechanism.of(one.mechanism),
        iterations=one.iterations,
        salt=bytes.fromhex(one.salt),
        stored_key=bytes.fromhex(one.stored_key),
        server_key=bytes.fromhex(one.server_key),
    )
