"""Large requests that a node refuses, one for each way in which it can do so."""

from __future__ import annotations

import asyncio
import struct
import time
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from pegel.protocol.codec import decode_response, encode_request
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.produce import (
    PartitionProduceData,
    ProduceRequest,
    ProduceResponse,
    TopicProduceData,
)
from pegel.protocol.record_batch.compression import Codec
from pegel.protocol.record_batch.encode import encode_batch
from pegel.protocol.schema import Message

VERSION = 11
SIZE = 900_000
PLAIN = "plain"
# The topics that the requests need, with their configs.
TOPICS: dict[str, dict[str, Any]] = {
    PLAIN: {"retention.bytes": 10_000_000},
    "compacted": {"cleanup.policy": "compact"},
    "small-records": {"max.decompressed.message.bytes": 1000},
}


def _produce_error(body: memoryview) -> int:
    """A throttled producer gets no error code, but counts as refused here."""
    response = decode_response(ProduceResponse, VERSION, body)
    if response.throttle_time_ms:
        return ErrorCode.THROTTLING_QUOTA_EXCEEDED
    return response.responses[0].partition_responses[0].error_code


class Refusal(NamedTuple):
    """``error`` is None if the node closes the connection instead of responding."""

    frame: bytes
    error: ErrorCode | None
    login: Sequence[bytes] = ()
    error_of: Callable[[memoryview], int] = _produce_error

    async def send(self, port: int) -> ErrorCode | None:
        return await send(port, self.frame, login=self.login, error_of=self.error_of)


def frame_of(message: Message, version: int) -> bytes:
    return b"".join(encode_request(message, version, 1, "small-site"))


def batch(size: int = SIZE, count: int = 1, **fields: Any) -> bytearray:
    fields.setdefault("timestamps", int(time.time() * 1000))
    return encode_batch([bytes(size // count)] * count, **fields)


def request(records: bytearray, topic: str = PLAIN, acks: int = -1, **fields: Any) -> bytes:
    data = [PartitionProduceData(index=0, records=memoryview(records))]
    topics = [TopicProduceData(name=topic, partition_data=data)]
    message = ProduceRequest(acks=acks, timeout_ms=120_000, topic_data=topics, **fields)
    return frame_of(message, VERSION)


def first_request() -> bytes:
    """Makes a producer known, so that its other batches are out of order or fenced."""
    return request(batch(10, producer_id=7, producer_epoch=5, base_sequence=0))


def refusals(bomb_bytes: int) -> dict[str, Refusal]:
    """``bomb_bytes``: more than a batch may have once it is decompressed."""
    good, code = request(batch()), ErrorCode
    late = batch(producer_id=7, producer_epoch=5, base_sequence=99)
    fenced = batch(producer_id=7, producer_epoch=4, base_sequence=0)
    unasked = batch(producer_id=8, producer_epoch=0, base_sequence=0, transactional=True)
    found = {
        "too large": (request(batch(5_000_000)), code.MESSAGE_TOO_LARGE),
        "too large, with acks=0": (request(batch(5_000_000), acks=0), None),
        "wrong checksum": (
            request(batch(count=20_000, size=400_000)[:-1] + b"x"),
            code.CORRUPT_MESSAGE,
        ),
        "half a batch": (request(batch()[:-1000]), code.INVALID_RECORD),
        "two batches": (request(batch() + batch(10)), code.INVALID_RECORD),
        "from the future": (
            request(batch(timestamps=2**60, codec=Codec.LZ4)),
            code.INVALID_TIMESTAMP,
        ),
        "without keys": (request(batch(count=5_000), "compacted"), code.INVALID_RECORD),
        "large record": (request(batch(codec=Codec.ZSTD), "small-records"), code.INVALID_RECORD),
        "unknown topic": (request(batch(), "missing"), code.UNKNOWN_TOPIC_OR_PARTITION),
        "invalid acks": (request(batch(), acks=2), code.INVALID_REQUIRED_ACKS),
        "out of order": (request(late), code.OUT_OF_ORDER_SEQUENCE_NUMBER),
        "old epoch": (request(fenced), code.INVALID_PRODUCER_EPOCH),
        "no transaction": (request(unasked, transactional_id="none"), code.NOT_ENOUGH_REPLICAS),
        "unknown API": (good[:4] + struct.pack(">h", 999) + good[6:], None),
        "unknown version": (good[:6] + struct.pack(">h", 999) + good[8:], None),
        "malformed": (struct.pack(">i", len(good) - 1004) + good[4:-1000], None),
        "request too large": (struct.pack(">i", 2**30) + good[4:], None),
    }
    for codec in (Codec.GZIP, Codec.LZ4, Codec.ZSTD):
        bomb = request(batch(bomb_bytes, codec=codec))
        found[f"expands too far, {codec.name.lower()}"] = bomb, code.MESSAGE_TOO_LARGE
    return {name: Refusal(*one) for name, one in found.items()}


async def send(
    port: int,
    frame: bytes,
    *,
    pause: float = 0.0,
    login: Sequence[bytes] = (),
    error_of: Callable[[memoryview], int] = _produce_error,
) -> ErrorCode | None:
    """Return the response's error, or None if the node closes the connection.

    The requests in ``login`` go first. The last byte is sent ``pause`` seconds after the others.
    """
    reader, writer = await asyncio.open_connection("127.0.0.1", port)

    async def response() -> memoryview:
        return memoryview(await reader.readexactly(int.from_bytes(await reader.readexactly(4))))

    try:
        for step in login:
            writer.write(step)
            await response()
        writer.write(memoryview(frame)[:-1])
        await asyncio.sleep(pause)
        writer.write(frame[-1:])
        return ErrorCode(error_of(await response()))
    except (ConnectionError, asyncio.IncompleteReadError):
        return None
    finally:
        writer.transport.abort()
