"""Turns the value of a setting, as people type it, into the value that brokers take. Pure."""

from __future__ import annotations

import re

from pegel.text.parsing.settings import is_retention_in_seconds, without_unit
from pegel_tools.cli.shared.times import show_seconds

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


def brokers_value(key: str, value: str) -> str:
    """Like ``plain_number``; also takes a list in brackets, as Kafka's scripts do.

    Raises:
        ValueError: as ``plain_number``, or a retention time seems to be in seconds.
    """
    if listed := re.fullmatch(r"\[([\w ,]*)\]", value):
        return listed[1]
    whole = re.sub(r"\.0{0,2}$", "", value)
    if is_retention_in_seconds(key, whole):
        raise ValueError(
            f"{key}={value} would delete records after {show_seconds(int(whole) / 1000)}: for "
            f"{show_seconds(int(whole))}, write {key}={whole}000; if you mean milliseconds, "
            f"write {key}={whole}ms"
        )
    return plain_number(key, value)
