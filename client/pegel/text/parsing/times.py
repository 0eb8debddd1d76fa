"""Parses times and durations: ``2026-11-23T20:05``, ``10m`` ago, ``1766297098``.

Times are in milliseconds since 1970, as in Kafka. There, negative times have special meanings (-1
is the end of a partition), so ``parse_time`` never returns one.
"""

from __future__ import annotations

import re
from datetime import UTC, date, datetime

_UNITS = {
    "ms": 0.001, "s": 1, "sec": 1, "second": 1, "m": 60, "min": 60, "minute": 60, "h": 3600,
    "hour": 3600, "d": 86_400, "day": 86_400, "w": 604_800, "week": 604_800,
}  # fmt: skip
_NUMBER = re.compile(r"[0-9]+(?:\.[0-9]*)?|\.[0-9]+")
_PART = re.compile(r"([0-9]+(?:\.[0-9]+)?)\s*([a-zA-Z]+)\s*")
_AGO = re.compile(r"\s+ago", re.IGNORECASE)
# Python accepts any character between date and time, so 2026-11-23-05:00 would mean five o'clock.
_DATE = re.compile(r"([0-9]{4})([-/]?)([0-9]{2})\2([0-9]{2})(?:[T ]([0-9]{2}\S*))?")
_CLOCK = re.compile(r"([01]?[0-9]|2[0-3])(:[0-5][0-9](?::[0-5][0-9])?)")
_UTC = re.compile(r"\s*(UTC|GMT)")
_BEFORE_OFFSET = re.compile(r"\s+(?=[+-][0-9]{2})")
_SECONDS = re.compile(r"(?:@([0-9]{1,11})|([0-9]{10}))(?:\.([0-9]+))?")
# As milliseconds, these are days in early 1970; as seconds, they are after 2001.
LIKE_SECONDS = range(10**9, 10**10)
# As milliseconds, these are later than the year 30000; in these units, they are after 2001.
_FINER = (
    ("microseconds", range(10**15, 10**16), 1000),
    ("nanoseconds", range(10**18, 10**19), 10**6),
)
# Number of digits of times between 2001 and 2286, and how many of their units make a millisecond.
_PER_MILLISECOND = {13: 1, 16: 1000, 19: 1_000_000}
_FORMS = "write 10m (ago), 2h, 2026-11-23T20:05, or seconds or milliseconds since 1970"
_DATE_FORM = "write a date such as 2026-11-23T20:05, or a number of milliseconds since 1970"
# Python cannot tell the local time of the last day, which means "forever" to many programs. After
# 400 years, dates, weekdays and thus changes of clocks repeat.
_CYCLE_YEARS, _CYCLE_MS = 400, 146_097 * 86_400_000
# Anything longer is not a time; rejected without parsing, which might take long.
_LONGEST = 100
# The difference allowed between the clocks of two hosts, in milliseconds.
_CLOCKS_APART_MS = 60_000


def parse_duration(text: str) -> float:
    """``10``, ``2.5``, ``500ms``, ``10m``, ``1h 30m`` in seconds. Raises ValueError."""
    typed = text.strip()
    seconds = float(typed) if _NUMBER.fullmatch(typed) else _with_units(typed)
    if seconds is None:
        raise ValueError(f"{text!r:.80} is not a duration, such as 10 (seconds), 500ms or 2m")
    return seconds


def parse_time(text: str, now: datetime, *, past: bool = False) -> int:
    """Parse a point in time. A date without a time zone is in this machine's zone.

    A date before 1970 becomes the beginning of 1970, as no record is older.

    Args:
        past: reject future times. No record is that recent, so it would mean the end of the
            partition.

    Raises:
        ValueError: it is invalid or ambiguous.
    """
    typed, now_ms = text.strip(), _milliseconds(now)
    if typed.lower() == "now":
        return now_ms
    ago = _with_units(_AGO.sub("", typed))
    if ago is not None:
        if ago * 1000 > now_ms:
            raise ValueError(f"{text!r:.80} is a time before 1970")
        return now_ms - round(ago * 1000)
    found = _number(typed)
    if found is None:
        clock = _CLOCK.fullmatch(typed)
        if clock is not None:
            typed = f"{now.astimezone().date()}T{clock[1]:0>2}{clock[2]}"
        found = max(0, _date(typed, _FORMS))
    if past and found > now_ms + _CLOCKS_APART_MS:
        raise ValueError(f"{text!r:.80} is in the future")
    return found


def parse_date(text: str) -> int:
    """A date, optionally with a time (ISO 8601). Negative before 1970.

    Raises:
        ValueError: it is invalid, or ambiguous because clocks were changed at that time.
    """
    return _date(text, _DATE_FORM)


def _date(text: str, forms: str) -> int:
    """Like ``parse_date``; ``forms`` says what to write instead of something invalid."""
    found = _DATE.fullmatch(_BEFORE_OFFSET.sub("", _UTC.sub("Z", text.strip().upper())))
    if found is None:
        raise _no_time(text, forms)
    year, _, month, day, time = found.groups()
    try:
        at = datetime.fromisoformat(f"{year}-{month}-{day}" + (f"T{time}" if time else ""))
        since = 0
        if at.tzinfo is None and at.date() == date.max:
            at, since = at.replace(year=at.year - _CYCLE_YEARS), _CYCLE_MS
        if at.tzinfo is None and at.year > 1969:
            moments = _local(at, whole_day=time is None)
        else:  # systems do not support local times in the year 1
            moments = [at if at.tzinfo else at.replace(tzinfo=UTC)]
    except (ValueError, OverflowError, OSError):
        raise _no_time(text, forms) from None
    if len(moments) > 1:
        either = " or ".join(each.astimezone().isoformat() for each in moments)
        raise ValueError(f"{text!r:.80}: clocks were changed at that time; write {either}")
    return since + _milliseconds(moments[0])


def to_milliseconds(at: int | datetime) -> int:
    """A time passed as an argument by a program; dates before 1970 as in ``parse_time``.

    Raises:
        TypeError: for example, it is a float. ValueError: it is negative, or in another unit.
    """
    if isinstance(at, datetime):
        return max(0, _milliseconds(at.astimezone(UTC)))
    if isinstance(at, bool) or not isinstance(at, int):
        raise TypeError(
            "a time must be a datetime, or an int of milliseconds since 1970, not "
            f"{type(at).__name__}"
        )
    if at < 0:
        raise ValueError(f"a time must be 0 or more milliseconds since 1970, not {at}")
    if at in LIKE_SECONDS:
        raise ValueError(
            f"{at} milliseconds is a day in 1970: give a date or, for seconds, {at}000"
        )
    refuse_finer(at)
    return at


def refuse_finer(at: int) -> None:
    """Raises ValueError for microseconds and nanoseconds.

    As milliseconds, they would mean the end of a partition: who deletes older records loses all.
    """
    for unit, like, per_millisecond in _FINER:
        if at in like:
            raise ValueError(
                f"{at} looks like {unit}: in milliseconds, it is {at // per_millisecond}"
            )


def _local(at: datetime, *, whole_day: bool) -> list[datetime]:
    """When clocks in this machine's time zone show this time, or would if they did not skip it.

    In the hour in which clocks are set back, there are two such moments. A day starts with the
    first.
    """
    first, second = (
        datetime.fromtimestamp(at.replace(fold=fold).timestamp(), UTC) for fold in (0, 1)
    )
    return [first] if whole_day or first == second else sorted([first, second])


def _milliseconds(at: datetime) -> int:
    """Uses only integers, as floats would round."""
    since = at - datetime(1970, 1, 1, tzinfo=UTC)
    return since.days * 86_400_000 + since.seconds * 1000 + since.microseconds // 1000


def _with_units(typed: str) -> float | None:
    """Seconds; None if it is not a duration. Raises ValueError if it may be in months."""
    parts = list(_PART.finditer(typed)) if len(typed) <= _LONGEST else []
    if not parts or "".join(part[0] for part in parts) != typed:
        return None
    seconds = 0.0
    for number, name in (part.groups() for part in parts):
        size = _UNITS.get(name.lower()) or _UNITS.get(name.lower().removesuffix("s"))
        if size is None:
            return None
        if name == "M":
            raise ValueError(f"{typed!r:.80} may be months: write m for minutes")
        seconds += float(number) * size
    return seconds


def _number(typed: str) -> int | None:
    """Seconds, milliseconds, ... since 1970, distinguished by their number of digits."""
    seconds = _SECONDS.fullmatch(typed)
    if seconds is not None:
        return int(seconds[1] or seconds[2]) * 1000 + int(f"{seconds[3] or ''}000"[:3])
    if not (typed.isascii() and typed.isdigit()) or len(typed) == 8:  # a date such as 20261123
        return None
    if not typed.strip("0"):
        return 0
    if len(typed) in {12, 14}:
        _refuse_date(typed)
    if len(typed) == 12:  # milliseconds before 2001
        return int(typed)
    if len(typed) not in _PER_MILLISECOND:
        raise ValueError(
            f"{typed!r:.40} may be seconds or milliseconds: write a date such as 2026-11-23T20:05, "
            "or @ before seconds since 1970"
        )
    return int(typed) // _PER_MILLISECOND[len(typed)]


def _refuse_date(typed: str) -> None:
    """Raises ValueError if it may be a date, such as 202611232005."""
    try:
        at = datetime.strptime(typed.ljust(14, "0"), "%Y%m%d%H%M%S")
    except ValueError:
        return
    raise ValueError(f"{typed} may be a date: write {at.isoformat()}")


def _no_time(text: str, forms: str) -> ValueError:
    return ValueError(f"{text!r:.80} is not a time: {forms}")
