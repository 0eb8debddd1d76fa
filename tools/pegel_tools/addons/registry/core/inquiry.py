"""The slow part of a request: parsing a schema, and comparing it with a subject's versions.

An ``Inquiry`` is a copy of all that the answer depends on. So it can be examined on a thread while
the state changes, and the ``Finding`` is valid as long as the state gives an equal inquiry.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Protocol

from pegel_tools.addons.registry.core.errors import Code, RegistryError
from pegel_tools.addons.registry.core.model import Schema, Version
from pegel_tools.addons.registry.core.state import State
from pegel_tools.addons.registry.formats.limits import InvalidSchemaError, SchemaTooLargeError
from pegel_tools.addons.registry.formats.parsed import ParsedSchema
from pegel_tools.addons.registry.formats.schemas import incompatibilities

# Versions that one schema may refer to, also indirectly.
REFERENCES_MAX = 100

# Versions by subject and number.
Referenced = Mapping[tuple[str, int], Version]


class Parser(Protocol):
    def parse(self, schema: Schema, referenced: Referenced) -> ParsedSchema:
        """Raises InvalidSchemaError."""


@dataclass(frozen=True, slots=True)
class Inquiry:
    """Is ``schema`` one of ``candidates``? If not, may it follow ``earlier`` at this ``level``?"""

    schema: Schema
    normalize: bool
    candidates: tuple[Version, ...]
    earlier: tuple[Version, ...]
    level: str
    referenced: Referenced


@dataclass(frozen=True, slots=True)
class Finding:
    """``schema`` has the text to store. ``same``: the candidates that are the same schema."""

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
    level: str = "NONE",
) -> Inquiry:
    """Raises RegistryError if the schema refers to too many others."""
    candidates, earlier = tuple(candidates), tuple(earlier)
    if not level.endswith("_TRANSITIVE"):
        earlier = () if level == "NONE" else earlier[-1:]
    referenced = referenced_by(state, [schema])
    if max(len(referenced), len(schema.references)) > REFERENCES_MAX:
        raise RegistryError(
            Code.TOO_LARGE,
            f"A schema may refer to at most {REFERENCES_MAX} others, including indirectly.",
        )
    referenced |= referenced_by(state, [version.schema for version in candidates + earlier])
    return Inquiry(schema, normalize, candidates, earlier, level, referenced)


def referenced_by(state: State, schemas: Iterable[Schema]) -> dict[tuple[str, int], Version]:
    """The versions that these schemas refer to, also indirectly, as far as they exist."""
    found: dict[tuple[str, int], Version] = {}
    waiting = list(schemas)
    while waiting:
        for _, subject, number in waiting.pop().references:
            version = state.find(subject, number)
            if version is not None and (subject, number) not in found:
                found[subject, number] = version
                waiting.append(version.schema)
    return found


def examine(inquiry: Inquiry, parser: Parser) -> Finding:
    """May take seconds. Raises RegistryError if the schema is invalid."""
    try:
        parsed = parser.parse(inquiry.schema, inquiry.referenced)
    except InvalidSchemaError as error:
        code = Code.TOO_LARGE if isinstance(error, SchemaTooLargeError) else Code.INVALID_SCHEMA
        raise RegistryError(code, f"Invalid schema: {error}") from None
    schema = inquiry.schema._replace(text=_text(parsed, inquiry))
    same = tuple(each for each in inquiry.candidates if _is_same(each, schema, inquiry, parser))
    is_known = any(not version.deleted for version in same)
    return Finding(inquiry, schema, same, () if is_known else _problems(parsed, inquiry, parser))


def _text(parsed: ParsedSchema, inquiry: Inquiry) -> str:
    return parsed.normalized_text if inquiry.normalize else parsed.text


def _is_same(version: Version, schema: Schema, inquiry: Inquiry, parser: Parser) -> bool:
    stored = version.schema
    if stored.type != schema.type or sorted(stored.references) != sorted(schema.references):
        return False
    if stored.text == schema.text:
        return True
    if version.foreign is not None or inquiry.normalize:
        with suppress(InvalidSchemaError):  # another registry may have accepted more
            return _text(parser.parse(stored, inquiry.referenced), inquiry) == schema.text
    return False


def _problems(parsed: ParsedSchema, inquiry: Inquiry, parser: Parser) -> tuple[str, ...]:
    earlier = []
    for version in inquiry.earlier:
        try:
            earlier.append(parser.parse(version.schema, inquiry.referenced))
        except InvalidSchemaError as error:
            problem = f"version {version.number} cannot be compared, because it is invalid: {error}"
            return (f"{problem}. Delete it, or set the level NONE",)
    numbers = [version.number for version in inquiry.earlier]
    return tuple(incompatibilities(inquiry.level, parsed, earlier, numbers))
