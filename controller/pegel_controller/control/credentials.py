"""AlterUserScramCredentials (KIP-554): validates the changes and plans the records."""

import hashlib
from collections import Counter

from pegel.protocol.errors import ErrorCode
from pegel.security.scram import (
    MAX_ITERATIONS,
    MAX_SALT_BYTES,
    MIN_ITERATIONS,
    RESERVED_PREFIX,
    Mechanism,
)
from pegel_controller.control.proposed_state import ProposedState
from pegel_controller.control.topics import TopicError
from pegel_controller.metadata.records import (
    InterBrokerSecretRecord,
    Record,
    ScramCredentialRecord,
    ScramCredentialRemovedRecord,
)
from pegel_controller.rpc.credential_messages import (
    AlterCredentialsRequest,
    CredentialChange,
    CredentialResult,
)

MAX_USER_BYTES = 255
# The maximum number of changes in a client's request. The changes are planned and applied as one
# Raft entry.
MAX_CHANGES = 100
TOO_MANY_CHANGES = f"More than {MAX_CHANGES} changes in a request: send several requests"


def plan_credentials(
    proposed: ProposedState, request: AlterCredentialsRequest
) -> tuple[list[Record], list[CredentialResult]]:
    """Return the records and one result per user.

    For each user, either all changes are made or none.

    A cluster's initial users (``first_users``) come from a file, which is loaded only while the
    cluster has no users. For that reason, either all initial users are created or none. After an
    error, an operator can thus correct the file and load it again.
    """
    records: list[Record] = []
    if request.inter_broker_secret and request.replaces == proposed.image.inter_broker_secret:
        records.append(InterBrokerSecretRecord(request.inter_broker_secret, request.renewal))
    if request.first_users and proposed.image.credentials:
        return records, []
    changes: dict[str, list[CredentialChange]] = {}
    for change in request.changes:
        changes.setdefault(change.user, []).append(change)
    if len(request.changes) > MAX_CHANGES and not request.first_users:
        code = ErrorCode.INVALID_REQUEST
        return [], [CredentialResult(user, code, TOO_MANY_CHANGES) for user in changes]
    named = Counter((change.user, change.mechanism) for change in request.changes)
    results = []
    for user, own in changes.items():
        try:
            if any(named[user, change.mechanism] > 1 for change in own):
                message = "The request changes this user twice: send one change at a time"
                raise TopicError(ErrorCode.DUPLICATE_RESOURCE, message)
            made = [_record(proposed, change) for change in own]
        except TopicError as error:
            results.append(CredentialResult(user, error.code, error.message))
        else:
            records += made
            results.append(CredentialResult(user))
    if request.first_users and any(result.error for result in results):
        return [], results
    return records, results


def _record(proposed: ProposedState, change: CredentialChange) -> Record:
    """Return the record for one change. Raises ``TopicError`` with Kafka's error code."""
    user = change.user
    if not user:
        raise TopicError(ErrorCode.UNACCEPTABLE_CREDENTIAL, "The user name is empty")
    if change.mechanism not in set(Mechanism):
        raise TopicError(ErrorCode.UNSUPPORTED_SASL_MECHANISM, "Unknown SCRAM mechanism")
    if not change.iterations:
        if change.mechanism not in proposed.image.credentials.get(user, {}):
            # Canonical's Kafka charm searches for the words from "delete" to "exist".
            message = (
                "Cannot delete a user credential that does not exist: "
                "the user has no password for this mechanism"
            )
            raise TopicError(ErrorCode.RESOURCE_NOT_FOUND, message)
        return ScramCredentialRemovedRecord(user, change.mechanism)
    why = _unacceptable(change)
    if why:
        raise TopicError(ErrorCode.UNACCEPTABLE_CREDENTIAL, why)
    return ScramCredentialRecord(
        user,
        change.mechanism,
        change.iterations,
        change.salt,
        change.stored_key,
        change.server_key,
    )


def _unacceptable(change: CredentialChange) -> str:
    if change.user.startswith(RESERVED_PREFIX):
        return f"Names that begin with {RESERVED_PREFIX} are reserved for brokers"
    if len(change.user.encode()) > MAX_USER_BYTES:
        return f"Username is longer than {MAX_USER_BYTES} bytes"
    if change.iterations < MIN_ITERATIONS:
        return f"Too few iterations, at least {MIN_ITERATIONS}"
    if change.iterations > MAX_ITERATIONS:
        return f"Too many iterations, at most {MAX_ITERATIONS}"
    if len(change.salt) > MAX_SALT_BYTES:
        return f"Salt is too long, at most {MAX_SALT_BYTES} bytes"
    # Brokers normally compute the keys themselves. But keys that are restored from a backup come
    # from a client, so their size has to be checked.
    size = hashlib.new(Mechanism(change.mechanism).hash_name).digest_size
    if {len(change.stored_key), len(change.server_key)} != {size}:
        return f"The keys must have {size} bytes each"
    return ""
