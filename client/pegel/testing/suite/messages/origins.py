"""Counts offsets from the start of a test, in logs that earlier tests have used. Pure."""

from __future__ import annotations

import struct
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any
from uuid import UUID

from pegel.protocol.record_batch import iter_batches
from pegel.protocol.schema import Buffer, Message
from pegel.testing.suite.messages.events import Place

# For each partition, the brokers' offset that clients see as 0.
Origins = dict[Place, int]

_BASE_OFFSET = struct.Struct(">q")  # the first field of a batch; its checksum does not cover it
_UNLIMITED = 2**63 - 1  # Like negative values, this is not a position in a log.
_OFFSET_LIST = "old_style_offsets"  # the result of ListOffsets in version 0
_TOPICS = ("name", "topic", "topic_name")
_PARTITIONS = ("partition", "partition_index", "index")


def to_brokers(request: Message, origins: Origins, topics: Mapping[UUID, str]) -> None:
    """Convert the offsets of a request, which still has the test's names, in place."""
    for part, name, value, origin in _offsets(request, origins, topics):
        if name != "records":
            setattr(part, name, value + origin)


@contextmanager
def for_client(response: Message, origins: Origins, topics: Mapping[UUID, str]) -> Iterator[None]:
    """Within the block, the response has the offsets that the client sees."""
    found = list(_offsets(response, origins, topics))
    for part, name, value, origin in found:
        if name == "records":
            part.records = bytearray(value)
            for position, header in iter_batches(value):
                _BASE_OFFSET.pack_into(part.records, position, header.base_offset - origin)
        elif name == _OFFSET_LIST:
            setattr(part, name, [max(offset - origin, 0) for offset in value])
        else:
            setattr(part, name, max(value - origin, -1 if name == "committed_offset" else 0))
    yield
    for part, name, value, _ in found:
        setattr(part, name, value)


def _offsets(
    part: Any, origins: Origins, topics: Mapping[UUID, str], topic: str = "", origin: int = 0
) -> Iterator[tuple[Any, str, Any, int]]:
    """Yield the struct, name, value and origin of each field with an offset or with batches."""
    if not origins:
        return
    values = {field.name: getattr(part, field.name) for field in type(part).fields}
    for name, value in values.items():
        if name in _TOPICS and value:
            topic = value
        elif name == "topic_id":
            topic = topics.get(value, topic)
        elif name in _PARTITIONS:
            origin = origins.get((topic, value), 0)
    for field in type(part).fields:
        value = values[field.name]
        if field.element is not None and value is not None:
            for inner in value if field.is_array else [value]:
                yield from _offsets(inner, origins, topics, topic, origin)
        elif origin and _has_offsets(field.name, value):
            yield part, field.name, value, origin


def _has_offsets(name: str, value: Any) -> bool:
    if name == "records":
        return isinstance(value, Buffer)
    if name == _OFFSET_LIST:
        return True
    return name.endswith(("offset", "watermark")) and 0 <= value < _UNLIMITED
