"""A single-node cluster in this process: real sockets on loopback, with an in-memory disk.

``RawClient`` talks to it frame by frame, in any version and any order.
"""

from __future__ import annotations

import asyncio
import atexit
import random
import struct
from collections import deque
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from pathlib import Path
from typing import TypeVar, cast
from uuid import UUID

from dev.support.certificates import AUTHORITY
from dev.support.disk_queue import LoopDiskQueues
from dev.support.memory_disk import MemoryDisk
from pegel.protocol.codec import decode_response, encode_request
from pegel.protocol.messages import RESPONSES
from pegel.protocol.messages.create_topics import (
    CreatableTopic,
    CreatableTopicConfig,
    CreateTopicsRequest,
    CreateTopicsResponse,
)
from pegel.protocol.messages.fetch import (
    FetchPartition,
    FetchRequest,
    FetchResponse,
    FetchTopic,
    PartitionData,
)
from pegel.protocol.messages.produce import (
    PartitionProduceData,
    PartitionProduceResponse,
    ProduceRequest,
    ProduceResponse,
    TopicProduceData,
)
from pegel.protocol.record_batch.encode import encode_batch
from pegel.protocol.schema import Message
from pegel.runtime import World
from pegel.runtime.clock import RealClock
from pegel.runtime.networks.free_ports import Ports
from pegel.runtime.networks.network import RealNetwork
from pegel_broker.config.node_config import ListenerConfig, NodeConfig
from pegel_broker.node.node import Node

M = TypeVar("M", bound=Message)
TIMEOUT = 180.0  # only a failing test reaches it
NO_ID = UUID(int=0)
# Creating the 50 partitions of an internal topic would take most of a short test's time.
_FEW_PARTITIONS = {"offsets.topic.num.partitions": "3", "transaction.state.log.num.partitions": "3"}


_held: deque[Ports] = deque()


def free_port() -> int:
    """A port to listen on later, or on which nobody listens; other test workers will not get it."""
    _held.append(Ports())
    if len(_held) > 64:
        _held.popleft().close()
    return _held[-1].find(1)[0]


@atexit.register
def _release_ports() -> None:
    """Python may otherwise warn of unclosed sockets after the last test."""
    for ports in _held:
        ports.close()


class RawClient:
    """One connection. It must not be used by two tasks at once."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer
        self._correlation_id = 0
        self.client_id = "raw"

    async def write(self, data: bytes) -> None:
        self._writer.write(data)
        await self._writer.drain()

    async def send(self, message: Message, version: int) -> int:
        """Send a request, and return its correlation id."""
        self._correlation_id += 1
        frame = encode_request(message, version, self._correlation_id, self.client_id)
        await self.write(b"".join(frame))
        return self._correlation_id

    async def frame(self) -> memoryview:
        """The next frame. Raises asyncio.IncompleteReadError once the connection is closed."""
        async with asyncio.timeout(TIMEOUT):
            (size,) = struct.unpack(">i", await self._reader.readexactly(4))
            return memoryview(await self._reader.readexactly(size))

    async def receive(self, kind: type[M], version: int) -> tuple[int, M]:
        """The next response: correlation id and message."""
        frame = await self.frame()
        return struct.unpack_from(">i", frame)[0], decode_response(kind, version, frame)

    async def ask(self, message: Message, version: int, kind: type[M]) -> M:
        """Send and receive."""
        assert RESPONSES[message.api_key] is kind
        sent = await self.send(message, version)
        answered, response = await self.receive(kind, version)
        assert answered == sent
        return response

    async def is_closed(self) -> bool:
        """Wait until the node closes the connection: True if it sent nothing before."""
        async with asyncio.timeout(TIMEOUT):
            try:
                return await self._reader.read(1) == b""
            except ConnectionResetError:
                return True

    def close(self) -> None:
        self._writer.close()


class NodeUnderTest:
    """A running node, with helpers for tests."""

    def __init__(self, node: Node, disk: MemoryDisk) -> None:
        self.node = node
        self.disk = disk
        self._clients: list[RawClient] = []

    async def connect(self) -> RawClient:
        assert self.node.addresses.client is not None
        client = RawClient(*await asyncio.open_connection(*self.node.addresses.client))
        self._clients.append(client)
        return client

    def topic_id(self, topic: str) -> UUID:
        assert self.node.broker is not None
        return self.node.broker.image.topics_by_name[topic].topic_id

    async def create(self, topic: str, partitions: int = 1, **config: object) -> None:
        client = await self.connect()
        settings = [
            CreatableTopicConfig(name=k.replace("_", "."), value=str(v)) for k, v in config.items()
        ]
        request = CreateTopicsRequest(
            topics=[
                CreatableTopic(
                    name=topic, num_partitions=partitions, replication_factor=1, configs=settings
                )
            ],
            timeout_ms=10_000,
        )
        response = await client.ask(request, 7, CreateTopicsResponse)
        assert response.topics[0].error_code == 0, response.topics[0].error_message
        client.close()

    async def close(self) -> None:
        for client in self._clients:
            client.close()


@asynccontextmanager
async def running_node(**settings: object) -> AsyncIterator[NodeUnderTest]:
    """Settings are Kafka's with underscores: ``running_node(auto_create_topics_enable=False)``.

    ``files``: initial contents of the disk, by path. ``users`` ("alice:secret"): clients must
    authenticate. ``certificate`` (a path): everything uses TLS, or may use it if ``only_tls`` is
    False. ``further``: additional listeners, which then require no authentication. ``host``: the
    address for clients. ``seed``: gives it other ids, also for its cluster.
    """
    disk, queues = MemoryDisk(), LoopDiskQueues()
    for path, text in dict(settings.pop("files", {})).items():  # type: ignore[call-overload]
        disk.write_file(path, text.encode())
    users = settings.pop("users", None)
    if users is not None:
        disk.write_file("/users", str(users).encode())
        settings.setdefault("sasl_enabled_mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512")
        settings["sasl_bootstrap_users_file"] = "/users"
    certificate = settings.pop("certificate", None)
    if certificate is not None:
        disk.write_file("/certificate.pem", Path(str(certificate)).read_bytes())
        disk.write_file("/authority.pem", Path(AUTHORITY).read_bytes())
        settings.setdefault("ssl_keystore_location", "/certificate.pem")
        settings.setdefault("ssl_truststore_location", "/authority.pem")
    pages = bool(settings.pop("pages", certificate or "http_authentication" in settings))
    only_tls = bool(settings.pop("only_tls", certificate is not None))
    host = str(settings.pop("host", "127.0.0.1"))
    further = cast(tuple[ListenerConfig, ...], settings.pop("further", ()))
    rng = random.Random(str(settings.pop("seed")) if "seed" in settings else 1)
    world = World(RealClock(), RealNetwork(), disk, queues, rng)
    config = NodeConfig(
        node_id=1,
        data_dir="/node",
        controllers={1: ("127.0.0.1", free_port())},
        listen=(host, 0),
        http=("127.0.0.1", 0) if pages else None,
        settings=_FEW_PARTITIONS | {k.replace("_", "."): _text(v) for k, v in settings.items()},
        encrypts_clients=only_tls,
        encrypts_controllers=only_tls,
        encrypts_pages=only_tls,
        further=further,
        logs_in=False if further else None,
        forming_wait=0.0,
    )
    node = Node(world, config)
    await node.start()
    ready = asyncio.ensure_future(node.ready.wait())
    await asyncio.wait({ready, node.failed}, timeout=TIMEOUT, return_when="FIRST_COMPLETED")  # type: ignore[type-var]
    if not ready.done():
        ready.cancel()
        await node.stop(controlled=False)
        raise node.failed.result() if node.failed.done() else TimeoutError
    under_test = NodeUnderTest(node, disk)
    try:
        yield under_test
    finally:
        await under_test.close()
        await node.stop(controlled=False)


@asynccontextmanager
async def unhurried_node(**settings: object) -> AsyncIterator[NodeUnderTest]:
    """A broker that stays the leader and in the cluster, however slow the test is.

    On a busy machine, a lease can expire under uvloop's real clock, or while calls are counted.
    """
    async with running_node(broker_session_timeout_ms=600_000, **settings) as node:
        assert node.node.replicas is not None
        node.node.replicas.authority.on_lease(float("inf"))
        yield node


def _text(value: object) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)


# -- requests for one partition


def records(
    *values: bytes | None,
    keys: Sequence[bytes | None] | None = None,
    producer: tuple[int, int, int] = (-1, -1, -1),
) -> bytearray:
    return encode_batch(
        values,
        keys=keys,
        timestamps=1_700_000_000_000,
        producer_id=producer[0],
        producer_epoch=producer[1],
        base_sequence=producer[2],
    )


def produce_request(
    topic: str,
    data: bytes | bytearray | None,
    *,
    acks: int = -1,
    partition: int = 0,
    topic_id: UUID = NO_ID,
) -> ProduceRequest:
    part = PartitionProduceData(index=partition, records=None if data is None else memoryview(data))
    return ProduceRequest(
        acks=acks,
        timeout_ms=10_000,
        topic_data=[TopicProduceData(name=topic, topic_id=topic_id, partition_data=[part])],
    )


async def produce(
    client: RawClient,
    topic: str,
    data: bytes | bytearray | None,
    *,
    version: int = 12,
    acks: int = -1,
    partition: int = 0,
) -> PartitionProduceResponse:
    response = await client.ask(
        produce_request(topic, data, acks=acks, partition=partition), version, ProduceResponse
    )
    return response.responses[0].partition_responses[0]


def fetch_request(
    topic: str,
    *offsets: int,
    topic_id: UUID = NO_ID,
    max_wait_ms: int = 0,
    min_bytes: int = 1,
    max_bytes: int = 1 << 20,
    partition_max_bytes: int = 1 << 20,
    current_leader_epoch: int = -1,
    session: tuple[int, int] = (0, -1),
) -> FetchRequest:
    """Fetches partition n of the topic from the n-th offset."""
    partitions = [
        FetchPartition(
            partition=n,
            fetch_offset=offset,
            partition_max_bytes=partition_max_bytes,
            current_leader_epoch=current_leader_epoch,
        )
        for n, offset in enumerate(offsets)
    ]
    topics = [FetchTopic(topic=topic, topic_id=topic_id, partitions=partitions)]
    return FetchRequest(
        replica_id=-1,
        max_wait_ms=max_wait_ms,
        min_bytes=min_bytes,
        max_bytes=max_bytes,
        session_id=session[0],
        session_epoch=session[1],
        topics=topics if offsets else [],
    )


async def fetch(client: RawClient, request: FetchRequest, version: int = 12) -> list[PartitionData]:
    """The partitions of the response, in order."""
    response = await client.ask(request, version, FetchResponse)
    assert response.error_code == 0
    return [p for topic in response.responses for p in topic.partitions]


def size_of(data: PartitionData) -> int:
    assert data.records is not None, "empty records are of length 0, never null"
    return len(data.records)  # type: ignore[arg-type]
