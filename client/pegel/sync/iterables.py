"""Turns generators and other iterables into lists before they go to the client's thread.

A generator is the program's own code: it may block, call the client, or use a database connection
that belongs to its thread.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, TypeVar

from pegel.arguments.integers import as_int

T = TypeVar("T")

# These run none of the program's code. Where one is a mistake, the call's error has to name it.
_PLAIN = (list, tuple, type(None), int, dict, set, frozenset, str, bytes, bytearray)


def collected(given: T) -> T:
    """Return a list or a dict with the items of ``given``, or ``given`` if it is no iterable."""
    if isinstance(given, _PLAIN) or not isinstance(given := as_int(given), Iterable):
        return given
    items: Any = dict(given) if isinstance(given, Mapping) else list(given)
    return items  # type: ignore[no-any-return]  # the client needs no more than a list or a dict
