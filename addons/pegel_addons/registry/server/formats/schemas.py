"""Parses schemas, and decides whether a new one may follow earlier ones.

Both can take seconds for the largest schemas, and parsing Protobuf's text waits for protoc. So
call them from a thread.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import islice

from pegel.schemas.schema_text import without_mark
from pegel_addons.registry.server.formats.limits import (
    CHECK_STEPS_MAX,
    COMPARISON_STEPS_MAX,
    SCHEMA_BYTES_MAX,
    TOTAL_BYTES_MAX,
    Budget,
    CheckTooLongError,
    InvalidSchemaError,
    SchemaTooLargeError,
)
from pegel_addons.registry.server.formats.parsed import ParsedSchema, Roles, all_references

SCHEMA_TYPES = ("AVRO", "JSON", "PROTOBUF")
LEVELS = (
    "NONE",
    "BACKWARD",
    "BACKWARD_TRANSITIVE",
    "FORWARD",
    "FORWARD_TRANSITIVE",
    "FULL",
    "FULL_TRANSITIVE",
)
_MESSAGES_MAX = 20
TOO_COMPLEX = (
    f"the schemas are too complex to compare: a check may take {COMPARISON_STEPS_MAX:,} steps for "
    f"each version and {CHECK_STEPS_MAX:,} in all, and follow about 100 types inside each other. "
    "Simplify the schema, or set a level that compares less: one that is not transitive, or NONE"
)


def parse(schema_type: str, text: str, references: Mapping[str, ParsedSchema]) -> ParsedSchema:
    """Check a schema. ``references`` are those that it refers to directly, by its names for them.

    Protobuf may be source text, or a FileDescriptorProto in base64. A schema that can be used is
    accepted, even if it has a ``flaw``.

    Raises:
        InvalidSchemaError: also its subclass SchemaTooLargeError.
        ImportError: the extra ``schemas`` is not installed.
    """
    if schema_type not in SCHEMA_TYPES:
        raise InvalidSchemaError(
            f"there is no schema type {schema_type!r:.40}: use {', '.join(SCHEMA_TYPES)}"
        )
    for name, other in references.items():
        if other.schema_type != schema_type:
            raise InvalidSchemaError(
                f"the reference {name!r:.200} is of type {other.schema_type}, not {schema_type}"
            )
    try:
        _check_size(text, references)
        schema = _parse(schema_type, without_mark(text), references)
        _check_size(schema.text, references)  # or what is stored could not be parsed again
    except RecursionError:
        raise SchemaTooLargeError("the schema and its references are nested too deeply") from None
    except UnicodeEncodeError:
        raise InvalidSchemaError("the schema contains half of a surrogate pair") from None
    return schema


def _parse(schema_type: str, text: str, references: Mapping[str, ParsedSchema]) -> ParsedSchema:
    if schema_type == "AVRO":
        from pegel_addons.registry.server.formats.avro_schema import AvroSchema

        return AvroSchema(text, references)
    if schema_type == "JSON":
        from pegel_addons.registry.server.formats.json_schema import JsonSchema

        return JsonSchema(text, references)
    from pegel_addons.registry.server.formats.protobuf_schema import ProtobufSchema

    return ProtobufSchema(text, references)


def _check_size(text: str, references: Mapping[str, ParsedSchema]) -> None:
    size = len(text.encode())
    if size > SCHEMA_BYTES_MAX:
        raise SchemaTooLargeError(
            f"the schema has {size:,} bytes, and the limit is {SCHEMA_BYTES_MAX:,}: "
            "move parts of it into references"
        )
    size += sum(len(other.text.encode()) for _, other in all_references(references))
    if size > TOTAL_BYTES_MAX:
        raise SchemaTooLargeError(
            f"the schema and its references have {size:,} bytes, and the limit is "
            f"{TOTAL_BYTES_MAX:,}"
        )


def incompatibilities(
    level: str, new: ParsedSchema, earlier: Sequence[ParsedSchema], versions: Sequence[int] = ()
) -> list[str]:
    """Why ``new`` may not follow ``earlier`` at one of the ``LEVELS``; empty if it may.

    ``earlier`` has the oldest first. Only the last is looked at, unless the level is transitive.
    ``versions`` are their numbers, for the messages. Each message names a field and says what
    would be allowed.
    """
    names = [f"version {number}" for number in versions] or ["the earlier schema"] * len(earlier)
    named = list(zip(names, earlier, strict=True))
    if not level.endswith("_TRANSITIVE"):
        named = named[-1:]
    return first_incompatibilities(level, new, reversed(named), lenient=False)


def first_incompatibilities(
    level: str, new: ParsedSchema, earlier: Iterable[tuple[str, ParsedSchema]], *, lenient: bool
) -> list[str]:
    """The problems with the first of the ``earlier`` schemas that has any; each has a name.

    They are taken one at a time, so a long history need not be in memory at once.
    """
    if level not in LEVELS:
        raise ValueError(f"there is no compatibility level {level!r}")
    budget = Budget()
    try:
        for name, old in earlier:
            problems = _problems(level, new, old, name, budget, lenient)
            if found := list(islice(problems, _MESSAGES_MAX)):
                return list(dict.fromkeys(found))
    except (CheckTooLongError, RecursionError):
        return [TOO_COMPLEX]
    return []


def _problems(
    level: str, new: ParsedSchema, old: ParsedSchema, old_name: str, budget: Budget, lenient: bool
) -> Iterator[str]:
    if level == "NONE":
        return
    if new.schema_type != old.schema_type:
        yield (
            f"the new schema is of type {new.schema_type}, and {old_name} of type "
            f"{old.schema_type}. Use another subject, or set the level NONE"
        )
        return
    for direction, reader, writer, roles in (
        ("BACKWARD", new, old, Roles("the new schema", old_name, True)),
        ("FORWARD", old, new, Roles(old_name, "the new schema", False)),
    ):
        if level.startswith((direction, "FULL")):
            budget.begin_comparison()
            compare = reader.lenient_problems if lenient else reader.problems_reading
            yield from compare(writer, roles, budget)
