"""The client that answers single questions."""

from __future__ import annotations

import asyncio
from typing import cast

from pegel.client import AsyncClient
from pegel.metrics.access import Access
from pegel.metrics.http_types import HttpRequest
from pegel.metrics.site import SiteRequest
from pegel_addons.page.site.shared_client import SharedClient


class _Writing:
    """It has a record that nobody acknowledges."""

    async def close(self) -> None:
        await asyncio.Event().wait()


async def test_a_record_that_nobody_takes_does_not_hold_up_the_end_of_a_node() -> None:
    desk = SharedClient(lambda: cast(AsyncClient, _Writing()))
    asked = SiteRequest("POST", HttpRequest("/", (), ""), {}, b"")
    async with desk.client(asked, Access.CHANGE):
        pass
    async with asyncio.timeout(120):
        await desk.close()
    assert not desk.is_open
