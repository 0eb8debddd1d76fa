"""Consumes with librdkafka in a thread, and times when the records of a load arrive."""

from __future__ import annotations

import threading
import time
from array import array
from collections.abc import Mapping
from typing import Any

from pegel.errors import PegelError
from pegel_bench.load.access import of_librdkafka
from pegel_bench.load.latencies import Latencies
from pegel_bench.load.spec import Load

_POLL_SECONDS = 0.05


class Reader:
    """Reads each partition from its offset in ``starts``, and is at the end of all once created.

    Attributes:
        latencies: from the due time of each expected record until its arrival.

    Raises:
        PegelError: the consumer has failed, or could not reach the ends in time.
    """

    def __init__(self, spec: Load, starts: Mapping[int, int]) -> None:
        from confluent_kafka import Consumer, TopicPartition

        self.latencies = Latencies()
        self._lock = threading.Lock()
        self._starts, self._positions = dict(starts), dict(starts)
        # A record may arrive before its acknowledgement says when it was due. So these are the
        # times of all arrivals, by partition and offset; 0 for what retention has deleted.
        self._arrivals = {partition: array("d") for partition in starts}
        self._expected: dict[tuple[int, int], float] = {}
        self._starting = set(starts)
        self._has_started, self._is_closed = threading.Event(), threading.Event()
        self._failure = ""
        self._consumer = Consumer(
            {
                "bootstrap.servers": spec.bootstrap,
                **of_librdkafka(),
                "group.id": spec.topic,  # required, although the consumer joins no group
                "enable.auto.commit": False,
                "enable.partition.eof": True,
                "auto.offset.reset": "earliest",
            }
        )
        self._consumer.assign([TopicPartition(spec.topic, *start) for start in starts.items()])
        self._thread = threading.Thread(target=self._read, name="consumer", daemon=True)
        self._thread.start()
        if starts and not self._has_started.wait(spec.drain):
            self.close()
            raise PegelError(
                self._failure or f"librdkafka's consumer had not started after {spec.drain:g} s"
            )

    def expect(self, partition: int, offset: int, due: float) -> None:
        """Time the record at this offset, which may have arrived already."""
        with self._lock:
            if offset >= self._positions[partition]:
                self._expected[partition, offset] = due
            elif (at := self._arrivals[partition][offset - self._starts[partition]]) > 0:
                self.latencies.add(at - due)

    def unread(self, ends: Mapping[int, int]) -> int:
        """Count the records before these offsets that have not arrived."""
        return sum(max(0, end - self._positions[partition]) for partition, end in ends.items())

    def progress(self) -> dict[str, object]:
        with self._lock:
            buckets, total = list(self.latencies.buckets), self.latencies.total
        return {"end_to_end_buckets": buckets, "end_to_end_sum": total}

    def close(self) -> None:
        self._is_closed.set()
        self._thread.join()
        self._consumer.close()

    def _read(self) -> None:
        while not self._is_closed.is_set():
            message: Any = self._consumer.poll(_POLL_SECONDS)
            if message is None:
                continue
            if (error := message.error()) is None:
                self._on_record(message.partition(), message.offset())
            else:
                self._on_error(error, message.partition())

    def _on_record(self, partition: int, offset: int) -> None:
        now = time.perf_counter()
        with self._lock:
            if (deleted := offset - self._positions[partition]) < 0:  # the log was truncated
                return
            self._arrivals[partition].extend([0.0] * deleted + [now])
            if due := self._expected.pop((partition, offset), None):
                self.latencies.add(now - due)
            self._positions[partition] = offset + 1

    def _on_error(self, error: Any, partition: int) -> None:
        if error.name() != "_PARTITION_EOF":
            self._failure = f"librdkafka's consumer says: {error.str()}"
            return
        self._starting.discard(partition)
        if not self._starting:
            self._has_started.set()
