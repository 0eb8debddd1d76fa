"""JSON and MessagePack: each value describes itself, without a schema."""

from __future__ import annotations

import json
from typing import Any

import msgpack


def to_json(value: object) -> bytes:
    """Serialize a value as compact JSON in UTF-8.

    Raises:
        TypeError, ValueError: JSON cannot represent the value; that includes infinity and NaN.
    """
    text = json.dumps(value, ensure_ascii=False, allow_nan=False, separators=(",", ":"))
    return text.encode()


def from_json(data: bytes) -> Any:
    """Parse JSON. Raises ValueError if the data is not JSON."""
    return json.loads(data)


def to_msgpack(value: object) -> bytes:
    """Serialize a value as MessagePack. Raises TypeError or ValueError for unsupported values."""
    packed: bytes = msgpack.packb(value)
    return packed


def from_msgpack(data: bytes) -> Any:
    """Parse MessagePack.

    Keys of maps must be text or bytes, because numeric keys could be chosen to make parsing
    extremely slow.

    Raises:
        ValueError: not MessagePack, or a map with other keys.
    """
    return msgpack.unpackb(data)
