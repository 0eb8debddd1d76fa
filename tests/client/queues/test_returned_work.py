"""Work that a handler returns in a collection belongs to its job."""

from __future__ import annotations

import asyncio

import pytest

from pegel.queues.calls.handler import awaited, is_pending


@pytest.mark.parametrize(
    "collect", [list, lambda parts: {"mails": (parts,)}, set, dict.fromkeys], ids=range(4)
)
async def test_a_failure_is_raised_after_all_parts_have_ended(collect):
    ended = []

    async def send(turns):
        for _ in range(turns):
            await asyncio.sleep(0)
        ended.append(turns)
        if not turns:
            raise ConnectionError

    result = collect([asyncio.create_task(send(0)), send(20)])
    assert is_pending(result)
    with pytest.raises(ConnectionError):
        await awaited(result)
    assert ended == [0, 20]


async def test_plain_data_and_cancelled_tasks_fail_nothing():
    result = [1, "text", {"error": ValueError()}]
    result.append(result)
    assert not is_pending(result)
    loser = asyncio.create_task(asyncio.Event().wait())
    loser.cancel()
    result += [loser, asyncio.sleep(0, ValueError())]
    assert await awaited(result) is result
