"""Admits requests: resolves their topic ids, checks the client's rights, and calls the handler.

Admission never pauses, so ids and rights are checked against one image. No right can be checked for
an id that this image lacks, because ACLs name topics. Such an id stays unknown for the rest of the
request, even if the broker learns of its topic meanwhile: see ``Request.topic_name``.
"""

from __future__ import annotations

from functools import cache
from typing import Any, Final
from uuid import UUID

from pegel.protocol.api_keys import APIS, ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.mypyc_support import Forwarded
from pegel.protocol.schema import Message, StructType
from pegel.security.acl.rules import Operation, Resource
from pegel_broker.config.principal import BROKER
from pegel_broker.handlers.authorization.authorized_request import AuthorizedRequest
from pegel_broker.handlers.authorization.needs import NEEDS, NoRightNeeded
from pegel_broker.handlers.authorization.special import SPECIAL
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.registry import handlers
from pegel_broker.handlers.request import Answer, Handler, Request

_HANDLERS: Final = handlers()
# These requests continue a session, which knows their topics: see ``read_error``.
_WITH_SESSION: Final = frozenset({ApiKey.FETCH, ApiKey.SHARE_FETCH, ApiKey.SHARE_ACKNOWLEDGE})


def answer(request: Request[Message]) -> Answer:
    """Admit a request to the handler of its API. Every request comes this way."""
    return admit(request, _HANDLERS[request.message.api_key])


async def answer_here(broker: Broker, message: Message) -> Message:
    """This broker's own response, as to another broker, in the newest version."""
    version, client_id = APIS[message.api_key].max_version, f"broker-{broker.node_id}"
    response = answer(Request(broker, message, version, client_id, "here", principal=BROKER))
    assert response is not None
    return response if isinstance(response, Message) else await Forwarded(response)


def admit(request: Request[Message], handler: Handler[Message]) -> Answer:
    """Return the response of ``handler`` to the authorized part of a request, with the refusals."""
    api_key, authorizer = request.message.api_key, request.broker.authorizer
    if api_key not in _WITH_SESSION:
        _resolve_topic_ids(request)
    if (
        authorizer is None
        or request.principal in authorizer.super_users
        or isinstance(NEEDS[api_key], NoRightNeeded)
    ):
        return handler(request)
    asking = AuthorizedRequest(authorizer, request, handler)
    special = SPECIAL.get(api_key)
    return asking.by_needs() if special is None else special(asking)


def read_error(request: Request[Message], topic_id: UUID, name: str = "") -> ErrorCode:
    """Admit one topic of a fetch session, by its name if it has one; return why not, or NONE.

    A client lists the topics of its session only once, but its rights may change at any time.
    """
    if not name:
        topic = request.broker.image.topics_by_id.get(topic_id)
        if topic is None:
            return ErrorCode.UNKNOWN_TOPIC_ID
        name = topic.name
    authorizer, right = request.broker.authorizer, (Operation.READ, Resource.TOPIC, name)
    if authorizer is None or authorizer.allows(request.principal, request.address, *right):
        return ErrorCode.NONE
    api = APIS[request.message.api_key].name
    authorizer.on_refused(request.principal, request.peer, api, *right)
    return ErrorCode.TOPIC_AUTHORIZATION_FAILED


def _resolve_topic_ids(request: Request[Message]) -> None:
    for path in _paths_to_topics(type(request.message), request.version):
        structs: list[Any] = [request.message]
        for field in path:
            structs = [inner for outer in structs for inner in getattr(outer, field) or ()]
        for struct in structs:
            if topic := request.broker.image.topics_by_id.get(struct.topic_id):
                request.admitted_topics[struct.topic_id] = topic.name


@cache
def _paths_to_topics(kind: StructType, version: int) -> list[tuple[str, ...]]:
    """For each struct with a topic id in this schema, the names of the arrays that lead to it."""
    paths: list[tuple[str, ...]] = []
    for field in kind.fields:
        if field.name == "topic_id" and field.in_version(version):
            paths.append(())
        elif field.is_array and field.element is not None:
            paths += [(field.name, *rest) for rest in _paths_to_topics(field.element, version)]
    return paths
