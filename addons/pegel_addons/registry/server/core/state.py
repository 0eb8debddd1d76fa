"""The registry's contents. Only ``apply`` changes them, with one record of the topic at a time.

Compaction must not matter: the last record of each key gives the same contents as all records.
The exception is ``unrecorded``, which therefore goes into the topic with the next write.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from pegel_addons.registry.server.core.errors import Code, RegistryError
from pegel_addons.registry.server.core.guids import all_guids
from pegel_addons.registry.server.core.model import (
    READONLY_OVERRIDE,
    READWRITE,
    ConfigSet,
    IdRetired,
    ModeSet,
    Replayed,
    Schema,
    SubjectCleared,
    SubjectDeleted,
    Version,
    VersionRemoved,
)

# In place of a version number.
LATEST = -1


class State:
    """Schemas are kept as text: none is parsed until a request needs it.

    Attributes:
        highest_id: of all schemas that were ever stored, including the deleted ones.
        version_count: versions of all subjects, including the soft-deleted ones.
        text_size: characters in the schemas of these versions.
        configs, modes: by subject; those of the whole registry under None.
        retired: the GUIDs of ids whose last version was hard-deleted.
        unrecorded: the same for ids that another registry has deleted, without an ``IdRetired``.
    """

    def __init__(self) -> None:
        self.highest_id = 0
        self.version_count = 0
        self.text_size = 0
        self.configs: dict[str | None, Mapping[str, Any]] = {}
        self.modes: dict[str | None, str] = {}
        self.retired: dict[int, str] = {}
        self.unrecorded: dict[int, str] = {}
        self._subjects: dict[str, dict[int, Version]] = {}
        # Indexes of the same versions. None of their lists is empty.
        self._by_id: dict[int, list[Version]] = {}
        self._by_guid: dict[str, list[Version]] = {}
        self._by_schema: dict[Schema, list[Version]] = {}
        self._referrers: dict[tuple[str, int], list[Version]] = {}

    # -- replay

    def apply(self, change: Replayed) -> None:
        match change:
            case Version():
                self._put(change)
            case VersionRemoved(subject, number):
                self._remove(subject, number)
            case IdRetired(schema_id, guid):
                self.retired[schema_id] = guid
                self.unrecorded.pop(schema_id, None)
                self.highest_id = max(self.highest_id, schema_id)
            case ConfigSet(subject, config):
                if config is None:
                    self.configs.pop(subject, None)
                else:
                    self.configs[subject] = config
            case ModeSet(subject, mode):
                if mode is None:
                    self.modes.pop(subject, None)
                else:
                    self.modes[subject] = mode
            case SubjectDeleted(subject, up_to):
                for version in self.versions(subject):
                    if version.number <= up_to:
                        self._put(version._replace(deleted=True))
            case SubjectCleared(subject):
                for name in self.subjects(deleted=True) if subject is None else [subject]:
                    for version in self.versions(name, deleted=True):
                        if version.deleted:
                            self._remove(name, version.number)

    def _put(self, version: Version) -> None:
        self._remove(version.subject, version.number)
        self.unrecorded.pop(version.id, None)
        self._subjects.setdefault(version.subject, {})[version.number] = version
        for index, key in self._places(version):
            index.setdefault(key, []).append(version)
        self.version_count += 1
        self.text_size += len(version.schema.text)
        self.highest_id = max(self.highest_id, version.id)

    def _remove(self, subject: str, number: int) -> None:
        version = self.find(subject, number)
        if version is None:
            return
        if len(self.with_id(version.id)) == 1 and version.id not in self.retired:
            self.unrecorded[version.id] = self.meaning(version.schema)
        del self._subjects[subject][number]
        if not self._subjects[subject]:
            del self._subjects[subject]
        for index, key in self._places(version):
            index[key].remove(version)
            if not index[key]:
                del index[key]
        self.version_count -= 1
        self.text_size -= len(version.schema.text)

    def _places(self, version: Version) -> Iterator[tuple[dict[Any, list[Version]], object]]:
        yield self._by_id, version.id
        for guid in sorted(all_guids(version)):
            yield self._by_guid, guid
        yield self._by_schema, version.schema
        for reference in version.schema.references:
            yield self._referrers, (reference.subject, reference.version)

    # -- subjects and versions; ``deleted`` includes those that are soft-deleted

    @property
    def subject_count(self) -> int:
        return len(self._subjects)

    def subjects(self, *, deleted: bool = False) -> list[str]:
        return sorted(
            subject
            for subject, versions in self._subjects.items()
            if deleted or not all(version.deleted for version in versions.values())
        )

    def versions(self, subject: str, *, deleted: bool = False) -> list[Version]:
        """Oldest first."""
        known = self._subjects.get(subject, {})
        return [known[number] for number in sorted(known) if deleted or not known[number].deleted]

    def existing_versions(self, subject: str, *, deleted: bool = False) -> list[Version]:
        """Like ``versions``, but raises RegistryError if there are none."""
        versions = self.versions(subject, deleted=deleted)
        if not versions:
            raise RegistryError(Code.SUBJECT_NOT_FOUND, f"Subject '{subject}' not found.")
        return versions

    def find(self, subject: str, number: int) -> Version | None:
        """Also finds a version that is soft-deleted."""
        return self._subjects.get(subject, {}).get(number)

    def version(self, subject: str, number: int, *, deleted: bool = False) -> Version:
        """``number`` may be ``LATEST``. Raises RegistryError."""
        found = self.find(subject, number)
        if found is not None and (deleted or not found.deleted):
            return found
        versions = self.existing_versions(subject, deleted=deleted)
        if number != LATEST:
            raise RegistryError(Code.VERSION_NOT_FOUND, f"Version {number} not found.")
        return versions[-1]

    # -- schemas, including those of soft-deleted versions

    def with_id(self, schema_id: int) -> Sequence[Version]:
        return self._by_id.get(schema_id, ())

    def with_guid(self, guid: str) -> Sequence[Version]:
        return self._by_guid.get(guid, ())

    def with_schema(self, schema: Schema) -> Sequence[Version]:
        """The versions with exactly this text and these references."""
        return self._by_schema.get(schema, ())

    def referrers(self, version: Version) -> Sequence[Version]:
        return self._referrers.get((version.subject, version.number), ())

    def referenced_by(self, schemas: Iterable[Schema]) -> dict[tuple[str, int], Version]:
        """The versions that these schemas refer to, also indirectly, as far as they exist."""
        found: dict[tuple[str, int], Version] = {}
        waiting = list(schemas)
        while waiting:
            for _, subject, number in waiting.pop().references:
                version = self.find(subject, number)
                if version is not None and (subject, number) not in found:
                    found[subject, number] = version
                    waiting.append(version.schema)
        return found

    def meaning(self, schema: Schema) -> str:
        """The schema's GUID, and those of all that it refers to.

        Its own is not enough: after hard deletions, the same references can name other schemas.
        """
        referenced = self.referenced_by([schema])
        return " ".join([schema.guid, *(referenced[at].schema.guid for at in sorted(referenced))])

    # -- settings

    def config(self, subject: str | None) -> dict[str, Any]:
        """The subject's settings, and those of the whole registry where it has none."""
        return {**self.configs.get(None, {}), **self.configs.get(subject, {})}

    def mode(self, subject: str | None) -> str:
        """The mode that applies to a subject."""
        general = self.modes.get(None, READWRITE)
        return general if general == READONLY_OVERRIDE else self.modes.get(subject, general)
