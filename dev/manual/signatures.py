"""Shows the signatures of functions and classes as Markdown."""

from __future__ import annotations

import inspect
from collections.abc import Iterable, Sequence
from typing import Any

from dev.manual.prose import fenced

_LINE_LENGTH = 100
# With fewer methods, a reader would look for a common argument longer than it takes to repeat it.
_METHODS_FOR_COMMON_KEYWORDS = 5
# The page names these types once, and a signature shows only a type that differs.
USUAL_TYPES = {
    "str": ("topic", "group", "name", "key", "user", "password", "request", "transaction"),
    "int": ("partition", "offset", "node_id"),
    "float": ("timeout", "seconds"),
}


def signature(name: str, function: Any, without: Iterable[str] = ()) -> str:
    """Return a code span, or a block if that is too long. ``without`` is as for ``parameters``."""
    shown = parameters(function, without)
    result = None if inspect.isclass(function) else function.__annotations__.get("return")
    end = ")" if result in (None, "None") else f") -> {_annotation(result)}"
    start = f"async {name}(" if inspect.iscoroutinefunction(function) else f"{name}("
    line = f"{start}{', '.join(shown)}{end}"
    if len(line) <= _LINE_LENGTH:
        return f"`{line}`"
    return fenced("\n".join([start, *(f"    {one}," for one in shown), end]))


def parameters(function: Any, without: Iterable[str] = ()) -> list[str]:
    """Return each parameter as in a definition, except for those whose text is in ``without``."""
    shown: list[str] = []
    for one in inspect.signature(function).parameters.values():
        if one.name in ("self", "cls") or _parameter(one) in without:
            continue
        if one.kind is one.KEYWORD_ONLY and not any(text.startswith("*") for text in shown):
            shown.append("*")
        shown.append(_parameter(one))
    return shown


def common_keywords(methods: Sequence[Any]) -> list[str]:
    """Return the keyword-only parameters that all of these methods have."""
    if len(methods) < _METHODS_FOR_COMMON_KEYWORDS:
        return []
    each = (inspect.signature(method).parameters.values() for method in methods)
    keywords = ({_parameter(one) for one in own if one.kind is one.KEYWORD_ONLY} for own in each)
    return sorted(set.intersection(*keywords))


class _Source(str):
    """Text that a signature shows without quotes."""

    __slots__ = ()
    __repr__ = str.__str__


def _annotation(annotation: Any) -> Any:
    text = getattr(annotation, "__forward_arg__", annotation)
    return _Source(text) if isinstance(text, str) else annotation


def _parameter(parameter: inspect.Parameter) -> str:
    annotation, default = _annotation(parameter.annotation), parameter.default
    if default is None and isinstance(annotation, str):
        annotation = _Source(annotation.removesuffix(" | None"))
    is_usual = parameter.name in USUAL_TYPES.get(str(annotation), ())
    if is_usual or annotation == type(default).__name__:
        annotation = parameter.empty
    if default is not parameter.empty and "<" in repr(default):  # such as a function's address
        default = _Source("...")
    return str(parameter.replace(annotation=annotation, default=default))
