"""Parses the rate of a load: ``10k`` records or ``5MB/s``."""

from __future__ import annotations

import re
from typing import NamedTuple

from pegel.text.parsing.sizes import parse_rate

_RECORDS = re.compile(r"([0-9]{1,15}(?:\.[0-9]{1,15})?|\.[0-9]{1,15})\s*([kKM]?)\s*(?:/\s*s)?")
_BYTES = re.compile(r"[0-9.]+\s*(?:[kmgt]i?)?b\s*(?:/\s*s|ps)?", re.IGNORECASE)
_FACTORS = {"": 1, "K": 1_000, "M": 1_000_000}


class Rate(NamedTuple):
    """Records per second or, with ``is_bytes``, bytes per second."""

    per_second: float
    is_bytes: bool


def parse_load_rate(text: str) -> Rate:
    """Parse a rate above 0; only a unit with a B means bytes. Raises ValueError."""
    if records := _RECORDS.fullmatch(text.strip()):
        rate = Rate(float(records[1]) * _FACTORS[records[2].upper()], is_bytes=False)
    elif _BYTES.fullmatch(text.strip()):
        rate = Rate(parse_rate(text), is_bytes=True)
    else:
        raise ValueError(
            f"{text!r:.80} is not a rate: give records per second, such as 500, 10k or 1M, or "
            "bytes, such as 5MB/s"
        )
    if not rate.per_second:
        raise ValueError("the rate must be above 0")
    return rate
