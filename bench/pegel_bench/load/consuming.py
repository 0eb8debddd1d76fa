"""Reads a topic from beginning to end, repeatedly until the time is up."""

from __future__ import annotations

import asyncio
import selectors
import time
from collections.abc import Callable, Sequence
from contextlib import closing

import pegel
from pegel.errors import PegelError, error_name
from pegel.protocol.codec import decode_response
from pegel.protocol.messages.fetch import FetchResponse
from pegel.protocol.record_batch.batch import iter_batches
from pegel.text.parsing.addresses import write_address
from pegel.types import ConsumerBatch
from pegel_bench.load.access import access, of_librdkafka
from pegel_bench.load.blocking_client import Address, BlockingClient, records_of
from pegel_bench.load.control import Control
from pegel_bench.load.latencies import Latencies
from pegel_bench.load.spec import ConsumeLoad, LoadResult
from pegel_bench.load.wire import FETCH_VERSION, Receiver, connect, fetch_frame

_WAIT = 0.25
_LIBRDKAFKA_AT_ONCE = 10_000


def run(spec: ConsumeLoad, control: Control) -> LoadResult:
    """Read with the driver that ``spec`` names. Raises OSError, PegelError."""
    with closing(BlockingClient(spec.bootstrap)) as client:
        try:
            return _consume(spec, control, client)
        finally:
            # Readers report deleted records as errors or gaps, so name the real cause instead.
            if any(client.start_offset(spec.topic, p) for p in spec.own_partitions):
                raise PegelError(
                    "retention has deleted a part of the topic that is to be read: add "
                    "--topic-config retention.bytes=-1 --topic-config retention.ms=-1"
                )


def _consume(spec: ConsumeLoad, control: Control, client: BlockingClient) -> LoadResult:
    leaders = client.leaders(spec.topic, spec.partitions)
    ends = {p: client.end_offset(spec.topic, p) for p in spec.own_partitions}
    if not any(ends.values()):
        raise PegelError(f"topic {spec.topic} is empty: there is nothing to consume")
    meter = Meter(spec, control, ends)
    control.wait_for_go()
    cpu = time.process_time()
    if spec.group:
        asyncio.run(_catch_up(spec, meter))
    elif spec.driver == "pegel":
        asyncio.run(_consume_pegel(spec, meter))
    elif spec.driver == "librdkafka":
        _consume_librdkafka(spec, meter)
    else:
        _RawConsume(spec, meter, leaders).run()
    meter.result.cpu_seconds = time.process_time() - cpu
    return meter.finish()


class Meter:
    """Counts what was read, separates warm-up from measurement, and checks for missing offsets.

    A driver calls ``take`` with what it received and ``over`` to know whether to continue, and
    reads a partition from 0 again if ``at_end`` says so.
    """

    def __init__(self, spec: ConsumeLoad, control: Control, ends: dict[int, int]) -> None:
        self.result = LoadResult()
        self.latencies = Latencies()
        self.positions = dict.fromkeys(ends, 0)
        self._spec, self._control, self._ends = spec, control, ends
        # Partitions that were read to the end at least once.
        self._passed = {p for p, end in ends.items() if not end}
        self._warm_end = time.perf_counter() + spec.warm_up
        self._started = self._last = 0.0

    def take(self, partition: int, base: int, end: int, records: int, size: int) -> None:
        """Offsets ``base`` to ``end`` (exclusive); ``size`` is the size of the records' values."""
        position = self.positions[partition]
        if base != position:
            self.result.lost += max(0, base - position)
            self.result.doubled += max(0, position - base)
        self.result.lost += max(0, end - base - records)
        self.positions[partition] = end
        if self._started:
            self.result.acknowledged += records
            self.result.bytes += size
        if end >= self._ends[partition]:
            self._passed.add(partition)

    def at_end(self, partition: int) -> bool:
        return self.positions[partition] >= self._ends[partition]

    def restart(self, partition: int) -> None:
        self.positions[partition] = 0

    def over(self) -> bool:
        """Call this once per iteration: it ends the warm-up and reports progress."""
        now = time.perf_counter()
        if not self._started and now >= self._warm_end:
            self._started = now
            self.latencies.clear()
        if self._control.due(now):
            self._control.progress(
                "measure" if self._started else "warm-up",
                acknowledged=self.result.acknowledged,
                bytes=self.result.bytes,
            )
        self._last = now
        if self._control.stopped:
            return True
        return bool(self._started) and now >= self._started + self._spec.seconds

    def finish(self) -> LoadResult:
        result = self.result
        result.began_at = self._started
        result.seconds = max(self._last - self._started, 1e-9) if self._started else 0.0
        result.requests = self.latencies.histogram.count
        result.histogram = self.latencies.encode()
        result.interrupted = self._control.stopped
        result.sent = result.acknowledged
        left = len(self._ends) - len(self._passed)
        result.verified = not result.interrupted and not left
        if left and not result.interrupted:
            result.notes.append(f"{left} partitions were not read to their end: raise --seconds")
        return result


class _RawConsume:
    """Fetches over plain sockets; decodes only the header of each batch."""

    def __init__(self, spec: ConsumeLoad, meter: Meter, leaders: list[Address]) -> None:
        self._spec, self._meter = spec, meter
        self._partitions: dict[Address, list[int]] = {}
        for partition in spec.own_partitions:
            self._partitions.setdefault(leaders[partition], []).append(partition)

    def run(self) -> None:
        meter = self._meter
        selector = selectors.DefaultSelector()
        asked: dict[Address, float] = {}
        receivers: dict[Address, Receiver] = {}
        for address in sorted(self._partitions):
            link = connect(address)
            receivers[address] = Receiver(self._spec.fetch_bytes)
            selector.register(link, selectors.EVENT_READ, address)
            link.setblocking(True)
            link.sendall(self._request(address))
            link.setblocking(False)
            asked[address] = time.perf_counter()
        while not meter.over():
            for key, _ in selector.select(_WAIT):
                address = key.data
                frames = receivers[address].receive(key.fileobj)  # type: ignore[arg-type]
                if frames is None:
                    raise PegelError(
                        f"the broker at {write_address(*address)} closed the connection"
                    )
                for frame in frames:
                    meter.latencies.add(time.perf_counter() - asked[address])
                    self._count_response(frame)
                    asked[address] = time.perf_counter()
                    key.fileobj.send(self._request(address))  # type: ignore[union-attr]
        for key in list(selector.get_map().values()):
            key.fileobj.close()  # type: ignore[union-attr]

    def _request(self, address: Address) -> bytes:
        meter = self._meter
        offsets = {}
        for partition in self._partitions[address]:
            if meter.at_end(partition):
                meter.restart(partition)
            offsets[partition] = meter.positions[partition]
        return fetch_frame(
            self._spec.topic,
            offsets,
            max_wait_ms=100,
            partition_max_bytes=self._spec.fetch_bytes,
            committed=self._spec.committed,
        )

    def _count_response(self, frame: memoryview) -> None:
        response = decode_response(FetchResponse, FETCH_VERSION, frame)
        self._meter.result.is_throttled |= response.throttle_time_ms > 0
        for data in response.responses[0].partitions if response.responses else ():
            if data.error_code:
                raise PegelError(f"fetching: {error_name(data.error_code)}")
            for _, header in iter_batches(records_of(data)):
                # Count the same as the clients that decode records: values, not batches as
                # transferred.
                size = header.record_count * self._spec.record_bytes
                self._meter.take(
                    data.partition_index,
                    header.base_offset,
                    header.next_offset,
                    header.record_count,
                    size,
                )


async def _consume_pegel(spec: ConsumeLoad, meter: Meter) -> None:
    """With Pegel's client, in batches of decoded records."""
    partitions = [(spec.topic, p) for p in spec.own_partitions]
    async with (
        pegel.AsyncClient(spec.bootstrap, **access()) as client,
        client.consumer(
            partitions=partitions,
            offset_reset="earliest",
            partition_fetch_bytes=spec.fetch_bytes,
        ) as consumer,
    ):
        while not meter.over():
            asked = time.perf_counter()
            batch = await consumer.next_batch(timeout=_WAIT)
            if batch is None:
                continue
            meter.latencies.add(time.perf_counter() - asked)
            _take_batch(batch, meter)
            if meter.at_end(batch.partition):
                meter.restart(batch.partition)
                consumer.seek((spec.topic, batch.partition), 0)


def _take_batch(batch: ConsumerBatch[bytes, bytes], meter: Meter) -> None:
    offsets, size = batch.offsets, sum(map(len, filter(None, batch.values)))
    meter.take(batch.partition, offsets[0], offsets[-1] + 1, len(offsets), size)


async def _catch_up(spec: ConsumeLoad, meter: Meter) -> None:
    """Read until the lag has been 0 in each partition.

    The clock starts once the group has its partitions, because a broker may delay a new group.
    """
    async with (
        pegel.AsyncClient(spec.bootstrap, **access()) as client,
        client.consumer(spec.topic, group=spec.group, offset_reset="earliest") as consumer,
    ):
        behind = {tp.partition for tp, end in (await consumer.end_offsets()).items() if end}
        read_at = time.perf_counter()
        while not meter.over() and behind:
            if batch := await consumer.next_batch(timeout=_WAIT):
                _take_batch(batch, meter)
                read_at = time.perf_counter()
                if consumer.lag((spec.topic, batch.partition)) == 0:
                    behind.discard(batch.partition)
            elif time.perf_counter() - read_at > spec.drain:
                raise PegelError(f"the new group has got no records for {spec.drain:g} s")


def _consume_librdkafka(spec: ConsumeLoad, meter: Meter) -> None:
    """With confluent-kafka's consumer, many messages per call."""
    from confluent_kafka import Consumer, TopicPartition

    consumer = Consumer(
        {
            "bootstrap.servers": spec.bootstrap,
            **of_librdkafka(),
            "group.id": f"{spec.topic}-{spec.worker}",
            "enable.auto.commit": False,
            "max.partition.fetch.bytes": spec.fetch_bytes,
        }
        | spec.client_settings
    )
    try:
        consumer.assign([TopicPartition(spec.topic, p, 0) for p in spec.own_partitions])
        while not meter.over():
            asked = time.perf_counter()
            messages = consumer.consume(_LIBRDKAFKA_AT_ONCE, _WAIT)
            meter.latencies.add(time.perf_counter() - asked)
            _take_messages(
                messages, meter, lambda p: consumer.seek(TopicPartition(spec.topic, p, 0))
            )
    finally:
        consumer.close()


def _take_messages(messages: Sequence[object], meter: Meter, rewind: Callable[[int], None]) -> None:
    # Partition → first offset, end, records, bytes of values.
    runs: dict[int, tuple[int, int, int, int]] = {}
    for message in messages:
        if message.error() is not None:  # type: ignore[attr-defined]
            raise PegelError(f"librdkafka: {message.error()}")  # type: ignore[attr-defined]
        partition, offset = message.partition(), message.offset()  # type: ignore[attr-defined]
        size = len(message.value())  # type: ignore[attr-defined]
        first, _, records, total = runs.get(partition, (offset, offset, 0, 0))
        runs[partition] = (first, offset + 1, records + 1, total + size)
    for partition, run in runs.items():
        meter.take(partition, *run)
        if meter.at_end(partition):
            meter.restart(partition)
            rewind(partition)
