"""The client that answers browsers' requests; it stays open for a while after its last use."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager, suppress
from typing import Protocol

from pegel.client import AsyncClient
from pegel.errors import PegelError
from pegel.metrics.access import Access
from pegel.metrics.site import SiteRequest
from pegel.runtime.scheduling.timeouts import time_limit

_KEPT_SECONDS = 30.0
# Short, since nobody waits for the results of records in flight any more, and the node wants to
# exit.
_CLOSE_SECONDS = 0.5


class NotAllowedError(Exception):
    """The user is not authorized; the text says what to do about it."""


class Clients(Protocol):
    """Provides the client for a user's request."""

    def client(
        self, asked: SiteRequest, access: Access
    ) -> AbstractAsyncContextManager[AsyncClient]:
        """A client with ``access`` on behalf of the user. Raises NotForYouError."""
        ...

    async def close(self) -> None: ...


class SharedClient:
    """One client for all users."""

    def __init__(self, open_client: Callable[[], AsyncClient]) -> None:
        self._open_client = open_client
        self._client: AsyncClient | None = None
        self._users = 0
        self._leaving: asyncio.TimerHandle | None = None
        self._closing: set[asyncio.Task[None]] = set()

    @property
    def is_open(self) -> bool:
        return self._client is not None

    @asynccontextmanager
    async def client(self, _asked: SiteRequest, _access: Access) -> AsyncIterator[AsyncClient]:
        if self._leaving is not None:
            self._leaving.cancel()
            self._leaving = None
        if self._client is None:
            self._client = self._open_client()
        self._users += 1
        try:
            yield self._client
        finally:
            self._users -= 1
            if not self._users and self._client is not None:
                loop = asyncio.get_running_loop()
                self._leaving = loop.call_later(_KEPT_SECONDS, self._leave)

    def _leave(self) -> None:
        task = asyncio.get_running_loop().create_task(self.close(), name="page desk")
        self._closing.add(task)
        task.add_done_callback(self._closing.discard)

    async def close(self) -> None:
        if self._leaving is not None:
            self._leaving.cancel()
            self._leaving = None
        client, self._client = self._client, None
        if client is not None:
            with suppress(PegelError, TimeoutError):
                async with time_limit(_CLOSE_SECONDS):
                    await client.close()
