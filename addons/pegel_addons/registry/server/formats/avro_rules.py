"""Whether one Avro schema can read what another wrote, and if not, what to change. Pure.

The verdict is that of ``avro.compatibility``, a port of Java's ``SchemaCompatibility``. Its
messages name neither fields nor remedies, so ``_Explainer`` follows its verdicts to their causes.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from avro.compatibility import (
    CompatibleResult,
    ReaderWriterCompatibilityChecker,
    SchemaCompatibilityResult,
    SchemaCompatibilityType,
    lookup_writer_field,
    schema_name_equals,
)
from avro.name import Names
from avro.schema import (
    ArraySchema,
    EnumSchema,
    FixedSchema,
    MapSchema,
    NamedSchema,
    RecordSchema,
    Schema,
    UnionSchema,
    make_avsc_object,
)

from pegel_addons.registry.server.formats.limits import Budget
from pegel_addons.registry.server.formats.parsed import Roles

# Put before every full name. Otherwise, the library cannot refer to a type without a namespace
# from inside a namespace.
_ROOT = "_."
# The other types that can read each type.
_PROMOTIONS = {
    "int": ("long", "float", "double"),
    "long": ("float", "double"),
    "float": ("double",),
    "string": ("bytes",),
    "bytes": ("string",),
}
_INCOMPATIBLE = SchemaCompatibilityResult(SchemaCompatibilityType.incompatible)


def outline(root: Any, types: Mapping[str, Any], budget: Budget) -> Schema:
    """A schema for the library, with only what decides compatibility. See ``AvroSchema``.

    It corrects where the library differs from Java's: aliases are full names, an error is a
    record, and logical types, about which it would warn, are left out.
    """
    done: set[str] = set()

    def visit(part: Any) -> Any:
        budget.spend()
        if isinstance(part, list):
            return [visit(branch) for branch in part]
        if isinstance(part, dict):
            inner = {"array": "items", "map": "values"}.get(part["type"])
            return {"type": part["type"], inner: visit(part[inner])} if inner else part["type"]
        if part not in types:
            return part
        if part in done:
            return _ROOT + part
        done.add(part)
        named = types[part]
        # Java ignores an alias without a namespace if the type has one.
        aliases = [each for each in named.get("aliases", ()) if "." in each or "." not in part]
        found = {"name": _ROOT + part, "aliases": [_ROOT + each for each in aliases]}
        if named["type"] == "fixed":
            return found | {"type": "fixed", "size": named["size"]}
        if named["type"] == "enum":
            budget.spend(len(named["symbols"]) // 10)
            default = {"default": named["default"]} if named.get("default") else {}
            return found | {"type": "enum", "symbols": named["symbols"]} | default
        budget.spend(len(named["fields"]) ** 2 // 1000)
        fields = [
            {key: field[key] for key in ("name", "aliases", "default") if key in field}
            | {"type": visit(field["type"])}
            for field in named["fields"]
        ]
        return found | {"type": "record", "fields": fields}

    try:
        return make_avsc_object(visit(root), Names(validate_names=False), False, False)
    except Exception as error:
        # The schema is valid, but the library wraps a RecursionError in errors of its own.
        cause: BaseException = error
        while cause.__context__ is not None and not isinstance(cause, RecursionError):
            cause = cause.__context__
        raise cause from None


def problems(reader: Schema, writer: Schema, roles: Roles, budget: Budget) -> Iterator[str]:
    """Why ``reader`` cannot read all data of ``writer``. Raises CheckTooLongError."""
    path = reader.name if isinstance(reader, NamedSchema) else ""
    return _Explainer(_Checker(budget), roles).explain(reader, writer, path)


class _Checker(ReaderWriterCompatibilityChecker):
    """The library's checker, with a limit on its work."""

    def __init__(self, budget: Budget) -> None:
        super().__init__()  # type: ignore[no-untyped-call]
        self._budget = budget

    def can_read(self, reader: Schema, writer: Schema) -> bool:
        return self.get_compatibility(reader, writer) is CompatibleResult

    def get_compatibility(
        self,
        reader: Schema,
        writer: Schema,
        reference_token: str = "",
        location: list[str] | None = None,
    ) -> SchemaCompatibilityResult:
        self._budget.spend()
        if (
            isinstance(reader, NamedSchema)
            and isinstance(writer, NamedSchema)
            and not schema_name_equals(reader, writer)
        ):
            return _INCOMPATIBLE  # the library would compare all fields of each pair in a union
        found = super().get_compatibility(reader, writer)
        # Without the list of reasons: it doubles with each type that uses another one twice.
        if found.compatibility is SchemaCompatibilityType.incompatible:
            return _INCOMPATIBLE
        return CompatibleResult

    def calculate_compatibility(
        self, reader: Schema, writer: Schema, location: list[str]
    ) -> SchemaCompatibilityResult:
        self._budget.spend(2)
        if isinstance(reader, RecordSchema) and isinstance(writer, RecordSchema):
            # The library builds a dictionary of the writer's fields for each of the reader's.
            self._budget.spend(len(reader.fields) * len(writer.fields) // 100)
        return super().calculate_compatibility(reader, writer, location)


class _Explainer:
    """Describes each pair of types that does not match, at the first path that leads to it."""

    def __init__(self, checker: _Checker, roles: Roles) -> None:
        self._checker, self._roles = checker, roles
        self._seen: set[tuple[int, int]] = set()

    def explain(self, reader: Schema, writer: Schema, path: str) -> Iterator[str]:
        if (id(reader), id(writer)) in self._seen or self._checker.can_read(reader, writer):
            return
        self._seen.add((id(reader), id(writer)))
        if isinstance(writer, UnionSchema):
            for branch in writer.schemas:
                yield from self.explain(reader, branch, path)
        elif isinstance(reader, UnionSchema):
            yield from self._union(reader, writer, path)
        elif reader.type != writer.type:
            yield self._other_type(reader, writer, path)
        elif isinstance(reader, ArraySchema) and isinstance(writer, ArraySchema):
            yield from self.explain(reader.items, writer.items, f"{path}[]")
        elif isinstance(reader, MapSchema) and isinstance(writer, MapSchema):
            yield from self.explain(reader.values, writer.values, f"{path}{{}}")
        else:
            assert isinstance(reader, NamedSchema)
            assert isinstance(writer, NamedSchema)
            yield from self._named(reader, writer, path)

    def _union(self, reader: UnionSchema, writer: Schema, path: str) -> Iterator[str]:
        for branch in reader.schemas:
            if branch.type != writer.type:
                continue
            if not isinstance(writer, NamedSchema):
                yield from self.explain(branch, writer, path)
                return
            if schema_name_equals(branch, writer):
                yield from self.explain(branch, writer, path or writer.name)
                return
        yield self._say(
            path,
            f"{self._roles.writer} can write {_name(writer)}, which the union in "
            f"{self._roles.reader} lacks",
            backward=f"Keep {_name(writer)} in the union",
            forward="Branches can be removed from a union, but not added",
        )

    def _other_type(self, reader: Schema, writer: Schema, path: str) -> str:
        readers = [_name(writer), *_PROMOTIONS.get(writer.type, ())]
        writers = [_name(reader), *(old for old, new in _PROMOTIONS.items() if reader.type in new)]
        return self._say(
            path,
            f"{self._roles.writer} can write {_name(writer)}, which {self._roles.reader} cannot "
            f"read as {_name(reader)}",
            backward=f"Use {' or '.join(readers)}, alone or in a union",
            forward=f"Use only {' or '.join(writers)}",
        )

    def _named(self, reader: NamedSchema, writer: NamedSchema, path: str) -> Iterator[str]:
        reading, writing, _ = self._roles
        if not schema_name_equals(reader, writer):
            may_alias = "." in _name(writer) or "." not in _name(reader)
            alias = f', or add "aliases": ["{_name(writer)}"]' if may_alias else ""
            yield self._say(
                path,
                f"the {reader.type} is named {_name(writer)} in {writing} and {_name(reader)} in "
                f"{reading}",
                backward=f"Keep the name{alias}",
                forward="Keep the name",
            )
        elif isinstance(reader, FixedSchema) and isinstance(writer, FixedSchema):
            problem = f"the size is {writer.size} in {writing} and {reader.size} in {reading}"
            yield self._say(path, problem, backward="Keep the size", forward="Keep the size")
        elif isinstance(reader, EnumSchema) and isinstance(writer, EnumSchema):
            missing = ", ".join(sorted(set(writer.symbols) - set(reader.symbols)))
            yield self._say(
                path,
                f"{writing} can write {missing:.200}, which the enum in {reading} lacks",
                backward='Keep the symbols, or give the enum a "default"',
                forward='Symbols can be added only after a version that gives the enum a "default"',
            )
        else:
            assert isinstance(reader, RecordSchema)
            assert isinstance(writer, RecordSchema)
            yield from self._fields(reader, writer, path)

    def _fields(self, reader: RecordSchema, writer: RecordSchema, path: str) -> Iterator[str]:
        for field in reader.fields:
            inside = f"{path}.{field.name}"
            if written := lookup_writer_field(writer, field):
                yield from self.explain(field.type, written.type, inside)
            elif not field.has_default:
                yield self._say(
                    inside,
                    f"{self._roles.writer} does not write this field, and {self._roles.reader} "
                    "has no default for it",
                    backward='Give it a "default", or if it was renamed, list the old name in '
                    '"aliases"',
                    forward="Keep the field: only one that had a default can be removed",
                )

    def _say(self, path: str, problem: str, *, backward: str, forward: str) -> str:
        remedy = backward if self._roles.reader_is_new else forward
        return f"{path or 'top level'}: {problem}. {remedy}"


def _name(schema: Schema) -> str:
    name: str = schema.fullname if isinstance(schema, NamedSchema) else schema.type
    return name.removeprefix(_ROOT)
