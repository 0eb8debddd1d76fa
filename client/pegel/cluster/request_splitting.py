"""Splits large requests: brokers reject those with too many elements."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import islice
from typing import TypeVar

K = TypeVar("K")
T = TypeVar("T")

# Partitions, or topics, per request. With one topic per partition, this makes 8,000 elements, below
# the limit of 10,000 in a request to Pegel (``MAX_REQUEST_ELEMENTS``).
AT_ONCE = 4_000
# The number of forgotten partitions that a fetch request may list in addition.
FORGOTTEN_AT_ONCE = 500


def in_portions(things: Iterable[T], size: int | None = None) -> Iterator[list[T]]:
    """Split ``things`` into lists of at most ``size`` (``AT_ONCE``), in order; none if empty."""
    rest = iter(things)
    while portion := list(islice(rest, size or AT_ONCE)):
        yield portion


def by_key(pairs: Iterable[tuple[K, T]]) -> dict[K, list[T]]:
    """Collect the values of each key in order, such as the partitions of each topic or broker."""
    found: dict[K, list[T]] = {}
    for key, value in pairs:
        found.setdefault(key, []).append(value)
    return found
