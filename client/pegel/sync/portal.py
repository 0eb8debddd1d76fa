"""Passes calls to the event loop of a synchronous client, and waits for them."""

from __future__ import annotations

import asyncio
import threading
from abc import ABC, abstractmethod
from collections.abc import (
    AsyncGenerator,
    Awaitable,
    Callable,
    Coroutine,
    Iterator,
)
from contextlib import suppress
from contextvars import ContextVar, copy_context
from functools import partial
from queue import Empty, SimpleQueue
from typing import Any, Generic, TypeVar

from pegel.arguments.checks import as_timeout
from pegel.client import AsyncClient
from pegel.cluster.ending import callers_ending, current_ending
from pegel.cluster.network.pool import forked
from pegel.cluster.owners import sending_for, thread_owner
from pegel.consumer.group.hooks import Hook
from pegel.errors import ClosedError, RequestTimeoutError, with_outcome
from pegel.producer import exit_code, unclosed
from pegel.runtime.processes.caller import calling_thread, running_callback
from pegel.runtime.scheduling.timeouts import refuse, time_limit
from pegel.sync.loop_thread import LoopThread
from pegel.sync.reentry import SharedLocks
from pegel.text.plurals import span
from pegel.types import TopicPartition

T = TypeVar("T")

# Seconds after which a call that waits checks whether the client's thread is still there.
_LOOK_AGAIN = 1.0

_Inbox = SimpleQueue[Callable[[], None] | None]
# The inbox of the thread that waits for the current task.
_callers_inbox: ContextVar[_Inbox | None] = ContextVar("callers_inbox", default=None)


class ClientClosedError(ClosedError):
    """The call found the client closed. Records that closing gives up have the base class."""


def _closed_meanwhile() -> ClientClosedError:
    error = ClientClosedError("the client was closed meanwhile")
    error.may_be_written = True  # if the call was a send
    return error


class _HookExitError(BaseException):
    """Carries a callback's ``sys.exit()`` to the reader's thread, past the event loop's."""

    def __init__(self, cause: SystemExit | KeyboardInterrupt) -> None:
        super().__init__(repr(cause))
        self.cause = cause


class Caller(ABC):
    """Runs functions of the asynchronous client in its own thread, and waits for them."""

    @abstractmethod
    def call(self, work: Coroutine[Any, Any, T]) -> T:
        """Return the result of ``work``, or raise its error."""

    @property
    @abstractmethod
    def foreign(self) -> bool:
        """Whether this is a forked child process: the thread exists only in the parent."""

    def run(self, function: Callable[..., T], *args: Any, **settings: Any) -> T:
        """Call a plain function in the event loop's thread, and return its result."""

        async def work() -> T:
            return function(*args, **settings)

        return self.call(work())


class _Call(Generic[T]):
    """One call that another thread waits for.

    Does the same as ``asyncio.run_coroutine_threadsafe``, without a future for each thread and the
    callbacks between them, which take longer than sending a record.

    Attributes:
        inbox: functions for the waiting thread to run, and ``None`` once ``task`` has a result.
    """

    __slots__ = ("_loop", "_work", "inbox", "task")

    task: asyncio.Task[T] | None

    def __init__(self, work: Coroutine[Any, Any, T], loop: asyncio.AbstractEventLoop) -> None:
        self._work, self._loop = work, loop
        self.task = None
        self.inbox: _Inbox = SimpleQueue()

    def start(self) -> None:
        self.task = self._loop.create_task(self._work)
        self.task.add_done_callback(self._on_done)

    def _on_done(self, task: asyncio.Task[T]) -> None:
        if not task.cancelled():
            task.exception()  # perhaps nobody waits for it any more
        self.inbox.put(None)

    def cancel(self) -> None:
        if self.task is None:  # the caller was interrupted before it could ask for ``start``
            self._work.close()
        else:
            self.task.cancel()


class Portal(Caller):
    """Runs coroutines of the asynchronous client, and waits for them from any other thread.

    All synchronous objects of a client refer to its portal. Once the program has dropped them all,
    ``client`` is closed.
    """

    def __init__(self, client: AsyncClient | None = None) -> None:
        """Raises RuntimeError if the program has no real threads."""
        self.locks = SharedLocks()
        self._closing_threads: set[threading.Thread] = set()
        self._runner = LoopThread()
        self._loop = self._runner.loop
        self._claim = None if client is None else self._runner.new_claim(client)

    @property
    def foreign(self) -> bool:
        """Whether this is a forked child process: the thread exists only in the parent."""
        return self._runner.foreign

    @property
    def has_thread(self) -> bool:
        """False once the process is exiting: the main thread then runs the event loop itself."""
        return self._runner.has_thread

    def call(self, work: Coroutine[Any, Any, T]) -> T:
        """Return the result of ``work``, or raise its error. An interrupt (Ctrl-C) cancels it.

        Raises:
            ClosedError: the client was closed, or created in the parent process before a fork.
        """
        try:
            has_thread = self.check_wait()
        except BaseException:
            work.close()
            raise
        context, thread = copy_context(), threading.current_thread()
        context.run(calling_thread.set, thread)
        context.run(sending_for.set, thread_owner())
        context.run(callers_ending.set, current_ending())
        if not has_thread and thread is threading.main_thread():
            try:
                return context.run(self._loop.run_until_complete, work)
            finally:
                self.finish_sends()
        call = _Call(work, self._loop)
        context.run(_callers_inbox.set, call.inbox)
        try:
            try:
                self._loop.call_soon_threadsafe(call.start, context=context)
            except RuntimeError:  # the loop was closed since the check
                work.close()
                raise ClientClosedError("the client is closed") from None
            while (callback := self._wait(call.inbox)) is not None:
                callback()
        except BaseException:
            self.soon(call.cancel)
            raise
        try:
            assert call.task is not None
            return call.task.result()
        except asyncio.CancelledError:
            raise _closed_meanwhile() from None
        except _HookExitError as error:
            raise error.cause from None
        finally:
            del call  # otherwise an error would refer to itself, through its traceback

    def call_closing(self, closing: Coroutine[Any, Any, None]) -> None:
        """Run ``closing``, which has nothing left to do if the client has been closed."""
        with suppress(ClientClosedError):
            self.call(closing)

    def call_last(self, closing: Coroutine[Any, Any, None]) -> None:
        """Close the client with ``closing``, unless it is closed already, and stop the thread."""
        caller = threading.current_thread()
        if self._runner.is_closed or caller in self._closing_threads:
            closing.close()  # a signal handler must not cut short the call that it has interrupted
            return
        try:  # after these errors, the thread has to go on, for a later ``close``
            self._refuse_own_thread()
            self.locks.refuse_reentry()
        except RuntimeError:
            closing.close()
            raise
        try:
            self._closing_threads.add(caller)
            self.call_closing(closing)
        finally:  # the thread serves the callers until the last one has its outcome
            self._closing_threads.discard(caller)
            if not self._closing_threads:
                self.stop()

    def _wait(self, inbox: _Inbox) -> Callable[[], None] | None:
        """Return the inbox's next item; raise ClosedError if the client's thread ends first."""
        is_served = True
        while True:
            try:
                return inbox.get(timeout=_LOOK_AGAIN)
            except Empty:
                pass
            if not is_served:
                raise (forked(self._runner.process) if self.foreign else _closed_meanwhile())
            is_served = self._runner.is_serving and not self.foreign

    def take(
        self, ask: Callable[[], Coroutine[Any, Any, T]], give_back: Callable[[T], Awaitable[object]]
    ) -> T:
        """As ``call``, for a result that has to be given back.

        If this thread is interrupted just when the result arrives, ``give_back`` gets the result.
        """
        taken: list[T] = []

        async def work() -> T:
            taken.append(await ask())
            return taken[0]

        async def undo() -> None:
            if taken:
                await give_back(taken[0])

        try:
            return self.call(work())
        except BaseException:
            # ``undo`` runs after ``work`` has ended or was cancelled.
            if not (self.foreign or self._runner.is_closed):
                asyncio.run_coroutine_threadsafe(undo(), self._loop)
            raise

    @property
    def is_here(self) -> bool:
        """Whether this is the event loop's thread, which must not wait for itself."""
        return self._runner.is_here

    def check(self, *, waits: bool = True) -> None:
        """Raise the error of ``call`` if nothing can be called.

        Args:
            waits: the caller is going to wait for the event loop.
        """
        if self._runner.foreign:  # nobody would answer
            raise forked(self._runner.process)
        if self._runner.is_closed:
            raise ClientClosedError("the client is closed")
        if waits:
            self._refuse_own_thread()

    def check_wait(self) -> bool:
        """Raise the errors of ``call`` before a wait for the event loop; return ``has_thread``."""
        is_usual = self._runner.serves_caller()
        if not is_usual:
            self.check()
        self.locks.refuse_reentry()
        return is_usual or self._runner.has_thread

    def _refuse_own_thread(self) -> None:
        if self._runner.is_here:
            raise RuntimeError(
                "called from a callback in the client's own thread, which it would block: use "
                "send_soon there, and leave other calls to another thread"
            )

    def iterate(self, items: AsyncGenerator[T, None]) -> Iterator[T]:
        """The items of an asynchronous generator, one after the other."""

        async def take() -> T:
            return await anext(items)

        async def close() -> None:
            await items.aclose()

        try:
            while True:
                try:
                    item = self.call(take())
                except StopAsyncIteration:
                    return
                yield item
        finally:
            if not self._runner.is_closed:
                self.call(close())

    def soon(self, function: Callable[[], None]) -> None:
        """Call ``function`` in the event loop's thread, without waiting for it; never if closed."""
        try:
            self._loop.call_soon_threadsafe(function)
        except RuntimeError:  # the loop is closed
            if not self._runner.is_closed:
                raise

    def hook(self, function: Hook | None) -> Hook | None:
        """Wrap the user's callback to run in the thread that is calling the consumer."""
        if function is None:
            return None

        def run(partitions: list[TopicPartition]) -> Awaitable[None] | None:
            try:
                with running_callback():
                    return function(partitions)
            except (SystemExit, KeyboardInterrupt) as error:
                raise _HookExitError(error) from error
            except StopIteration as error:  # a future refuses this one, and would never be done
                raise RuntimeError("a rebalance callback raised StopIteration") from error

        async def call(partitions: list[TopicPartition]) -> None:
            result = await self._in_calling_thread(partial(run, partitions))
            if isinstance(result, Awaitable):
                await result

        return call

    async def _in_calling_thread(self, function: Callable[[], T]) -> T:
        """Run ``function`` in the thread that waits for this task; it may call this client."""
        inbox = _callers_inbox.get()
        if inbox is None:  # at exit, the caller runs the event loop itself
            return function()
        outcome: asyncio.Future[T] = self._loop.create_future()

        def succeed(result: T) -> None:
            if not outcome.done():
                outcome.set_result(result)

        def run() -> None:
            try:
                self.soon(partial(succeed, function()))
            except BaseException as error:
                self.soon(partial(refuse, outcome, error))

        inbox.put(run)
        return await outcome

    def finish_sends(self) -> None:
        """Send the buffered records at exit, when the thread that would do so has ended."""
        if self.has_thread or threading.current_thread() is not threading.main_thread():
            return
        if not self._loop.is_running():
            self._loop.run_until_complete(unclosed.flush_open())
            unclosed.flush_or_report()  # says what is left, and is not waited for again
            exit_code.fail_after_exit_handlers()

    def stop(self) -> None:
        """Stop the thread."""
        self._runner.stop()


async def outcome_within(outcome: Callable[[], Awaitable[T]], timeout: float | None) -> T:
    """Wait for a record. Raises RequestTimeoutError."""
    timeout = as_timeout(timeout)
    try:
        async with time_limit(timeout):
            return await outcome()
    except TimeoutError:
        late = RequestTimeoutError(f"no acknowledgement in {span(timeout or 0)}")
        raise with_outcome(late, True) from None


class Pending(ABC, Generic[T]):
    """The pending result of a record sent without waiting; ``result`` waits for it."""

    __slots__ = ("_portal",)

    _portal: Caller

    @property
    @abstractmethod
    def done(self) -> bool:
        """Whether ``result`` would return immediately."""

    def result(self, timeout: float | None = None) -> T:
        """Wait until the record is acknowledged.

        Raises:
            RequestTimeoutError: the record was not acknowledged within ``timeout`` seconds. Only
                this wait has ended, so the record may still be written.
            PegelError: the record could not be delivered.
        """
        return self._portal.call(outcome_within(self._outcome, timeout))

    @abstractmethod
    async def _outcome(self) -> T:
        """Awaited in the event loop's thread."""


class PendingCall(Pending[T]):
    """The result of a call of the asynchronous client, which can be awaited."""

    __slots__ = ("_done", "_inner")

    def __init__(self, portal: Caller, inner: Awaitable[T], done: Callable[[], bool]) -> None:
        self._portal, self._inner, self._done = portal, inner, done

    @property
    def done(self) -> bool:
        return self._done()

    async def _outcome(self) -> T:
        return await self._inner
