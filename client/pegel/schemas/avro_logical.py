"""Shows values of Avro's logical types as text. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import date, datetime, timedelta
from decimal import Decimal
from typing import Any

_EPOCH = datetime.fromisoformat("1970-01-01")
_NANOSECONDS = {"millis": 1_000_000, "micros": 1_000, "nanos": 1}
_NANOSECONDS_OF_A_DAY = 86_400 * 10**9


def shown(logical_type: object, attributes: Mapping[str, Any], value: object) -> object:
    """Times in ISO 8601, and decimals with their digits.

    Other values stay as they are: those of unknown logical types, and times outside the years 1 to
    9999, such as the largest long, which often stands for "never".
    """
    if logical_type == "decimal" and isinstance(value, bytes):
        precision, scale = attributes.get("precision"), attributes.get("scale", 0)
        if type(precision) is int and type(scale) is int and 0 <= scale <= precision:
            return str(Decimal(f"{int.from_bytes(value, signed=True)}e-{scale}"))
    if type(value) is not int or not isinstance(logical_type, str):
        return value
    try:
        return _time(logical_type, value) or value
    except OverflowError:
        return value


def _time(logical_type: str, count: int) -> str | None:
    if logical_type == "date":
        return (date(1970, 1, 1) + timedelta(days=count)).isoformat()
    kind, _, unit = logical_type.rpartition("-")
    if unit not in _NANOSECONDS or kind not in {"time", "timestamp", "local-timestamp"}:
        return None
    nanoseconds = count * _NANOSECONDS[unit]
    microseconds, rest = divmod(nanoseconds, 1000)
    moment = _EPOCH + timedelta(microseconds=microseconds)
    text = f"{moment.isoformat(timespec='microseconds')}{rest:03}" if rest else moment.isoformat()
    if kind == "time":
        is_valid = unit != "nanos" and 0 <= nanoseconds < _NANOSECONDS_OF_A_DAY
        return text.partition("T")[2] if is_valid else None
    return f"{text}+00:00" if kind == "timestamp" else text
