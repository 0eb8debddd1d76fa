"""Encodes the topics of a Fetch response directly from what was read.

A struct for each partition would cost more than reading the partition. The layout is that of
``FetchableTopicResponse``, and a test compares both encodings in every version.
"""

from __future__ import annotations

from struct import Struct
from typing import Final

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.fetch import FetchableTopicResponse, FetchResponse, PartitionData
from pegel.protocol.wire import Writer, unsigned_varint
from pegel_broker.replication.results import FetchItem, Found, PartitionFetchResult

# The first versions with each of these.
_LOG_START: Final = 5
_PREFERRED_REPLICA: Final = 11
_FLEXIBLE: Final = 12
_TOPIC_ID: Final = 13

_int16: Final = Struct(">h").pack
_int32: Final = Struct(">i").pack
_offsets: Final = Struct(">ihqqq").pack
_aborted: Final = Struct(">qq").pack
# A tagged field has its tag, its size, and a struct that ends with no tagged fields of its own.
_diverging_epoch: Final = Struct(">BBiqx").pack
_current_leader: Final = Struct(">BBiix").pack
# Errors of partitions that no log was asked for.
_UNREAD: Final = {
    ErrorCode.TOPIC_AUTHORIZATION_FAILED,
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    ErrorCode.UNKNOWN_TOPIC_ID,
}


class FetchedTopics:
    """Stands in for ``FetchResponse.responses``, as a ``pre_encoded`` array.

    Attributes:
        failed: the error code of each partition that has one, for the metrics.
        size: the bytes of all records.
    """

    __slots__ = ("_read_committed", "_topics", "_version", "failed", "found", "size")

    def __init__(self, found: Found, version: int, read_committed: bool) -> None:
        self.found = found
        self._version = version
        self._read_committed = read_committed
        self._topics: dict[tuple[str, int], Found] = {}
        self.failed: list[FetchableTopicResponse] = []
        self.size = 0
        first: FetchItem | None = None
        partitions: Found = []
        for pair in found:
            item, result = pair
            if first is None or item.topic_id is not first.topic_id or item.topic != first.topic:
                first = item
                partitions = self._topics.setdefault((item.topic, item.topic_id.int), [])
            partitions.append(pair)
            self.size += result.size
            if result.error:
                data = PartitionData(partition_index=item.partition, error_code=result.error)
                self.failed.append(FetchableTopicResponse(partitions=[data]))

    def __len__(self) -> int:
        return len(self._topics)

    def write(self, writer: Writer, _encode: object) -> None:
        version = self._version
        is_flexible = version >= _FLEXIBLE
        layout = 2 * version + self._read_committed
        for (name, topic_id), partitions in self._topics.items():
            if version >= _TOPIC_ID:
                writer.buffer += topic_id.to_bytes(16)
            else:
                text = name.encode()
                writer.buffer += (
                    unsigned_varint(len(text) + 1) if is_flexible else _int16(len(text))
                )
                writer.buffer += text
            count = len(partitions)
            writer.buffer += unsigned_varint(count + 1) if is_flexible else _int32(count)
            for item, result in partitions:
                if result.size:
                    writer.buffer += self._before_records(item, result)
                    writer.put_records(result.records, is_flexible)
                    writer.buffer += self._after_records(result)
                    continue
                if result.layout != layout:
                    result.layout = layout
                    result.encoded = (
                        self._before_records(item, result)
                        + (b"\1" if is_flexible else b"\0\0\0\0")
                        + self._after_records(result)
                    )
                writer.buffer += result.encoded
            if is_flexible:
                writer.buffer += b"\0"

    def _before_records(self, item: FetchItem, result: PartitionFetchResult) -> bytes:
        version = self._version
        is_flexible = version >= _FLEXIBLE
        encoded = _offsets(
            item.partition,
            result.error,
            result.high_watermark,
            result.last_stable_offset,
            result.log_start_offset,
        )
        if version < _LOG_START:
            encoded = encoded[:-8]
        if result.size and result.aborted:
            count, end = len(result.aborted), b"\0" if is_flexible else b""
            encoded += bytes(unsigned_varint(count + 1)) if is_flexible else _int32(count)
            encoded += b"".join([_aborted(*each) + end for each in result.aborted])
        elif self._read_committed or (result.error and result.error in _UNREAD):
            encoded += b"\1" if is_flexible else b"\0\0\0\0"  # an empty array
        else:
            encoded += b"\0" if is_flexible else b"\xff\xff\xff\xff"  # null
        if version >= _PREFERRED_REPLICA:
            encoded += _int32(result.preferred_read_replica)
        return encoded

    def _after_records(self, result: PartitionFetchResult) -> bytes:
        if self._version < _FLEXIBLE:
            return b""
        if result.diverging is None and result.leader_id < 0:
            return b"\0"
        tagged = []
        if result.diverging is not None:
            tagged.append(_diverging_epoch(0, 13, *result.diverging))
        if result.leader_id >= 0:
            tagged.append(_current_leader(1, 9, result.leader_id, result.leader_epoch))
        return bytes([len(tagged)]) + b"".join(tagged)


def topics_of(response: FetchResponse) -> FetchedTopics | None:
    """Return what this broker's response holds, or None if the whole fetch was refused."""
    topics: object = response.responses
    return topics if isinstance(topics, FetchedTopics) else None
