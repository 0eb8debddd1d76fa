"""Programs under test are started again as in production, and end where a fault or a test says."""

from __future__ import annotations

import asyncio
import gc
import operator
import queue
import sys
import threading
import time
import weakref
from collections.abc import Callable
from functools import partial
from types import FunctionType

import pytest

import pegel
from dev.support.waiting import wait_until
from pegel.testing.suite import programs as module
from pegel.testing.suite.programs import NotAwaitedError, Programs, Service
from tests.client.sync.served import served


class Subject:
    """Programs whose pauses take no time, with what was told about them."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.told: list[tuple[str, bool]] = []
        self.is_broken = False
        monkeypatch.setattr(module, "_FIRST_PAUSE", 1e-6)
        self.programs = Programs(
            lambda text, killed: self.told.append((text, killed)), lambda: self.is_broken
        )


@pytest.fixture
def subject(monkeypatch: pytest.MonkeyPatch) -> Subject:
    return Subject(monkeypatch)


def test_it_is_started_again_as_often_as_is_said(subject: Subject) -> None:
    begun = []

    def shop() -> None:
        begun.append(1)
        raise ValueError("the same again")

    with pytest.raises(ValueError, match="the same again"):
        subject.programs.run(shop, (), 2)
    assert len(begun) == 3
    assert subject.told[0][0].startswith("shop ended: ValueError: the same again; it is started")


def test_the_pauses_grow(monkeypatch: pytest.MonkeyPatch) -> None:
    slept: list[float] = []
    monkeypatch.setattr(module.time, "sleep", slept.append)
    programs = Programs(lambda text, killed: None, lambda: False)

    def shop() -> None:
        raise ValueError

    with pytest.raises(ValueError):  # noqa: PT011
        programs.run(shop, (), 8)
    assert slept == [0.1, 0.2, 0.4, 0.8, 1.6, 3.2, 5.0, 5.0]


@pytest.mark.ci
def test_it_outlasts_a_fault(subject: Subject) -> None:
    begun = []
    subject.is_broken = True

    def shop() -> int:
        begun.append(1)
        if len(begun) == 20:
            subject.is_broken = False
        if len(begun) < 22:
            raise ValueError
        return len(begun)

    assert subject.programs.run(shop, (), 2) == 22


def _is_in(thread: int, function: FunctionType) -> bool:
    """Whether a thread is executing a function."""
    frame = sys._current_frames().get(thread)
    while frame is not None and frame.f_code is not function.__code__:
        frame = frame.f_back
    return frame is not None


def test_it_dies_between_two_steps(subject: Subject) -> None:
    """Where its client returns to it, whatever stands on the same line."""
    subject.programs.may_die = True
    steps: list[str] = []
    answers: queue.Queue[None] = queue.Queue()
    thread = threading.get_ident()

    def commit() -> None:
        """What a broker does: it is done, the program is killed, the answer comes."""
        while not _is_in(thread, queue.Queue.get):  # otherwise it may die before it asks
            time.sleep(0)
        steps.append("commit")
        assert subject.programs.kill() == 1
        assert subject.programs.is_dying
        answers.put(None)

    def shop() -> None:
        if steps:
            steps.append("again")
            return
        try:
            threading.Thread(target=commit).start()
            print(answers.get(), steps.append("work"))
        finally:
            steps.append("closed")

    subject.programs.run(shop, (), 0)
    assert steps == ["commit", "closed", "again"]
    assert not subject.programs.is_dying
    assert subject.told == [("shop was killed; it is started again", True)]


@pytest.mark.parametrize("killed", [True, False])
def test_nothing_that_a_program_had_outlives_it(subject: Subject, killed: bool) -> None:
    """A producer that did would go on sending what it has, beside that of the next life."""
    subject.programs.may_die = True
    alive = weakref.WeakSet[Thing]()
    gc.disable()  # as if it came late

    def shop() -> None:
        if subject.told:
            assert not alive
            return
        thing = Thing()
        alive.add(thing)
        if killed:
            subject.programs.kill()
            time.sleep(0)
        raise ValueError

    try:
        subject.programs.run(shop, (), 1)
    finally:
        gc.enable()
    assert len(subject.told) == 1


class Thing:
    """Such as a client."""


@pytest.mark.parametrize("in_own_loop", [True, False])
def test_a_coroutine_dies_as_well(subject: Subject, in_own_loop: bool) -> None:
    subject.programs.may_die = True
    begun = []

    async def shop() -> None:
        begun.append(1)
        if len(begun) == 1:
            threading.Thread(target=subject.programs.kill).start()
            await asyncio.sleep(60)

    if in_own_loop:
        subject.programs.run(lambda: asyncio.run(shop()), (), 0)
    else:
        asyncio.run(subject.programs.run_async(shop, (), 0))
    assert len(begun) == 2


def _polls(begun: threading.Event, closed: list[bool]) -> None:
    try:
        while True:
            begun.set()
            time.sleep(0.001)
    finally:
        closed.append(True)


def _waits_for_ever(begun: threading.Event, closed: list[bool]) -> None:
    try:
        begun.set()
        queue.Queue[None]().get()
    finally:
        closed.append(True)


async def _awaits(begun: threading.Event, closed: list[bool]) -> None:
    try:
        begun.set()
        await asyncio.sleep(60)
    finally:
        closed.append(True)


async def _closes_slowly(begun: threading.Event, closed: list[bool]) -> None:
    """As a client that says goodbye to a busy broker.

    The event loops of these tests run functions of their own (``steady_time``): no program's steps.
    """
    try:
        begun.set()
        await asyncio.sleep(60)
    finally:
        await asyncio.sleep(0.3)
        closed.append(True)


@pytest.mark.parametrize(
    ("service", "polite_seconds"),
    # The first and the third end at once, unless the machine is busy: then they get their time.
    [(_polls, 60.0), (_waits_for_ever, 0.1), (_awaits, 60.0), (_closes_slowly, 0.1)],
)
def test_a_service_ends_with_its_block(
    subject: Subject,
    monkeypatch: pytest.MonkeyPatch,
    service: Callable[..., object],
    polite_seconds: float,
) -> None:
    monkeypatch.setattr(module, "_POLITE_SECONDS", polite_seconds)
    begun, closed = threading.Event(), list[bool]()
    with subject.programs.running(service, (begun, closed), 0):
        assert begun.wait(60)
    assert closed == [True]
    assert not subject.told


def test_a_service_that_gives_up_fails_the_test(subject: Subject) -> None:
    def shop() -> None:
        raise ValueError("out of stock")

    def wait(service: Service) -> None:
        while True:
            service.check()

    with (
        subject.programs.running(shop, (), 1) as service,
        pytest.raises(ValueError, match="out of stock"),
    ):
        wait(service)


def test_who_forgets_to_await_is_told(subject: Subject) -> None:
    async def shop() -> str:
        return "open"

    assert asyncio.run(subject.programs.call(shop, (), 0)) == "open"
    subject.programs.call(shop, (), 0)
    (error,) = subject.programs.not_awaited()
    assert isinstance(error, NotAwaitedError)
    assert "shop never ran" in str(error)
    assert not subject.programs.not_awaited()


def test_a_program_that_hangs_in_c_code_does_not_freeze_the_next_one(
    subject: Subject, monkeypatch: pytest.MonkeyPatch
) -> None:
    lock, threads, has_run = threading.Lock(), queue.SimpleQueue(), threading.Event()

    def hang() -> None:
        # Both calls run in C, so nothing can interrupt the program between them.
        list(map(operator.call, (partial(threads.put, threading.current_thread()), lock.acquire)))

    with lock:
        with monkeypatch.context() as impatient:
            impatient.setattr(module, "_POLITE_SECONDS", 0.01)
            impatient.setattr(module, "_STOP_TIMEOUT", 0.01)
            service = Service(subject.programs, hang, (), 0)
            hanging = threads.get(timeout=60)
            with pytest.raises(TimeoutError, match="hang did not end"):
                service.stop()
        with subject.programs.running(has_run.set, (), 0):
            assert has_run.wait(20)
    hanging.join()


def test_a_consumer_that_waits_for_records_ends_without_force(subject, monkeypatch):
    monkeypatch.setattr(module, "_POLITE_SECONDS", 600.0)
    monkeypatch.setattr(module, "_interrupt", None)
    ended = []

    def service(bootstrap):
        with pegel.Client(bootstrap) as client, client.consumer("t") as consumer:
            try:
                list(consumer)
            except KeyboardInterrupt:
                ended.append(client.create_topic("after"))

    with served() as cluster:
        cluster.add_topic("t", partitions=1)
        with subject.programs.running(service, [cluster.bootstrap], 0) as running:
            thread = running._thread.ident
            wait_until(lambda: module._awaits_records(sys._current_frames()[thread]))
        assert ended
        assert "after" in cluster.topics
