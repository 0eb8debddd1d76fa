"""Handlers in child processes: whatever one does is charged to its job, and none is left behind."""

from __future__ import annotations

import asyncio
import logging
import os
import subprocess
import sys
import uuid
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path

import psutil
import pytest

import pegel
from dev.support.processes import WAIT
from dev.support.waiting import wait_until
from pegel.queues.calls.handler import Handler
from pegel.queues.calls.processes import Processes
from tests.client.queues.child_handlers import handle

pytestmark = pytest.mark.process
ROOT = Path(__file__).resolve().parents[3]


def job(value):
    return pegel.Job("t", uuid.UUID(int=1), 0, 0, 0, None, value.encode(), (), 1)


@asynccontextmanager
async def running_child() -> AsyncIterator[Processes]:
    caller = Processes(Handler(handle, None), 1, None)
    try:
        await caller.start()
        yield caller
    finally:
        await caller.close()


def have_ended(pids):
    for pid in pids:
        with suppress(psutil.NoSuchProcess):
            if psutil.Process(int(pid)).status() != psutil.STATUS_ZOMBIE:
                return False
    return True


@pytest.mark.ci
def test_every_way_in_which_a_call_can_end(caplog):
    caplog.set_level(logging.INFO, "shop")
    expected = {
        "raises": "Unpicklable: too long",
        "rejects": "no such customer",
        "forgets": "the `async def` never_runs was called but never awaited",
        "forks": "KeyError: 'only the fork has returned'",
        "exits": "its process exited with code 0",
        "is killed": "its process was killed by SIGKILL, perhaps for lack of memory",
        "exits in a task": "SystemExit: 3",  # the next job must not get that error too
    }

    async def body() -> None:
        async with running_child() as caller:
            for value, says in expected.items():
                failure = await caller.attempt(job(value))
                assert (failure.text[: len(says)], failure.is_final) == (says, value == "rejects")
                assert value != "raises" or "child_handlers.py" in str(failure.error)
            for value in ("awaits", "awaits", "is signalled", "logs"):
                assert await caller.attempt(job(value)) is None
            (child,) = caller._children  # one that dies between two jobs is charged to neither
            child._process.kill()
            await child._life
            assert await caller.attempt(job("good")) is None

    asyncio.run(body())
    assert caplog.record_tuples == [("shop", logging.INFO, "order 17")]


@pytest.mark.ci
async def test_printed_lines_stay_whole_and_survive_a_crash(capfd):
    async with running_child() as caller:
        await caller.attempt(job("prints"))
    assert capfd.readouterr().out == "a line of another child\norder 17 is done\n"


@pytest.mark.ci
@pytest.mark.parametrize("end", ["timeout", "cancellation"])
async def test_a_call_is_ended_with_its_subprocesses(caplog, monkeypatch, end):
    limits = []

    def noted_timeout(_seconds):
        limits.append(asyncio.timeout_at(None))
        return limits[-1]

    async with running_child() as caller:
        monkeypatch.setattr("pegel.queues.calls.processes.time_limit", noted_timeout)
        attempt = asyncio.create_task(caller.attempt(job("hangs")))
        while not caplog.messages:
            await asyncio.sleep(0.01)
        if end == "timeout":
            limits[0].reschedule(0)
            assert (await attempt).text.startswith("TimeoutError")
        else:
            attempt.cancel()
            await asyncio.wait([attempt])
        wait_until(lambda: have_ended(caplog.messages[0].split()), "all processes have ended")


@pytest.mark.ci
async def test_a_signal_to_all_processes_does_not_end_those_that_are_starting(monkeypatch):
    class Signalled(subprocess.Popen):
        def __init__(self, *arguments, **options):
            super().__init__(*arguments, **options)
            self.terminate()

    monkeypatch.setattr(subprocess, "Popen", Signalled)
    async with running_child() as caller:
        assert await caller.attempt(job("is signalled")) is None
        assert [child.is_usable for child in caller._children] == [True]


PROGRAM = """
import logging, sys, pegel
from tests.client.queues import child_handlers

def handle(job):
    child_handlers.handle(job)

if {condition}:
    logging.basicConfig(stream=sys.stdout, format="%(message)s")
    def guarded(job): ...
    with pegel.Client(sys.argv[1]) as client:
        client.work("jobs", {handler}, group="g", processes=1)
"""


def start(folder, bootstrap, condition, handler="handle"):
    (folder / "program.py").write_text(PROGRAM.format(condition=condition, handler=handler))
    return subprocess.Popen(
        [sys.executable, "program.py", bootstrap],
        cwd=folder,
        env=os.environ | {"PYTHONPATH": str(ROOT)},
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )


@pytest.mark.ci
def test_a_child_that_holds_the_gil_does_not_outlive_a_killed_worker(kafka, tmp_path):
    kafka.write("jobs", b"hangs")
    with start(tmp_path, kafka.bootstrap, "__name__ == '__main__'") as worker:
        try:
            pids = worker.stdout.readline().split()
            assert (len(pids), have_ended(pids)) == (2, False)
        finally:
            worker.kill()
    wait_until(lambda: have_ended(pids), "all processes have ended")


@pytest.mark.ci
@pytest.mark.parametrize(
    ("condition", "handler", "says"),
    [("True", "handle", "put that under"), ("__name__ == '__main__'", "guarded", "not under")],
)
def test_a_script_is_told_what_belongs_under_its_guard(kafka, tmp_path, condition, handler, says):
    with start(tmp_path, kafka.bootstrap, condition, handler) as worker:
        try:
            _, errors = worker.communicate(timeout=WAIT)
        finally:
            worker.kill()
    assert (worker.returncode, f"{says} `if __name__" in errors.splitlines()[-1]) == (1, True)
