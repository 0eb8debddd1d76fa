"""One child process of a worker, as the worker sees it.

The child is a new interpreter, because forking a process that has threads is not safe. It has a
session of its own, so Ctrl-C in a terminal does not reach it. A guard process kills the child and
its subprocesses when the worker is gone: the child could not do that itself while its handler holds
the GIL, and only Linux can signal a process when its parent dies.
"""

from __future__ import annotations

import asyncio
import logging
import os
import pickle
import signal
import socket
import subprocess
import sys
import uuid
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress

from pegel.queues.calls.child import WORKER_SIGNALS
from pegel.queues.calls.messages import LENGTH, LogLine, Result, encode
from pegel.queues.calls.threads import Threads
from pegel.runtime.processes.process_family import Guard, ProcessFamily
from pegel.runtime.scheduling.timeouts import shielded

_CHILD = (
    "import sys; sys.path[:] = sys.argv[2:]; "
    "from pegel.queues.calls.child import main; main(int(sys.argv[1]))"
)
# Seconds to read the last log lines of a child that has ended.
_LAST_LINES = 1.0


@contextmanager
def _signals_blocked() -> Iterator[None]:
    """New processes inherit the mask, so a signal cannot end them before they have set handlers."""
    before = signal.pthread_sigmask(signal.SIG_BLOCK, WORKER_SIGNALS)
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)


class ChildProcess:
    """Starts the processes; ``close`` ends them. ``threads`` wait for their ends.

    Raises:
        OSError: the system cannot start another process.
    """

    def __init__(self, threads: Threads) -> None:
        self._threads = threads
        self._socket, theirs = socket.socketpair()
        mark = f"PEGEL_WORK_{uuid.uuid4().hex}"
        with theirs, _signals_blocked(), ExitStack() as undo:
            undo.enter_context(self._socket)
            self._process = subprocess.Popen(
                [sys.executable, "-c", _CHILD, str(theirs.fileno()), *map(str, sys.path)],
                stdin=subprocess.DEVNULL,
                pass_fds=[theirs.fileno()],
                env=os.environ | {mark: "1"},
                start_new_session=True,
            )
            undo.enter_context(self._process)
            undo.callback(self._process.kill)
            self._family = ProcessFamily(self._process.pid, mark)
            self._guard = Guard(self._family)
            undo.pop_all()
        self._socket.setblocking(False)
        self._loop = asyncio.get_running_loop()
        self._result: asyncio.Future[Result] = self._loop.create_future()
        self._reading = asyncio.create_task(self._read(), name="read from a child process")
        # The end of the connection does not tell: a fork of the child may keep it open.
        self._life = asyncio.create_task(self._live(), name="wait for a child process")

    @property
    def is_usable(self) -> bool:
        return self._process.returncode is None and self._guard.is_alive

    @property
    def ending(self) -> str:
        """How the child has ended, such as "exited with code 1"."""
        code = self._process.returncode
        if code >= 0:
            return f"exited with code {code}"
        name = next((known.name for known in signal.Signals if known == -code), f"signal {-code}")
        hint = ", perhaps for lack of memory" if -code == signal.SIGKILL else ""
        return f"was killed by {name}{hint}"

    async def ask(self, message: object) -> Result | None:
        """Send a message, and return the response; None if the child has ended without one."""
        result = self._result = self._loop.create_future()
        with suppress(OSError):  # the child has ended
            await self._loop.sock_sendall(self._socket, encode(message))
        await asyncio.wait([result, self._life], return_when=asyncio.FIRST_COMPLETED)
        return result.result() if result.done() else None

    async def close(self, grace: float = 0.0) -> None:
        """End the child and its subprocesses; an idle child gets ``grace`` seconds to exit."""
        try:
            if grace:
                with suppress(OSError):
                    self._socket.shutdown(socket.SHUT_WR)
                await asyncio.wait([self._life], timeout=grace)
        finally:
            if self._process.returncode is None:
                await self._threads.call(self._kill_family)
        await shielded(self._life)
        self._socket.close()

    async def _live(self) -> None:
        try:
            await self._threads.call(self._wait_and_clean_up)
            await asyncio.wait([self._reading], timeout=_LAST_LINES)
        finally:
            self._reading.cancel()

    def _wait_and_clean_up(self) -> None:
        self._process.wait()
        try:
            self._kill_family()
        finally:
            self._guard.dismiss()

    def _kill_family(self) -> None:
        self._family.send(signal.SIGKILL)

    async def _read(self) -> None:
        with suppress(EOFError, OSError):
            while True:
                (size,) = LENGTH.unpack(await self._receive(LENGTH.size))
                match pickle.loads(await self._receive(size)):
                    case LogLine(logger, record):
                        logging.getLogger(logger).handle(logging.makeLogRecord(record))
                        await asyncio.sleep(0)  # a flood of lines must not hold up the renewals
                    case result:
                        self._result.set_result(result)

    async def _receive(self, size: int) -> bytearray:
        data = bytearray()
        while len(data) < size:
            part = await self._loop.sock_recv(self._socket, size - len(data))
            if not part:
                raise EOFError
            data += part
        return data
