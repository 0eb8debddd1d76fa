"""Produce and fetch requests that are encoded once and sent many times over plain sockets.

The raw driver must be so cheap that the broker is what is measured: a request is a few bytes of
header, a batch that was encoded before the run, and a fixed tail; only three fields of a response
are read. The versions (Produce 9, Fetch 12) are supported by Pegel and by every Apache Kafka since
2.7.
"""

from __future__ import annotations

import random
import socket
import struct
import time
from dataclasses import dataclass

from pegel.errors import to_error_code
from pegel.protocol.codec import encode_request
from pegel.protocol.messages.fetch import FetchPartition, FetchRequest, FetchTopic
from pegel.protocol.messages.produce import PartitionProduceData, ProduceRequest, TopicProduceData
from pegel.protocol.record_batch import Codec
from pegel.protocol.record_batch.batch import HEADER_SIZE, BatchHeader, read_header
from pegel.protocol.record_batch.compression import decompress
from pegel.protocol.record_batch.encode import encode_batch
from pegel.runtime.checksum import crc32c
from pegel_bench.load.access import entered
from pegel_bench.load.spec import ProduceLoad
from pegel_bench.load.values import Values

PRODUCE_VERSION = 9
FETCH_VERSION = 12
CLIENT_ID = "pegel-bench"
CONNECT_TIMEOUT = 10.0
# Different batches per partition, so that the checksum reveals a batch in the wrong place.
VARIANTS = 4
# Small batches need more variants, or a few lines would stand for a whole payload file.
_LINES_MAX, _LINES_BYTES_MAX = 1000, 4_000_000

_PRODUCE_TIMEOUT_MS = 30_000
# Received at once; see ``encryption``.
_LEAST_SPACE_BYTES = 32 * 1024
_RECORDS_BYTES_MAX = 2**31
_INT32 = struct.Struct(">i")
_ERROR_AND_OFFSET = struct.Struct(">hq")
_CORRELATION_AT = 8  # in a request: after size, API key and version


@dataclass(slots=True)
class Prepared:
    """One produce request without its correlation id."""

    partition: int
    head: bytearray
    body: bytes
    records: int
    record_bytes: int
    crc: int

    def frame(self, correlation_id: int) -> list[bytes]:
        """Buffers to send; the batch itself is not copied."""
        _INT32.pack_into(self.head, _CORRELATION_AT, correlation_id)
        return [bytes(self.head), self.body]


def prepare(spec: ProduceLoad, partition: int, source: Values) -> list[Prepared]:
    """Encode at least ``VARIANTS`` requests of this load for one partition."""
    made = []
    lines = min(_LINES_MAX, _LINES_BYTES_MAX // spec.record_bytes) if spec.payload_file else 0
    for variant in range(max(VARIANTS, lines // (spec.batch_records * spec.partitions))):
        rng = random.Random(f"{spec.seed}/{partition}/{variant}")
        values = source.batch(rng, spec.batch_records)
        codec = Codec[spec.compression.upper()]
        batch = bytes(encode_batch(values, timestamps=int(time.time() * 1000), codec=codec))
        topic_data = TopicProduceData(
            name=spec.topic, partition_data=[PartitionProduceData(index=partition, records=batch)]
        )
        request = ProduceRequest(
            transactional_id=None,
            acks=spec.acks,
            timeout_ms=_PRODUCE_TIMEOUT_MS,
            topic_data=[topic_data],
        )
        whole = b"".join(encode_request(request, PRODUCE_VERSION, 0, CLIENT_ID))
        at = whole.index(batch)
        made.append(
            Prepared(
                partition,
                bytearray(whole[:at]),
                whole[at:],
                len(values),
                sum(map(len, values)),
                records_checksum(memoryview(batch), 0, read_header(batch)),
            )
        )
    return made


def records_checksum(buffer: memoryview, position: int, header: BatchHeader) -> int:
    """The checksum of a batch's records, without its header and before compression.

    The batch's own checksum changes if the broker sets the timestamp or chooses another codec.

    Raises:
        CorruptBatchError.
    """
    records = buffer[position + HEADER_SIZE : position + header.size]
    if header.codec is Codec.NONE:
        return crc32c(records)
    return crc32c(decompress(header.codec, records, _RECORDS_BYTES_MAX))


def answer_offset(topic: str) -> int:
    """Position of the error code and base offset in the response to a request for one partition."""
    # Correlation id, tags, topics + 1, name length + 1, name, partitions + 1, index.
    return 4 + 1 + 1 + 1 + len(topic.encode()) + 1 + 4


def read_answer(frame: memoryview, at: int) -> tuple[int, int]:
    """Error code and base offset."""
    error, offset = _ERROR_AND_OFFSET.unpack_from(frame, at)
    return error, offset


def is_throttled(frame: memoryview) -> bool:
    """Whether a Produce response has a throttle time, which comes before its empty list of tags."""
    return bool(_INT32.unpack_from(frame, len(frame) - 5)[0])


def fetch_frame(
    topic: str,
    offsets: dict[int, int],
    *,
    max_wait_ms: int,
    partition_max_bytes: int,
    committed: bool = False,
) -> bytes:
    """A complete Fetch request without a session."""
    request = FetchRequest(
        max_wait_ms=max_wait_ms,
        min_bytes=1,
        max_bytes=64 * 1024 * 1024,
        isolation_level=int(committed),
        session_id=0,
        session_epoch=-1,
        topics=[
            FetchTopic(
                topic=topic,
                partitions=[
                    FetchPartition(
                        partition=p, fetch_offset=o, partition_max_bytes=partition_max_bytes
                    )
                    for p, o in offsets.items()
                ],
            )
        ],
    )
    return b"".join(encode_request(request, FETCH_VERSION, 1, CLIENT_ID))


def connect(address: tuple[str, int]) -> socket.socket:
    """Open a non-blocking socket without Nagle's delay. Raises OSError."""
    link = socket.create_connection(address, timeout=CONNECT_TIMEOUT)
    link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    link = entered(link, address[0])
    link.setblocking(False)
    return link


def is_retriable(code: int) -> bool:
    """Whether the same request may succeed later."""
    return to_error_code(code).retriable


class Receiver:
    """Splits received data into frames; the responses to a produce load are small."""

    __slots__ = ("_buffer", "_filled", "_view")

    def __init__(self, size: int = 256 * 1024) -> None:
        self._buffer = bytearray(size)
        self._view = memoryview(self._buffer)
        self._filled = 0

    def receive(self, link: socket.socket) -> list[memoryview] | None:
        """Complete frames available now, valid until the next call; None once closed.

        A frame larger than the buffer makes the buffer grow.
        """
        if len(self._view) - self._filled < _LEAST_SPACE_BYTES:
            self._grow(0, 0)
        try:
            got = link.recv_into(self._view[self._filled :])
        except BlockingIOError:
            return []
        except OSError:
            return None
        if got == 0:
            return None
        self._filled += got
        frames: list[memoryview] = []
        start, end, view = 0, self._filled, self._view
        while end - start >= 4:
            size = _INT32.unpack_from(view, start)[0]
            if end - start - 4 < size:
                if size + 4 > len(view):
                    self._grow(size + 4, start)
                    return frames
                break
            frames.append(view[start + 4 : start + 4 + size])
            start += 4 + size
        if start:
            rest = end - start
            if rest:
                # Returned frames must stay valid, so the rest is moved to a new buffer.
                fresh = bytearray(len(view))
                fresh[:rest] = view[start:end]
                self._buffer, self._view = fresh, memoryview(fresh)
            self._filled = rest
        return frames

    def _grow(self, size: int, start: int) -> None:
        fresh = bytearray(max(size, 2 * len(self._buffer)))
        rest = self._filled - start
        fresh[:rest] = self._view[start : self._filled]
        self._buffer, self._view, self._filled = fresh, memoryview(fresh), rest
