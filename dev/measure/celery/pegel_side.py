"""The jobs of Pegel: a worker, or a program that sends some."""

from __future__ import annotations

import struct
import sys
import time

import pegel
from dev.measure.celery.measured import PREFETCH, send_at, work

_TIME = struct.Struct("<d")


def do_jobs(client: pegel.Client, topic: str) -> None:
    """Until the process ends."""
    with client.queue(topic, group=topic, prefetch=PREFETCH) as queue:
        for job in queue:
            work(*_TIME.unpack(job.value or b""))


def send_jobs(client: pegel.Client, topic: str, rate: float, count: int) -> None:
    """Without a rate, all at once."""
    if rate:
        send_at(rate, count, lambda due: client.send(topic, _TIME.pack(due)))
    else:
        client.send_many(topic, [_TIME.pack(time.monotonic())] * count)


if __name__ == "__main__":
    bootstrap, name, *rest = sys.argv[1:]
    with pegel.Client(bootstrap) as connected:
        if rest:
            send_jobs(connected, name, float(rest[0]), int(rest[1]))
        else:
            do_jobs(connected, name)
