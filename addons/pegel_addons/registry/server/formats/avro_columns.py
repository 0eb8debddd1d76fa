"""Leaves out the fields that two versions of an Avro schema have in common. Pure.

Most of a wide table is the same in all its versions, and Apache's library takes quadratic time for
the fields of a record.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from pegel_addons.registry.server.formats.limits import Budget

# Records, enums and fixed types by full name, as in ``AvroSchema``.
Types = Mapping[str, Any]


def without_common_fields(reader: Types, writer: Types, budget: Budget) -> tuple[Types, Types]:
    """Both schemas' types, with the same verdict on whether one can read the other."""
    readers, writers = _by_short_name(reader), _by_short_name(writer)
    # Otherwise, a record may be compared with several others.
    has_aliases = any("aliases" in each for each in reader.values())
    if has_aliases or len(readers) < len(reader) or len(writers) < len(writer):
        return reader, writer
    reading, writing = dict(reader), dict(writer)
    for name, one in readers.items():
        other = writers.get(name, {})
        if not {one["type"], other.get("type")} <= {"record", "error"}:
            continue
        budget.spend((len(one["fields"]) + len(other["fields"])) // 10)
        written = {field["name"]: field["type"] for field in other["fields"]}
        common = {
            field["name"]
            for field in one["fields"]
            if written.get(field["name"]) == field["type"]
            if not _names_a_type(field["type"], reader)
        }
        common -= {alias for field in one["fields"] for alias in field.get("aliases", ())}
        for types, record in (reading, one), (writing, other):
            fields = [field for field in record["fields"] if field["name"] not in common]
            types[record["name"]] = record | {"fields": fields}
    return reading, writing


def _by_short_name(types: Types) -> dict[str, Any]:
    return {name.rpartition(".")[2]: each for name, each in types.items()}


def _names_a_type(part: Any, types: Types) -> bool:
    if isinstance(part, list):
        return any(_names_a_type(branch, types) for branch in part)
    if isinstance(part, str):
        return part in types
    inner = {"array": "items", "map": "values"}.get(part["type"])
    return inner is not None and _names_a_type(part[inner], types)
