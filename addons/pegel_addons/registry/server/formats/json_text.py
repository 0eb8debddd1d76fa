"""Reads and writes the JSON that Avro schemas and JSON Schemas are written in."""

from __future__ import annotations

import json
import math
import re
from typing import Any

from pegel_addons.registry.server.formats.limits import (
    NESTING_MAX,
    InvalidSchemaError,
    SchemaTooLargeError,
)

# A string that is never closed extends to the end, so that the search takes linear time.
_STRING_OR_BRACKET = re.compile(r'"(?:[^"\\]++|\\.)*+"?|[\[\]{}]', re.DOTALL)


def load(text: str) -> Any:
    """Raises InvalidSchemaError."""
    check_nesting(text)
    try:
        return json.loads(text, parse_constant=_finite, parse_float=_finite)
    except ValueError as error:
        raise InvalidSchemaError(f"the schema is not valid JSON: {error}") from None


def dump(value: object, *, sort_keys: bool = False) -> str:
    """JSON without white space."""
    return json.dumps(value, ensure_ascii=False, separators=(",", ":"), sort_keys=sort_keys)


def excerpt(value: object) -> str:
    """The start of a value, for a message."""
    text = dump(value)
    return text if len(text) <= 80 else f"{text[:80]}…"


def _finite(text: str) -> float:
    number = float(text)
    if not math.isfinite(number):
        raise ValueError(f"{text:.40} is not a finite number")
    return number


def check_nesting(text: str) -> None:
    """Raises SchemaTooLargeError."""
    depth = 0
    for token in _STRING_OR_BRACKET.finditer(text):
        first = text[token.start()]
        depth += (first in "[{") - (first in "]}")
        if depth > NESTING_MAX:
            raise SchemaTooLargeError(
                f"the schema has more than {NESTING_MAX} levels of objects and arrays: "
                "define inner types separately, and refer to them by name"
            )
