"""A hundred consumers that request much and read nothing, and a broker with little memory."""

from __future__ import annotations

import resource
import socket
import struct
from pathlib import Path

import pytest

from dev.support.processes import WAIT, create, raw, receive_produce, send_produce
from pegel.protocol.codec import encode_request
from pegel.protocol.messages.fetch import FetchPartition, FetchRequest, FetchTopic
from pegel.testing import LocalCluster
from pegel_bench.shared.processes import resident_mb

pytestmark = [pytest.mark.process, pytest.mark.ci]

READERS = 100
BATCHES, BATCH_BYTES = 9, 900_000
ROOM = 50 << 20  # for all of them together; they request 800 MB


def _private_bytes(pid: int) -> int:
    """The memory that RLIMIT_DATA limits."""
    status = Path(f"/proc/{pid}/status").read_text()
    return int(status.split("VmData:")[1].split()[0]) * 1024


def _ask(address: str, frame: bytes) -> socket.socket:
    """A client with small kernel buffers sends a request."""
    host, _, port = address.rpartition(":")
    client = socket.socket()
    client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    client.settimeout(WAIT)
    client.connect((host, int(port)))
    client.sendall(frame)
    return client


@pytest.mark.skipif(not hasattr(resource, "prlimit"), reason="only Linux changes others' limits")
def test_a_hundred_slow_readers_use_less_than_fifty_megabytes() -> None:
    asked = FetchPartition(partition=0, fetch_offset=0, partition_max_bytes=20_000_000)
    request = FetchRequest(
        replica_id=-1,
        max_wait_ms=500,
        min_bytes=1,
        max_bytes=20_000_000,
        session_epoch=-1,
        topics=[FetchTopic(topic="t", partitions=[asked])],
    )
    frame = b"".join(encode_request(request, 12, 1, "slow"))
    with LocalCluster(brokers=1) as cluster:
        (node,) = cluster.nodes.values()
        create(cluster, "t")
        with raw(node.client) as producer:
            for _ in range(BATCHES):
                send_produce(producer, "t", b"x" * BATCH_BYTES, acks=-1)
                assert receive_produce(producer).error_code == 0
            before = resident_mb(node.pid)
            limit = _private_bytes(node.pid) + ROOM
            resource.prlimit(node.pid, resource.RLIMIT_DATA, (limit, limit))
            readers = [_ask(node.client, frame) for _ in range(READERS)]
            for reader in readers:  # a response to each has started
                (size,) = struct.unpack(">i", reader.recv(4, socket.MSG_WAITALL))
                assert size > BATCHES * BATCH_BYTES
            send_produce(producer, "t", b"more", acks=-1)
            assert receive_produce(producer).error_code == 0
            assert resident_mb(node.pid) - before < ROOM >> 20
            rest = size
            while rest:  # the last one starts to read
                rest -= len(readers[-1].recv(min(rest, 1 << 20)))
        for reader in readers:
            reader.close()
