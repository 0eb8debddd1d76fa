"""The data that members of a consumer group exchange: Kafka's subscriptions and assignments. Pure.

Brokers pass these bytes on without parsing them, so a client in any language can be the group's
leader. Both formats are extended at the end (KIP-429 added owned partitions, KIP-792 the
generation, KIP-881 the rack): readers ignore what they do not know.
"""

from __future__ import annotations

import struct
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from pegel.cluster.request_splitting import by_key
from pegel.types import TopicPartition

PROTOCOL_TYPE = "consumer"
_SUBSCRIPTION_VERSION = 3
_ASSIGNMENT_VERSION = 1
_INT16, _INT32 = struct.Struct(">h"), struct.Struct(">i")
# No group has more; a larger length means that the data is corrupt.
_MAX_ITEMS = 1_000_000
NO_GENERATION = -1


class GroupProtocolError(ValueError):
    """Another member sent bytes that are not a valid subscription or assignment."""


@dataclass(frozen=True, slots=True)
class MemberSubscription:
    """What one member subscribes to.

    Attributes:
        topics: the topics that it wants partitions of.
        owned: its current partitions, for assignors that leave them where they are.
        generation: in which it got them; ``NO_GENERATION`` if unknown.
        user_data: added by the member's assignor.
        instance_id: of a static member (KIP-345). Determines the order of members; not encoded.
    """

    topics: tuple[str, ...]
    owned: tuple[TopicPartition, ...] = ()
    generation: int = NO_GENERATION
    user_data: bytes | None = None
    rack: str | None = None
    instance_id: str | None = None


def encode_subscription(subscription: MemberSubscription) -> bytes:
    """``ConsumerProtocolSubscription``, version 3."""
    out = [_INT16.pack(_SUBSCRIPTION_VERSION), _INT32.pack(len(subscription.topics))]
    out += [_string(topic) for topic in sorted(subscription.topics)]
    out.append(_bytes(subscription.user_data))
    out.append(encode_partitions(subscription.owned))
    out.append(_INT32.pack(subscription.generation))
    rack = subscription.rack
    out.append(_INT16.pack(-1) if not rack else _string(rack))
    return b"".join(out)


def decode_subscription(data: bytes, instance_id: str | None = None) -> MemberSubscription:
    """Decode a subscription of any version.

    Raises:
        GroupProtocolError: the bytes are not a valid subscription.
    """
    reader = _Reader(data)
    version = reader.int16()
    topics = tuple(reader.required_string() for _ in range(reader.count()))
    user_data = reader.bytes() if reader.left else None
    owned: tuple[TopicPartition, ...] = ()
    generation, rack = NO_GENERATION, None
    if version >= 1 and reader.left:
        owned = reader.partitions()
    if version >= 2 and reader.left:
        generation = reader.int32()
    if version >= 3 and reader.left:
        rack = reader.string()
    return MemberSubscription(topics, owned, generation, user_data, rack, instance_id)


def encode_assignment(partitions: Iterable[TopicPartition]) -> bytes:
    """``ConsumerProtocolAssignment``."""
    return _INT16.pack(_ASSIGNMENT_VERSION) + encode_partitions(partitions) + _INT32.pack(-1)


def decode_assignment(data: bytes) -> tuple[TopicPartition, ...]:
    """The partitions of an assignment; empty bytes mean an empty assignment.

    Raises:
        GroupProtocolError: the bytes are not a valid assignment.
    """
    if not data:
        return ()
    reader = _Reader(data)
    reader.int16()
    return reader.partitions()


def encode_partitions(partitions: Iterable[TopicPartition]) -> bytes:
    """Topics with their partitions, both sorted."""
    topics = by_key(sorted(partitions))
    out = [_INT32.pack(len(topics))]
    for topic, indexes in topics.items():
        out.append(_string(topic))
        out.append(struct.pack(f">i{len(indexes)}i", len(indexes), *indexes))
    return b"".join(out)


def encode_sticky_data(owned: Sequence[TopicPartition], generation: int) -> bytes:
    """The user data of Kafka's ``sticky`` assignor: the last assignment."""
    return encode_partitions(owned) + _INT32.pack(generation)


def decode_sticky_data(data: bytes) -> tuple[tuple[TopicPartition, ...], int]:
    """The last assignment and its generation, which the first version of the format lacks.

    Raises:
        GroupProtocolError: the bytes are not valid.
    """
    reader = _Reader(data)
    owned = reader.partitions()
    return owned, reader.int32() if reader.left >= 4 else NO_GENERATION


def encode_generation(generation: int) -> bytes:
    """The user data of Kafka's ``cooperative-sticky`` assignor."""
    return _INT32.pack(generation)


def decode_generation(data: bytes) -> int:
    return _INT32.unpack_from(data)[0] if len(data) >= 4 else NO_GENERATION


def _string(text: str) -> bytes:
    data = text.encode()
    return _INT16.pack(len(data)) + data


def _bytes(data: bytes | None) -> bytes:
    return _INT32.pack(-1) if data is None else _INT32.pack(len(data)) + data


class _Reader:
    """Reads values from the front; every read is checked against the remaining length."""

    def __init__(self, data: bytes) -> None:
        self._data = bytes(data)
        self._at = 0

    @property
    def left(self) -> int:
        return len(self._data) - self._at

    def _read_bytes(self, count: int) -> bytes:
        if count < 0 or count > self.left:
            raise GroupProtocolError(f"{count} bytes wanted, {self.left} left")
        self._at += count
        return self._data[self._at - count : self._at]

    def int16(self) -> int:
        value: int = _INT16.unpack(self._read_bytes(2))[0]
        return value

    def int32(self) -> int:
        value: int = _INT32.unpack(self._read_bytes(4))[0]
        return value

    def count(self) -> int:
        count = self.int32()
        if not 0 <= count <= min(_MAX_ITEMS, self.left):
            raise GroupProtocolError(f"{count} items do not fit in {self.left} bytes")
        return count

    def string(self) -> str | None:
        size = self.int16()
        if size < 0:
            return None
        try:
            return self._read_bytes(size).decode()
        except UnicodeDecodeError as error:
            raise GroupProtocolError(f"a name is not valid UTF-8: {error}") from None

    def required_string(self) -> str:
        text = self.string()
        if text is None:
            raise GroupProtocolError("a name is missing")
        return text

    def bytes(self) -> bytes | None:
        size = self.int32()
        return None if size < 0 else self._read_bytes(size)

    def partitions(self) -> tuple[TopicPartition, ...]:
        found: list[TopicPartition] = []
        for _ in range(self.count()):
            topic = self.required_string()
            found += [TopicPartition(topic, self.int32()) for _ in range(self.count())]
        return tuple(found)
