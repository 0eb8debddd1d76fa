"""Converts arguments with ``__index__``, such as NumPy's integers, to ``int`` when they are passed.

Anything else is returned as it is, so that the argument's own check can refuse it.
"""

from __future__ import annotations

import functools
import operator
from collections.abc import Awaitable, Callable, Iterable, Mapping
from dataclasses import fields
from enum import Enum
from typing import Any, TypeVar

T = TypeVar("T")

_USUAL = frozenset({int, float, bool, type(None)})
_WITHOUT_INTEGERS = (int, float, str, bytes, bytearray, memoryview, Enum, type(None))


def as_int(value: T) -> T:
    """Return an ``int`` if ``value`` has ``__index__``; ``True`` and ``False`` stay booleans."""
    if type(value) in _USUAL:
        return value
    try:
        return operator.index(value)  # type: ignore[arg-type, return-value]
    except TypeError:
        return value


def with_ints(value: Any) -> Any:
    """Like ``as_int``, and also for all that a collection contains."""
    if isinstance(value, _WITHOUT_INTEGERS):
        return value
    value = as_int(value)
    if isinstance(value, Mapping):
        return {with_ints(key): with_ints(item) for key, item in value.items()}
    if not isinstance(value, Iterable):
        return value
    items = list(map(with_ints, value))
    if isinstance(value, tuple):
        return getattr(value, "_make", tuple)(items)
    return set(items) if isinstance(value, set) else items


def taking_ints(method: Callable[..., Awaitable[T]]) -> Callable[..., Awaitable[T]]:
    """Decorate an asynchronous method, so that it gets its arguments from ``with_ints``."""

    @functools.wraps(method)
    async def call(self: object, /, *args: Any, **keywords: Any) -> T:
        return await method(self, *with_ints(args), **with_ints(keywords))

    return call


def convert_fields(options: Any) -> None:
    """Apply ``as_int`` to each field of a frozen dataclass."""
    for field in fields(options):
        object.__setattr__(options, field.name, as_int(getattr(options, field.name)))
