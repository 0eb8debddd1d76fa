"""Latency from when a record was due to be sent until a consumer has it."""

from __future__ import annotations

import asyncio
import contextlib
import selectors
import time

import pegel
from pegel.config import Acks
from pegel.errors import PegelError, error_name
from pegel.protocol.codec import decode_response
from pegel.protocol.messages.fetch import FetchResponse
from pegel.protocol.record_batch.batch import iter_batches
from pegel_bench.load.access import access
from pegel_bench.load.blocking_client import Address, records_of
from pegel_bench.load.control import Control
from pegel_bench.load.latencies import Latencies
from pegel_bench.load.link import Link
from pegel_bench.load.raw_produce import RawProduce
from pegel_bench.load.rejected_requests import Attempt
from pegel_bench.load.spec import LoadResult, LoadSpec
from pegel_bench.load.wire import FETCH_VERSION, fetch_frame, is_retriable

_FETCH_WAIT_MS = 500


def run(spec: LoadSpec, control: Control) -> LoadResult:
    """``histogram``: until the acknowledgement; ``second_histogram``: until it was consumed.

    Raises:
        OSError, PegelError.
    """
    if spec.driver == "pegel":
        return _OwnEndToEnd(spec, control).run()
    return _RawEndToEnd(spec, control).run()


class _FetchLink(Link):
    """A connection for consuming, which shares the selector with those for producing."""

    def __init__(self, address: Address, key: tuple[Address, int]) -> None:
        super().__init__(address)
        self.key = key
        self.offsets: dict[int, int] = {}
        self.asked = False


class _RawEndToEnd(RawProduce):
    """The raw producer, plus one consumer for each leader or for each partition.

    Consumed batches are identified by the offset in their acknowledgement, because a batch that was
    rejected and sent again comes after later ones.
    """

    def __init__(self, spec: LoadSpec, control: Control) -> None:
        super().__init__(spec, control)
        self._consumed = Latencies()
        # (partition, offset) → due time, and whether it is measured. ``_early`` has the time of
        # consumption, if that comes before the acknowledgement.
        self._acknowledged: dict[tuple[int, int], tuple[float, bool]] = {}
        self._early: dict[tuple[int, int], float] = {}
        self._fetchers: dict[tuple[Address, int], _FetchLink] = {}
        # Partition → next offset, for partitions that are currently not being fetched.
        self._unread: dict[int, int] = dict.fromkeys(spec.own_partitions, 0)

    def _connect(self) -> None:
        super()._connect()
        self._consume_from(self._asker.leaders(self.spec.topic, self.spec.partitions))

    def _on_leaders(self, leaders: list[Address]) -> None:
        super()._on_leaders(leaders)
        for fetcher in self._fetchers.values():
            if not fetcher.asked:  # its fetch was rejected; the others continue
                self._unread |= fetcher.offsets
                fetcher.offsets = {}
        self._consume_from(leaders)

    def _consume_from(self, leaders: list[Address]) -> None:
        """Start to fetch unread partitions from their leaders, if those can be reached."""
        for partition, offset in list(self._unread.items()):
            address = leaders[partition]
            key = (address, partition if self.spec.reader_each else 0)
            if key not in self._fetchers:
                try:
                    fetcher = _FetchLink(address, key)
                except OSError:
                    self._refused.doubt(partition, "no connection")
                    continue
                self._fetchers[key] = fetcher
                self._selector.register(fetcher.socket, selectors.EVENT_READ, fetcher)
            self._fetchers[key].offsets[partition] = offset
            del self._unread[partition]
        self._ask_on()

    def _ask_on(self) -> None:
        for fetcher in self._fetchers.values():
            if fetcher.offsets and not fetcher.asked:
                self._ask(fetcher)

    def _ask(self, fetcher: _FetchLink) -> None:
        frame = fetch_frame(
            self.spec.topic,
            fetcher.offsets,
            max_wait_ms=_FETCH_WAIT_MS,
            partition_max_bytes=self.spec.fetch_bytes,
        )
        with contextlib.suppress(ConnectionError):  # the next read reports it too
            fetcher.socket.send(frame)
        fetcher.asked = True

    def _on_acknowledged(self, attempt: Attempt, offset: int) -> None:
        due, request, measured = attempt
        consumed_at = self._early.pop((request.partition, offset), None)
        if consumed_at is None:
            self._acknowledged[request.partition, offset] = (due, measured)
        elif measured:
            self._consumed.add(consumed_at - due)
        if request.partition in self._refused:  # the leader is back: resume fetching
            self._ask_on()

    def _give_up(self, attempt: Attempt, reason: str) -> None:
        super()._give_up(attempt, reason)
        if attempt[2]:
            self._consumed.give_up(attempt[0])

    def _receive(self, link: Link) -> None:
        if not isinstance(link, _FetchLink):
            super()._receive(link)
            for partition in self._unread:  # keep looking for their leaders
                self._refused.doubt(partition, "no connection")
            return
        frames = link.receiver.receive(link.socket)
        if frames is None:
            self._selector.unregister(link.socket)
            link.socket.close()
            del self._fetchers[link.key]
            self._unread |= link.offsets
            for partition in link.offsets:
                self._refused.doubt(partition, "connection closed")
            return
        now = time.perf_counter()
        for frame in frames:
            response = decode_response(FetchResponse, FETCH_VERSION, frame)
            link.asked = False
            refused = False
            for data in response.responses[0].partitions if response.responses else ():
                if data.error_code:
                    if not is_retriable(data.error_code):
                        raise PegelError(f"fetching: {error_name(data.error_code)}")
                    refused = True
                    self._refused.doubt(data.partition_index, error_name(data.error_code))
                    continue
                for _, header in iter_batches(records_of(data)):
                    link.offsets[data.partition_index] = header.next_offset
                    self._on_consumed((data.partition_index, header.base_offset), now)
            if not refused:  # otherwise wait until the new leaders are known
                self._ask(link)

    def _on_consumed(self, where: tuple[int, int], now: float) -> None:
        known = self._acknowledged.pop(where, None)
        if known is None:
            self._early[where] = now
        elif known[1]:
            self._consumed.add(now - known[0])

    def _more(self) -> dict[str, object]:
        return {
            "end_to_end_buckets": self._consumed.buckets,
            "end_to_end_sum": self._consumed.total,
        }

    def _drain(self) -> None:
        super()._drain()
        deadline = time.perf_counter() + self.spec.drain
        while self._acknowledged and time.perf_counter() < deadline:
            self._poll(0.05, None)
        missing = len(self._acknowledged)
        if missing and not self.control.stopped:
            self.result.lost += missing * self.spec.batch_records
            self.result.notes.append(f"{missing} acknowledged batches never reached the consumer")

    def _finish(self) -> None:
        for fetcher in self._fetchers.values():
            self._selector.unregister(fetcher.socket)
            fetcher.socket.close()
        self._consumed.close(time.perf_counter())
        super()._finish()
        self.result.second_histogram = self._consumed.encode()


class _OwnEndToEnd:
    """Pegel's producer and consumer in one event loop; values contain their number."""

    def __init__(self, spec: LoadSpec, control: Control) -> None:
        self._spec, self._control = spec, control
        self._acknowledged, self._consumed = Latencies(), Latencies()
        self._behind = Latencies()
        self._result = LoadResult()
        self._due: dict[int, float] = {}
        self._warm_count = int(spec.warm_up * spec.rate)
        self._count = self._warm_count + max(1, int(spec.seconds * spec.rate))
        self._seen = 0

    def run(self) -> LoadResult:
        result = self._result
        factory = lambda: asyncio.SelectorEventLoop(selectors.SelectSelector())  # noqa: E731
        with asyncio.Runner(loop_factory=factory) as runner:
            runner.run(self._work())
        result.behind_ms = self._behind.histogram.at(99) / 1000
        result.interrupted = self._control.stopped
        if not result.interrupted:
            consumed = self._consumed.histogram.count
            result.lost = max(0, result.acknowledged - consumed)
            result.verified = True
        now = time.perf_counter()
        result.shortest_unacknowledged_ms = self._acknowledged.close(now)
        self._consumed.close(now)
        result.histogram = self._acknowledged.encode()
        result.second_histogram = self._consumed.encode()
        return result

    async def _work(self) -> None:
        spec, result = self._spec, self._result
        acks: Acks = {0: 0, 1: 1, -1: "all"}[spec.acks]  # type: ignore[assignment]
        async with (
            pegel.AsyncClient(spec.bootstrap, **access()) as client,
            client.producer(acks=acks) as producer,
            client.consumer(spec.topic, offset_reset="earliest") as consumer,
        ):
            self._control.wait_for_go()
            reading = asyncio.create_task(self._read(consumer))
            own = spec.own_partitions
            padding = b"." * max(0, spec.record_bytes - 12)
            start = time.perf_counter() + 0.005
            tasks: set[asyncio.Task[None]] = set()
            for number in range(self._count):
                due = start + number / spec.rate
                await asyncio.sleep(max(0.0, due - time.perf_counter()))
                self._due[number] = due
                self._behind.add(max(0.0, time.perf_counter() - due))
                value = b"%012d" % number + padding
                task = asyncio.create_task(
                    self._send(producer, value, own[number % len(own)], due, number)
                )
                tasks.add(task)
                task.add_done_callback(tasks.discard)
                if self._control.due(due):
                    self._tell()
                if self._control.stopped:
                    self._count = number + 1  # the consumer will receive no more than these
                    break
            sent_in = time.perf_counter() - (start + self._warm_count / spec.rate)
            result.sent_rate = max(0, self._count - self._warm_count) / max(sent_in, 1 / spec.rate)
            if result.sent_rate < 0.97 * spec.rate and not self._control.stopped:
                result.notes.append(
                    f"this machine sent only {result.sent_rate:,.0f} of {spec.rate:,.0f} records "
                    "a second: latencies include the wait for the load generator itself"
                )
            if tasks:
                await asyncio.wait(tasks, timeout=spec.drain)
            result.seconds = time.perf_counter() - (start + self._warm_count / spec.rate)
            try:
                await asyncio.wait_for(
                    reading, timeout=5.0 if self._control.stopped else spec.drain
                )
            except TimeoutError:
                result.notes.append("the consumer did not get everything in time")
            self._tell()

    def _tell(self) -> None:
        self._control.progress(
            "measure" if self._result.sent else "warm-up",
            sent=self._result.sent,
            acknowledged=self._result.acknowledged,
            buckets=self._acknowledged.buckets,
            latency_sum=self._acknowledged.total,
            end_to_end_buckets=self._consumed.buckets,
            end_to_end_sum=self._consumed.total,
        )

    async def _send(
        self, producer: pegel.AsyncProducer, value: bytes, partition: int, due: float, number: int
    ) -> None:
        measured = number >= self._warm_count
        self._result.sent += measured
        self._result.requests += measured
        try:
            await producer.send(self._spec.topic, value, partition=partition)
        except PegelError as error:
            name = type(error).__name__
            self._result.errors[name] = self._result.errors.get(name, 0) + 1
            if measured:
                self._result.failed += 1
                self._acknowledged.give_up(due)
                self._consumed.give_up(due)
            return
        if measured:
            self._result.acknowledged += 1
            self._result.bytes += len(value)
            self._acknowledged.add(time.perf_counter() - due)

    async def _read(self, consumer: pegel.AsyncConsumer) -> None:
        while self._seen < self._count:
            batch = await consumer.next_batch(timeout=1.0)
            now = time.perf_counter()
            for value in batch.values if batch is not None else ():
                number = int((value or b"")[:12])
                self._seen += 1
                due = self._due.pop(number, None)
                if due is None:
                    self._result.doubled += 1
                elif number >= self._warm_count:
                    self._consumed.add(now - due)
