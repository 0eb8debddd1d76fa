"""Converts the bytes of keys, values and headers to a readable form. Pure."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import NamedTuple

from pegel.schemas.framing import (
    KEY_HEADER,
    VALUE_HEADER,
    Framed,
    framed,
)
from pegel.schemas.reading import Reading
from pegel.types import ConsumerRecord

# Only this much of a longer value is shown.
SHOWN_BYTES = 32 * 1024


def shown(
    data: bytes | None, written: Framed | None = None, reading: Reading | None = None
) -> Mapping[str, object] | None:
    """``kind`` is json, text or hex; ``size`` is that of the whole value in bytes.

    ``schema`` is the one it was ``written`` with; ``name`` and ``remark`` come from ``reading``.
    """
    if data is None:
        return None
    part = data[:SHOWN_BYTES]
    found: dict[str, object] = {"size": len(data)}
    if reading is not None:
        found |= {"schema": reading.schema, "name": reading.name, "remark": reading.remark}
        if len(reading.text) > SHOWN_BYTES:
            return found | {"cut": True, "kind": "text", "text": reading.text[:SHOWN_BYTES]}
        if reading.text:
            return found | {"kind": "json", "text": reading.text}
    if len(data) > len(part):
        found["cut"] = True
    if written is not None:
        found["schema"] = written.schema
    try:
        text = part.decode() if len(part) == len(data) else _decode_cut(part)
    except UnicodeDecodeError:
        return found | {"kind": "hex", "text": part.hex(" ")}
    if any(c < " " and c not in "\t\n\r" for c in text):
        return found | {"kind": "hex", "text": part.hex(" ")}
    return found | {"kind": "json" if _is_json(text) else "text", "text": text}


def _decode_cut(part: bytes) -> str:
    """Decode text that may end in the middle of a character."""
    for end in range(len(part), max(len(part) - 4, 0), -1):
        try:
            return part[:end].decode()
        except UnicodeDecodeError:
            continue
    return part.decode()


def _is_json(text: str) -> bool:
    if text[:1] not in {"{", "["}:
        return False
    try:
        json.loads(text)
    except (ValueError, RecursionError):
        return False
    return True


class DecodedRecord(NamedTuple):
    """Key and value of a record, if they were written with a schema registry."""

    key: Framed | None = None
    value: Framed | None = None


def parts_of(record: ConsumerRecord) -> DecodedRecord:
    return DecodedRecord(
        framed(record.key, record.headers, KEY_HEADER),
        framed(record.value, record.headers, VALUE_HEADER),
    )


def document(
    record: ConsumerRecord, parts: DecodedRecord, readings: Mapping[Framed, Reading]
) -> Mapping[str, object]:
    """``readings`` has the decoded forms of its ``parts``."""

    def read(data: bytes | None, written: Framed | None) -> Mapping[str, object] | None:
        return shown(data, written, None if written is None else readings.get(written))

    return {
        "partition": record.partition,
        "offset": record.offset,
        "timestamp": record.timestamp,
        "key": read(record.key, parts.key),
        "value": read(record.value, parts.value),
        "headers": [[name, shown(value)] for name, value in record.headers],
    }
