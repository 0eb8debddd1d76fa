"""A parsed schema of any format."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping
from hashlib import sha256
from typing import ClassVar, NamedTuple, Self

from pegel_addons.registry.server.formats.limits import Budget


class Roles(NamedTuple):
    """What messages call the two schemas of a check, such as "the new schema" and "version 3"."""

    reader: str
    writer: str
    reader_is_new: bool


class Fingerprint(NamedTuple):
    """Digests of a schema's ``identity``, of the text to store, and of its ``positions``."""

    identity: bytes
    text: bytes
    positions: bytes


class ParsedSchema(ABC):
    """A schema with those that it refers to. It never changes, so threads can share it.

    Attributes:
        flaw: why it would be refused as a new schema, although it can be used; "" if it has none.
        relies_on_positions: whether its sender is known to write records with its ``positions``.
        shifted: types to which Confluent's registry gives other ``positions`` for the same text.
    """

    schema_type: ClassVar[str]
    flaw = ""
    relies_on_positions = False
    shifted: tuple[str, ...] = ()

    def __init__(self, text: str, references: Mapping[str, ParsedSchema]) -> None:
        # What to store and return; parsing this text gives it again. GUIDs are computed from it,
        # and registries of earlier releases compare it, so its spelling must not change.
        self.text = text
        self.references = dict(references)

    @property
    @abstractmethod
    def normalized_text(self) -> str:
        """Like ``text``, with everything sorted whose order means nothing: ``normalize=true``."""

    @abstractmethod
    def identity(self, *, normalize: bool) -> str:
        """A text that is equal for all ways to write this schema, and for no other schema."""

    @abstractmethod
    def sketch(self, text: str) -> object:
        """A part of the identity of ``text``, a schema with the same references; None if unknown.

        It is found without parsing, which would take seconds for a subject with a long history.
        """

    @property
    def positions(self) -> str:
        """The positions by which records name their type, if the format has such."""
        return ""

    def fingerprint(self, *, normalize: bool) -> Fingerprint:
        stored = self.normalized_text if normalize else self.text
        texts = self.identity(normalize=normalize), stored, self.positions
        return Fingerprint(*(sha256(text.encode()).digest() for text in texts))

    def formatted(self, name: str | None) -> str:
        """The text for a request with ``format=name``; ``text`` if the format has no such form.

        Protobuf has "serialized": a FileDescriptorProto in base64. Avro has "resolved": with the
        types of its references written out.
        """
        return self.text

    @abstractmethod
    def problems_reading(self, writer: Self, roles: Roles, budget: Budget) -> Iterator[str]:
        """Why this schema cannot read all that ``writer`` allows. Raises CheckTooLongError."""

    def lenient_problems(self, writer: Self, roles: Roles, budget: Budget) -> Iterator[str]:
        """Like ``problems_reading``, under ``compatibilityPolicy=LENIENT``."""
        return self.problems_reading(writer, roles, budget)


def all_references(references: Mapping[str, ParsedSchema]) -> list[tuple[str, ParsedSchema]]:
    """Direct and indirect references by name, each once and after those that it refers to."""
    found: dict[tuple[str, str], ParsedSchema] = {}

    def visit(level: Mapping[str, ParsedSchema]) -> None:
        for name, schema in level.items():
            if (name, schema.text) not in found:
                visit(schema.references)
                found[name, schema.text] = schema

    visit(references)
    return [(name, schema) for (name, _), schema in found.items()]
