"""Removes a safeguard from the code of this process.

The changed function is compiled in its own module, and replaces the original there and in every
module that imported it; production code has no switch for this.
"""

from __future__ import annotations

import importlib
import inspect
import sys
import textwrap
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from dev.safeguards.table import Safeguard


class SafeguardMovedError(AssertionError):
    """The text no longer occurs exactly once: update ``table.toml`` to match the code."""


@contextmanager
def without(safeguard: Safeguard) -> Iterator[None]:
    """Run the block without the safeguard."""
    module_name, _, path = safeguard.where.partition(":")
    owner, _, function_name = path.rpartition(".")
    module = importlib.import_module(module_name)
    holder = getattr(module, owner) if owner else module
    original = inspect.getattr_static(holder, function_name)
    wrap: Callable[[Any], Any] = lambda function: function  # noqa: E731
    plain = original
    if isinstance(original, property):
        wrap, plain = property, original.fget
    elif isinstance(original, classmethod):
        wrap, plain = classmethod, original.__func__
    source = textwrap.dedent(inspect.getsource(plain))
    if source.count(safeguard.old) != 1:
        raise SafeguardMovedError(
            f"{safeguard.name}: {source.count(safeguard.old)} times in {path}"
        )
    lines = source.replace(safeguard.old, safeguard.new).splitlines()
    while lines[0].startswith("@"):
        del lines[0]
    scope: dict[str, Any] = {}
    text = "from __future__ import annotations\n" + "\n".join(lines)
    exec(compile(text, f"<without {safeguard.name}>", "exec"), vars(module), scope)
    mutated = scope[function_name]
    replaced: list[tuple[Any, str, Any]] = [(holder, function_name, original)]
    setattr(holder, function_name, wrap(mutated))
    if not owner:
        for other in list(sys.modules.values()):
            if other is not module and getattr(other, function_name, None) is original:
                setattr(other, function_name, mutated)
                replaced.append((other, function_name, original))
    try:
        yield
    finally:
        for where, name, value in replaced:
            setattr(where, name, value)
