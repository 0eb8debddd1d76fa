"""Clients of a round that go on until they have finished what was written."""

from __future__ import annotations

import asyncio
import contextlib
import threading
from abc import ABC, abstractmethod

STOP_TIMEOUT = 120.0
ABANDON_TIMEOUT = 30.0


class Background(ABC):
    """Base class of the clients of a round.

    Runs in a separate thread between ``start`` and ``stop``.

    Attributes:
        failed: what did not progress, or why it ended; "" if all is well.
    """

    settles_within: float  # seconds that it may take after the last record

    def __init__(self) -> None:
        self.failed = ""
        self._ends = threading.Event()  # nothing more is written
        self._is_over = False
        self._loop: asyncio.AbstractEventLoop | None = None
        self._thread = threading.Thread(target=self._main, daemon=True)

    def start(self) -> None:
        self._thread.start()

    def stop(self) -> bool:
        """Wait until everything is finished, once nobody writes to the topic any more.

        Returns False if a client hangs; ``failed`` then says where.
        """
        self._ends.set()
        self._thread.join(self.settles_within + STOP_TIMEOUT)
        if not self._thread.is_alive():
            return True
        if self._loop is not None:
            self.failed = places(self._loop)
        return False

    def abandon(self) -> None:
        """Stop without a verdict."""
        self._is_over = True
        self._ends.set()
        with contextlib.suppress(RuntimeError):  # the loop is already closed
            if self._loop is not None:
                self._loop.call_soon_threadsafe(cancel_all)
        self._thread.join(ABANDON_TIMEOUT)

    def _main(self) -> None:
        try:
            asyncio.run(self._begin())
        except asyncio.CancelledError:
            pass
        except Exception as error:
            self.failed = f"{type(error).__name__}: {error}"

    async def _begin(self) -> None:
        self._loop = asyncio.get_running_loop()
        await self._run()

    async def _until_ends(self) -> None:
        """Not in a thread of the event loop: the process would wait for that one when it exits."""
        while not self._ends.is_set():  # noqa: ASYNC110 (another thread sets it)
            await asyncio.sleep(0.05)

    @abstractmethod
    async def _run(self) -> None:
        """Returns some time after ``_ends`` is set."""


def places(loop: asyncio.AbstractEventLoop) -> str:
    """Where the tasks of an event loop in another thread are waiting."""
    return "; ".join(sorted(map(_place, asyncio.all_tasks(loop))))


def _place(task: asyncio.Task[object]) -> str:
    """The calls in which a task is waiting, the outermost first."""
    calls = []
    waits: object = task.get_coro()
    while (frame := getattr(waits, "cr_frame", None)) is not None:
        calls.append(f"{frame.f_code.co_name}:{frame.f_lineno}")
        waits = getattr(waits, "cr_await", None)
    return " > ".join(calls)


def cancel_all() -> None:
    for task in asyncio.all_tasks():
        task.cancel()
