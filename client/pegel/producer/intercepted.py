"""A producer with interceptors. Without any, ``Producer`` is used, which has no trace of them."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime
from itertools import repeat
from typing import Any

from pegel.arguments.integers import as_int
from pegel.cluster.client_info import ClientInfo
from pegel.cluster.cluster import Cluster
from pegel.cluster.owners import Owner
from pegel.config import ProducerOptions
from pegel.producer.batch import Delivery, ManyDelivery, OnDelivery
from pegel.producer.checks import as_column, check_columns
from pegel.producer.interceptors import Intercepted, Interceptors, ProducerInterceptor, given_record
from pegel.producer.producer import Producer
from pegel.producer.record_chunk import RecordChunk
from pegel.producer.serializers import Serializers
from pegel.types import GivenHeaders, K_contra, RecordMetadata, V_contra


class InterceptedProducer(Producer[K_contra, V_contra]):
    """Shows each record to its interceptors, and then sends what they made of it."""

    def __init__(
        self,
        cluster: Cluster,
        options: ProducerOptions,
        serializers: Serializers[K_contra, V_contra],
        interceptors: Sequence[ProducerInterceptor[K_contra, V_contra]],
        info: ClientInfo,
    ) -> None:
        """Raises TypeError: not an interceptor."""
        self.interceptors = Interceptors(interceptors, info)
        super().__init__(cluster, options, serializers)

    async def send(
        self,
        topic: str,
        value: V_contra | None,
        *,
        key: K_contra | None = None,
        partition: int | None = None,
        headers: GivenHeaders = (),
        timestamp: int | datetime | None = None,
        timeout: float | None = None,
    ) -> RecordMetadata:
        given = given_record(topic, value, key, partition, headers, timestamp)
        with self.interceptors.on_send(given) as sent:
            metadata = await super().send(topic, **sent.arguments(), timeout=timeout)
        sent(None, metadata)
        return metadata

    async def send_soon(
        self,
        topic: str,
        value: V_contra | None,
        *,
        key: K_contra | None = None,
        partition: int | None = None,
        headers: GivenHeaders = (),
        timestamp: int | datetime | None = None,
        on_delivery: OnDelivery | None = None,
    ) -> Delivery:
        given = given_record(topic, value, key, partition, headers, timestamp)
        with self.interceptors.on_send(given, on_delivery) as sent:
            return await super().send_soon(topic, **sent.arguments(), on_delivery=sent)

    async def _put_many(
        self,
        topic: str,
        given_values: Iterable[V_contra | None],
        given_keys: Iterable[K_contra | None] | None,
        partition: int | None,
        headers: Iterable[GivenHeaders] | None,
        timestamps: Iterable[int | datetime] | int | None,
        timeout: float | None,
        owner: Owner | None,
    ) -> ManyDelivery:
        wait = self._delivery_timeout if timeout is None else timeout
        ends = self._loop.time() + wait
        sent = self._intercept(topic, given_values, given_keys, partition, headers, timestamps)
        delivery = ManyDelivery()
        if not sent:
            await self._partitions(topic, wait, partition)
            return delivery
        chunk = RecordChunk(topic, 0, self._cluster.clock.wall_ms(), owner)
        chunk.callbacks = list(sent)
        try:
            await self._fill(chunk, sent, wait)
            transaction = self._transaction()
            chosen = dict.fromkeys(chunk.partitions)
            async with self._turn(topic, chunk.sizes, ends - self._loop.time(), chosen) as count:
                with self._withdrawing(_deliveries(chunk)):
                    await self._append_chunk(chunk, count, ends, transaction)
        except BaseException as error:
            for _, one, _ in chunk.tell():
                assert isinstance(one, Intercepted)
                one.refused(error)
            raise
        for _, part in chunk.parts:
            delivery.extend(part)
        return delivery

    def _read_columns(
        self, topic: str, values: Iterable[V_contra | None], keys: Iterable[K_contra | None] | None
    ) -> tuple[Sequence[Any], Sequence[Any] | None]:
        """Serialize nothing yet, because interceptors see the program's own values."""
        return self.serializers.read_unchanged(values, keys)

    def _intercept(
        self,
        topic: str,
        given_values: Iterable[V_contra | None],
        given_keys: Iterable[K_contra | None] | None,
        partition: int | None,
        headers: Iterable[GivenHeaders] | None,
        timestamps: Iterable[int | datetime] | int | None,
    ) -> list[Intercepted[K_contra, V_contra]]:
        """Make records of the columns, and show them to the interceptors."""
        values, keys = self._read_columns(topic, given_values, given_keys)
        headers = None if headers is None else as_column(headers, "headers")
        times = (
            timestamps
            if isinstance(timestamps, int | None)
            else as_column(timestamps, "timestamps")
        )
        check_columns(values, keys, headers, times)
        columns = zip(
            values,
            repeat(None) if keys is None else keys,
            repeat(()) if headers is None else headers,
            repeat(times) if times is None or isinstance(times, int) else times,
            strict=False,  # of the same length, or endless
        )
        return [
            self.interceptors.on_send(given_record(topic, value, key, partition, header, time))
            for value, key, header, time in columns
        ]

    async def _fill(
        self, chunk: RecordChunk, sent: Sequence[Intercepted[K_contra, V_contra]], timeout: float
    ) -> None:
        topic, records = chunk.topic, [one.record for one in sent]
        values, keys = [record.value for record in records], [record.key for record in records]
        if self.serializers.depend_on_topics:
            await self._find_serializers(topic, values, keys, timeout)
        chunk.fill(
            *self.serializers.columns(topic, values, keys),
            [None if record.partition is None else as_int(record.partition) for record in records],
            [record.headers or () for record in records],
            [record.timestamp for record in records],
        )


def _deliveries(chunk: RecordChunk) -> Iterator[ManyDelivery]:
    """The deliveries that the chunk has when the iteration begins."""
    for _, delivery in chunk.parts:
        yield delivery
