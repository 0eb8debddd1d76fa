"""Chooses the tests for a mutant, and decides whether they catch it."""

from __future__ import annotations

from collections import Counter, defaultdict
from pathlib import Path
from typing import Literal, NamedTuple

import pytest

from dev.mutants.mutant import Mutant
from dev.mutants.reach import IMPORTS, recorded
from dev.mutants.trial import Failure, first_failure


class Verdict(NamedTuple):
    outcome: Literal["caught", "hangs", "survives", "unreached"]
    test: str = ""


class Judge:
    """``budget``: the seconds of tests for each mutant, or None for all tests that reach it."""

    def __init__(self, items: list[pytest.Item], budget: float | None) -> None:
        self._items = {item.nodeid: item for item in items}
        self._budget = budget
        self._reaches = recorded()
        # The tests that reach each statement, function and module.
        self._tests: defaultdict[str, set[str]] = defaultdict(set)
        for test, _, statements in self._reaches.values():
            for statement in statements:
                path, function, _ = statement.split(":")
                for place in statement, f"{path}:{function}", path:
                    self._tests[place].add(test)
        self._catches: Counter[tuple[str, str]] = Counter()

    def verdict(self, mutant: Mutant) -> Verdict:
        tests = self._candidates(mutant)
        if not tests:
            return Verdict("unreached")
        tests = self._affordable(tests)
        while tests and (failure := self._try(mutant, tests)):
            if self._is_due_to(mutant, failure):
                self._catches[mutant.path, failure.test] = 1
                self._catches[mutant.function, failure.test] += 5
                return Verdict("hangs" if failure.hangs else "caught", failure.test)
            print(f"ignored, as the mutant is not the cause: {failure}")
            tests = tests[tests.index(failure.test) + 1 :]
        return Verdict("survives")

    def _candidates(self, mutant: Mutant) -> list[str]:
        """Returns the tests that reach a mutant: first the cheap, near and successful ones."""
        tests = self._tests[mutant.statement or f"{mutant.path}:{mutant.function}"]
        if IMPORTS in tests:
            tests = self._tests[mutant.path]
        words = Path(mutant.path).with_suffix("").parts

        def cost(test: str) -> float:
            nearness = sum(word in test.partition("::")[0] for word in words)
            catches = self._catches[mutant.path, test] + self._catches[mutant.function, test]
            return (self._reaches[test].seconds + 0.01) / (1 + nearness**2) / (1 + catches)

        # The cases of one test tend to notice the same bugs, so other tests get their turn.
        cases: Counter[str] = Counter()
        costs = {}
        for test in sorted(tests & self._items.keys(), key=cost):
            function = test.partition("[")[0]
            cases[function] += 1
            costs[test] = cost(test) * cases[function]
        return sorted(costs, key=costs.__getitem__)

    def _affordable(self, tests: list[str]) -> list[str]:
        if self._budget is None:
            return tests
        chosen, left = [], self._budget
        for test in tests:
            if (seconds := self._reaches[test].seconds) <= left:
                chosen.append(test)
                left -= seconds
        return chosen

    def _is_due_to(self, mutant: Mutant, failure: Failure) -> bool:
        """The test must pass with the original planted, and fail again with the mutant."""
        tests, original = [failure.test], mutant._replace(new=mutant.old)
        return not self._try(original, tests) and self._try(mutant, tests) is not None

    def _try(self, mutant: Mutant, tests: list[str]) -> Failure | None:
        patience = 20 if self._budget is None else 1.5
        limits = {self._items[test]: patience + 5 * self._reaches[test].seconds for test in tests}
        runs_on_import = IMPORTS in self._tests[f"{mutant.path}:{mutant.function}"]
        return first_failure(limits, mutant, imports=runs_on_import or not mutant.statement)
