"""Checks that a test leaves no tasks behind on its event loop."""

from __future__ import annotations

import asyncio

# A connection that is being accepted during the shutdown takes a few more turns of the loop.
TURNS = 20


async def assert_no_task_is_left() -> None:
    for _ in range(TURNS):
        await asyncio.sleep(0)
        left = asyncio.all_tasks() - {asyncio.current_task()}
        if not left:
            return
    raise AssertionError(f"still there: {left}")
