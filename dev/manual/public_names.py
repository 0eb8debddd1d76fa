"""Describes the names of the documented modules, and the classes that their members return."""

from __future__ import annotations

import ast
import enum
import inspect
import pkgutil
import re
import sys
import textwrap
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from functools import cache
from importlib import import_module
from types import ModuleType
from typing import Any

# With their public names; none means all that they export, or else all their classes.
DOCUMENTED_MODULES: Mapping[str, tuple[str, ...]] = {
    "pegel": (),
    "pegel.admin.types": (),
    "pegel.errors": (),
    "pegel.metrics.clients": ("ClientCollector",),
    "pegel.testing": (),
    "pegel.testing.delivery": ("History", "Sent", "Verdict", "judge"),
    "pegel.testing.suite.control": ("Request",),
    "pegel.testing.suite.kafka": (),
}
_PROTOCOLS = {
    "__aenter__", "__aexit__", "__aiter__", "__anext__", "__await__", "__call__", "__contains__",
    "__enter__", "__exit__", "__getitem__", "__iter__", "__len__", "__next__",
}  # fmt: skip
# Classes that public members mention, but that programs do not use.
_PLUMBING = (
    "pegel.consumer.group.in_transaction:",
    "pegel.producer.batch:ProducerBatch",
    "pegel.producer.loan:",
    "pegel.protocol.schema:",
    "pegel_addons.fixture.suite.messages.plan:",
    "pegel_addons.fixture.suite.programs:Programs",
)
# A class that is constructed from one of these is only ever constructed by Pegel.
_INTERNALS = {"batch", "cluster", "portal", "session", "supply"}
ATTRIBUTE = "attribute"


def describe(also: Iterable[str] = ()) -> dict[str, dict[str, str]]:
    """``names`` says where each name is defined (``module:name``), ``members`` what is there.

    Args:
        also: further places to describe.
    """
    names: dict[str, str] = {}
    waiting: dict[str, Any] = {}
    for module in DOCUMENTED_MODULES:
        for name, value in _exports(module):
            place = _place(value) if _is_ours(value) else f"{module}:{name}"
            names[f"{module}.{name}"] = place
            waiting[place] = value
    waiting |= {place: pkgutil.resolve_name(place) for place in also}
    exported = set(waiting)
    members: dict[str, str] = {}
    while waiting:
        place, value = waiting.popitem()
        if not inspect.isclass(value):
            members[place] = _shape(value)
            continue
        members[place] = f"class({', '.join(_bases(value))})"
        for name, shape, returned in _members(value, with_constructor=place in exported):
            members[f"{place}.{name}"] = shape
            for one in returned:
                if _place(one) not in members and not _place(one).startswith(_PLUMBING):
                    waiting[_place(one)] = one
    return {"names": names, "members": members}


def _exports(name: str) -> Iterator[tuple[str, Any]]:
    module = import_module(name)
    classes = [
        key
        for key, value in vars(module).items()
        if inspect.isclass(value) and value.__module__ == name and not key.startswith("_")
    ]
    for key in DOCUMENTED_MODULES[name] or getattr(module, "__all__", classes):
        yield key, getattr(module, key)


def _is_ours(value: Any) -> bool:
    is_defined = inspect.isclass(value) or inspect.isfunction(value)
    return is_defined and value.__module__.startswith("pegel")


def _place(value: Any) -> str:
    return f"{value.__module__}:{value.__qualname__}"


def _bases(cls: type) -> list[str]:
    """Those that programs rely on: what an ``except`` catches, and what can be unpacked."""
    if issubclass(cls, BaseException):
        return [base.__name__ for base in cls.__mro__[1:-1]]
    return [base.__name__ for base in (tuple, int, str) if issubclass(cls, base)]


def _members(cls: type, *, with_constructor: bool) -> Iterator[tuple[str, str, list[type]]]:
    """The name and shape of each member, and the classes of ours that it gives to the program."""
    if issubclass(cls, enum.Enum):
        yield from ((name, f"= {one.value!r}", []) for name, one in cls.__members__.items())
    if issubclass(cls, tuple) and hasattr(cls, "_fields"):
        yield "_fields", f"= {cls._fields!r}", []
    if with_constructor and not issubclass(cls, enum.Enum):
        with suppress(ValueError):  # inherited from a built-in class
            signature = inspect.signature(cls)
            if not _INTERNALS & set(list(signature.parameters)[:1]):
                yield "__init__", _parameters(signature.parameters.values()), []
    seen = set(getattr(cls, "__members__", ()))
    for owner in filter(_is_ours, cls.__mro__):
        module = sys.modules[owner.__module__]
        attributes = _attributes(owner)
        for name in [*vars(owner), *attributes]:
            if name in seen or (name.startswith("_") and name not in _PROTOCOLS):
                continue
            seen.add(name)
            value = vars(owner).get(name)
            function = getattr(value, "fget", getattr(value, "__func__", value))
            result = getattr(function, "__annotations__", {}).get("return")
            shape = _shape(value, bound=True)
            yield name, shape, _classes_in(str(result or attributes.get(name, "")), module)


@cache
def _attributes(cls: type) -> dict[str, str]:
    """Fields and what is assigned to ``self``, each with the text that names its class."""
    found = {name: str(kind) for name, kind in vars(cls).get("__annotations__", {}).items()}
    for method in filter(inspect.isfunction, vars(cls).values()):
        try:
            tree = ast.parse(textwrap.dedent(inspect.getsource(method)))
        except (OSError, SyntaxError):  # generated, or with text that cannot be dedented
            continue
        for node in ast.walk(tree):
            match node:
                case ast.AnnAssign(target=ast.Attribute(ast.Name("self"), name)):
                    found[name] = ast.unparse(node.annotation)
                case ast.Assign([ast.Attribute(ast.Name("self"), name)], ast.Call(ast.Name(kind))):
                    found[name] = kind
                case ast.Attribute(ast.Name("self"), name, ast.Store()):
                    found.setdefault(name, "")
    return found


def _classes_in(annotation: str, module: ModuleType) -> list[type]:
    named = (vars(module).get(word) for word in re.findall(r"\b[A-Z]\w*", annotation))
    return [one for one in named if inspect.isclass(one) and _is_ours(one)]


def _shape(value: Any, *, bound: bool = False) -> str:
    """The parameters of a function, as in its definition but without types."""
    function = getattr(value, "__func__", value)
    if not inspect.isfunction(function):
        return ATTRIBUTE
    parameters = list(inspect.signature(function).parameters.values())
    if bound and not isinstance(value, staticmethod):
        del parameters[0]
    return ("async " if inspect.iscoroutinefunction(function) else "") + _parameters(parameters)


class _Text(str):
    __slots__ = ()
    __repr__ = str.__str__


def _parameters(parameters: Iterable[inspect.Parameter]) -> str:
    plain = [one.replace(annotation=one.empty, default=_default(one)) for one in parameters]
    return str(inspect.Signature(plain))


def _default(parameter: inspect.Parameter) -> object:
    """Literals as they are, anything else as ``...``."""
    if parameter.default is parameter.empty:
        return parameter.empty
    try:
        return ast.literal_eval(repr(parameter.default))
    except (SyntaxError, ValueError):
        return _Text("...")
