"""Data from Confluent's serializers is decoded correctly."""

from __future__ import annotations

import json
import sys
from base64 import b64encode
from collections.abc import Iterator
from datetime import UTC, datetime
from decimal import Decimal

import pytest
from google.protobuf.descriptor_pb2 import FileDescriptorProto

from dev.support.schema_registry import SchemaRegistry, guid, schema_registry
from pegel.runtime.clock import RealClock
from pegel.schemas.framing import (
    KEY_HEADER,
    VALUE_HEADER,
    Framed,
    framed,
    place_bytes,
)
from pegel.schemas.protobuf_builtin import builtin_file
from pegel.schemas.reader import Reading, Schemas
from pegel.schemas.registry import Registry
from tests.client.schemas.reading import read, read_framed
from tests.client.schemas.written import (
    ADDRESS,
    ORDER,
    Headers,
    avro,
    json_schema,
    protobuf,
)

TEXT = {"type": "string"}


@pytest.fixture
def registry() -> Iterator[SchemaRegistry]:
    with schema_registry() as found:
        yield found


def test_avro_with_a_reference_and_logical_types(registry: SchemaRegistry) -> None:
    order = {
        "id": 7,
        "to": {"city": "Köln"},
        "note": None,
        "mark": b"\x00\xff",
        "at": datetime(2026, 1, 2, 3, tzinfo=UTC),
        "price": Decimal("12.50"),
        "weight": float("inf"),
    }
    (found,) = read(registry, avro(registry, ORDER, order, ("shop.Address", ADDRESS)))
    assert (found.name, found.remark) == ("shop.Order", "")
    assert "Köln" in found.text
    assert json.loads(found.text) == {
        "id": 7,
        "to": {"city": "Köln"},
        "note": None,
        "mark": "AP8=",
        "at": "2026-01-02T03:00:00+00:00",
        "price": "12.50",
        "weight": "inf",
    }


def test_plain_bytes_in_avro(registry: SchemaRegistry) -> None:
    [found] = read(registry, avro(registry, {"type": "bytes"}, b"\x04ab"))
    assert (found.name, found.text) == ("bytes", '"BGFi"')


def test_protobuf_with_references_and_a_nested_message_type(registry: SchemaRegistry) -> None:
    order = protobuf(
        registry, "shop.Order", order_id=7, to={"city": "Köln"}, at={"seconds": 60}, items=["a"]
    )
    line = protobuf(registry, "shop.Order.Line", count=3)
    first = protobuf(registry, "shop.Other", x=1)
    found = read(registry, order, line, first)
    assert [each.name for each in found] == ["shop.Order", "shop.Order.Line", "shop.Other"]
    assert [json.loads(each.text) for each in found] == [
        {
            "order_id": "7",
            "to": {"city": "Köln"},
            "at": "1970-01-01T00:01:00Z",
            "items": ["a"],
            "tags": {},
        },
        {"count": 3},
        {"x": 1},
    ]


def test_a_position_that_does_not_count_the_entries_of_maps(registry: SchemaRegistry) -> None:
    """As writers count that know only the text of a schema."""
    line = protobuf(registry, "shop.Order.Line", count=3)
    assert line[5:8] == place_bytes([1, 1])
    (found,) = read(registry, line[:5] + place_bytes([1, 0]) + line[8:])
    assert (found.name, found.text) == ("shop.Order.Line", '{"count": 3}')


def test_the_built_in_files_are_those_of_confluents_client() -> None:
    from confluent_kafka.schema_registry.common.protobuf import _init_pool

    class Collected(list[bytes]):
        AddSerializedFile = list.append

    _init_pool(theirs := Collected())
    assert len(theirs) > 25
    for expected in map(FileDescriptorProto.FromString, theirs):
        found = builtin_file(expected.name)
        assert found is not None, expected.name
        for file in (found, expected):
            file.ClearField("options")
        assert found == expected
    assert builtin_file("google/type/nothing.proto") is None


def test_protobuf_with_built_in_types(registry: SchemaRegistry) -> None:
    file = FileDescriptorProto(name="bill.proto", syntax="proto3")
    file.dependency.extend(["google/type/date.proto", "confluent/type/decimal.proto"])
    bill = file.message_type.add(name="Bill")
    bill.field.add(name="due", number=1, type=11, label=1, type_name=".google.type.Date")
    bill.field.add(name="sum", number=2, type=11, label=1, type_name=".confluent.type.Decimal")
    text = b64encode(file.SerializeToString()).decode()
    registry.register("bills", {"schema": text, "schemaType": "PROTOBUF"})
    (found,) = read(registry, b"\0\0\0\0\1\0" + b"\x0a\x02\x18\x05" + b"\x12\x02\x18\x02")
    assert json.loads(found.text) == {
        "due": {"year": 0, "month": 0, "day": 5},
        "sum": {"value": "", "precision": 0, "scale": 2},
    }


def test_protobuf_from_a_registry_that_does_not_compile_schemas(registry: SchemaRegistry) -> None:
    registry.compiles = False
    data = protobuf(registry, "shop.Order", order_id=7, to={"city": "Köln"}, items=["a", "b"])
    (found,) = read(registry, data)
    assert json.loads(found.text) == {"1": 7, "2": {"1": "Köln"}, "4": ["a", "b"]}
    assert "by number" in found.remark


def test_json_schema(registry: SchemaRegistry) -> None:
    schema = {"title": "Order", "type": "object", "properties": {"id": {"type": "integer"}}}
    assert read(registry, json_schema(registry, schema, {"id": 7})) == [
        Reading(1, "Order", '{"id": 7}')
    ]


def test_a_schema_id_in_a_header(registry: SchemaRegistry) -> None:
    headers: list[Headers] = [[], [], []]
    data = [
        avro(registry, ADDRESS, {"city": "Köln"}, headers=headers[0]),
        protobuf(registry, "shop.Order.Line", headers[1], count=3),
        json_schema(registry, {"title": "Order"}, {"id": 7}, headers[2]),
    ]
    written = [framed(d, h, VALUE_HEADER) for d, h in zip(data, headers, strict=True)]
    registry.asked.clear()
    found = read_framed(Schemas(Registry(registry.url), RealClock()), *written)
    assert [(each.name, json.loads(each.text)) for each in found] == [
        ("shop.Address", {"city": "Köln"}),
        ("shop.Order.Line", {"count": 3}),
        ("Order", {"id": 7}),
    ]
    assert found[0].schema == guid(1)
    assert f"/schemas/guids/{guid(1)}" in registry.asked
    assert framed(data[2], headers[2], KEY_HEADER) is None  # it refers to the value


def test_of_several_headers_the_last_one_applies() -> None:
    one, other = (b"\1" + bytes([n]) * 16 for n in (1, 2))
    found = framed(b"data", [(VALUE_HEADER, one), (VALUE_HEADER, other), ("x", one)], VALUE_HEADER)
    assert found == Framed("02020202-0202-0202-0202-020202020202", b"data")
    assert framed(b"data", [(VALUE_HEADER, b"\0\0\0\0\x07")], VALUE_HEADER) == Framed(7, b"data")
    for nonsense in (b"", b"\1short", b"7"):
        assert framed(b"\0\0\0\0\x07data", [(VALUE_HEADER, nonsense)], VALUE_HEADER) is None
    assert framed(b"\0\0\0\0\x07data", [(VALUE_HEADER, None)], VALUE_HEADER) == Framed(7, b"data")
    assert framed(None, [(VALUE_HEADER, one)], VALUE_HEADER) is None


async def test_a_schema_is_requested_once_and_only_for_framed_data(
    registry: SchemaRegistry,
) -> None:
    data = [avro(registry, TEXT, text) for text in "abc"]
    registry.asked.clear()
    small_number = (5).to_bytes(8, "big")
    schemas = Schemas(Registry(registry.url), RealClock())

    found = await schemas.read(map(framed, [*data, None, b"", b"text", small_number]))
    assert sorted(each.text for each in found.values()) == ['"a"', '"b"', '"c"']
    assert await schemas.read(map(framed, data)) == found
    assert registry.asked == ["/schemas/ids/1"]


def test_data_that_does_not_match_its_schema_is_reported(registry: SchemaRegistry) -> None:
    good = avro(registry, {"type": "array", "items": "null"}, [None])
    billions = good[:5] + b"\xfe\xff\xff\xff\xff\x1f\x00"
    linked = {"type": "record", "name": "N", "fields": [{"name": "next", "type": ["null", "N"]}]}
    deep = avro(registry, linked, {"next": None})[:5] + b"\x02" * 100_000 + b"\x00"
    message = protobuf(registry, "shop.Order", order_id=7)
    cases = (good + b"more", good[:5], billions, deep, message[:-1], message[:5] + b"\x02\x60")
    for found in read(registry, *cases):
        assert found.text == ""
        assert "does not match" in found.remark
    unknown = read(registry, b"\x00\x00\x00\x00\x63data")[0]
    assert (unknown.schema, unknown.text) == (99, "")
    assert "no such schema" in unknown.remark


def test_missing_packages_are_reported_with_the_install_command(
    registry: SchemaRegistry, monkeypatch: pytest.MonkeyPatch
) -> None:
    data = avro(registry, TEXT, "a")
    monkeypatch.setitem(sys.modules, "pegel.schemas.avro_data", None)
    assert "pip install avro fastavro" in read(registry, data)[0].remark


def test_an_unavailable_registry_is_not_asked_again_for_a_while(registry: SchemaRegistry) -> None:
    registry.is_away = True
    found = read(registry, b"\x00\x00\x00\x00\x01data", b"\x00\x00\x00\x00\x02data")
    assert all("did not return the schema" in each.remark for each in found)
    assert len(set(registry.asked)) == 1


def test_an_unavailable_schema_does_not_delay_others(registry: SchemaRegistry) -> None:
    good = avro(registry, TEXT, "a")
    registry.register(
        "broken",
        {"schema": '"x.Y"', "references": [{"name": "x.Y", "subject": "nobody", "version": 1}]},
    )
    found = read(registry, b"\0\0\0\0\2data", b"\0\0\0\0\3data", good)
    assert [each.text for each in found] == ["", "", '"a"']


def test_only_the_configured_registry_is_contacted(registry: SchemaRegistry) -> None:
    data = avro(registry, TEXT, "a")
    with schema_registry() as other:
        registry.redirects_to = f"{other.url}/schemas/ids/1"
        (found,) = read(registry, data)
        assert "302" in found.remark
        assert other.asked == []


def test_credentials_are_sent_only_to_the_registry(registry: SchemaRegistry) -> None:
    data = avro(registry, TEXT, "a")
    registry.proof = "Basic YTpiOnM="  # a:b:s
    assert "denies access" in read(registry, data)[0].remark
    assert read(registry, data, user_info="a:b:s")[0].text == '"a"'
    url = registry.url.replace("//", "//a:b%3As@")
    asked = Registry(url)
    assert asked.schema(1).text == json.dumps(TEXT)
    assert repr(asked) == f"Registry({registry.url!r})"


@pytest.mark.parametrize(
    "url",
    ["a:secret@here:1", "ftp://a:secret@here", "http://a:secret@registry.example", "http://["],
)
def test_an_invalid_url_is_rejected_without_showing_its_password(url: str) -> None:
    with pytest.raises(ValueError) as refused:  # noqa: PT011 (the text is looked at)
        Registry(url)
    assert "secret" not in str(refused.value)
