"""Decides how many lines an import sends at once, and when. Pure; times are monotonic seconds."""

from __future__ import annotations

import math
from bisect import bisect_right
from itertools import accumulate

from pegel.producer.lines import Columns
from pegel_tools.rates import Rate

_LINES_FIRST, _LINES_MIN, _LINES_MAX = 2048, 16, 1 << 17
# The event loop serves no connection while lines are parsed, so a portion should take this long.
_WORK = 0.02
# One turn of the loop is not enough for a response to reach the task that waits for it.
_REST = 0.001
# With a rate, a portion has the records of this many seconds.
_STEP = 0.05
# An import makes up for this much delay; a pause of its input causes no longer burst.
_CATCH_UP = 0.1


class Portions:
    """Keeps an import at its ``rate``, and leaves the event loop time for the connections."""

    def __init__(self, rate: Rate | None = None) -> None:
        self._rate = rate
        self._lines = _LINES_FIRST
        self._worked = 0.0
        self._due = -math.inf

    def take(self, lines: list[bytes], start: int) -> list[bytes]:
        """Return the next portion, which begins at ``start`` and has at least one line."""
        if self._rate is None:
            return lines[start : start + self._lines]
        share = int(self._rate.per_second * _STEP)
        portion = lines[start : start + max(1, min(share, self._lines))]
        if self._rate.is_bytes:
            del portion[max(1, bisect_right(list(accumulate(map(len, portion))), share)) :]
        return portion

    def on_parsed(self, lines: int, records: Columns, began: float, now: float) -> None:
        """Count a portion of so many ``lines``, which were parsed between the two times."""
        self._worked += now - began
        if now - began > 2 * _WORK:
            self._lines = max(_LINES_MIN, lines // 2)
        elif now - began < _WORK / 2 and lines == self._lines:
            self._lines = min(_LINES_MAX, lines * 2)
        if self._rate is not None:
            amount = _size(records) if self._rate.is_bytes else len(records.values)
            since = began if self._due == -math.inf else max(self._due, began - _CATCH_UP)
            self._due = since + amount / self._rate.per_second

    def pause(self, now: float) -> float:
        """Return the seconds to wait before the next portion."""
        if self._due <= now and self._worked < _WORK:
            return 0.0
        self._worked = 0.0
        return max(_REST, self._due - now)


def _size(records: Columns) -> int:
    """Return the bytes of the keys, values and headers."""
    headers = sum(
        len(name) + len(value or b"") for each in records.headers or () for name, value in each
    )
    return headers + sum(map(len, filter(None, [*records.values, *(records.keys or ())])))
