"""Creates and deletes topics, one after the other, while other load is running."""

from __future__ import annotations

import asyncio
import contextlib
import threading
import time
from collections import Counter
from types import TracebackType

import pegel
from pegel.config import ClientOptions
from pegel.errors import PegelError
from pegel_bench.load.access import access

_PAUSE = 0.2
_TIMEOUT = 30.0


class TopicChurn:
    """Creates and deletes topics in a thread, within ``with``; then it has the results.

    Attributes:
        seconds: duration of each successful change.
        failed: error to number of changes.
        elections: how often the controllers elected a new leader, -1 if unknown.
        doubtful: topics that may still exist, because a change has failed.
    """

    def __init__(self, bootstrap: str, prefix: str) -> None:
        self.seconds: list[float] = []
        self.failed: Counter[str] = Counter()
        self.elections = -1
        self.doubtful: list[str] = []
        self._bootstrap, self._prefix = bootstrap, prefix
        self._ends = threading.Event()
        self._thread = threading.Thread(target=lambda: asyncio.run(self._run()), daemon=True)

    def __enter__(self) -> TopicChurn:
        self._thread.start()
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self._ends.set()
        self._thread.join()

    async def _run(self) -> None:
        options = ClientOptions(client_id="pegel-bench", request_timeout=_TIMEOUT)
        async with pegel.AsyncClient(self._bootstrap, options=options, **access()) as client:
            before = await _controller_epoch(client)
            number = 0
            while not self._ends.is_set():
                name = f"{self._prefix}-{number}"
                number += 1
                is_created = await self._time(client.create_topic(name, partitions=1))
                if not is_created or not await self._time(client.delete_topic(name)):
                    self.doubtful.append(name)
                await asyncio.sleep(_PAUSE)
            after = await _controller_epoch(client)
            if before >= 0 and after >= 0:
                self.elections = after - before

    async def _time(self, change: object) -> bool:
        assert asyncio.iscoroutine(change)
        started = time.monotonic()
        try:
            await change
        except PegelError as error:
            self.failed[type(error).__name__ + ": " + " ".join(str(error).split())[:80]] += 1
            return False
        self.seconds.append(time.monotonic() - started)
        return True


async def _controller_epoch(client: pegel.AsyncClient) -> int:
    with contextlib.suppress(PegelError):
        return (await client.admin.describe_quorum()).leader_epoch
    return -1
