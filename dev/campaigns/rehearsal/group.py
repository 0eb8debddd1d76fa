"""A consumer group that reads beside the operator's steps."""

from __future__ import annotations

import threading
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any

import pegel
from dev.campaigns.rehearsal.hosts import until
from dev.support.load import ThreadedLoad, numbered


@contextmanager
def group_reading(
    load: ThreadedLoad, bootstrap: str, topic: str, login: Mapping[str, Any]
) -> Iterator[None]:
    """At the end of the block, the group must have read all that ``load`` had acknowledged."""
    seen: set[bytes] = set()
    stopped = threading.Event()

    def read() -> None:
        with (
            pegel.Client(bootstrap, **login) as client,
            client.consumer(topic, group="billing", offset_reset="earliest") as consumer,
        ):
            while not stopped.is_set():
                for batch in consumer.next_batches(timeout=1):
                    seen.update(record.value for record in batch)

    with ThreadPoolExecutor(1) as pool:
        reading = pool.submit(read)
        try:
            yield
            wanted = {numbered(p, n) for p, count in enumerate(load.sent) for n in range(count)}
            until(lambda: reading.done() or wanted <= seen, "the group has read all records")
        finally:
            stopped.set()
        reading.result()
