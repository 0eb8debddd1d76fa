"""Converts JSON, as ``pegel consume`` prints it, to the values of an Avro schema. Pure.

Bytes are in base64, dates and times in ISO 8601, and the value of a union has no tag.
"""

from __future__ import annotations

import json
import re
from base64 import b64decode
from collections.abc import Callable
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from typing import Any
from uuid import UUID

from pegel.schemas.avro_defaults import INTEGER_BITS
from pegel.schemas.avro_references import NAMED, named_types


def _nanoseconds(text: str) -> int:
    """Since 1970. A time without an offset counts as UTC. ``datetime`` ends at microseconds."""
    moment = datetime.fromisoformat(text)
    since = moment.replace(tzinfo=moment.tzinfo or UTC) - datetime.fromtimestamp(0, UTC)
    rest = re.search(r"[.,]\d{6}(\d{1,3})", text)
    count = since // timedelta(microseconds=1) * 1000 + (int(rest[1].ljust(3, "0")) if rest else 0)
    if count.bit_length() >= INTEGER_BITS["long"]:
        raise OverflowError
    return count


_FROM_TEXT: dict[str, Callable[[str], object]] = {
    "date": date.fromisoformat,
    "time-millis": time.fromisoformat,
    "time-micros": time.fromisoformat,
    "timestamp-millis": datetime.fromisoformat,
    "timestamp-micros": datetime.fromisoformat,
    "local-timestamp-millis": datetime.fromisoformat,
    "local-timestamp-micros": datetime.fromisoformat,
    "timestamp-nanos": _nanoseconds,
    "local-timestamp-nanos": _nanoseconds,
    "decimal": Decimal,
    "uuid": UUID,
}


class MismatchError(ValueError):
    """The message names the field."""


class AvroJson:
    """``schema`` is ``self_contained``. Values are those that fastavro writes."""

    def __init__(self, schema: Any) -> None:
        self._schema = schema
        self._named: dict[str, Any] = named_types(schema)

    def value(self, text: str) -> Any:
        """Raises ValueError."""
        return self._convert(self._schema, json.loads(text, parse_float=Decimal), "")

    def _resolved(self, part: Any) -> Any:
        return self._named.get(part, {"type": part}) if isinstance(part, str) else part

    def _convert(self, part: Any, value: Any, path: str) -> Any:
        if isinstance(part, list):
            return self._union(part, value, path)
        schema = self._resolved(part)
        try:
            return self._single(schema, value, path)
        except MismatchError:
            raise
        except (ValueError, ArithmeticError):
            raise _mismatch(path, _expected(schema), value) from None

    def _single(self, schema: dict[str, Any], value: Any, path: str) -> Any:
        kind, logical = schema["type"], schema.get("logicalType", "")
        if logical == "decimal" and type(value) in {int, Decimal}:
            return Decimal(value)
        if (
            logical in _FROM_TEXT
            and isinstance(value, str)
            and (logical, kind) != ("uuid", "fixed")
        ):
            return _FROM_TEXT[logical](value)
        match kind, value:
            case ("null", None) | ("boolean", bool()) | ("string", str()):
                return value
            case _, bool():
                pass
            case "int" | "long", int() if max(value, ~value).bit_length() < INTEGER_BITS[kind]:
                return value
            case "float" | "double", int() | float() | Decimal() | "nan" | "inf" | "-inf":
                return float(value)
            case "bytes" | "fixed", str():
                data = b64decode(value, validate=True)
                if kind == "bytes" or len(data) == schema["size"]:
                    return data
            case "enum", str() if value in schema["symbols"]:
                return value
            case "array", list():
                return [
                    self._convert(schema["items"], item, f"{path}[{at}]")
                    for at, item in enumerate(value)
                ]
            case "map", dict():
                return {
                    name: self._convert(schema["values"], each, f"{path}.{name}")
                    for name, each in value.items()
                }
            case "record" | "error", dict():
                return self._record(schema, value, path)
        raise _mismatch(path, _expected(schema), value)

    def _record(self, schema: dict[str, Any], value: dict[str, Any], path: str) -> dict[str, Any]:
        fields = {field["name"]: field for field in schema["fields"]}
        if unknown := [name for name in value if name not in fields]:  # they would be lost
            raise MismatchError(f"{schema['name']} has no field {unknown[0]!r:.100}")
        found = {}
        for name, field in fields.items():
            if name in value:
                found[name] = self._convert(field["type"], value[name], f"{path}.{name}")
            elif "default" not in field:
                raise MismatchError(f"{path}.{name} is missing".removeprefix("."))
        return found

    def _union(self, branches: list[Any], value: Any, path: str) -> tuple[str, Any]:
        """The first branch that fits, with its name: fastavro might choose another."""
        schemas = [self._resolved(branch) for branch in branches]
        reasons = []
        for schema in schemas:
            try:
                name = schema["name"] if schema["type"] in NAMED else schema["type"]
                return name, self._convert(schema, value, path)
            except MismatchError as error:
                if schema["type"] != "null":
                    reasons.append(str(error))
        raise MismatchError(", or ".join(reasons)[:500] or f"{path or 'it'} must be null")


def _expected(schema: dict[str, Any]) -> str:
    if "logicalType" in schema:
        return f"of type {schema['logicalType']}"
    if schema["type"] == "enum":
        return f"one of {', '.join(schema['symbols']):.200}"
    if schema["type"] in {"bytes", "fixed"}:
        return f"{schema.get('size', '')} bytes in base64".lstrip()
    return f"of type {schema['type']}"


def _mismatch(path: str, expected: str, value: Any) -> MismatchError:
    shown = json.dumps(value, ensure_ascii=False, default=float)
    return MismatchError(f"{path.removeprefix('.') or 'it'} must be {expected}, not {shown:.60}")
