"""Sends one record at a time while a broker fails: for how long is none acknowledged?

There are three observers: a prober that asks every node, and so sees the cluster's behaviour rather
than that of a client library; Pegel's client; and librdkafka with its default settings. Every value
is a number, so that the log shows afterwards which acknowledged records are missing or duplicated.
"""

from __future__ import annotations

import asyncio
import socket
import time
from collections import Counter, deque
from typing import Any

import pegel
from pegel.errors import PegelError, error_name
from pegel.protocol.codec import encode_request
from pegel.protocol.messages.produce import PartitionProduceData, ProduceRequest, TopicProduceData
from pegel.protocol.record_batch.batch import iter_batches
from pegel.protocol.record_batch.decode import decode_batch
from pegel.protocol.record_batch.encode import encode_batch
from pegel.runtime.processes.readiness import readable
from pegel_bench.load.access import access, of_librdkafka
from pegel_bench.load.blocking_client import Address, BlockingClient
from pegel_bench.load.control import Control
from pegel_bench.load.spec import LoadResult, ProbeLoad, reason_of
from pegel_bench.load.wire import (
    CLIENT_ID,
    PRODUCE_VERSION,
    Receiver,
    answer_offset,
    connect,
    read_answer,
)

# How long the prober waits for a response before it asks the other nodes as well.
_TIMEOUT = 0.02
_FETCH_BYTES = 4 * 1024 * 1024
_READ_WAIT = 30.0
# Without acks=all, the last records can be read only some time after their acknowledgement.
_REPLICATION_WAIT = 1.0


def run(spec: ProbeLoad, control: Control) -> LoadResult:
    """Send records at ``spec.rate`` for ``spec.seconds``. Raises OSError, PegelError."""
    client = BlockingClient(spec.bootstrap)
    addresses = client.addresses()
    control.wait_for_go()
    if spec.driver == "pegel":
        probe: _Probe = _OwnProbe(spec, control)
    elif spec.driver == "librdkafka":
        probe = _LibrdkafkaProbe(spec, control)
    else:
        probe = _EveryNodeProbe(spec, control, addresses)
    probe.work()
    probe.result.interrupted = control.stopped
    if not control.stopped:
        if spec.client_acks != "all":
            time.sleep(_REPLICATION_WAIT + 4 * spec.delay_ms / 1000)
        probe.compare(client)
    client.close()
    return probe.result


class _Probe:
    """What the observers share: the numbers sent and acknowledged, and the check of the log."""

    # Without idempotence, a retry may cause a duplicate, which is then expected.
    may_double = False

    def __init__(self, spec: ProbeLoad, control: Control) -> None:
        self.spec, self.control = spec, control
        self.result = LoadResult()
        self.acknowledged: set[int] = set()
        self._mark = b"%d:" % spec.worker

    def work(self) -> None:
        raise NotImplementedError

    def value(self, number: int) -> bytes:
        return self._mark + b"%d" % number

    def on_acknowledged(self, number: int, sent_at: float) -> None:
        now = time.monotonic()
        self.acknowledged.add(number)
        self.result.acknowledged += 1
        self.result.series.append((now, now - sent_at))

    def on_failed(self, name: str) -> None:
        self.result.failed += 1
        self.result.errors[name] = self.result.errors.get(name, 0) + 1

    def tick(self) -> bool:
        """Call this for each record: reports progress, and returns whether to stop."""
        self.result.watched_until = time.monotonic()
        now = time.perf_counter()
        if self.control.due(now):
            self.control.progress(
                "measure", sent=self.result.sent, acknowledged=self.result.acknowledged
            )
        return self.control.stopped

    def compare(self, client: BlockingClient) -> None:
        """Read the whole log to find acknowledged values that are missing or duplicated."""
        deadline = time.monotonic() + _READ_WAIT
        seen: Counter[int] = Counter()
        offset = end = 0
        while True:
            try:
                end = max(end, client.end_offset(self.spec.topic, 0))
                if offset >= end:
                    break
                records = client.fetch(self.spec.topic, 0, offset, _FETCH_BYTES)
            except (OSError, PegelError):
                if time.monotonic() > deadline:
                    raise
                time.sleep(0.05)
                continue
            for position, header in iter_batches(records):
                offset = header.next_offset
                if header.is_control:
                    continue
                for value in decode_batch(records, position).values:
                    if value and value.startswith(self._mark):
                        seen[int(value[len(self._mark) :])] += 1
        self.result.lost = sum(1 for n in self.acknowledged if not seen[n])
        doubled = sum(count - 1 for count in seen.values() if count > 1)
        if self.may_double or self.spec.client_acks != "all":
            if doubled:
                self.result.notes.append(
                    f"{doubled} records were written twice by retries without idempotence"
                )
        else:
            self.result.doubled = doubled
        self.result.verified = True


class _EveryNodeProbe(_Probe):
    """Plain sockets to all nodes; whichever accepts the record is the leader."""

    may_double = True

    def __init__(self, spec: ProbeLoad, control: Control, addresses: list[Address]) -> None:
        super().__init__(spec, control)
        self._addresses = addresses
        self._links: dict[Address, socket.socket] = {}
        self._receivers: dict[Address, Receiver] = {}
        self._waiting: dict[Address, deque[tuple[int, float]]] = {}
        self._at = answer_offset(spec.topic)
        self._leader: Address | None = None
        # With acks=all, a record may wait for a fetch that is on its way, and then for its own.
        self._patience = _TIMEOUT + 4 * spec.delay_ms / 1000 * (spec.acks < 0)

    def work(self) -> None:
        spec = self.spec
        number = 0
        end = time.monotonic() + spec.seconds
        while (now := time.monotonic()) < end and not self.tick():
            self._ask(number, now)
            number += 1
            left = now + 1 / spec.rate - time.monotonic()
            if left > 0:
                self._poll(left, forever=True)
        self._poll(0.2 + self._patience, forever=True)
        for link in self._links.values():
            link.close()

    def _ask(self, number: int, now: float) -> None:
        """Ask the known leader first; after a moment of silence, or an error, ask everybody."""
        self.result.sent += 1
        frame = self._frame(number)
        before = self.result.acknowledged
        if self._leader is not None and self._send(self._leader, frame, number, now):
            self._poll(self._patience)
            if self.result.acknowledged > before:
                return
        self._leader = None
        for address in self._addresses:
            self._send(address, frame, number, now)
        self._poll(self._patience)

    def _send(self, address: Address, frame: bytes, number: int, now: float) -> bool:
        waiting = self._waiting.setdefault(address, deque())
        if len(waiting) > 50:  # it does not respond
            return False
        try:
            link = self._links.get(address)
            if link is None:
                link = self._links[address] = connect(address)
                self._receivers[address] = Receiver(65536)
            link.send(frame)
        except OSError:
            self._drop(address)
            return False
        waiting.append((number, now))
        return True

    def _drop(self, address: Address) -> None:
        link = self._links.pop(address, None)
        if link is not None:
            link.close()
        self._waiting.pop(address, None)
        if self._leader == address:
            self._leader = None

    def _poll(self, seconds: float, *, forever: bool = False) -> None:
        """Process responses until one is an acknowledgement, or for the whole time."""
        end = time.monotonic() + seconds
        before = self.result.acknowledged
        while (left := end - time.monotonic()) > 0:
            if not self._links or (self.result.acknowledged > before and not forever):
                break
            ready = readable(self._links.values(), left)
            for address, link in list(self._links.items()):
                if link in ready:
                    self._receive(address, link)
        if not self._links:
            time.sleep(max(0.0, min(0.005, end - time.monotonic())))

    def _receive(self, address: Address, link: socket.socket) -> None:
        frames = self._receivers[address].receive(link)
        if frames is None:
            self._drop(address)
            return
        for frame in frames:
            number, sent_at = self._waiting[address].popleft()
            error, _ = read_answer(frame, self._at)
            if not error:
                self._leader = address
                if number not in self.acknowledged:
                    self.on_acknowledged(number, sent_at)
            elif self._leader == address:
                self._leader = None
                self.on_failed(error_name(error))

    def _frame(self, number: int) -> bytes:
        batch = encode_batch([self.value(number)], timestamps=int(time.time() * 1000))
        data = [PartitionProduceData(index=0, records=batch)]
        request = ProduceRequest(
            transactional_id=None,
            acks=self.spec.acks,
            timeout_ms=30_000,
            topic_data=[TopicProduceData(name=self.spec.topic, partition_data=data)],
        )
        return b"".join(encode_request(request, PRODUCE_VERSION, number, CLIENT_ID))


class _OwnProbe(_Probe):
    """Pegel's producer, which is idempotent with acks=all."""

    def work(self) -> None:
        asyncio.run(self._work())

    async def _work(self) -> None:
        spec = self.spec
        async with (
            pegel.AsyncClient(spec.bootstrap, **access()) as client,
            client.producer(acks=spec.client_acks, delivery_timeout=60.0) as producer,
        ):
            tasks: set[asyncio.Task[None]] = set()
            end = time.monotonic() + spec.seconds
            number = 0
            while (now := time.monotonic()) < end and not self.tick():
                task = asyncio.create_task(self._send(producer, number, now))
                tasks.add(task)
                task.add_done_callback(tasks.discard)
                number += 1
                await asyncio.sleep(1 / spec.rate)
            if tasks:
                await asyncio.wait(tasks, timeout=30.0)

    async def _send(self, producer: pegel.AsyncProducer, number: int, now: float) -> None:
        self.result.sent += 1
        try:
            await producer.send(self.spec.topic, self.value(number), partition=0)
        except PegelError as error:
            self.on_failed(reason_of(error))
        else:
            self.on_acknowledged(number, now)


class _LibrdkafkaProbe(_Probe):
    """librdkafka with its defaults; with acks=all idempotent, so that duplicates are its fault."""

    def work(self) -> None:
        from confluent_kafka import Producer

        spec = self.spec
        producer = Producer(
            {
                "bootstrap.servers": spec.bootstrap,
                "acks": spec.acks,
                "enable.idempotence": spec.client_acks == "all",
                **of_librdkafka(),
            }
        )
        end = time.monotonic() + spec.seconds
        number = 0
        while (now := time.monotonic()) < end and not self.tick():
            self.result.sent += 1

            def delivered(error: Any, _: Any, number: int = number, at: float = now) -> None:
                if error is not None:
                    self.on_failed(str(error))
                else:
                    self.on_acknowledged(number, at)

            producer.produce(spec.topic, self.value(number), partition=0, on_delivery=delivered)
            number += 1
            producer.poll(1 / spec.rate)
        producer.flush(30.0)
