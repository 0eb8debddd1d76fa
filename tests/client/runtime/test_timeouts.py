"""Waiting for one result, and for a notification."""

from __future__ import annotations

import asyncio
import gc

import pytest
import uvloop

from pegel.runtime.timeouts import BroadcastEvent, PromptWaiter, end_tasks, unless, within


def test_a_result_in_time_is_returned_and_leaves_no_timer() -> None:
    async def main() -> None:
        loop = asyncio.get_running_loop()
        future: asyncio.Future[int] = loop.create_future()
        loop.call_soon(future.set_result, 7)
        assert await within(future, 60.0) == 7
        assert all(timer.cancelled() for timer in loop._scheduled)  # type: ignore[attr-defined]

    asyncio.run(main())


def test_a_timeout_cancels_the_future() -> None:
    async def main() -> None:
        future: asyncio.Future[int] = asyncio.get_running_loop().create_future()
        with pytest.raises(TimeoutError):
            await within(future, 0.0)
        assert future.done()

    asyncio.run(main())


def test_a_notification_wakes_everybody_who_waits_and_nobody_later() -> None:
    async def main() -> None:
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

    asyncio.run(main())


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


@pytest.mark.parametrize("new_loop", [asyncio.new_event_loop, uvloop.new_event_loop])
@pytest.mark.parametrize(
    ("by_task", "expected"), [(False, ["woken", "set"]), (True, ["set", "woken"])]
)
def test_a_prompt_waiter_wakes_its_task_at_once_unless_another_task_runs(
    new_loop, by_task, expected
) -> None:
    async def main() -> None:
        waiter, order = PromptWaiter(), []

        async def wait() -> int:
            result = await waiter
            order.append("woken")
            assert asyncio.current_task() is task
            async with asyncio.timeout(60):
                await asyncio.sleep(0)
            return result

        def finish() -> None:
            waiter.set_result(7)
            order.append("set")

        task = asyncio.create_task(wait())
        await asyncio.sleep(0)
        if by_task:
            finish()
        else:
            asyncio.get_running_loop().call_soon(finish)
        assert await task == 7
        assert order == expected

    with asyncio.Runner(loop_factory=new_loop) as runner:
        runner.run(main())


def test_the_error_of_a_promptly_woken_task_stays_with_that_task() -> None:
    async def main() -> None:
        waiter, passed = PromptWaiter(), []

        async def fail() -> None:
            raise ValueError(await waiter)

        task = asyncio.create_task(fail())
        asyncio.get_running_loop().call_soon(lambda: passed.append(waiter.set_result("mine")))
        with pytest.raises(ValueError, match="mine"):
            await task
        assert passed == [None]

    asyncio.run(main())


def test_a_prompt_waiter_is_cancelled_with_its_task() -> None:
    async def main() -> None:
        waiter = PromptWaiter()
        task = asyncio.create_task(within(waiter, 60))
        await asyncio.sleep(0)
        await end_tasks([task])
        assert waiter.cancelled()

    asyncio.run(main())
