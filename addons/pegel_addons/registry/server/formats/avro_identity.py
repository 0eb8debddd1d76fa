"""What makes two Avro schemas the same. Pure.

They are the same if Java's ``Schema.equals`` says so, and their docs and aliases are equal too.
That is the rule of Confluent's registry.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from pegel_addons.registry.server.formats.json_text import dump

# Java drops these attributes from the types to which they do not belong.
_RESERVED = frozenset(
    ("name", "namespace", "doc", "aliases", "fields", "symbols", "size", "items", "values")
)
_NAMED = ("name", "doc", "aliases")
_OWN = {
    "record": (*_NAMED, "fields"),
    "error": (*_NAMED, "fields"),
    "enum": (*_NAMED, "symbols"),
    "fixed": (*_NAMED, "size"),
    "array": ("items",),
    "map": ("values",),
}


def identity(root: Any, types: Mapping[str, Any], *, normalize: bool) -> str:
    """``root`` and ``types`` are as in ``AvroSchema``. It does not count where a type is defined.

    With ``normalize``, the defaults 1 and 1.0 of a floating-point field are the same.
    """
    reached: list[str] = []
    seen: set[str] = set()

    def essence(part: Any) -> Any:
        if isinstance(part, list):
            return [essence(branch) for branch in part]
        if isinstance(part, str):
            if part in types and part not in seen:
                seen.add(part)
                reached.append(part)
            return part
        kind = part["type"]
        own = _OWN.get(kind, ())
        found = {key: value for key, value in part.items() if key in own or key not in _RESERVED}
        for key in ("items", "values"):
            if key in found:
                found[key] = essence(found[key])
        if "fields" in found:
            found["fields"] = [field_essence(field) for field in found["fields"]]
        if kind == "enum" and found.get("default") is None:
            found.pop("default", None)
        return _with_sorted_aliases(found) if len(found) > 1 else kind

    def field_essence(field: dict[str, Any]) -> dict[str, Any]:
        found = field | {"type": essence(field["type"])}
        if (order := str(found.pop("order", "ascending")).lower()) != "ascending":
            found["order"] = order
        default = found.get("default")
        is_floating = normalize and found["type"] in ("float", "double")
        if is_floating and isinstance(default, float) and default.is_integer():
            found["default"] = int(default)
        return _with_sorted_aliases(found)

    parts = [essence(root)]
    parts += (essence(types[name]) for name in reached)  # the list grows meanwhile
    return dump(parts, sort_keys=True)


def field_names(text: str) -> set[str] | None:
    """Of all records that the text defines; None if it is not plain JSON of that shape."""
    names: set[str] = set()

    def collect(part: dict[str, Any]) -> dict[str, Any]:
        if part.get("type") in ("record", "error"):
            names.update(field["name"] for field in part["fields"])
        return part

    try:
        json.loads(text, object_hook=collect)
    except (ValueError, LookupError, TypeError, RecursionError):
        return None
    return names


def _with_sorted_aliases(part: dict[str, Any]) -> dict[str, Any]:
    return part | {"aliases": sorted(set(part["aliases"]))} if "aliases" in part else part
