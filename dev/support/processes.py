"""Helpers for tests with real nodes: their state, a replicated topic, and a raw connection."""

from __future__ import annotations

import asyncio
import contextlib
import socket
import struct
import time
from collections.abc import Iterator
from typing import Any

import pegel
from dev.support.waiting import wait_until
from pegel.protocol.codec import decode_response, encode_request
from pegel.protocol.messages import RESPONSES
from pegel.protocol.messages.produce import (
    PartitionProduceData,
    PartitionProduceResponse,
    ProduceRequest,
    ProduceResponse,
    TopicProduceData,
)
from pegel.protocol.record_batch.encode import encode_batch
from pegel.protocol.schema import Message
from pegel.testing import LocalCluster

# Only a failing test reaches it; no test asserts times.
WAIT = 180.0
# Settings for clusters that lose no node: a busy machine may pause, but no node is given up.
PATIENT = {"broker.session.timeout.ms": "30000", "replica.lag.time.max.ms": "30000"}


def view(cluster: LocalCluster, node_id: int) -> dict[str, Any]:
    """The node's view of its own state, once it responds."""
    found: list[dict[str, Any]] = []

    def responds() -> bool:
        with contextlib.suppress(OSError):
            found.append(cluster.view(node_id))
        return bool(found)

    wait_until(responds, f"node {node_id} shows its state")
    return found[0]


def in_sync(cluster: LocalCluster, topic: str, partition: int = 0) -> list[int]:
    """The ISR, according to the leader."""
    view = cluster.view(cluster.leader_of(topic, partition))
    for entry in view["broker"]["partitions"]:
        if (entry["topic"], entry["partition"], entry["role"]) == (topic, partition, "leader"):
            return sorted(entry["isr"])
    return []


def until_in_sync(cluster: LocalCluster, topic: str, replicas: int = 3) -> None:
    def settled() -> bool:
        with contextlib.suppress(OSError):
            return len(in_sync(cluster, topic)) == replicas
        return False

    wait_until(settled, f"{topic} with {replicas} in sync")


def create(
    cluster: LocalCluster, topic: str, *, preferred: int | None = None, **config: object
) -> None:
    """A topic with one partition on every broker and min.insync.replicas=2; ``preferred`` should
    lead it."""
    others = [node for node in sorted(cluster.nodes) if node != preferred]
    assignment = None if preferred is None else {0: [preferred, *others]}

    async def main() -> None:
        settings = {"min.insync.replicas": min(2, len(cluster.nodes))} | {
            key.replace("_", "."): str(value) for key, value in config.items()
        }
        async with pegel.AsyncClient(cluster.bootstrap) as client:
            await client.admin.create_topic(
                topic,
                partitions=1,
                replication=len(cluster.nodes),
                config=settings,
                assignment=assignment,
            )

    asyncio.run(main())


class RawConnection:
    """A blocking socket to one broker, whose responses are read when the test wants them."""

    def __init__(self, address: str) -> None:
        host, port = address.rsplit(":", 1)
        self._socket = socket.create_connection((host, int(port)), timeout=WAIT)

    def send(self, message: Message, version: int) -> None:
        self._socket.sendall(b"".join(encode_request(message, version, 1, "raw")))

    def receive(self, message: type[Message], version: int) -> Message:
        """Raises EOFError if the broker has closed the connection."""
        (size,) = struct.unpack(">i", self._exactly(4))
        return decode_response(message, version, memoryview(self._exactly(size)))

    def _exactly(self, size: int) -> bytes:
        data = b""
        while len(data) < size:
            more = self._socket.recv(size - len(data))
            if not more:
                raise EOFError
            data += more
        return data

    def close(self) -> None:
        self._socket.close()


PRODUCE_VERSION = 9


def send_produce(connection: RawConnection, topic: str, value: bytes, acks: int) -> None:
    data = encode_batch([value], timestamps=int(time.time() * 1000))
    part = PartitionProduceData(index=0, records=memoryview(data))
    request = ProduceRequest(
        acks=acks,
        timeout_ms=int(WAIT * 1000),
        topic_data=[TopicProduceData(name=topic, partition_data=[part])],
    )
    connection.send(request, PRODUCE_VERSION)


def receive_produce(connection: RawConnection) -> PartitionProduceResponse:
    response = connection.receive(RESPONSES[0], PRODUCE_VERSION)  # type: ignore[index]
    assert isinstance(response, ProduceResponse)
    return response.responses[0].partition_responses[0]


@contextlib.contextmanager
def raw(address: str) -> Iterator[RawConnection]:
    connection = RawConnection(address)
    try:
        yield connection
    finally:
        connection.close()
