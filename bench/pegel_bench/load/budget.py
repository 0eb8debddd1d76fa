"""Keeps a load within the bytes that it may write."""

from __future__ import annotations

import sys
from dataclasses import replace
from typing import TypeVar

from pegel.protocol.record_batch.batch import HEADER_SIZE
from pegel_bench.load.libraries.meter import CALL
from pegel_bench.load.spec import (
    SETTLED_WITHIN,
    EndToEndLoad,
    LibraryLoad,
    ProduceLoad,
    RebalanceLoad,
    TransactionLoad,
    WriteLoad,
)
from pegel_bench.shared.errors import WrongOptionError
from pegel_tools.sizes import size_text

NOTE = "stopped early to stay within the byte budget (--budget, and the free disk space)"
WARM_UP_SHARE = 0.25
# Upper bounds for what a log stores beside the values.
_FRAMING_BYTES = 16
_KEY_AND_HEADER_BYTES = 40
_MARKER_BYTES = 80

_Write = TypeVar("_Write", bound=WriteLoad)


def fitted(spec: _Write, budget: int, processes: int = 1) -> _Write:
    """Return a load that stores at most ``budget`` bytes, even if its values do not compress.

    Raises:
        PegelError: the load is too large, and cannot be shortened.
    """
    each = _stored_bytes(spec)
    allowed = int(budget / each)
    if (needed := _least_records(spec, processes)) > allowed:
        raise WrongOptionError(
            f"this load needs {size_text(needed * each)}, but its budget is "
            f"{size_text(budget)}: write fewer or smaller records, free disk space on the "
            "brokers, or raise --budget"
        )
    if isinstance(spec, EndToEndLoad) and (
        spec.payload_file or spec.backlog_bytes or not spec.rate
    ):
        # The lines that are drawn, the time to catch up and an unlimited rate are not known yet.
        spec = replace(spec, allowed_bytes=budget)
    if isinstance(spec, ProduceLoad | LibraryLoad) and spec.records:
        return spec
    if not spec.rate:
        return replace(spec, allowed_records=allowed // processes)
    longest = allowed / (spec.rate * spec.batch_records)
    if spec.warm_up + spec.seconds <= longest:
        return spec
    warm_up = min(spec.warm_up, WARM_UP_SHARE * longest)
    return replace(spec, warm_up=warm_up, seconds=min(spec.seconds, longest - warm_up))


def fillable_bytes(spec: WriteLoad, budget: int) -> float:
    """The bytes of values with which a topic can be filled, with room to spare."""
    return budget / _stored_bytes(spec) * spec.record_bytes / 2


def overhead_bytes(spec: WriteLoad) -> float:
    """What the log stores for each record beside the value."""
    return _stored_bytes(spec) - spec.record_bytes


def _stored_bytes(spec: WriteLoad) -> float:
    """The size of one record in the log, with its share of the batch."""
    if isinstance(spec, EndToEndLoad) and spec.driver == "pegel":  # counts each value's length
        return spec.record_bytes + _FRAMING_BYTES + _KEY_AND_HEADER_BYTES + HEADER_SIZE
    # A line that is longer than a whole batch should be is sent in a batch of its own.
    longest = spec.longest_value_bytes if isinstance(spec, ProduceLoad) else 0
    record = max(spec.record_bytes, longest / spec.batch_records) + _FRAMING_BYTES
    if isinstance(spec, ProduceLoad) and spec.keys:  # they spread a call over the partitions
        record += len(str(spec.keys)) + HEADER_SIZE * min(1, spec.partitions / spec.batch_records)
    batch = HEADER_SIZE + (_MARKER_BYTES if isinstance(spec, TransactionLoad) else 0)
    return record + batch / spec.batch_records


def _least_records(spec: WriteLoad, processes: int) -> float:
    """The smallest budget, in records, with which the load still does what it is meant to."""
    if isinstance(spec, RebalanceLoad):
        return spec.rate * (spec.warm_up + spec.seconds + SETTLED_WITHIN)
    if isinstance(spec, LibraryLoad):
        return spec.records + CALL
    if isinstance(spec, ProduceLoad) and spec.records:
        return spec.records + spec.rate * spec.batch_records * spec.warm_up
    filling = spec.max_bytes / spec.record_bytes / (1 - WARM_UP_SHARE)
    return filling + processes * spec.batch_records / WARM_UP_SHARE


class Allowance:
    """The records that a closed loop may still send. The warm-up has a share of its own.

    Attributes:
        is_spent: the current phase has asked for more than was left, so it has to end.
    """

    def __init__(self, spec: WriteLoad) -> None:
        total = spec.allowed_records or sys.maxsize
        self._left = int(WARM_UP_SHARE * total)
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
