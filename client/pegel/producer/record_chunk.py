"""Records for one topic that the synchronous client passes to the producer together."""

from __future__ import annotations

import asyncio
from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from contextvars import Context, copy_context
from datetime import datetime
from operator import itemgetter
from typing import Any

from pegel.cluster.outbox import Loss, Losses
from pegel.cluster.owners import Owner, sending_for
from pegel.errors import PegelError
from pegel.producer.appender import SerializedRecord
from pegel.producer.batch import (
    Delivery,
    ManyDelivery,
    OnDelivery,
    ProducerBatch,
    call_back,
    deliver,
    takes_errors,
)
from pegel.producer.checks import check_timestamps, column_as_bytes, measure_headers, record_sizes
from pegel.producer.columns import Columns
from pegel.producer.headers import frozen
from pegel.producer.sparse_columns import fit, put_at
from pegel.protocol.mypyc_support import Forwarded
from pegel.types import Headers, RecordMetadata


class RecordChunk:
    """Consecutive records for one topic, as columns, and their places in batches.

    All columns but ``values`` and ``sizes`` are sparse until ``close``; see ``sparse_columns``.

    Attributes:
        partition_count: ``None``: not known yet; only a single record may then name a partition.
        timestamp: of the records that have none of their own, in milliseconds.
        ends: until this time, on the clock of whoever fills it, the chunk may grow.
        sizes: upper bounds of the encoded sizes, in bytes.
        is_taken: the producer has put the records into batches, or has given up.
        error: why the producer has given up.
        owner: the owner of the next record that is added.
    """

    __slots__ = (
        "_losses",
        "_owners",
        "_taken",
        "_told",
        "callbacks",
        "ends",
        "error",
        "headers",
        "is_taken",
        "keys",
        "owner",
        "partition_count",
        "partitions",
        "parts",
        "sizes",
        "timestamp",
        "timestamps",
        "topic",
        "values",
    )

    def __init__(
        self, topic: str, partition_count: int | None, timestamp: int, owner: Owner | None
    ) -> None:
        self.owner = owner
        self._owners = [(0, owner)]  # for each series of one owner's records, its first index
        self.topic, self.partition_count, self.timestamp = topic, partition_count, timestamp
        self.values: list[bytes | None] = []
        self.sizes: list[int] = []
        self.keys: list[bytes | None] = []
        self.partitions: list[int | None] = []
        self.headers: list[Headers] = []
        self.timestamps: list[int] = []
        self.callbacks: list[OnDelivery | None] = []
        # What was put into batches: indexes of records, with their deliveries.
        self.parts: list[tuple[Sequence[int], ManyDelivery]] = []
        self.ends = 0.0
        self.is_taken = False
        self.error: PegelError | None = None
        self._losses: dict[Owner | None, Loss] = {}  # of the records that ``error`` concerns
        self._taken = asyncio.Event()
        self._told: set[int] = set()  # the indexes that ``_losses`` does not count

    def __len__(self) -> int:
        return len(self.values)

    def own(self, owner: Owner) -> None:
        """The records that are added from now on belong to ``owner``."""
        if owner is not self.owner:
            self.owner = None  # if Ctrl-C interrupts this call, the next one begins a new series
            self._owners.append((len(self.values), owner))
            self.owner = owner

    def _owner_of(self, index: int) -> Owner | None:
        return self._owners[bisect_right(self._owners, index, key=itemgetter(0)) - 1][1]

    @property
    def owners(self) -> Owner | list[Owner | None] | None:
        """The owner of all records, or a list with the owner of each."""
        if len(self._owners) == 1:
            return self._owners[0][1]
        return [self._owner_of(index) for index in range(len(self.values))]

    def add(
        self,
        value: bytes | None,
        key: bytes | None,
        partition: Any,
        headers: Headers,
        timestamp: Any,
        on_delivery: OnDelivery | None,
        size: int,
    ) -> int:
        """Add a record, whose ``size`` is from ``record_size``; returns its index."""
        index = len(self.values)
        if len(self.sizes) != index:
            self.trim()
        self.sizes.append(size)
        if key is not None:
            put_at(self.keys, index, key, None)
        if partition is not None:
            put_at(self.partitions, index, partition, None)
        if headers:
            put_at(self.headers, index, frozen(headers), ())
        if timestamp is not None:
            put_at(self.timestamps, index, timestamp, self.timestamp)
        self.values.append(value)
        if on_delivery is not None:
            put_at(self.callbacks, index, on_delivery, None)
        return index

    def add_record(self, record: SerializedRecord, on_delivery: OnDelivery | None) -> int:
        """Like ``add``, for a record that has taken the long way."""
        return self.add(
            record.value,
            record.key,
            record.partition,
            record.headers,
            timestamp=record.timestamp,
            on_delivery=on_delivery,
            size=record.size,
        )

    def trim(self) -> None:
        """Remove what an interrupted call has left, or the next record would get it.

        A record's size is added first, and its value last: so ``sizes`` shows whether there is any.
        """
        for column in (self.keys, self.partitions, self.headers, self.timestamps, self.sizes):
            del column[len(self.values) :]

    def fill(
        self,
        values: Sequence[bytes | None],
        keys: Sequence[bytes | None] | None,
        partitions: Sequence[int | None],
        headers: Sequence[Headers],
        timestamps: Sequence[int | datetime | None],
    ) -> None:
        """In place of ``add`` and ``close``: all records at once. Raises as ``record_sizes``."""
        self.values = list(column_as_bytes("value", values))
        if keys is not None and any(key is not None for key in keys):
            self.keys = list(column_as_bytes("key", keys))
        if any(partition is not None for partition in partitions):
            self.partitions = list(partitions)
        if any(headers):
            self.headers = list(map(frozen, headers))
        if any(time is not None for time in timestamps):
            times = [self.timestamp if time is None else time for time in timestamps]
            self.timestamps = list(check_timestamps(times))
        self.sizes = record_sizes(self.values, self.keys or None, measure_headers(self.headers)[1])

    def close(self) -> None:
        """Nothing more will be added: give the columns that are in use their full length."""
        count = len(self.values)
        if self.keys:
            fit(self.keys, count, None)
        if self.partitions:
            fit(self.partitions, count, None)
        if self.headers:
            fit(self.headers, count, ())
        if self.timestamps:
            fit(self.timestamps, count, self.timestamp)
        if self.callbacks:
            fit(self.callbacks, count, None)
        fit(self.sizes, count, 0)

    @property
    def columns(self) -> Columns:
        """The records, once the chunk is closed."""
        times = self.timestamps or self.timestamp
        return Columns(self.values, self.keys or None, self.headers or None, times, self.sizes)

    @property
    def put(self) -> int:
        """How many records are in batches."""
        return sum(delivery.count for _, delivery in self.parts)

    def tell(self) -> list[tuple[int, OnDelivery, Context]]:
        """Pass the callbacks on to the batches; return those whose records are in no batch.

        Each callback runs in a context in which its sends belong to the owner of its record.
        """
        each, self.callbacks = self.callbacks, []
        if not each:
            return []
        of_owners = {owner: _context_for(owner) for _, owner in self._owners}
        contexts = [of_owners[self._owners[0][1]]] * len(each)
        if len(of_owners) > 1:
            contexts = [of_owners[self._owner_of(index)] for index in range(len(each))]
        for chosen, delivery in self.parts:
            delivery.tell([each[i] for i in chosen], [contexts[i] for i in chosen])
        if self.put == len(each):
            return []
        return [
            (index, on_delivery, contexts[index])
            for index, on_delivery in enumerate(each)
            if on_delivery is not None and self.place(index) is None
        ]

    def fail(self, error: PegelError, losses: Losses) -> None:
        """Fail the records that are not in batches: call their callbacks, or tell their owners."""
        self.error = error
        for index, on_delivery, context in self.tell():
            if takes_errors(on_delivery):
                self._told.add(index)
            context.copy().run(call_back, on_delivery, error, None)
        untold: dict[Owner, int] = {}
        for index in range(len(self.values)):
            if (owner := self._owner_of(index)) is not None and self.place(index) is None:
                untold[owner] = untold.get(owner, 0) + (index not in self._told)
        for known, count in untold.items():
            self._losses[known] = losses.add(error, known, count)

    def on_taken(self) -> None:
        self.is_taken = True
        self._taken.set()

    async def until_taken(self) -> None:
        await Forwarded(self._taken.wait())

    def delivery(self, index: int) -> Delivery | None:
        """The delivery of a record; ``None`` if it is not in a batch."""
        found = self.place(index)
        return None if found is None else deliver(*found)

    def place(self, index: int) -> tuple[ProducerBatch, int] | None:
        """The batch that a record is in, and its index there."""
        for chosen, delivery in self.parts:
            at = bisect_left(chosen, index)
            if at < len(chosen) and chosen[at] == index:
                return delivery.find(at)
        return None

    async def outcome(self, index: int) -> RecordMetadata:
        """Where the record was written. Raises PegelError: why it was not."""
        await Forwarded(self._taken.wait())
        delivery = self.delivery(index)
        if delivery is not None:
            return await delivery
        assert self.error is not None
        if self._losses and index not in self._told:
            self._told.add(index)
            self._losses[self._owner_of(index)].records -= 1
        raise self.error.with_traceback(None)


def _context_for(owner: Owner | None) -> Context:
    context = copy_context()
    if owner is not None:
        context.run(sending_for.set, owner)
    return context
