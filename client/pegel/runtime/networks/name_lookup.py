"""Looks up host names without keeping the process from ending.

Event loops wait for their threads when they are closed, and a look-up that no name server answers
takes half a minute. So each runs in a thread that the process does not wait for.
"""

from __future__ import annotations

import asyncio
import errno
import os
import socket
from concurrent.futures import Future
from functools import partial

from pegel.runtime.processes.threads import try_start

# Family, type, protocol, canonical name, address; see `socket.getaddrinfo`.
Found = list[tuple[int, int, int, str, tuple[str | int, ...] | tuple[int, bytes]]]
_Question = tuple[str, int, int]

# One look-up for all that wait for the same name: retries must not add threads.
_running: dict[_Question, Future[Found]] = {}
os.register_at_fork(after_in_child=_running.clear)  # the threads are not in the new process


async def look_up(host: str, port: int, flags: int = 0) -> Found:
    """``getaddrinfo`` for TCP. Raises OSError."""
    return await asyncio.wrap_future(_ask(host, port, flags))


def look_up_blocking(host: str) -> Found:
    """Like ``look_up``, without an event loop. Signal handlers still run during the wait."""
    return _ask(host, 0, 0).result()


def _ask(host: str, port: int, flags: int) -> Future[Found]:
    question, new = (host, port, flags), Future[Found]()
    new.set_running_or_notify_cancel()  # so no waiter can cancel it
    answer = _running.setdefault(question, new)
    if answer is new and not try_start(partial(_answer, question, answer), f"look-up-{host}"):
        del _running[question]  # Callers retry, as when a name server is down.
        answer.set_exception(OSError(errno.EAGAIN, f"no thread can be started to look up {host}"))
    return answer


def _answer(question: _Question, answer: Future[Found]) -> None:
    host, port, flags = question
    try:
        found: Found | BaseException = list(
            socket.getaddrinfo(host, port, type=socket.SOCK_STREAM, flags=flags)
        )
    except BaseException as error:  # UnicodeError and OverflowError, for example
        found = error
    del _running[question]
    if isinstance(found, BaseException):
        answer.set_exception(found)
    else:
        answer.set_result(found)
