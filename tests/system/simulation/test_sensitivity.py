"""The removal of each safeguard in ``dev/safeguards/table.toml`` must be detected."""

from __future__ import annotations

import asyncio
import functools
import importlib
import inspect
import tempfile
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest

from dev.safeguards.patcher import SafeguardMovedError, without
from dev.safeguards.sensitivity import notice
from dev.safeguards.table import SAFEGUARDS, names_with
from dev.support import waiting
from dev.support.steady_time import steady_time

pytestmark = pytest.mark.ci

__all__ = ["steady_time"]  # the detecting tests also have it in their own packages

SEEDS = 40


def test_each_safeguard_names_what_fails_without_it() -> None:
    noticed = {*names_with("test"), *names_with("cluster_seed"), *names_with("raft_seed")}
    assert set(SAFEGUARDS) == noticed


@pytest.mark.parametrize("name", SAFEGUARDS)
@pytest.mark.interpreted
def test_the_code_of_each_safeguard_exists(name: str) -> None:
    """Otherwise, the long run would try to remove something that does not exist."""
    safeguard = SAFEGUARDS[name]
    with without(safeguard):
        pass
    gone = replace(safeguard, old="no such text")
    with pytest.raises(SafeguardMovedError), without(gone):
        pass


@functools.cache
def _passing(test_id: str) -> Callable[[], object]:
    """The test with that id as a function, once it has passed with every safeguard in place.

    A test that fails anyway (with wrong arguments, for example) would detect nothing.
    """
    path, _, test = test_id.partition("::")
    test, *arguments = test.removesuffix("]").split("[")
    module = importlib.import_module(path.removesuffix(".py").replace("/", "."))
    function = getattr(module, test)

    parameters = inspect.signature(function).parameters

    def call() -> None:
        with tempfile.TemporaryDirectory() as folder, pytest.MonkeyPatch.context() as monkeypatch:
            fixtures = {"tmp_path": Path(folder), "monkeypatch": monkeypatch}
            given = {name: fixtures[name] for name in parameters if name in fixtures}
            others = [name for name in parameters if name not in fixtures]
            for name, text in zip(others, arguments, strict=False):
                given[name] = int(text) if name == "seed" else text
            if inspect.iscoroutinefunction(function):
                asyncio.run(function(**given))
            else:
                function(**given)

    call()
    return call


@pytest.mark.parametrize("name", names_with("test"))
def test_removing_a_safeguard_is_detected_by_its_test(
    name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    test = _passing(SAFEGUARDS[name].test)
    monkeypatch.setattr(waiting, "LIMIT", 5.0)  # some wait for what now never happens
    with (
        without(SAFEGUARDS[name]),
        pytest.raises((Exception, asyncio.CancelledError, pytest.fail.Exception)),
    ):
        test()


def test_a_test_that_always_fails_does_not_count_as_detection() -> None:
    whole = SAFEGUARDS["a torn batch at the end of a log is detected by its checksum"].test
    with pytest.raises(TypeError, match="missing 1 required"):
        _passing(whole.split("[")[0])


@pytest.mark.nightly
@pytest.mark.parametrize("name", names_with("cluster_seed"))
def test_removing_a_safeguard_is_detected_by_the_simulation(name: str) -> None:
    found = notice(name, SAFEGUARDS[name].cluster_seed, SEEDS)
    assert found.seed is not None, f"{SEEDS} seeds did not miss it"
