"""The purgatory, on an event loop that the test advances."""

from __future__ import annotations

import asyncio
import random
import sys
from functools import partial
from typing import Any

import pytest

from dev.support.tiers import quick_first
from pegel.runtime.scheduling import alarm
from pegel_broker.replication import purgatory as module
from pegel_broker.replication.purgatory import DelayedOperation, Purgatory


class HandTurnedLoop:
    """``call_later`` and ``time`` of an event loop; ``turn(to)`` fires the timers that are due, in
    order."""

    def __init__(self) -> None:
        self.now = 0.0
        self.timers: list[Timer] = []

    def time(self) -> float:
        return self.now

    def call_later(self, seconds: float, call: Any, *arguments: Any) -> Timer:
        timer = Timer(self, self.now + seconds, partial(call, *arguments))
        self.timers.append(timer)
        return timer

    def turn(self, to: float) -> None:
        while due := sorted((t for t in self.timers if t.when <= to), key=lambda t: t.when):
            self.timers.remove(due[0])
            self.now = max(self.now, due[0].when)
            due[0].call()
        self.now = to


class Timer:
    def __init__(self, loop: HandTurnedLoop, when: float, call: Any) -> None:
        self.loop, self.when, self.call = loop, when, call

    def cancel(self) -> None:
        if self in self.loop.timers:
            self.loop.timers.remove(self)


class Operation(DelayedOperation):
    def __init__(self, loop: HandTurnedLoop, deadline: float) -> None:
        super().__init__(deadline)
        self.loop = loop
        self.timed_out_at: list[float] = []

    def on_timeout(self) -> None:
        self.timed_out_at.append(self.loop.now)


@pytest.fixture
def loop(monkeypatch: pytest.MonkeyPatch) -> HandTurnedLoop:
    hand_turned = HandTurnedLoop()
    monkeypatch.setattr(asyncio, "get_running_loop", lambda: hand_turned)
    monkeypatch.setattr(alarm, "EARLY_MAX", 0.0)  # these timers are exact
    monkeypatch.setattr(alarm, "WAIT_MAX", float("inf"))
    return hand_turned


def test_each_operation_times_out_once_at_its_deadline(loop: HandTurnedLoop) -> None:
    purgatory = Purgatory(loop.time)
    operations = [Operation(loop, deadline) for deadline in (3, 1, 2, 1)]
    for operation in operations:
        purgatory.add(operation)
    assert len(loop.timers) == 1, "one timer for all"
    loop.turn(10)
    assert [o.timed_out_at for o in operations] == [[3], [1], [2], [1]]
    assert len(purgatory) == 0
    assert loop.timers == []


def test_completed_operations_do_not_time_out(loop: HandTurnedLoop) -> None:
    purgatory = Purgatory(loop.time)
    early, late = Operation(loop, 1), Operation(loop, 2)
    purgatory.add(early)
    purgatory.add(late)
    early.done = True
    purgatory.finished(early)
    assert len(purgatory) == 1
    loop.turn(5)
    assert (early.timed_out_at, late.timed_out_at) == ([], [2])


def test_completed_operations_do_not_accumulate(loop: HandTurnedLoop) -> None:
    """Long timeouts with quick responses, as for produce requests: the heap stays small."""
    purgatory = Purgatory(loop.time)
    waiting = Operation(loop, 1_000)
    purgatory.add(waiting)
    for _ in range(20 * module._SWEEP_AT):
        operation = Operation(loop, 30)
        purgatory.add(operation)
        operation.done = True
        purgatory.finished(operation)
        references = sys.getrefcount(operation)
        assert references <= 2, "the purgatory keeps no finished operation"
        assert len(purgatory._heap) <= 2 * module._SWEEP_AT + 2
    assert len(purgatory) == 1
    loop.turn(2_000)
    assert waiting.timed_out_at == [1_000]


def test_nothing_fires_after_close(loop: HandTurnedLoop) -> None:
    purgatory = Purgatory(loop.time)
    operation = Operation(loop, 1)
    purgatory.add(operation)
    purgatory.close()
    loop.turn(5)
    assert operation.timed_out_at == []


@pytest.mark.parametrize("seed", quick_first(range(30), quick=6))
def test_random_operations(
    loop: HandTurnedLoop, seed: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(module, "_SWEEP_AT", 8)
    rng = random.Random(seed)
    purgatory = Purgatory(loop.time)
    waiting: list[Operation] = []
    finished: list[Operation] = []
    for _ in range(500):
        match rng.randrange(4):
            case 0 | 1:
                operation = Operation(loop, loop.now + rng.randrange(20))
                purgatory.add(operation)
                waiting.append(operation)
            case 2 if waiting:
                operation = waiting.pop(rng.randrange(len(waiting)))
                operation.done = True
                purgatory.finished(operation)
                finished.append(operation)
            case _:
                loop.turn(loop.now + rng.randrange(5))
                timed_out = [o for o in waiting if o.deadline <= loop.now]
                assert all(o.timed_out_at == [o.deadline] for o in timed_out)
                waiting = [o for o in waiting if o.deadline > loop.now]
        assert len(purgatory) == len(waiting), seed
    assert not any(o.timed_out_at for o in waiting + finished)
