"""A request from a client whose ACLs determine how much of it is handled.

Unauthorized parts are removed from the request before its handler sees it, and get an error in the
response.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Mapping
from functools import cache
from typing import Any
from uuid import UUID

from pegel.protocol.api_keys import APIS, ApiKey
from pegel.protocol.error_responses import can_fail, refusal
from pegel.protocol.errors import ErrorCode
from pegel.protocol.fixed_texts import missing_right_text
from pegel.protocol.messages import RESPONSES
from pegel.protocol.schema import Message, StructType
from pegel.security.acl.rules import (
    CLUSTER_NAME,
    OPERATIONS,
    WIDER_RIGHTS,
    Operation,
    Resource,
    words,
)
from pegel_broker.handlers.authorization.needs import ALTERNATIVELY, NEEDS, Need, NoRightNeeded
from pegel_broker.handlers.request import Answer, Handler, Request
from pegel_broker.security.authorizer import BrokerAuthorizer
from pegel_broker.security.errors import CloseConnectionError

ERRORS: Mapping[int, ErrorCode] = {
    Resource.TOPIC: ErrorCode.TOPIC_AUTHORIZATION_FAILED,
    Resource.GROUP: ErrorCode.GROUP_AUTHORIZATION_FAILED,
    Resource.CLUSTER: ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
    Resource.TRANSACTIONAL_ID: ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
}
# Fields of list elements that contain the name of the resource.
_NAMES = ("name", "topic", "topic_name", "topic_id")


class AuthorizedRequest:
    """A request while it is checked against the ACLs. ``message`` is what the handler will see."""

    def __init__(
        self, authorizer: BrokerAuthorizer, request: Request[Message], handler: Handler[Message]
    ) -> None:
        self.message: Any = request.message
        self.api_key = request.message.api_key
        self.version = request.version
        self.image = request.broker.image
        self.request = request
        self._authorizer = authorizer
        self._handler = handler
        self._address = request.address

    # -- rights

    def may(
        self,
        operation: Operation,
        resource: Resource,
        name: str = CLUSTER_NAME,
        *,
        quietly: bool = False,
    ) -> bool:
        """Whether the client has this right, or a wider one if this API accepts that.

        ``quietly``: if not, that is not an error, and is not logged.
        """
        assert _is_declared(self.api_key, operation, resource), (
            f"needs.py does not declare {operation.name} on {resource.name} for {self.api_key.name}"
        )
        other = WIDER_RIGHTS.get((operation, resource))
        if other is not None and _is_declared(self.api_key, other.operation, other.resource):
            principal = self.request.principal
            if self._authorizer.rules.has(principal, self._address, other):
                return True
        return self._may(operation, resource, name, quietly)

    def _may(self, operation: Operation, resource: Resource, name: str, quietly: bool) -> bool:
        principal = self.request.principal
        if self._authorizer.allows(principal, self._address, operation, resource, name):
            return True
        if not quietly:
            api = APIS[self.api_key].name
            peer = self.request.peer
            self._authorizer.on_refused(principal, peer, api, operation, resource, name)
        return False

    def all_that_may(self, resource: Resource, name: str = CLUSTER_NAME) -> int:
        """The operations that the client may perform, as a bit field (KIP-430)."""
        allows, principal = self._authorizer.allows, self.request.principal
        return sum(
            1 << operation
            for operation in OPERATIONS[resource]
            if allows(principal, self._address, operation, resource, name)
        )

    def name_of(self, item: Any) -> str | None:
        """The resource name of a list element; None for the id of a topic that does not exist."""
        if isinstance(item, str):
            return item
        for field in _NAMES:
            value = getattr(item, field, None)
            if isinstance(value, str) and value:
                return value
            if isinstance(value, UUID) and value.int:
                return self.request.topic_name(value)
        return ""

    # -- responses

    def go_on(self) -> Answer:
        """The handler's response."""
        request = self.request
        if self.message is not request.message:
            request = request.with_message(self.message, request.version)
        return self._handler(request)

    def refuse(self, operation: Operation, resource: Resource, name: str = CLUSTER_NAME) -> Answer:
        """Reject the whole request."""
        error = ERRORS[resource]
        if not self.request.expects_response:
            raise CloseConnectionError(f"a write with acks=0 was refused, {error.name}")
        who = self.request.principal
        text = missing_right_text(str(who), words(operation), words(resource), name)
        return refusal(self.message, error, text)

    def without(self, field: str, refused: Iterable[Any], error: ErrorCode) -> list[Any]:
        """Remove ``refused`` from a list in the request; returns the errors for the response."""
        refused = list(refused)
        if not refused:
            return []
        gone = set(map(id, refused))
        part = type(self.message)()
        setattr(part, field, refused)
        kept = type(self.message)()
        for other in type(self.message).fields:
            setattr(kept, other.name, getattr(self.message, other.name))
        setattr(kept, field, [i for i in getattr(self.message, field) if id(i) not in gone])
        if not self.request.expects_response:
            raise CloseConnectionError(f"a write with acks=0 was refused, {error.name}")
        self.message = kept
        refusals: list[Any] = getattr(refusal(part, error, error.message), list_of(self.api_key))
        return refusals

    def partly(self, field: str, refusals: list[Any]) -> Answer:
        """Handle what remains in ``field``, if anything, and add ``refusals`` to the response."""
        if not refusals:
            return self.go_on()
        if not getattr(self.message, field):
            answer = RESPONSES[self.api_key]()
            setattr(answer, list_of(self.api_key), refusals)
            return answer

        def add(answer: Any) -> Message:
            setattr(
                answer, list_of(self.api_key), [*getattr(answer, list_of(self.api_key)), *refusals]
            )
            return answer  # type: ignore[no-any-return]

        return after(self.go_on(), add)

    def by_needs(self) -> Answer:
        """Follow the table: check what applies to the whole request, then each list element.

        This ends with the first list. Whatever ``when`` says, every right is required, except for
        alternatives.
        """
        needs = NEEDS[self.api_key]
        assert not isinstance(needs, NoRightNeeded)
        for need, alternative in zip(needs, [*needs[1:], None], strict=True):
            if need.when == ALTERNATIVELY:
                continue
            if (
                alternative is not None
                and alternative.when == ALTERNATIVELY
                and self._may(alternative.operation, alternative.resource, CLUSTER_NAME, True)
            ):
                continue
            value = getattr(self.message, need.field) if need.field else CLUSTER_NAME
            if isinstance(value, list):
                return self._each(need, value)
            if value is not None and not self._may(need.operation, need.resource, value, False):
                return self.refuse(need.operation, need.resource, value)
        return self.go_on()

    def _each(self, need: Need, items: list[Any]) -> Answer:
        refused = [
            item
            for item in items
            if (name := self.name_of(item)) is not None
            and not self._may(need.operation, need.resource, name, False)
        ]
        if not refused:
            return self.go_on()
        return self.partly(need.field, self.without(need.field, refused, ERRORS[need.resource]))


def after(answer: Answer, change: Callable[[Any], Message]) -> Answer:
    """Apply ``change`` to the response, now or when it is available."""
    if answer is None or isinstance(answer, Message):
        return None if answer is None else change(answer)
    return _later(answer, change)


async def _later(answer: Awaitable[Message], change: Callable[[Any], Message]) -> Message:
    return change(await answer)


@cache
def list_of(api_key: ApiKey) -> str:
    """The list in the response that has an error code for each element of the request."""
    response: StructType = RESPONSES[api_key]
    *_, newest = [
        field.name
        for field in response.fields
        if field.is_array and field.element is not None and can_fail(field.element)
    ]
    return newest


@cache
def _is_declared(api_key: ApiKey, operation: int, resource: int) -> bool:
    needs = NEEDS[api_key]
    return not isinstance(needs, NoRightNeeded) and any(
        (need.operation, need.resource) == (operation, resource) for need in needs
    )
