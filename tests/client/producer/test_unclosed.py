"""What becomes of records when a process ends with a producer that nobody closed."""

from __future__ import annotations

import asyncio
from typing import Any, cast

from pegel.producer import closing


class _Sender:
    """A callback sends more records when the last ones are acknowledged, twice."""

    def __init__(self) -> None:
        self.flushes = self.handed_over = 0

    def arriving(self) -> int:
        return self.handed_over

    left = arriving

    async def flush(self) -> None:
        self.flushes += 1
        self.handed_over = 0
        if self.flushes < 3:
            asyncio.get_running_loop().call_soon(setattr, self, "handed_over", 5)


async def test_what_callbacks_send_at_the_end_is_flushed_as_well() -> None:
    sender = _Sender()
    await closing.flush_all(cast(Any, sender))
    assert (sender.flushes, sender.handed_over) == (3, 0)
