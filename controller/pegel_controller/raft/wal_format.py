"""Framing of write-ahead log records: 4-byte length, 4-byte CRC-32C, payload (big-endian). Pure.

The CRC also covers the length, so a damaged length is never used. This module does no I/O.
"""

from __future__ import annotations

import struct

from pegel.runtime.checksum import crc32c
from pegel_controller.raft.errors import RaftError

_HEADER = struct.Struct(">II")
HEADER_SIZE = _HEADER.size
RECORD_BYTES_MAX = 64 << 20


def frame(payload: bytes) -> bytes:
    """Frame ``payload`` as one record. Raises RaftError if it is empty or too large.

    The limit is ``RECORD_BYTES_MAX``.
    """
    if not 0 < len(payload) <= RECORD_BYTES_MAX:
        raise RaftError(f"a log record of {len(payload)} bytes is outside 1..{RECORD_BYTES_MAX}")
    length = len(payload).to_bytes(4, "big")
    return _HEADER.pack(len(payload), crc32c(payload, crc32c(length))) + payload


def _record_end(data: bytes, offset: int) -> int | None:
    """Return where the record at ``offset`` ends, or None if it is incomplete or damaged."""
    if offset + HEADER_SIZE > len(data):
        return None
    length, crc = _HEADER.unpack_from(data, offset)
    end = offset + HEADER_SIZE + length
    if not 0 < length <= RECORD_BYTES_MAX or end > len(data):
        return None
    payload = memoryview(data)[offset + HEADER_SIZE : end]
    return end if crc32c(payload, crc32c(data[offset : offset + 4])) == crc else None


def first_payload(data: bytes) -> bytes | None:
    """Return the payload of the first record, or None if that record is incomplete or damaged."""
    end = _record_end(data, 0)
    return None if end is None else data[HEADER_SIZE:end]


def scan(data: bytes, name: str, *, last_segment: bool) -> tuple[list[bytes], int]:
    """Return a segment's payloads and the size of its valid part.

    Any data after the valid part is a torn tail, which is an incomplete write that a crash has left
    behind.

    A torn tail is allowed only at the end of the last segment, and only if no complete record
    follows it. Damage anywhere else could affect data that was synced, and therefore acknowledged.

    Raises:
        RaftError: the damage is not a torn tail. The message names the file and the offset.
    """
    payloads: list[bytes] = []
    offset = 0
    while offset < len(data):
        end = _record_end(data, offset)
        if end is None:
            break
        payloads.append(data[offset + HEADER_SIZE : end])
        offset = end
    if offset < len(data):
        later = any(_record_end(data, at) is not None for at in range(offset + 1, len(data)))
        if later or not last_segment:
            raise RaftError(
                f"the metadata log's {name} is damaged at offset {offset}, in bytes: refusing to "
                "truncate what follows"
            )
    return payloads, offset
