"""Decides whether the backups show what a partition had at a time between two of them. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

from pegel.protocol.record_batch.batch import BatchHeader
from pegel.text.plurals import joined, some
from pegel_addons.backups.storage.choice import Choice, ChosenTopic
from pegel_addons.backups.storage.format import BackupError, time_text
from pegel_tools.copying.settings import tombstones_kept_ms

DELETED = "deleted before the next backup"
UNAVAILABLE = "unavailable during the next backup"
TRUNCATED = "truncated before the next backup"
EXPIRED = "retention had deleted records before a backup copied them"
COMPACTED = "compaction had removed values or tombstones before a backup copied them"


class OutOfReachError(BackupError):
    """The backups lack what some topics had at the chosen time."""

    def __init__(self, until_ms: int, reasons: Mapping[str, str], choice: Choice) -> None:
        """``reasons`` says for each such topic why."""
        causes = "; ".join(
            f"{some([name for name in reasons if reasons[name] == why])}: {why}"
            for why in dict.fromkeys(reasons.values())
        )
        times = sorted({one.taken_ms for one in (choice.moment, choice.after) if one is not None})
        others = len(reasons) < len(choice.topics)
        super().__init__(
            f"the backups do not reach {time_text(until_ms)} in every topic ({causes}), so nothing "
            f"was written. The nearest times that they reach: "
            f"{joined([f'--until {time_text(ms)}' for ms in times])}"
            + ("; other topics can be restored with --topic" if others else "")
        )


def is_compacted(chosen: ChosenTopic) -> bool:
    copies = filter(None, (chosen.topic, chosen.later))
    return any(tombstones_kept_ms({**t.inherited, **t.settings}) is not None for t in copies)


def why_expired(chosen: ChosenTopic, number: int, offsets: Iterator[int], cut: int) -> str:
    """Say whether retention or a trim has deleted records that the time needs; "" if not.

    ``offsets`` are those of the batches after the earlier backup. If the first batch is from
    before the time, only older records are missing. In a compacted topic, even those may be
    tombstones for keys of the earlier backup.
    """
    assert chosen.later is not None
    one, known = chosen.partitions[number], chosen.topic.partitions
    known_end = 0 if chosen.is_new or number >= len(known) else one.sure_until
    if chosen.later.partitions[number].start <= known_end:
        return ""
    may_revive = is_compacted(chosen) and one.start < one.sure_until
    return EXPIRED if may_revive or next(offsets, cut) >= cut else ""


def has_gap(headers: Iterable[BatchHeader], start: int, cut: int, whole_from: float) -> bool:
    """Whether compaction may have removed a record between ``start`` and the offset ``cut``.

    Nothing tells which key such a record had, and whether it was replaced before or after the time.
    From the offset ``whole_from`` on, the only gaps are aborted transactions.
    """
    position = start
    for header in headers:
        if position >= min(cut, whole_from):
            return False
        if header.next_offset > position:
            if header.base_offset > position or header.record_count <= header.last_offset_delta:
                return True
            position = header.next_offset
    return position < min(cut, whole_from)
