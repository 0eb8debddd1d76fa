"""The thread that runs a synchronous client's event loop, and the ways in which it ends."""

from __future__ import annotations

import _thread
import asyncio
import logging
import os
import threading
import weakref
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from contextvars import Context
from types import BuiltinFunctionType

import uvloop

from pegel.client import AsyncClient
from pegel.producer import unclosed
from pegel.sync.log_relay import LogRelay

_log = logging.getLogger("pegel.client")

_STOP_TIMEOUT = 5.0

_threads: weakref.WeakSet[LoopThread] = weakref.WeakSet()


def _end_threads() -> None:
    """End the threads at exit, because uvloop crashes if it wakes after the interpreter ends."""
    for thread in list(_threads):
        thread.end_at_exit()


unclosed.exit_clean_ups.append(_end_threads)


class LoopThread:
    """An event loop in a thread of its own. It refers to nothing that the program uses.

    Attributes:
        has_thread: false once ``end_at_exit`` has ended the thread.
        is_serving: the loop still runs. If a signal handler raises during ``Thread.is_alive``,
            Python before 3.13 takes the thread for ended from then on.
    """

    def __init__(self) -> None:
        """Raises RuntimeError if the program has no real threads."""
        # As a greenlet, the event loop would never let another one run.
        if not isinstance(_thread.get_ident, BuiltinFunctionType):
            raise RuntimeError(
                "pegel.Client needs a real thread, but gevent or eventlet has replaced threads: "
                "use workers with threads or processes, such as `gunicorn -k gthread`"
            )
        self.has_thread = self.is_serving = True
        self.is_closed = False
        self.process = os.getpid()
        self._may_stop = threading.Lock()  # is never released
        self._log_relay = LogRelay()
        self._forget_owner: Callable[[], object] = lambda: None
        self._release: asyncio.Task[None] | None = None
        self.loop = uvloop.new_event_loop()
        self.loop.set_default_executor(
            ThreadPoolExecutor(
                thread_name_prefix="asyncio", initializer=self._log_relay.adopt_thread
            )
        )
        self.thread = threading.Thread(target=self._work, name="pegel-client", daemon=True)
        self.thread.start()
        self._ident = self.thread.ident
        _threads.add(self)

    def _work(self) -> None:
        asyncio.set_event_loop(self.loop)
        self._log_relay.adopt_thread()
        try:
            while True:
                try:
                    self.loop.run_forever()
                except (KeyboardInterrupt, SystemExit):  # others would wait for ever
                    _log.exception(
                        "a callback tried to exit the client's thread; the thread keeps running"
                    )
                else:
                    break
        finally:
            self.is_serving = False
        if self._release is not None and self._release.done() and self.is_closed:
            self.loop.close()

    @property
    def foreign(self) -> bool:
        """Whether this is a forked child process: the thread exists only in the parent."""
        return self.process != os.getpid()

    @property
    def is_here(self) -> bool:
        """Whether this is the event loop's thread, which must not wait for itself."""
        if self.has_thread:
            return _thread.get_ident() == self._ident
        return threading.current_thread() is threading.main_thread() and self.loop.is_running()

    def serves_caller(self) -> bool:
        """Whether the thread takes calls, and the caller is another thread of the same process."""
        return (
            self.has_thread
            and not self.is_closed
            and _thread.get_ident() != self._ident
            and self.process == os.getpid()
        )

    def new_claim(self, client: AsyncClient) -> object:
        """Return an object for the owner to keep. Once it is freed, ``client`` and the thread end.

        The cycle collector ends weak references before it runs the finalizers of a cycle, and those
        may still use the client. It does not track code objects, so this one is freed after them.
        """
        claim = compile("", "<claim on a client>", "exec")
        finalizer = weakref.finalize(claim, self._on_dropped, client)
        finalizer.atexit = False
        self._forget_owner = finalizer.detach
        return claim

    def _on_dropped(self, client: AsyncClient) -> None:
        """The garbage collector calls this, in any thread."""

        def start() -> None:
            self._release = self.loop.create_task(self._end_after(client._close_dropped))

        if not self.foreign:
            try:
                client._warn_if_open()
            finally:
                self.loop.call_soon_threadsafe(start, context=Context())

    async def _end_after(self, close: Callable[[], Awaitable[None]]) -> None:
        await close()
        if self._begin_to_stop():  # a finalizer of the program's may have closed the client too
            await self._wind_up()
            self.loop.stop()

    def _begin_to_stop(self) -> bool:
        """Refuse further calls. Only the first caller gets True, and has to stop the loop."""
        self.is_closed = True
        return self._may_stop.acquire(blocking=False)

    async def _wind_up(self) -> None:
        rest = asyncio.all_tasks() - {asyncio.current_task()}
        for task in rest:
            task.cancel()
        if rest:
            await asyncio.wait(rest)
        with suppress(RuntimeError):  # this needs a thread, which may not start at exit
            await self.loop.shutdown_default_executor()

    def end_at_exit(self) -> None:
        """When the process exits: from now on, the main thread runs the event loop itself.

        Functions that were registered with ``atexit`` before this module was imported still use
        the client, such as ``logging.shutdown``.
        """
        self._forget_owner()
        if self.foreign or (self.is_closed and self._release is None):
            return
        self._log_relay.wait(_STOP_TIMEOUT)
        with suppress(RuntimeError):  # the client was dropped, and its loop has just been closed
            self.loop.call_soon_threadsafe(self._leave_loop)
        self.thread.join(_STOP_TIMEOUT)
        self.has_thread = self.thread.is_alive()

    def _leave_loop(self) -> None:
        if self._release is None:
            self.loop.stop()
        elif not self.is_closed:  # asyncio would complain of a task that never ends
            self._release.cancel()
            self._release.add_done_callback(lambda _: self.loop.stop())

    def stop(self) -> None:
        """Stop the thread; waits at most ``_STOP_TIMEOUT`` seconds for each step."""
        self._forget_owner()
        if self.foreign or not self._begin_to_stop() or not self.has_thread:
            return
        done = asyncio.run_coroutine_threadsafe(self._wind_up(), self.loop)
        try:
            for _ in range(2):  # a pause of this process may use up one of the waits
                with suppress(TimeoutError):
                    done.result(_STOP_TIMEOUT / 2)
                    break
        finally:
            self.loop.call_soon_threadsafe(self.loop.stop)
            self.thread.join(_STOP_TIMEOUT)
            if not self.thread.is_alive():
                self.loop.close()
        self._log_relay.wait(_STOP_TIMEOUT)
