"""Gets the mutants of a module from mutmut.

mutmut's own runner does not fit: it expects packages at the top of the project, and does not
follow tests into other processes.
"""

from __future__ import annotations

import ast
import difflib
import hashlib
import json
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from dev.mutants.sources import RESULTS, functions, statements


class Mutant(NamedTuple):
    """``old`` and ``new`` are whole functions. ``statement`` is empty if a default changes."""

    path: str
    line: int
    function: str
    statement: str
    old: str
    new: str

    @property
    def name(self) -> str:
        return f"{self.path}:{self.function}:{_digest(self.old + self.new)}"

    def source(self) -> str:
        """Returns the text of the changed module."""
        lines = Path(self.path).read_text().splitlines(keepends=True)
        first = max(0, self.line - self.old.count("\n"))
        before, rest = "".join(lines[:first]), "".join(lines[first:])
        assert self.old in rest
        return before + rest.replace(self.old, self.new, 1)

    def change(self) -> str:
        difference = difflib.unified_diff(self.old.splitlines(), self.new.splitlines(), n=0)
        return "\n".join(list(difference)[3:])


def mutants_of(path: str) -> list[Mutant]:
    source = _without_decorators(Path(path).read_text())
    cache = RESULTS / f"mutants-{_digest(path + source)}.json"
    if not cache.exists():
        cache.write_text(json.dumps(list(_generate(path, source))))
    return [Mutant(*fields) for fields in json.loads(cache.read_text())]


def _without_decorators(source: str) -> str:
    """mutmut leaves decorated functions out, but handlers and commands are among them."""
    lines = source.splitlines(keepends=True)
    for _, function in functions(ast.parse(source)):
        if function.decorator_list:
            for line in range(function.decorator_list[0].lineno, function.lineno):
                lines[line - 1] = "\n"
    return "".join(lines)


def _generate(path: str, source: str) -> Iterator[Mutant]:
    import libcst
    from mutmut.mutation.file_mutation import create_mutations, deep_replace

    module, mutations, _, _ = create_mutations(path, source)

    def text_of(node: libcst.FunctionDef, is_method: bool) -> str:
        node = node.with_changes(leading_lines=[])
        return module.code_for_node(libcst.IndentedBlock([node]) if is_method else node).lstrip(
            "\n"
        )

    named = list(functions(ast.parse(source)))
    for mutation in mutations:
        original = mutation.contained_by_top_level_function
        if not isinstance(original, libcst.FunctionDef) or mutation.source_span is None:
            continue  # mutmut runs only the mutants of functions
        changed = deep_replace(original, mutation.original_node, mutation.mutated_node)
        assert isinstance(changed, libcst.FunctionDef)
        line = mutation.source_span.start_line
        name, function = next((name, node) for name, node in named if _spans(node, line))
        statement = ""
        for node, inner in statements(path, name, function).items():
            if _spans(node, line):
                statement = inner
        old, new = (text_of(node, is_method="." in name) for node in (original, changed))
        yield Mutant(path, line, name, statement, old, new)


def _spans(node: ast.stmt, line: int) -> bool:
    return node.lineno <= line <= (node.end_lineno or node.lineno)


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:12]
