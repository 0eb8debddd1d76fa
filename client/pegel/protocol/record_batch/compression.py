"""Compresses and decompresses the records of a batch; the size of the output is always limited."""

from __future__ import annotations

import zlib
from enum import IntEnum
from typing import Protocol

import cramjam

from pegel.protocol.errors import ErrorCode
from pegel.runtime.output_buffer import unfilled

Buffer = bytes | bytearray | memoryview

# Stream header of snappy-java: magic, version 1, compatible with version 1.
_XERIAL_MAGIC = b"\x82SNAPPY\x00"
_XERIAL_HEADER = _XERIAL_MAGIC + b"\x00\x00\x00\x01\x00\x00\x00\x01"
_XERIAL_BLOCK_BYTES = 32 * 1024
_FIRST_GUESS_BYTES = 64 * 1024
# A gzip stream can have several members (RFC 1952), and Java reads all of them. Each one requires
# copying the rest of the stream, so their number is limited.
_MAX_GZIP_MEMBERS = 64
_LZ4_MAGIC = b"\x04\x22\x4d\x18"
# Flags of an LZ4 frame.
_LZ4_INDEPENDENT_BLOCKS, _LZ4_BLOCK_CHECKSUMS = 0x20, 0x10
_LZ4_CONTENT_SIZE, _LZ4_CONTENT_CHECKSUM, _LZ4_DICTIONARY = 0x08, 0x04, 0x01


class Codec(IntEnum):
    """The lowest three bits of a batch's attributes."""

    NONE = 0
    GZIP = 1
    SNAPPY = 2
    LZ4 = 3
    ZSTD = 4


class CorruptBatchError(ValueError):
    """A malformed record batch. ``code`` is the error that a broker returns."""

    def __init__(self, code: ErrorCode, message: str) -> None:
        super().__init__(message)
        self.code = code
        self.message = message


class _Decompress(Protocol):
    def __call__(self, data: Buffer, output: bytearray, /) -> int: ...


def _corrupt(codec: Codec, reason: object) -> CorruptBatchError:
    return CorruptBatchError(ErrorCode.CORRUPT_MESSAGE, f"{codec.name.lower()} records: {reason}")


def _too_large(codec: Codec, max_bytes: int) -> CorruptBatchError:
    return CorruptBatchError(
        ErrorCode.MESSAGE_TOO_LARGE,
        f"{codec.name.lower()} records decompress to more than {max_bytes} bytes",
    )


def compress(codec: Codec, data: Buffer, level: int | None = None) -> Buffer:
    """Compress ``data``; ``level`` as defined by the codec, ``None`` for its default."""
    if codec is Codec.GZIP:
        deflate = zlib.compressobj(-1 if level is None else level, zlib.DEFLATED, 31)
        return deflate.compress(data) + deflate.flush()
    if codec is Codec.SNAPPY:
        return _compress_snappy(data)
    if codec is Codec.LZ4:
        # Independent blocks: the Java library rejects frames whose blocks depend on earlier ones.
        # Level 1 is the fast compressor, as in Java; this library's default is slow (4).
        frame = cramjam.lz4.Compressor(
            level=1 if level is None else level, content_checksum=False, block_linked=False
        )
        frame.compress(data if isinstance(data, bytes) else bytes(data))
        return memoryview(frame.finish())
    if codec is Codec.ZSTD:
        return memoryview(cramjam.zstd.compress(data, level=3 if level is None else level))
    return data


def decompress(codec: Codec, data: Buffer, max_bytes: int) -> bytes | bytearray | memoryview:
    """Decompress records to at most ``max_bytes``; uses at most twice as much memory.

    Raises:
        CorruptBatchError: damaged (CORRUPT_MESSAGE), or larger than allowed (MESSAGE_TOO_LARGE).
    """
    if codec is Codec.NONE:
        return data
    if codec is Codec.GZIP:
        return _decompress_gzip(data, max_bytes)
    if codec is Codec.SNAPPY:
        return _decompress_snappy(data, max_bytes)
    into = cramjam.lz4.decompress_into if codec is Codec.LZ4 else cramjam.zstd.decompress_into
    return _decompress_growing(codec, into, data, max_bytes)


def check_framing(codec: Codec, data: Buffer) -> None:
    """Reject compressed data that ``decompress`` would read, but Java or librdkafka would not.

    Raises:
        CorruptBatchError: CORRUPT_MESSAGE.
    """
    if codec is Codec.LZ4:
        _check_lz4_frame(data)
    elif codec is Codec.SNAPPY and data[: len(_XERIAL_MAGIC)] == _XERIAL_MAGIC:
        version = data[len(_XERIAL_MAGIC) : len(_XERIAL_MAGIC) + 4]
        if int.from_bytes(version, "big", signed=True) < 1:
            raise _corrupt(codec, "the stream has no valid version")


def _check_lz4_frame(data: Buffer) -> None:
    """There must be exactly one complete frame, whose blocks do not refer to earlier ones."""
    if len(data) < 7 or data[:4] != _LZ4_MAGIC:
        raise _corrupt(Codec.LZ4, "they do not begin with a frame")
    flags = data[4]
    if not flags & _LZ4_INDEPENDENT_BLOCKS or flags & _LZ4_DICTIONARY:
        raise _corrupt(Codec.LZ4, "the blocks are linked, or need a dictionary")
    position = 15 if flags & _LZ4_CONTENT_SIZE else 7
    overhead = 8 if flags & _LZ4_BLOCK_CHECKSUMS else 4
    while block := int.from_bytes(data[position : position + 4], "little"):
        size = block & 0x7FFFFFFF  # the highest bit marks a block that is not compressed
        if not size:  # Java takes it for the end of the frame
            raise _corrupt(Codec.LZ4, "a block is empty")
        position += overhead + size
    if position + (8 if flags & _LZ4_CONTENT_CHECKSUM else 4) != len(data):
        raise _corrupt(Codec.LZ4, "the frame does not end where the batch does")


def _decompress_growing(
    codec: Codec, into: _Decompress, data: Buffer, max_bytes: int
) -> memoryview:
    # These formats may not state the size, so the buffer is doubled until the records fit.
    room = min(max_bytes, max(_FIRST_GUESS_BYTES, 6 * len(data)))
    while True:
        output = unfilled(room)
        try:
            return memoryview(output)[: into(data, output)]
        except cramjam.DecompressionError as error:
            if "whole buffer" not in str(error):
                raise _corrupt(codec, error) from None
        if room >= max_bytes:
            raise _too_large(codec, max_bytes)
        room = min(max_bytes, 4 * room)


def _decompress_gzip(data: Buffer, max_bytes: int) -> bytes:
    pieces: list[bytes] = []
    left, rest = max_bytes, data
    for _ in range(_MAX_GZIP_MEMBERS):
        inflate = zlib.decompressobj(31)
        try:
            pieces.append(inflate.decompress(rest, left + 1))
        except zlib.error as error:
            raise _corrupt(Codec.GZIP, error) from None
        left -= len(pieces[-1])
        if left < 0:
            raise _too_large(Codec.GZIP, max_bytes)
        if not inflate.eof:
            raise _corrupt(Codec.GZIP, "the stream ends early")
        rest = inflate.unused_data
        if not rest:
            return pieces[0] if len(pieces) == 1 else b"".join(pieces)
    raise _corrupt(Codec.GZIP, f"more than {_MAX_GZIP_MEMBERS} members")


def _compress_snappy(data: Buffer) -> bytes:
    view = memoryview(data)
    pieces: list[bytes] = [_XERIAL_HEADER]
    for start in range(0, len(view), _XERIAL_BLOCK_BYTES):
        block = bytes(cramjam.snappy.compress_raw(view[start : start + _XERIAL_BLOCK_BYTES]))
        pieces += (len(block).to_bytes(4, "big"), block)
    return b"".join(pieces)


def _decompress_snappy(data: Buffer, max_bytes: int) -> bytes:
    """Supports the framing of snappy-java, and single raw blocks, as written by other clients."""
    view = memoryview(data)
    if view[: len(_XERIAL_MAGIC)] != _XERIAL_MAGIC:
        return _snappy_block(view, max_bytes, max_bytes)
    pieces: list[bytes] = []
    left, position = max_bytes, len(_XERIAL_HEADER)
    while position < len(view):
        size = int.from_bytes(view[position : position + 4], "big")
        position += 4
        if size > len(view) - position:
            raise _corrupt(Codec.SNAPPY, "a block ends beyond the end of the batch")
        pieces.append(_snappy_block(view[position : position + size], left, max_bytes))
        left -= len(pieces[-1])
        position += size
    return b"".join(pieces)


def _snappy_block(block: memoryview, left: int, max_bytes: int) -> bytes:
    try:
        # The block states its size; if that is wrong, decompression fails.
        if cramjam.snappy.decompress_raw_len(block) > left:
            raise _too_large(Codec.SNAPPY, max_bytes)
        return bytes(cramjam.snappy.decompress_raw(block))
    except cramjam.DecompressionError as error:
        raise _corrupt(Codec.SNAPPY, error) from None
