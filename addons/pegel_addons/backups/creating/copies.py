"""Decides what has to be read: what is new, or a whole topic from its beginning."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from pegel_addons.backups.storage.format import DataFile, Extent, Moment
from pegel_tools.copying.proof import Mark
from pegel_tools.copying.settings import tombstones_kept_ms

# A compacted topic is continued within half of its delete.retention.ms: reading may take the rest.
_SHARE = 2


@dataclass(slots=True)
class Copy:
    """What a backup has of a topic. ``began``: as in ``Piece.copy``.

    ``complete_ms``: it had everything that was in the topic then. ``ends`` and ``marks`` are by
    partition; marks are missing if the last backup was interrupted, or made by 0.2.0 or earlier.
    ``behind``: an earlier ``complete_ms`` for partitions that were unavailable.
    ``delete_retention_ms``: the topic's value at the last backup, if it was compacted.
    ``may_revive``: the last backup may have missed tombstones.
    """

    topic_id: str
    began: int
    complete_ms: int
    delete_retention_ms: int | None = None
    ends: dict[int, int] = field(default_factory=dict)
    marks: dict[int, Mark] = field(default_factory=dict)
    behind: dict[int, int] = field(default_factory=dict)
    may_revive: bool = False

    @property
    def all_complete_ms(self) -> int:
        return min([self.complete_ms, *self.behind.values()])

    def without(self, partitions: Collection[int]) -> Copy:
        return replace(
            self,
            ends={n: end for n, end in self.ends.items() if n not in partitions},
            marks={n: mark for n, mark in self.marks.items() if n not in partitions},
            behind={n: ms for n, ms in self.behind.items() if n not in partitions},
        )


class Present(NamedTuple):
    """A topic as it is now. ``delete_retention_ms`` is ``None`` if it is not compacted."""

    topic_id: str
    partitions: Mapping[int, Extent]
    delete_retention_ms: int | None


def copies(last: Moment | None, newer: Iterable[DataFile]) -> dict[str, Copy]:
    """What there is already: the last moment, and what an interrupted backup has added."""
    found: dict[str, Copy] = {}
    for topic in last.topics if last is not None else ():
        assert last is not None
        ends = {number: extent.end for number, extent in enumerate(topic.partitions)}
        kept_ms = tombstones_kept_ms({**topic.inherited, **topic.settings})
        found[topic.name] = Copy(topic.topic_id, topic.copy, last.began_ms, kept_ms, ends)
        found[topic.name].may_revive = topic.name in last.may_revive
    for name, number, mark in last.marks if last is not None else ():
        found[name].marks[number] = mark
    for name, number, complete_ms in last.behind if last is not None else ():
        if complete_ms:
            found[name].behind[number] = complete_ms
    for file in newer:
        for piece in file.pieces:
            copy = found.get(piece.topic)
            if copy is None or piece.copy > copy.began:
                copy = found[piece.topic] = Copy(piece.topic_id, piece.copy, piece.copy)
            # Pruning moves old pieces into new files.
            if piece.copy == copy.began and piece.end > copy.ends.get(piece.partition, 0):
                copy.ends[piece.partition] = piece.end
                copy.marks.pop(piece.partition, None)
                if file.complete_ms:
                    copy.behind[piece.partition] = file.complete_ms
    return found


def why_again(copy: Copy, now: Present, now_ms: int) -> str:
    """Why a topic has to be read from its beginning; "" if only its marks remain to be checked."""
    if copy.topic_id != now.topic_id:
        return "it was deleted and created again"
    for number, end in copy.ends.items():
        extent = now.partitions.get(number)
        if extent is None or extent.end < end:
            return "it has lost records"
    if copy.may_revive:
        return "the last backup may have missed tombstones"
    # A record that deletes a key may itself be gone by now: the copy would keep the key for ever.
    # The setting may have changed at any time since the last backup, so the lower value counts.
    values = (now.delete_retention_ms, copy.delete_retention_ms)
    retention = min((value for value in values if value is not None), default=None)
    if retention is not None and (now_ms - copy.all_complete_ms) * _SHARE > retention:
        return "it is compacted, and the last backup is too old"
    return ""
