"""Several simulated brokers behind a single connection.

Each request goes to the leader of its partition, or to the coordinator of its group or transaction.
A client would have to look them up; here the metadata is available.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator, Mapping
from copy import copy
from typing import Any

from dev.conformance.connection import Address, Connection, Connections
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.codec import decode_response, encode_response
from pegel.protocol.messages import RESPONSES
from pegel.protocol.partitioning import partition_for
from pegel.protocol.schema import Message
from pegel.runtime.networks.network import Network
from pegel_controller.metadata import MetadataImage

# The fields of a request with topics, and with their partitions.
_TOPICS: Mapping[int, tuple[str, str]] = {
    ApiKey.PRODUCE: ("topic_data", "partition_data"),
    ApiKey.FETCH: ("topics", "partitions"),
    ApiKey.LIST_OFFSETS: ("topics", "partitions"),
    ApiKey.DELETE_RECORDS: ("topics", "partitions"),
    ApiKey.DESCRIBE_PRODUCERS: ("topics", "partition_indexes"),
}
_NUMBERS = "index", "partition", "partition_index"
# The fields that name a group or a transaction; some are lists of names, or of structs with one.
_GROUPS = "group_id", "groups", "groups_names"
_TRANSACTIONS = (
    "transactional_id",
    "v3_and_below_transactional_id",
    "transactions",
    "transactional_ids",
)
_OF_TRANSACTIONS = {
    ApiKey.INIT_PRODUCER_ID,
    ApiKey.ADD_PARTITIONS_TO_TXN,
    ApiKey.ADD_OFFSETS_TO_TXN,
    ApiKey.END_TXN,
    ApiKey.DESCRIBE_TRANSACTIONS,
}


class RoutedConnections(Connections):
    """``image`` is the current metadata."""

    def __init__(self, network: Network, image: Callable[[], MetadataImage]) -> None:
        super().__init__(network, reuse=True)
        self._image = image

    async def take(self, address: Address) -> Connection:
        there = [(b.host, b.port) for b in self._image().brokers.values() if not b.fenced]
        take = super().take
        return _Routed({each: await take(each) for each in there}, self._image)

    def give_back(self, address: Address, connection: Connection) -> None:
        assert isinstance(connection, _Routed)
        for broker, each in connection.brokers.items():
            super().give_back(broker, each)


class _Routed(Connection):
    """Splits only requests about partitions with several leaders."""

    def __init__(
        self, brokers: Mapping[Address, Connection], image: Callable[[], MetadataImage]
    ) -> None:
        super().__init__()
        self.brokers = brokers
        self._image = image
        self._asked: deque[tuple[type[Message], int, list[Connection]]] = deque()

    def send(self, message: Message, version: int, client_id: str = "raw") -> None:
        parts = dict(self._parts(message))
        for connection, part in parts.items():
            connection.send(part, version, client_id)
        self._asked.append((RESPONSES[message.api_key], version, list(parts)))

    async def frame(self) -> memoryview:
        kind, version, asked = self._asked.popleft()
        frames = [await connection.frame() for connection in asked]
        if len(frames) == 1:
            return frames[0]
        first, *others = (decode_response(kind, version, frame) for frame in frames)
        for other in others:
            _topics_told(first)[0].partitions.extend(_topics_told(other)[0].partitions)
        pieces = encode_response(first, version, 0)
        return memoryview(b"".join(bytes(piece) for piece in pieces))[4:]  # type: ignore[arg-type]

    def close(self) -> None:
        self.closed = True
        for connection in self.brokers.values():
            connection.close()

    def _parts(self, message: Message) -> Iterator[tuple[Connection, Message]]:
        if message.api_key == ApiKey.WRITE_TXN_MARKERS:
            (topic,) = message.markers[0].topics  # type: ignore[attr-defined]
            yield self._leader(topic.name, topic.partition_indexes[0]), message
            return
        if message.api_key not in _TOPICS:
            yield self._coordinator(message), message
            return
        topics, partitions = _TOPICS[message.api_key]
        (topic,) = getattr(message, topics)
        name = getattr(topic, "name", None) or getattr(topic, "topic", None) or topic.topic_id
        by_leader: dict[Connection, list[Any]] = {}
        for each in getattr(topic, partitions):
            by_leader.setdefault(self._leader(name, _number(each)), []).append(each)
        for leader, own in by_leader.items():
            part, part_of_topic = copy(message), copy(topic)
            setattr(part_of_topic, partitions, own)
            setattr(part, topics, [part_of_topic])
            yield leader, part

    def _coordinator(self, message: Message) -> Connection:
        of_transactions = message.api_key in _OF_TRANSACTIONS
        internal = "__transaction_state" if of_transactions else "__consumer_offsets"
        topic = self._image().topics_by_name.get(internal)
        key = _key(message, _TRANSACTIONS if of_transactions else _GROUPS)
        if topic is None or key is None:
            return next(iter(self.brokers.values()))
        return self._leader(internal, partition_for(key, len(topic.partitions)))

    def _leader(self, topic: Any, number: int) -> Connection:
        """Any broker if there is no leader: it reports the error."""
        image = self._image()
        known = image.topics_by_name.get(topic) or image.topics_by_id.get(topic)
        any_of_them = next(iter(self.brokers.values()))
        if known is None or number >= len(known.partitions):
            return any_of_them
        leader = image.brokers.get(known.partitions[number].leader)
        return any_of_them if leader is None else self.brokers[leader.host, leader.port]


def _number(partition: Any) -> int:
    if isinstance(partition, int):
        return partition
    return next(getattr(partition, name) for name in _NUMBERS if hasattr(partition, name))


def _key(message: Message, fields: tuple[str, ...]) -> str | None:
    for field in fields:
        told = getattr(message, field, None)
        if isinstance(told, list) and told:
            told = told[0] if isinstance(told[0], str) else _key(told[0], fields)
        if told:
            return str(told)
    return None


def _topics_told(response: Any) -> list[Any]:
    found: list[Any] = getattr(response, "responses", None) or response.topics
    return found
