"""An alarm follows its own clock, whatever the event loop's clock shows."""

import asyncio
import subprocess
import sys
import time
from math import inf

import pytest
import uvloop

from dev.simulation.cluster.kernel import Scheduler, SimLoop, Trace, bury
from pegel.runtime import clock
from pegel.runtime.scheduling.alarm import WAIT_MAX, Alarm


@pytest.mark.parametrize("new_loop", [asyncio.SelectorEventLoop, uvloop.new_event_loop])
@pytest.mark.parametrize("apart", [-10_000, 10_000])
async def test_an_alarm_rings_after_its_deadline_on_a_clock_of_another_origin(new_loop, apart):
    def now():
        return time.monotonic() + apart

    alarm = Alarm(now)
    for step in range(20):
        rung = asyncio.get_running_loop().create_future()
        deadline = now() + step * 0.0002
        alarm.set(deadline, lambda rung=rung: rung.set_result(now()))
        assert await rung >= deadline
        assert alarm.at == inf


@pytest.fixture
def simulated():
    """Yields a scheduler, a loop, and a function that sets one alarm and returns when it rang."""
    scheduler = Scheduler(Trace())
    loop, alarm, rung = SimLoop(scheduler, "laptop"), Alarm(lambda: scheduler.now), []

    def set_for(deadline):
        if deadline is None:
            loop.call_soon(alarm.cancel)
        else:
            loop.call_soon(alarm.set, deadline, lambda: rung.append(scheduler.now))
        scheduler.run_until(scheduler.now)
        return rung

    yield scheduler, loop, set_for
    bury([loop])


def test_the_earliest_deadline_counts_once(simulated):
    scheduler, _, set_for = simulated
    for deadline in (30, 5, 20):
        rung = set_for(deadline)
    scheduler.run_until(100)
    assert rung == [pytest.approx(5, abs=0.001)]


def test_a_cancelled_alarm_is_silent(simulated):
    scheduler, _, set_for = simulated
    set_for(5)
    scheduler.run_until(3)
    rung = set_for(None)
    scheduler.run_until(100)
    assert rung == []


def test_a_deadline_that_passes_during_a_sleep_is_noticed_on_waking(simulated):
    scheduler, loop, set_for = simulated
    rung = set_for(600)
    loop.sleep(1000)
    scheduler.run_until(1000 + WAIT_MAX)
    assert len(rung) == 1


def test_a_short_sleep_does_not_move_a_deadline(simulated):
    scheduler, loop, set_for = simulated
    rung = set_for(600)
    loop.sleep(100)
    scheduler.run_until(1000)
    assert rung == [pytest.approx(600, abs=0.001)]


def test_the_clock_of_macos_is_the_one_that_counts_sleep(monkeypatch):
    monkeypatch.setattr(sys, "platform", "darwin")
    assert clock._clock_that_counts_sleep() == time.CLOCK_MONOTONIC_RAW


@pytest.mark.process
@pytest.mark.linux("uses a time namespace")
def test_the_clock_of_linux_counts_sleep():
    """In this time namespace, the machine has been suspended for a day."""
    slept = ["unshare", "--user", "--map-root-user", "--time", "--boottime", "86400", "--fork"]
    if subprocess.run([*slept, "true"], capture_output=True, check=False).returncode:
        pytest.skip("needs time namespaces")
    program = "import time; from pegel.runtime.clock import RealClock as Clock\n"
    program += "awake = time.monotonic(); print(Clock().monotonic() - awake)"
    assert float(subprocess.check_output([*slept, sys.executable, "-c", program])) >= 86400
