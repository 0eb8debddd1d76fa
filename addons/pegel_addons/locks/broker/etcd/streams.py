"""Responses without an end: one JSON document a line, each in an HTTP chunk of its own."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator

from pegel.metrics.http_types import Page, json_page
from pegel.metrics.site import Reader
from pegel_addons.locks.broker.etcd.errors import EtcdError
from pegel_addons.locks.broker.etcd.fields import Json
from pegel_addons.locks.broker.etcd.writing import written

# How often to look whether a slow client has caught up. The server closes the connection of one
# that does not read at all.
_BEHIND_SECONDS = 0.05


class JsonStream:
    """Sends ``first`` at once, and then what ``results`` yields, as fast as the client reads it.

    So nothing is kept for slow clients: what they have not read yet has not been looked up either.
    """

    def __init__(self, first: Json | None, results: AsyncGenerator[Json, None]) -> None:
        self.head = Page(200, "application/json", b"")
        if first is not None:
            self.head = json_page({"result": first})
        self._results = results
        self._task: asyncio.Task[None] | None = None

    def on_reader(self, reader: Reader) -> None:
        self._task = asyncio.create_task(self._run(reader), name="etcd-stream")

    def on_gone(self) -> None:
        if self._task is not None:
            self._task.cancel()
            self._task = None  # Its traceback leads here, which would form a reference cycle.

    async def _run(self, reader: Reader) -> None:
        try:
            async for result in self._results:
                reader.send(await written({"result": result}))
                while reader.is_behind:  # noqa: ASYNC110 (the reader has no event for it)
                    await asyncio.sleep(_BEHIND_SECONDS)
        except EtcdError as error:
            reader.send(await written({"error": error.in_stream()}))
        finally:
            await self._results.aclose()
            reader.end()  # after any error: the client must not wait for more
