"""Coordinators load one at a time, the one with the fewest records left first."""

import asyncio

import pytest

from pegel_broker.coordinator.runtime.load_order import LoadOrder
from pegel_broker.coordinator.runtime.replaying import replay_batches


async def waiting_behind_a_turn(order, records_left, log):
    async def load(left):
        async with order.turn(left):
            log.append(("begins", left))
            await asyncio.sleep(0)
            log.append(("ends", left))

    tasks = [asyncio.create_task(load(left)) for left in records_left]
    await asyncio.sleep(0)
    return tasks


async def test_the_shortest_load_goes_first_and_alone():
    expected = [(what, left) for left in (3, 40, 900) for what in ("begins", "ends")]
    order, log = LoadOrder(), []
    async with order.turn(5):
        tasks = await waiting_behind_a_turn(order, [900, 3, 40], log)
        assert log == []
    await asyncio.gather(*tasks)
    assert log == expected


@pytest.mark.parametrize("has_its_turn", [False, True])
async def test_a_coordinator_that_is_unloaded_does_not_hold_up_the_others(has_its_turn):
    order, log = LoadOrder(), []
    async with order.turn(5):
        unloaded, other = await waiting_behind_a_turn(order, [1, 2], log)
        if not has_its_turn:
            unloaded.cancel()
    unloaded.cancel()
    await other
    async with order.turn(7):
        assert log == [("begins", 2), ("ends", 2)]


async def test_other_work_gets_a_turn_even_if_a_chunk_has_less_than_a_slice():
    other = asyncio.create_task(asyncio.Event().wait())
    other.cancel()
    await replay_batches(object(), [])
    assert other.done()
