"""Handlers of every kind, and hooks that log their steps; child processes import them."""

from __future__ import annotations

import asyncio
import logging
import threading
from contextlib import asynccontextmanager, contextmanager
from contextvars import ContextVar

say = logging.getLogger("hooked").warning
current = ContextVar("current")


def plain(job):
    assert current.get() is job
    say("handled")
    if job.value == b"fails":
        raise KeyError("no customer")


async def coroutine(job):
    await (asyncio.Event().wait() if job.value == b"hangs" else asyncio.sleep(0))
    plain(job)


def returns_coroutine(job):
    return coroutine(job)


@contextmanager
def transaction(job):
    token, thread = current.set(job), threading.current_thread()
    try:
        yield
    except BaseException:
        say("rollback")
    else:
        if job.value == b"conflicts":
            raise OSError("no commit")
        say("commit")
    current.reset(token)
    assert threading.current_thread() is thread


@asynccontextmanager
async def async_transaction(job):
    with transaction(job):
        yield


@contextmanager
def pool():
    token = current.set(None)
    say("open")
    yield
    current.reset(token)
    say("close")


@asynccontextmanager
async def async_pool():
    with pool():
        yield


def no_pool():
    raise OSError("no database")
