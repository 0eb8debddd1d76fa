"""Joins an Avro schema and those that it refers to. Pure.

Libraries take other schemas only in some places: not in a union at the top level, and not if two
of them define the same type.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from typing import Any

from pegel.schemas.schema_text import avro_json

NAMED = ("record", "error", "enum", "fixed")


def self_contained(text: str, references: Iterable[tuple[str, str]]) -> Any:
    """The schema with full names, in which each type is defined where it first appears.

    ``references`` are names and texts, each after those that it refers to. An invalid schema
    raises ValueError, LookupError or TypeError, or is left to the library.
    """
    types: dict[str, Any] = {}
    for _, each in references:
        _take_apart(json.loads(avro_json(each)), "", types)
    return _put_together(_take_apart(json.loads(avro_json(text)), "", types), types)


def definitions(schema: Any) -> Iterator[dict[str, Any]]:
    """Every type in a ``self_contained`` schema that is written as an object."""
    if isinstance(schema, list):
        for branch in schema:
            yield from definitions(branch)
    elif isinstance(schema, dict):
        yield schema
        if schema["type"] in {"record", "error"}:
            yield from definitions([field["type"] for field in schema["fields"]])
        elif schema["type"] in {"array", "map"}:
            yield from definitions(schema["items" if schema["type"] == "array" else "values"])


def named_types(schema: Any) -> dict[str, Any]:
    """The records, enums and fixed types of a ``self_contained`` schema by full name."""
    return {each["name"]: each for each in definitions(schema) if each["type"] in NAMED}


def _take_apart(part: Any, namespace: str, types: dict[str, Any]) -> Any:
    """Move definitions to ``types``, and leave their full names."""
    if isinstance(part, list):
        return [_take_apart(branch, namespace, types) for branch in part]
    if isinstance(part, str):
        return f"{namespace}.{part}" if f"{namespace}.{part}" in types else part
    found = dict(part)
    if found["type"] in ("array", "map"):
        place = "items" if found["type"] == "array" else "values"
        return found | {place: _take_apart(found[place], namespace, types)}
    if found["type"] not in NAMED:
        inner = _take_apart(found["type"], namespace, types)
        return found if isinstance(inner, str) and inner not in types else inner
    name = found["name"]
    if "." not in name:
        own = found.get("namespace")
        name = f"{namespace if own is None else own}.{name}".removeprefix(".")
    namespace = name.rpartition(".")[0]
    types[name] = found
    found |= {"name": name, "namespace": namespace}
    if "fields" in found:
        found["fields"] = [
            field | {"type": _take_apart(field["type"], namespace, types)}
            for field in found["fields"]
        ]
    return name


def _put_together(part: Any, undefined: dict[str, Any]) -> Any:
    if isinstance(part, list):
        return [_put_together(branch, undefined) for branch in part]
    if isinstance(part, str):
        return _put_together(undefined.pop(part), undefined) if part in undefined else part
    found = dict(part)
    if found["type"] in {"array", "map"}:
        place = "items" if found["type"] == "array" else "values"
        found[place] = _put_together(found[place], undefined)
    elif found["type"] in {"record", "error"}:
        found["fields"] = [
            field | {"type": _put_together(field["type"], undefined)} for field in found["fields"]
        ]
    return found
