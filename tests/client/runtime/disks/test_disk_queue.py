"""The queue of a real disk: a thread makes the calls, and the event loop gets the results."""

from __future__ import annotations

import asyncio
import threading

import pytest

from pegel.runtime.disks.disk import DiskResult, ThreadDiskQueue


async def test_calls_run_in_order_on_one_thread_and_complete_in_the_event_loop() -> None:
    queue = ThreadDiskQueue("test")
    made: list[tuple[int, int]] = []
    answered: list[tuple[int, int]] = []
    last = asyncio.get_running_loop().create_future()

    def call(number: int) -> int:
        made.append((number, threading.get_ident()))
        return number

    def done(outcome: DiskResult[int]) -> None:
        answered.append((outcome.result(), threading.get_ident()))

    for number in range(50):
        queue.run(lambda n=number: call(n), done)  # type: ignore[misc]
    queue.run(lambda: None, lambda _: last.set_result(None))
    await last
    queue.close()
    assert [number for number, _ in made] == [number for number, _ in answered]
    assert [number for number, _ in made] == list(range(50))
    assert {thread for _, thread in answered} == {threading.get_ident()}
    assert threading.get_ident() not in {thread for _, thread in made}


async def test_an_exception_is_the_result_of_a_call_and_is_raised_by_its_future() -> None:
    queue = ThreadDiskQueue("test")
    seen: list[BaseException | None] = []

    def fail() -> None:
        raise OSError("no room")

    queue.run(fail, lambda outcome: seen.append(outcome.error))
    with pytest.raises(OSError, match="no room"):
        await queue.submit(fail)
    assert [str(error) for error in seen] == ["no room"]
    queue.close()


async def test_a_failing_callback_does_not_prevent_the_next() -> None:
    queue = ThreadDiskQueue("test")
    loop = asyncio.get_running_loop()
    reported: list[object] = []
    loop.set_exception_handler(lambda _, context: reported.append(context["exception"]))
    held = threading.Event()

    def fail(_: DiskResult[bool]) -> None:
        raise ValueError("in the call back")

    queue.run(lambda: held.wait(10), fail)
    told = queue.submit(lambda: "told")
    held.set()
    assert await told == "told"
    assert [str(error) for error in reported] == ["in the call back"]
    queue.close()


async def test_a_closed_queue_accepts_nothing_and_a_cancelled_future_is_left_alone() -> None:
    queue = ThreadDiskQueue("test")
    held = threading.Event()
    future = queue.submit(lambda: held.wait(10))
    future.cancel()
    held.set()
    assert await queue.submit(lambda: "after") == "after"
    queue.close()
    with pytest.raises(RuntimeError, match="closed"):
        queue.run(lambda: None, lambda _: None)
