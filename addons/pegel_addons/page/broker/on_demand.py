"""Loads a node's live page for its first viewer.

The page is a client of the cluster. With all that it imports, that takes several MB, and on most
nodes nobody ever opens it.
"""

from __future__ import annotations

from collections.abc import Callable

from pegel.metrics.access import Access
from pegel.metrics.http_types import HttpRequest, Page, json_page
from pegel.metrics.site import SiteRequest, Stream
from pegel.runtime.processes.threads import in_thread
from pegel_addons.page.site.paths import BODY_MAX, is_for_page
from pegel_broker.extension.addon import AddOnSite, SiteContext
from pegel_broker.monitoring.http.access import access_of


class OnDemandPage:
    """The ``page`` of a node's HTTP server. ``loaded`` is None until somebody has asked for it."""

    body_max = BODY_MAX

    def __init__(self, node: SiteContext) -> None:
        self._node = node
        self._is_offered = access_of(node.config) is not Access.NONE
        self.loaded: AddOnSite | None = None
        self._closed = False

    def serves(self, request: HttpRequest) -> bool:
        return self._is_offered and is_for_page(request)

    async def answer(self, asked: SiteRequest) -> Page | Stream:
        if self.loaded is None:
            # On a thread, as the broker has to serve clients and keep its lease meanwhile.
            new_page = await in_thread(_load)
            if self._closed:
                return json_page({"error": "this node is stopping"}, 503)
            self.loaded = self.loaded or new_page(self._node)  # another request may have been first
        return await self.loaded.answer(asked)

    async def close(self) -> None:
        self._closed = True
        if self.loaded is not None:
            await self.loaded.close()


def _load() -> Callable[[SiteContext], AddOnSite]:
    from pegel_addons.page.broker.routes import new_page

    return new_page
