"""Rejects the batches that follow a rejected batch of an idempotent producer. Pure.

A leader that misses a batch rejects all that follow it. But if a batch was rejected on the leader's
behalf, the leader does not know that it is missing; so whoever rejected it must also reject the
later ones, as the leader would.
"""

from __future__ import annotations

from collections.abc import Iterator
from uuid import UUID

from pegel.protocol.messages.produce import ProduceRequest
from pegel.protocol.record_batch import BatchHeader, CorruptBatchError, read_header
from pegel.protocol.schema import Buffer

_Source = tuple[int, int, str, UUID, int]  # producer id, its epoch, partition


class Gaps:
    """The sequence numbers that the leaders have not seen."""

    def __init__(self) -> None:
        self._missing: dict[_Source, int] = {}

    def open(self, request: ProduceRequest) -> None:
        """Record that this request was rejected."""
        for source, header in _batches(request):
            missing = self._missing.setdefault(source, header.base_sequence)
            self._missing[source] = min(missing, header.base_sequence)

    def blocks(self, request: ProduceRequest) -> bool:
        """Whether an earlier batch is missing. The missing batch itself closes the gap."""
        found = False
        for source, header in _batches(request):
            missing = self._missing.get(source)
            if missing is None:
                continue
            if header.base_sequence > missing:
                found = True
            elif header.base_sequence == missing:
                del self._missing[source]
        return found


def _batches(request: ProduceRequest) -> Iterator[tuple[_Source, BatchHeader]]:
    for topic in request.topic_data:
        for part in topic.partition_data:
            if not isinstance(part.records, Buffer):
                continue
            try:
                header = read_header(part.records)
            except CorruptBatchError:
                continue
            if header.has_producer_id:
                place = (topic.name, topic.topic_id, part.index)
                yield (header.producer_id, header.producer_epoch, *place), header
