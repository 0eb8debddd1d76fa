"""A member of a group that delivers parcels; if a courier does not answer, it tries again later."""

from __future__ import annotations

import os
import signal
import sys
import time
from collections import Counter
from pathlib import Path

import pegel

ATTEMPTS = 3
PAUSE = 0.2


def deliver(parcel: str, log: Path) -> None:
    """Couriers miss the first two calls for every 50th parcel, and never take every 70th."""
    number = int(parcel)
    if number % 70 == 0:
        raise ConnectionError
    if number % 50 == 0:
        for call in (1, 2):
            try:
                (log / f"{parcel}-{call}").touch(exist_ok=False)
            except FileExistsError:
                continue
            raise ConnectionError
    with (log / "delivered").open("a") as file:
        file.write(f"{parcel}\n")


def main(bootstrap: str, log: Path) -> None:
    waiting: dict[tuple[str, int], float] = {}  # paused partitions, and when to try them again
    attempts: Counter[tuple[str, int, int]] = Counter()
    with (
        pegel.Client(bootstrap) as client,
        client.consumer("parcels", group="delivery", offset_reset="earliest") as consumer,
    ):
        signal.signal(signal.SIGTERM, lambda *_: consumer.stop())
        print(os.getpid(), flush=True)
        while True:
            for partition in [p for p, due in waiting.items() if due <= time.monotonic()]:
                del waiting[partition]
                consumer.resume(partition)
            batch = consumer.next_batch(timeout=0.1)
            if batch is None and consumer.stopped:
                return
            for record in batch or ():
                parcel = (record.value or b"").decode()
                try:
                    deliver(parcel, log)
                except ConnectionError:
                    place = (record.topic, record.partition, record.offset)
                    attempts[place] += 1
                    if attempts[place] == ATTEMPTS:
                        client.send("lost-parcels", record.value, key=record.key)
                        continue
                    partition = (record.topic, record.partition)
                    consumer.pause(partition)
                    consumer.seek(partition, record.offset)
                    waiting[partition] = time.monotonic() + PAUSE
                    break


main(sys.argv[1], Path(sys.argv[2]))
