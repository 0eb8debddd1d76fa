"""What a client may do with shared state: rights on transactional ids that have the key's name.

A transactional id belongs to one producer at a time, as a lock does. The keys of a lock or an
election all have its name.
"""

from __future__ import annotations

from collections.abc import Iterable
from functools import partial

from pegel.protocol.api_keys import APIS
from pegel.protocol.errors import ErrorCode
from pegel.protocol.fixed_texts import missing_right_text
from pegel.protocol.schema import Message
from pegel.protocol.shared_state import OperationKind, resource_of
from pegel.security.acl.rules import CLUSTER_NAME, Operation, Resource, Right, words
from pegel_addons.locks.controller.checks import StateError
from pegel_addons.locks.controller.messages import ChangeStateRequest
from pegel_addons.locks.controller.transaction import Sees
from pegel_broker.handlers.request import Request


class StateRights:
    """The rights of one request's client. It is ``restricted`` unless it may do everything."""

    def __init__(self, request: Request[Message]) -> None:
        authorizer, principal = request.broker.authorizer, request.principal
        self._request = request
        self._authorizer = authorizer
        self.restricted = authorizer is not None and principal not in authorizer.super_users
        # For the controller, which lets only the one who opened a session use it.
        self.principal = principal if self.restricted else ""

    @property
    def sees(self) -> Sees | None:
        """Which keys appear in ranges; None: all of them."""
        return partial(self.may, Operation.DESCRIBE, quietly=True) if self.restricted else None

    def may(self, operation: Operation, key: str, *, quietly: bool = False) -> bool:
        """``quietly``: if not, that is not an error, and is not logged."""
        return self._may(operation, Resource.TRANSACTIONAL_ID, resource_of(key), quietly)

    def refused(self, operation: Operation, keys: Iterable[str]) -> str | None:
        """The name of the first resource that the client lacks the right for."""
        for name in dict.fromkeys(map(resource_of, keys)):
            if not self._may(operation, Resource.TRANSACTIONAL_ID, name, False):
                return name
        return None

    def may_open_session(self) -> bool:
        """Whoever may write any key or lock may have a session."""
        if self._authorizer is None or not self.restricted:
            return True
        request, right = self._request, Right(Operation.WRITE, Resource.TRANSACTIONAL_ID, "")
        if self._authorizer.rules.has(request.principal, request.address, right):
            return True
        return self._may(*right, False)

    def may_raise_revision(self) -> bool:
        return self._may(Operation.ALTER, Resource.CLUSTER, CLUSTER_NAME, False)

    def sees_all_sessions(self) -> bool:
        return self._may(Operation.DESCRIBE, Resource.CLUSTER, CLUSTER_NAME, True)

    def _may(self, operation: int, resource: int, name: str, quietly: bool) -> bool:
        request, authorizer = self._request, self._authorizer
        if authorizer is None or authorizer.allows(
            request.principal, request.address, operation, resource, name
        ):
            return True
        if not quietly:
            api = APIS[request.message.api_key].name
            authorizer.on_refused(
                request.principal, request.peer, api, Operation(operation), Resource(resource), name
            )
        return False


def check_rights(rights: StateRights, asked: ChangeStateRequest) -> None:
    """Rights on all keys that the request names; ranges are only as wide as the client's rights."""
    if not rights.restricted:
        return
    if asked.min_revision and not rights.may_raise_revision():
        raise StateError(
            ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
            f"The client lacks the right: {words(Operation.ALTER)} on the cluster",
        )
    named = [o for o in (*asked.success, *asked.failure) if o.range_end is None]
    seen = [o.key for o in named if o.kind == OperationKind.GET]
    for operation, keys in (
        (Operation.WRITE, [o.key for o in named if o.kind != OperationKind.GET]),
        (Operation.DESCRIBE, [*seen, *(c.key for c in asked.compares)]),
    ):
        refuse(operation, rights.refused(operation, keys))


def refuse(operation: Operation, name: str | None) -> None:
    if name is not None:
        raise StateError(
            ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
            missing_right_text("The client", words(operation), "TransactionalId", name),
        )
