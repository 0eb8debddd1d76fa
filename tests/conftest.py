"""Options of the whole suite, and what every run needs."""

import asyncio
import gc
import inspect
import itertools
import os
import random
import signal
import sys
from collections.abc import Generator
from pathlib import Path
from types import SimpleNamespace

import pytest
import uvloop
from hypothesis import HealthCheck, settings

import pegel.client
from dev.install_programs import INSTALLERS, install
from dev.support import hang_guard, process_guard, skip_guard, tiers, warm_start
from pegel.producer import exit_code

# The same examples each time unless a seed asks for new ones, and no failures on a busy machine.
settings.register_profile(
    "suite",
    deadline=None,
    derandomize="PEGEL_TEST_SEED" not in os.environ,
    database=None,
    suppress_health_check=[HealthCheck.too_slow],
)
settings.load_profile("suite")

# Without bytecode files, each of some hundred processes would compile the sources again, for
# seconds.
sys.dont_write_bytecode = False
os.environ.pop("PYTHONDONTWRITEBYTECODE", None)

# These options are meant for this run, not for the runs of pytest or make that tests start.
os.environ.pop("PYTEST_ADDOPTS", None)
os.environ.pop("MAKEFLAGS", None)

# Shells make background processes ignore Ctrl-C, and children inherit that: tests that interrupt a
# command would wait for ever.
if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
    signal.signal(signal.SIGINT, signal.default_int_handler)


warm_start.install()

_FROZEN_FOR = pytest.StashKey[Path]()


def pytest_configure(config: pytest.Config) -> None:
    for plugin in hang_guard, process_guard, skip_guard, tiers:
        config.pluginmanager.register(plugin)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--update-golden", action="store_true", help="write the golden transcripts anew"
    )


def pytest_itemcollected(item: pytest.Item) -> None:
    if sys.platform != "linux" and (needs := item.get_closest_marker("linux")):
        item.add_marker(pytest.mark.skip(reason=f"needs Linux: {needs.args[0]}"))


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    """A test with a real program runs only where it is asked for, so it fails without it."""
    for marker in INSTALLERS:
        if item.get_closest_marker(marker) and (missing := install(marker)):
            pytest.fail(missing, pytrace=False)


@pytest.hookimpl(wrapper=True)
def pytest_pyfunc_call(pyfuncitem: pytest.Function) -> Generator[None, object, object]:
    """Runs each ``async def`` test in an event loop of its own, as ``asyncio.run`` would.

    The marker ``uvloop`` chooses that loop instead. A test that is parametrized over several loops
    names their factory ``new_loop``.
    """
    test = pyfuncitem.obj
    if not inspect.iscoroutinefunction(test):
        return (yield)

    def run(**arguments: object) -> object:
        on_uvloop = pyfuncitem.get_closest_marker("uvloop")
        new_loop = uvloop.new_event_loop if on_uvloop else arguments.get("new_loop")
        with asyncio.Runner(loop_factory=new_loop) as runner:
            return runner.run(test(**arguments))

    pyfuncitem.obj = run
    try:
        return (yield)
    finally:
        pyfuncitem.obj = test  # pytest begins the traceback of a failure at this function


@pytest.fixture(autouse=True)
def _same_random_numbers(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """A test's clients choose the same brokers, partitions and pauses each time.

    ``PEGEL_TEST_SEED`` makes them choose others, to look for tests that depend on it.
    """
    seed = os.environ.get("PEGEL_TEST_SEED", "") + request.node.nodeid
    random.seed(seed)
    numbers = itertools.count()
    seeded = SimpleNamespace(Random=lambda: random.Random(f"{seed} {next(numbers)}"))
    monkeypatch.setattr(pegel.client, "random", seeded)


@pytest.fixture(autouse=True)
def _only_own_messages(request: pytest.FixtureRequest) -> None:
    """What earlier tests left behind may log and warn when it is collected as garbage."""
    if {"caplog", "recwarn"}.intersection(request.fixturenames):
        gc.collect()


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Generator[None, object, object]:
    """Nearly everything that is created now stays, so looking for garbage would be wasted."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.set_threshold(100_000)
        gc.enable()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    """Exempts everything that exists before a test file from garbage collection.

    Once is not enough: imports and reports pile up, and each simulation ends the exemption.
    """
    if item.config.stash.get(_FROZEN_FOR, None) != item.path:
        item.config.stash[_FROZEN_FOR] = item.path
        gc.collect()
        gc.freeze()
    return (yield)


def pytest_unconfigure() -> None:
    """Tests lose records on purpose, which must not change the exit code of the run."""
    exit_code.fail_after_exit_handlers = lambda: None
