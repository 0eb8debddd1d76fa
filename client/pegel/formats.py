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


# Remedies for types that JSON cannot represent, by the name of the type.
_REMEDIES = {
    "bytes": "pass value.decode() for text, or base64.b64encode(value).decode()",
    "bytearray": "pass value.decode() for text, or base64.b64encode(value).decode()",
    "set": "pass sorted(value)",
    "frozenset": "pass sorted(value)",
    "timedelta": "pass value.total_seconds()",
    "Timedelta": "pass value.total_seconds()",
    "timedelta64": 'pass value / numpy.timedelta64(1, "s")',
    "DataFrame": 'pass its rows, as table.to_dict("records")',
    "Series": "pass value.to_dict() or value.tolist()",
}
# Remedies for other errors of Python's encoder, by a word in the error's message.
_OTHER_REMEDIES = {
    "Out of range float": (
        "JSON has neither NaN nor infinity, so pass None for a missing number; with pandas, "
        "use table.astype(object).where(table.notna(), None)"
    ),
    "keys must be": "convert the keys with str()",
    "Circular reference": "leave out the part that refers back to the value",
    "surrogates": 'the text has half of a character; use text.encode(errors="replace").decode()',
}


def _for_json(value: Any) -> object:
    from decimal import Decimal  # Most programs never need this module.

    kind = type(value)
    if is_dataclass(kind):
        return {field.name: getattr(value, field.name) for field in fields(value)}
    if isinstance(value, date | time):
        is_missing = value != value  # noqa: PLR0124  # pandas' NaT
        return None if is_missing else value.isoformat()
    if isinstance(value, Decimal) and not value.is_finite():
        return float(value)  # which the encoder refuses
    if isinstance(value, Decimal | UUID):
        return str(value)
    if isinstance(value, Enum):
        return value.value
    if hasattr(kind, "model_dump"):  # Pydantic
        try:
            return value.model_dump(mode="json")
        except (TypeError, ValueError) as error:
            raise TypeError(
                f"Pydantic cannot write this {kind.__name__} ({error}): pass value.model_dump(), "
                "which may contain the values of NumPy and pandas"
            ) from error
    if hasattr(kind, "__fields__") and hasattr(kind, "json"):  # Pydantic 1
        return json.loads(value.json())
    library = kind.__module__.partition(".")[0]
    if (library, kind.__name__) in {("pandas", "NAType"), ("numpy", "MaskedConstant")}:
        return None
    if library == "numpy" and hasattr(value, "tolist") and kind.__name__ not in _REMEDIES:
        return _from_numpy(value)
    remedy = _REMEDIES.get(kind.__name__, "convert it to a dict, a list, text or a number first")
    raise TypeError(f"JSON cannot represent the type {kind.__name__}: {remedy}")


def _from_numpy(value: Any) -> object:
    kind = value.dtype.kind
    if kind == "V" and value.dtype.names:  # a structured array, or one of its rows
        return list(value) if value.ndim else [value[name] for name in value.dtype.names]
    if kind not in "fMm" or value.dtype.name == "float64":
        return complex(value) if kind == "c" and not value.ndim else value.tolist()
    if hasattr(value, "__len__"):  # an array
        return list(value) if value.ndim else value[()]
    # ``tolist`` would turn nanoseconds into a number, and float32's 0.1 into 0.10000000149.
    text = str(value)
    return float(text) if kind == "f" else None if text == "NaT" else text


_JSON = json.JSONEncoder(
    ensure_ascii=False, allow_nan=False, separators=(",", ":"), default=_for_json
)


def to_json(value: object) -> bytes:
    """Serialize a value as compact JSON in UTF-8.

    A dataclass becomes an object, and an ``Enum`` its value. A date or time becomes text in ISO
    8601. A ``UUID`` becomes text, and so does a ``Decimal``, since readers would round a number.
    NumPy's numbers, booleans and arrays are written too, and so are Pydantic's models, as
    ``model_dump(mode="json")`` gives them. A missing date (``NaT``) and ``pandas.NA`` become
    ``null``.

    Raises:
        TypeError, ValueError: JSON cannot represent the value; that includes infinity and NaN.
    """
    try:
        return _JSON.encode(value).encode()
    except (TypeError, ValueError) as error:
        for words, remedy in _OTHER_REMEDIES.items():
            if words in str(error):
                kind = TypeError if isinstance(error, TypeError) else ValueError
                raise kind(f"{error}: {remedy}") from None
        raise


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
