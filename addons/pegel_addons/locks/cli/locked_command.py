"""Runs a command while this process has a lock, and ends it before anybody else can have it."""

from __future__ import annotations

import asyncio
import os
import re
import secrets
import shutil
import signal
import subprocess
import sys
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from pegel.runtime.processes.process_family import Guard, ProcessFamily
from pegel.runtime.scheduling.timeouts import time_limit
from pegel.text.plurals import counted
from pegel_tools.cli.shared.output import echo
from pegel_tools.cli.shared.signals import ending_signals

if TYPE_CHECKING:
    from pegel.locks.ownership import Ownership

TOKEN = "PEGEL_FENCING_TOKEN"
# As shells report them.
NOT_FOUND, BY_SIGNAL = 127, 128
# The command begins once a line comes through a pipe, and never if this process dies before.
_BEGIN = 'read _ <"$0" && exec "$@"'
_NAME = re.compile("[A-Za-z_][A-Za-z0-9_]*").fullmatch
# How much of the time before somebody else can have the lock the command gets to end by itself.
_TO_END = 0.7
# Seconds that the rest of its processes get to end after the command was interrupted.
_TO_FOLLOW, _LOOK_AGAIN = 5.0, 0.05


def check_command(command: Sequence[str]) -> None:
    """Exits with the code of shells if there is no such command: before hours of waiting."""
    if shutil.which(command[0]) is None:
        echo(f"pegel: there is no command {command[0]!r}", err=True)
        sys.exit(NOT_FOUND)


class LockedCommand:
    """Create it in the task that waits for the lock, which a signal cancels."""

    def __init__(self, command: Sequence[str]) -> None:
        self._command = command
        self._process: subprocess.Popen[bytes] | None = None
        self._family: ProcessFamily | None = None
        self._was_signalled = False
        self._lock: Ownership | None = None
        self._waiting = asyncio.current_task()
        # The one that has ended the wait.
        self.signal = 0
        loop = asyncio.get_running_loop()
        for number in ending_signals():
            loop.add_signal_handler(number, self._on_signal, number)
        loop.add_signal_handler(signal.SIGTSTP, self._on_stop)

    def _on_signal(self, number: int) -> None:
        if self._process is not None:
            self._was_signalled = True
            self._send(number)
        elif self._waiting is not None:
            self.signal = number
            self._waiting.cancel()

    def _on_stop(self) -> None:
        """Ctrl-Z also stops the command, which goes on only if it still has the lock."""
        if self._process is not None:
            self._send(signal.SIGSTOP)
        handler = signal.signal(signal.SIGTSTP, signal.SIG_DFL)
        # Returns when this process is continued; at once if there is no shell that could do it.
        signal.raise_signal(signal.SIGTSTP)
        signal.signal(signal.SIGTSTP, handler)
        if self._lock is not None and not self._lock.lost.is_set():
            self._send(signal.SIGCONT)

    async def run(self, lock: Ownership) -> int:
        """The command's exit code, or 128 and the signal that has ended it.

        Raises:
            LockLostError: the lock was lost, and the command is dead.
        """
        lock.check()  # this process may have stood still since it got the lock
        reading, writing = os.pipe()
        mark = f"PEGEL_LOCKED_{secrets.token_hex(8)}"  # commands may be nested
        try:
            process = self._process = self._start({TOKEN: str(lock.token), mark: "1"}, reading)
            family = self._family = ProcessFamily(process.pid, mark)
            guard = Guard(family)
            os.write(writing, b"\n")
        finally:
            os.close(reading)
            os.close(writing)
        self._lock, has_finished = lock, False
        try:
            ending = asyncio.create_task(asyncio.to_thread(process.wait))
            losing = asyncio.create_task(lock.lost.wait())
            await asyncio.wait({ending, losing}, return_when=asyncio.FIRST_COMPLETED)
            losing.cancel()
            is_lost = not ending.done()
            # Nothing is printed until it is dead: that could fail, or block.
            if is_lost:
                family.send(signal.SIGTERM)
                await asyncio.wait({ending}, timeout=_TO_END * lock.time_left())
            elif 0 <= ending.result() < BY_SIGNAL and not self._was_signalled:
                has_finished = True
            else:
                await _end_the_rest(family, lock)
        finally:
            if not has_finished:  # also after an error, which will release the lock
                family.send(signal.SIGKILL)
            guard.dismiss()
        code = await ending
        if is_lost:
            lock.check()
        # A command that ends by itself may have started a service on purpose.
        if has_finished and (rest := family.members()):
            echo(
                f"pegel: the command has left {counted(len(rest), 'background job')} running "
                f"without the lock: process {', '.join(map(str, rest))}",
                err=True,
            )
        return BY_SIGNAL - code if code < 0 else code

    def _start(self, variables: Mapping[str, str], begin: int) -> subprocess.Popen[bytes]:
        """In a session of its own, as all that it starts may have to be ended with it."""
        # The shell passes on no variables with other names, such as those of Java's properties.
        unusual = [f"{name}={value}" for name, value in os.environ.items() if not _NAME(name)]
        command = ["env", *unusual, *self._command] if unusual else self._command
        return subprocess.Popen(
            ["/bin/sh", "-c", _BEGIN, f"/dev/fd/{begin}", *command],
            pass_fds=(begin,),
            env={**os.environ, **variables},
            stdin=subprocess.DEVNULL if sys.stdin.isatty() else None,
            start_new_session=True,
        )

    def _send(self, number: int) -> None:
        assert self._family is not None
        self._family.send(number)


async def _end_the_rest(family: ProcessFamily, lock: Ownership) -> None:
    """The command was interrupted, and its steps must not go on beside those of the next owner."""
    family.send(signal.SIGTERM)
    with suppress(TimeoutError):
        async with time_limit(_TO_FOLLOW):
            while family.members() and not lock.lost.is_set():  # noqa: ASYNC110 (not our children)
                await asyncio.sleep(_LOOK_AGAIN)
