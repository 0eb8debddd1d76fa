"""How far a partition is copied, and what a change of its source means. Pure.

Trouble is of two kinds. After an *incident*, records are gone for good: the mirror records that
and goes on, since stopping would lose more. With a *problem*, going on would do harm: the partition
waits until the cause is removed.
"""

from __future__ import annotations

import json
from dataclasses import dataclass, replace
from enum import StrEnum
from typing import NamedTuple

from pegel.batches import Cursor, Fetched
from pegel_addons.mirror.progress.offset_map import Pair
from pegel_tools.copying.proof import Mark

# Records that are deleted before the first copy begins are no loss.
WHEREVER_IT_BEGINS = -1
# For so long, an incident is reported as a failure.
INCIDENT_MS = 86_400_000
_COPIED_AGAIN = "the copy was deleted, and is being recreated"


class Cause(StrEnum):
    """The kind of a problem or an incident, where a decision depends on it. Values are stored."""

    OTHER = "other"
    # The two problems that only deleting the copy solves.
    COPY_CUT_BACK = "copy cut back"
    FOREIGN_RECORDS = "foreign records"
    # The only incident in which no record is lost.
    COPY_DELETED = "copy deleted"

    @classmethod
    def _missing_(cls, value: object) -> Cause:
        return cls.OTHER  # a later release has written it


class Problem(NamedTuple):
    """Why a partition is stopped."""

    text: str
    cause: Cause = Cause.OTHER


@dataclass(frozen=True, slots=True, kw_only=True)
class Position:
    """One partition of a copy. Times are in ms since 1970.

    Attributes:
        source_id, copy_id: the ids of the topics that the offsets belong to.
        generation: when the source's offsets last started again; the offset map is sorted by them
            within one generation.
        offset, epoch: where to read on in the source.
        end: just after the last record that was copied; markers may follow on both sides.
        newest_ms: the timestamp of that record.
        source_mark, copy_mark: the last batch that was read, and the marker that committed the
            last one written. Positions of 0.2.0 and those from the opposite route lack them.
        records: how many were copied; ``None`` if 0.2.0 has copied some, or positions were lost.
        is_orphan: the source topic is known to be deleted.
    """

    source_id: str
    copy_id: str
    generation: int
    offset: int = WHEREVER_IT_BEGINS
    epoch: int = -1
    end: Pair = Pair(0, 0)  # noqa: RUF009 (immutable)
    newest_ms: int = 0
    source_mark: Mark | None = None
    copy_mark: Mark | None = None
    records: int | None = None
    is_orphan: bool = False
    problem: str = ""
    problem_cause: Cause = Cause.OTHER
    incident: str = ""
    incident_cause: Cause = Cause.OTHER
    incident_ms: int = 0

    @property
    def cursor(self) -> Cursor:
        return Cursor(max(0, self.offset), self.epoch)

    @property
    def after_commit(self) -> int:
        """The copy's offset after the last record, and after its commit marker if that is known."""
        return self.end.copy + (self.copy_mark is not None)

    def has_recent_incident(self, now_ms: int) -> bool:
        return bool(self.incident) and now_ms - self.incident_ms < INCIDENT_MS

    def stopped_by(self, problem: Problem) -> Position:
        return replace(self, problem=problem.text, problem_cause=problem.cause)

    def without_problem(self) -> Position:
        return replace(self, problem="", problem_cause=Cause.OTHER)

    def is_remedied(self, copy_id: str | None) -> bool:
        """Whether its problem advises deleting a copy that is gone; ``copy_id`` is today's.

        That advice must not be shown any longer, or the next copy would be deleted too.
        """
        is_gone = copy_id is None or self.copy_id not in {"", copy_id}
        return is_gone and self.problem_cause in {Cause.COPY_CUT_BACK, Cause.FOREIGN_RECORDS}

    def is_continued_by(self, opposite: Position | None) -> bool:
        """Whether the opposite route has since copied from this copy back to its original."""
        return (
            opposite is not None
            and (opposite.source_id, opposite.copy_id) == (self.copy_id, self.source_id)
            and opposite.end.source > self.end.copy
        )

    def encode(self) -> bytes:
        return json.dumps({name: getattr(self, name) for name in self.__slots__}).encode()

    @classmethod
    def decode(cls, value: bytes) -> Position:
        """Ignores fields that later releases add."""
        fields = {name: v for name, v in json.loads(value).items() if name in cls.__slots__}
        marks = {key: Mark(*fields[key]) for key in ("source_mark", "copy_mark") if fields.get(key)}
        causes = {
            f"{key}_cause": Cause(
                fields.get(f"{key}_cause") or _cause_in_old_format(fields.get(key, ""))
            )
            for key in ("problem", "incident")
        }
        return cls(**{**fields, **marks, **causes, "end": Pair(*fields["end"])})


def _cause_in_old_format(text: str) -> Cause:
    """For positions of earlier releases, which store only the text. Their wording is fixed."""
    if text == "the copy was deleted, and is made again":
        return Cause.COPY_DELETED
    if text.startswith("the copy has lost"):
        return Cause.COPY_CUT_BACK
    if "this route did not write" in text or "has lost its latest entries" in text:
        return Cause.FOREIGN_RECORDS
    return Cause.OTHER


def resume(stored: Position | None, new: Position, opposite: Position | None) -> Position:
    """Where a session continues.

    Args:
        new: the position if nothing was copied yet, with the topics' present ids and the time.
        opposite: of the route that copies in the other direction under the same name.
    """
    now_ms = new.generation
    if stored is None:
        position = new
    elif not stored.copy_id:  # the destination had refused the topic
        is_same_source = stored.source_id == new.source_id
        position = replace(new, offset=stored.offset if is_same_source else 0)
    elif stored.copy_id != new.copy_id:
        position = replace(new, offset=WHEREVER_IT_BEGINS)
        position = _incident(position, _COPIED_AGAIN, now_ms, Cause.COPY_DELETED)
    elif stored.source_id != new.source_id:
        position = _incident(
            replace(_rewound(stored, 0, now_ms), source_id=new.source_id),
            "the source topic was deleted and created again; the copy has its new records after "
            f"the old ones, from offset {stored.end.copy} on",
            now_ms,
        )
    else:
        position = replace(stored, is_orphan=False)
    if opposite is not None and position.is_continued_by(opposite):
        # Up to there, the source has only what came from the destination: it must not return.
        end = Pair(source=opposite.end.copy, copy=opposite.end.source)
        position = replace(position, source_mark=None, copy_mark=None, records=0)
        newest_ms = 0 if opposite.incident else opposite.newest_ms
        return replace(position, offset=end.source, epoch=-1, end=end, newest_ms=newest_ms)
    return position


def orphaned(position: Position, now_ms: int) -> Position:
    """The source topic does not exist any more."""
    if position.is_orphan:
        return position
    text = f"the source topic was deleted; records from offset {position.cursor.offset} on, if it "
    position = replace(position.without_problem(), is_orphan=True)
    return _incident(position, text + "had any, were not copied", now_ms)


def cut_back(
    position: Position, common: Mark | None, start: int, now_ms: int, *, is_exact: bool = True
) -> Position:
    """The source has lost records that were copied.

    Args:
        common: its last batch that is known to be in the copy.
        start: where the source begins.
        is_exact: no later batch can be in the copy.
    """
    offset = start if common is None else min(common.end, position.end.source)
    text = (
        "the source was truncated; the copy keeps its records, and continues at its offset "
        f"{position.end.copy} with the source's offset {offset}"
    )
    if common is None or not is_exact:
        text += ", which may repeat records"
    position = replace(_rewound(position, offset, now_ms), source_mark=common)
    return _incident(position, text, now_ms)


def found_again(position: Position, found: Position, start: int, now_ms: int) -> Position:
    """``found`` replaces a ``position`` whose successors were lost; the source begins at ``start``.

    The lost entries may have reported a loss, which cannot be checked where the source is deleted.
    """
    found = replace(found.without_problem(), epoch=-1, records=None)
    is_owed = position.offset != WHEREVER_IT_BEGINS or position.incident_cause is Cause.COPY_DELETED
    first, end = position.cursor.offset, min(start, found.offset)
    if is_owed and first < end:
        text = f"positions were lost, so it is unknown whether {deleted_text(first, end)}"
        return _incident(found, text, now_ms)
    return found


def repeating(position: Position, copy_end: int, now_ms: int) -> Position:
    """Continue at an old ``position``, although later records were copied up to ``copy_end``."""
    text = (
        "positions were lost, and the copy has deleted the records that could confirm its "
        f"position, so it may repeat records from its offset {copy_end} on"
    )
    # The offset map gets the same offsets of the source again.
    generation = max(now_ms, position.generation + 1)
    end = Pair(position.end.source, copy_end)
    return _incident(replace(position, generation=generation, end=end, records=None), text, now_ms)


def deleted_text(start: int, end: int) -> str:
    return f"offsets {start} to {end - 1} were deleted in the source before they were copied"


def advance(
    position: Position, fetched: Fetched, now_ms: int, tombstones_kept_ms: int | None
) -> Position:
    """The position after reading ``fetched``; its ``end`` moves when the records are written."""
    at, to = fetched.at.offset, fetched.next.offset
    assert not fetched.is_truncated
    if fetched.is_deleted and position.offset != WHEREVER_IT_BEGINS:
        position = _incident(position, deleted_text(at, to), now_ms)
    elif fetched.is_deleted and position.incident_cause is Cause.COPY_DELETED:
        text = f"{_COPIED_AGAIN} without the offsets before {to}, which the source has deleted"
        position = _incident(position, text, now_ms)
    elif fetched.is_compacted and _may_miss_tombstones(position, now_ms, tombstones_kept_ms):
        position = _incident(
            position,
            "the mirror was behind for longer than delete.retention.ms, so the copy may keep keys "
            "that were deleted in the source",
            now_ms,
        )
    newest_ms = fetched.batches[-1].header.newest_ms if fetched.batches else position.newest_ms
    if fetched.last is not None:
        position = replace(position, source_mark=Mark.of(fetched.last))
    return replace(
        position.without_problem(), offset=to, epoch=fetched.next.epoch, newest_ms=newest_ms
    )


def _may_miss_tombstones(position: Position, now_ms: int, kept_ms: int | None) -> bool:
    # A tombstone matters only if it was written after the copy began, and after its last record.
    # One report is enough for a whole backlog.
    since_ms = max(position.generation, position.newest_ms)
    return (
        kept_ms is not None
        and now_ms - since_ms > kept_ms
        and not position.has_recent_incident(now_ms)
    )


def _rewound(position: Position, offset: int, now_ms: int) -> Position:
    return replace(
        position,
        generation=max(now_ms, position.generation + 1),
        offset=offset,
        epoch=-1,
        end=Pair(offset, position.end.copy),
        source_mark=None,
        is_orphan=False,
    )


def _incident(position: Position, text: str, now_ms: int, cause: Cause = Cause.OTHER) -> Position:
    return replace(position, incident=text, incident_cause=cause, incident_ms=now_ms)
