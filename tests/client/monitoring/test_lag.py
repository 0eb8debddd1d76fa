"""Lag in seconds and the time to catch up, with a log written at a known rate."""

from __future__ import annotations

import random

import pytest
from kafka.record.legacy_records import LegacyRecordBatchBuilder

from pegel.monitoring.lag import (
    MAX_LOOKS,
    TREND_LOOKS,
    EndHistory,
    LagClock,
    LagTrend,
    RecordAt,
    Unread,
    Watermarks,
    known_part,
)
from pegel.monitoring.next_record import NextRecord, batch_written_at
from pegel.monitoring.speed import Speeds
from pegel.protocol.record_batch import encode_batch
from pegel.protocol.record_batch.batch import set_log_append_time
from pegel.types import TopicPartition

ORDERS = TopicPartition("orders", 0)


def test_the_time_of_a_record_is_interpolated_between_two_samples() -> None:
    ends = EndHistory()
    for look in range(10):  # a hundred records per second, sampled every ten seconds
        ends.note(1_000 * look, 100.0 + 10 * look)
    for offset in random.Random(3).sample(range(9_000), 200):
        assert ends.written_at(offset) == pytest.approx(100.0 + offset / 100)


def test_the_age_of_records_outside_the_samples_is_unknown() -> None:
    ends = EndHistory()
    assert ends.written_at(0) is None
    ends.note(500, 10.0)
    assert ends.written_at(499) is None
    assert ends.written_at(500) is None
    ends.note(600, 20.0)
    assert ends.written_at(499) is None
    assert ends.written_at(500) == 10.0
    assert ends.written_at(600) is None


def test_a_pause_between_two_bursts_is_not_added_to_the_second() -> None:
    """After an hour without writes, a record of the second burst is only as old as that burst."""
    ends = EndHistory()
    for look in range(361):
        ends.note(100, 10.0 * look)
    ends.note(200, 3_610.0)
    written = ends.written_at(100)
    assert written is not None
    assert written >= 3_600.0


def test_a_decreasing_log_end_resets_the_samples() -> None:
    ends = EndHistory()
    ends.note(100, 10.0)
    ends.note(200, 20.0)
    ends.note(50, 30.0)
    assert ends.written_at(150) is None
    ends.note(60, 40.0)
    assert ends.written_at(55) == 35.0


def test_old_samples_are_merged_with_an_error_of_a_tenth_of_their_age_at_most() -> None:
    ends, rng, arrivals = EndHistory(), random.Random(1), []
    for now in range(30 * MAX_LOOKS):
        arrivals += [now] * (rng.randrange(200) if now and rng.random() < 0.02 else 0)
        ends.note(len(arrivals), float(now))
        assert len(ends._ends) == len(ends._times) <= MAX_LOOKS
    for offset, at in enumerate(arrivals):
        assert ends.written_at(offset) == pytest.approx(at, abs=1 + (30 * MAX_LOOKS - at) / 10)


def test_the_time_to_catch_up_follows_from_the_current_rate() -> None:
    trend = LagTrend()
    assert trend.catch_up_seconds() is None
    for look in range(20):  # 1,000 records behind, 40 fewer each second
        trend.note(1_000 - 40 * look, float(look))
    assert trend.catch_up_seconds() == pytest.approx((1_000 - 40 * 19) / 40)
    trend.note(2_000, 20.0)
    assert trend.catch_up_seconds() is None
    for look in range(TREND_LOOKS):
        trend.note(0, 21.0 + look)
    assert trend.catch_up_seconds() == 0.0


def test_a_constant_lag_is_never_caught_up() -> None:
    trend = LagTrend()
    for look in range(5):
        trend.note(10, float(look))
    assert trend.catch_up_seconds() is None


def collect(clock, offset, end, now, found=None):
    """One collection for one position: the offsets that were searched, and what is unread."""
    position, watermarks = RecordAt(ORDERS, offset), Watermarks(0, end)
    clock.note_end(*ORDERS, end, now)
    searches = clock.searches([position], {ORDERS: watermarks})
    clock.note_found(dict.fromkeys(searches, found) if found else {})
    unread = clock.unread(position, watermarks)
    clock.keep({ORDERS}, set())
    return searches.get(position), unread


def test_a_timestamp_is_requested_once_and_forgotten_with_its_position() -> None:
    clock, found = LagClock(), NextRecord(7, 123.0, True)
    assert collect(clock, 7, 9, 200.0, found) == (range(7, 9), Unread(7, 2, 123.0))
    assert collect(clock, 7, 9, 205.0) == (None, Unread(7, 2, 123.0))
    collect(clock, 9, 9, 210.0)
    assert collect(clock, 7, 9, 215.0) == (range(7, 9), Unread(7, 2, None))


def test_a_group_that_follows_its_producers_costs_no_reads() -> None:
    clock = LagClock()
    assert not any(collect(clock, 20 * (n // 2), 10 * n, float(n))[0] for n in range(9))


def test_a_record_behind_an_old_marker_has_its_own_age() -> None:
    clock = LagClock()
    assert collect(clock, 7, 8, 100.0, NextRecord(8, 1.0, False))[1].records == 0
    assert collect(clock, 7, 8, 900.0) == (None, Unread(8, 0, None))
    assert collect(clock, 7, 9, 905.0)[1] == Unread(8, 2, 900.0)


def test_records_that_replace_aborted_ones_after_a_truncation_count() -> None:
    clock = LagClock()
    assert collect(clock, 7, 50, 100.0, NextRecord(50, 1.0, False))[1].records == 0
    assert collect(clock, 7, 20, 105.0)[1].records == 13


def test_a_steady_speed_is_steady_and_neither_a_rewind_nor_a_first_commit_is_reading() -> None:
    speeds = Speeds()
    assert [speeds.note("a", {0: 200 * t}, t) for t in (0, 10, 23, 30)] == [None, 200, 200, 200]
    offsets = {0: 100_000}, {0: 99_990}, {0: 99_990, 1: 50_000}
    assert [speeds.note("b", one, t) for t, one in enumerate(offsets)] == [None, 0, 0]


def test_deleted_records_do_not_count_as_unread() -> None:
    clock = LagClock()
    clock.note_end("orders", 0, 0, 100.0)
    clock.note_end("orders", 0, 100, 200.0)

    def unread(committed: int, start: int) -> Unread:
        return clock.unread(RecordAt(ORDERS, committed), Watermarks(start, 100))

    assert unread(10, 0) == Unread(10, 90, 110.0)
    assert unread(10, 50) == Unread(50, 50, 150.0)
    for committed, start in ((10, 100), (100, 0), (120, 0)):
        assert unread(committed, start).records == 0
        assert unread(committed, start).seconds(300.0) == 0.0
    assert unread(50, 0).seconds(200.0) == 50.0
    assert Unread(0, 1, None).seconds(200.0) is None


def test_unknown_is_not_zero() -> None:
    assert known_part(0, complete=True) == 0
    assert known_part(0, complete=False) is None
    assert known_part(7, complete=False) == 7


def test_the_age_of_a_batch_comes_from_its_header() -> None:
    batch = bytearray(encode_batch([b"a", b"b"], timestamps=[5_000, 9_000]))
    assert batch_written_at(batch) == 5.0
    set_log_append_time(batch, 0, 70_000)
    assert batch_written_at(batch) == 70.0
    assert batch_written_at(b"") is None
    assert batch_written_at(encode_batch([b"a"], timestamps=-1)) is None


@pytest.mark.parametrize(("magic", "written_at"), [(0, None), (1, 5.0)])
def test_the_age_of_a_message_before_kafka_0_11_comes_from_its_timestamp(
    magic: int, written_at: float | None
) -> None:
    builder = LegacyRecordBatchBuilder(magic, 0, 1 << 30)
    builder.append(0, 5_000, b"key", b"x" * 100)
    assert batch_written_at(bytes(builder.build())) == written_at
