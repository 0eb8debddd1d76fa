"""A confluent-kafka consumer that reads "orders" until SIGTERM. Its argument is JSON settings.

Each consumer has a process of its own, because ``close()`` can hang during a rebalance, with any
broker, and then freezes all threads of Python (librdkafka's issue 4884).
"""

from __future__ import annotations

import json
import signal
import sys
from contextlib import closing
from threading import Event

from confluent_kafka import Consumer


def main() -> None:
    stopped = Event()
    signal.signal(signal.SIGTERM, lambda *_: stopped.set())
    with closing(Consumer(json.loads(sys.argv[1]))) as consumer:
        consumer.subscribe(["orders"])
        while not stopped.is_set():
            consumer.poll(1)


if __name__ == "__main__":
    main()
