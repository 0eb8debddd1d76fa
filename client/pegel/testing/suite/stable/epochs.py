"""Keeps the leader epochs that clients see from going back when the next test begins. Pure.

librdkafka ignores a leader with a lower epoch than it knows, even if the topic has a new id.
"""

from __future__ import annotations

import struct
from collections.abc import Callable
from typing import Any

from pegel.protocol.messages.fetch import PartitionData
from pegel.protocol.record_batch import iter_batches
from pegel.protocol.schema import Buffer, Message

_FIELDS = {"leader_epoch", "current_leader_epoch", "committed_leader_epoch", "last_fetched_epoch"}
_EPOCH, _EPOCH_POSITION = struct.Struct(">i"), 12  # in a batch; its checksum does not cover this


class Epochs:
    """Adds the highest epoch of earlier turns to all epochs. Messages are modified in place."""

    def __init__(self) -> None:
        self._base = self._highest = 0

    def on_turn(self) -> None:
        self._base = self._highest

    def inward(self, request: Message) -> None:
        if self._base:
            _convert(request, lambda epoch: max(epoch - self._base, 0))

    def outward(self, response: Message) -> None:
        _convert(response, self._raised)

    def _raised(self, epoch: int) -> int:
        self._highest = max(self._highest, epoch + self._base)
        return epoch + self._base


def _convert(part: Any, convert: Callable[[int], int]) -> None:
    for field in type(part).fields:
        value = getattr(part, field.name)
        if field.name in _FIELDS and value >= 0:
            setattr(part, field.name, convert(value))
        elif field.element is not None and value is not None:
            for inner in value if field.is_array else [value]:
                _convert(inner, convert)
    if isinstance(part, PartitionData) and isinstance(part.records, Buffer):
        part.records = records = bytearray(part.records)
        for position, header in iter_batches(records):
            if (epoch := header.partition_leader_epoch) >= 0:
                _EPOCH.pack_into(records, position + _EPOCH_POSITION, convert(epoch))
