"""Record batches as data: ``records: [x, y]``, or with every field of a batch.

A batch is a list of its records, or a mapping: ``records`` and any of ``codec``, ``producer_id``,
``producer_epoch``, ``base_sequence``, ``transactional``, ``leader_epoch``. ``header`` sets header
fields directly (the checksum is computed afterwards, unless ``crc`` is given), ``cut`` removes
bytes from the end, ``batches`` concatenates several. A record is its value, or a mapping of
``key``, ``value``, ``timestamp`` and ``headers``.

For faulty clients, whose lengths and checksums are right: ``varied`` appends so many records of
different lengths, ``changed`` sets bytes of the records by position before they are compressed, and
``lacking`` removes bytes from the end afterwards.
"""

from __future__ import annotations

import struct
from collections.abc import Mapping
from typing import Any

from dev.conformance.names import Names, large
from pegel.protocol.record_batch.batch import (
    HEADER_SIZE,
    LENGTH_OVERHEAD,
    BatchHeader,
    iter_batches,
    read_header,
    write_header,
)
from pegel.protocol.record_batch.compression import Codec, CorruptBatchError, compress
from pegel.protocol.record_batch.decode import decode_batch
from pegel.protocol.record_batch.encode import encode_batch
from pegel.protocol.schema import Records
from pegel.runtime.checksum import crc32c

_HEADER = struct.Struct(">qiibIhiqqqhii")
_CRC = struct.Struct(">I")
_CRC_AT = 17


def build_records(data: Any, names: Names) -> bytes:
    if isinstance(data, str):
        return large(data).encode()
    if isinstance(data, Mapping) and "batches" in data:
        return b"".join(build_records(each, names) for each in data["batches"])
    if not isinstance(data, Mapping):
        data = {"records": data}
    said = {key: names.number(value) for key, value in data.items()}
    records = [r if isinstance(r, Mapping) else {"value": r} for r in said.pop("records")]
    header, cut = said.pop("header", {}), said.pop("cut", 0)
    changed, lacking = said.pop("changed", {}), said.pop("lacking", 0)
    records += [{"key": "k", "value": f"x*{1 + n % 7}"} for n in range(said.pop("varied", 0))]
    codec = Codec[said.pop("codec", "none").upper()]
    batch = encode_batch(
        [_bytes(record.get("value")) for record in records],
        keys=[_bytes(record.get("key")) for record in records],
        headers=[
            [(key, _bytes(value)) for key, value in record.get("headers", {}).items()]
            for record in records
        ],
        timestamps=[names.clock.real(record.get("timestamp", "now")) for record in records],
        **said,
    )
    section = batch[HEADER_SIZE:]
    for position, byte in changed.items():
        section[position] = byte
    payload = compress(codec, section)
    batch[HEADER_SIZE:] = payload[: len(payload) - lacking]
    plain = read_header(batch)
    length, attributes = len(batch) - LENGTH_OVERHEAD, plain.attributes | codec
    write_header(batch, 0, plain._replace(batch_length=length, attributes=attributes))
    if header:
        fields = {key: names.clock.real(value) for key, value in header.items()}
        _HEADER.pack_into(batch, 0, *read_header(batch)._replace(**fields))
        if "crc" not in fields:
            _CRC.pack_into(batch, _CRC_AT, crc32c(bytes(batch[_CRC_AT + 4 :])))
    return bytes(batch[: len(batch) - cut])


def _bytes(value: object) -> bytes | None:
    return None if value is None else large(str(value)).encode()


def show_records(data: Records, names: Names) -> Any:
    """The batches in the form above; ``[]`` if there are none, null if the records are null."""
    if data is None:
        return None
    whole = data if isinstance(data, bytes | bytearray | memoryview) else b"".join(data)
    return [_show_batch(whole, position, header, names) for position, header in iter_batches(whole)]


def _show_batch(data: Any, position: int, header: BatchHeader, names: Names) -> dict[str, Any]:
    try:
        columns = decode_batch(data, position)
    except CorruptBatchError as error:
        return {"offset": header.base_offset, "unreadable": str(error)}
    shown: dict[str, Any] = {"offset": header.base_offset}
    if header.last_offset_delta + 1 != header.record_count:
        shown["last_offset_delta"] = header.last_offset_delta
    shown["records"] = [
        _show_record(key, value, headers, names)
        for key, value, headers in zip(columns.keys, columns.values, columns.headers, strict=True)
    ]
    times = [names.clock.shown(time) for time in columns.timestamps]
    if set(times) != {"now"}:
        shown["timestamps"] = times
    if names.clock.shown(header.max_timestamp) not in times:
        shown["max_timestamp"] = names.clock.shown(header.max_timestamp)
    if header.attributes:
        shown["attributes"] = [Codec(header.attributes & 7).name.lower()] + [
            name
            for bit, name in enumerate(
                ("append time", "transactional", "control", "delete horizon"), start=3
            )
            if header.attributes >> bit & 1
        ]
    if header.partition_leader_epoch:
        shown["leader_epoch"] = header.partition_leader_epoch
    if header.producer_id >= 0:
        shown["producer_id"] = names.shown("producer_id", header.producer_id)
        shown["producer_epoch"] = header.producer_epoch
        shown["base_sequence"] = header.base_sequence
    return shown


def _show_record(
    key: bytes | None,
    value: bytes | None,
    headers: tuple[tuple[str, bytes | None], ...],
    names: Names,
) -> Any:
    said = names.shown("value", value)
    if key is None and not headers:
        return said
    shown = {"key": names.shown("key", key), "value": said}
    if headers:
        shown["headers"] = {name: names.shown("value", text) for name, text in headers}
    return shown
