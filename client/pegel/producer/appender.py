"""Chooses the partitions of records that have been checked, and puts them into batches."""

from __future__ import annotations

import asyncio
from array import array
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from itertools import accumulate
from typing import Any

from pegel.arguments.integers import as_int
from pegel.cluster.cluster import Cluster
from pegel.cluster.owners import Owner
from pegel.producer.accumulator import PartitionQueue
from pegel.producer.batch import ManyDelivery, ProducerBatch
from pegel.producer.checks import as_fields, check_timestamp, record_size
from pegel.producer.columns import Columns
from pegel.producer.partitioner import StickyPartitioner, grouped
from pegel.producer.sender import Sender
from pegel.protocol.mypyc_support import Forwarded

# Records of one call that have no key go to different partitions in shares of this size or more,
# which is the size of a batch of Kafka's own producer.
_LEAST_SHARE = 16 * 1024
# Records of one call that are checked, or whose keys are hashed, without a pause.
AT_ONCE = 5_000
# Records of one call that are put into the batches of a partition without a pause.
_PUT_AT_ONCE = 20_000
# Where a record was put: its partition's queue, its batch, and its index in the batch.
Place = tuple[PartitionQueue, ProducerBatch, int]


class SerializedRecord:
    """The arguments of ``send``, checked and converted. Raises as ``record_size``, or TypeError.

    Topic and partition have not been checked yet, so they may be of any type.
    """

    __slots__ = ("headers", "key", "partition", "size", "timestamp", "topic", "value")

    def __init__(
        self, topic: Any, value: Any, key: Any, partition: Any, headers: Any, timestamp: Any
    ) -> None:
        self.topic = topic
        self.partition: Any = None if partition is None else as_int(partition)
        self.timestamp = None if timestamp is None else check_timestamp(timestamp)
        self.value, self.key, self.headers = as_fields(value, key, headers)
        self.size = record_size(self.value, self.key, self.headers)


class RecordAppender:
    """Fills the batches of ``sender``."""

    def __init__(self, cluster: Cluster, sender: Sender, batch_bytes: int) -> None:
        self._cluster, self._sender, self._batch_bytes = cluster, sender, batch_bytes
        self._view, self._keys = cluster.metadata.view, sender.keys
        self._loop = asyncio.get_running_loop()
        self._sticky = StickyPartitioner(cluster.random, self._view.leader)
        self._looked_at: dict[str, float] = {}  # metadata refresh that caused the last switch

    def put_one(self, record: SerializedRecord, count: int) -> Place:
        """Put a record into its batch; the memory for it has been acquired.

        ``count``: how many partitions the topic has.
        """
        topic, key, partition, size = record.topic, record.key, record.partition, record.size
        sender = self._sender
        if partition is None and key is not None:
            try:
                partition = self._keys.partition(key, count)
            except BaseException:  # from the user's function
                sender.memory.release(size)
                raise
        if partition is None:
            partition = self._sticky_partition(topic, count, size)
        queue = sender.queue(topic, partition)
        batch = sender.open_batch(queue, size)
        now = self._cluster.clock.wall_ms() if record.timestamp is None else record.timestamp
        return queue, batch, batch.add(record.value, key, record.headers, now, size)

    def _sticky_partition(self, topic: str, count: int, size: int) -> int:
        now = self._loop.time()
        partition = self._sticky.partition(topic, count, now)
        queue = self._sender.queue(topic, partition)
        if queue.open is None:
            goes_on = not queue.idle or not self._sticky.may_stay(topic, now)
        else:
            self._sender.reservations.end(queue.open)  # that frees its reserved space
            goes_on = queue.open.size + size > self._batch_bytes
        if goes_on:
            return self._sticky.switch(topic, count, now)
        if queue.attempts and self._view.leader(topic, partition) is None:
            # Once per metadata refresh: perhaps none of the partitions has a leader.
            looked_at = self._cluster.metadata.last_start
            if self._looked_at.get(topic) != looked_at:
                self._looked_at[topic] = looked_at
                return self._sticky.switch(topic, count, now)
        return partition

    async def by_keys(
        self, keys: Sequence[bytes | None], count: int
    ) -> Mapping[int | None, Sequence[int]]:
        """As ``by_key``, with pauses."""
        if len(keys) <= AT_ONCE:
            return self.by_key(keys, count)
        groups: dict[int | None, Any] = defaultdict(partial(array, "q"))
        for start in range(0, len(keys), AT_ONCE):
            some = await pause_before(start)
            for target, chosen in self.by_key(keys[some], count, first=start).items():
                groups[target].fromlist(chosen)
        return groups

    def by_key(
        self,
        keys: Sequence[bytes | None],
        count: int,
        partitions: Sequence[int | None] = (),
        first: int = 0,
    ) -> dict[int | None, list[int]]:
        """Indexes of the records, from ``first`` on, for each partition, or for any (``None``).

        Those in ``partitions`` have been chosen by the caller.
        """
        if keys and partitions:  # the user's function is not asked about what has been chosen
            keys = [k if p is None else None for k, p in zip(keys, partitions, strict=True)]
        targets = self._keys.partitions(keys, count) if keys else [None] * len(partitions)
        if partitions:
            targets = [t if p is None else p for t, p in zip(targets, partitions, strict=True)]
        if count == 1:  # those for any partition keep their places between the others
            return {0: list(range(first, first + len(targets)))}
        return grouped(targets, first)

    async def put_parts(
        self,
        topic: str,
        count: int,
        records: Columns,
        parts: Iterable[tuple[int | None, Sequence[int], ManyDelivery]],
        deadline: float,
        check_goes_on: Callable[[int], None],
        owners: Owner | list[Owner | None] | None,
    ) -> None:
        """As ``_put``, for each partition with the indexes of its records; pauses after many.

        Args:
            check_goes_on: called with the memory that was taken for some of them; may raise.
            owners: the owner of all records, or a list with the owner of each.
        """
        since_pause = 0
        for partition, chosen, delivery in parts:
            for start in range(0, len(chosen), _PUT_AT_ONCE):
                if since_pause >= AT_ONCE:
                    since_pause = 0
                    await Forwarded(asyncio.sleep(0))
                indexes = chosen[start : start + _PUT_AT_ONCE]
                some = records.pick(indexes)
                await self._put(
                    delivery,
                    topic,
                    count,
                    partition=partition,
                    records=some,
                    deadline=deadline,
                    check_goes_on=check_goes_on,
                    owners=[owners[i] for i in indexes] if isinstance(owners, list) else owners,
                )
                since_pause += len(some.values)

    async def _put(
        self,
        delivery: ManyDelivery,
        topic: str,
        count: int,
        partition: int | None,
        records: Columns,
        deadline: float,
        check_goes_on: Callable[[int], None],
        owners: Owner | list[Owner | None] | None,
    ) -> None:
        """Split into batches; without a partition, they are spread over all ``count`` of them."""
        sender, limit = self._sender, self._batch_bytes
        ends = list(accumulate(records.sizes))
        start, share = 0, limit
        while start < len(ends):
            base = ends[start - 1] if start else 0
            first = ends[start] - base
            target = partition
            if target is None:
                share = max(_LEAST_SHARE, ends[-1] // count + first)
                if start:
                    target = self._sticky.switch(topic, count, self._loop.time())
                else:
                    target = self._sticky_partition(topic, count, min(first, limit))
            queue = sender.queue(topic, target)
            room = limit if queue.open is None else limit - queue.open.size
            if room < first:
                room = limit
            stop = max(start + 1, bisect_right(ends, base + min(room, share), start))
            size = ends[stop - 1] - base
            if not sender.memory.try_acquire(size):
                await sender.wait_for_memory(size, deadline - self._loop.time())
            check_goes_on(size)
            # The open batch may have been sent while this call waited, so ask the queue again.
            batch = sender.open_batch(queue, size)
            values, keys, headers, timestamps, _ = records.part(start, stop)
            if isinstance(owners, list):
                for index, owner in enumerate(owners[start:stop], len(batch.values)):
                    batch.own(index, owner)
            else:
                batch.own(len(batch.values), owners)
            delivery.add(batch, batch.extend(values, keys, headers, timestamps, size), stop - start)
            sender.wake()
            start = stop


async def pause_before(start: int) -> slice:
    """The next records of long columns; between them, the event loop has other work to do."""
    if start:
        await Forwarded(asyncio.sleep(0))
    return slice(start, start + AT_ONCE)
