"""JSON and MessagePack: each value describes itself, without a schema."""

from __future__ import annotations

import json
from collections.abc import Iterable
from dataclasses import fields, is_dataclass
from datetime import date, time
from enum import Enum
from typing import Any
from uuid import UUID

import msgpack

# Python's hashes of numbers are predictable, so a map with many such keys could be made to take
# quadratic time. The hashes of text and bytes are not.
_OTHER_KEYS_MAX = 4096


def _for_json(value: object) -> object:
    from decimal import Decimal  # Most programs never need this module.

    if is_dataclass(value) and not isinstance(value, type):
        return {field.name: getattr(value, field.name) for field in fields(value)}
    if isinstance(value, date | time):
        return value.isoformat()
    if isinstance(value, Decimal | UUID):
        return str(value)
    if isinstance(value, Enum):
        return value.value
    raise TypeError(f"JSON cannot represent the type {type(value).__name__}")


_JSON = json.JSONEncoder(
    ensure_ascii=False, allow_nan=False, separators=(",", ":"), default=_for_json
)


def to_json(value: object) -> bytes:
    """Serialize a value as compact JSON in UTF-8.

    A dataclass becomes an object, and an ``Enum`` its value. A date or time becomes text in ISO
    8601. A ``UUID`` becomes text, and so does a ``Decimal``, since readers would round a number.

    Raises:
        TypeError, ValueError: JSON cannot represent the value; that includes infinity and NaN.
    """
    return _JSON.encode(value).encode()


def from_json(data: bytes) -> Any:
    """Parse JSON. Raises ValueError if the data is not JSON."""
    return json.loads(data)


def to_msgpack(value: object) -> bytes:
    """Serialize a value as MessagePack.

    Raises:
        TypeError, ValueError: the value is not supported, or exceeds the limit of ``from_msgpack``.
    """
    packed: bytes = msgpack.packb(value)
    if len(packed) > 2 * _OTHER_KEYS_MAX:  # shorter data cannot have that many entries
        from_msgpack(packed)
    return packed


def from_msgpack(data: bytes) -> Any:
    """Parse MessagePack.

    A map may have at most 4096 keys that are neither text nor bytes, because more of them could be
    chosen to make parsing extremely slow.

    Raises:
        ValueError: not MessagePack, or a map with too many such keys.
    """
    try:
        return msgpack.unpackb(data)
    except ValueError:  # the fast way refuses all other keys
        return msgpack.unpackb(data, strict_map_key=False, object_pairs_hook=_map_of)


def _map_of(pairs: Iterable[tuple[Any, Any]]) -> dict[Any, Any]:
    entries = list(pairs)
    others = sum(not isinstance(key, str | bytes) for key, _ in entries)
    if others > _OTHER_KEYS_MAX:
        raise ValueError(
            f"a map has {others} keys that are neither text nor bytes, and the limit is "
            f"{_OTHER_KEYS_MAX}: use text as keys, or a list of pairs"
        )
    try:
        return {_as_key(key): value for key, value in entries}
    except (TypeError, RecursionError):
        raise ValueError("a key of a map contains a map, or is nested too deeply") from None


def _as_key(key: Any) -> Any:
    """Turn an array back into the tuple that it was written from."""
    return tuple([_as_key(part) for part in key]) if isinstance(key, list) else key
