"""Keeps a load within the bytes that it may write."""

from __future__ import annotations

import sys
from dataclasses import replace

from pegel.errors import PegelError
from pegel.protocol.record_batch.batch import HEADER_SIZE
from pegel_bench.load.spec import SETTLED_WITHIN, LoadSpec

NOTE = "stopped early to stay within the byte budget (--budget, and the free disk space)"
_WARM_UP_SHARE = 0.25
# Upper bounds for what a log stores beside the values.
_FRAMING_BYTES = 16
_KEY_AND_HEADER_BYTES = 40
_MARKER_BYTES = 80


def fitted(spec: LoadSpec, budget: int, processes: int = 1) -> LoadSpec:
    """Return a load that stores at most ``budget`` bytes, even if its values do not compress.

    Raises:
        PegelError: the load is too large, and cannot be shortened.
    """
    each = _stored_bytes(spec)
    allowed = int(budget / each)
    if (needed := _least_records(spec, processes)) > allowed:
        raise PegelError(
            f"this load needs {needed * each / 1e6:,.1f} MB, but its budget is "
            f"{budget / 1e6:,.1f} MB: write fewer or smaller records, free disk space on the "
            "brokers, or raise --budget"
        )
    if spec.payload_file:  # the lines that are drawn may be longer than the mean
        spec = replace(spec, allowed_bytes=budget)
    if spec.records:
        return spec
    if not spec.rate:
        return replace(spec, allowed_records=allowed // processes)
    longest = allowed / (spec.rate * spec.batch_records)
    if spec.warm_up + spec.seconds <= longest:
        return spec
    warm_up = min(spec.warm_up, _WARM_UP_SHARE * longest)
    return replace(spec, warm_up=warm_up, seconds=min(spec.seconds, longest - warm_up))


def fillable_bytes(spec: LoadSpec, budget: int) -> float:
    """The bytes of values with which a topic can be filled, with room to spare."""
    return budget / _stored_bytes(spec) * spec.record_bytes / 2


def overhead_bytes(spec: LoadSpec) -> float:
    """What the log stores for each record beside the value."""
    return _stored_bytes(spec) - spec.record_bytes


def _stored_bytes(spec: LoadSpec) -> float:
    """The size of one record in the log, with its share of the batch."""
    # A line that is longer than a whole batch should be is sent in a batch of its own.
    record = max(spec.record_bytes, spec.longest_value_bytes / spec.batch_records) + _FRAMING_BYTES
    if spec.kind == "end-to-end" and spec.driver == "pegel":
        record += _KEY_AND_HEADER_BYTES
    batch = HEADER_SIZE + (_MARKER_BYTES if spec.kind == "transactions" else 0)
    return record + batch / spec.batch_records


def _least_records(spec: LoadSpec, processes: int) -> float:
    """The smallest budget, in records, with which the load still does what it is meant to."""
    if spec.kind == "rebalance":
        return spec.rate * (spec.warm_up + spec.seconds + SETTLED_WITHIN)
    if spec.records:
        return spec.records + spec.rate * spec.warm_up + spec.warm_up_bytes / spec.record_bytes
    filling = spec.max_bytes / spec.record_bytes / (1 - _WARM_UP_SHARE)
    return filling + processes * spec.batch_records / _WARM_UP_SHARE


class Allowance:
    """The records that a closed loop may still send. The warm-up has a share of its own.

    Attributes:
        is_spent: the current phase has asked for more than was left, so it has to end.
    """

    def __init__(self, spec: LoadSpec) -> None:
        total = spec.allowed_records or sys.maxsize
        self._left = int(_WARM_UP_SHARE * total)
        self._for_measurement = total - self._left
        self.is_spent = False

    def take(self, records: int) -> bool:
        """Count these records as sent, or return False if they must not be sent."""
        self.is_spent = records > self._left
        if not self.is_spent:
            self._left -= records
        return not self.is_spent

    def give_back(self, records: int) -> None:
        self._left += records

    def end_warm_up(self) -> None:
        self._left += self._for_measurement
        self._for_measurement = 0
        self.is_spent = False

    @property
    def notes(self) -> list[str]:
        return [NOTE] if self.is_spent else []
