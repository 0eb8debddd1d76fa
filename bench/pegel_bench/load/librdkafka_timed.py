"""Produces with librdkafka, and times each request until its last record is acknowledged.

A request is ``batch_records`` calls of ``produce`` for one partition; librdkafka forms the batches.
"""

from __future__ import annotations

import contextlib
import math
import random
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from itertools import islice
from typing import Any

from pegel_bench.load.blocking_client import BlockingClient
from pegel_bench.load.budget import Allowance
from pegel_bench.load.control import Control
from pegel_bench.load.latencies import Latencies
from pegel_bench.load.ledger import Ledger
from pegel_bench.load.librdkafka import new_producer
from pegel_bench.load.librdkafka_reader import Reader
from pegel_bench.load.replication import await_replicas
from pegel_bench.load.spec import EndToEndLoad, LoadResult, ProduceLoad
from pegel_bench.load.values import Values
from pegel_bench.load.verification import check
from pegel_bench.shared.processes import total_cpu_seconds

_IDLE_WAIT = 0.05
# librdkafka waits for whole milliseconds, so shorter waits are sleeps of this many seconds.
_SHORT_WAIT = 0.00005
_MILLISECOND = 0.001
_INTERRUPTED_DRAIN = 5.0


def run(spec: ProduceLoad, control: Control) -> LoadResult:
    """An ``EndToEndLoad`` also has a consumer. Raises OSError, PegelError."""
    with contextlib.ExitStack() as stack:
        client = stack.enter_context(contextlib.closing(BlockingClient(spec.bootstrap)))
        client.leaders(spec.topic, spec.partitions)
        # --costs uses a topic twice.
        starts = client.end_offsets(spec.topic, spec.own_partitions)
        reader = None
        if isinstance(spec, EndToEndLoad):
            reader = stack.enter_context(contextlib.closing(Reader(spec, starts)))
        return _TimedProduce(spec, control, client, starts, reader).run()


@dataclass(slots=True)
class _Request:
    due: float
    is_measured: bool
    unanswered: int  # records
    has_failed: bool = False


class _TimedProduce:
    def __init__(
        self,
        spec: ProduceLoad,
        control: Control,
        client: BlockingClient,
        starts: dict[int, int],
        reader: Reader | None,
    ) -> None:
        self._spec, self._control, self._client, self._reader = spec, control, client, reader
        self._result = LoadResult()
        self._producer = new_producer(spec, self._result, {"linger.ms": spec.linger_ms})
        self._values = Values(spec).endless(random.Random(spec.seed))
        self._latencies, self._behind = Latencies(), Latencies()
        self._ledger, self._allowance = Ledger(), Allowance(spec)
        self._own = spec.own_partitions
        # By partition: the offset after the last record that was written.
        self._ends = Counter(starts)
        self._requests = self._in_flight = 0
        self._began = self._last_answer = self._cpu = self._broker_cpu = 0.0

    def run(self) -> LoadResult:
        from confluent_kafka import KafkaException

        spec, result = self._spec, self._result
        # Without the topic's metadata, the first records would wait for up to a second.
        self._producer.poll(0)  # asks for a token, if the login needs one
        with contextlib.suppress(KafkaException):  # the delivery reports name the problem
            self._producer.list_topics(spec.topic, timeout=spec.drain)
        self._control.wait_for_go()
        if spec.rate:
            self._open_loop()
        else:
            self._closed_loop()
        self._drain()
        now = time.perf_counter()
        if self._began:
            result.stop_clock(spec, self._began, self._last_answer)
            result.cpu_seconds = time.process_time() - self._cpu
            result.broker_cpu_seconds = total_cpu_seconds(spec.pids) - self._broker_cpu
            result.busy_share = result.cpu_seconds / (now - self._began) if spec.rate else 0.0
        result.behind_ms = self._behind.histogram.at(99) / 1000
        result.shortest_unacknowledged_ms = self._latencies.close(now)
        result.histogram = self._latencies.encode()
        result.interrupted = self._control.stopped
        if self._reader is not None:
            self._reader.latencies.close(now)
            result.second_histogram = self._reader.latencies.encode()
            result.unread = 0 if result.interrupted else self._reader.unread(self._ends)
        self._tell()
        check(self._client, spec, self._control, self._ledger, result)
        result.unread = max(0, result.unread - result.lost - result.unarrived)
        return result

    # -- the two loops

    def _open_loop(self) -> None:
        spec, result = self._spec, self._result
        start = time.perf_counter() + 0.005
        warm_count = int(spec.warm_up * spec.rate)
        count = math.ceil(spec.records / spec.batch_records) or int(spec.seconds * spec.rate)
        for number in range(warm_count + max(1, count)):
            due = start + number / spec.rate
            self._poll(0.0)
            while (left := due - time.perf_counter()) > 0 and not self._control.stopped:
                self._poll(left)
            if self._control.stopped:
                return
            if number == warm_count:
                self._begin(due)
            if self._began:
                self._behind.add(time.perf_counter() - due)
            self._send(due)
        result.sent_rate = result.requests / (time.perf_counter() - self._began)
        if result.sent_rate < 0.97 * spec.rate:
            result.notes.append(
                f"this machine sent only {result.sent_rate:,.0f} of {spec.rate:,.0f} requests a "
                "second: latencies include the wait for the load generator itself"
            )

    def _closed_loop(self) -> None:
        spec = self._spec
        if spec.warm_up and not spec.records:
            self._write_for(spec.warm_up)
            self._drain()  # work that is left over must not be measured
        if not self._control.stopped:
            self._begin(time.perf_counter())
            self._write_for(math.inf if spec.records else spec.seconds)
            self._result.notes += self._allowance.notes

    def _write_for(self, seconds: float) -> None:
        spec = self._spec
        window = spec.in_flight * spec.connections * len(self._own) or math.inf
        end = time.perf_counter() + seconds
        while (now := time.perf_counter()) < end and not self._control.stopped:
            if self._in_flight >= window:
                self._poll(_IDLE_WAIT)
            elif 0 < spec.records <= self._result.sent:
                return
            elif self._allowance.take(spec.batch_records):
                self._send(now)
                self._poll(0.0)
            else:
                return

    def _begin(self, now: float) -> None:
        self._allowance.end_warm_up()
        self._cpu, self._broker_cpu = time.process_time(), total_cpu_seconds(self._spec.pids)
        self._began = self._last_answer = now

    # -- sending and receiving

    def _send(self, due: float) -> None:
        from confluent_kafka import KafkaException

        spec, result = self._spec, self._result
        count = spec.batch_records
        if self._began:
            count = min(count, spec.records - result.sent) if spec.records else count
            result.requests += 1
            result.sent += count
        request = _Request(due, bool(self._began), count)
        partition = self._own[self._requests % len(self._own)]
        self._requests += 1
        self._in_flight += 1
        for value in islice(self._values, count):
            report = partial(self._on_delivery, request, len(value))
            while True:
                try:
                    self._producer.produce(
                        spec.topic, value, partition=partition, on_delivery=report
                    )
                except BufferError:  # message.timeout.ms makes room at the latest
                    self._poll(_IDLE_WAIT)
                    continue
                except KafkaException as error:  # such as a record that is too large
                    report(error.args[0], None)
                break

    def _on_delivery(self, request: _Request, size: int, error: Any, message: Any) -> None:
        now, result = time.perf_counter(), self._result
        request.unanswered -= 1
        self._in_flight -= not request.unanswered
        if error is not None:
            self._on_failure(request, error.name())
            return
        partition = message.partition()
        # acks=0 reports no offset, but no other load uses the partition.
        offset = message.offset() if self._spec.acks else self._ends[partition]
        if offset is not None and offset >= 0:  # the offset of a duplicate is unknown
            self._ledger.add(partition, offset, 1)
            self._ends[partition] = max(self._ends[partition], offset + 1)
        if not request.is_measured:
            return
        result.bytes += size
        result.acknowledged += bool(self._spec.acks)
        self._last_answer = now
        if not request.unanswered and not request.has_failed:
            if self._spec.acks:
                self._latencies.add(now - request.due)
            if self._reader is not None:
                self._reader.expect(partition, self._ends[partition] - 1, request.due)

    def _on_failure(self, request: _Request, reason: str) -> None:
        result = self._result
        result.failed += request.is_measured
        if request.has_failed:
            return
        request.has_failed = True
        result.errors[reason] = result.errors.get(reason, 0) + 1
        if request.is_measured:
            self._latencies.give_up(request.due)
            if self._reader is not None:
                self._reader.latencies.give_up(request.due)

    def _poll(self, seconds: float) -> None:
        """Wait for delivery reports, at most this long, and report progress if that is due."""
        seconds = min(seconds, _IDLE_WAIT)
        if seconds >= 2 * _MILLISECOND:
            self._producer.poll(seconds - _MILLISECOND)
        elif not self._producer.poll(0) and seconds:
            time.sleep(min(seconds, _SHORT_WAIT) if self._in_flight else seconds)
        if self._control.due(time.perf_counter()):
            self._tell()

    def _drain(self) -> None:
        """Wait for the acknowledgements, then for the replicas, and then for the consumer."""
        spec, result = self._spec, self._result
        self._poll_while(lambda: self._in_flight)
        if self._in_flight:
            self._producer.purge()  # so that the delivery reports say which records have failed
            self._producer.flush(_INTERRUPTED_DRAIN)
        if spec.acks >= 0:
            seconds, result.unreplicated = await_replicas(
                self._client, spec.topic, self._ends, spec.drain, self._poll
            )
            if spec.acks:
                result.replication_seconds = seconds
            else:
                self._last_answer = time.perf_counter()
        if (reader := self._reader) is not None:
            self._poll_while(lambda: reader.unread(self._ends))

    def _poll_while(self, waiting: Callable[[], int]) -> None:
        deadline = time.perf_counter() + self._spec.drain
        while waiting() and (now := time.perf_counter()) < deadline:
            if self._control.stopped:
                deadline = min(deadline, now + _INTERRUPTED_DRAIN)
            self._poll(_IDLE_WAIT)

    def _tell(self) -> None:
        consumed = {} if self._reader is None else self._reader.progress()
        self._control.tell(
            self._result, self._latencies, is_measuring=bool(self._began), **consumed
        )
