"""What the registry stores, and the changes that the records of its topic stand for."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, NamedTuple
from uuid import UUID

from pegel_addons.registry.server.core.config import has_content

AVRO, PROTOBUF = "AVRO", "PROTOBUF"
READWRITE, READONLY, READONLY_OVERRIDE, IMPORT = MODES = (
    "READWRITE",
    "READONLY",
    "READONLY_OVERRIDE",
    "IMPORT",
)
# Records carry the id as an int32, and clients keep versions in one.
NUMBER_MAX = 2**31 - 1


class Reference(NamedTuple):
    """``name`` is what the referring schema calls that version: a type, a file or a URL."""

    name: str
    subject: str
    version: int


class Schema(NamedTuple):
    """What an id stands for."""

    type: str
    text: str
    references: tuple[Reference, ...] = ()

    @property
    def guid(self) -> str:
        """A name that depends on the content alone, so that every copy finds the same."""
        references = json.dumps(self.references) if self.references else ""
        content = f"{self.type}\n{references}\n{self.text}".encode(errors="surrogatepass")
        return str(UUID(bytes=hashlib.sha256(content).digest()[:16]))


class Version(NamedTuple):
    """One version of a subject.

    ``foreign`` is None if this registry has stored it. Otherwise its text may be spelled in
    another way, and these are the further fields of its record, such as ``metadata``.

    ``source_guid`` is Confluent's GUID for the text as it was imported, if that was another text.
    """

    subject: str
    number: int
    id: int
    schema: Schema
    guid: str
    deleted: bool = False
    foreign: Mapping[str, Any] | None = None
    source_guid: str = ""

    @property
    def contract(self) -> dict[str, Any]:
        """The ``metadata`` and ``ruleSet`` that another registry has stored, unless empty."""
        fields = self.foreign or {}
        return {key: fields[key] for key in ("metadata", "ruleSet") if has_content(fields.get(key))}


@dataclass(frozen=True, slots=True)
class VersionRemoved:
    """A hard deletion."""

    subject: str
    number: int


@dataclass(frozen=True, slots=True)
class IdRetired:
    """Keeps an id taken after compaction has removed the last version that had it.

    ``guid`` is followed by the GUIDs of what its schema referred to, with spaces between them.
    """

    id: int
    guid: str


@dataclass(frozen=True, slots=True)
class ConfigSet:
    """``subject`` is None for the whole registry; ``config`` is None to remove it."""

    subject: str | None
    config: Mapping[str, Any] | None


@dataclass(frozen=True, slots=True)
class ModeSet:
    """``subject`` is None for the whole registry; ``mode`` is None to remove it."""

    subject: str | None
    mode: str | None


@dataclass(frozen=True, slots=True)
class SubjectDeleted:
    """Confluent's soft deletion of all versions up to a number. We rewrite each version instead."""

    subject: str
    up_to: int


@dataclass(frozen=True, slots=True)
class SubjectCleared:
    """Confluent forgets the soft-deleted versions of a subject, or of all, before an import."""

    subject: str | None


# What this registry writes, and what it reads.
Change = Version | VersionRemoved | IdRetired | ConfigSet | ModeSet
Replayed = Change | SubjectDeleted | SubjectCleared
