"""The slow part of a request: parsing a schema, and comparing it with a subject's versions.

An ``Inquiry`` is a copy of all that the answer depends on. So it can be examined on a thread while
the state changes, and the ``Finding`` is valid as long as the state gives an equal inquiry.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import NamedTuple, Protocol

from pegel_addons.registry.server.core.errors import Code, RegistryError
from pegel_addons.registry.server.core.model import AVRO, Schema, Version
from pegel_addons.registry.server.core.state import State
from pegel_addons.registry.server.formats.limits import InvalidSchemaError, SchemaTooLargeError
from pegel_addons.registry.server.formats.parsed import Fingerprint, ParsedSchema
from pegel_addons.registry.server.formats.schemas import first_incompatibilities

# Versions that one schema may refer to, also indirectly.
REFERENCES_MAX = 100

# Versions by subject and number.
Referenced = Mapping[tuple[str, int], Version]


class Parser(Protocol):
    def parse(self, schema: Schema, referenced: Referenced) -> ParsedSchema:
        """Raises InvalidSchemaError."""

    def fingerprint(
        self, version: Version, referenced: Referenced, *, normalize: bool
    ) -> Fingerprint | None:
        """None if the version cannot be parsed."""


class Rules(NamedTuple):
    """What a new version has to meet. By default nothing, as for look-ups and imports.

    ``validates``: it may have no ``flaw``. ``lenient``: the compatibility policy is LENIENT.
    """

    level: str = "NONE"
    validates: bool = False
    lenient: bool = False


NO_RULES = Rules()


@dataclass(frozen=True, slots=True)
class Inquiry:
    """Is ``schema`` one of ``candidates``? May it follow ``earlier`` under these ``rules``?

    The second question is skipped for a live candidate, unless ``always_compares``.
    """

    schema: Schema
    normalize: bool
    candidates: tuple[Version, ...]
    earlier: tuple[Version, ...]
    rules: Rules
    referenced: Referenced
    always_compares: bool = False


@dataclass(frozen=True, slots=True)
class Finding:
    """``schema`` has the text to store. ``same``: candidates that are this schema, best last."""

    inquiry: Inquiry
    schema: Schema
    same: tuple[Version, ...]
    problems: tuple[str, ...]


def inquire(
    state: State,
    schema: Schema,
    *,
    normalize: bool,
    candidates: Iterable[Version] = (),
    earlier: Iterable[Version] = (),
    rules: Rules = NO_RULES,
) -> Inquiry:
    """Raises RegistryError if the schema is new, and refers to too many others."""
    candidates, earlier = tuple(candidates), tuple(earlier)
    if not rules.level.endswith("_TRANSITIVE"):
        earlier = () if rules.level == "NONE" else earlier[-1:]
    referenced = state.referenced_by([schema])
    is_stored = any(version.schema == schema for version in candidates)
    if max(len(referenced), len(schema.references)) > REFERENCES_MAX and not is_stored:
        raise RegistryError(
            Code.TOO_LARGE,
            f"A schema may refer to at most {REFERENCES_MAX} others, including indirectly.",
        )
    referenced |= state.referenced_by(version.schema for version in candidates + earlier)
    return Inquiry(schema, normalize, candidates, earlier, rules, referenced)


def examine(inquiry: Inquiry, parser: Parser) -> Finding:
    """May take seconds. Raises RegistryError if the schema is invalid, and not stored either."""
    try:
        parsed = parser.parse(inquiry.schema, inquiry.referenced)
    except InvalidSchemaError as error:
        # Another registry may have accepted it. Then its producers must be able to go on.
        same = _with_text(inquiry.schema, inquiry.candidates)
        if _has_live(same) and not inquiry.always_compares:
            return Finding(inquiry, inquiry.schema, same, ())
        code = Code.TOO_LARGE if isinstance(error, SchemaTooLargeError) else Code.INVALID_SCHEMA
        raise RegistryError(code, f"Invalid schema: {error}") from None
    text = parsed.normalized_text if inquiry.normalize else parsed.text
    schema = inquiry.schema._replace(text=text)
    same = _same(parsed, schema, inquiry, parser)
    if parsed.flaw and inquiry.rules.validates and not same:
        raise RegistryError(
            Code.INVALID_SCHEMA,
            f"Invalid schema: {parsed.flaw}, or set validateNewSchemas to false in the subject's "
            "configuration",
        )
    is_settled = _has_live(same) and not inquiry.always_compares
    return Finding(inquiry, schema, same, () if is_settled else _problems(parsed, inquiry, parser))


def _has_live(versions: Iterable[Version]) -> bool:
    return any(not version.deleted for version in versions)


def _with_text(schema: Schema, candidates: Iterable[Version]) -> tuple[Version, ...]:
    return tuple(
        version
        for version in candidates
        if (version.schema.type, version.schema.text) == (schema.type, schema.text)
        if _have_same_references(schema, version.schema)
    )


def _have_same_references(one: Schema, other: Schema) -> bool:
    return sorted(one.references) == sorted(other.references)


def _possible(
    parsed: ParsedSchema, schema: Schema, candidates: Iterable[Version]
) -> Iterator[Version]:
    """The candidates that have to be parsed to tell whether they are this schema."""
    sketch = parsed.sketch(parsed.text)
    for version in candidates:
        stored = version.schema
        if stored.type != schema.type:
            continue
        if _have_same_references(schema, stored):
            if sketch is None or parsed.sketch(stored.text) in (sketch, None):
                yield version
        # Generated classes carry their schema with the types of its references written out. The
        # reverse is a new version: its author has moved a type into a reference on purpose.
        elif schema.type == AVRO and not schema.references:
            yield version


def _same(
    parsed: ParsedSchema, schema: Schema, inquiry: Inquiry, parser: Parser
) -> tuple[Version, ...]:
    """The one place that decides whether a schema is stored already.

    A subject can have several versions that are the same schema, if the registry that stored them
    told them apart. Each of them is still found by its own spelling.
    """
    for spelling in () if inquiry.normalize else (inquiry.schema, schema):
        if _has_live(exact := _with_text(spelling, inquiry.candidates)):
            return exact
    wanted = parsed.fingerprint(normalize=inquiry.normalize)
    equivalent, equal = [], []
    for version in _possible(parsed, schema, inquiry.candidates):
        found = parser.fingerprint(version, inquiry.referenced, normalize=inquiry.normalize)
        if found == wanted:
            equal.append(version)
        elif found is not None and found.identity == wanted.identity:
            # Normalizing lets maps change places with nested messages, so a record would name
            # another message. Confluent's registry allows that, and its producers must go on.
            has_moved = parsed.relies_on_positions and found.positions != wanted.positions
            if not has_moved or version.foreign is not None:
                equivalent.append(version)
    return (*equivalent, *equal)


class _UnparsableVersionError(Exception):
    """The message is for the client."""


def _problems(parsed: ParsedSchema, inquiry: Inquiry, parser: Parser) -> tuple[str, ...]:
    def earlier() -> Iterator[tuple[str, ParsedSchema]]:
        for version in reversed(inquiry.earlier):
            try:
                yield f"version {version.number}", parser.parse(version.schema, inquiry.referenced)
            except InvalidSchemaError as error:
                raise _UnparsableVersionError(
                    f"version {version.number} cannot be compared, because it is invalid: {error}. "
                    "Delete it, or set the level NONE"
                ) from None

    level, _, lenient = inquiry.rules
    try:
        return tuple(first_incompatibilities(level, parsed, earlier(), lenient=lenient))
    except _UnparsableVersionError as error:
        return (str(error),)
