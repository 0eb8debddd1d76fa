"""Finds what would break a program that was written for a release. Pure."""

from __future__ import annotations

import ast
from collections.abc import Iterator
from typing import Any

from dev.public_interface.python_api import ATTRIBUTE
from dev.public_interface.snapshots import Interface

# Whether these still work is a question for the import system.
_IMPORTED = {"modules", "entry points"}


def breaks(released: Interface, today: Interface) -> dict[str, str]:
    """By entry, such as ``commands: pegel up --brokers``: what has happened to it."""
    found = {}
    for section in released.keys() - _IMPORTED:
        for key, before in released[section].items():
            if key not in today[section]:
                found[f"{section}: {key}"] = "is gone"
            elif problems := list(_changes(section, before, today[section][key])):
                found[f"{section}: {key}"] = "; ".join(problems)
    for key, flag in today["commands"].items():
        is_new = key not in released["commands"] and key.rpartition(" ")[0] in released["commands"]
        if is_new and flag.get("optional") is False:
            found[f"commands: {key}"] = "is new and required"
    return found


def _changes(section: str, before: Any, now: Any) -> Iterator[str]:
    if before == now or section == "names":  # what a name stands for is among the members
        return
    if section == "members":
        yield from _member_changes(before, now)
    elif section == "metadata records":  # stored by position
        if len(now) < len(before):
            yield f"has lost fields: {before} became {now}"
    elif isinstance(before, dict):
        for key, value in before.items():
            if value is not False or key == "switch":  # it may become optional, or dynamic
                yield from (f"{key}: {text}" for text in _changes(section, value, now.get(key)))
    elif isinstance(before, list) and isinstance(now, list):
        if lost := [one for one in before if one not in now]:
            yield f"has lost {lost}"
    else:
        yield f"{before!r} became {now!r}"


def _member_changes(before: str, now: str) -> Iterator[str]:
    if before.startswith("class(") and now.startswith("class("):
        if lost := set(_bases(before)) - set(_bases(now)):
            yield f"is no longer a {sorted(lost)}"
    elif before.endswith(")") and now.endswith(")") and not before.startswith("="):
        yield from _signature_changes(before, now)
    elif before != ATTRIBUTE:
        yield f"{before} became {now}"


def _bases(shape: str) -> list[str]:
    return shape.removeprefix("class(").removesuffix(")").replace(",", " ").split()


def _signature_changes(before: str, now: str) -> Iterator[str]:
    """Every call that was valid has to stay valid, and mean the same."""
    if before.startswith("async") != now.startswith("async"):
        yield f"{before} became {now}"
    old, new = _arguments(before), _arguments(now)
    old_positions, new_positions = ([one.arg for one in each.args] for each in (old, new))
    if new_positions[: len(old_positions)] != old_positions:
        yield f"the positions of {old_positions} have changed"
    if (old.vararg and not new.vararg) or (old.kwarg and not new.kwarg):
        yield "it takes fewer arguments"
    old_defaults, new_defaults = _defaults(old), _defaults(new)
    for name, default in old_defaults.items():
        if name not in new_defaults:
            if not new.kwarg:
                yield f"{name} is gone"
        elif default is not None and new_defaults[name] != default:
            yield f"the default of {name} was {default} and is {new_defaults[name]}"
    for name in new_defaults.keys() - old_defaults.keys():
        if new_defaults[name] is None:
            yield f"{name} is new and required"


def _arguments(shape: str) -> ast.arguments:
    (function,) = ast.parse(f"def f{shape.removeprefix('async ')}: ...").body
    assert isinstance(function, ast.FunctionDef)
    return function.args


def _defaults(arguments: ast.arguments) -> dict[str, str | None]:
    """By name; None if it is required."""
    required = [None] * (len(arguments.posonlyargs + arguments.args) - len(arguments.defaults))
    names = arguments.posonlyargs + arguments.args + arguments.kwonlyargs
    values = [*required, *arguments.defaults, *arguments.kw_defaults]
    return {
        one.arg: None if value is None else ast.unparse(value)
        for one, value in zip(names, values, strict=True)
    }
