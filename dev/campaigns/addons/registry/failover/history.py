"""What clients of the registry were told, and whether its final contents agree with that."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from dataclasses import dataclass, field
from typing import NamedTuple


class Entry(NamedTuple):
    subject: str
    version: int
    id: int
    schema: str


@dataclass
class History:
    """Threads add to it at the same time. No subject is used again after a deletion.

    Attributes:
        acknowledged: every successful response to a registration.
        deleting: subjects whose deletion was requested, so that they may be in any state.
        deleted: subjects whose hard deletion was acknowledged.
        unanswered: requests without a result.
        unexpected: responses that no failure explains.
    """

    acknowledged: list[Entry] = field(default_factory=list)
    deleting: set[str] = field(default_factory=set)
    deleted: set[str] = field(default_factory=set)
    unanswered: list[str] = field(default_factory=list)
    unexpected: list[str] = field(default_factory=list)

    def violations(self, stored: Collection[Entry]) -> Iterator[str]:
        """``stored``: all versions that one copy has, including soft-deleted ones."""
        yield from self.unexpected
        schemas: dict[int, str] = {}
        for entry in (*self.acknowledged, *stored):
            if schemas.setdefault(entry.id, entry.schema) != entry.schema:
                yield f"id {entry.id} means {schemas[entry.id]} and {entry.schema}"
        for entry in sorted(set(self.acknowledged) - set(stored)):
            if entry.subject not in self.deleting:
                yield f"lost: {entry}"
        places: dict[tuple[str, str], int] = {}
        for entry in stored:
            if entry.subject in self.deleted:
                yield f"back after its deletion: {entry}"
            if places.setdefault((entry.subject, entry.schema), entry.version) != entry.version:
                yield f"stored twice: {entry}"
