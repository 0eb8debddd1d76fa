"""``pegel locks run``: a command that runs while this host has a lock."""

from __future__ import annotations

import asyncio
import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest

import pegel
from dev.support.processes import PATIENT
from dev.support.waiting import wait_until
from pegel.testing import LocalCluster
from pegel_addons.locks.cli.locked_command import LockedCommand
from tests.tools.cli import harness

pytestmark = pytest.mark.process


@pytest.fixture(scope="module")
def cluster() -> Iterator[LocalCluster]:
    with LocalCluster(brokers=1, settings=PATIENT) as cluster:
        yield cluster


def run(cluster: LocalCluster, *arguments: str) -> tuple[int, str, str]:
    return asyncio.run(harness.pegel(cluster, "locks", "run", *arguments))


def test_the_command_has_the_token_and_its_exit_code_is_passed_on(cluster: LocalCluster) -> None:
    command = "echo $PEGEL_FENCING_TOKEN; cat; exit 7"
    code, first, error = run(cluster, "a", "--", "sh", "-c", command)
    assert (code, error) == (7, "")
    _, second, _ = run(cluster, "a", "--", "sh", "-c", command)
    assert int(second) > int(first) > 0
    assert run(cluster, "a", "--", "sh", "-c", "kill -9 $$")[0] == 128 + 9
    code, _, error = run(cluster, "a", "--", "no-such-command")
    assert (code, error) == (127, "pegel: there is no command 'no-such-command'\n")


def test_a_script_needs_no_interpreter_line(cluster: LocalCluster, tmp_path: Path) -> None:
    script = tmp_path / "job"
    script.write_text("echo $1")
    script.chmod(0o700)
    assert run(cluster, "a", "--", str(script), "a  b") == (0, "a b\n", "")


def test_the_command_has_all_environment_variables(cluster: LocalCluster) -> None:
    told = subprocess.check_output(
        [sys.executable, "-m", "pegel", "locks", "run", "-b", cluster.bootstrap, "a", "--", "env"],
        env={**os.environ, "spring.profiles.active": "a  b"},
        text=True,
    )
    assert "spring.profiles.active=a  b" in told.splitlines()


def test_a_nightly_job_runs_once(cluster: LocalCluster) -> None:
    def night(label: str, command: str) -> tuple[int, str, str]:
        return run(cluster, "nightly", "--once", label, "--", "sh", "-c", command)

    assert night("monday", "echo failed; exit 1") == (1, "failed\n", "")
    assert night("monday", "echo done") == (0, "done\n", "")
    assert night("monday", "echo done") == (0, "", "")
    assert night("tuesday", "echo done") == (0, "done\n", "")
    with pegel.Client(cluster.bootstrap) as client:
        assert client.state["nightly/done"] == b"tuesday"


def test_others_wait_only_as_long_as_they_are_told(cluster: LocalCluster) -> None:
    with pegel.Client(cluster.bootstrap) as client, client.lock("busy", ttl=120):
        code, _, error = run(cluster, "busy", "--wait", "0", "--", "true")
        assert code == 1
        assert "still has another owner" in error
        quiet = run(cluster, "busy", "--wait", "0", "--busy-code", "0", "--", "false")
        assert quiet == (0, "", "")


async def test_an_error_ends_the_command_before_the_lock_is_released() -> None:
    class Lock:
        token = 5

        @property
        def lost(self) -> Lock:
            return self

        async def wait(self) -> None:
            await asyncio.sleep(0)

        def check(self) -> None:
            pass

        def time_left(self) -> float:
            raise BrokenPipeError

    locked = LockedCommand(["sh", "-c", "trap '' TERM; sleep 5"])
    with pytest.raises(BrokenPipeError):
        await locked.run(Lock())  # type: ignore[arg-type]
    assert locked._process is not None
    assert locked._process.wait() < 0


async def test_signals_reach_the_command_and_the_lock_is_free_when_it_has_ended(
    cluster: LocalCluster,
) -> None:
    script = "trap 'echo bye; exit 3' TERM; echo up; while :; do sleep 0.01; done"
    running = await harness.start(cluster, "locks", "run", "b", "--", "sh", "-c", script)
    waiting = await harness.start(cluster, "locks", "run", "b", "--", "echo", "next")
    assert running.stdout is not None
    assert await running.stdout.readline() == b"up\n"
    running.terminate()
    assert (await running.communicate())[0] == b"bye\n"
    assert running.returncode == 3
    assert (await waiting.communicate())[0] == b"next\n"


@pytest.mark.ci
async def test_no_command_goes_on_without_its_lock(cluster: LocalCluster, tmp_path: Path) -> None:
    """Its owner's session is ended, and then the process that has the lock is killed."""
    alive = tmp_path / "pid"
    script = f"trap '' TERM; sleep 600 & echo $! > {alive}; echo up; while :; do wait; done"

    def is_dead() -> bool:
        try:
            return psutil.Process(int(alive.read_text())).status() == psutil.STATUS_ZOMBIE
        except psutil.NoSuchProcess:
            return True

    for how in ("session", "kill"):
        running = await harness.start(cluster, "locks", "run", "c", "--", "sh", "-c", script)
        assert running.stdout is not None
        assert await running.stdout.readline() == b"up\n"
        if how == "kill":
            running.kill()
        else:
            _, out, _ = await harness.pegel(cluster, "locks", "list", "c")
            session = out.split()[-1]
            await harness.pegel(cluster, "locks", "end", session, "--execute")
            _, error = await running.communicate()
            assert running.returncode == 1
            assert b"the lock 'c' is lost" in error
        await running.wait()
        await asyncio.to_thread(wait_until, is_dead, "all processes of the command are dead")


@pytest.mark.ci
@pytest.mark.linux("reads /proc")
@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGTERM], ids=["killed", "ended"])
async def test_no_step_escapes_in_a_group_or_session_of_its_own(
    cluster: LocalCluster, number: signal.Signals
) -> None:
    step = "sh -c 'echo up; exec sleep 600'"
    script = f"timeout 600 {step} & (setsid {step} &); env -i setsid {step} & wait"

    running = await harness.start(cluster, "locks", "run", number.name, "--", "sh", "-c", script)
    assert running.stdout is not None
    assert [await running.stdout.readline() for _ in range(3)] == [b"up\n"] * 3
    running.send_signal(number)
    async with asyncio.timeout(120):
        assert await running.stdout.read() == b""  # each of them had it open
    await running.wait()


def test_jobs_that_a_finished_command_leaves_go_on_and_are_named(cluster: LocalCluster) -> None:
    code, out, error = run(cluster, "a", "--", "sh", "-c", "sleep 600 >&- 2>&- & echo $!")
    os.kill(int(out), signal.SIGKILL)
    assert (code, error.endswith(f"without the lock: process {out}")) == (0, True), error


class Lock:
    """A lock that is lost once the command has said "up", or while this process stands still."""

    token = 5

    def __init__(self, capfd: pytest.CaptureFixture[str], time_left: float) -> None:
        self._capfd, self._time_left = capfd, time_left
        self._event, self.lost = asyncio.Event(), self

    async def wait(self) -> bool:
        while not self.is_set() and "up" not in self._capfd.readouterr().out:
            await asyncio.sleep(0.001)
        self.lose()
        return True

    def lose(self) -> None:
        self._event.set()

    def is_set(self) -> bool:
        return self._event.is_set()

    def time_left(self) -> float:
        return self._time_left

    def check(self) -> None:
        if self.is_set():
            raise pegel.LockLostError("lost")


SCRIPT = "trap 'echo clean; exit' TERM; echo up; while :; do sleep 0.01; done"


def test_a_command_may_clean_up_before_others_can_have_the_lock(
    capfd: pytest.CaptureFixture[str],
) -> None:
    async def main() -> None:
        lock = Lock(capfd, 600.0)
        with pytest.raises(pegel.LockLostError):
            await LockedCommand(["sh", "-c", SCRIPT]).run(lock)  # type: ignore[arg-type]
        with pytest.raises(pegel.LockLostError):  # nothing begins without the lock
            await LockedCommand(["echo", "again"]).run(lock)  # type: ignore[arg-type]

    signal.signal(signal.SIGHUP, signal.SIG_DFL)  # uvloop leaves the handlers of earlier tests.
    asyncio.run(main())
    assert signal.getsignal(signal.SIGHUP) == signal.SIG_DFL
    assert capfd.readouterr().out == "clean\n"


async def test_nohup_applies_to_the_command() -> None:
    before = signal.signal(signal.SIGHUP, signal.SIG_IGN)
    try:
        LockedCommand(["true"])
        assert signal.getsignal(signal.SIGHUP) is signal.SIG_IGN
    finally:
        signal.signal(signal.SIGHUP, before)


@pytest.mark.parametrize("is_lost", [False, True])
async def test_after_ctrl_z_the_command_goes_on_if_it_still_has_the_lock(
    monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str], is_lost: bool
) -> None:
    sent: list[int] = []
    killpg = os.killpg

    def send(group: int, number: int) -> None:
        sent.append(number)
        killpg(group, number)

    lock = Lock(capfd, 0.0)

    def stand_still(number: int) -> None:
        assert (number, sent) == (signal.SIGTSTP, [signal.SIGSTOP])
        if is_lost:
            lock.lose()

    monkeypatch.setattr(os, "killpg", send)
    monkeypatch.setattr(signal, "raise_signal", stand_still)
    running = asyncio.create_task(LockedCommand(["sleep", "600"]).run(lock))  # type: ignore[arg-type]
    await asyncio.sleep(0)  # it begins
    os.kill(os.getpid(), signal.SIGTSTP)
    while not sent:
        await asyncio.sleep(0)
    if not is_lost:
        assert sent == [signal.SIGSTOP, signal.SIGCONT]
        lock.lose()
    with pytest.raises(pegel.LockLostError):
        await running
    assert sent[-2:] == [signal.SIGTERM, signal.SIGKILL]
    assert len(sent) == 3 + (not is_lost)
