from __future__ import annotations

import asyncio
import socket
import time

import pytest

from dev.support.waiting import until
from pegel_controller.raft.timer import STOOD_STILL, DeadlineTimer


@pytest.mark.uvloop
@pytest.mark.parametrize(
    ("reads_first", "expected"), [(True, ["answer", "timer"]), (False, ["timer", "answer"])]
)
async def test_sockets_are_read_before_a_timeout_but_not_before_a_heartbeat(
    reads_first, expected
) -> None:
    """uvloop runs timers before the next read if handling the last one took long."""
    order: list[str] = []

    loop = asyncio.get_running_loop()
    slow, to_slow = socket.socketpair()
    here, there = socket.socketpair()
    timer = DeadlineTimer(time.monotonic, lambda: order.append("timer"))
    timer.reads_first = reads_first

    def take_long() -> None:
        slow.recv(9)
        there.send(b"answer")
        time.sleep(2 * STOOD_STILL)

    with slow, to_slow, here, there:
        loop.add_reader(slow, take_long)
        loop.add_reader(here, lambda: order.append(here.recv(9).decode()))
        timer.arm(time.monotonic() + 0.01)
        to_slow.send(b"x")
        await until(lambda: len(order) == 2)
        loop.remove_reader(slow)
        loop.remove_reader(here)
    assert order == expected


@pytest.mark.uvloop
async def test_an_armed_earlier_deadline_remains_and_a_nearer_one_replaces_it() -> None:
    fired: list[float] = []
    timer = DeadlineTimer(time.monotonic, lambda: fired.append(time.monotonic()))
    began = time.monotonic()
    timer.arm(began + 60)
    timer.arm(began + 0.02)
    timer.arm(began + 60)
    while not fired:
        await asyncio.sleep(0.005)
    assert fired[0] >= began + 0.02
    timer.arm(time.monotonic() + 0.01)
    timer.cancel()
    await asyncio.sleep(0.05)
    assert len(fired) == 1
