"""Work that its caller may spread over several turns of the event loop, with ``turns.py``. Pure.

Such work is a generator. It yields the number of elements, such as partitions or members, that it
has just dealt with, and returns its result. Other work may run at each ``yield``, so the same care
is needed as at an ``await``.
"""

from __future__ import annotations

from collections.abc import Generator, Iterable
from typing import TypeVar

T = TypeVar("T")
Steps = Generator[int, None, T]

# An element takes about 10 µs. Work that takes much longer counts as several elements.
ELEMENTS_PER_TURN = 1_000


def listed(elements: Iterable[T], cost: int = 1) -> Steps[list[T]]:
    """Collect the elements of an iterator that computes them on demand, each at this ``cost``."""
    found = []
    for element in elements:
        found.append(element)
        yield cost
    return found


def at_once(steps: Steps[T]) -> T:
    """Take all steps without a pause."""
    try:
        while True:
            next(steps)
    except StopIteration as end:
        result: T = end.value
        return result
