"""Reads and watches of shared state leave the event loop to others in between."""

from __future__ import annotations

import asyncio
from collections import Counter

import pytest

from dev.support.broker_session import HandClock
from pegel_addons.locks.broker.pacing import (
    BETWEEN_PAUSES,
    LARGE_PER_SECOND,
    RESPONSE_COST,
    SLICE,
    LargeReadPacing,
    SmallReadPacing,
)


@pytest.mark.parametrize("cost", [RESPONSE_COST, SLICE // 3, 2 * SLICE])
async def test_an_iteration_of_the_loop_does_one_slice_in_the_order_of_arrival(cost: int) -> None:
    slices, order, work, iteration = SmallReadPacing(HandClock()), [], Counter(), 0

    async def read(number: int) -> None:
        await slices.turn()
        slices.charge(cost)
        order.append(number)
        work[iteration] += cost

    tasks = [asyncio.create_task(read(number)) for number in range(200)]
    while not all(task.done() for task in tasks):
        await asyncio.sleep(0)
        iteration += 1
        for task in tasks[50:100]:  # their clients are gone
            task.cancel()
    assert order == [*range(50), *range(100, 200)]
    assert SLICE <= max(work.values()) < SLICE + cost


async def test_reads_pause_when_a_node_may_have_died_but_not_again_and_again(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("pegel_addons.locks.broker.pacing.ELECTION_PAUSE", 3_600.0)

    async def is_paused(slices: SmallReadPacing) -> bool:
        reading = asyncio.create_task(slices.turn())
        for _ in range(10):
            await asyncio.sleep(0)
        return reading.cancel()

    for later, expected in (BETWEEN_PAUSES / 2, False), (BETWEEN_PAUSES, True):
        clock = HandClock()
        slices = SmallReadPacing(clock)
        slices.pause()
        clock.now += 3_600.0 + later
        slices.pause()
        assert await is_paused(slices) == expected


async def test_a_large_read_waits_in_proportion_to_the_one_before(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    clock, began, sleep = HandClock(), [], asyncio.sleep

    async def pass_time(seconds: float) -> None:
        await sleep(0)
        clock.now += seconds

    spaced, start = LargeReadPacing(clock), clock.now

    async def read(seconds: int) -> None:
        await spaced.turn()
        began.append(clock.now - start)
        spaced.charge(seconds * LARGE_PER_SECOND)

    monkeypatch.setattr(asyncio, "sleep", pass_time)
    await asyncio.gather(read(2), read(1), read(1))
    clock.now += 10
    await read(1)
    assert began == [0, 2, 3, 13]
