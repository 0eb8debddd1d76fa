"""Finds in a store what is to be restored. Calls block."""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from itertools import chain
from typing import NamedTuple

from pegel.protocol.record_batch.batch import BatchHeader
from pegel.text.plurals import some
from pegel_addons.backups.restoring import reach
from pegel_addons.backups.restoring.between import Commit, commits_in, whole_commits
from pegel_addons.backups.restoring.reach import OutOfReachError
from pegel_addons.backups.storage.batches import Cut, cut_at
from pegel_addons.backups.storage.choice import (
    Choice,
    ChosenPartition,
    ChosenTopic,
    Coverage,
    Part,
    Pieces,
    choose,
)
from pegel_addons.backups.storage.contents import data_files, moments
from pegel_addons.backups.storage.format import BackupError, Moment, TopicBackup, time_text
from pegel_addons.backups.storage.inventory import Inventory
from pegel_addons.backups.storage.small_pieces import SmallPieces
from pegel_addons.backups.storage.stored import StoredPartition, batches_of
from pegel_addons.backups.storage.stores import Store

_Key = tuple[str, int]  # topic and partition


class StoredTopic(NamedTuple):
    """A topic as it was at the chosen time; ``partitions`` from 0 on."""

    topic: TopicBackup
    partitions: list[StoredPartition]


def find_topics(
    store: Store, until_ms: int | None, only: Collection[str]
) -> tuple[Moment, list[StoredTopic]]:
    """The moment with everything but the records, and the topics that existed at the chosen time.

    Raises:
        BackupError: the backup is damaged, or lacks what is wanted.
    """
    choice = choose(moments(store), until_ms)
    if until_ms is None and not only:
        _require_records(store, choice.moment)
    is_named = _is_time_of(choice.moment, until_ms)
    if until_ms is not None and choice.after is None and not is_named:
        raise BackupError(
            f"the backups do not reach {time_text(until_ms)}, so nothing was written. The last one "
            f"is --until {time_text(choice.moment.taken_ms)}: restore that, or back up again first"
        )
    if not is_named:
        _require_tombstones(store, choice, only)
    files, inventory = data_files(store), Inventory(store)
    sound = filter(inventory.is_sound, files)
    # The next backup could add less than a second, so what it lacks must not block this one.
    if is_named and not _has_all(Coverage(sound), _wanted(choice, only)):
        choice = choose([choice.moment], None)
    # Of two files with the same piece, the first is used. A damaged file may still have good ones.
    files.sort(key=lambda one: (not inventory.is_sound(one), not inventory.has_full_size(one)))
    try:
        stored = _partitions(store, Pieces(files), _wanted(choice, only), choice, until_ms)
    except OutOfReachError:
        if not is_named:
            raise
        choice = choose([choice.moment], None)
        stored = _partitions(store, Pieces(files), _wanted(choice, only), choice, None)
    found = []
    for chosen in _wanted(choice, only):
        partitions = [stored[chosen.topic.name, n] for n in range(len(chosen.partitions))]
        if not chosen.is_new or any(one.end > one.start for one in partitions):
            found.append(StoredTopic(chosen.topic, partitions))
    if missing := set(only) - {stored.topic.name for stored in found}:
        raise _not_there(store, min(missing))
    if until_ms is not None and until_ms < choice.moment.taken_ms and choice.topics and not found:
        raise BackupError(
            f"the backups have no record from before {time_text(until_ms)}, so nothing was "
            f"written. The first one is --until {time_text(choice.moment.taken_ms)}"
        )
    return choice.moment, found


def _wanted(choice: Choice, only: Collection[str]) -> list[ChosenTopic]:
    return [chosen for chosen in choice.topics if not only or chosen.topic.name in only]


def _is_time_of(moment: Moment, until_ms: int | None) -> bool:
    """Whether a time names this moment; `pegel backup list` rounds up to a whole second."""
    return until_ms is not None and 0 <= until_ms - moment.taken_ms <= -moment.taken_ms % 1000


def _has_all(coverage: Coverage, topics: list[ChosenTopic]) -> bool:
    return all(
        coverage.has((topic.name, topic.copy, number), start, end)
        for chosen in topics
        for number in range(len(chosen.partitions))
        for topic, start, end in chosen.ranges(number)
    )


def _partitions(
    store: Store, pieces: Pieces, topics: list[ChosenTopic], choice: Choice, until_ms: int | None
) -> dict[_Key, StoredPartition]:
    chosen, parts = {}, {}
    for topic in topics:
        for number, one in enumerate(topic.partitions):
            key = topic.topic.name, number
            chosen[key], parts[key] = one, pieces.of(topic, number, one.start)
    cuts = {key: Cut(one.end, one.end, {}) for key, one in chosen.items()}
    if until_ms is not None and choice.after is not None:
        cuts |= _cuts_at(store, chosen, parts, until_ms)
        judge, reasons = _Reach(store, pieces, choice.after, until_ms, parts, cuts), {}
        for topic in topics:
            for number in range(len(topic.partitions)):
                key = topic.topic.name, number
                if why := judge.why_not(topic, number):
                    reasons[topic.topic.name] = why
                elif start := judge.new_start(topic, number):
                    chosen[key], parts[key] = replace(chosen[key], start=start[0]), start[1]
        if reasons:
            raise OutOfReachError(until_ms, reasons, choice)
    cuts = _with_left_out(cuts, choice.moment)
    if until_ms is not None and any(cut.committed for cut in cuts.values()):
        whole = whole_commits(_commits(store, pieces, choice, until_ms))
        cuts = {key: cut._replace(committed=whole.get(key, {})) for key, cut in cuts.items()}
    for key, cut in cuts.items():
        parts[key] = [part for part in parts[key] if part.piece.start < cut.offset]
    small = SmallPieces(store, chain.from_iterable(parts.values()))
    return {
        key: StoredPartition(store, small, key[1], parts[key], one.start, cuts[key])
        for key, one in chosen.items()
    }


class _Reach:
    """Reads what the rules in ``reach`` need. ``after`` is the backup after the time."""

    def __init__(
        self,
        store: Store,
        pieces: Pieces,
        after: Moment,
        until_ms: int,
        parts: Mapping[_Key, list[Part]],
        cuts: Mapping[_Key, Cut],
    ) -> None:
        self._store, self._pieces, self._parts, self._cuts = store, pieces, parts, cuts
        self._behind = {(name, number) for name, number, ms in after.behind if ms < until_ms}
        self._whole_from = {(name, number): offset for name, number, offset in after.whole_from}

    def why_not(self, chosen: ChosenTopic, number: int) -> str:
        """Say why the partition cannot be restored to the time; "" if it can."""
        key, one, later = (chosen.topic.name, number), chosen.partitions[number], chosen.later
        if later is None:
            return reach.DELETED
        if key in self._behind:
            return reach.UNAVAILABLE
        if later.copy != chosen.topic.copy and self._was_truncated(chosen, later, number):
            return reach.TRUNCATED
        cut = self._cuts[key].offset
        offsets = (header.base_offset for header in self._tail(key, one))
        if why := reach.why_expired(chosen, number, offsets, cut):
            return why
        # If all records are from before the time, so is whatever has replaced the missing ones.
        if reach.is_compacted(chosen) and cut < one.end:
            whole_from = self._whole_from.get(key, math.inf)
            if reach.has_gap(self._tail(key, one), one.sure_until, cut, whole_from):
                return reach.COMPACTED
        return ""

    def new_start(self, chosen: ChosenTopic, number: int) -> tuple[int, list[Part]] | None:
        """Return the start and the pieces of the later copy, if that alone is the log at the time.

        The earlier copy may then have keys whose tombstones neither copy has.
        """
        one, later = chosen.partitions[number], chosen.later
        if later is None or later.copy == chosen.topic.copy or not reach.is_compacted(chosen):
            return None
        if self._cuts[later.name, number].offset < one.end:
            return None
        start = later.partitions[number].start
        return start, self._pieces.between(later, number, start, one.end)

    def _headers(self, parts: Iterable[Part]) -> Iterator[BatchHeader]:
        return (batch.header for batch in batches_of(self._store, parts, None, lambda *_: None))

    def _tail(self, key: _Key, one: ChosenPartition) -> Iterator[BatchHeader]:
        headers = self._headers(p for p in self._parts[key] if p.piece.end > one.sure_until)
        yield from (header for header in headers if header.next_offset > one.sure_until)

    def _was_truncated(self, chosen: ChosenTopic, later: TopicBackup, number: int) -> bool:
        """Whether a newer leader has written some of the offsets of the earlier backup again."""
        one, extent = chosen.partitions[number], later.partitions[number]
        if extent.end < one.sure_until:
            return True
        if max(one.start, extent.start) >= one.sure_until:
            return False
        old = self._last_before(chosen.topic, number, one.start, one.sure_until)
        new = self._last_before(later, number, extent.start, one.sure_until)
        if old is None or new is None:
            return False
        return new.partition_leader_epoch > old.partition_leader_epoch

    def _last_before(
        self, topic: TopicBackup, number: int, start: int, end: int
    ) -> BatchHeader | None:
        for part in reversed(self._pieces.between(topic, number, start, end)):
            if found := [header for header in self._headers([part]) if header.base_offset < end]:
                return found[-1]
        return None


def _with_left_out(cuts: dict[_Key, Cut], moment: Moment) -> dict[_Key, Cut]:
    """Add the transactions that were open at the moment."""
    left_out: dict[_Key, dict[int, int]] = {}
    for name, number, producer_id, first in moment.left_out:
        # Before the first backup, nothing is sure, and the markers decide about all transactions.
        if (name, number) in cuts and first < cuts[name, number].sure_until:
            left_out.setdefault((name, number), {})[producer_id] = first
    return cuts | {key: cuts[key]._replace(left_out=found) for key, found in left_out.items()}


def _commits(store: Store, pieces: Pieces, choice: Choice, until_ms: int) -> Iterator[Commit]:
    """The commits between two backups, also in the topics that are not restored now.

    Topics that are restored one by one then get the same transactions. A restore names the damage
    in its own topics, and must not fail because of damage in the others.
    """
    for topic in choice.topics:
        for number, one in enumerate(topic.partitions):
            key = topic.topic.name, number
            with suppress(BackupError):
                tail = pieces.of(topic, number, one.sure_until)
                cuts = _with_left_out(
                    _cuts_at(store, {key: one}, {key: tail}, until_ms), choice.moment
                )
                if key in cuts:
                    batches = batches_of(store, tail, None, lambda *_: None)
                    yield from commits_in(key, batches, cuts[key])


def _cuts_at(
    store: Store, chosen: dict[_Key, ChosenPartition], parts: dict[_Key, list[Part]], until_ms: int
) -> dict[_Key, Cut]:
    """Find the ends of the partitions that may have records from after ``until_ms``."""
    tails = {
        key: [part for part in parts[key] if part.piece.end > one.sure_until]
        for key, one in chosen.items()
        if one.sure_until != one.end
    }
    small = SmallPieces(store, chain.from_iterable(tails.values()))
    cuts = {}
    for key, tail in tails.items():
        one = chosen[key]
        batches = batches_of(store, tail, small, lambda *_: None)  # the restore names the damage
        cuts[key] = cut_at(batches, one.sure_until, one.end, until_ms)
    return cuts


def _require_records(store: Store, last: Moment) -> None:
    """The hourly backup goes on after a disaster, and may have found the new cluster empty."""
    if not _has_records(last) and (earlier := _newest(store, _has_records)):
        raise BackupError(
            f"the last backup, of {time_text(last.taken_ms)}, has no records: choose one with "
            f"--until, such as the last that has some, {time_text(earlier.taken_ms)}"
        )


def _require_tombstones(store: Store, choice: Choice, only: Collection[str]) -> None:
    """A backup that may revive keys can be the only one, so its own time still restores it."""
    wanted = {chosen.topic.name for chosen in _wanted(choice, only)}
    for moment in filter(None, (choice.moment, choice.after)):
        if names := sorted(wanted.intersection(moment.may_revive)):
            sound = _newest(store, lambda one: wanted.isdisjoint(one.may_revive))
            raise BackupError(
                f"the backup of {time_text(moment.taken_ms)} may have missed tombstones of "
                f"{some(names)}, which would revive deleted keys, so nothing was written. "
                + (f"The last sound one is --until {time_text(sound.taken_ms)}. " if sound else "")
                + f"To accept such keys, give --until {time_text(moment.taken_ms)}"
            )


def _has_records(moment: Moment) -> bool:
    return any(extent.end for topic in moment.topics for extent in topic.partitions)


def _newest(store: Store, is_wanted: Callable[[Moment], bool]) -> Moment | None:
    return next(filter(is_wanted, moments(store)), None)


def _not_there(store: Store, name: str) -> BackupError:
    other = _newest(store, lambda moment: any(topic.name == name for topic in moment.topics))
    advice = (
        "" if other is None else f": the last one with it is --until {time_text(other.taken_ms)}"
    )
    return BackupError(f"topic {name!r} is not in this backup{advice}")
