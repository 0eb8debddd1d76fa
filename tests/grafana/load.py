"""Load for monitoring tests: our producers and a consumer, and their own metrics page."""

from __future__ import annotations

import threading
import time
from contextlib import ExitStack, suppress
from itertools import cycle

from prometheus_client import CollectorRegistry, MetricsHandler

import pegel
from dev.support.background import in_background
from dev.support.writer import Record, Writer
from pegel.metrics.clients import ClientCollector
from pegel.runtime.networks.threaded_http import ThreadedHttpServer

TOPIC, PARTITIONS = "orders", 3


class Load(ExitStack):
    """Writes with every acks setting and reads, during the ``with`` block."""

    def __init__(self, bootstrap):
        super().__init__()
        self._bootstrap = bootstrap
        self._reading = threading.Event()
        self._reading.set()

    def __enter__(self):
        registry = CollectorRegistry()
        registry.register(ClientCollector())
        server = ThreadedHttpServer(("127.0.0.1", 0), MetricsHandler.factory(registry))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.callback(server.server_close)
        self.callback(server.shutdown)
        self.address = f"127.0.0.1:{server.server_port}"
        self._client = self.enter_context(pegel.Client(self._bootstrap))
        config = {"min.insync.replicas": "2"}
        self._client.create_topic(TOPIC, partitions=PARTITIONS, replication=3, config=config)
        portions = [[Record(TOPIC, number, b"x" * 200)] * 20 for number in range(PARTITIONS)]
        self._checks = [self.enter_context(in_background(self._read))]
        for acks in ("all", 1, 0):
            writer = Writer(cycle(portions), 0.05, goes_on=True, acks=acks, linger_ms=5)
            self._checks.append(self.enter_context(writer.writing(self._bootstrap)))
        return self

    def run(self, seconds):
        """Lets the load run for a while: rates need several scrapes."""
        time.sleep(seconds)
        for check in self._checks:
            check()

    def stop_reading(self):
        self._reading.clear()

    def read_on(self):
        self._reading.set()

    def _read(self, stopped):
        with self._client.consumer(TOPIC, group="billing") as consumer:
            while not stopped.is_set():
                if self._reading.wait(0.05):
                    with suppress(pegel.PegelError):
                        consumer.next_batch(timeout=0.2)
