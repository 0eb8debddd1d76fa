"""Shows a schema as lines, and marks those that differ from another version. Pure."""

from __future__ import annotations

import json
from collections.abc import Sequence
from difflib import SequenceMatcher
from typing import Literal, NamedTuple

# Lines that are compared and shown: comparing takes quadratic time.
LINES_MAX = 3_000
# An object that fits into so many characters stays on one line, such as most fields of Avro.
_WIDTH = 100


class Line(NamedTuple):
    change: Literal["same", "added", "removed"]
    text: str


def schema_lines(text: str) -> list[str]:
    """JSON is laid out, because registries return it on one line; other text stays as it is."""
    try:
        return _laid_out(json.loads(text), "", "")
    except (ValueError, RecursionError):
        return text.splitlines()


def _laid_out(value: object, indent: str, label: str) -> list[str]:
    whole = f"{indent}{label}{json.dumps(value, ensure_ascii=False)}"
    if not isinstance(value, dict | list) or not value:
        return [whole]
    # Each field has a line, however short the schema is.
    has_parts = isinstance(value, dict) and not {"fields", "properties"}.isdisjoint(value)
    if len(whole) <= _WIDTH and not has_parts and label not in {'"fields": ', '"properties": '}:
        return [whole]
    if isinstance(value, dict):
        parts = [(f"{json.dumps(name, ensure_ascii=False)}: ", v) for name, v in value.items()]
    else:
        parts = [("", each) for each in value]
    first, last = "{}" if isinstance(value, dict) else "[]"
    lines = [f"{indent}{label}{first}"]
    for name, each in parts:
        lines += _laid_out(each, f"{indent}  ", name)
        lines[-1] += ","
    lines[-1] = lines[-1].removesuffix(",")
    return [*lines, f"{indent}{last}"]


def compare(before: Sequence[str], after: Sequence[str]) -> list[Line]:
    """The first ``LINES_MAX`` lines of both. A comma at the end of a line is no change."""
    before, after = before[:LINES_MAX], after[:LINES_MAX]
    old, new = ([line.removesuffix(",") for line in each] for each in (before, after))
    lines = []
    for tag, old_start, old_end, start, end in SequenceMatcher(None, old, new).get_opcodes():
        if tag == "equal":
            lines += [Line("same", text) for text in after[start:end]]
        else:
            lines += [Line("removed", text) for text in before[old_start:old_end]]
            lines += [Line("added", text) for text in after[start:end]]
    return lines
