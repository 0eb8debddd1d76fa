"""The live page as a separate server, for any Kafka cluster that can be reached."""

from __future__ import annotations

from collections.abc import Callable

from pegel.client import AsyncClient
from pegel.metrics.access import Access
from pegel.metrics.http import HttpServer, text_page
from pegel.runtime import Clock, DiskQueue, Network
from pegel.schemas.reader import Schemas
from pegel_addons.page.site.answers import answers
from pegel_addons.page.site.live import Live
from pegel_addons.page.site.secret_path import BelowSecretPath
from pegel_addons.page.site.shared_client import SharedClient
from pegel_addons.page.site.site import PageSite


def new_page_server(
    open_client: Callable[[], AsyncClient],
    access: Access,
    clock: Clock,
    network: Network,
    new_queue: Callable[[str], DiskQueue],
    schemas: Schemas | None = None,
    *,
    secret: str,
) -> tuple[HttpServer, PageSite]:
    """Serves the page below ``/SECRET/``. Close the site before the server."""
    live = Live(open_client, clock, shows_groups=access >= Access.READ)
    site = PageSite(live, SharedClient(open_client), lambda: (access, ()), {}, answers(schemas))
    quick = {"/healthz": lambda _request: text_page("ok\n")}
    return HttpServer(network, new_queue, quick, {}, site=BelowSecretPath(site, secret)), site
