"""Turns the value of a setting, as people type it, into the value that brokers take. Pure."""

from __future__ import annotations

import re

from pegel.text.parsing.settings import is_retention_in_seconds, plain_number
from pegel_tools.cli.shared.times import show_seconds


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
