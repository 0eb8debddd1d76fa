"""The manual's loops, as processes, through a rolling restart, a killed broker and a new member."""

from __future__ import annotations

import os
import re
import subprocess
import sys
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress

import pytest

import pegel
from dev.support.manual import examples
from dev.support.processes import WAIT
from dev.support.waiting import wait_until
from pegel.testing import LocalCluster

pytestmark = [pytest.mark.process, pytest.mark.nightly]

# By their groups.
LOOPS = dict(zip(("shipping", "mailing", "invoicing"), examples("guides/services.md"), strict=True))
LOOPS["biller"] = examples("guides/transactions.md")[0]
RESULTS = {"invoicing": "receipts", "biller": "bills"}


class Service:
    """Copies of one program, which get the address of one broker."""

    def __init__(self, group, client, folder, stack):
        self.group, self._client, self._folder, self._stack = group, client, folder, stack
        self.processes = []

    def add_copy(self, address):
        number = len(self.processes)
        code = LOOPS[self.group].replace("localhost:9092,localhost:9093", address)
        assert address in code
        with (self._folder / f"{self.group}-{number}.out").open("w") as output:
            environment = os.environ | {"INSTANCE": str(number)}
            process = subprocess.Popen([sys.executable, "-c", code], stdout=output, env=environment)
        self.processes.append(self._stack.enter_context(process))
        self._stack.callback(process.kill)

    def has_committed(self, count):
        """Whether every copy has partitions, and the group has got this far."""
        assert [process.poll() for process in self.processes] == [None] * len(self.processes)
        with suppress(pegel.PegelError):
            members = self._client.admin.describe_group(self.group).members
            offsets = self._client.admin.group_offsets(self.group).values()
            reading = sum(bool(member.partitions) for member in members)
            return reading == len(self.processes) and sum(o.offset for o in offsets) >= count
        return False

    def results(self):
        if self.group not in RESULTS:
            text = "".join(path.read_text() for path in self._folder.glob(f"{self.group}-*.out"))
            return Counter(map(int, re.findall(r"processed b'(\d+)'", text)))
        found, options = Counter(), {"offset_reset": "earliest", "isolation": "read_committed"}
        with self._client.consumer(
            RESULTS[self.group], isolation="read_uncommitted"
        ) as uncommitted:
            ends = uncommitted.end_offsets()
        with self._client.consumer(RESULTS[self.group], **options) as consumer:
            while not consumer.reached(ends):
                for batch in consumer.next_batches(timeout=0.1):
                    found.update(int(value.split()[-1]) for value in batch.values)
        return found


@contextmanager
def writing(client):
    written, stop = [], threading.Event()

    def write():
        while not stop.wait(0.03):
            for topic in "baskets", "purchases":
                client.send(topic, b"%d" % len(written), partition=len(written) % 6)
            written.append(len(written))

    with ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            yield written
        finally:
            stop.set()
            writer.result()


def test_every_record_is_processed_and_exactly_once_with_transactions(tmp_path):
    with ExitStack() as stack:
        cluster = stack.enter_context(LocalCluster(brokers=3))
        client = stack.enter_context(pegel.Client(cluster.bootstrap))
        for topic in "baskets", "purchases", *RESULTS.values():
            client.create_topic(topic, partitions=6)
        services = [Service(group, client, tmp_path, stack) for group in LOOPS]

        def reach(count):
            wait_until(lambda: all(one.has_committed(count) for one in services), pause=0.2)

        def is_in_sync():
            topics = client.admin.list_topics()
            return all(len(p.isr) == 3 for topic in topics for p in topic.partitions)

        with writing(client) as written:
            for service in services * 2:
                service.add_copy(cluster.nodes[1].client)
            reach(20)
            for node in 1, 2, 3:
                cluster.terminate(node)
                reach(len(written) + 20)
                cluster.restart(node)
                wait_until(is_in_sync, pause=0.2)
            cluster.kill(1)
            reach(len(written) + 20)
            for service in services:
                service.add_copy(cluster.nodes[2].client)
            reach(len(written) + 20)
        reach(len(written))
        for service in services:
            for process in service.processes:
                process.terminate()
            assert [process.wait(WAIT) for process in service.processes] == [0, 0, 0]
            results = service.results()
            assert sorted(results) == written
            if service.group in RESULTS:
                assert set(results.values()) == {1}
