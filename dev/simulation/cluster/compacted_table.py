"""A compacted topic that is read from each of its replicas, mostly from their files.

One follower is cut off for long enough that the records which it lacks are compacted meanwhile, so
its reader waits in a gap when it returns.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import count
from random import Random
from unittest.mock import patch

import pegel
from dev.simulation.cluster.cluster import CLIENT_PORT, Cluster
from dev.simulation.cluster.faults import later
from dev.simulation.cluster.workload import DELIVERY_TIMEOUT, common_config
from pegel.cluster.network.pool import Endpoint
from pegel.errors import PegelError
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import fetch as f
from pegel.protocol.record_batch.batch import iter_batches
from pegel.protocol.record_batch.decode import decode_batch
from pegel_broker.log.directory import log_directory

TOPIC = "table"
# Seeds with this remainder by eight have the topic.
REMAINDER = 1
CUT_OFF_FOR = 7.0  # seconds; the log cleaner runs every two


def has_table(seed: int) -> bool:
    return seed % 8 == REMAINDER


@contextmanager
def few_batches_in_memory(seed: int) -> Iterator[None]:
    """Written batches leave memory at once, as they do on a busy broker."""
    if has_table(seed):
        with patch.object(log_directory, "TAIL_CACHE_BYTES", 0):
            yield
    else:
        yield


class Table:
    """``tables``: what the reader of each node knows. ``positions``: how far it has read."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.tables: dict[int, dict[bytes | None, bytes | None]] = {}
        self.positions: dict[int, int] = {}

    async def prepare(self, client: pegel.AsyncClient) -> None:
        config: dict[str, str | int] = {
            "cleanup.policy": "compact",
            "min.cleanable.dirty.ratio": "0.01",
            "min.insync.replicas": 2,
            "segment.ms": 500,
            **common_config(),
        }
        await client.create_topic(TOPIC, partitions=1, replication=3, config=config)

    def start(self) -> list[asyncio.Task[None]]:
        cluster = self.cluster
        loop, client, r = cluster.client("work-1")
        tasks = [loop.start(self._write(client, r))]
        replicas = cluster.image().topics_by_name[TOPIC].partitions[0].replicas
        for n in replicas:
            self.tables[n], self.positions[n] = {}, 0
            loop, client, _ = cluster.client("work-2")
            tasks.append(loop.start(self._read(client, n)))
        later(cluster, 1.0 + 6.0 * r.random(), self._cut_off, (replicas[0], r.choice(replicas[1:])))
        return tasks

    def _cut_off(self, link: tuple[int, int]) -> None:
        leader, follower = (self.cluster.nodes[n].name for n in link)
        network = self.cluster.network
        self.cluster.note(f"FAULT {follower} cannot fetch from {leader}")
        network.cut(follower, leader, CLIENT_PORT)
        later(self.cluster, CUT_OFF_FOR, lambda _: network.mend(follower, leader, CLIENT_PORT))

    async def _write(self, client: pegel.AsyncClient, r: Random) -> None:
        """Most records replace an earlier one. The others stay, so no reader may skip them."""
        async with client.producer(acks="all", delivery_timeout=DELIVERY_TIMEOUT) as producer:
            for number in count():
                if self.cluster.work_ends:
                    return
                key = b"once-%d" % number if r.random() < 0.1 else b"again"
                try:
                    await producer.send(TOPIC, b"%d" % number, key=key)
                except (PegelError, TimeoutError) as error:
                    self.cluster.note(f"{TOPIC} gave up {number}: {type(error).__name__}")
                await asyncio.sleep(0.6 * r.random())

    async def _read(self, client: pegel.AsyncClient, n: int) -> None:
        """Read from node ``n`` only, whether it leads or follows."""
        cluster, endpoint = self.cluster, Endpoint(n, f"n{n}", CLIENT_PORT)
        topic_id = cluster.image().topics_by_name[TOPIC].topic_id
        while not cluster.work_ends:
            offset = self.positions[n]
            wanted = f.FetchPartition(fetch_offset=offset, partition_max_bytes=1_000)
            request = f.FetchRequest(
                max_wait_ms=2_000,
                min_bytes=1,
                topics=[f.FetchTopic(topic=TOPIC, topic_id=topic_id, partitions=[wanted])],
            )
            try:
                response = await client._cluster.pool.ask(
                    endpoint, request, f.FetchResponse, purpose=TOPIC, timeout=4.0
                )
            except (PegelError, TimeoutError):
                await asyncio.sleep(0.2)
                continue
            data = response.responses[0].partitions[0]
            is_within = data.log_start_offset <= offset <= data.high_watermark
            if data.error_code == ErrorCode.OFFSET_OUT_OF_RANGE and is_within:
                cluster.fail(f"an offset within the log is out of range: {offset} at node {n}")
            if data.error_code:
                await asyncio.sleep(0.2)
            elif isinstance(data.records, bytes | memoryview):
                self._take(n, data.records)

    def _take(self, n: int, records: bytes | memoryview) -> None:
        if self.cluster.nodes[n].disk.may_be_damaged:
            self.tables.pop(n, None)
        for position, header in iter_batches(records):
            if n in self.tables:
                columns = decode_batch(records, position)
                self.tables[n].update(zip(columns.keys, columns.values, strict=True))
            self.positions[n] = header.next_offset

    def judge(self) -> None:
        """All readers have the records that stay, as far as they have read."""
        kept = {
            n: {int(value or 0) for key, value in table.items() if key != b"again"}
            for n, table in self.tables.items()
        }
        every = set[int]().union(*kept.values())
        for n, table in self.tables.items():
            newest = max((int(value or 0) for value in table.values()), default=-1)
            if skipped := sorted(number for number in every - kept[n] if number < newest):
                self.cluster.fail(f"a reader has skipped records: {skipped} at node {n}")
