"""Avro schemas: when they are the same, and what a refusal says."""

from __future__ import annotations

import json

import pytest

from dev.campaigns.addons.registry.schema_changes import avro_changes
from pegel_addons.registry.server.formats.limits import InvalidSchemaError
from pegel_addons.registry.server.formats.parsed import ParsedSchema
from pegel_addons.registry.server.formats.schemas import incompatibilities, parse


def avro(schema: object, **references: ParsedSchema) -> ParsedSchema:
    return parse("AVRO", json.dumps(schema), references)


def record(name: str = "shop.Order", **fields: object) -> dict[str, object]:
    listed = [{"name": field, "type": kind} for field, kind in fields.items()]
    return {"type": "record", "name": name, "fields": listed}


def enum(*symbols: str) -> dict[str, object]:
    return {"type": "enum", "name": "State", "symbols": symbols}


def test_spellings_of_one_schema_have_one_text() -> None:
    inner = {"type": "fixed", "size": 4, "name": "Id"}
    short = avro(record(id=inner, again="Id", n="long"))
    long = record("Order", id=inner | {"namespace": "shop"}, again="shop.Id", n={"type": "long"})
    assert parse(
        "AVRO", "\ufeff" + json.dumps(long | {"namespace": "shop"}, indent=2), {}
    ).text == (short.text)
    assert short.text == (
        '{"type":"record","name":"Order","namespace":"shop","fields":['
        '{"name":"id","type":{"type":"fixed","name":"Id","size":4}},'
        '{"name":"again","type":"Id"},{"name":"n","type":"long"}]}'
    )


def test_only_normalizing_sorts_the_stored_properties() -> None:
    one, other = avro({"type": "int", "a": 1, "b": 2}), avro({"type": "int", "b": 2, "a": 1})
    assert one.text != other.text
    assert one.normalized_text == other.normalized_text
    assert avro(record() | {"doc": "x"}).normalized_text != avro(record()).normalized_text


def test_a_stored_text_is_stored_as_it_is() -> None:
    seen = 0
    for _, text, _ in avro_changes.changes(range(150)):
        try:
            schema = parse("AVRO", text, {})
        except InvalidSchemaError:
            continue
        seen += 1
        assert parse("AVRO", schema.text, {}).text == schema.text
        assert incompatibilities("FULL", parse("AVRO", schema.normalized_text, {}), [schema]) == []
    assert seen > 200


@pytest.mark.parametrize(
    ("schema", "why"),
    [
        (record(to="Adress"), 'field to of record shop.Order: the type "Adress" is not defined'),
        (record(**{"first-name": "string"}), '"first-name" is not a valid name'),
        (record(a=["int", {"type": "int", "logicalType": "date"}]), "contains int twice"),
        (record(a=record()), "there is a type shop.Order already"),
        ({"type": "record", "name": "A"}, 'has no "fields"'),
        (enum("A") | {"default": "B"}, "one of the symbols"),
        (7, "7 is not a type"),
    ],
)
def test_invalid_schemas(schema: object, why: str) -> None:
    with pytest.raises(InvalidSchemaError, match=why):
        avro(schema)


@pytest.mark.parametrize(
    ("level", "old", "new", "message"),
    [
        ("BACKWARD", record(), record(a="int"), ("Order.a: version 4 does not write", '"default"')),
        ("FORWARD", record(a="int"), record(), ("Order.a: the new schema does not", "Keep the")),
        ("BACKWARD", record(a="long"), record(a="int"), ("Order.a:", "long or float or double")),
        ("FORWARD", record(a="long"), record(a="double"), ("Order.a:", "Use only long or int")),
        ("FULL", record(a=enum("A", "B")), record(a=enum("A")), ("can write B,", '"default"')),
        ("BACKWARD", record(), record("shop.Sale"), ("Sale:", '"aliases": ["shop.Order"]')),
        ("BACKWARD", ["int", "string"], ["int"], ("top level:", "Keep string in the union")),
        (
            "BACKWARD",
            record(lines={"type": "array", "items": ["null", record("Line", n="string")]}),
            record(lines={"type": "array", "items": ["null", record("Line", n="int")]}),
            ("Order.lines[].n:", "Use string or bytes"),
        ),
    ],
)
def test_a_refusal_names_the_field_and_what_is_allowed(
    level: str, old: object, new: object, message: tuple[str, str]
) -> None:
    (found,) = incompatibilities(level, avro(new), [avro(old)], [4])
    assert [part for part in message if part not in found] == []


@pytest.mark.parametrize(
    ("kind", "fitting", "misfit"),
    [
        ("string", "", None),
        ("int", 2**31 - 1, 2**31),
        ("long", 0, False),
        ("double", "NaN", "many"),
        (["double", "null"], 1.5, "NaN"),
        ({"type": "array", "items": "double"}, [1.5], ["1.5"]),
        (["null", "long"], 1, "null"),
        (enum("A"), "A", "B"),
        ({"type": "map", "values": "int"}, {"a": 1}, {"a": "1"}),
        (record("Inner", a="int"), {"a": 1}, {}),
        (["null", "shop.Order"], {"f": None}, {}),
    ],
)
def test_a_default_that_does_not_fit_is_a_flaw(
    kind: object, fitting: object, misfit: object
) -> None:
    def flaw(default: object) -> str:
        return avro(record() | {"fields": [{"name": "f", "type": kind, "default": default}]}).flaw

    assert flaw(fitting) == ""
    assert flaw(misfit).startswith("field f of record shop.Order: the default")


def test_comments_are_not_part_of_a_schema() -> None:
    text = json.dumps(record() | {"doc": "http://a /* b */"})
    commented = f'/* "licence" */ {text[:-1]} // the "end\r\n}}'
    assert parse("AVRO", commented, {}).text == parse("AVRO", text, {}).text
    assert "http://a /* b */" in parse("AVRO", commented, {}).text
    with pytest.raises(InvalidSchemaError, match="line 2 column 1"):
        parse("AVRO", f"{text}\n/* never closed", {})


@pytest.mark.ci
def test_a_wide_table_with_a_long_history_can_still_change() -> None:
    def table(count: int, last: str = "string") -> ParsedSchema:
        kinds = ["string"] * (count - 1) + [last]
        fields = [
            {"name": f"c{at}", "type": ["null", kind], "default": None}
            for at, kind in enumerate(kinds)
        ]
        return avro(record() | {"fields": fields})

    history = [table(300)] * 460
    assert incompatibilities("FULL_TRANSITIVE", table(310), history) == []
    assert "Order.c299" in incompatibilities("FULL_TRANSITIVE", table(300, "int"), history)[0]
    assert incompatibilities("FULL", table(5_000), [table(4_999)]) == []


def test_levels() -> None:
    history, new = [avro("string"), avro("int")], avro("long")
    refused = {
        level
        for level in ("NONE", "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FULL")
        if incompatibilities(level, new, history)
    }
    assert refused == {"BACKWARD_TRANSITIVE", "FORWARD", "FULL"}
    assert "version 1 can" in incompatibilities("BACKWARD_TRANSITIVE", new, history, [1, 2])[0]
    assert incompatibilities("FULL_TRANSITIVE", new, []) == []
    assert "of type JSON" in incompatibilities("BACKWARD", parse("JSON", "{}", {}), history)[0]


def test_a_change_inside_a_reference_counts() -> None:
    def events(cents: str) -> ParsedSchema:
        money = avro(record("shop.Money", cents=cents))
        return avro(["shop.Paid"], paid=avro(record("shop.Paid", sum="Money"), money=money))

    assert events("int").text == '["shop.Paid"]'
    assert incompatibilities("BACKWARD", events("long"), [events("int")]) == []
    assert incompatibilities("FORWARD", events("long"), [events("int")])[0].startswith(
        "Paid.sum.cents: "
    )


@pytest.mark.parametrize(
    ("reader", "writer", "is_compatible"),
    [
        (record("shop.Sale") | {"aliases": ["Order"]}, record(), True),
        (record("shop.Sale") | {"aliases": [".Order"]}, record("Order"), False),
        (record(), record() | {"type": "error"}, True),
    ],
)
def test_where_the_library_for_python_needs_a_correction(
    reader: object, writer: object, is_compatible: bool
) -> None:
    assert (incompatibilities("BACKWARD", avro(reader), [avro(writer)]) == []) == is_compatible


@pytest.mark.java
@pytest.mark.nightly
def test_java_comes_to_the_same_verdicts() -> None:
    tally = avro_changes.check(range(450))
    assert tally.wrong == []
    assert min(tally.counts.values()) > 50


def test_fields_of_an_enum_are_only_an_attribute():
    enum = parse("AVRO", '{"type":"enum","name":"E","symbols":["A"],"fields":1}', {})
    assert incompatibilities("FULL", enum, [enum]) == []


def test_defaults_are_not_expanded_without_limit():
    fields = [{"name": f"f{n}", "type": "int", "default": 0} for n in range(1000)]
    rows = {"type": "array", "items": {"type": "record", "name": "Row", "fields": fields}}
    field = {"name": "rows", "type": rows, "default": [{}] * 1000}
    text = json.dumps({"type": "record", "name": "Table", "fields": [field]})
    assert "more than 200,000 values" in parse("AVRO", text, {}).flaw
