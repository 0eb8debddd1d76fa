"""Handles a request as far as its client is authorized."""

from __future__ import annotations

from pegel.protocol.schema import Message
from pegel_broker.handlers.authorization.authorized_request import AuthorizedRequest
from pegel_broker.handlers.authorization.needs import NEEDS, NoRightNeeded
from pegel_broker.handlers.authorization.special import SPECIAL
from pegel_broker.handlers.context import Answer, Handler, Request
from pegel_broker.security.authorizer import BrokerAuthorizer


def answer(
    authorizer: BrokerAuthorizer, handler: Handler[Message], request: Request[Message]
) -> Answer:
    """The response of ``handler``, without anything unauthorized."""
    if request.principal in authorizer.super_users:
        return handler(request)
    api_key = request.message.api_key
    if isinstance(NEEDS[api_key], NoRightNeeded):
        return handler(request)
    asking = AuthorizedRequest(authorizer, request, handler)
    special = SPECIAL.get(api_key)
    return asking.by_needs() if special is None else special(asking)
