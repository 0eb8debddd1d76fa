"""Turns a JSON Schema of any draft into a graph of what it demands. Pure.

The graph has the keywords of draft 2020-12, without those that only describe. ``$ref`` becomes a
part of ``allOf``, and ``const`` an ``enum``. References are looked up among the given documents
only: nothing is ever fetched.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from fractions import Fraction
from typing import Any
from urllib.parse import urljoin

from referencing import Registry, Specification
from referencing.exceptions import Unresolvable
from referencing.jsonschema import DRAFT4, DRAFT6, DRAFT7, DRAFT201909, DRAFT202012

from pegel_addons.registry.server.formats.json_text import dump, excerpt
from pegel_addons.registry.server.formats.limits import InvalidSchemaError

TYPES = ("null", "boolean", "integer", "number", "string", "array", "object")
# By what ``$schema`` contains. Without it, Confluent's serializers assume draft 7.
_DRAFTS: dict[str, tuple[int, Specification[Any]]] = {
    "draft-04": (4, DRAFT4),
    "draft-06": (6, DRAFT6),
    "draft-07": (7, DRAFT7),
    "2019-09": (2019, DRAFT201909),
    "2020-12": (2020, DRAFT202012),
}
_DEFAULT_DRAFT = _DRAFTS["draft-07"]
# The first draft with each keyword, if draft 4 lacks it.
_SINCE = {
    **dict.fromkeys(("const", "contains", "propertyNames"), 6),
    **dict.fromkeys(("if", "then", "else"), 7),
    **dict.fromkeys(("dependentRequired", "dependentSchemas", "minContains", "maxContains"), 2019),
    **dict.fromkeys(("unevaluatedItems", "unevaluatedProperties", "$recursiveRef"), 2019),
    **dict.fromkeys(("prefixItems", "$dynamicRef"), 2020),
}
_REFERENCES = ("$ref", "$recursiveRef", "$dynamicRef")
_SCHEMA = {"items", "contains", "additionalProperties", "propertyNames", "not", "if", "then"}
_SCHEMA |= {"else", "unevaluatedItems", "unevaluatedProperties"}
_SCHEMA_LISTS = {"allOf", "anyOf", "oneOf", "prefixItems"}
_SCHEMA_MAPS = {"properties", "patternProperties", "dependentSchemas"}
_NUMBERS = {"minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"}
_NUMBERS |= {end + of for end in ("min", "max") for of in ("Length", "Items", "Properties")}
_NUMBERS |= {"minContains", "maxContains"}
# What the library raises for documents that are not schemas.
_MALFORMED = (AttributeError, TypeError, ValueError, LookupError)


class Node:
    """A schema. Values of ``keywords`` contain nodes, possibly in a circle."""

    __slots__ = ("has_default", "keywords")

    def __init__(self, keywords: dict[str, Any]) -> None:
        self.keywords = keywords
        self.has_default = False


ANYTHING = Node({})
NOTHING = Node({"type": frozenset()})


def graph(document: Any, references: Iterable[tuple[str, Any]]) -> Node:
    """``references`` are other documents by name. Raises InvalidSchemaError."""
    builder = _Builder()
    try:
        root = _draft(document, _DEFAULT_DRAFT)[1].create_resource(document)
        base = root.id() or ""
        registry: Registry[Any] = Registry()
        for name, other in references:
            resource = _draft(other, _DEFAULT_DRAFT)[1].create_resource(other)
            registry = registry.with_resources([(name, resource), (urljoin(base, name), resource)])
        resolver = registry.with_resource(base, root).crawl().resolver(base)
    except _MALFORMED:
        raise InvalidSchemaError(
            'this is not a JSON Schema: each schema in it must be an object, and "$id" a URI'
        ) from None
    return builder.build(document, resolver)


def value_key(value: Any) -> str:
    """The same text for values that JSON Schema considers equal, such as 1 and 1.0."""

    def plain(part: Any) -> Any:
        if isinstance(part, list):
            return [plain(each) for each in part]
        if isinstance(part, dict):
            return {name: plain(each) for name, each in part.items()}
        return int(part) if isinstance(part, float) and part.is_integer() else part

    return dump(plain(value), sort_keys=True)


def _draft(schema: Any, outer: tuple[int, Specification[Any]]) -> tuple[int, Specification[Any]]:
    named = str(schema.get("$schema", "")) if isinstance(schema, dict) else ""
    return next((draft for name, draft in _DRAFTS.items() if name in named), outer)


class _Builder:
    """Works through a list instead of recursing, as chains of references can be long."""

    def __init__(self) -> None:
        self._nodes: dict[int, Node] = {}
        self._waiting: list[tuple[Node, dict[str, Any], Any, str]] = []

    def build(self, document: Any, resolver: Any) -> Node:
        root = self._node(document, resolver, "#")
        while self._waiting:
            self._fill(*self._waiting.pop())
        return root

    def _node(self, schema: Any, resolver: Any, where: str) -> Node:
        if isinstance(schema, bool):
            return ANYTHING if schema else NOTHING
        _expect(isinstance(schema, dict), where, "a schema: an object, true or false", schema)
        if id(schema) not in self._nodes:
            self._nodes[id(schema)] = Node({})
            self._waiting.append((self._nodes[id(schema)], schema, resolver, where[-300:]))
        return self._nodes[id(schema)]

    def _fill(self, node: Node, schema: dict[str, Any], resolver: Any, where: str) -> None:
        document = _look_up(resolver, "#", where).contents
        draft, specification = _draft(schema, _draft(document, _DEFAULT_DRAFT))

        def inner(part: Any, place: str) -> Node:
            inside = resolver
            if isinstance(part, dict):
                try:
                    inside = resolver.in_subresource(specification.create_resource(part))
                except _MALFORMED:
                    raise InvalidSchemaError(f"{place}: its id must be a URI") from None
            return self._node(part, inside, place)

        node.has_default = "default" in schema
        modern = _modern(schema, draft)
        for keyword, value in modern.items():
            if (found := _converted(keyword, value, f"{where}/{keyword}", inner)) is not None:
                node.keywords[keyword] = found
        if "const" in modern:
            constant = Node({"enum": {value_key(modern["const"]): modern["const"]}})
            node.keywords.setdefault("allOf", []).append(constant)
        for keyword in _REFERENCES:
            if keyword in modern:
                target = _look_up(resolver, modern[keyword], where)
                referred = self._node(target.contents, target.resolver, modern[keyword])
                node.keywords.setdefault("allOf", []).append(referred)


def _look_up(resolver: Any, reference: Any, where: str) -> Any:
    try:
        return resolver.lookup(reference)
    except (Unresolvable, *_MALFORMED):
        raise InvalidSchemaError(
            f"{where}: {excerpt(reference)} is neither in this schema nor among its references. "
            "The registry fetches nothing: register that schema under a subject, and add a "
            "reference with this name"
        ) from None


def _modern(schema: dict[str, Any], draft: int) -> dict[str, Any]:
    """The keywords that count in this draft, as draft 2020-12 spells them."""
    if draft <= 7 and "$ref" in schema:
        return {"$ref": schema["$ref"]}
    found = {key: value for key, value in schema.items() if _SINCE.get(key, 4) <= draft}
    if draft < 2020 and isinstance(found.get("items"), list):
        found["prefixItems"], found["items"] = found["items"], found.get("additionalItems", True)
    for bound, exclusive in (("minimum", "exclusiveMinimum"), ("maximum", "exclusiveMaximum")):
        if isinstance(found.get(exclusive), bool) and found.pop(exclusive) and bound in found:
            found[exclusive] = found.pop(bound)
    if draft <= 7 and isinstance(dependencies := found.get("dependencies"), dict):
        for name, each in dependencies.items():
            keyword = "dependentRequired" if isinstance(each, list) else "dependentSchemas"
            found.setdefault(keyword, {})[name] = each
    return found


def _converted(keyword: str, value: Any, where: str, inner: Callable[[Any, str], Node]) -> Any:
    """The value of a keyword in the graph; None if it demands nothing."""
    if keyword in _SCHEMA:
        return inner(value, where)
    if keyword in _SCHEMA_LISTS:
        _expect(isinstance(value, list), where, "a list of schemas", value)
        return [inner(each, f"{where}/{at}") for at, each in enumerate(value)]
    if keyword in _SCHEMA_MAPS:
        _expect(isinstance(value, dict), where, "an object", value)
        return {name: inner(each, f"{where}/{name}") for name, each in value.items()}
    if keyword in _NUMBERS:
        _expect(type(value) in {int, float}, where, "a number", value)
        _expect(keyword != "multipleOf" or value > 0, where, "a number above 0", value)
        return Fraction(str(value))  # so that 0.3 is a multiple of 0.1
    match keyword:
        case "type":
            names = value if isinstance(value, list) else [value]
            _expect(all(name in TYPES for name in names), where, " or ".join(TYPES), value)
            return frozenset([*names, "integer"] if "number" in names else names)
        case "enum":
            _expect(isinstance(value, list), where, "a list", value)
            return {value_key(each): each for each in value}
        case "required":
            return _names(value, where)
        case "dependentRequired":
            _expect(isinstance(value, dict), where, "an object", value)
            return {name: _names(each, where) for name, each in value.items()}
        case "pattern":
            _expect(isinstance(value, str), where, "a string", value)
            return value
        case "uniqueItems":
            _expect(isinstance(value, bool), where, "true or false", value)
            return value or None
    return None


def _names(value: Any, where: str) -> frozenset[str]:
    is_valid = isinstance(value, list) and all(isinstance(each, str) for each in value)
    _expect(is_valid, where, "a list of names", value)
    return frozenset(value)


def _expect(condition: bool, where: str, expected: str, value: Any) -> None:
    if not condition:
        raise InvalidSchemaError(f"{where} must be {expected}, not {excerpt(value)}")
