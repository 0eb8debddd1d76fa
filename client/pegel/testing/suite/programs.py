"""Runs the program under test as in production: restarts it when it ends, with growing pauses.

It can also be ended from outside: between two of its own steps, as in a crash, or as by Ctrl-C.
"""

from __future__ import annotations

import asyncio
import ctypes
import inspect
import sys
import threading
import time
from collections.abc import Awaitable, Callable, Coroutine, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from itertools import islice
from textwrap import shorten
from traceback import clear_frames
from types import FrameType
from typing import Any, TypeVar, cast

from pegel.runtime.scheduling.callbacks import ignore
from pegel.sync.portal import Portal
from pegel.testing.suite import real_time
from pegel.text.plurals import span

__tracebackhide__ = True  # pytest shows the line of the test instead

T = TypeVar("T")

_FIRST_PAUSE, _LONGEST_PAUSE = 0.1, 5.0
# Within the first, a call that has a timeout of its own returns.
_POLITE_SECONDS, _STOP_TIMEOUT = 3.0, 30.0
_ERROR_MAX = 200  # characters of an error in the timeline
# Libraries that programs call: a program is killed when such a call returns, not during it.
_CLIENTS = {
    "aiokafka", "avro", "confluent_kafka", "faust", "faststream", "kafka", "pegel", "_pytest",
    "pluggy", "pytest",
}  # fmt: skip
_READS = {"__iter__", "__next__", "batches", "next_batch", "next_batches"}
_COROUTINES = inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR


class Killed(BaseException):
    """The program under test was killed by a fault of this test. Do not catch it."""


class NotAwaitedError(RuntimeError):
    """A program that never ran; the message is meant for the author of the test."""


class Stopped(KeyboardInterrupt):
    """Ends the program under test, as Ctrl-C would."""


@dataclass(eq=False, slots=True)
class _Run:
    """One run of a program, from start to end."""

    thread: int
    task: asyncio.Task[Any] | None = None
    ending: BaseException | None = None  # the exception that is to end it
    lock: threading.Lock = field(default_factory=threading.Lock)
    over: bool = False

    def end(self, how: BaseException) -> None:
        """End the run. Callable from any thread."""
        with self.lock:
            if self.over:
                return
            self.ending = how
            task = self.task or _main_task(self.thread)
            if task is not None:
                task.get_loop().call_soon_threadsafe(task.cancel)

    def close(self) -> None:
        with self.lock:
            self.over = True
            self.ending = None

    def profile(self, frame: FrameType, event: str, _: object) -> None:
        """For ``sys.setprofile``: raises when a call returns to the program's own code.

        This never interrupts a library in the middle, as an asynchronous exception would.
        """
        if self.ending is None or self.over:
            return
        into = frame.f_back if event == "return" else frame
        if event != "c_exception" and into is not None and _is_program(into):
            raise self.ending
        if (
            event in {"c_call", "c_return"}
            and isinstance(self.ending, Stopped)
            and _awaits_records(frame)
        ):
            raise self.ending


def _awaits_records(frame: FrameType) -> bool:
    """Whether Pegel's client only waits for the program's next record or job in this frame."""
    if frame.f_code is not Portal._wait.__code__:
        return False
    while frame.f_back is not None and _package(frame.f_back) == "pegel":
        frame = frame.f_back
    return frame.f_code.co_name in _READS and frame.f_back is not None and _is_program(frame.f_back)


def _is_program(frame: FrameType) -> bool:
    """Whether this is the program's own code, and was not called by a client library.

    Nor by an event loop: that would not survive an exception. There the program's task is cancelled
    instead.
    """
    name = _package(frame)
    if name in _CLIENTS or name in sys.stdlib_module_names or frame.f_code.co_flags & _COROUTINES:
        return False
    outer = frame.f_back
    while outer is not None and outer.f_globals.get("__name__") != __name__:
        if _package(outer) in _CLIENTS or _package(outer) == "asyncio":
            return False
        outer = outer.f_back
    return outer is not None


def _package(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__", "")).partition(".")[0]


def _frames(thread: int) -> Iterator[FrameType]:
    """What a thread is doing, the innermost call first."""
    frame = sys._current_frames().get(thread)
    while frame is not None:
        yield frame
        frame = frame.f_back


def _has_loop(thread: int) -> bool:
    """Whether ``asyncio.run`` is running in this thread, or is closing its event loop."""
    return any(frame.f_globals.get("__name__") == "asyncio.runners" for frame in _frames(thread))


def _new_loop() -> asyncio.AbstractEventLoop:
    """Create this thread's loop as ``asyncio.run`` does, but with a clock that cannot freeze."""
    loop = asyncio.new_event_loop()
    if type(loop) is asyncio.SelectorEventLoop:  # otherwise the application has chosen the loop
        loop.close()
        loop = real_time.EventLoop()
    asyncio.set_event_loop(loop)
    return loop


def _main_task(thread: int) -> asyncio.Task[Any] | None:
    """The task that ``asyncio.run`` is running in this thread, if any."""
    for frame in _frames(thread):
        if frame.f_code.co_name == "run" and frame.f_globals.get("__name__") == "asyncio.runners":
            task = frame.f_locals.get("task")
            if isinstance(task, asyncio.Task):
                return task
    return None


def _wake(thread: int) -> None:
    """Wake a thread that is waiting for another one, during which no exception can reach it.

    Whoever waits for a condition must check it again after waking up anyway.
    """
    for frame in _frames(thread):
        condition = frame.f_locals.get("self")
        if isinstance(condition, threading.Condition):
            with condition:
                condition.notify_all()
            return


def _wake_reader(thread: int) -> None:
    """Let a thread that waits for Pegel's client look up, so that its profile function runs."""
    for frame in islice(_frames(thread), 1):
        if _awaits_records(frame):
            frame.f_locals["inbox"].put(ignore)


def _interrupt(thread: int) -> None:
    """Raise ``Stopped`` in a thread as soon as that thread runs Python code."""
    ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(thread), ctypes.py_object(Stopped))


def _clear_interrupt_flag() -> None:
    """Keep an interrupt that cannot reach its thread from freezing the programs of later tests.

    Python 3.11 has one flag for the pending interrupts of all threads. While the flag is set, a
    thread with a profile function spins at its next call. Receiving any interrupt clears the flag.
    """
    with suppress(Stopped):
        _interrupt(threading.get_ident())
        while True:  # the interrupt arrives at once
            time.sleep(0)


def _bury(error: BaseException) -> None:
    """Release everything that the program had: its clients would go on sending buffered records."""
    clear_frames(error.__traceback__)


class Programs:
    """The programs that a test runs.

    Args:
        on_end: called with the reason why one has ended, and whether this test killed it.
        is_broken: whether a fault is active, which a program is expected to survive.
    """

    def __init__(self, on_end: Callable[[str, bool], None], is_broken: Callable[[], bool]) -> None:
        self._on_end = on_end
        self._is_broken = is_broken
        self._lives: set[_Run] = set()
        # Whether a fault may kill a program: supporting that slows the program down.
        self.may_die = False
        self._begun: dict[Coroutine[Any, Any, Any], str] = {}

    @property
    def is_dying(self) -> bool:
        """Whether a program was killed, but is still on its way back from a call to its client."""
        return any(isinstance(life.ending, Killed) for life in list(self._lives))

    def kill(self) -> int:
        """Kill all running programs; they are restarted. Returns how many."""
        lives = list(self._lives)
        for life in lives:
            life.end(Killed("the program was killed by this test"))
        return len(lives)

    def stop(self, thread: int) -> None:
        """End the program that runs in this thread, as by Ctrl-C."""
        for life in list(self._lives):
            if life.thread == thread:
                life.end(Stopped())

    def call(self, program: Callable[..., T], arguments: Sequence[Any], restarts: int) -> T:
        """``run``, or for an ``async def`` an awaitable that does the same."""
        if not inspect.iscoroutinefunction(program):
            return self.run(program, arguments, restarts)
        begun = self.run_async(program, arguments, restarts)
        self._begun[begun] = getattr(program, "__name__", "the program")
        return cast(T, begun)

    def not_awaited(self) -> list[BaseException]:
        """An error for each program that never ran because it was not awaited."""
        idle = []
        for begun, name in self._begun.items():
            if inspect.getcoroutinestate(begun) == inspect.CORO_CREATED:
                idle.append(name)
                begun.close()
        self._begun.clear()
        return [
            NotAwaitedError(
                f"{name} never ran: kafka.run({name}, …) of an async def has to be awaited; in a "
                "test without a loop use asyncio.run(kafka.run(…)), or kafka.running"
            )
            for name in idle
        ]

    def run(
        self,
        program: Callable[..., T],
        arguments: Sequence[Any],
        restarts: int,
        *,
        can_end: bool = False,
    ) -> T:
        """``can_end``: ``stop`` will be called.

        Raises:
            Exception: the last one, after this many restarts without an active fault.
        """
        pauses = self._pauses(program, restarts)
        while True:
            life = _Run(threading.get_ident())
            before = sys.getprofile()
            self._lives.add(life)
            try:
                if can_end or self.may_die:
                    sys.setprofile(life.profile)
                return program(*arguments)
            except BaseException as error:
                ending = life.ending
                life.close()
                killed = isinstance(ending, Killed)
                if not killed and (ending or not isinstance(error, Exception)):
                    raise
                pause = pauses(error, killed)
                _bury(error)
            finally:
                life.close()
                sys.setprofile(before)
                self._lives.discard(life)
            time.sleep(pause)

    async def run_async(
        self, program: Callable[..., Awaitable[T]], arguments: Sequence[Any], restarts: int
    ) -> T:
        """Like ``run``, in the caller's event loop."""
        pauses = self._pauses(program, restarts)
        while True:
            task = asyncio.ensure_future(program(*arguments))
            assert isinstance(task, asyncio.Task)
            life = _Run(threading.get_ident(), task)
            self._lives.add(life)
            try:
                return await task
            except BaseException as error:
                killed = isinstance(life.ending, Killed)
                if not killed and not isinstance(error, Exception):
                    raise
                pause = pauses(error, killed)
                _bury(error)
            finally:
                life.close()
                self._lives.discard(life)
            await asyncio.sleep(pause)

    def _pauses(
        self, program: Callable[..., object], restarts: int
    ) -> Callable[[BaseException, bool], float]:
        """The pause after each error; raises the error if there have been too many."""
        name = getattr(program, "__name__", "the program")
        ended = 0
        pause = _FIRST_PAUSE

        def on_error(error: BaseException, killed: bool) -> float:
            nonlocal ended, pause
            if killed:
                self._on_end(f"{name} was killed; it is started again", True)
                return 0.0
            if not self._is_broken():
                ended += 1
                if ended > restarts:
                    raise error
            # Some libraries put a whole paragraph into an error, with its line breaks.
            text = shorten(f"{type(error).__name__}: {error}", _ERROR_MAX, placeholder=" …")
            what = f"{name} ended: {text}"
            self._on_end(f"{what}; it is started again in {span(pause)}", False)
            now, pause = pause, min(2 * pause, _LONGEST_PAUSE)
            return now

        return on_error

    @contextmanager
    def running(
        self, program: Callable[..., object], arguments: Sequence[Any], restarts: int
    ) -> Iterator[Service]:
        """Run the program in a separate thread until the block ends; then it gets a Ctrl-C."""
        service = Service(self, program, arguments, restarts)
        try:
            yield service
        finally:
            service.stop()


class Service:
    """A program that runs in the background."""

    def __init__(
        self,
        programs: Programs,
        program: Callable[..., Any],
        arguments: Sequence[Any],
        restarts: int,
    ) -> None:
        self._programs = programs
        self._name = getattr(program, "__name__", "the program")
        self._error: BaseException | None = None
        self._stopping = False

        def once() -> None:
            if self._stopping:
                return
            if inspect.iscoroutinefunction(program):
                with asyncio.Runner(loop_factory=_new_loop) as runner:
                    runner.run(program(*arguments))
            else:
                program(*arguments)

        def live() -> None:
            try:
                programs.run(once, (), restarts, can_end=True)
            except BaseException as error:
                if self._stopping:
                    _bury(error)
                else:
                    self._error = error

        once.__name__ = self._name
        self._thread = threading.Thread(target=live, name=self._name, daemon=True)
        self._thread.start()

    @property
    def is_over(self) -> bool:
        return not self._thread.is_alive()

    def check(self) -> None:
        """Raises Exception: the one that ended the program for good."""
        if self._error is not None:
            error, self._error = self._error, None
            raise error

    def stop(self) -> None:
        """End the program as Ctrl-C would, and wait until it has ended.

        Raises:
            TimeoutError: it does not end.
            Exception: it had ended by itself.
        """
        self._stopping = True
        thread = self._thread.ident or 0
        self._programs.stop(thread)
        _wake_reader(thread)
        self._thread.join(_POLITE_SECONDS / 10)
        if self._thread.is_alive():
            _wake(thread)
            # An exception in the middle of an event loop would leave coroutines unfinished, which
            # report errors later, during somebody else's test.
            self._thread.join(_STOP_TIMEOUT if _has_loop(thread) else _POLITE_SECONDS)
        if self._thread.is_alive():  # it is waiting for something that never comes
            _interrupt(thread)
            _wake(thread)
            self._thread.join(_STOP_TIMEOUT)
        if self._thread.is_alive():
            _clear_interrupt_flag()
            raise TimeoutError(
                f"{self._name} did not end within {span(_STOP_TIMEOUT)} of Ctrl-C: give its calls "
                "a timeout, such as poll(1.0)"
            )
        self.check()
