"""Encodes answers with thousands of rows in several turns of the event loop."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Mapping

ROWS_PER_TURN = 1_000


async def encode_in_turns(answer: Mapping[str, object]) -> bytes:
    """Return the answer as one line of JSON."""
    fields = [f"{json.dumps(name)}: {await _encode(value)}" for name, value in answer.items()]
    return ("{" + ", ".join(fields) + "}\n").encode()


async def _encode(value: object) -> str:
    if not isinstance(value, list) or len(value) <= ROWS_PER_TURN:
        return json.dumps(value)
    pieces = []
    for first in range(0, len(value), ROWS_PER_TURN):
        await asyncio.sleep(0)
        pieces.append(json.dumps(value[first : first + ROWS_PER_TURN])[1:-1])
    return "[" + ", ".join(pieces) + "]"
