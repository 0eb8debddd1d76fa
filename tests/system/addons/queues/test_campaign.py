"""Workers as real processes: a small campaign, the guide's service, signals and rights."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from collections import Counter
from contextlib import suppress
from pathlib import Path

import pytest
from click.testing import CliRunner

import pegel
from dev.campaigns.addons.queues.campaign import play
from dev.campaigns.addons.queues.guide import survive_outage
from dev.campaigns.addons.queues.judge import STILL_RUNNING, memory_problems, overlaps, problems
from dev.campaigns.runner import ROOT
from dev.support.processes import WAIT
from pegel.testing.suite.kafka import Kafka
from pegel_addons.queues.cli.work_command import work

pytestmark = pytest.mark.ci

# Says that it has begun a job, and finishes it when its input ends. Signals are for the worker:
# they still end a child, and the child's do not stop the worker.
PROGRAM = """
import os, signal, pegel

def handle(job):
    if not (child := os.fork()):
        signal.raise_signal(signal.SIGTERM)
        os._exit(0)
    if os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) != -signal.SIGTERM:
        os._exit(3)
    print("begun", flush=True)
    os.read(0, 1)

if __name__ == "__main__":
    with pegel.Client(os.environ["PEGEL_BOOTSTRAP"]) as client:
        client.work("jobs", handle, group="g")
"""
BLOCKING_PROGRAM = """
import os

async def handle(job):
    if job.value != b"blocks":
        raise ValueError(job.value.decode())
    print("begun", flush=True)
    os.read(0, 1)
"""
SCRIPT = ["program.py"]
COMMAND = ["-m", "pegel", "work", "program:handle", "--topic", "jobs", "--group", "g"]


@pytest.mark.nightly
@pytest.mark.process
@pytest.mark.timeout(900)
def test_a_small_campaign(tmp_path: Path) -> None:
    result = play(tmp_path, count=300, rounds=1, long=0.0, seed=0)
    assert not result.problems
    assert result.faults["crashed workers"]


def test_the_judge_notices_what_is_wrong() -> None:
    jobs = ["good 0", "good 1", "good 2", "fails 3", "fails 4"]
    begun = Counter({"fails 3": 3, "fails 4": 2})
    found = problems(jobs, begun, Counter(["good 0"]), {job: ["error"] for job in jobs[2:]})
    assert [text.split("'")[1] for text in found] == ["good 1", "good 2", "fails 4"]
    assert list(problems(["long 0"], Counter({"long 0": 2}), Counter(["long 0"]), {}))
    letters = {
        "hangs-once 0": [STILL_RUNNING],
        "hangs-once 1": [STILL_RUNNING],  # in a task or a child process
        "hangs-once 2": ["another error"],
        "hangs 3": ["another error"],
    }
    on_threads = letters.keys() - {"hangs-once 1"}
    found = problems(letters, Counter(list(letters)), Counter(), letters, on_threads)
    assert [text.split("'")[1] for text in found] == ["hangs-once 1", "hangs-once 2", "hangs 3"]
    assert list(overlaps(Counter([("threads.0", "hangs 0")])))
    assert len(list(memory_problems({"small": 50_000_000, "large": 300_000_000}))) == 1


@pytest.mark.nightly
@pytest.mark.process
def test_the_service_of_the_guide_outlasts_an_outage(tmp_path: Path) -> None:
    """``make tool NAME=jobs`` does this with an outage of a minute."""
    assert survive_outage(tmp_path, orders=10, seconds=0.0) >= 10


@pytest.mark.process
@pytest.mark.parametrize(
    ("arguments", "signals", "code"),
    [
        (SCRIPT, [signal.SIGTERM], 0),
        pytest.param(SCRIPT, [signal.SIGINT], -signal.SIGINT, marks=pytest.mark.nightly),
        pytest.param(COMMAND, [signal.SIGINT], 0, marks=pytest.mark.nightly),
        pytest.param(COMMAND, [signal.SIGTERM, signal.SIGINT], 1, marks=pytest.mark.nightly),
    ],
)
def test_a_signal_finishes_the_job_or_gives_it_back(
    kafka: Kafka, tmp_path: Path, arguments: list[str], signals: list[int], code: int
) -> None:
    kafka.write("jobs", b"job")
    (tmp_path / "program.py").write_text(PROGRAM)
    with subprocess.Popen(
        [sys.executable, *arguments],
        cwd=tmp_path,
        env=os.environ | {"PEGEL_BOOTSTRAP": kafka.bootstrap, "PYTHONPATH": str(ROOT)},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.default_int_handler),  # noqa: PLW1509
    ) as worker:
        try:
            assert worker.stdout.readline() == b"begun\n"
            for number in signals:
                worker.send_signal(number)
            if code == 0:
                worker.stdin.close()
            assert worker.wait(WAIT) == code
        finally:
            worker.kill()
    with pegel.Client(**kafka.pegel()) as client:
        assert [lag.records for lag in client.admin.group_lag("g")] == [0 if code == 0 else 1]


@pytest.mark.nightly
@pytest.mark.process
def test_a_third_signal_ends_a_worker_whose_event_loop_is_blocked(
    kafka: Kafka, tmp_path: Path
) -> None:
    """The job before it fails, with an error that would clear the terminal."""
    kafka.write("jobs", b"\x1b[2J")
    kafka.write("jobs", b"blocks")
    (tmp_path / "program.py").write_text(BLOCKING_PROGRAM)
    with subprocess.Popen(
        [sys.executable, *COMMAND, "--attempts", "1"],
        cwd=tmp_path,
        env=os.environ | {"PEGEL_BOOTSTRAP": kafka.bootstrap, "PYTHONPATH": str(ROOT)},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
    ) as worker:
        try:
            assert worker.stdout.readline() == b"begun\n"
            while worker.poll() is None:  # signals that come together count as one
                worker.terminate()
                with suppress(subprocess.TimeoutExpired):
                    worker.wait(0.1)
        finally:
            worker.kill()
        log = worker.stderr.read()
    assert (worker.returncode, b"stopped without waiting" in log) == (1, True)
    assert (b"\x1b" in log, rb"ValueError: \x1b[2J" in log) == (False, True)


ENDING_PROGRAM = """
import asyncio, ctypes, sys, time
from pegel_addons.queues.cli import watchdog

watchdog.GRACE, watchdog._LOOK = 2.0, 0.1

async def step():
    sys.exit(0)

async def handle(job):
    match job.value:
        case b"blocks":
            time.sleep(600)
        case b"holds the GIL":
            ctypes.PyDLL(None).sleep(600)
        case b"exits":
            await asyncio.gather(step())
"""


@pytest.mark.process
@pytest.mark.parametrize(
    ("job", "says"),
    [
        (b"blocks", "has blocked the event loop"),
        pytest.param(b"holds the GIL", "in handle", marks=pytest.mark.nightly),
        (b"exits", "has ended the event loop"),
    ],
)
def test_a_worker_whose_event_loop_is_lost_exits_with_an_error(
    kafka: Kafka, tmp_path: Path, job: bytes, says: str
) -> None:
    kafka.write("jobs", job)
    (tmp_path / "program.py").write_text(ENDING_PROGRAM)
    worker = subprocess.run(
        [sys.executable, *COMMAND, "--job-timeout", "1"],
        cwd=tmp_path,
        env=os.environ | {"PEGEL_BOOTSTRAP": kafka.bootstrap, "PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
        timeout=WAIT,
        check=False,
    )
    assert (worker.returncode, says in worker.stderr) == (1, True)


DECORATED_PROGRAM = """
import logging, os

def task(function):
    return lambda job: function(job)

@task
def handle(job):
    logging.getLogger("shop").info("sending %s", job.value)
    os.kill(int(job.value), 15)
"""


@pytest.mark.process
@pytest.mark.parametrize(
    "more", [["--processes", "1"], pytest.param([], marks=pytest.mark.nightly)]
)
def test_the_command_shows_the_log_lines_of_a_decorated_function(
    kafka: Kafka, tmp_path: Path, more: list[str]
) -> None:
    """The job has the worker's process id, and stops it."""
    kafka.topic("jobs")
    (tmp_path / "program.py").write_text(DECORATED_PROGRAM)
    with subprocess.Popen(
        [sys.executable, *COMMAND, "--value-deserializer", "pegel:from_json", *more],
        cwd=tmp_path,
        env=os.environ | {"PEGEL_BOOTSTRAP": kafka.bootstrap, "PYTHONPATH": str(ROOT)},
        stderr=subprocess.PIPE,
        text=True,
    ) as worker:
        try:
            kafka.write("jobs", b"%d" % worker.pid)
            _, log = worker.communicate(timeout=WAIT)
        finally:
            worker.kill()
    assert (worker.returncode, log.count(f"INFO shop: sending {worker.pid}")) == (0, 1)


def test_a_module_that_exits_on_import_is_an_error(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    (tmp_path / "script_that_exits.py").write_text("raise SystemExit(0)")
    monkeypatch.syspath_prepend(tmp_path)
    result = CliRunner().invoke(work, ["script_that_exits:main", "--topic", "t", "--group", "g"])
    assert (result.exit_code, "cannot be imported" in result.output) == (1, True)


@pytest.mark.parametrize(
    ("name", "says"),
    [
        ("billing", "is not module:function"),
        ("src/billing.py:send", "is not module:function"),
        ("no_such_module.py:send", "there is no module 'no_such_module.py'"),
        ("json:send", "the module 'json' has no 'send'"),
        ("json:__name__", "handler must be a function"),
        ("os:getpid", "must take one argument"),
    ],
)
def test_a_function_that_the_command_cannot_call(
    monkeypatch: pytest.MonkeyPatch, name: str, says: str
) -> None:
    monkeypatch.setattr(sys, "path", list(sys.path))
    result = CliRunner().invoke(work, [name, "--topic", "t", "--group", "g", "-b", "localhost:1"])
    assert result.exit_code in {1, 2}
    assert says in " ".join(result.output.split())
