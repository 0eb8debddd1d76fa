"""If a JSON Schema is called compatible, it has to accept every value that the other allows.

The package jsonschema judges the values. They come from a small world of names, numbers and
strings, so that schemas and values often meet at their bounds.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from copy import deepcopy
from random import Random
from typing import Any

from jsonschema.validators import validator_for

from dev.campaigns.addons.registry.schema_changes.tally import Tally
from pegel_addons.registry.server.formats.schemas import incompatibilities, parse

_VALUES_EACH = 60
_DRAFTS = (
    "http://json-schema.org/draft-07/schema#",
    "https://json-schema.org/draft/2020-12/schema",
)
_NAMES = ("a", "b", "ab", "c")
_PATTERNS = ("^a", "b$", "^[ac]+$")
_SCALARS = {
    "null": (None,),
    "boolean": (True, False),
    "integer": (-1, 0, 1, 2, 3, 4, 6, 2.0),
    "number": (-0.5, 0.5, 1.5, 2.5, 1, 2, 4),
    "string": ("", "a", "b", "ab", "cab", "acca"),
}
_TYPES = (*_SCALARS, "array", "object")
_KEYWORDS = {
    "integer": ("minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"),
    "string": ("minLength", "maxLength", "pattern"),
    "array": ("items", "items", "tuple", "minItems", "maxItems", "uniqueItems", "contains"),
    "object": (
        *("properties", "required", "additionalProperties") * 3,
        *("patternProperties", "minProperties", "maxProperties", "propertyNames"),
        *("dependentRequired", "dependentSchemas", "unevaluatedProperties"),
    ),
}
_KEYWORDS["number"] = _KEYWORDS["integer"]
_ANYWHERE = ("enum", "const", "anyOf", "oneOf", "oneOf", "allOf", "not", "if", "type")


class _Generator:
    def __init__(self, seed: int) -> None:
        self._random = Random(seed)
        self._draft = self._random.choice(_DRAFTS)

    def pair(self) -> tuple[Any, Any]:
        old = self._schema(3, "object") | {"$schema": self._draft}
        old["definitions"] = {"shared": self._schema(2)}
        new = deepcopy(old)
        for _ in range(self._random.choice((1, 1, 2))):
            self._change(self._random.choice(list(_schemas(new))))
        return old, new

    def _schema(self, depth: int, kind: str = "") -> dict[str, Any]:
        random = self._random
        if not kind:
            kind = random.choice(_TYPES if depth > 0 else list(_SCALARS))
        schema: dict[str, Any] = {"type": kind} if random.random() < 0.9 else {}
        if kind == "object":
            self._set(schema, "properties", depth)
        for _ in range(random.randint(0, 2)):
            self._set(schema, random.choice(_KEYWORDS.get(kind, ("title",))), depth)
        if depth > 0 and random.random() < 0.25:
            if random.random() < 0.6:
                schema = {}
            self._set(schema, random.choice(_ANYWHERE), depth)
        return schema

    def _inner(self, depth: int) -> Any:
        """A schema for a part of a value. Only these have references, so validation ends."""
        if self._random.random() < 0.12:
            return {"$ref": self._random.choice(("#", "#/definitions/shared"))}
        return self._schema(depth - 1)

    def _set(self, schema: dict[str, Any], keyword: str, depth: int) -> None:
        random, is_old = self._random, self._draft == _DRAFTS[0]
        some_names = random.sample(_NAMES, random.randint(1, 2))
        value: Any
        match keyword:
            case "type":
                value = random.sample(_TYPES, random.randint(1, 3))
            case "enum":
                value = [_value({}, {}, random, 0) for _ in range(3)]
            case "const":
                value = _value({}, {}, random, 0)
            case "anyOf" | "oneOf" | "allOf":
                value = [self._schema(depth - 1) for _ in range(random.randint(1, 3))]
            case "not":
                value = self._schema(depth - 1)
            case "if":
                value = self._schema(0)
                schema[random.choice(("then", "else"))] = self._schema(depth - 1)
            case "properties":
                value = schema.get(keyword, {}) | {name: self._inner(depth) for name in some_names}
            case "patternProperties":
                value = schema.get(keyword, {}) | {random.choice(_PATTERNS): self._inner(depth)}
            case "additionalProperties" | "unevaluatedProperties":
                value = random.choice((False, False, True, self._inner(depth)))
            case "items" | "contains":
                value = self._inner(depth)
            case "tuple":
                keyword, value = "items" if is_old else "prefixItems", [self._inner(depth)]
                schema["additionalItems" if is_old else "items"] = random.random() < 0.5
            case "dependentRequired" | "dependentSchemas":
                is_list = keyword == "dependentRequired" or depth < 2
                needed = some_names if is_list else self._schema(1, "object")
                value = {random.choice(_NAMES): needed}
                keyword = "dependentRequired" if is_list else keyword
                keyword = "dependencies" if is_old else keyword
            case "propertyNames":
                value = self._schema(0, "string")
            case "required":
                value = some_names
            case "pattern" | "title":
                value = random.choice(_PATTERNS)
            case "uniqueItems":
                value = True
            case "multipleOf":
                value = random.choice((0.5, 1, 2, 4))
            case _:
                is_bound = keyword.endswith("imum")
                value = random.choice((0, 0.5, 1, 2, 2.5, 3) if is_bound else (0, 1, 2, 3))
        schema[keyword] = value

    def _change(self, schema: dict[str, Any]) -> None:
        random = self._random
        present = [key for key in schema if key not in {"$schema", "definitions"}]
        keyword = random.choice(present or [""])
        content, way = schema.get(keyword), random.random()
        if way < 0.25 and keyword:
            del schema[keyword]
        elif way < 0.5 and keyword in {"properties", "patternProperties"} and content:
            del content[random.choice(list(content))]
        elif way < 0.6 and keyword in {"anyOf", "oneOf", "allOf"} and content:
            content.append(self._schema(1))
        elif way < 0.7 and keyword in {*_ANYWHERE, *(k for ks in _KEYWORDS.values() for k in ks)}:
            self._set(schema, keyword, 2)
        else:
            own = _KEYWORDS.get(str(schema.get("type")), ())
            self._set(schema, random.choice((*own, *own, *_ANYWHERE)), 2)


def _schemas(schema: Any) -> Iterator[dict[str, Any]]:
    """This schema and all inside it."""
    if isinstance(schema, list):
        for each in schema:
            yield from _schemas(each)
    elif isinstance(schema, dict):
        yield schema
        for keyword, content in schema.items():
            if keyword.startswith(("dependen", "definitions")) or keyword in {
                "properties",
                "patternProperties",
            }:
                yield from _schemas(list(content.values()))
            elif keyword not in {"enum", "const"}:
                yield from _schemas(content)


def _value(schema: Any, root: Any, random: Random, depth: int) -> Any:
    """A value that has a fair chance of matching."""
    if not isinstance(schema, dict):
        schema = {}
    if "$ref" in schema:
        schema = root if schema["$ref"] == "#" else root["definitions"]["shared"]
    for keyword in ("anyOf", "oneOf", "allOf"):
        if keyword in schema and random.random() < 0.8:
            schema = schema | random.choice(schema[keyword])
    if "const" in schema or "enum" in schema:
        return random.choice(schema.get("enum") or [schema.get("const")])
    kinds = schema.get("type", _TYPES)
    kind = kinds if isinstance(kinds, str) else random.choice(kinds)
    if kind in _SCALARS:
        return random.choice(_SCALARS[kind])
    if depth <= 0:
        return [] if kind == "array" else {}
    if kind == "array":
        items = schema.get("items")
        first = items if isinstance(items, list) else schema.get("prefixItems", [])
        chosen = [*first, items, items, items][: random.randint(0, 3)]
        return [_value(each, root, random, depth - 1) for each in chosen]
    declared = schema.get("properties", {})
    others = [schema.get("additionalProperties"), *schema.get("patternProperties", {}).values()]
    return {
        name: _value(declared.get(name) or random.choice(others), root, random, depth - 1)
        for name in (*_NAMES, "z")
        if name in schema.get("required", ())
        or random.random() < (0.5 if name in declared else 0.15)
    }


def changes(seeds: Iterable[int]) -> Iterator[tuple[int, str, str]]:
    """Seed, reader and writer: each change in both directions."""
    for seed in seeds:
        old, new = map(json.dumps, _Generator(seed).pair())
        yield seed, new, old
        yield seed, old, new


def _values(reader: Any, writer: Any, random: Random) -> list[Any]:
    """Values that the writer allows. Some are made for the reader, to come close to its bounds."""
    models = (random.choice((writer, writer, reader)) for _ in range(_VALUES_EACH))
    allows = validator_for(writer)(writer).is_valid
    return list(filter(allows, (_value(model, model, random, 4) for model in models)))


def check(seeds: Iterable[int]) -> Tally:
    """Also counts the refusals that a value confirms, which shows how sharp the values are."""
    tally = Tally()
    for seed, *texts in changes(seeds):
        reader, writer = map(json.loads, texts)
        values = _values(reader, writer, Random(seed))
        accepts = validator_for(reader)(reader).is_valid
        rejected = [value for value in values if not accepts(value)]
        new, old = (parse("JSON", text, {}) for text in texts)
        if incompatibilities("BACKWARD", new, [old]):
            tally.counts["refused"] += 1
            tally.counts["refusals confirmed by a value"] += bool(rejected)
            continue
        tally.counts["compatible"] += 1
        tally.counts["values read by compatible schemas"] += len(values)
        if rejected:
            tally.fail(seed, f"compatible, but it rejects {json.dumps(rejected[0])}", *texts)
    return tally
