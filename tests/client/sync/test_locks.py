"""Locks, elections and shared state from threads, at a real cluster."""

from __future__ import annotations

import asyncio
import gc
import subprocess
import sys
import threading
from collections.abc import Iterator

import pytest

from dev.support.processes import PATIENT
from dev.support.waiting import wait_until
from pegel import Client, LockError, LockTimeoutError
from pegel.sync.portal import Portal
from pegel.testing import LocalCluster

pytestmark = pytest.mark.process

_FORK = """
import os, pegel, sys
with pegel.Client(sys.argv[1]) as client, client.lock("forked") as lock:
    child = os.fork()
    if child == 0:
        try:
            lock.check()
        except pegel.ClosedError as error:
            print(lock.lost.is_set(), error)
        sys.exit(7)
    print("child left with", os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
    lock.check()
"""


def bootstrap(client: Client) -> str:
    return ",".join(f"{host}:{port}" for host, port in client._inner._bootstrap)


@pytest.fixture(scope="module")
def client() -> Iterator[Client]:
    with LocalCluster(brokers=1, settings=PATIENT) as cluster, Client(cluster.bootstrap) as client:
        yield client


def test_threads_take_turns(client: Client) -> None:
    lock = client.lock("x")  # one for all of them
    inside: list[int] = []
    tokens: list[int] = []

    def work() -> None:
        for _ in range(3):
            with lock as mine:
                inside.append(1)
                assert len(inside) == 1
                tokens.append(mine.token)
                mine.check()
                assert not mine.lost.is_set()
                inside.pop()

    threads = [threading.Thread(target=work) for _ in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert len(tokens) == 12
    assert tokens == sorted(set(tokens))


def test_a_thread_does_not_wait_for_itself(client: Client) -> None:
    with client.lock("x"):
        with pytest.raises(LockError, match="this thread already holds"), client.lock("x"):
            raise AssertionError
        with pytest.raises(LockTimeoutError):
            client.lock("x").acquire(timeout=0)
        with pytest.raises(LockTimeoutError):
            client.lock("x", timeout=0).acquire()
    taken = client.lock("x").acquire()
    taken.release()
    with pytest.raises(LockError, match="released"):
        taken.check()


def test_a_lock_can_be_taken_again_in_the_block_that_has_released_it(client: Client) -> None:
    lock = client.lock("x")
    with lock as outer:
        outer.release()
        with lock as inner:
            inner.check()
        with pytest.raises(LockError, match="released"):
            inner.check()


@pytest.mark.parametrize("way", ["__enter__", "acquire"])
def test_an_interrupt_just_when_the_turn_comes_leaves_the_lock_to_others(
    client: Client, monkeypatch: pytest.MonkeyPatch, way: str
) -> None:
    lock, call = client.lock("interrupted"), Portal.call

    def interrupted(portal: Portal, work) -> None:
        call(portal, work)
        raise KeyboardInterrupt

    with monkeypatch.context() as patch:
        patch.setattr(Portal, "call", interrupted)
        with pytest.raises(KeyboardInterrupt):
            getattr(lock, way)()
    with lock as again:
        again.check()


def test_who_waits_for_the_loss_is_told_of_the_release(client: Client) -> None:
    told: list[bool] = []
    with client.lock("x") as lock:
        waiting = threading.Thread(target=lambda: told.append(lock.lost.wait()))
        waiting.start()
    waiting.join()
    assert told == [False]


@pytest.mark.ci
def test_a_forked_child_does_not_have_the_lock(client: Client) -> None:
    warnings = "ignore::DeprecationWarning"  # from Python 3.12 on
    command = [sys.executable, "-W", warnings, "-c", _FORK, bootstrap(client)]
    ended = subprocess.run(command, capture_output=True, text=True, timeout=240, check=False)
    told, left = ended.stdout.splitlines()
    assert told.startswith("True this client was made in process")
    assert left == "child left with 7"
    assert (ended.returncode, ended.stderr) == (0, "")


def test_an_election(client: Client) -> None:
    observed = client.election("scheduler").observe()
    assert next(observed) is None
    with client.election("scheduler", me="host-1") as leadership:
        leader = next(observed)
        assert leader == ("host-1", leadership.token) == client.election("scheduler").leader()
    assert next(observed) is None


def test_state(client: Client) -> None:
    client.state.put("feature/x", b"on")
    assert client.state["feature/x"] == b"on"
    assert ("feature/x" in client.state, "feature/none" in client.state) == (True, False)
    settings = client.state.follow("feature/")
    assert next(settings) == {"feature/x": b"on"}
    client.state.put("feature/y", b"off")
    assert next(settings) == {"feature/x": b"on", "feature/y": b"off"}


@pytest.mark.filterwarnings("ignore:a client of .* was not closed:ResourceWarning")
def test_a_lock_stays_held_although_its_client_is_dropped(client: Client) -> None:
    owner = Client(bootstrap(client))
    runner, inner = owner._portal._runner, owner._inner
    owner.lock("for the whole process").acquire()
    del owner
    gc.collect()
    wait_until(lambda: runner._release is not None)
    with pytest.raises(LockTimeoutError):
        client.lock("for the whole process").acquire(0.5)
    asyncio.run_coroutine_threadsafe(inner.close(), runner.loop).result(60)
    runner.stop()
