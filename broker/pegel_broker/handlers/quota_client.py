"""Determines whom quotas apply to: clients, but not the brokers of the cluster."""

from __future__ import annotations

from pegel.protocol.schema import Message
from pegel_broker.config.principal import ANONYMOUS
from pegel_broker.handlers.request import Request
from pegel_broker.quota.exempt import is_watcher, only_brokers_ask
from pegel_controller.rpc.quota_messages import QuotaClient

# Maximum length of a client id for quotas. A longer one cannot have a quota of its own, and
# thousands are kept in memory.
MAX_CLIENT_ID = 1_025


def quota_user(request: Request[Message]) -> str:
    """The user name for quotas; ANONYMOUS without authentication."""
    return request.principal.partition(":")[2]


def client_id_of(request: Request[Message]) -> str:
    return (request.client_id or "")[:MAX_CLIENT_ID]


def quota_client(request: Request[Message], *, strict: bool = False) -> QuotaClient | None:
    """The client, for the controller, which limits how many partitions clients create and delete.

    ``strict``: this version of the request supports THROTTLING_QUOTA_EXCEEDED.
    """
    if not request.broker.quotas.active or is_exempt(request):
        return None
    return QuotaClient(quota_user(request), client_id_of(request), strict)


def is_exempt(request: Request[Message]) -> bool:
    """Whether the request is from a broker, or from a client that has not authenticated yet."""
    session, message = request.session, request.message
    if session is not None:
        return session.is_broker or session.user is None
    if request.principal != ANONYMOUS:
        return False  # a client certificate; brokers authenticate if clients do
    return only_brokers_ask(message, request.version) or is_watcher(
        request.client_id or "", request.broker.image.brokers
    )
