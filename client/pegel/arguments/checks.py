"""Checks arguments when they are passed, so that the error names them and points at the caller."""

from __future__ import annotations

import functools
import math
from collections.abc import Callable
from numbers import Real
from typing import ParamSpec, TypeVar

from pegel.arguments.integers import as_int

P = ParamSpec("P")
T = TypeVar("T")


def check_text(name: str, value: object) -> None:
    """Raise TypeError unless ``value`` is a string."""
    if not isinstance(value, str):
        raise _other_type(name, "text", value)


def check_names(name: str, value: object) -> None:
    """Raise TypeError for a single name, which would be taken for a list of its letters."""
    if isinstance(value, str):
        raise TypeError(f"{name} must be a list of names: write [{value!r}]")


def check_number(name: str, value: object, *, least: float = 0, most: float = math.inf) -> None:
    """Raise TypeError or ValueError unless ``value`` is a number in the range; NaN is not."""
    if isinstance(value, bool) or not isinstance(value, int | float):
        raise _other_type(name, "a number", value)
    if not least <= value <= most:
        limit = f"{least:g} or more" if most == math.inf else f"{least:g} to {most:.0f}"
        raise ValueError(f"{name} must be {limit}, not {value!r}")


def as_timeout(timeout: T) -> T:
    """Return None or seconds, which are negative after a deadline. Raises TypeError."""
    if timeout is None or type(timeout) is float:
        return timeout
    timeout = as_int(timeout)
    if not isinstance(timeout, Real):
        raise _other_type("timeout", "a number of seconds", timeout)
    return timeout


def check_whole(name: str, value: object, *, least: int | None = 0) -> None:
    """Raise TypeError or ValueError unless ``value`` is an integer of at least ``least``."""
    if isinstance(value, bool) or not isinstance(value, int):
        raise _other_type(name, "a whole number", value)
    if least is not None and value < least:
        raise ValueError(f"{name} must be {least} or more, not {value!r}")


def check_function(name: str, value: object) -> None:
    """Raise TypeError unless ``value`` is callable; the user may have passed a call's result."""
    if not callable(value):
        raise TypeError(f"{name} must be a function that is called later, not {value!r:.200}")


def created_by(call: str, *, first: type) -> Callable[[Callable[P, None]], Callable[P, None]]:
    """Decorate a constructor that only the client calls, so that users learn what to call instead.

    Args:
        first: the type of the constructor's first argument, which no user has.
    """

    def decorate(constructor: Callable[P, None]) -> Callable[P, None]:
        @functools.wraps(constructor)
        def checked(*args: P.args, **keywords: P.kwargs) -> None:
            if not any(isinstance(given, first) for given in (*args, *keywords.values())):
                raise TypeError(f"a {type(args[0]).__name__} comes from a client: use {call}")
            constructor(*args, **keywords)

        return checked

    return decorate


def _other_type(name: str, wanted: str, value: object) -> TypeError:
    return TypeError(f"{name} must be {wanted}, not {type(value).__name__}: {value!r:.200}")
