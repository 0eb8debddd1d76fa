"""``python -m … CLIENT ROLE BOOTSTRAP TOPIC KEY=VALUE…``: one client.

It says ``ready`` once it works. It measures from the first line on that comes in, and at the second
it says the longest wait in seconds, and how many records failed. A producer writes to each
partition twenty times a second, and waits for acknowledgements. A consumer compares the time at
which it has a record with that at which the leader appended it.
"""

from __future__ import annotations

import asyncio
import os
import sys
import threading
import time
from collections.abc import Callable, Mapping

import pegel
from dev.compatibility.vanished import PARTITIONS

INTERVAL = 0.05


class Waits:
    """The longest wait; an unfinished one counts up to now."""

    def __init__(self) -> None:
        self.longest = 0.0
        self.failed = 0
        self._open: dict[int, float] = {}
        self._number = 0
        self._ready = False
        self._began_at = float("inf")

    def measure(self) -> None:
        """Starts to measure, without the start-up time."""
        self._began_at = time.monotonic()

    def begin(self) -> int:
        self._number += 1
        self._open[self._number] = time.monotonic()
        return self._number

    def end(self, number: int, *, failed: bool) -> None:
        self.note(self._open.pop(number))
        self.failed += failed

    def note(self, began: float) -> None:
        """Records the end of a wait that began then."""
        if not self._ready:
            self._ready = True
            print("ready", flush=True)
        if began >= self._began_at:
            self.longest = max(self.longest, time.monotonic() - began)

    def tell(self) -> None:
        for began in list(self._open.values()):
            self.note(began)
        print(f"{self.longest:.2f} {self.failed}", flush=True)


def monotonic(wall_ms: int) -> float:
    return time.monotonic() - (time.time() - wall_ms / 1000)


def read_with_librdkafka(
    bootstrap: str, topic: str, settings: Mapping[str, str], waits: Waits
) -> None:
    from confluent_kafka import OFFSET_END, Consumer, TopicPartition

    consumer = Consumer(
        {"bootstrap.servers": bootstrap, "group.id": "none", "log_level": 0, **settings}
    )
    consumer.assign([TopicPartition(topic, p, OFFSET_END) for p in range(PARTITIONS)])
    while True:
        message = consumer.poll(0.1)
        if message is not None and not message.error():
            waits.note(monotonic(message.timestamp()[1]))


def write_with_librdkafka(
    bootstrap: str, topic: str, settings: Mapping[str, str], waits: Waits
) -> None:
    from confluent_kafka import Producer

    producer = Producer({"bootstrap.servers": bootstrap, "log_level": 0, **settings})

    def on_delivery(number: int) -> Callable[[object, object], None]:
        return lambda error, _: waits.end(number, failed=error is not None)

    while True:
        for partition in range(PARTITIONS):
            callback = on_delivery(waits.begin())
            producer.produce(topic, b"x", partition=partition, on_delivery=callback)
        producer.poll(INTERVAL)
        time.sleep(INTERVAL / 2)


def read_with_pegel(bootstrap: str, topic: str, settings: Mapping[str, str], waits: Waits) -> None:
    async def main() -> None:
        async with pegel.AsyncClient(bootstrap, options=_options(settings)) as client:
            partitions = [(topic, p) for p in range(PARTITIONS)]
            async with client.consumer(partitions=partitions) as consumer:
                async for record in consumer:
                    waits.note(monotonic(record.timestamp))

    asyncio.run(main())


def write_with_pegel(bootstrap: str, topic: str, settings: Mapping[str, str], waits: Waits) -> None:
    async def main() -> None:
        async with pegel.AsyncClient(bootstrap, options=_options(settings)) as client:

            async def send(partition: int) -> None:
                number, failed = waits.begin(), True
                try:
                    await client.send(topic, b"x", partition=partition)
                    failed = False
                except pegel.PegelError:
                    pass
                waits.end(number, failed=failed)

            running = set()
            while True:
                running |= {asyncio.create_task(send(p)) for p in range(PARTITIONS)}
                running = {task for task in running if not task.done()}
                await asyncio.sleep(INTERVAL)

    asyncio.run(main())


def _options(settings: Mapping[str, str]) -> pegel.ClientOptions:
    return pegel.ClientOptions(**{key: float(value) for key, value in settings.items()})  # type: ignore[arg-type]


WORK = {
    ("librdkafka", "write"): write_with_librdkafka,
    ("librdkafka", "read"): read_with_librdkafka,
    ("pegel", "write"): write_with_pegel,
    ("pegel", "read"): read_with_pegel,
}


def main() -> None:
    client, role, bootstrap, topic, *pairs = sys.argv[1:]
    settings = dict(pair.split("=", 1) for pair in pairs)
    waits = Waits()

    def end() -> None:
        sys.stdin.readline()
        waits.measure()
        sys.stdin.readline()
        waits.tell()
        os._exit(0)  # requests in flight may take a minute

    threading.Thread(target=end, daemon=True).start()
    WORK[client, role](bootstrap, topic, settings, waits)


if __name__ == "__main__":
    main()
