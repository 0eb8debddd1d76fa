"""JSON Schemas: which changes pass, and what a refusal says."""

from __future__ import annotations

import json
import re
from itertools import product
from random import Random

import pytest
from jsonschema import Draft7Validator

from dev.campaigns.addons.registry.schema_changes import json_changes
from dev.support.tiers import quick_first
from pegel_addons.registry.server.formats.limits import InvalidSchemaError
from pegel_addons.registry.server.formats.parsed import ParsedSchema
from pegel_addons.registry.server.formats.schemas import (
    first_incompatibilities,
    incompatibilities,
    parse,
)

TEXT, WHOLE, NUMBER, NULL = ({"type": each} for each in ("string", "integer", "number", "null"))
DRAFT_4 = {"$schema": "http://json-schema.org/draft-04/schema#"}
DRAFT_2020 = {"$schema": "https://json-schema.org/draft/2020-12/schema"}


def schema(document: object, references: dict[str, ParsedSchema] | None = None) -> ParsedSchema:
    return parse("JSON", json.dumps(document), references or {})


def open_(**properties: object) -> dict[str, object]:
    return {"type": "object", "properties": properties}


def closed(**properties: object) -> dict[str, object]:
    return open_(**properties) | {"additionalProperties": False}


def event(kind: str, **properties: object) -> dict[str, object]:
    return closed(kind={"const": kind}, **properties) | {"required": ["kind"]}


def tree(value: object) -> dict[str, object]:
    """As Pydantic writes a model that contains itself."""
    node = closed(value=value, next={"anyOf": [{"$ref": "#/$defs/Node"}, NULL], "default": None})
    return {"$defs": {"Node": node | {"title": "Node"}}, "$ref": "#/$defs/Node"}


@pytest.mark.parametrize(
    ("tight", "loose", "refusal"),
    [
        (open_(a=WHOLE), open_(a=NUMBER), "a: the earlier schema allows the type number"),
        (closed(a=TEXT), closed(a=TEXT, b=TEXT), "b: .* Keep the property"),
        (open_(a=TEXT, b=TEXT), open_(a=TEXT), 'b: .* after a version with "additionalProp'),
        (closed(a=TEXT), open_(a=TEXT), "top level: .* Leave out"),
        (open_(a=TEXT) | {"required": ["a"]}, open_(a=TEXT), 'a: .* out of "required"'),
        ({"enum": ["a"]}, {"enum": ["a", "b"]}, 'allows "b", .* added, but not removed'),
        (TEXT | {"maxLength": 2}, TEXT | {"maxLength": 3}, "demands maxLength 2"),
        (TEXT | {"pattern": "^a+$"}, TEXT, "A pattern can be removed"),
        (NUMBER | {"multipleOf": 0.3}, NUMBER | {"multipleOf": 0.1}, "multipleOf 0.3"),
        (DRAFT_4 | {"minimum": 1, "exclusiveMinimum": True}, {"minimum": 1}, "exclusiveMinimum 1"),
        (TEXT, {"oneOf": [NULL, TEXT]}, "allows the type null"),
        ({"type": ["string", "null"]}, {"anyOf": [NULL, TEXT, WHOLE]}, "the type integer"),
        ({"oneOf": [event("a")]}, {"oneOf": [event("a"), event("b")]}, "Branches can be added"),
        (
            {"oneOf": [event("a"), event("b", n=WHOLE)]},
            {"oneOf": [event("a"), event("b", n=NUMBER)]},
            "^n: ",
        ),
        ({"items": [WHOLE]}, DRAFT_2020 | {"prefixItems": [NUMBER]}, r"^\[0\]: "),
        (open_(a={"items": open_(b=WHOLE)}), open_(a={"items": open_(b=NUMBER)}), r"^a\[\]\.b: "),
        (tree(WHOLE), tree(NUMBER), "^value: "),
        (
            closed(s_a=TEXT | {"maxLength": 1}) | {"patternProperties": {"^s_": TEXT}},
            closed() | {"patternProperties": {"^s_": TEXT}},
            "^s_a: ",
        ),
    ],
)
def test_loosening_passes_and_tightening_is_explained(
    tight: object, loose: object, refusal: str
) -> None:
    assert incompatibilities("BACKWARD", schema(loose), [schema(tight)]) == []
    assert incompatibilities("FORWARD", schema(tight), [schema(loose)]) == []
    assert re.search(refusal, incompatibilities("BACKWARD", schema(tight), [schema(loose)])[0])


def test_a_new_branch_of_one_of_must_not_overlap() -> None:
    old, new = schema({"oneOf": [WHOLE]}), schema({"oneOf": [WHOLE, NUMBER]})
    assert "Use anyOf" in incompatibilities("BACKWARD", new, [old])[0]


def test_a_union_whose_tag_is_optional_can_grow() -> None:
    """Pydantic does not require a tag that has a default."""

    def way(kind: str, **more: object) -> dict[str, object]:
        return closed(kind={"const": kind}, holder=TEXT, **more) | {"required": ["holder"]}

    def problems(new: list[object], old: list[object]) -> list[str]:
        return incompatibilities("BACKWARD", schema({"oneOf": new}), [schema({"oneOf": old})])

    card, bank = way("card"), way("bank")
    assert problems([way("card", expires=TEXT), bank], [card, bank]) == []
    assert problems([card, bank, way("cash")], [card, bank]) == []
    assert "several branches" in problems([card, bank], [card])[0], "it allowed no tag"
    marked = way("card", expires=TEXT)
    assert "several branches" in problems([marked, way("bank", expires=TEXT)], [marked, bank])[0]


@pytest.mark.parametrize("first", quick_first([0, 100, 200, 300], quick=1, ci=0))
def test_all_values_confirm_the_verdicts_on_tagged_unions(first: int) -> None:
    choices = product((None, "a", "b", "c"), (None, "", 1), (None, "", 1))
    values = [{k: v for k, v in zip("txy", each, strict=True) if v is not None} for each in choices]

    def branch(random: Random, tag: str) -> dict[str, object]:
        others = {
            name: random.choice((TEXT, TEXT, WHOLE)) for name in "xy" if random.random() < 0.5
        }
        model = random.choice((closed, closed, open_))(t={"const": tag}, **others)
        return model | {"required": [name for name in ("t", *others) if random.random() < 0.2]}

    passed = 0
    for random in map(Random, range(first, first + 100)):
        old = [branch(random, tag) for tag in "ab"]
        new = random.choice(([*old, branch(random, "c")], [branch(random, "a"), old[1]]))
        if not incompatibilities("BACKWARD", schema({"oneOf": new}), [schema({"oneOf": old})]):
            passed += 1
            wrote, reads = (Draft7Validator({"oneOf": each}).is_valid for each in (old, new))
            assert [value for value in values if wrote(value) and not reads(value)] == []
    assert passed > 20


@pytest.mark.parametrize(
    ("old", "new", "passes"),
    [
        (open_(a=TEXT), open_(a=TEXT, b=TEXT), True),
        (open_(), open_(b=TEXT | {"default": ""}) | {"required": ["b"]}, True),
        (closed(a=TEXT, b=TEXT), closed(a=TEXT), True),
        (open_(a=TEXT), closed(a=TEXT), True),
        (open_(), open_(b=TEXT) | {"required": ["b"]}, False),
        (open_(a=TEXT), open_(a=WHOLE), False),
        (open_() | {"additionalProperties": TEXT}, open_(b=WHOLE), False),
    ],
)
def test_the_lenient_policy(old: object, new: object, passes: bool) -> None:
    for lenient in False, True:
        earlier = [("version 1", schema(old))]
        found = first_incompatibilities("BACKWARD", schema(new), earlier, lenient=lenient)
        assert (found == []) == (passes and lenient)


def test_descriptions_change_freely_and_the_order_of_keys_only_counts_without_normalizing() -> None:
    rare = {"not": TEXT, "if": WHOLE, "then": NULL, "unevaluatedProperties": False} | DRAFT_2020
    assert incompatibilities("FULL", schema(rare | {"title": "A"}), [schema(rare)]) == []
    reordered = schema(dict(reversed(rare.items())))
    assert reordered.text != schema(rare).text
    assert reordered.normalized_text == schema(rare).normalized_text


@pytest.mark.parametrize("base", [{}, {"$id": "https://shop.example/order.json"}])
def test_a_change_inside_a_reference_counts(base: dict[str, str]) -> None:
    def order(cents: object) -> ParsedSchema:
        money = schema(
            {"definitions": {"cents": cents}, **open_(c={"$ref": "#/definitions/cents"})}
        )
        return schema(base | open_(sum={"$ref": "money.json"}), {"money.json": money})

    assert incompatibilities("BACKWARD", order(NUMBER), [order(WHOLE)]) == []
    assert incompatibilities("BACKWARD", order(WHOLE), [order(NUMBER)])[0].startswith("sum.c: ")


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ('{"properties": {"a": {"type": "int"}}}', "#/properties/a/type must be null or boolean"),
        ('{"required": true}', "a list of names"),
        ('{"properties": {"a": 1}}', "must be an object"),
        ('{"$ref": "#/definitions/none"}', "neither in this schema nor among its references"),
        ('{"minimum": NaN}', "not a finite number"),
        ('{"title": "\\ud800"}', "surrogate"),
        ("[]", "must be an object"),
        ("", "not valid JSON"),
    ],
)
def test_invalid_schemas(text: str, why: str) -> None:
    with pytest.raises(InvalidSchemaError, match=why):
        parse("JSON", text, {})


@pytest.mark.ci
def test_generated_values_confirm_each_verdict_of_compatible() -> None:
    tally = json_changes.check(range(120))
    assert tally.wrong == []
    assert min(tally.counts.values()) > 50
