"""How far the mirror is behind, and the time until retention deletes what is unsent. Pure."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from pegel.protocol.record_batch import BatchHeader
from pegel_tools.copying.settings import (
    RETENTION_BYTES,
    RETENTION_MS,
    retention_limit,
    tombstones_kept_ms,
)

_DAY = 86_400.0
_LAG_SHARE = 0.25


class Lag(NamedTuple):
    """Of one partition, or of several.

    Attributes:
        records: offsets to copy; markers, and aborted, compacted or uncommitted records count too.
        seconds: the age of the oldest of them.
        seconds_left: until the source may delete it, if the mirror does not move.
    """

    records: int = 0
    seconds: float = 0.0
    seconds_left: float = math.inf

    @property
    def is_limited(self) -> bool:
        return self.seconds_left < math.inf

    @property
    def is_urgent(self) -> bool:
        """Less than a day is left, and a fifth is used up: a short retention alone is no alarm."""
        return self.seconds_left < _DAY and self.seconds > self.seconds_left * _LAG_SHARE


def lag_of(records: int, oldest: BatchHeader, settings: Mapping[str, str], now_ms: int) -> Lag:
    """``oldest`` is the first batch that is not copied; the others are taken to be like it."""
    age = max(0.0, (now_ms - oldest.newest_ms) / 1000) if oldest.newest_ms > 0 else 0.0
    limits = [retention_limit(settings, RETENTION_MS) / 1000]
    if (kept_ms := tombstones_kept_ms(settings)) is not None:
        limits.append(kept_ms / 1000)
    if age:
        unsent_bytes = records * oldest.size / (oldest.last_offset_delta + 1)
        limits.append(age * retention_limit(settings, RETENTION_BYTES) / unsent_bytes)
    return Lag(records, age, max(0.0, min(limits) - age))


def total(lags: Iterable[Lag]) -> Lag:
    records, seconds, seconds_left = zip(Lag(), *lags, strict=True)
    return Lag(sum(records), max(seconds), min(seconds_left))
