"""A kept producer's batches begin anew in each test."""

from __future__ import annotations

from pegel.protocol.record_batch import decode_batch, encode_batch
from pegel.testing.suite.stable.batches import Batches


def written(batches, sequence, *timestamps, is_kept=True):
    batch = encode_batch(
        [b""] * len(timestamps),
        timestamps=timestamps,
        producer_id=1,
        producer_epoch=0,
        base_sequence=sequence,
    )
    fitted, _ = batches.fit(("t", 0), batch, is_kept=is_kept)
    if fitted is None:
        return None
    records = decode_batch(fitted)
    return records.header.base_sequence, records.timestamps


def test_late_records_leave_no_gap_and_a_retry_stays_a_duplicate():
    batches = Batches(opened_ms=100)
    batches.on_turn("a", 200)
    assert written(batches, 6, 150) is None
    assert written(batches, 7, 160, 210) == written(batches, 7, 160, 210) == (0, [210])
    assert written(batches, 9, 170) == (1, [170])


def test_a_wider_fixture_continues_with_its_own_numbers():
    batches = Batches(opened_ms=100)
    for sequence, (prefix, expected) in enumerate([("wide", 0), ("narrow", 0), ("wide", 1)]):
        batches.on_turn(prefix, 200)
        assert written(batches, sequence, 210) == (expected, [210])


def test_timestamps_that_an_application_has_chosen_are_kept():
    for timestamp, is_kept in [(99, True), (1000, True), (150, False)]:
        batches = Batches(opened_ms=100)
        batches.on_turn("a", 1500)
        assert written(batches, 0, timestamp, is_kept=is_kept) == (0, [timestamp])


def test_only_open_fixtures_are_remembered():
    batches = Batches(opened_ms=100)
    for prefix, expected in [("open", 0), ("closed", 0), ("open", 1), ("closed", 0)]:
        batches.on_turn(prefix, 200)
        assert written(batches, 5, 210) == (expected, [210])
        batches.retain({"open"})
