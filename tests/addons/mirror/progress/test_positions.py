"""Where a partition continues after its source or its copy has changed, and what is reported."""

import json
from dataclasses import replace
from uuid import UUID

import pytest

from pegel.batches import Batch, Cursor, Fetched
from pegel.protocol.record_batch import encode_batch, read_header
from pegel_addons.mirror.progress.offset_map import Pair
from pegel_addons.mirror.progress.positions import (
    INCIDENT_MS,
    WHEREVER_IT_BEGINS,
    Cause,
    Position,
    Problem,
    advance,
    cut_back,
    found_again,
    orphaned,
    repeating,
    resume,
)
from pegel_tools.copying.proof import Mark

NOW = 5000
NEW = Position(source_id="s", copy_id="c", generation=NOW, offset=0, records=0)
STORED = replace(
    NEW,
    generation=100,
    offset=10,
    epoch=2,
    end=Pair(9, 5),
    newest_ms=700,
    source_mark=Mark.of_commit(9, 1),
    copy_mark=Mark.of_commit(5, 2),
    records=4,
)
STOPPED = STORED.stopped_by(Problem("stopped", Cause.FOREIGN_RECORDS))


def reported(position: Position, cause: Cause = Cause.OTHER) -> Position:
    """Requires an incident of this moment, and returns the position without it."""
    assert position.incident
    assert (position.incident_cause, position.incident_ms) == (cause, NOW)
    return replace(position, incident="", incident_cause=Cause.OTHER, incident_ms=0)


def rewound_to(offset: int, mark: Mark | None = None) -> Position:
    return replace(
        STORED, generation=NOW, offset=offset, epoch=-1, end=Pair(offset, 5), source_mark=mark
    )


def fetched(**facts) -> Fetched:
    return Fetched(UUID(int=1), STORED.cursor, Cursor(20, 3), **facts)


def test_the_same_topics_continue_where_they_were():
    assert resume(None, NEW, None) == NEW
    assert resume(replace(STORED, is_orphan=True), NEW, None) == STORED
    assert (STORED.cursor, STORED.after_commit) == (Cursor(10, 2), 6)
    assert (replace(NEW, offset=WHEREVER_IT_BEGINS).cursor, NEW.after_commit) == (Cursor(0), 0)


@pytest.mark.parametrize(("source_id", "offset"), [("s", 10), ("earlier", 0)])
def test_a_refused_topic_owes_the_records_that_have_waited(source_id, offset):
    refused = replace(STOPPED, copy_id="", source_id=source_id)
    assert resume(refused, NEW, None) == replace(NEW, offset=offset)


def test_a_deleted_copy_begins_again():
    position = resume(replace(STOPPED, copy_id="earlier"), NEW, None)
    assert reported(position, Cause.COPY_DELETED) == replace(NEW, offset=WHEREVER_IT_BEGINS)


def test_a_new_source_is_appended_to_the_copy_of_the_old_one():
    position = resume(replace(STORED, source_id="earlier", is_orphan=True), NEW, None)
    assert reported(position) == rewound_to(0)


@pytest.mark.parametrize(("incident", "newest_ms"), [("", 900), ("a loss", 0)])
def test_records_that_the_opposite_route_has_brought_are_skipped(incident, newest_ms):
    back = Position(
        source_id="c", copy_id="s", generation=7, end=Pair(30, 40), newest_ms=900, incident=incident
    )
    expected = replace(NEW, generation=100, offset=40, end=Pair(40, 30), newest_ms=newest_ms)
    assert resume(STORED, NEW, back) == expected


def test_a_deleted_source_is_reported_once():
    orphan = orphaned(STOPPED, NOW)
    assert reported(orphan) == replace(STORED, is_orphan=True)
    assert orphaned(orphan, NOW + 1) == orphan
    assert orphan.has_recent_incident(NOW + INCIDENT_MS - 1)
    assert not orphan.has_recent_incident(NOW + INCIDENT_MS)


@pytest.mark.parametrize(
    ("common", "offset"), [(None, 3), (Mark.of_commit(6, 1), 7), (Mark.of_commit(9, 1), 9)]
)
def test_a_source_that_was_cut_back_is_read_after_the_last_common_batch(common, offset):
    assert reported(cut_back(STORED, common, 3, NOW)) == rewound_to(offset, common)


def test_repeated_records_go_after_the_end_of_the_copy():
    expected = replace(STORED, generation=NOW, end=Pair(9, 8), records=None)
    assert reported(repeating(STORED, 8, NOW)) == expected


def test_generations_grow_even_if_the_clock_goes_back():
    assert cut_back(STORED, None, 0, 1).generation == repeating(STORED, 8, 1).generation == 101


@pytest.mark.parametrize(
    ("lost", "start", "may_lack_records"),
    [
        (STORED, 10, False),
        (STORED, 11, True),
        (replace(STORED, offset=30), 40, False),
        (replace(NEW, offset=WHEREVER_IT_BEGINS), 11, False),
        (replace(NEW, offset=WHEREVER_IT_BEGINS, incident_cause=Cause.COPY_DELETED), 11, True),
    ],
)
def test_a_place_that_is_found_again_cannot_vouch_for_deleted_records(
    lost, start, may_lack_records
):
    position = found_again(lost, replace(STOPPED, offset=30), start, NOW)
    if may_lack_records:
        position = reported(position)
    assert position == replace(STORED, offset=30, epoch=-1, records=None)


def test_reading_moves_the_cursor_and_ends_a_problem():
    encoded = [encode_batch([b""], timestamps=800 + n, base_offset=17 + n) for n in range(3)]
    batches = [Batch(read_header(data), memoryview(data)) for data in encoded]
    last = batches[-1].header
    position = advance(STOPPED, fetched(batches=batches, last=last), NOW, 1)
    assert position == replace(STORED, offset=20, epoch=3, newest_ms=802, source_mark=Mark.of(last))


def test_deleted_records_are_a_loss_unless_the_first_copy_is_only_beginning():
    deleted, first = fetched(is_deleted=True), replace(STORED, offset=WHEREVER_IT_BEGINS)
    second = replace(first, incident_cause=Cause.COPY_DELETED)
    moved = replace(STORED, offset=20, epoch=3)
    assert advance(first, deleted, NOW, None) == moved
    assert reported(advance(second, deleted, NOW, None)) == moved
    assert reported(advance(STORED, deleted, NOW, None)) == moved


def test_tombstones_that_may_be_gone_are_reported_once():
    compacted, behind_ms = fetched(is_compacted=True), NOW - STORED.newest_ms
    assert not advance(STORED, compacted, NOW, behind_ms).incident
    position = advance(STORED, compacted, NOW, behind_ms - 1)
    assert reported(position) == replace(STORED, offset=20, epoch=3)
    assert advance(position, compacted, NOW + 1, 1) == position


def test_the_advice_to_delete_a_copy_ends_with_that_copy():
    assert STOPPED.is_remedied(None)
    assert STOPPED.is_remedied("later")
    assert not STOPPED.is_remedied("c")
    assert not replace(STOPPED, copy_id="").is_remedied("somebody else's")
    assert not STORED.stopped_by(Problem("refused")).is_remedied(None)


def test_every_field_is_stored():
    assert Position.decode(STOPPED.encode()) == STOPPED


@pytest.mark.parametrize(
    ("field", "text", "cause"),
    [
        ("problem", "the copy has lost its records from offset 3 on; to", Cause.COPY_CUT_BACK),
        ("problem", "the copy has lost records before its offset 3. To", Cause.COPY_CUT_BACK),
        ("problem", "the copy has records that this route did not write", Cause.FOREIGN_RECORDS),
        ("problem", "__mirror.a.positions has lost its latest entries", Cause.FOREIGN_RECORDS),
        ("problem", "the destination refuses: no", Cause.OTHER),
        ("incident", "the copy was deleted, and is made again", Cause.COPY_DELETED),
        ("incident", "the copy was deleted, and is made again without the", Cause.OTHER),
    ],
)
def test_positions_of_earlier_releases_get_their_causes(field, text, cause):
    """Release 0.2.0 has stored these texts, so they must not be reworded."""
    stored = {"source_id": "s", "copy_id": "c", "generation": 1, "end": [0, 0], field: text}
    position = Position.decode(json.dumps(stored).encode())
    assert getattr(position, f"{field}_cause") is cause
    assert Position.decode(position.encode()) == position
    later = json.dumps(stored | {f"{field}_cause": "of a later release"}).encode()
    assert getattr(Position.decode(later), f"{field}_cause") is Cause.OTHER
