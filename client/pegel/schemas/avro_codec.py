"""Functions that write and read Avro with fastavro, as confluent-kafka does."""

from __future__ import annotations

from collections.abc import Callable
from io import BytesIO
from typing import Any

from fastavro import _read_py, parse_schema, schemaless_reader, schemaless_writer

from pegel.schemas.avro_defaults import MISFIT, Defaults
from pegel.schemas.avro_references import named_types, self_contained
from pegel.schemas.registry import Source

Parsed = Any  # as fastavro returns it


def parse(source: Source, *, strict: bool = False) -> Parsed:
    """Raises whatever the library does.

    Registries hold schemas with defaults that do not fit their types. Such a field counts as having
    no default, or with ``strict``, is an error.
    """
    schema = self_contained(source.text, source.references)
    if strict:
        parse_schema(schema)
    types = named_types(schema)
    defaults = Defaults(types)
    # The library would take a default as it is: a string, even if the field has bytes.
    fields = [f for each in types.values() for f in each.get("fields", ()) if "default" in f]
    values = [defaults.of_field(field) for field in fields]
    for field, value in zip(fields, values, strict=True):
        if value is MISFIT:
            del field["default"]
        else:
            field["default"] = value
    return parse_schema(schema, _ignore_default_error=True)


def avro_writer(schema: Parsed, before: bytes) -> Callable[[Any], bytes]:
    """A function that encodes values, and puts ``before`` in front of them."""
    if _is_bytes(schema):

        def add(value: Any) -> bytes:
            if not isinstance(value, bytes):
                raise TypeError(f"bytes are expected, not {value!r:.100}")
            return before + value

        return add

    def encode(value: Any) -> bytes:
        stream = BytesIO()
        stream.write(before)
        schemaless_writer(stream, schema, value)
        return stream.getvalue()

    return encode


def avro_reader(schema: Parsed, wanted: Parsed | None, start: int) -> Callable[[bytes], Any]:
    """A function that decodes data from ``start`` on, to values of the schema ``wanted``."""
    if _is_bytes(schema):
        return lambda data: data[start:]
    read: Any = schemaless_reader
    if contains_itself(schema):
        read = _read_py.schemaless_reader

    def decode(data: bytes) -> Any:
        stream = BytesIO(data)
        stream.seek(start)
        return read(stream, schema, wanted)

    return decode


def _is_bytes(schema: Parsed) -> bool:
    """Confluent's serializers write such values as they are, without the length that Avro has."""
    kind: object = schema["type"] if isinstance(schema, dict) else schema
    return kind == "bytes"


def contains_itself(schema: Parsed) -> bool:
    """Whether values can be nested without limit.

    A few thousand levels, which take as many bytes, crash the process if compiled code reads them;
    code in Python raises a RecursionError.
    """

    # Types are defined where they first appear, so every circle leads back to a definition that
    # is still open.
    def visit(part: Any, inside: frozenset[str]) -> bool:
        if isinstance(part, str):
            return part in inside
        if isinstance(part, list):
            return any(visit(each, inside) for each in part)
        below = inside | {part["name"]} if "fields" in part else inside
        parts = [field["type"] for field in part.get("fields", ())]
        parts += [part[place] for place in ("items", "values") if place in part]
        return any(visit(each, below) for each in parts)

    return visit(schema, frozenset())
