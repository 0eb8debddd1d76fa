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
    Readable,
    Unread,
    batch_written_at,
    known_part,
)
from pegel.protocol.record_batch import encode_batch
from pegel.protocol.record_batch.batch import set_log_append_time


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


def test_the_number_of_samples_is_limited() -> None:
    ends = EndHistory()
    for look in range(3 * MAX_LOOKS):
        ends.note(look, float(look))
    assert len(ends._ends) == len(ends._times) == MAX_LOOKS
    assert ends.written_at(0) is None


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


def test_a_timestamp_is_requested_once_and_forgotten_with_its_group() -> None:
    clock = LagClock()
    assert clock.written_at("billing", "orders", 0, 7) is None
    clock.note_timestamp("billing", "orders", 0, 7, 123.0)
    assert clock.written_at("billing", "orders", 0, 7) == 123.0
    assert clock.written_at("billing", "orders", 0, 8) is None
    clock.keep({("orders", 0)}, {"billing"})
    assert clock.written_at("billing", "orders", 0, 7) == 123.0
    clock.keep({("orders", 0)}, set())
    assert clock.written_at("billing", "orders", 0, 7) is None


def test_deleted_records_do_not_count_as_unread() -> None:
    clock = LagClock()
    clock.note_end("orders", 0, 0, 100.0)
    clock.note_end("orders", 0, 100, 200.0)

    def unread(committed: int, start: int) -> Unread:
        return clock.unread("billing", "orders", 0, committed, Readable(start, 100))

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
