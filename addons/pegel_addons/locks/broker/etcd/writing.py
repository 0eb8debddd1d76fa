"""Writes responses as JSON without holding up the event loop, however many entries they have."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Iterator, Mapping

# So many parts, each at most one entry, take about a millisecond.
_PARTS_AT_ONCE = 64


async def written(document: object) -> bytes:
    """Lists in ``document`` may be iterators; other work gets a turn after every few items."""
    parts: list[str] = []
    for part in _parts(document):
        parts.append(part)
        if len(parts) % _PARTS_AT_ONCE == 0:
            await asyncio.sleep(0)
    return "".join(parts).encode() + b"\n"


def _parts(value: object) -> Iterator[str]:
    if isinstance(value, Mapping) and _has_list(value):
        before = "{"
        for name, inner in value.items():
            yield f"{before}{json.dumps(name)}: "
            yield from _parts(inner)
            before = ", "
        yield "}"
    elif isinstance(value, list | Iterator):
        before = "["
        for inner in value:
            yield before
            yield from _parts(inner)
            before = ", "
        yield "[]" if before == "[" else "]"
    else:
        yield json.dumps(value)


def _has_list(value: object) -> bool:
    """Otherwise, it is small enough to be written in one part."""
    if type(value) is str:  # most values, and much cheaper to find out
        return False
    if isinstance(value, Mapping):
        return any(map(_has_list, value.values()))
    return isinstance(value, list | Iterator)
