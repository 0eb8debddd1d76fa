"""Encodes the topics of a Fetch response directly from what was read.

A struct for each partition would cost more than reading the partition. The layout is that of
``FetchableTopicResponse``, and a test compares both encodings in every version.
"""

from __future__ import annotations

from functools import lru_cache
from struct import Struct
from typing import Any, Final

from pegel.protocol.api_keys import FIRST_OWN_TAG
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.fetch import (
    FetchableTopicResponse,
    FetchResponse,
    PartitionData,
)
from pegel.protocol.schema import NULL_UUID
from pegel.protocol.wire import Writer, unsigned_varint
from pegel_broker.handlers.fetch_items import FLEXIBLE, LOG_START, PREFERRED_REPLICA, TOPIC_ID
from pegel_broker.replication.results import FetchItem, Found, PartitionFetchResult

_int16: Final = Struct(">h").pack
_int32: Final = Struct(">i").pack
_offsets: Final = Struct(">ihqqq").pack
_aborted: Final = Struct(">qq").pack
# A tagged field has its tag, its size, and a struct that ends with no tagged fields of its own.
_diverging_epoch: Final = Struct(">BBiqx").pack
_current_leader: Final = Struct(">BBiix").pack
# These flags of ``PartitionData``, each with its tag, size and value.
_UNCHECKED: Final = bytes([*unsigned_varint(FIRST_OWN_TAG), 1, True])
_UNAWAITED: Final = bytes([*unsigned_varint(FIRST_OWN_TAG + 1), 1, True])
# The schema has a field for the current leader from version 12 on, but one for its address only
# from this version on (KIP-951). kafka-python stops reading if it cannot find a named leader.
_NAMES_LEADER: Final = 16
# Clients with earlier versions do not know KAFKA_STORAGE_ERROR, and would not retry.
_KNOWS_STORAGE_ERROR: Final = 6
# Errors of partitions that no log was asked for.
_UNREAD: Final = {
    ErrorCode.TOPIC_AUTHORIZATION_FAILED,
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    ErrorCode.UNKNOWN_TOPIC_ID,
}


@lru_cache(maxsize=1024)
def _compact_length(length: int) -> bytes:
    return bytes(unsigned_varint(length + 1))


class _Topic:
    """The encoded partitions of a topic. Those with records are encoded only up to the records."""

    __slots__ = ("partitions", "with_records")

    def __init__(self) -> None:
        self.partitions: list[bytes] = []
        self.with_records: list[tuple[int, PartitionFetchResult]] = []


class FetchedTopics:
    """The ``responses`` of a broker's ``FetchResponse``, as a ``pre_encoded`` array.

    Attributes:
        failed: the error code of each partition that has one, for the metrics.
        notable: the partitions with records or an error.
        size: the bytes of all records.
    """

    __slots__ = ("_read_committed", "_topics", "_version", "failed", "found", "notable", "size")

    def __init__(self, found: Found, version: int, read_committed: bool) -> None:
        self.found = found
        self._version = version
        self._read_committed = read_committed
        self._topics: dict[tuple[str, int], _Topic] = {}
        self.failed: list[FetchableTopicResponse] = []
        self.notable: Found = []
        self.size = 0
        layout = 2 * version + read_committed
        name, topic_id = "", NULL_UUID
        topic: _Topic | None = None
        for item, result in found:
            if topic is None or item.topic_id is not topic_id or item.topic != name:
                name, topic_id = item.topic, item.topic_id
                topic = self._topics.setdefault((name, topic_id.int), _Topic())
            if result.layout == layout:
                topic.partitions.append(result.encoded)
            else:
                self._add(topic, item, result, layout)

    def _add(
        self, topic: _Topic, item: FetchItem, result: PartitionFetchResult, layout: int
    ) -> None:
        encoded = self._before_records(item, result)
        if result.size:
            self.size += result.size
            topic.with_records.append((len(topic.partitions), result))
        else:
            encoded += b"\1" if self._version >= FLEXIBLE else b"\0\0\0\0"
            encoded += self._after_records(result)
        topic.partitions.append(encoded)
        if result.error:
            data = PartitionData(partition_index=item.partition, error_code=result.error)
            self.failed.append(FetchableTopicResponse(partitions=[data]))
        if result.size or result.error:
            self.notable.append((item, result))
        else:
            result.encoded, result.layout = encoded, layout

    def __len__(self) -> int:
        return len(self._topics)

    def write(self, writer: Writer, _encode: object) -> None:
        version = self._version
        is_flexible = version >= FLEXIBLE
        for (name, topic_id), topic in self._topics.items():
            if version >= TOPIC_ID:
                writer.buffer += topic_id.to_bytes(16)
            else:
                text = name.encode()
                writer.buffer += _compact_length(len(text)) if is_flexible else _int16(len(text))
                writer.buffer += text
            count = len(topic.partitions)
            writer.buffer += _compact_length(count) if is_flexible else _int32(count)
            begin = 0
            for number, result in topic.with_records:
                writer.buffer += b"".join(topic.partitions[begin : number + 1])
                writer.put_records(result.records, is_flexible)
                writer.buffer += self._after_records(result)
                begin = number + 1
            writer.buffer += b"".join(topic.partitions[begin:])
            if is_flexible:
                writer.buffer += b"\0"

    def _before_records(self, item: FetchItem, result: PartitionFetchResult) -> bytes:
        version = self._version
        is_flexible = version >= FLEXIBLE
        error = result.error
        if version < _KNOWS_STORAGE_ERROR and error == ErrorCode.KAFKA_STORAGE_ERROR:
            error = ErrorCode.NOT_LEADER_OR_FOLLOWER
        encoded = _offsets(
            item.partition,
            error,
            result.high_watermark,
            result.last_stable_offset,
            result.log_start_offset,
        )
        if version < LOG_START:
            encoded = encoded[:-8]
        if result.size and result.aborted:
            count, end = len(result.aborted), b"\0" if is_flexible else b""
            encoded += _compact_length(count) if is_flexible else _int32(count)
            encoded += b"".join([_aborted(*each) + end for each in result.aborted])
        elif self._read_committed or (result.error and result.error in _UNREAD):
            encoded += b"\1" if is_flexible else b"\0\0\0\0"  # an empty array
        else:
            encoded += b"\0" if is_flexible else b"\xff\xff\xff\xff"  # null
        if version >= PREFERRED_REPLICA:
            encoded += _int32(result.preferred_read_replica)
        return encoded

    def _after_records(self, result: PartitionFetchResult) -> bytes:
        if self._version < FLEXIBLE:
            return b""
        has_flags = result.is_unchecked or result.is_unawaited
        if result.diverging is None and result.leader_id < 0 and not has_flags:
            return b"\0"
        tagged = []
        if result.diverging is not None:
            tagged.append(_diverging_epoch(0, 13, *result.diverging))
        if result.leader_id >= 0 and self._version >= _NAMES_LEADER:
            tagged.append(_current_leader(1, 9, result.leader_id, result.leader_epoch))
        if result.is_unchecked:
            tagged.append(_UNCHECKED)
        if result.is_unawaited:
            tagged.append(_UNAWAITED)
        return bytes([len(tagged)]) + b"".join(tagged)


def topics_of(response: FetchResponse[Any]) -> FetchedTopics | None:
    """Return what this broker's response holds, or None if the whole fetch was refused."""
    topics = response.responses
    return topics if isinstance(topics, FetchedTopics) else None
