"""Waiting for one result, and for a notification."""

from __future__ import annotations

import asyncio
import gc
from contextlib import suppress

import pytest

from pegel.runtime.scheduling import timeouts
from pegel.runtime.scheduling.timeouts import BroadcastEvent, shielded, time_limit, unless, within


async def test_a_result_in_time_is_returned_and_leaves_no_timer() -> None:
    loop = asyncio.get_running_loop()
    future: asyncio.Future[int] = loop.create_future()
    loop.call_soon(future.set_result, 7)
    assert await within(future, 60.0) == 7
    assert all(timer.cancelled() for timer in loop._scheduled)  # type: ignore[attr-defined]


async def test_a_timeout_cancels_the_future() -> None:
    future: asyncio.Future[int] = asyncio.get_running_loop().create_future()
    with pytest.raises(TimeoutError):
        await within(future, 0.0)
    assert future.done()


async def test_a_notification_wakes_everybody_who_waits_and_nobody_later() -> None:
    event = BroadcastEvent()
    waiting = [asyncio.ensure_future(event.wait()) for _ in range(3)]
    await asyncio.sleep(0)
    event.notify_all()
    await asyncio.gather(*waiting)
    with pytest.raises(TimeoutError):
        await event.wait(0.0)
    late = asyncio.ensure_future(event.wait())
    await asyncio.sleep(0)
    late.cancel()
    await asyncio.gather(late, return_exceptions=True)
    assert not event._waiters


def test_a_task_cancelled_twice_leaves_no_error_behind() -> None:
    """Otherwise a program that closes its client at the end may print a traceback."""
    told: list[object] = []

    async def work() -> None:
        try:
            await asyncio.Event().wait()
        except asyncio.CancelledError:
            await asyncio.sleep(0.01)
            raise ValueError("closed meanwhile") from None

    async def doubt() -> None: ...

    async def main() -> None:
        loop = asyncio.get_running_loop()
        loop.set_exception_handler(lambda _loop, context: told.append(context))
        waiting = asyncio.create_task(unless(work(), doubt, 60.0))
        for _ in range(2):
            await asyncio.sleep(0.001)
            waiting.cancel()
        await asyncio.wait([waiting])
        await asyncio.sleep(0.05)
        gc.collect()

    asyncio.run(main())
    assert told == []


@pytest.mark.parametrize("outcome", ["result", "error", "cancelled"])
async def test_shielded_work_outlives_a_waiter_and_its_error_is_not_logged(outcome: str) -> None:
    loop, logged = asyncio.get_running_loop(), []
    loop.set_exception_handler(lambda _loop, context: logged.append(context))
    work = loop.create_future()
    impatient, patient = shielded(work), shielded(work)
    impatient.cancel()
    await asyncio.sleep(0)
    assert not work.done()
    if outcome == "result":
        work.set_result(7)
        assert await patient == await shielded(work) == 7
    else:
        work.cancel() if outcome == "cancelled" else work.set_exception(OSError())
        with pytest.raises(asyncio.CancelledError if outcome == "cancelled" else OSError):
            await patient
    assert logged == []


@pytest.mark.parametrize("is_cancelled_again", [False, True])
async def test_a_limit_in_a_cancelled_task_ends_only_its_own_block(is_cancelled_again):
    went_on = []

    async def clean_up():
        task = asyncio.current_task()
        try:
            task.cancel()
            await asyncio.Future()
        finally:
            if is_cancelled_again:  # in the same turn as the limit expires
                asyncio.get_running_loop().call_soon(task.cancel)
            with suppress(TimeoutError):
                async with time_limit(0):
                    await asyncio.Future()
            went_on.append(True)

    await asyncio.wait([task := asyncio.create_task(clean_up())])
    assert task.cancelled()
    assert bool(went_on) != is_cancelled_again


def test_a_coroutine_within_a_limit_can_be_closed_after_its_loop() -> None:
    async def wait() -> None:
        async with timeouts._CorrectedTimeout(None):
            await asyncio.sleep(0)

    async def begin() -> None:
        abandoned.send(None)

    abandoned = wait()
    asyncio.run(begin())
    abandoned.close()
    assert abandoned.cr_frame is None
