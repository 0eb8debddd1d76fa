"""DescribeUserScramCredentials, AlterUserScramCredentials (KIP-554), and both for backups."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.alter_user_scram_credentials import (
    AlterUserScramCredentialsRequest,
    AlterUserScramCredentialsResponse,
    AlterUserScramCredentialsResult,
    ScramCredentialUpsertion,
)
from pegel.protocol.messages.describe_credentials import (
    DescribeCredentialsRequest,
    DescribeCredentialsResponse,
    StoredCredential,
)
from pegel.protocol.messages.describe_user_scram_credentials import (
    CredentialInfo,
    DescribeUserScramCredentialsRequest,
    DescribeUserScramCredentialsResponse,
    DescribeUserScramCredentialsResult,
)
from pegel.protocol.messages.restore_credentials import (
    RestoreCredentialsRequest,
    RestoreCredentialsResponse,
    RestoredUser,
)
from pegel.protocol.schema import Message
from pegel.security.scram import MAX_SALT_BYTES, Mechanism, derive_keys
from pegel_broker.config.principal import BROKER_USER
from pegel_broker.handlers.broker_secret import renew_secret
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.forwarding import ask
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Request
from pegel_broker.security.sasl.sasl import PLAIN
from pegel_controller.control.credentials import MAX_CHANGES, TOO_MANY_CHANGES
from pegel_controller.rpc.credential_messages import (
    AlterCredentialsRequest,
    AlterCredentialsResponse,
    CredentialChange,
)

_ALTER_TIMEOUT_MS = 30_000
_LAST_ADMINISTRATOR = (
    "This is the last administrator with a password, so nobody could manage users afterwards: "
    "add another one first (with ACLs, one of super.users), or let another user delete this one"
)


@handles(DescribeUserScramCredentialsRequest)
def describe_users(
    request: Request[DescribeUserScramCredentialsRequest],
) -> DescribeUserScramCredentialsResponse:
    message = request.message
    named = Counter(user.name for user in message.users or ())
    users = named or sorted(request.broker.image.credentials)
    return DescribeUserScramCredentialsResponse(
        results=[_described(request.broker, user, named[user]) for user in users]
    )


def _described(broker: Broker, user: str, times: int) -> DescribeUserScramCredentialsResult:
    own = broker.image.credentials.get(user, {})
    code, message = 0, ""
    if times > 1:
        code = ErrorCode.DUPLICATE_RESOURCE
        message = f"The request names the user {user} twice"
    elif not own:
        code = ErrorCode.RESOURCE_NOT_FOUND
        message = f"There is no user {user}"
    return DescribeUserScramCredentialsResult(
        user=user,
        error_code=code,
        error_message=message,
        credential_infos=[]
        if code
        else [
            CredentialInfo(mechanism=mechanism, iterations=own[mechanism].iterations)
            for mechanism in sorted(own)
        ],
    )


@handles(AlterUserScramCredentialsRequest)
async def alter_users(
    request: Request[AlterUserScramCredentialsRequest],
) -> AlterUserScramCredentialsResponse:
    message = request.message
    if len(message.deletions) + len(message.upsertions) > MAX_CHANGES:
        # The controller would reject it as well, but only after a lot of hashing here.
        named = dict.fromkeys([d.name for d in message.deletions])
        named |= dict.fromkeys([u.name for u in message.upsertions])
        return _answer([(user, ErrorCode.INVALID_REQUEST, TOO_MANY_CHANGES) for user in named])
    if [d.name for d in message.deletions] == [BROKER_USER] and not message.upsertions:
        return _answer([(BROKER_USER, *await renew_secret(request))])
    changes = [CredentialChange(d.name, d.mechanism) for d in message.deletions]
    changes += [_change(u) for u in message.upsertions]
    if not changes:
        return AlterUserScramCredentialsResponse()
    own = request.principal.removeprefix("User:")
    if not _locks_out(request, own, changes):
        return _answer(await _change_all(request, changes))
    others = [change for change in changes if change.user != own]
    results = await _change_all(request, others) if others else []
    return _answer([(own, ErrorCode.POLICY_VIOLATION, _LAST_ADMINISTRATOR), *results])


def _locks_out(request: Request[Message], caller: str, changes: Sequence[CredentialChange]) -> bool:
    """Whether the caller deletes a password of its own, and no administrator could log in then."""
    broker = request.broker
    stored, authorizer = broker.image.credentials, broker.authorizer
    deleted = {(change.user, change.mechanism) for change in changes if not change.iterations}
    administrators = {
        user for user in stored if authorizer is None or f"User:{user}" in authorizer.super_users
    }
    if caller not in administrators or deleted.isdisjoint((caller, m) for m in stored[caller]):
        return False
    enabled = broker.value_now("sasl.enabled.mechanisms", request.listener)
    assert isinstance(enabled, list)
    # PLAIN is checked against any SCRAM credential. A listener without SASL restricts nothing.
    accepts_all = request.session is None or PLAIN in enabled
    return not any(
        (user, mechanism) not in deleted
        and (accepts_all or Mechanism(mechanism).sasl_name in enabled)
        for user in administrators
        for mechanism in stored[user]
    )


async def _change_all(
    request: Request[Message], changes: Sequence[CredentialChange]
) -> list[tuple[str, int, str]]:
    """Each user with the error code and message of the active controller."""
    asked = AlterCredentialsRequest(tuple(changes))
    answer = await ask(
        request, "alter_credentials", asked, _ALTER_TIMEOUT_MS, AlterCredentialsResponse
    )
    if isinstance(answer, ErrorCode):
        users = dict.fromkeys(change.user for change in changes)
        return [(user, int(answer), answer.message) for user in users]
    return [(r.user, r.error, r.message or "") for r in answer.results]


def _answer(results: Sequence[tuple[str, int, str]]) -> AlterUserScramCredentialsResponse:
    return AlterUserScramCredentialsResponse(
        results=[
            AlterUserScramCredentialsResult(user=user, error_code=code, error_message=text or None)
            for user, code, text in results
        ]
    )


def _change(wanted: ScramCredentialUpsertion) -> CredentialChange:
    """Only data that cannot be used to log in leaves this broker; the rest is validated later."""
    mechanism = wanted.mechanism
    keys = (
        derive_keys(Mechanism(mechanism), bytes(wanted.salted_password))
        if mechanism in set(Mechanism)
        else (b"", b"")
    )
    # 0 iterations would mean a deletion.
    iterations = wanted.iterations or -1
    # Truncate a salt that is too long, but keep it invalid: it could be almost as large as the
    # request.
    salt = bytes(wanted.salt[: MAX_SALT_BYTES + 1])
    return CredentialChange(wanted.name, mechanism, iterations, salt, *keys)


@handles(DescribeCredentialsRequest)
def describe_credentials(
    request: Request[DescribeCredentialsRequest],
) -> DescribeCredentialsResponse:
    """What checks each user's passwords, for a backup."""
    return DescribeCredentialsResponse(
        credentials=[
            StoredCredential(
                user=user,
                mechanism=mechanism,
                iterations=one.iterations,
                salt=one.salt,
                stored_key=one.stored_key,
                server_key=one.server_key,
            )
            for user, own in sorted(request.broker.image.credentials.items())
            for mechanism, one in sorted(own.items())
        ]
    )


@handles(RestoreCredentialsRequest)
async def restore_credentials(
    request: Request[RestoreCredentialsRequest],
) -> RestoreCredentialsResponse:
    """Sets credentials from a backup; the controller checks them like any others."""
    message = request.message
    changes = [
        CredentialChange(
            one.user,
            one.mechanism,
            one.iterations or -1,
            bytes(one.salt[: MAX_SALT_BYTES + 1]),
            bytes(one.stored_key),
            bytes(one.server_key),
        )
        for one in message.credentials
    ]
    results = await _change_all(request, changes) if changes else []
    return RestoreCredentialsResponse(
        results=[
            RestoredUser(user=user, error_code=code, error_message=text or None)
            for user, code, text in results
        ]
    )
