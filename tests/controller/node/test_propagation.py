"""Who waits for the metadata to reach every broker."""

from __future__ import annotations

import asyncio

from pegel_controller.node.propagation import MetadataPropagation


async def test_each_waits_for_its_own_index_and_costs_nothing_until_then() -> None:
    applied, asked = 0, list[int]()

    def behind(index: int) -> list[int]:
        asked.append(index)
        return [7] if applied < index else []

    propagation = MetadataPropagation(behind)
    waiting = {i: asyncio.create_task(propagation.wait(i, 60)) for i in (3, 1, 4, 2, 5)}
    await asyncio.sleep(0)
    waiting[2].cancel()
    await asyncio.gather(waiting.pop(2), return_exceptions=True)
    applied = 3
    asked.clear()
    propagation.check()
    await asyncio.gather(waiting[1], waiting[3])
    assert not waiting[4].done()
    assert asked == [1, 3, 4]
    await propagation.wait(5, 0.0)
    propagation.fail(ConnectionError("deposed"))
    left = await asyncio.gather(waiting[4], waiting[5], return_exceptions=True)
    assert [*map(str, left)] == ["deposed"] * 2
