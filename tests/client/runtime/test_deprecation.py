"""Deprecated names work as before, and the warning points at the line that uses them."""

from __future__ import annotations

import asyncio
import inspect
from types import SimpleNamespace

import pytest

from pegel.runtime.deprecation import DeprecatedAlias, deprecated


class Till:
    def __init__(self) -> None:
        self._drawer = SimpleNamespace(coins=3)

    @deprecated("use total")
    def count(self, *, times: int = 1) -> int:
        return self._drawer.coins * times

    @deprecated()
    async def count_later(self) -> int:
        return self._drawer.coins

    coins = DeprecatedAlias("_drawer.coins")


def test_a_method_warns_its_caller_and_keeps_its_signature() -> None:
    with pytest.warns(DeprecationWarning, match="Till.count is deprecated: use total") as seen:
        assert Till().count(times=2) == 6
    assert seen[0].filename == __file__
    assert list(inspect.signature(Till.count).parameters) == ["self", "times"]


def test_a_coroutine_function_stays_one() -> None:
    async def program() -> int:
        return await Till().count_later()

    assert inspect.iscoroutinefunction(Till.count_later)
    with pytest.warns(DeprecationWarning, match="internal") as seen:
        assert asyncio.run(program()) == 3
    assert seen[0].filename == __file__


def test_an_alias_reads_and_writes_its_target() -> None:
    till = Till()
    with pytest.warns(DeprecationWarning, match="Till.coins is deprecated") as seen:
        till.coins += 1
    assert till._drawer.coins == 4
    assert [warning.filename for warning in seen] == [__file__, __file__]
