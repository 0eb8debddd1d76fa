"""Helpers for the modules that mypyc compiles; they need no further package at run time."""

from __future__ import annotations

from collections.abc import Awaitable, Generator
from typing import TYPE_CHECKING, Any, Generic, TypeVar

__all__ = ["Forwarded", "let_other_threads_run", "mypyc_attr"]

T = TypeVar("T")

if TYPE_CHECKING:
    from mypy_extensions import mypyc_attr
else:

    def mypyc_attr(**settings):
        return lambda cls: cls


def let_other_threads_run() -> None:
    """Hand the interpreter's lock to a thread that has asked for it, as compiled code never does.

    The interpreter does so whenever it enters a function, so this one needs no body.
    """


class Forwarded(Generic[T]):
    """Wraps an awaitable that is not compiled, so that compiled code can await it safely.

    Compiled code passes on a cancellation as ``throw(type, error, traceback)``, which is deprecated
    from Python 3.12 on. Where warnings are errors, that warning would replace the cancellation.
    """

    __slots__ = ("_steps",)

    def __init__(self, awaitable: Awaitable[T]) -> None:
        # What ``types.coroutine`` makes is awaitable without having ``__await__``.
        steps: Any = awaitable.__await__() if hasattr(awaitable, "__await__") else awaitable
        self._steps = steps

    def __await__(self) -> Generator[Any, Any, T]:
        return self

    def __iter__(self) -> Forwarded[T]:
        return self

    def __next__(self) -> Any:
        return next(self._steps)

    def send(self, value: Any) -> Any:
        return self._steps.send(value)

    def throw(self, kind: Any, error: Any = None, _traceback: Any = None) -> Any:
        return self._steps.throw(kind if error is None else error)

    def close(self) -> None:
        self._steps.close()
