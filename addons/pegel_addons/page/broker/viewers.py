"""The identity with which a node's live page accesses the cluster.

The state of the cluster is requested as the node itself, as for its other pages. Records, groups,
settings and changes are requested with the viewer's own credentials, so that their ACLs apply.
"""

from __future__ import annotations

import asyncio
import base64
import binascii
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager

from pegel.client import AsyncClient
from pegel.metrics.access import Access
from pegel.metrics.site import SiteRequest
from pegel.security.credentials import (
    Credentials,
    Plain,
    Scram256,
    Scram512,
)
from pegel_addons.page.site.shared_client import NotAllowedError, SharedClient
from pegel_broker.config.node_config import NodeConfig
from pegel_broker.monitoring.http.access import identifies_clients

USERS_MAX = 16
_WAYS: dict[str, Callable[[str, str], Credentials]] = {
    "SCRAM-SHA-512": Scram512,
    "SCRAM-SHA-256": Scram256,
    "PLAIN": Plain,
}
_LOG_IN = (
    "this cluster requires authentication: log in to this page with a user's name and password, "
    "for which http.authentication must allow basic"
)


def password_way(config: NodeConfig) -> Callable[[str, str], Credentials] | None:
    """The best password mechanism that the brokers accept; None if there is none."""
    return next((way for name, way in _WAYS.items() if name in config.mechanisms), None)


class ViewersClients:
    """The clients with which the page acts for its viewers.

    ``open_own`` opens the node's own client, ``open_client`` a user's or an anonymous one.
    """

    def __init__(
        self,
        config: NodeConfig,
        open_own: Callable[[], AsyncClient],
        open_client: Callable[[Credentials | None], AsyncClient],
    ) -> None:
        self._config = config
        self._open_client = open_client
        self._own = SharedClient(open_own)
        # Most recently used last.
        self._users: dict[str, SharedClient] = {}

    def client(
        self, asked: SiteRequest, access: Access
    ) -> AbstractAsyncContextManager[AsyncClient]:
        if access is Access.LOOK:
            return self._own.client(asked, access)
        shown = asked.headers.get("authorization", "") if identifies_clients(self._config) else ""
        desk = self._users.pop(shown, None)
        if desk is None:
            credentials = self._credentials(shown) if identifies_clients(self._config) else None
            desk = SharedClient(lambda: self._open_client(credentials))
        self._users[shown] = desk
        return desk.client(asked, access)

    def _credentials(self, shown: str) -> Credentials:
        """Raises NotForYouError."""
        way = password_way(self._config)
        kind, _, text = shown.partition(" ")
        if way is None or kind.lower() != "basic":
            raise NotAllowedError(_LOG_IN)
        try:
            user, _, password = base64.b64decode(text, validate=True).decode().partition(":")
        except (binascii.Error, UnicodeDecodeError):
            raise NotAllowedError(_LOG_IN) from None
        if len(self._users) >= USERS_MAX:
            idle = next((name for name, desk in self._users.items() if not desk.is_open), None)
            if idle is None:
                raise NotAllowedError(
                    f"this page already serves {USERS_MAX} users, which is its limit"
                )
            del self._users[idle]
        return way(user, password)

    async def close(self) -> None:
        await asyncio.gather(*(desk.close() for desk in (self._own, *self._users.values())))
