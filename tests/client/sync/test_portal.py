"""The synchronous client's thread: calls that are interrupted, and what may end it."""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Callable
from contextlib import suppress
from types import FrameType

import pytest

from pegel.errors import ClosedError
from pegel.runtime.processes.caller import calling_thread
from pegel.sync import portal as portals
from pegel.sync.client import Client
from pegel.sync.portal import Portal
from tests.client.sync.served import served


class _Interrupt:
    """Interrupts ``Portal.call`` before one of its lines, as Ctrl-C may."""

    def __init__(self, line: int) -> None:
        self._left = line

    def __enter__(self) -> None:
        self._before = sys.gettrace()
        sys.settrace(self._on_call)

    def __exit__(self, *_: object) -> None:
        sys.settrace(self._before)

    @property
    def came_too_late(self) -> bool:
        return self._left > 0

    def _on_call(self, frame: FrameType, event: str, _: object) -> Callable[..., object] | None:
        return self._on_line if frame.f_code is Portal.call.__code__ else None

    def _on_line(self, frame: FrameType, event: str, _: object) -> Callable[..., object]:
        if event == "line":
            self._left -= 1
            if self._left == 0:
                raise KeyboardInterrupt
        return self._on_line


@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited:RuntimeWarning")
def test_what_an_interrupted_call_took_is_given_back() -> None:
    taken: list[int] = []

    async def take() -> int:
        await asyncio.sleep(0.001)
        taken.append(1)
        return 1

    async def give_back(what: int) -> None:
        taken.remove(what)

    async def finish_others() -> None:
        others = asyncio.all_tasks() - {asyncio.current_task()}
        if others:
            await asyncio.wait(others)

    portal = Portal()
    lines = 0
    while True:
        lines += 1
        interrupt = _Interrupt(lines)
        with interrupt, suppress(KeyboardInterrupt):
            portal.take(take, give_back)
        if interrupt.came_too_late:
            break
        assert calling_thread.get() is None
        portal.call(finish_others())
        assert not taken, f"interrupted at line {lines}"
    assert taken == [1]
    assert lines > 5
    portal.stop()


def test_a_callback_that_exits_does_not_end_the_client() -> None:
    with served() as cluster:
        cluster.add_topic("t")
        with Client(cluster.bootstrap) as client, client.producer() as producer:
            exits: list[object] = []

            def leave(error: Exception | None, metadata: object) -> None:
                exits.append(metadata)
                sys.exit(1)

            producer.send_soon("t", b"one", on_delivery=leave)
            producer.flush()
            assert client.send("t", b"two").offset == 1
            assert len(exits) == 1


@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited:RuntimeWarning")
@pytest.mark.parametrize("closes_loop", [True, False])
def test_a_call_that_comes_while_the_client_is_closed_ends(
    closes_loop: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(portals, "_LOOK_AGAIN", 0.01)
    portal = Portal()
    check = portal.check_wait

    def closed_by_another_thread_right_after() -> bool:
        has_thread = check()
        if closes_loop:
            portal.stop()
        else:
            portal._loop.call_soon_threadsafe(portal._loop.stop)
            portal._runner.thread.join()
        return has_thread

    monkeypatch.setattr(portal, "check_wait", closed_by_another_thread_right_after)
    with pytest.raises(ClosedError):
        portal.run(int)
    if not closes_loop:
        portal._loop.close()


def test_a_call_goes_on_if_python_takes_the_thread_for_ended(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    portal = Portal()
    with monkeypatch.context() as patched:
        patched.setattr(portals, "_LOOK_AGAIN", 0.001)
        patched.setattr(
            portal._runner.thread, "is_alive", lambda: False
        )  # as after a signal in that call
        assert portal.call(asyncio.sleep(0.05, "done")) == "done"
    portal.stop()
