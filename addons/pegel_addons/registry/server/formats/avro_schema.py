"""Parses Avro schemas: https://avro.apache.org/docs/1.12.0/specification/

Apache's library for Python accepts schemas that Java's refuses, and resolves some names
differently. Consumers in Java must be able to parse whatever is registered, so schemas are checked
here, and the library only gets their ``outline``.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping
from typing import Any, Self

from pegel.schemas.avro_defaults import MISFIT, Defaults, DefaultsTooLargeError
from pegel.schemas.schema_text import avro_json
from pegel_addons.registry.server.formats.avro_columns import without_common_fields
from pegel_addons.registry.server.formats.avro_identity import field_names, identity
from pegel_addons.registry.server.formats.json_text import check_nesting, dump, excerpt, load
from pegel_addons.registry.server.formats.limits import (
    RECORD_FIELDS_MAX,
    Budget,
    InvalidSchemaError,
    SchemaTooLargeError,
)
from pegel_addons.registry.server.formats.parsed import ParsedSchema, Roles, all_references

PRIMITIVES = ("null", "boolean", "int", "long", "float", "double", "bytes", "string")
# The attribute that has the content of each complex type.
CONTENT = {
    "record": "fields",
    "error": "fields",
    "enum": "symbols",
    "fixed": "size",
    "array": "items",
    "map": "values",
}
_NAME = re.compile(r"[^\W\d]\w*")  # Java allows letters of any script
_NAME_RULE = "Use letters, digits and _, and do not start with a digit"
_ORDERS = ("ascending", "descending", "ignore")
_AS_IF_ABSENT: tuple[tuple[str, object], ...] = (
    ("doc", None),
    ("aliases", None),
    ("aliases", []),
    ("order", "ascending"),
)


class AvroSchema(ParsedSchema):
    """``text`` has no white space, no redundant namespaces, and primitive types as strings."""

    schema_type = "AVRO"

    def __init__(self, text: str, references: Mapping[str, ParsedSchema]) -> None:
        """Raises InvalidSchemaError."""
        known: dict[str, Any] = {}
        for _, other in all_references(references):
            assert isinstance(other, AvroSchema)
            known |= other._own_types
        parser = _Parser(known)
        self._root = parser.parse_schema(load(avro_json(text)))
        self._own_types: dict[str, Any] = parser.defined
        # Records, enums and fixed types by full name. Inside them, and in ``_root``, every such
        # type is replaced by its full name.
        self._types = known | parser.defined
        try:
            self.flaw = next(self._flaws(), "")
        except DefaultsTooLargeError as error:
            self.flaw = str(error)
        stored = self._text(self._own_types, sort=False)
        check_nesting(stored)  # which grows where definitions move
        super().__init__(stored, references)

    @property
    def normalized_text(self) -> str:
        return self._text(self._own_types, sort=True)

    def identity(self, *, normalize: bool) -> str:
        return identity(self._root, self._types, normalize=normalize)

    def sketch(self, text: str) -> object:
        # A schema may repeat the definitions of its references.
        return None if self.references else field_names(text)

    def formatted(self, name: str | None) -> str:
        return self._text(self._types, sort=False) if name == "resolved" else self.text

    def problems_reading(self, writer: Self, roles: Roles, budget: Budget) -> Iterator[str]:
        from pegel_addons.registry.server.formats.avro_rules import outline, problems

        own_types, other_types = without_common_fields(self._types, writer._types, budget)
        reading = outline(self._root, own_types, budget)
        return problems(reading, outline(writer._root, other_types, budget), roles, budget)

    def _flaws(self) -> Iterator[str]:
        """What Confluent's registry accepted before version 8, and still serves."""
        defaults = Defaults(self._types)
        for name, defined in self._own_types.items():
            where, words = f"{defined['type']} {name:.200}", name.split(".")[:-1]
            if not all(map(_NAME.fullmatch, words)):
                yield f"{where}: {excerpt('.'.join(words))} is not a valid namespace. {_NAME_RULE}"
            for field in defined["fields"] if CONTENT[defined["type"]] == "fields" else ():
                if "default" in field and defaults.of_field(field) is MISFIT:
                    yield (
                        f"field {field['name']:.200} of {where}: the default "
                        f"{excerpt(field['default'])} is not of the type {excerpt(field['type'])}. "
                        "Change the default or the type"
                    )

    def _text(self, types: Mapping[str, Any], *, sort: bool) -> str:
        return dump(self._written(self._root, "", dict(types), sort))

    def _written(self, part: Any, namespace: str, unwritten: dict[str, Any], sort: bool) -> Any:
        """A type as JSON. Each of the ``unwritten`` types is defined where it first appears."""
        if isinstance(part, list):
            return [self._written(branch, namespace, unwritten, sort) for branch in part]
        if isinstance(part, str):
            if part not in unwritten:
                return _relative(part, namespace)
            part = unwritten.pop(part)
        kind = part["type"]
        found = {"type": kind}
        if kind in {"record", "error", "enum", "fixed"}:
            own_namespace, _, found["name"] = part["name"].rpartition(".")
            if own_namespace != namespace:
                found["namespace"] = namespace = own_namespace
            found |= _picked(part, "doc", "symbols", "size")
        if kind in {"record", "error"}:
            found["fields"] = [
                _with_properties(
                    {"name": field["name"]}
                    | {"type": self._written(field["type"], namespace, unwritten, sort)}
                    | _picked(field, "doc", "default", "order"),
                    field,
                    sort,
                )
                for field in part["fields"]
            ]
        elif kind in {"array", "map"}:
            found[CONTENT[kind]] = self._written(part[CONTENT[kind]], namespace, unwritten, sort)
        found = _with_properties(found, part, sort)
        if "aliases" in found and kind not in {*PRIMITIVES, "array", "map"}:
            found["aliases"] = [_relative_alias(alias, namespace) for alias in found["aliases"]]
        return found


def _picked(source: dict[str, Any], *keys: str) -> dict[str, Any]:
    return {key: source[key] for key in keys if key in source}


def _with_properties(found: dict[str, Any], source: dict[str, Any], sort: bool) -> dict[str, Any]:
    """Add the other attributes of ``source`` after those that are ``found``."""
    others = {key: value for key, value in source.items() if key not in found}
    return found | (json.loads(dump(others, sort_keys=True)) if sort else others)


def _full(name: str, namespace: str) -> str:
    return name.removeprefix(".") if "." in name or not namespace else f"{namespace}.{name}"


def _relative(full_name: str, namespace: str) -> str:
    own_namespace, _, name = full_name.rpartition(".")
    return name if own_namespace == namespace and name not in PRIMITIVES else full_name


def _relative_alias(full_name: str, namespace: str) -> str:
    return (
        f".{full_name}" if namespace and "." not in full_name else _relative(full_name, namespace)
    )


class _Parser:
    """Checks types, and gives them full names. ``where`` says what is parsed, for messages."""

    def __init__(self, known: Mapping[str, Any]) -> None:
        self._known = known
        self.defined: dict[str, Any] = {}
        self._expected: dict[str, tuple[str, str]] = {}  # by full name: as written, and where

    def parse_schema(self, document: Any) -> Any:
        root = self.parse(document, "", "the schema")
        for full_name, (name, where) in self._expected.items():
            if full_name not in self.defined:
                raise InvalidSchemaError(
                    f"{where}: the type {excerpt(name)} is not defined. Define it, add a reference "
                    f"to it, or use one of {', '.join(PRIMITIVES)}"
                )
        return root

    def parse(self, part: Any, namespace: str, where: str) -> Any:
        if isinstance(part, str):
            return self._resolve(part, namespace, where)
        if isinstance(part, list):
            return self._union(part, namespace, where)
        if not isinstance(part, dict) or not isinstance(part.get("type"), str):
            raise InvalidSchemaError(
                f"{where}: {excerpt(part)} is not a type. Write a name, a list, or an object "
                'whose "type" is a name'
            )
        kind = part["type"]
        if kind in PRIMITIVES:
            return part if len(part) > 1 else kind
        if kind not in CONTENT:
            return self._resolve(kind, namespace, where)
        if CONTENT[kind] not in part:
            raise InvalidSchemaError(f'{where}: the {kind} has no "{CONTENT[kind]}"')
        if kind in {"array", "map"}:
            return part | {CONTENT[kind]: self.parse(part[CONTENT[kind]], namespace, where)}
        return self._define(part, namespace, where)

    def _resolve(self, name: str, namespace: str, where: str) -> str:
        if name in PRIMITIVES:
            return name
        for candidate in (_full(name, namespace), name):
            if candidate in self.defined or candidate in self._known:
                return candidate
        # Java allows a name before its definition. In ``text``, the definition moves there.
        self._expected.setdefault(_full(name, namespace), (name, where))
        return _full(name, namespace)

    def _union(self, part: list[Any], namespace: str, where: str) -> list[Any]:
        branches: dict[str, Any] = {}
        for each in part:
            if isinstance(each, list):
                raise InvalidSchemaError(f"{where}: a union cannot contain another union")
            branch = self.parse(each, namespace, where)
            name = branch if isinstance(branch, str) else branch["type"]
            if name in branches:
                raise InvalidSchemaError(f"{where}: the union contains {name} twice")
            branches[name] = branch
        return list(branches.values())

    def _define(self, part: dict[str, Any], namespace: str, where: str) -> str:
        kind, name = part["type"], part.get("name")
        if not isinstance(name, str):
            raise InvalidSchemaError(f'{where}: the {kind} has no "name"')
        if isinstance(part.get("namespace"), str):
            namespace = part["namespace"]
        name = _full(name, namespace)
        _check_name(name.rpartition(".")[2], where)
        if name in PRIMITIVES or name in self.defined:
            raise InvalidSchemaError(f"{where}: there is a type {name} already")
        namespace, where = name.rpartition(".")[0], f"{kind} {name:.200}"
        found = self.defined[name] = _without_defaults(part) | {"name": name}
        found.pop("namespace", None)
        if "aliases" in found:
            found["aliases"] = [_full(each, namespace) for each in _strings(part, "aliases", where)]
        if kind == "enum":
            _check_enum(found, where)
        elif kind == "fixed":
            if type(part["size"]) is not int or not 0 <= part["size"] < 2**31 - 8:
                raise InvalidSchemaError(f'{where}: "size" must be a number of bytes')
        else:
            found["fields"] = self._fields(part["fields"], namespace, where)
        return name

    def _fields(self, fields: Any, namespace: str, where: str) -> list[dict[str, Any]]:
        if not isinstance(fields, list):
            raise InvalidSchemaError(f'{where}: "fields" must be a list')
        if len(fields) > RECORD_FIELDS_MAX:
            raise SchemaTooLargeError(
                f"{where} has {len(fields):,} fields, and the limit is {RECORD_FIELDS_MAX:,}"
            )
        found: dict[str, dict[str, Any]] = {}
        for field in fields:
            if not isinstance(field, dict) or "name" not in field or "type" not in field:
                raise InvalidSchemaError(
                    f'{where}: the field {excerpt(field)} needs a "name" and a "type"'
                )
            name = field["name"]
            _check_name(name, where)
            if name in found:
                raise InvalidSchemaError(f"{where} has two fields named {name}")
            inside = f"field {name:.200} of {where}"
            if str(field.get("order", "ascending")).lower() not in _ORDERS:
                raise InvalidSchemaError(f'{inside}: "order" must be one of {", ".join(_ORDERS)}')
            if field.get("aliases") is not None:
                _strings(field, "aliases", inside)
            field_type = self.parse(field["type"], namespace, inside)
            found[name] = _without_defaults(field) | {"type": field_type}
        return list(found.values())


def _without_defaults(part: dict[str, Any]) -> dict[str, Any]:
    """Leave out attributes that say the same as their absence."""
    return {key: value for key, value in part.items() if (key, value) not in _AS_IF_ABSENT}


def _check_name(name: Any, where: str) -> None:
    if not isinstance(name, str) or not _NAME.fullmatch(name):
        raise InvalidSchemaError(f"{where}: {excerpt(name)} is not a valid name. {_NAME_RULE}")


def _check_enum(enum: dict[str, Any], where: str) -> None:
    symbols = _strings(enum, "symbols", where)
    for symbol in symbols:
        _check_name(symbol, where)
    if len(set(symbols)) < len(symbols):
        raise InvalidSchemaError(f"{where} has a symbol twice")
    if enum.get("default") not in (None, *symbols):
        raise InvalidSchemaError(f"{where}: the default must be one of the symbols")


def _strings(part: dict[str, Any], key: str, where: str) -> list[str]:
    found = part[key]
    if not isinstance(found, list) or not all(isinstance(each, str) for each in found):
        raise InvalidSchemaError(f'{where}: "{key}" must be a list of strings')
    return found
