"""The program of a worker's child process: loads the handler, and calls it for one job at a time.

The handler runs in the main thread, so libraries that need signals work. An ``async def`` gets an
event loop that stays the same from job to job.
"""

from __future__ import annotations

import asyncio
import io
import logging
import os
import pickle
import signal
import socket
import sys
import threading
import traceback
from collections.abc import Awaitable, Iterator
from contextlib import AbstractContextManager, ExitStack, closing, contextmanager, suppress
from contextvars import copy_context
from functools import partial
from multiprocessing import spawn
from typing import Any

from pegel.queues.calls import django_hooks, django_tests
from pegel.queues.calls.caller import Failure
from pegel.queues.calls.handler import (
    Handler,
    after_error,
    after_return,
    finish_returned,
    is_pending,
)
from pegel.queues.calls.hooks import HeldOpen, Manager
from pegel.queues.calls.loggers import enable_own_loggers
from pegel.queues.calls.messages import LENGTH, LogLine, Result, Setup, encode
from pegel.queues.calls.unawaited import dropped_coroutines
from pegel.queues.dead_letters import describe_error
from pegel.queues.job import Job

# Set while this process imports the handler's module, which must not start a worker of its own.
IS_LOADING = threading.Event()
# Signals that are meant for the worker. A child starts with them blocked.
WORKER_SIGNALS = (signal.SIGINT, signal.SIGTERM)
_PLAIN = (str, bytes, int, float, bool, type(None))


class _Channel:
    """The child's end of the connection to its worker."""

    def __init__(self, descriptor: int) -> None:
        os.set_inheritable(descriptor, False)
        self._socket = socket.socket(fileno=descriptor)
        self._socket.setblocking(True)
        self._sending = threading.RLock()
        self._process = os.getpid()

    @property
    def is_foreign(self) -> bool:
        """Whether this is a process that the handler has forked."""
        return os.getpid() != self._process

    def messages(self) -> Iterator[Any]:
        """Ends when the worker closes its end."""
        with self._socket.makefile("rb") as stream, suppress(ConnectionError):
            while header := stream.read(LENGTH.size):
                yield pickle.loads(stream.read(*LENGTH.unpack(header)))

    def send(self, message: Result | LogLine) -> None:
        with self._sending, suppress(ConnectionError):  # the worker is gone
            self._socket.sendall(encode(message))


class _LogForwarder(logging.Handler):
    """Passes log records to the worker, whose program has set up the handlers and the format."""

    def __init__(self, channel: _Channel) -> None:
        super().__init__()
        self._channel = channel

    def emit(self, record: logging.LogRecord) -> None:
        if self._channel.is_foreign:  # its messages would get mixed up with those of the child
            logging.StreamHandler().emit(record)
            return
        try:
            self.format(record)  # sets ``message`` and ``exc_text``
            plain = {k: v if type(v) in _PLAIN else str(v) for k, v in vars(record).items()}
            plain |= {"msg": record.message, "args": None, "exc_info": None}
            self._channel.send(LogLine(_first_unserved(record.name), plain))
        except Exception:
            self.handleError(record)


def _first_unserved(name: str) -> str:
    """The first logger on a record's way up after which no handler of this process has had it."""
    unserved = logger = logging.getLogger(name)
    while logger.parent is not None:
        if logger.handlers:
            unserved = logger.parent
        logger = logger.parent
    return unserved.name


class _EventLoop:
    """Runs what the handler returns, in the same loop for all jobs.

    Attributes:
        is_in_call: the last call has not ended. An exception can leave the loop without passing
            through the call: ``SystemExit`` in another task, or one from a signal handler.
    """

    def __init__(self) -> None:
        self.is_in_call = False
        self._runner = asyncio.Runner()  # not entered: that would create a loop for every handler

    def finish(self, pending: object) -> object:
        return self.run(finish_returned(pending))

    def run(self, work: Awaitable[object]) -> object:
        async def call() -> object:
            try:
                return await work
            finally:
                self.is_in_call = False

        self.is_in_call = True
        return self._runner.run(call(), context=copy_context())

    @contextmanager
    def within(self, manager: Manager) -> Iterator[None]:
        """Enter either kind of context manager."""
        if isinstance(manager, AbstractContextManager):
            with manager:
                yield
            return
        held = HeldOpen(manager)
        self.run(held.open())
        try:
            yield
        finally:
            self.run(held.close())

    def close(self) -> None:
        self._runner.close()


def main(descriptor: int) -> None:
    """Serve the worker at the other end of this socket."""
    _leave_signals_to_the_worker()
    _print_whole_lines()
    channel = _Channel(descriptor)
    messages = channel.messages()
    setup: Setup | None = next(messages, None)
    if setup is None:
        return
    with closing(_EventLoop()) as loop, ExitStack() as around:
        try:
            handler = _load(setup)
            _forward_logs(channel, setup.log_levels)
            around.enter_context(loop.within(handler.worker_hook()))
        except BaseException as error:
            channel.send(_result(Failure(describe_error(error), error)))
            return
        enable_own_loggers()
        channel.send(Result())
        for job in messages:
            result = _result(_attempt(handler, job, loop))
            if channel.is_foreign:  # a fork has returned from the handler
                os._exit(0 if result.error is None else 1)
            channel.send(result._replace(is_unfinished=loop.is_in_call))


def _leave_signals_to_the_worker() -> None:
    """A supervisor may signal all processes of a service, and the job is still to be finished.

    The signals get a handler that does nothing, because subprocesses would inherit ``SIG_IGN``.
    """
    for number in WORKER_SIGNALS:
        signal.signal(number, lambda _number, _frame: None)
        os.register_at_fork(after_in_child=partial(signal.signal, number, signal.SIG_DFL))
    signal.pthread_sigmask(signal.SIG_UNBLOCK, WORKER_SIGNALS)


def _print_whole_lines() -> None:
    """With a larger buffer, a child that is killed would lose what its handler has printed.

    Without any, ``print`` writes each argument separately, and the children's lines get mixed up.
    """
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            stream.reconfigure(line_buffering=True, write_through=False)


def _load(setup: Setup) -> Handler:
    IS_LOADING.set()
    if setup.test_databases is not None:
        django_tests.use_only(setup.test_databases)
    spawn.prepare(setup.preparation)
    handler = Handler(*django_hooks.load(partial(pickle.loads, setup.handler)))
    handler.check_hook_fits()
    IS_LOADING.clear()
    return handler


def _forward_logs(channel: _Channel, levels: dict[str, int]) -> None:
    """Unless the handler's module has set logging up when it was imported."""
    if not logging.root.handlers:
        logging.root.addHandler(_LogForwarder(channel))
        for name, level in levels.items():
            logging.getLogger(name).setLevel(level)


def _attempt(handler: Handler, job: Job, loop: _EventLoop) -> Failure | None:
    try:
        if (failure := handler.deserialize(job)) is not None:
            return failure
        with dropped_coroutines() as dropped:
            if handler.is_async:
                result = loop.run(handler.call_async(job))
            elif is_pending(result := handler.call(job, loop.finish)):
                result = loop.finish(result)
        return after_return(job, result, dropped)
    except BaseException as error:
        return after_error(job, error)
    finally:
        job.is_settled = True


def _result(failure: Failure | None) -> Result:
    if failure is None:
        return Result()
    lines = [] if failure.error is None else traceback.format_exception(failure.error)
    return Result(failure.text, "".join(lines), failure.is_final)
