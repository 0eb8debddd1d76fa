"""The load of one round, and everything that its clients were promised and have read.

Probers write one record at a time to each partition, so a gap between two acknowledgements is a
time in which that partition was unavailable. Writers keep many records in flight, with Pegel's
client and, if installed, with librdkafka. A consumer reads everything.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import threading
import time
from collections.abc import Mapping
from importlib.util import find_spec
from random import Random
from types import MappingProxyType
from typing import Any

import pegel
from pegel.errors import PegelError
from pegel.producer.batch import Delivery
from pegel.testing.delivery import History, Place, Sent, Verdict, judge
from pegel_bench.chaos.background import cancel_all, places
from pegel_bench.load.access import access, of_librdkafka

DELIVERY_TIMEOUT = 90.0
STOP_TIMEOUT = 120.0
ABANDON_TIMEOUT = 5.0
PROBE_PAUSE = 0.010
WRITE_PAUSE = 0.004
IN_FLIGHT = 32
READ_WAIT = 30.0


class Load:
    """The producers, consumers and probers of one round.

    Runs in separate threads between ``start`` and ``stop``; times are of ``time.time``.

    ``calm``: factor for all pauses; it may be changed at any time. ``starts``: by partition, the
    end of older records, which are neither read nor judged.
    """

    def __init__(
        self,
        bootstrap: str,
        topic: str,
        partitions: int,
        seed: str,
        calm: float = 1.0,
        starts: Mapping[int, int] = MappingProxyType({}),
    ) -> None:
        self.history = History(deletes_old=bool(starts))
        self._starts = starts
        # By partition: when each record of its prober was acknowledged.
        self.acknowledged: dict[int, list[float]] = {p: [] for p in range(partitions)}
        # When each record of a prober was sent, and when it was acknowledged or given up.
        self.waits: list[tuple[float, float]] = []
        self.began = self.ended = 0.0
        # Records on which a client gave up, by error: they may or may not be in the log.
        self.gave_up: dict[str, int] = {}
        # Why Pegel's client ended prematurely; "" if it did not.
        self.failed = ""
        self.calm = calm
        self._bootstrap, self._topic = bootstrap, topic
        self._random = Random(seed)
        self._ends = threading.Event()
        # Set once nothing more is written: the offsets that the consumer must reach, and the
        # deadline.
        self._to_read: dict[int, int] | None = None
        self._read_until = 0.0
        # After a record has timed out, librdkafka may write duplicates of records in other
        # partitions; this happens with any broker.
        self._began_anew = False
        self._abandoned = False
        self._loop: asyncio.AbstractEventLoop | None = None
        self._orders: dict[tuple[str, int], int] = {}
        self._threads = [threading.Thread(target=self._pegel, daemon=True)]
        if find_spec("confluent_kafka"):
            self._threads.append(threading.Thread(target=self._librdkafka, daemon=True))

    def start(self) -> None:
        self.began = time.time()
        for thread in self._threads:
            thread.start()

    def stop(self) -> str:
        """Stop writing, wait for what is in flight; returns which clients hang, and where."""
        self.ended = time.time()
        self._ends.set()
        deadline = time.monotonic() + STOP_TIMEOUT
        for thread in self._threads:
            thread.join(max(0.0, deadline - time.monotonic()))
        hanging = []
        if self._threads[0].is_alive() and self._loop is not None:
            hanging.append(f"Pegel's: {places(self._loop)}")
        if any(thread.is_alive() for thread in self._threads[1:]):
            hanging.append("librdkafka")
        return ", ".join(hanging)

    def abandon(self) -> None:
        """Stop without a verdict, and without waiting for records in flight."""
        self._abandoned = True
        self._ends.set()
        deadline = time.monotonic() + ABANDON_TIMEOUT
        while self._threads[0].is_alive() and time.monotonic() < deadline:
            # The first call cancels the work, the next one its wait for records in flight.
            with contextlib.suppress(RuntimeError):  # the loop is already closed
                if self._loop is not None:
                    self._loop.call_soon_threadsafe(cancel_all)
            self._threads[0].join(0.2)

    def lag(self) -> float:
        """Seconds until the client's event loop runs a callback; 0 if it is not running."""
        ran, began = threading.Event(), time.monotonic()
        with contextlib.suppress(RuntimeError):  # the loop is already closed
            if self._loop is not None:
                self._loop.call_soon_threadsafe(ran.set)
                if ran.wait(ABANDON_TIMEOUT):
                    return time.monotonic() - began
        return 0.0

    def acknowledged_since(self, at: float) -> int:
        """The smallest number of acknowledgements since then, among all probers."""
        return min(sum(t > at for t in times[-200:]) for times in self.acknowledged.values())

    # -- Pegel's client. Each value is its own key, so that compacted topics accept and keep it.

    def _sent(self, producer: str, partition: int) -> Sent:
        order = self._orders[producer, partition] = self._orders.get((producer, partition), -1) + 1
        value = f"{producer}/{partition}/{order}".encode()
        return self.history.send(Sent(value, producer, (self._topic, partition), order))

    def _pegel(self) -> None:
        try:
            asyncio.run(self._run())
        except PegelError as error:
            self.failed = str(error)
        except asyncio.CancelledError:
            if not self._abandoned:
                raise

    async def _run(self) -> None:
        self._loop = asyncio.get_running_loop()
        async with pegel.AsyncClient(self._bootstrap, **access()) as client:
            reading = asyncio.create_task(self._read(client))
            await asyncio.gather(
                *(self._probe(client, partition) for partition in self.acknowledged),
                self._write(client),
            )
            self._read_until = time.monotonic() + READ_WAIT
            self._to_read = dict.fromkeys(self.acknowledged, -1)
            for sent in list(self.history.sent.values()):
                if sent.offset is not None:
                    partition = sent.place[1]
                    self._to_read[partition] = max(self._to_read[partition], sent.offset)
            await reading

    async def _probe(self, client: pegel.AsyncClient, partition: int) -> None:
        times = self.acknowledged[partition]
        async with client.producer(acks="all", delivery_timeout=DELIVERY_TIMEOUT) as producer:
            while not self._ends.is_set():
                sent, sent_at = self._sent("prober", partition), time.time()
                delivery = await producer.send_soon(
                    self._topic, sent.value, key=sent.value, partition=partition
                )
                if await self._settled(delivery, sent):
                    times.append(time.time())
                self.waits.append((sent_at, time.time()))
                await asyncio.sleep(PROBE_PAUSE * self.calm)

    async def _write(self, client: pegel.AsyncClient) -> None:
        running: set[asyncio.Task[bool]] = set()
        async with client.producer(
            acks="all", linger_ms=2, delivery_timeout=DELIVERY_TIMEOUT
        ) as producer:
            while not self._ends.is_set():
                sent = self._sent("writer", self._random.randrange(len(self.acknowledged)))
                delivery = await producer.send_soon(
                    self._topic, sent.value, key=sent.value, partition=sent.place[1]
                )
                task = asyncio.create_task(self._settled(delivery, sent))
                running.add(task)
                task.add_done_callback(running.discard)
                while len(running) >= IN_FLIGHT and not self._ends.is_set():
                    await asyncio.wait(running, timeout=0.1, return_when=asyncio.FIRST_COMPLETED)
                await asyncio.sleep(WRITE_PAUSE * self.calm)
            if running:
                await asyncio.wait(running)

    async def _settled(self, delivery: Delivery, sent: Sent) -> bool:
        try:
            where = await delivery
        except (PegelError, TimeoutError) as error:
            self._on_given_up(type(error).__name__)
            return False
        sent.offset, sent.acknowledged = where.offset, True
        return True

    def _on_given_up(self, name: str) -> None:
        self.gave_up[name] = self.gave_up.get(name, 0) + 1

    async def _read(self, client: pegel.AsyncClient) -> None:
        """Read everything: what was read must not change, and reading must make progress."""
        places: list[Place] = [(self._topic, partition) for partition in self.acknowledged]
        while not self._has_read_all():
            parts: dict[Place, list[tuple[int, bytes]]] = {place: [] for place in places}
            for place, part in parts.items():
                self.history.reads["reader", place].append(part)
            with contextlib.suppress(PegelError, TimeoutError):
                async with client.consumer(partitions=places, offset_reset="earliest") as consumer:
                    for partition, offset in self._starts.items():
                        consumer.seek((self._topic, partition), offset)
                    while not self._has_read_all():
                        batch = await consumer.next_batch(timeout=0.2)
                        if batch is not None:
                            read = zip(batch.offsets, batch.values, strict=True)
                            parts[batch.topic, batch.partition] += ((o, v or b"") for o, v in read)

    def _has_read_all(self) -> bool:
        """Whether the consumer may stop: it has read what was acknowledged, or never will."""
        if self._to_read is None:
            return False
        for partition, wanted in self._to_read.items():
            reached = self.history.read_to("reader", (self._topic, partition)) - 1
            if reached < wanted:
                if time.monotonic() < self._read_until:
                    return False
                self.failed = (
                    f"the reader of {self._topic}-{partition} is stuck at offset {reached}, "
                    f"{wanted} was acknowledged {READ_WAIT:g} s ago"
                )
        return True

    # -- librdkafka

    def _librdkafka(self) -> None:
        from confluent_kafka import KafkaError, KafkaException, Producer

        silent = logging.getLogger("pegel.chaos.librdkafka")
        silent.disabled = True
        producer = Producer(
            {
                "bootstrap.servers": self._bootstrap,
                **of_librdkafka(),
                "enable.idempotence": True,
                "linger.ms": 2,
                "message.timeout.ms": int(DELIVERY_TIMEOUT * 1000),
            },
            logger=silent,
        )

        def on_delivery(sent: Sent) -> Any:
            def told(error: Any, message: Any) -> None:
                if error is not None:
                    self._on_given_up(f"librdkafka {error.name()}")
                    self._began_anew |= error.code() == KafkaError._MSG_TIMED_OUT
                else:
                    sent.offset, sent.acknowledged = message.offset(), True

            return told

        random = Random(self._topic)
        while not self._ends.is_set():
            sent = self._sent("librdkafka", random.randrange(len(self.acknowledged)))
            try:
                producer.produce(
                    self._topic,
                    sent.value,
                    key=sent.value,
                    partition=sent.place[1],
                    on_delivery=on_delivery(sent),
                )
            except (BufferError, KafkaException) as error:
                self._on_given_up(f"librdkafka {type(error).__name__}")
            try:
                producer.poll(0)
            except KafkaException as error:  # it cannot continue: a guarantee was violated
                self.failed = f"librdkafka: {error.args[0].str()}"
                return
            time.sleep(WRITE_PAUSE * self.calm)
        if not self._abandoned:
            producer.flush(STOP_TIMEOUT)

    # -- verdict

    def verdict(self) -> Verdict:
        """Read the whole topic and check it.

        Raises:
            PegelError: it cannot be read to the end.
        """
        asyncio.run(self._read_everything())
        if self._began_anew:
            self.history.allow_twice("librdkafka")
        return judge(self.history)

    async def _read_everything(self) -> None:
        places: list[Place] = [(self._topic, partition) for partition in self.acknowledged]
        async with pegel.AsyncClient(self._bootstrap, **access()) as client:
            await read_final(client, self.history, places, READ_WAIT, self._starts)


async def read_final(
    client: pegel.AsyncClient,
    history: History,
    places: list[Place],
    timeout: float,
    starts: Mapping[int, int] = MappingProxyType({}),
) -> None:
    """Read these partitions into the history, from ``starts`` to their ends. Raises PegelError."""
    history.final = {place: [] for place in places}
    async with client.consumer(partitions=places, offset_reset="earliest") as reader:
        firsts, ends = await reader.beginning_offsets(), await reader.end_offsets()
        for place, first in firsts.items():
            start = max(first, starts.get(place.partition, 0))
            history.log_starts[place.topic, place.partition] = start
            reader.seek(place, start)
            if ends[place] == start:  # being certain that nothing will come takes long
                del ends[place]
        while not reader.reached(ends):
            batch = await reader.next_batch(timeout=timeout)
            if batch is None:
                raise PegelError(f"{places[0][0]} cannot be read to its end")
            history.final[batch.topic, batch.partition] += [
                (offset, value or b"")
                for offset, value in zip(batch.offsets, batch.values, strict=True)
            ]
