"""The modules that get mutants, and names for their statements that survive edits elsewhere."""

from __future__ import annotations

import ast
import importlib
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from importlib.util import cache_from_source
from pathlib import Path
from types import ModuleType

MODULES = Path(__file__).with_name("modules.txt").read_text().split()
RESULTS = Path("/tmp/results")  # see sandbox.sh

Function = ast.FunctionDef | ast.AsyncFunctionDef


def imported(path: str) -> ModuleType:
    return importlib.import_module(".".join(Path(path).with_suffix("").parts[1:]))


def functions(scope: ast.Module | ast.ClassDef, prefix: str = "") -> Iterator[tuple[str, Function]]:
    """Yields the outermost functions and methods, with their qualified names."""
    for node in scope.body:
        if isinstance(node, Function):
            yield prefix + node.name, node
        elif isinstance(node, ast.ClassDef):
            yield from functions(node, f"{prefix}{node.name}.")


def statements(path: str, name: str, function: Function) -> dict[ast.stmt, str]:
    """Names the statements of a function, except for docstrings. Outer statements come first."""
    names = {}
    seen: Counter[str] = Counter()
    for node in ast.walk(function):
        is_docstring = isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)
        if isinstance(node, ast.stmt) and node is not function and not is_docstring:
            kind = type(node).__name__
            seen[kind] += 1
            names[node] = f"{path}:{name}:{kind}{seen[kind]}"
    return names


@contextmanager
def rewritten(path: str, source: str) -> Iterator[None]:
    """Gives a file another text during the block."""
    assert RESULTS.is_mount(), "only the copy in the sandbox may be changed"

    def write(text: str) -> None:
        Path(path).write_text(text)
        # Python overlooks a change within the same second that keeps the size.
        Path(cache_from_source(path)).unlink(missing_ok=True)

    original = Path(path).read_text()
    write(source)
    try:
        yield
    finally:
        write(original)
