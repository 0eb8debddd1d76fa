"""Avro values on the command line and in serializers: logical types, defaults, saved files."""

from __future__ import annotations

import json
import warnings

import pytest

import pegel
from dev.support.registry_client import RegistryClient
from pegel.schemas.avro_data import avro_reader
from pegel.schemas.registry import Source
from pegel_tools.cli.schemas.encoders import encoder

DECIMAL = {"type": "bytes", "logicalType": "decimal", "precision": 9}
FIXED = {"type": "fixed", "name": "F", "size": 2}


def row(kind, **more):
    return json.dumps(
        {"type": "record", "name": "R", "fields": [{"name": "f", "type": kind, **more}]}
    )


def long(logical_type):
    return {"type": "long", "logicalType": logical_type}


def there_and_back(schema, value):
    with warnings.catch_warnings(action="error"):
        data = encoder(1, Source("AVRO", schema), None)(json.dumps(value))
        return avro_reader(schema, ())[1](data[5:])["f"]


@pytest.mark.parametrize(
    ("kind", "given", "shown"),
    [
        (long("local-timestamp-millis"), 1704164645000, "2024-01-02T03:04:05"),
        (long("local-timestamp-micros"), -1, "1969-12-31T23:59:59.999999"),
        (long("timestamp-nanos"), 1_000_000_001, "1970-01-01T00:00:01.000000001+00:00"),
        (long("local-timestamp-nanos"), -1, "1969-12-31T23:59:59.999999999"),
        (long("timestamp-millis"), 2**63 - 1, 2**63 - 1),
        (long("timestamp-micros"), -(2**63), -(2**63)),
        (long("time-micros"), 1, "00:00:00.000001"),
        (long("time-micros"), 86_400_000_000, 86_400_000_000),
        (long("shoe-size"), 44, 44),
        ({"type": "int", "logicalType": "date"}, 0, "1970-01-01"),
        ({"type": "int", "logicalType": "date"}, 2**31 - 1, 2**31 - 1),
        (["null", long("timestamp-millis")], 1, "1970-01-01T00:00:00.001000+00:00"),
        (DECIMAL, -12, "-12"),
        (FIXED | {"logicalType": "decimal", "precision": 4, "scale": 2}, 1.5, "1.50"),
    ],
)
def test_what_is_shown_can_be_written_again(kind, given, shown):
    assert there_and_back(row(kind), {"f": given}) == shown
    assert there_and_back(row(kind), {"f": shown}) == shown


@pytest.mark.parametrize(
    ("kind", "default", "shown"),
    [
        (DECIMAL | {"scale": 2}, "\xff", "-0.01"),
        (FIXED, "\x00\xff", "AP8="),
        (["bytes", "null"], "\xff", "/w=="),
        ({"type": "array", "items": "bytes"}, ["\xff"], ["/w=="]),
        (json.loads(row("bytes")) | {"name": "Inner"}, {"f": "\xff"}, {"f": "/w=="}),
        ("double", "NaN", "nan"),
        (["double", "string"], "12", "12"),
    ],
)
def test_a_field_with_a_default_may_be_left_out(kind, default, shown):
    assert there_and_back(row(kind, default=default), {}) == shown


def test_serializers_take_files_as_they_are_saved(schema_registry):
    registry = pegel.SchemaRegistry(schema_registry)
    saved = f"\ufeff/* licence */\r\n{row('int')} // the end"
    data = registry.avro_serializer(saved).for_topic("a", "value")({"f": 1})
    assert registry.avro_deserializer(saved)(data) == {"f": 1}
    assert registry.json_serializer("\ufeff{}").for_topic("j", "value")(1).endswith(b"1")


def test_a_stored_schema_with_a_wrong_default_can_be_used(schema_registry):
    RegistryClient(schema_registry).ok("PUT /config", {"validateNewSchemas": False})
    registry, schema = pegel.SchemaRegistry(schema_registry), row("string", default=None)
    data = registry.avro_serializer(schema).for_topic("a", "value")({"f": "x"})
    assert registry.avro_deserializer()(data) == {"f": "x"}
