"""Validates the arguments that a test passes to the fixture, by their names.

A wrong value would otherwise show up in another thread, much later, or never.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial, wraps
from inspect import Signature, iscoroutinefunction, isfunction, signature
from typing import Any, TypeVar

from pegel.arguments.checks import check_function, check_number, check_text, check_whole

__tracebackhide__ = True  # pytest shows the line of the test instead

C = TypeVar("C", bound=type)
Check = Callable[[str, Any], None]
# Timestamps in milliseconds still fit into a request then.
_SECONDS_MAX = 100 * 365 * 86_400


def _check_mapping(name: str, value: object) -> None:
    if not isinstance(value, Mapping):
        raise TypeError(
            f'{name} must be a dict, such as {{"retention.ms": 1000}}, not {value!r:.200}'
        )


CHECKS: Mapping[str, Check] = {
    **dict.fromkeys(("topic", "group", "request", "name", "password", "encoding"), check_text),
    **dict.fromkeys(("partition", "after", "restarts", "node_id"), check_whole),
    "times": partial(check_whole, least=1),
    **dict.fromkeys(("partitions", "replication"), partial(check_whole, least=None)),
    "seconds": partial(check_number, most=_SECONDS_MAX),
    "timeout": check_number,
    **dict.fromkeys(("do", "look", "program", "prepare", "fits"), check_function),
    "config": _check_mapping,
}


def checked(cls: C) -> C:
    """Class decorator: public methods check those arguments that are in ``CHECKS``.

    An argument's default needs no check.
    """
    for name, method in list(vars(cls).items()):
        if not name.startswith("_") and isfunction(method):
            expected = signature(method)
            if expected.parameters.keys() & CHECKS.keys():
                setattr(cls, name, _checking(method, expected))
    return cls


def _checking(method: Callable[..., Any], expected: Signature) -> Callable[..., Any]:
    @wraps(method)
    def call(*args: Any, **kwargs: Any) -> Any:
        try:
            passed = expected.bind(*args, **kwargs).arguments
        except TypeError:  # Python's own message names the method
            return method(*args, **kwargs)
        for name in passed.keys() & CHECKS.keys():
            if passed[name] is not expected.parameters[name].default:
                CHECKS[name](name, passed[name])
        return method(*args, **kwargs)

    @wraps(method)
    async def call_async(*args: Any, **kwargs: Any) -> Any:
        return await call(*args, **kwargs)

    return call_async if iscoroutinefunction(method) else call
