"""Records which statements each test of the first tier reaches, unless that is known already.

Each statement sets a byte in a file that all processes map. Unlike coverage.py, this costs almost
no time, and includes nodes that are killed, or that several tests share.
"""

from __future__ import annotations

import ast
import json
import sys
import time
from collections.abc import Generator, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

import pytest

from dev.mutants.sources import RESULTS, functions, imported, rewritten, statements
from dev.tools import FIRST_TIER_MARKERS

FIRST_TIER = ["-q", "-m", FIRST_TIER_MARKERS, "--tb=native", "-p", "no:cacheprovider"]
# Stands in the place of a test, for the statements that run before any test.
IMPORTS = "imports"
_RECORD = RESULTS / "reach.jsonl"
_HITS = Path("/tmp/hits")
_PRELUDE = f"""
with open("{_HITS}", "r+b") as _hits_file:
    _hits = __import__("mmap").mmap(_hits_file.fileno(), 0)
"""


class Reach(NamedTuple):
    test: str
    seconds: float
    statements: list[str]


def recorded() -> dict[str, Reach]:
    lines = _RECORD.read_text().splitlines() if _RECORD.exists() else []
    reaches = (Reach(*json.loads(line)) for line in lines)
    return {reach.test: reach for reach in reaches}


class _Probes(ast.NodeTransformer):
    """``names`` has the name of the statement for each byte."""

    def __init__(self) -> None:
        self.names: list[str] = []
        self._statements: dict[ast.stmt, str] = {}

    def added_to(self, path: str) -> str:
        tree = ast.parse(Path(path).read_text())
        for name, function in functions(tree):
            self._statements = statements(path, name, function)
            self.visit(function)
        # The docstring and the import from __future__ must stay first.
        tree.body[2:2] = ast.parse(_PRELUDE).body
        return ast.unparse(tree)

    def visit(self, node: ast.AST) -> list[ast.AST] | ast.AST:
        self.generic_visit(node)
        if not isinstance(node, ast.stmt) or node not in self._statements:
            return node
        probe = ast.parse(f"_hits[{len(self.names)}] = 1").body[0]
        self.names.append(self._statements[node])
        return [probe, node]


class _Recorder:
    def __init__(self, modules: Sequence[str], names: list[str]) -> None:
        self._modules = modules
        self._names = names

    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        known = recorded()
        items[:] = [item for item in items if item.nodeid not in known]
        for path in self._modules:
            imported(path)
        self._record(IMPORTS, 0)

    @pytest.hookimpl(wrapper=True, trylast=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, object, object]:
        began = time.monotonic()
        result = yield
        self._record(item.nodeid, time.monotonic() - began)
        return result

    def _record(self, test: str, seconds: float) -> None:
        with _HITS.open("r+b") as hits:
            reached = [name for name, hit in zip(self._names, hits.read(), strict=True) if hit]
            hits.seek(0)
            hits.write(bytes(len(self._names)))
        with _RECORD.open("a") as record:
            record.write(json.dumps(Reach(test, seconds, reached)) + "\n")


def main(modules: Sequence[str]) -> None:
    probes = _Probes()
    with ExitStack() as stack:
        for path in modules:
            stack.enter_context(rewritten(path, probes.added_to(path)))
        _HITS.write_bytes(bytes(len(probes.names)))
        ending = pytest.main(FIRST_TIER, plugins=[_Recorder(modules, probes.names)])
    if ending == pytest.ExitCode.INTERRUPTED:  # with some tests missing, mutants seem to survive
        sys.exit("not all tests have run; the same command continues with the others")


if __name__ == "__main__":
    main(sys.argv[1:])
