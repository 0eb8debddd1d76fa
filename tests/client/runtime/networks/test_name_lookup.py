from __future__ import annotations

import asyncio
import socket
import subprocess
import sys
import threading
from typing import Any

import pytest
import uvloop

from pegel.runtime.networks.name_lookup import look_up


@pytest.mark.parametrize("new_loop", [asyncio.new_event_loop, uvloop.new_event_loop])
def test_a_silent_name_server_does_not_keep_the_loop_open(
    new_loop: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    asking: list[threading.Thread] = []
    started, answered = threading.Event(), threading.Event()

    def silent(*_: object, **__: object) -> list[object]:
        asking.append(threading.current_thread())
        started.set()
        answered.wait()
        return []

    async def main() -> None:
        waiting = [asyncio.create_task(look_up("broker-1", 9092)) for _ in range(3)]
        await asyncio.to_thread(started.wait)
        waiting[0].cancel()
        await asyncio.wait(waiting[:1])
        assert not waiting[1].done()

    monkeypatch.setattr(socket, "getaddrinfo", silent)
    try:
        with asyncio.Runner(loop_factory=new_loop) as runner:
            runner.run(main())
        assert not answered.is_set()
        assert len(asking) == 1  # one thread for all three
    finally:
        answered.set()
        for thread in asking:  # otherwise the next test could share this look-up
            thread.join()


_FORKS = """
import asyncio, os, socket, sys, threading
from pegel.runtime.networks.name_lookup import look_up

asked = threading.Event()
socket.getaddrinfo = lambda *_, **__: asked.set() or threading.Event().wait()

async def main():
    waiting = asyncio.create_task(look_up("broker-1", 9092))
    await asyncio.to_thread(asked.wait)

asyncio.run(main())
if child := os.fork():
    sys.exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
socket.getaddrinfo = lambda *_, **__: []
asyncio.run(look_up("broker-1", 9092))
os._exit(7)
"""


@pytest.mark.process
def test_a_forked_process_does_not_wait_for_threads_of_its_parent() -> None:
    assert subprocess.run([sys.executable, "-c", _FORKS], timeout=120, check=False).returncode == 7


def test_errors_reach_the_caller() -> None:
    with pytest.raises(OSError, match=r"not known|numeric|resolution"):
        asyncio.run(look_up("a.invalid", 9092, socket.AI_NUMERICHOST))
    with pytest.raises(UnicodeError):
        asyncio.run(look_up("a" * 70 + ".invalid", 9092))
