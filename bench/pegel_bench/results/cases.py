"""Puts the case of a measurement into words for people."""

from __future__ import annotations

from collections.abc import Mapping

# How a case is put into words, by its key. Others read "key value".
_WORDS = {
    "acks": "acks={}",
    "record bytes": "{:,} B",
    "linger ms": "linger {} ms",
    "mode": "{}",
    "rate": "{}",
    "row": "{}",
    "how": "{}",
    "leader": "{} leader",
    "client": "client {}",
}
_FIRST = ("row", "acks")


def case_words(case: Mapping[str, object], *without: str) -> str:
    """The case for a label, such as "acks=1, 100 B", without these keys."""
    keys = sorted((key for key in case if key not in without), key=lambda key: key not in _FIRST)
    return ", ".join(_words(key, case[key]) for key in keys)


def _words(key: str, value: object) -> str:
    if key in {"partitions", "brokers"}:
        return f"{value} {key.removesuffix('s') if str(value) == '1' else key}"
    return _WORDS[key].format(value) if key in _WORDS else f"{key} {value}"
