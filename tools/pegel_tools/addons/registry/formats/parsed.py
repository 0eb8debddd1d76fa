"""A valid schema of any format."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping
from typing import ClassVar, NamedTuple, Self

from pegel_tools.addons.registry.formats.limits import Budget


class Roles(NamedTuple):
    """What messages call the two schemas of a check, such as "the new schema" and "version 3"."""

    reader: str
    writer: str
    reader_is_new: bool


class ParsedSchema(ABC):
    """A valid schema with those that it refers to. It never changes, so threads can share it."""

    schema_type: ClassVar[str]

    def __init__(self, text: str, references: Mapping[str, ParsedSchema]) -> None:
        # What to store and return. It is also the schema's key: ways to spell the same schema have
        # the same text, and parsing this text gives it again.
        self.text = text
        self.references = dict(references)

    @property
    @abstractmethod
    def normalized_text(self) -> str:
        """Like ``text``, with everything sorted whose order means nothing: ``normalize=true``."""

    def formatted(self, name: str | None) -> str:
        """The text for a request with ``format=name``; ``text`` if the format has no such form.

        Protobuf has "serialized": a FileDescriptorProto in base64.
        """
        return self.text

    @abstractmethod
    def problems_reading(self, writer: Self, roles: Roles, budget: Budget) -> Iterator[str]:
        """Why this schema cannot read all that ``writer`` allows. Raises CheckTooLongError."""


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
