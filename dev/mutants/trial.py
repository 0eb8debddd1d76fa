"""Runs tests with a mutant until the first one fails, in a fork of a process that has collected."""

from __future__ import annotations

import inspect
import os
import shutil
import sys
import tempfile
import traceback
from collections.abc import Mapping
from contextlib import suppress
from itertools import zip_longest
from multiprocessing import Pipe
from multiprocessing.connection import Connection
from operator import attrgetter
from types import CodeType
from typing import NamedTuple

import psutil
import pytest

from dev.mutants.mutant import Mutant
from dev.mutants.reach import FIRST_TIER
from dev.mutants.sources import RESULTS, imported, rewritten

_START_SECONDS = 300


class Failure(NamedTuple):
    test: str
    hangs: bool


def first_failure(
    limits: Mapping[pytest.Item, float], mutant: Mutant, *, imports: bool
) -> Failure | None:
    """``limits`` has the seconds for each test. With ``imports``, a new interpreter runs them."""
    assert RESULTS.is_mount(), "outside the sandbox, a new process may be somebody else's"
    earlier = set(psutil.pids())
    folder = tempfile.mkdtemp()
    progress, sender = Pipe(duplex=False)
    # The processes that tests start get the mutant from its file.
    with rewritten(mutant.path, mutant.source()), progress:
        if (child := os.fork()) == 0:
            try:
                os.environ["TMPDIR"] = tempfile.tempdir = folder
                if imports or not _plant(mutant):
                    _run_anew(list(limits), sender)
                else:
                    _run(list(limits), sender)
            except BaseException:
                traceback.print_exc()
            finally:
                os._exit(0)
        sender.close()
        try:
            return _watch(limits, progress)
        finally:
            for pid in set(psutil.pids()) - earlier:
                with suppress(psutil.NoSuchProcess):
                    psutil.Process(pid).kill()
            os.waitpid(child, 0)
            shutil.rmtree(folder, ignore_errors=True)


def _watch(limits: Mapping[pytest.Item, float], progress: Connection) -> Failure | None:
    if not progress.poll(_START_SECONDS):
        raise TimeoutError("the tests have not begun")
    for test, seconds in limits.items():
        try:
            progress.recv()
            if not progress.poll(seconds):
                return Failure(test.nodeid, hangs=True)
            if not progress.recv():
                return Failure(test.nodeid, hangs=False)
        except EOFError:  # an import has failed, or the process has crashed
            return Failure(test.nodeid, hangs=False)
    return None


def _plant(mutant: Mutant) -> bool:
    """Replaces the function's code, so that the change also reaches modules that have imported it.

    Returns False if a decorator hides the function, or if its closure would not fit.
    """
    module = imported(mutant.path)
    with open(mutant.path) as file:
        code = compile(file.read(), inspect.getfile(module), "exec", dont_inherit=True)
    for name in mutant.function.split("."):
        code = {c.co_name: c for c in code.co_consts if isinstance(c, CodeType)}[name]
    function = attrgetter(mutant.function)(module)
    for wrapped in "__func__", "fget", "func", "callback":  # of methods, properties and commands
        function = getattr(function, wrapped, function)
    function = inspect.unwrap(function)
    if function.__code__.co_qualname != mutant.function:
        return False
    if function.__code__.co_freevars != code.co_freevars:
        return False
    function.__code__ = code
    return True


class _Reporter:
    """Sends None when a test begins, and then whether it has passed."""

    def __init__(self, sender: Connection) -> None:
        self._sender = sender

    def pytest_runtest_logstart(self) -> None:
        self._sender.send(None)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.failed or report.when == "teardown":
            self._sender.send(not report.failed)


def _run(tests: list[pytest.Item], sender: Connection) -> None:
    plugins = tests[0].config.pluginmanager
    plugins.unregister(name="terminalreporter")
    plugins.register(_Reporter(sender))
    for test, following in zip_longest(tests, tests[1:]):
        test.ihook.pytest_runtest_protocol(item=test, nextitem=following)


def _run_anew(tests: list[pytest.Item], sender: Connection) -> None:
    os.set_inheritable(sender.fileno(), True)
    for stream in 1, 2:
        os.dup2(os.open(os.devnull, os.O_WRONLY), stream)
    names = [test.nodeid for test in tests]
    os.execv(sys.executable, [sys.executable, "-m", __name__, str(sender.fileno()), *names])


class _Anew:
    """The plugin of a new interpreter."""

    def __init__(self, names: list[str], sender: Connection) -> None:
        self._names = names
        self._sender = sender

    def pytest_runtestloop(self, session: pytest.Session) -> bool:
        items = {item.nodeid: item for item in session.items}
        _run([items[name] for name in self._names], self._sender)
        return True


if __name__ == "__main__":
    _, pipe, *names = sys.argv
    files = sorted({name.partition("::")[0] for name in names})
    pytest.main([*FIRST_TIER, *files], plugins=[_Anew(names, Connection(int(pipe)))])
