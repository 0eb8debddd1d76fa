"""Helps with numeric configs: in Kafka, their unit is part of the name, not of the value."""

from __future__ import annotations

import re

from pegel.text.parsing.sizes import parse_size
from pegel.text.parsing.times import parse_duration

# Topics rarely keep records for less than this; more often, the value is in seconds.
_SHORT_RETENTION_MS = 3_600_000
# Of a topic, and of all topics without their own.
_RETENTION = {"retention.ms", "log.retention.ms"}
# Unit at the end of a name → seconds.
_TIMES = {"ms": 0.001, "seconds": 1, "minutes": 60, "hours": 3600}
_BARE_NUMBER = re.compile(r"[-+\d.,_ eE]+")
# Not with three zeros, which may be thousands.
_WHOLE = re.compile(r"([-+]?[0-9]{1,19})\.0{0,2}")
_WITH_UNIT = re.compile(r"[-+]?[0-9][0-9.,]*\s*[a-zA-Z].*")
_TIME = "a time such as 500ms, 90s, 30m, 12h or 7d"
_FORMS = {
    "bytes": "a size such as 500KB, 10GB or 1GiB",
    "ms": _TIME,
    **{unit: f"{_TIME}, in whole {unit}" for unit in ("seconds", "minutes", "hours")},
}


def plain_number(key: str, value: str) -> str:
    """Convert ``7d`` or ``10GB`` to the unit with which ``key`` ends; leave other values alone.

    Raises:
        ValueError: the value has a unit that is unknown, ambiguous, or of another kind.
    """
    if (number := without_unit(key, value)) is not None:
        return str(number)
    form = _FORMS.get(key.rpartition(".")[2])
    if form is not None and _WITH_UNIT.fullmatch(value):
        raise ValueError(f"{key} cannot be {value:.80}: write a whole number, or {form}")
    return value


def without_unit(key: str, value: str) -> int | None:
    """The number to use instead of ``retention.ms=2d`` or ``retention.bytes=10GB``.

    None if nothing needs replacing, or if the value is not valid with a unit either.
    """
    unit = key.rpartition(".")[2]
    if value.strip().lstrip("+-").isdigit():
        return None
    if _BARE_NUMBER.fullmatch(value.strip()):  # it is in the setting's own unit, not in seconds
        whole = _WHOLE.fullmatch(value.strip())
        return int(whole[1]) if whole and (unit == "bytes" or unit in _TIMES) else None
    try:
        if unit == "bytes":
            return parse_size(value)
        if unit in _TIMES:
            number = parse_duration(value) / _TIMES[unit]
            return round(number) if abs(number - round(number)) < 1e-6 else None
    except (ValueError, OverflowError):
        pass
    return None


def short_retention(key: str, value: str) -> float | None:
    """Seconds until records are deleted, if this is a retention time that may be a mistake."""
    if key not in _RETENTION or not (value.isascii() and value.isdigit()):
        return None
    milliseconds = int(value[:20])
    return milliseconds / 1000 if milliseconds < _SHORT_RETENTION_MS else None


def is_retention_in_seconds(key: str, value: str) -> bool:
    """Whether a short retention time is whole hours in seconds, and no round number otherwise."""
    is_short = short_retention(key, value) is not None and len(value) < 20
    return is_short and int(value) % 3600 == 0 and int(value) % 10_000 != 0
