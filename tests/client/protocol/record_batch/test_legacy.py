"""Message sets from before Kafka 0.11, written by another client's encoder."""

from __future__ import annotations

import gzip
import random
import struct
import zlib
from contextlib import suppress

import cramjam
import pytest
from kafka.record.legacy_records import LegacyRecordBatchBuilder

from dev.support.tiers import quick_first
from pegel.protocol.record_batch import CorruptBatchError, encode_batch
from pegel.protocol.record_batch.compression import Codec, compress
from pegel.protocol.record_batch.legacy import decode_stored, iter_stored

Row = tuple[int, int, bytes | None, bytes | None]
_LOG_APPEND_TIME = 8


def _lz4(data: bytes, magic: int) -> bytes:
    lz4 = pytest.importorskip("lz4.frame")
    frame = bytearray(lz4.compress(data, store_size=len(data) % 2 == 0))
    if magic == 0:  # Kafka 0.8 and 0.9 computed it from other bytes
        frame[14 if frame[4] & 8 else 6] ^= 0x55
    return bytes(frame)


CODECS = {
    "gzip": (1, lambda data, magic: gzip.compress(data)),
    "snappy of Java": (2, lambda data, magic: bytes(compress(Codec.SNAPPY, data))),
    "snappy": (2, lambda data, magic: bytes(cramjam.snappy.compress_raw(data))),
    "lz4": (3, _lz4),
}


def _plain(rows: list[Row], magic: int) -> bytes:
    builder = LegacyRecordBatchBuilder(magic, 0, 1 << 30)
    for offset, time, key, value in rows:
        builder.append(offset, time, key, value)
    return bytes(builder.build())


def _wrapped(
    rows: list[Row], magic: int, codec: str, *, append_time: int | None = None, last: int = -1
) -> bytes:
    """As brokers store it: a wrapper has the last offset; inner offsets of magic 1 start at 0."""
    first = rows[0][0] if magic else 0
    inside = _plain([(offset - first, *rest) for offset, *rest in rows], magic)
    number, packed = CODECS[codec][0], CODECS[codec][1](inside, magic)
    offset = rows[-1][0] if last < 0 else last
    message = bytearray(_plain([(offset, append_time or rows[-1][1], None, packed)], magic))
    message[17] = number | (0 if append_time is None else _LOG_APPEND_TIME)
    struct.pack_into(">I", message, 12, zlib.crc32(message[16:]))
    return bytes(message)


def _read(data: bytes) -> list[Row]:
    found: list[Row] = []
    for at, header in iter_stored(data):
        c = decode_stored(data, at, header)
        found += zip(c.offsets, c.timestamps, c.keys, c.values, strict=True)
        assert header.next_offset == found[-1][0] + 1
    return found


def _rows(rng: random.Random, first: int, magic: int) -> list[Row]:
    """Some offsets in between are missing, as after compaction; never the first."""
    offsets = [first, *sorted(rng.sample(range(first + 1, first + 60), rng.randrange(20)))]
    return [
        (
            offset,
            rng.randrange(10**12) if magic else -1,
            rng.choice((None, b"", rng.randbytes(5))),
            rng.choice((None, b"", rng.randbytes(rng.randrange(300)))),
        )
        for offset in offsets
    ]


@pytest.mark.parametrize("seed", quick_first(range(40), quick=6))
def test_everything_that_old_brokers_stored_can_be_read(seed: int) -> None:
    rng = random.Random(seed)
    data, expected, offset = b"", [], rng.randrange(10**9)
    for _ in range(rng.randrange(1, 8)):
        magic = rng.choice((0, 1, 2))
        rows = _rows(rng, offset, magic)
        offset = rows[-1][0] + 1
        if magic == 2:  # the message format was raised in between
            batch = encode_batch([rows[0][3]], timestamps=7)
            struct.pack_into(">q", batch, 0, rows[0][0])
            data += batch
            expected.append((rows[0][0], 7, None, rows[0][3]))
        elif rng.random() < 0.3:
            data += _plain(rows, magic)
            expected += rows
        else:
            time = rng.choice((None, 5)) if magic else None
            data += _wrapped(rows, magic, rng.choice(list(CODECS)), append_time=time)
            expected += rows if time is None else [(row[0], 5, *row[2:]) for row in rows]
    assert _read(data) == expected
    cut = rng.randrange(len(data))
    assert _read(data[:cut]) == expected[: len(_read(data[:cut]))]


@pytest.mark.parametrize("seed", quick_first(range(40), quick=6))
def test_corruption_raises_a_single_error_type(seed: int) -> None:
    rng = random.Random(seed)
    magic = seed % 2
    rows = _rows(rng, 100, magic)
    data = bytearray(_wrapped(rows, magic, rng.choice(list(CODECS))))
    data[rng.randrange(17, len(data))] ^= rng.randrange(1, 256)
    with pytest.raises(CorruptBatchError):
        _read(bytes(data))
    for _ in range(200):
        noise = rng.randbytes(16) + bytes([magic]) + rng.randbytes(rng.randrange(80))
        with suppress(CorruptBatchError):
            _read(noise)


def test_a_wrapper_without_an_offset_starts_at_0() -> None:
    """Some versions of librdkafka write it like this."""
    rows: list[Row] = [(0, 1, None, b"a"), (1, 2, None, b"b")]
    data = _wrapped(rows, 1, "gzip", last=0)
    ((at, header),) = iter_stored(data)
    assert decode_stored(data, at, header).offsets == [0, 1]
