"""ISO 8601 durations, as in the setting ``share.auto.offset.reset``."""

from __future__ import annotations

import re

_DURATION = re.compile(
    r"P(?:(\d+)D)?(?:T(?=\d)(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d{1,9})?)S)?)?",
    re.ASCII | re.IGNORECASE,
)
_SECONDS = (86_400, 3_600, 60, 1)


def duration_ms(text: str) -> int:
    """Convert an ISO 8601 duration such as PT1H30M or P7D to milliseconds. Raises ValueError."""
    found = _DURATION.fullmatch(text)
    if found is None or not any(found.groups()):
        raise ValueError(f"{text} is not a duration such as PT1H30M or P7D")
    parts = zip(found.groups(), _SECONDS, strict=True)
    try:
        return round(sum(float(number or 0) * seconds for number, seconds in parts) * 1000)
    except OverflowError:
        raise ValueError("the duration is too long") from None
