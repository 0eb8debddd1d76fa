"""Work beyond the budget of a turn begins in later turns."""

from __future__ import annotations

import asyncio

from pegel.runtime.scheduling.turn_budget import TurnBudget


async def test_callers_go_on_in_order_and_a_few_at_a_time() -> None:
    budget, begun = TurnBudget(3), list[int]()

    async def work(number: int) -> None:
        await budget.take()
        begun.append(number)

    tasks = [asyncio.create_task(work(number)) for number in range(20)]
    await asyncio.sleep(0)
    tasks[5].cancel()
    before = 0
    while not tasks[-1].done():
        assert len(begun) - before <= 3
        before = len(begun)
        await asyncio.sleep(0)
    assert begun == [number for number in range(20) if number != 5]


async def test_negligible_work_counts_towards_the_next_turn() -> None:
    budget = TurnBudget(10, negligible=2)
    budget.spend(1)
    await asyncio.sleep(0)
    budget.spend(9)
    assert budget.is_spent
    await asyncio.sleep(0)
    assert not budget.is_spent
