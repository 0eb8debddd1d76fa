"""The tests' clock skips idle waits, but never overtakes a thread."""

import asyncio
import threading

import pytest

from dev.support.steady_time import steady_time
from pegel.runtime.clock import RealClock

__all__ = ["steady_time"]

pytestmark = pytest.mark.linux("the clock skips only on Linux")


async def skipped_in(seconds: float) -> float:
    clock = asyncio.get_running_loop()._steady
    before = clock.skipped
    await asyncio.sleep(seconds)
    return clock.skipped - before


async def test_both_clocks_skip_an_idle_wait():
    await asyncio.to_thread(int)
    began_ms = RealClock().wall_ms()
    assert await skipped_in(5) > 0
    assert RealClock().wall_ms() - began_ms >= 4990


async def test_nothing_is_skipped_beside_a_thread():
    done = threading.Event()
    threading.Thread(target=done.wait, daemon=True).start()
    assert await skipped_in(0.1) == 0
    done.set()


async def test_nothing_is_skipped_beside_a_job_that_nobody_awaits():
    began, done = threading.Event(), threading.Event()
    job = asyncio.get_running_loop().run_in_executor(None, lambda: (began.set(), done.wait()))
    began.wait()
    job.cancel()
    skipped = await skipped_in(0.1)
    done.set()
    assert skipped == 0


@pytest.mark.real_time
async def test_a_marker_keeps_real_time():
    assert await skipped_in(0.1) == 0


@pytest.fixture(scope="module")
def shared() -> None: ...


async def test_a_shared_fixture_keeps_real_time(shared):
    assert await skipped_in(0.1) == 0
