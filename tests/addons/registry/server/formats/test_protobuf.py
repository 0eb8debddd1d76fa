"""Protobuf schemas: text and descriptor are one schema, and which changes pass."""

from __future__ import annotations

import re
from base64 import b64decode, b64encode
from functools import cache
from pathlib import Path

import pytest
from google.protobuf.descriptor_pb2 import FileDescriptorProto

from dev.campaigns.addons.registry.schema_changes import protobuf_changes
from dev.support.tiers import quick_first
from pegel.schemas.protobuf_data import protobuf_reader
from pegel_addons.registry.server.formats.limits import InvalidSchemaError
from pegel_addons.registry.server.formats.parsed import ParsedSchema
from pegel_addons.registry.server.formats.schemas import incompatibilities, parse
from tests.addons.registry.server.formats.protobuf_files import EVERYTHING

pytestmark = pytest.mark.process


@cache
def proto(body: str) -> ParsedSchema:
    return parse("PROTOBUF", f'syntax = "proto2"; package p; {body}', {})


def descriptor(schema: ParsedSchema) -> FileDescriptorProto:
    return FileDescriptorProto.FromString(b64decode(schema.formatted("serialized")))


def from_descriptor(file: FileDescriptorProto) -> ParsedSchema:
    return parse("PROTOBUF", b64encode(file.SerializeToString()).decode(), {})


@pytest.mark.parametrize("text", EVERYTHING, ids=["proto3", "proto2", "editions"])
def test_text_and_descriptor_are_the_same_schema(text: str) -> None:
    """The descriptor is printed and compiled again, so the printer has lost nothing."""
    schema = parse("PROTOBUF", text.replace("\n", "\r\n"), {})
    file = descriptor(schema)
    file.name = "any/name.proto"
    again = from_descriptor(file)
    assert again.text == schema.text
    assert descriptor(again) == descriptor(schema)


def test_a_generated_class_is_the_same_schema_as_its_source() -> None:
    from google.type import postal_address_pb2 as generated

    source = Path(generated.__file__).with_name("postal_address.proto").read_text()
    compiled = b64encode(generated.DESCRIPTOR.serialized_pb).decode()
    assert parse("PROTOBUF", source, {}).text == parse("PROTOBUF", compiled, {}).text


def test_map_entries_that_are_spelled_out_keep_their_positions() -> None:
    """Confluent's serializer for Java sends them like this."""
    entry = "{ option map_entry = true; optional string key = 1; optional int32 value = 2; }"
    fields = "repeated .p.M.AEntry a = 1; repeated .p.M.BEntry b = 2;"
    usual = proto(f"message M {{ {fields} message AEntry {entry} message BEntry {entry} }}")
    assert "map<string, int32> a = 1;\n  map<string, int32> b = 2;" in usual.text
    swapped = proto(f"message M {{ {fields} message BEntry {entry} message AEntry {entry} }}")
    nested = descriptor(parse("PROTOBUF", swapped.text, {})).message_type[0].nested_type
    assert [(m.name, m.options.map_entry) for m in nested] == [("BEntry", True), ("AEntry", True)]


def test_normalizing_sorts_fields_but_not_messages() -> None:
    schema = proto("message Z { optional int32 b = 2; optional int32 a = 1; } message A {}")
    assert re.findall(r"\b[abAZ]\b", schema.text) == ["Z", "b", "a", "A"]
    assert re.findall(r"\b[abAZ]\b", schema.normalized_text) == ["Z", "a", "b", "A"]


def test_confluents_options_need_no_import() -> None:
    """As Kafka Connect's converter writes a SMALLINT column."""
    option = '(confluent.field_meta) = { params: [{ key: "connect.type", value: "int16" }] }'
    schema = proto(f"message Value {{ optional int32 shelf = 1 [{option}]; }} // the end")
    assert 'value: "int16"' in schema.text
    assert descriptor(schema).dependency == ["confluent/meta.proto"]


def test_editions_import_the_features_of_a_language() -> None:
    text = """edition = "2023"; import "google/protobuf/go_features.proto";
        option features.(pb.go).api_level = API_OPAQUE; message Ping { int32 n = 1; }"""
    schema = parse("PROTOBUF", text, {})
    assert "API_OPAQUE" in schema.text
    assert from_descriptor(descriptor(schema)).text == schema.text
    read = protobuf_reader(schema.formatted("serialized"), ())
    assert read(b"\0\x08\x05") == ("Ping", {"n": 5})


def test_a_carriage_return_alone_ends_a_comment() -> None:
    assert "message M" in parse("PROTOBUF", "// licence\rmessage M {}\r", {}).text


def test_an_optional_field_is_not_a_oneof() -> None:
    old, new = (
        parse("PROTOBUF", f'syntax = "proto3"; message M {{ optional int32 _id = {n}; }}', {})
        for n in (1, 2)
    )
    assert incompatibilities("FULL", new, [old]) == []


def test_changes_that_pass() -> None:
    old = """message M { optional int32 a = 1; optional string b = 2; optional int32 gone = 3;
        optional E e = 4; map<string, int32> m = 5; optional M one = 6; oneof o { int32 x = 7; } }
        enum E { A = 0; B = 1; }"""
    new = """message First {} message M { optional uint64 renamed = 1; repeated bytes b = 2;
        optional int32 e = 4; map<string, int64> n = 5; oneof fresh { M one = 6; bool y = 9; }
        oneof o { int32 x = 7; string z = 8; } }"""
    assert incompatibilities("BACKWARD", proto(new), [proto(old)]) == []


def test_a_refusal_names_the_field_and_what_is_allowed() -> None:
    old = """message Gone {} message A {} message M {
        optional sint32 a = 1; repeated int32 b = 2; optional A c = 3; required int32 d = 4;
        map<string, int32> m = 5; optional int32 e = 6; optional int32 f = 7;
        oneof o { int32 g = 8; int32 h = 9; } }"""
    new = """message A {} message M {
        optional int32 a = 1; optional int32 b = 2; optional M c = 3; required int32 must = 10;
        map<string, float> m = 5; oneof both { int32 e = 6; int32 f = 7; }
        oneof o { int32 g = 8; } }"""
    found = incompatibilities("BACKWARD", proto(new), [proto(old)], [2])
    expected = [
        r"p\.Gone: version 2 can write this message.* Keep the message",
        r"p\.M\.a \(field 1\): .* Use sint32 or sint64, or give the field a new number",
        r"p\.M\.b \(field 2\): the field is repeated in version 2",
        r"p\.M\.c \(field 3\): .* Use message p\.A,",
        r"p\.M\.must \(field 10\): the new schema requires .* use optional ones",
        r"the value of p\.M\.m \(field 5\): the type is int32",
        r"p\.M\.d \(field 4\): version 2 requires",
        r"p\.M\.both: version 2 can write several of e, f at once",
        r"p\.M\.h \(field 9\): .* Keep it there",
    ]
    assert [e for e, each in zip(expected, found, strict=True) if not re.match(e, each)] == []
    other = parse("PROTOBUF", "package q;", {})
    assert incompatibilities("FORWARD", other, [proto(old)])[0].endswith("Keep the package")


def test_a_change_inside_a_reference_counts() -> None:
    def order(cents: str) -> ParsedSchema:
        money = proto(f"message Money {{ optional {cents} cents = 1; }}")
        text = 'import "a/money.proto"; message Order { optional p.Money sum = 1; }'
        return parse("PROTOBUF", text, {"a/money.proto": money})

    (found,) = incompatibilities("BACKWARD", order("float"), [order("int32")])
    assert found.startswith("p.Money.cents (field 1): ")


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ('syntax = "proto3";\nmessage A { B b = 1; }', 'line 2, column 13: "B" is not defined'),
        ("abcd", "neither the text of a .proto file nor a FileDescriptorProto"),
        (" \n", "empty"),
    ],
)
def test_invalid_schemas(text: str, why: str) -> None:
    with pytest.raises(InvalidSchemaError, match=why):
        parse("PROTOBUF", text, {})


def test_an_invalid_descriptor() -> None:
    file = FileDescriptorProto(syntax="proto3")
    file.message_type.add(name="A").field.add(name="b", number=1, type=11, type_name=".B")
    with pytest.raises(InvalidSchemaError, match=r"invalid: .*\.B"):
        from_descriptor(file)


@pytest.mark.parametrize("first", quick_first([0, 4, 8, 12, 16], quick=0, ci=1))
def test_generated_messages_confirm_each_verdict_of_compatible(first: int) -> None:
    tally = protobuf_changes.check(range(first, first + 4))
    assert tally.wrong == []
    assert tally.counts["compatible"]


def test_a_file_that_declares_confluents_options_itself_gets_no_import():
    text = """
        syntax = "proto3"; package confluent; import "google/protobuf/descriptor.proto";
        message Meta { string doc = 1; }
        extend google.protobuf.FieldOptions { Meta field_meta = 1088; }
        message M { int32 a = 1 [(confluent.field_meta) = {doc: "x"}]; }
    """
    assert "meta.proto" not in parse("PROTOBUF", text, {}).text
