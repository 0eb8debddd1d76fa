"""Topics with a history on one broker, written over the wire and watched through their files."""

from __future__ import annotations

import contextlib
import random
import socket
import time
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import cycle, islice

from pegel import TopicPartition
from pegel.errors import PegelError, broker_error
from pegel.protocol.codec import decode_response, encode_request
from pegel.protocol.messages.produce import (
    PartitionProduceData,
    ProduceRequest,
    ProduceResponse,
    TopicProduceData,
)
from pegel.protocol.record_batch.batch import iter_batches, read_header, write_header
from pegel.protocol.record_batch.encode import encode_batch
from pegel.testing import LocalCluster
from pegel_bench.load.access import receive_frame
from pegel_bench.load.blocking_client import BlockingClient
from pegel_bench.load.values import json_values
from pegel_bench.load.wire import CLIENT_ID, PRODUCE_VERSION
from pegel_bench.systems.targets import Target, administer
from pegel_bench.systems.waiting import until

LEADER, FOLLOWER = 1, 2
TIMEOUT = 120.0
FETCH_BYTES = 1 << 20  # the default of most consumers, for each partition
_REQUESTS_AT_ONCE = 50
_DISTINCT_VALUES = 1_000
_PRODUCER_IDS = range(1_000_000, 1_000_004)  # far above those that the brokers hand out


def keyed_batches(count: int, records: int, record_bytes: int, age_ms: int = 0) -> Iterator[bytes]:
    """Batches of ``records`` JSON events each. Keys are unique, and the same in every call."""
    values = cycle(json_values(random.Random(0), _DISTINCT_VALUES, record_bytes))
    timestamp = int(time.time() * 1000) - age_ms
    for first in range(0, count * records, records):
        keys = [b"%08d" % number for number in range(first, first + records)]
        yield bytes(encode_batch(list(islice(values, records)), keys=keys, timestamps=timestamp))


def from_idempotent_producers(batches: Iterable[bytes]) -> Iterator[bytes]:
    """The same batches, as if four idempotent producers had written them in turn."""
    sequences = dict.fromkeys(_PRODUCER_IDS, 0)
    for producer_id, batch in zip(cycle(_PRODUCER_IDS), map(bytearray, batches), strict=False):
        header = read_header(batch)._replace(
            producer_id=producer_id, producer_epoch=0, base_sequence=sequences[producer_id]
        )
        write_header(batch, 0, header)
        sequences[producer_id] += header.record_count
        yield bytes(batch)


@dataclass(frozen=True, slots=True)
class StoredTopic:
    """A topic with at most ten partitions, all led by ``LEADER``."""

    target: Target
    name: str
    partitions: int

    def create(self, replicas: Sequence[int] = (LEADER,)) -> None:
        assignment = dict.fromkeys(range(self.partitions), replicas)
        config = {"retention.ms": -1, "min.insync.replicas": len(replicas)}
        administer(
            self.target,
            lambda c: c.admin.create_topic(self.name, assignment=assignment, config=config),
        )
        self.wait_until_served()

    def wait_until_served(self) -> None:
        with self.client() as client:
            until(
                lambda: [client.end_offset(self.name, p) for p in range(self.partitions)],
                f"{self.name} has leaders",
                timeout=TIMEOUT,
            )

    def client(self) -> contextlib.closing[BlockingClient]:
        return contextlib.closing(BlockingClient(self.target.bootstrap, TIMEOUT))

    def connect(self) -> socket.socket:
        """Open a connection to the leader, for ``append``."""
        with self.client() as client:
            link = socket.create_connection(client.leaders(self.name, 1)[0], TIMEOUT)
        link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return link

    def fill(self, batches: Iterable[bytes]) -> None:
        """Write each batch to every partition."""
        remaining = iter(batches)
        with self.connect() as link:
            while some := list(islice(remaining, _REQUESTS_AT_ONCE)):
                self.append(link, some)

    def append(self, link: socket.socket, batches: Sequence[bytes]) -> None:
        """Send a request for each batch with acks=all, and then wait for all responses."""
        link.sendall(b"".join(map(self._produce_frame, batches)))
        for _ in batches:
            response = decode_response(ProduceResponse, PRODUCE_VERSION, receive_frame(link))
            for partition in response.responses[0].partition_responses:
                if partition.error_code:
                    raise broker_error(partition.error_code, f"{self.target.name}: {self.name}")

    def _produce_frame(self, batch: bytes) -> bytes:
        data = [PartitionProduceData(index=p, records=batch) for p in range(self.partitions)]
        request = ProduceRequest(
            transactional_id=None,
            acks=-1,
            timeout_ms=int(TIMEOUT * 1000),
            topic_data=[TopicProduceData(name=self.name, partition_data=data)],
        )
        return b"".join(encode_request(request, PRODUCE_VERSION, 1, CLIENT_ID))

    def fetch_offsets(self) -> list[int]:
        """Read one partition, and return the offsets at which the fetches began."""
        offsets, position = [], 0
        with self.client() as client:
            end = client.end_offset(self.name, 0)
            while position < end:
                offsets.append(position)
                for _, header in iter_batches(client.fetch(self.name, 0, position, FETCH_BYTES)):
                    position = header.next_offset
                if position == offsets[-1]:
                    raise PegelError(f"{self.target.name}: {self.name} has nothing at {position}")
        return offsets

    def reassign(self, replicas: Sequence[int]) -> None:
        """Wait for earlier reassignments, and then start this one."""
        until(
            lambda: not administer(self.target, lambda c: c.admin.list_reassignments()),
            "earlier reassignments have ended",
            pause=0.1,
            timeout=TIMEOUT,
        )
        moves = {TopicPartition(self.name, p): replicas for p in range(self.partitions)}
        for result in administer(self.target, lambda c: c.admin.alter_reassignments(moves)):
            if result.error:
                raise PegelError(f"{self.target.name}: moving {result.partition}: {result.error}")

    def stored_bytes(self, node_id: int) -> int:
        """The size of a broker's segment files. Asking the broker would add to its work."""
        assert self.target.cluster is not None
        logs = self.target.cluster.data_dir / f"node-{node_id}"
        if isinstance(self.target.cluster, LocalCluster):
            logs /= "log"
        return sum(path.stat().st_size for path in logs.glob(f"{self.name}-?/*.log"))
