"""Times and durations as people type them."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from datetime import UTC, datetime, timedelta, timezone

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pegel.text.parsing.times import parse_date, parse_duration, parse_time, to_milliseconds

NOW = datetime(2026, 11, 23, 20, 0, tzinfo=UTC)
NOW_MS = 1_795_464_000_000
SetZone = Callable[[str], None]


@pytest.fixture
def set_zone(monkeypatch: pytest.MonkeyPatch) -> Iterator[SetZone]:
    def set_to(name: str) -> None:
        monkeypatch.setenv("TZ", name)
        time.tzset()

    yield set_to
    monkeypatch.undo()
    time.tzset()


@pytest.mark.parametrize(
    ("text", "ms"),
    [
        ("10m", NOW_MS - 600_000), ("1.5h", NOW_MS - 5_400_000), ("2 days", NOW_MS - 172_800_000),
        ("1h30m ago", NOW_MS - 5_400_000), ("500ms", NOW_MS - 500), ("2H", NOW_MS - 7_200_000),
        ("0s", NOW_MS), ("0", 0),
        # What `date +%s`, +%s.%N, +%s%3N, +%s%6N and +%s%N print.
        ("1795464000", NOW_MS), ("1795464000.123456789", NOW_MS + 123), ("@1795464000", NOW_MS),
        ("1795464000123", NOW_MS + 123), ("1795464000123456", NOW_MS + 123),
        ("1795464000123456789", NOW_MS + 123), ("@0", 0), ("@1.5", 1500),
        ("315532800000", 315_532_800_000),
        ("2026-11-23T20:00Z", NOW_MS), ("2026-11-23 21:00:00 +0100", NOW_MS),
        ("2026-11-23t20:00:00.123z", NOW_MS + 123), ("20261123T200000Z", NOW_MS),
        ("2026-11-23 20:00:00 UTC", NOW_MS), ("2026/11/23 20:00 GMT", NOW_MS),
        ("2026-11-23T20:00:00,123456789+00:00", NOW_MS + 123),
        # -1, -2 and so on have other meanings in the protocol.
        ("1969-12-31T23:59:59.999Z", 0), ("1969-12-31T23:59:59.998Z", 0), ("0001-01-01", 0),
        ("2150-01-01T00:00Z", 5_680_281_600_000), ("9999-12-31T23:59:59Z", 253_402_300_799_000),
    ],
)  # fmt: skip
def test_times_as_people_type_them(text: str, ms: int) -> None:
    assert parse_time(text, NOW) == ms
    assert parse_time(f" {text}\t", NOW) == ms


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("soon", "is not a time: write 10m"), ("", "is not a time"), ("-1", "is not a time"),
        ("-10m", "is not a time"), ("5", "may be seconds or milliseconds"),
        ("12345678901", "may be seconds or milliseconds"), ("9" * 5000, "may be seconds"),
        ("202611232005", "may be a date: write 2026-11-23T20:05:00"),
        ("20261123200500", "may be a date: write 2026-11-23T20:05:00"),
        ("01/02/2026", "is not a time"), ("2026-02-30", "is not a time"),
        ("2026-11-23-05:00", "not a time"),
        ("2026-11-23T24:01", "is not a time"), ("25:00", "^'25:00' is not a time"),
        ("9:60", "^'9:60' is not a time"),
        ("²²²²²²²²²²", "is not a time"),
        ("10M", "may be months: write m"), ("3 fortnights", "is not a time"),
        ("99999d", "is a time before 1970"), (f"{'9' * 90}d", "is a time before 1970"),
    ],
)  # fmt: skip
def test_invalid_and_ambiguous_times_are_rejected(text: str, why: str) -> None:
    with pytest.raises(ValueError, match=why):
        parse_time(text, NOW)


def test_a_time_in_the_future_is_rejected_if_it_must_be_in_the_past() -> None:
    assert parse_time("2026-11-23T20:00:30Z", NOW, past=True) == NOW_MS + 30_000, "clocks differ"
    for text in ("2026-11-24T00:00Z", "2026-11-24", "1795550400", "1795550400000"):
        assert parse_time(text, NOW) > NOW_MS
        with pytest.raises(ValueError, match="is in the future"):
            parse_time(text, NOW, past=True)


@pytest.mark.parametrize(
    ("at", "why"),
    [
        (-1, "0 or more"),
        (1795464000, "write|seconds, 1795464000000"),
        (1795464000123456, "microseconds: in milliseconds, it is 1795464000123$"),
        (1795464000123456789, "nanoseconds: in milliseconds, it is 1795464000123$"),
    ],
)
def test_a_programs_time_in_another_unit_is_rejected(at: int, why: str) -> None:
    with pytest.raises(ValueError, match=why):
        to_milliseconds(at)


def test_a_programs_time_is_a_number_or_a_date() -> None:
    assert to_milliseconds(NOW) == to_milliseconds(NOW_MS) == NOW_MS
    assert to_milliseconds(datetime(1960, 1, 1, tzinfo=UTC)) == 0
    with pytest.raises(TypeError, match="not float"):
        to_milliseconds(1795464000.5)  # type: ignore[arg-type]


def test_a_date_without_a_time_zone_uses_that_of_the_machine(set_zone: SetZone) -> None:
    set_zone("CET-1CEST,M3.5.0,M10.5.0/3")
    assert parse_time("2026-11-23T21:00", NOW) == parse_time("21:00", NOW) == NOW_MS
    assert parse_time("9:05", NOW) == parse_time("2026-11-23 09:05", NOW)
    assert parse_time("2026-07-01", NOW) == parse_time("2026-06-30T22:00Z", NOW)
    assert parse_time("20260701", NOW) == parse_time("2026-07-01", NOW)


def test_an_hour_that_exists_twice_or_not_at_all(set_zone: SetZone) -> None:
    set_zone("CET-1CEST,M3.5.0,M10.5.0/3")
    for text, first, second in (
        ("2026-10-25T02:30", "2026-10-25T02:30:00+02:00", "2026-10-25T02:30:00+01:00"),
        ("2026-03-29 02:30", "2026-03-29T01:30:00+01:00", "2026-03-29T03:30:00+02:00"),
    ):
        with pytest.raises(ValueError, match="clocks were changed") as caught:
            parse_time(text, NOW)
        assert str(caught.value).endswith(f"; write {first} or {second}")
        assert parse_time(second, NOW) - parse_time(first, NOW) == 3_600_000


def test_a_day_without_midnight_starts_with_its_first_moment(
    set_zone: SetZone,
) -> None:
    set_zone("<-04>4<-03>,M9.1.6/24,M4.1.6/24")  # for example in Chile
    assert parse_time("2026-09-06", NOW) == parse_time("2026-09-06T01:00-03:00", NOW)
    set_zone("AAA5BBB,M3.2.0/0,M11.1.0/1")
    assert parse_time("2026-11-01", NOW) == parse_time("2026-11-01T00:00-04:00", NOW)


@pytest.mark.parametrize(("zone", "hours"), [("UTC0", 0), ("EST5", 5), ("JST-9", -9)])
def test_the_last_day_of_the_calendar_is_a_date(set_zone: SetZone, zone: str, hours: int) -> None:
    """Databases write it for "forever"."""
    set_zone(zone)
    assert parse_time("9999-12-31", NOW) == 253_402_214_400_000 + hours * 3_600_000
    assert parse_time("9999-12-31 23:59:59", NOW) == 253_402_300_799_000 + hours * 3_600_000


def test_an_invalid_date_names_only_forms_that_are_dates() -> None:
    with pytest.raises(ValueError, match="'10m' is not a time: write a date such as 2026"):
        parse_date("10m")


@given(st.datetimes(datetime(1970, 1, 2), datetime(9998, 1, 1)), st.integers(-14 * 60, 14 * 60))
def test_any_date_is_read_as_python_writes_it(at: datetime, minutes: int) -> None:
    there = at.replace(tzinfo=timezone(timedelta(minutes=minutes)))
    since = there - datetime(1970, 1, 1, tzinfo=UTC)
    assert parse_date(there.isoformat()) == since // timedelta(milliseconds=1)


@given(st.text(max_size=30) | st.from_regex(r"[0-9:.TZ@+ -]{1,20}", fullmatch=True))
def test_any_text_is_a_time_from_1970_on_or_refused(text: str) -> None:
    with suppress(ValueError):
        assert 0 <= parse_time(text, NOW) < 2**63  # as requests hold it
    with suppress(ValueError):
        assert parse_duration(text) >= 0


@pytest.mark.parametrize(
    ("text", "seconds"),
    [("10", 10), ("2.5", 2.5), (".5", 0.5), ("500ms", 0.5), ("1h 30m", 5400), ("2 Minutes", 120)],
)
def test_durations_as_people_type_them(text: str, seconds: float) -> None:
    assert parse_duration(text) == seconds


@pytest.mark.parametrize("text", ["", "nan", "inf", "-1", "1_000", "1e3", "10:00", "soon"])
def test_invalid_durations_are_rejected(text: str) -> None:
    with pytest.raises(ValueError, match="not a duration, such as 10"):
        parse_duration(text)


def test_now_is_a_time():
    assert parse_time(" Now", NOW, past=True) == NOW_MS
