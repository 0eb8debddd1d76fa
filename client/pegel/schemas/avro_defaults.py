"""Checks the default of an Avro field against its type, and converts it to a value. Pure."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

INTEGER_BITS = {"int": 32, "long": 64}
# As JSON has no NaN, Java reads a floating-point field's default from a string too. It does not do
# so inside a union or another type.
_NUMBER_IN_TEXT = re.compile(r"[-+]?(NaN|Infinity|(\d++\.?\d*+|\.\d++)([eE][-+]?\d++)?)")
# The result for a default that is not of its field's type.
MISFIT = object()
# In all defaults of a schema. Each ``{}`` stands for the defaults of all fields of its record.
DEFAULT_VALUES_MAX = 200_000


class DefaultsTooLargeError(ValueError):
    """The defaults of a schema exceed ``DEFAULT_VALUES_MAX``."""


class Defaults:
    """``types`` has the records, enums and fixed types by the names that refer to them."""

    def __init__(self, types: Mapping[str, Any]) -> None:
        self._types = types
        self._left = DEFAULT_VALUES_MAX
        # Without it, unions of records inside each other would take exponential time.
        self._records: dict[tuple[str, int], tuple[object, object]] = {}

    def of_field(self, field: Mapping[str, Any]) -> object:
        """What the field's default means, or ``MISFIT``.

        Any branch of a union may fit, as in Avro 1.12. The characters of a string stand for bytes.

        Raises:
            DefaultsTooLargeError: counted over all calls.
        """
        part, default = field["type"], field.get("default", MISFIT)
        is_floating = (part["type"] if isinstance(part, dict) else part) in ("float", "double")
        if is_floating and isinstance(default, str) and _NUMBER_IN_TEXT.fullmatch(default):
            default = float(default)
        return self._value(part, default)

    def _value(self, part: Any, default: Any) -> object:
        self._left -= 1
        if self._left < 0:
            raise DefaultsTooLargeError(
                f"the defaults expand to more than {DEFAULT_VALUES_MAX:,} values. Shorten them"
            )
        if isinstance(part, list):
            values = (self._value(branch, default) for branch in part)
            return next((value for value in values if value is not MISFIT), MISFIT)
        schema = self._types.get(part, {"type": part}) if isinstance(part, str) else part
        kind = schema["type"]
        match kind, default:
            case ("null", None) | ("boolean", bool()) | ("string", str()):
                return default
            case _, bool():
                return MISFIT
            case "int" | "long", int() if max(default, ~default).bit_length() < INTEGER_BITS[kind]:
                return default
            case "float" | "double", int() | float():
                return default
            case "bytes" | "fixed", str():
                return default.encode("latin-1", errors="replace")
            case "enum", str() if default in schema["symbols"]:
                return default
            case "array", list():
                items = [self._value(schema["items"], item) for item in default]
                return MISFIT if MISFIT in items else items
            case "map", dict():
                entries = {
                    key: self._value(schema["values"], each) for key, each in default.items()
                }
                return MISFIT if MISFIT in entries.values() else entries
            case "record" | "error", dict():
                place = schema["name"], id(default)
                if place not in self._records:  # keeping the default keeps its id taken
                    self._records[place] = default, MISFIT  # if it turns out to contain itself
                    self._records[place] = default, self._record(schema, default)
                return self._records[place][1]
        return MISFIT

    def _record(self, schema: Mapping[str, Any], default: Mapping[str, Any]) -> object:
        found = {}
        for field in schema["fields"]:
            name = field["name"]
            is_given = name in default
            found[name] = (
                self._value(field["type"], default[name]) if is_given else self.of_field(field)
            )
        return MISFIT if MISFIT in found.values() else found
