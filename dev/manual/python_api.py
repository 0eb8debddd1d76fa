"""Generates docs/reference/python-api.md from the docstrings; run by ``make docs``.

It shows what ``public_names`` finds to be public.
A synchronous class and its twin for asyncio share one entry.
"""

from __future__ import annotations

import enum
import inspect
import pkgutil
import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from dev.manual.prose import fenced, inline, paragraphs
from dev.manual.public_names import describe
from pegel import batches

_HEAD = """\
# Python API

`make docs` generates this page from the docstrings.
[The Python client](../guides/python-client.md) is the guide.
Classes whose names here do not begin with `pegel.` are not imported: other calls return them.
Examples use the synchronous client. Each class says where asyncio needs `async` and `await`."""
# Each with a pattern for the modules that define its entries. The last that matches applies.
_SECTIONS = {
    "Clients, producers and consumers": r"",
    "Options and credentials": r"pegel\.(config|security)",
    "Records": r"pegel\.(types|formats|protocol)",
    "Administration": r".*\badmin\b|pegel\.security\.acl",
    "Queues": r"pegel\.(queues|sync\.queue)",
    "Locks and shared values": r"pegel\.(sync\.)?locks",
    "Schemas, tracing and metrics": r"pegel\.(schemas|tracing|metrics)",
    "Whole batches": r"pegel\.batches",
    "Errors": r".*\berrors\b",
    "Testing": r"pegel\.testing|pegel_addons\.fixture",
}
_LINE_LENGTH = 100
_SYNCHRONOUS = re.compile(r"\bsync\b")
_BLOCKS = {"__enter__": "`with`", "__iter__": "`for`"}
_ASYNC_BLOCKS = {"__aenter__": "`async with`", "__aiter__": "`async for`", "__await__": "`await`"}


@dataclass(frozen=True)
class _Entry:
    """A public class or function; ``members`` are the names of its members."""

    name: str
    module: str
    value: Any
    members: tuple[str, ...]


def document() -> str:
    entries = _entries()
    twins = {one.module + one.name: twin for one in entries if (twin := _twin(one, entries))}
    shown = [one for one in entries if one not in twins.values()]
    blocks = [_HEAD]
    for section in _SECTIONS:
        blocks.append(f"## {section}")
        for entry in shown:
            if _section(entry) == section:
                blocks += _describe(entry, twins.get(entry.module + entry.name))
    return "\n\n".join(filter(None, blocks)) + "\n"


def _entries() -> list[_Entry]:
    """Synchronous classes first, as programs begin with them; then what can be imported."""
    of_batches = {
        f"{getattr(batches, name).__module__}:{name}": f"pegel.batches.{name}"
        for name in batches.__all__
    }
    public = describe(also=of_batches)
    names = of_batches | {place: name for name, place in reversed(public["names"].items())}
    members: dict[str, list[str]] = {}
    for key in public["members"]:
        module, _, path = key.partition(":")
        owner, _, member = path.partition(".")
        members.setdefault(f"{module}:{owner}", []).extend([member] if member else [])
    entries = [
        _Entry(
            name=names.get(place, place.partition(":")[2]),
            module=place.partition(":")[0],
            value=pkgutil.resolve_name(place),
            members=tuple(own),
        )
        for place, own in members.items()
    ]
    return sorted(
        entries,
        key=lambda one: (not _SYNCHRONOUS.search(one.module), "." not in one.name, one.name),
    )


def _section(entry: _Entry) -> str:
    return [name for name, modules in _SECTIONS.items() if re.match(modules, entry.module)][-1]


def _twin(entry: _Entry, entries: list[_Entry]) -> _Entry | None:
    """The class for asyncio that a synchronous class was generated from."""
    if not _SYNCHRONOUS.search(entry.module):
        return None
    names = entry.value.__name__, f"Async{entry.value.__name__}"
    return next((one for one in entries if one is not entry and one.value.__name__ in names), None)


def _describe(entry: _Entry, twin: _Entry | None) -> Iterator[str]:
    value, short_name = entry.value, entry.value.__name__
    yield f"### {inline(entry.name)}"
    if not inspect.isclass(value):
        yield _call(short_name, value)
        yield from paragraphs(value.__doc__)
        return
    if issubclass(value, BaseException):
        yield f"A kind of {' and '.join(f'`{base.__name__}`' for base in value.__bases__)}."
    elif "__init__" in entry.members:
        yield _call(short_name, value)
    yield from paragraphs(_docstring(value))[: 1 if twin else None]
    if uses := [use for name, use in (_BLOCKS | _ASYNC_BLOCKS).items() if name in entry.members]:
        yield f"Works with {' and '.join(uses)}."
    if twin:
        yield _for_asyncio(twin)
        yield from map(_synchronous, paragraphs(_docstring(twin.value))[1:])
    members = (_members(twin) if twin else {}) | _members(entry)
    documented = {name: one for name, one in members.items() if _function(one)}
    if plain := [f"`{name}`" for name in members if name not in documented]:
        kind = "Values" if issubclass(value, enum.Enum) else "Attributes"
        yield f"{kind}: {', '.join(plain)}."
    for name, member in documented.items():
        function = _function(member)
        yield f"#### {short_name}.{name}"
        if function is member or isinstance(member, classmethod | staticmethod):
            yield _call(name, function)
        else:
            yield f"`{name}: {function.__annotations__.get('return', 'Any')}`"
        if name not in entry.members:
            yield "Only with asyncio."
        yield from paragraphs(function.__doc__)


def _synchronous(paragraph: str) -> str:
    """Rewrite an example for the synchronous class, under whose name it stands."""
    if not paragraph.startswith("```"):
        return paragraph
    return re.sub(r"\b(async |await |Async)", "", paragraph)


def _for_asyncio(twin: _Entry) -> str:
    awaited = [name for name, one in _members(twin).items() if inspect.iscoroutinefunction(one)]
    uses = [use for name, use in _ASYNC_BLOCKS.items() if name in twin.members]
    if awaited:
        uses.append(f"`await` for {', '.join(f'`{name}`' for name in awaited)}")
    name = f" (`{twin.name}`)" if "." in twin.name else ""
    return f"With asyncio{name}, use {'; '.join(uses)}."


def _members(entry: _Entry) -> dict[str, Any]:
    """What the class has under each name; ``None`` for attributes of its objects."""
    found = {name: inspect.getattr_static(entry.value, name, None) for name in entry.members}
    return {name: member for name, member in found.items() if not name.startswith("_")}


def _function(member: Any) -> Any:
    """That of a method or property, or ``None``."""
    for holder in "fget", "func", "__func__":
        member = getattr(member, holder, member)
    return member if inspect.isfunction(member) else None


def _docstring(cls: type) -> str:
    """Without the one that Python makes up for dataclasses and enumerations."""
    text = vars(cls).get("__doc__") or ""
    return "" if text.startswith((f"{cls.__name__}(", "An enumeration")) else text


class _Source(str):
    """Text that a signature shows without quotes."""

    __slots__ = ()
    __repr__ = str.__str__


def _annotation(annotation: Any) -> Any:
    text = getattr(annotation, "__forward_arg__", annotation)
    return _Source(text) if isinstance(text, str) else annotation


def _call(name: str, function: Any) -> str:
    signature = inspect.signature(function)
    parameters = [
        one.replace(
            annotation=_annotation(one.annotation),
            # Such as functions, which are shown with their address.
            default=_Source("...") if _is_opaque(one.default) else one.default,
        )
        for one in signature.parameters.values()
        if one.name not in ("self", "cls")
    ]
    result = signature.empty if inspect.isclass(function) else signature.return_annotation
    shown = signature.replace(parameters=parameters, return_annotation=_annotation(result))
    start = f"async {name}" if inspect.iscoroutinefunction(function) else name
    if len(f"{start}{shown}") <= _LINE_LENGTH:
        return f"`{start}{shown}`"
    lines = []
    for one in parameters:
        if one.kind is one.KEYWORD_ONLY and not any(line.startswith("*") for line in lines):
            lines.append("*")
        lines.append(str(one))
    end = str(shown.replace(parameters=[])).removeprefix("(")
    return fenced("\n".join([f"{start}(", *(f"    {line}," for line in lines), end]))


def _is_opaque(default: Any) -> bool:
    return default is not inspect.Parameter.empty and "<" in repr(default)


if __name__ == "__main__":
    print(document(), end="")
