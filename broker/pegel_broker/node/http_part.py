"""The HTTP listener of a node: metrics, health, JSON views, and the routes of add-ons."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable

from pegel.metrics.http import HttpServer
from pegel.metrics.listener import ListenerCounters
from pegel.text.parsing.addresses import is_loopback, write_address
from pegel_broker.extension.addon import AddOnSite, SiteContext
from pegel_broker.monitoring.http.access import open_to_all
from pegel_broker.monitoring.http.authenticator import new_authenticator
from pegel_broker.monitoring.http.server import OPEN_PATHS, last_page, routes
from pegel_broker.monitoring.metrics.components import NodeComponents
from pegel_broker.node.context import NodeContext
from pegel_broker.node.listening import Address, binding, warn_unencrypted

_log = logging.getLogger("pegel.broker")


class HttpPart:
    """Serves HTTP from before the node's other parts start until after they have stopped.

    Raises:
        NodeConfigError: the token file cannot be used.
    """

    def __init__(
        self,
        context: NodeContext,
        *,
        counters: ListenerCounters,
        components: Callable[[], NodeComponents],
    ) -> None:
        self._context = context
        config, addons = context.config, context.addons
        world = context.networks.of_pages(counters, encrypted=config.encrypts_pages)
        self.authenticator = new_authenticator(
            config, context.world, components, context.issuers.at()
        )
        for_sites = SiteContext(context.world, config, context.networks, components)
        self.page = _only(addon.page(for_sites) for addon in addons if addon.page)
        self.api = _only(addon.api(for_sites) for addon in addons if addon.api)
        quick, slow = routes(components, [addon.readings for addon in addons if addon.readings])
        self._server = HttpServer(
            world.network,
            world.new_disk_queue,
            quick,
            slow,
            counters=counters,
            authenticator=self.authenticator,
            open_paths=OPEN_PATHS,
            site=self.page,
            api=self.api,
        )

    async def start(self, address: Address) -> Address:
        """Listen, and return the bound address. Raises NodeError."""
        if not is_loopback(address[0]):
            self._warn_if_unsafe(address)
        with binding(address):
            return await self._server.start(*address)

    def _warn_if_unsafe(self, address: Address) -> None:
        config = self._context.config
        if not config.page_logins:
            _log.warning(
                "HTTP pages on %s without authentication: %s",
                write_address(*address),
                open_to_all(config),
            )
        elif not config.encrypts_pages:
            warn_unencrypted(address)

    async def close_sites(self) -> None:
        """End the work of add-ons, which needs the broker. Metrics and health stay available."""
        for site in (self.page, self.api):
            if site is not None:
                await site.close()

    async def close(self, hurried: Callable[[], bool]) -> None:
        """A node that has failed first waits for a last scrape, or until it is ``hurried``."""
        context = self._context
        if context.failed.done():
            await last_page(context.process_stats, context.world.clock, hurried)
        await self._server.close()


def _only(sites: Iterable[AddOnSite]) -> AddOnSite | None:
    found = list(sites)
    assert len(found) <= 1, "an HTTP server has at most one page and one interface for programs"
    return found[0] if found else None
