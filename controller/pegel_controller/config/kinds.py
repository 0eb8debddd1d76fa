"""Parses config values as Kafka does: one parser per type (its ``ConfigDef.parseType``).

Python's own ``int``, ``float`` and ``strip`` accept more, and different things: ``1_000``, ``inf``,
any Unicode white space.
"""

from __future__ import annotations

import re
from enum import IntEnum

Value = bool | int | float | str | list[str]
INT_MAX = 2**31 - 1
LONG_MAX = 2**63 - 1


class ConfigType(IntEnum):
    """The numbers are those in DescribeConfigs responses."""

    UNKNOWN = 0
    BOOLEAN = 1
    STRING = 2
    INT = 3
    SHORT = 4
    LONG = 5
    DOUBLE = 6
    LIST = 7
    CLASS = 8
    PASSWORD = 9


_BITS = {ConfigType.SHORT: 16, ConfigType.INT: 32, ConfigType.LONG: 64}
# What Java's String.trim removes, and what \s matches in its patterns.
_BLANKS = "".join(map(chr, range(33)))
_COMMA = re.compile(r"[ \t\n\x0b\f\r]*,[ \t\n\x0b\f\r]*")
# Character.isDigit sees 16 bits at a time: digits of all scripts in the basic multilingual plane.
_INTEGER = re.compile(r"[+-]?\d+")
_FIRST_PLANE = "\uffff"
_DECIMAL = re.compile(r"[+-]?([0-9]+\.?[0-9]*|\.[0-9]+)([eE][+-]?[0-9]+)?[fFdD]?")
_HEXADECIMAL = re.compile(
    r"([+-]?0[xX]([0-9a-fA-F]+\.?|[0-9a-fA-F]*\.[0-9a-fA-F]+)[pP][+-]?[0-9]+)[fFdD]?"
)
_INFINITE = {"Infinity": float("inf"), "+Infinity": float("inf"), "-Infinity": -float("inf")}


def trim(text: str) -> str:
    """Without the leading and trailing white space that Kafka ignores in a value."""
    return text.strip(_BLANKS)


def read(kind: ConfigType, text: str) -> Value:
    """The typed value. Raises ValueError with the reason."""
    text = trim(text)
    match kind:
        case ConfigType.BOOLEAN:
            return _boolean(text)
        case ConfigType.SHORT | ConfigType.INT | ConfigType.LONG:
            return _integer(kind, text)
        case ConfigType.DOUBLE:
            return _double(text)
        case ConfigType.LIST:
            return _COMMA.split(text) if text else []
        case _:
            return text


def write(value: Value) -> str:
    """A typed value as Kafka writes it; ``read`` returns the same value again."""
    match value:
        case bool():
            return "true" if value else "false"
        case float():
            return _write_double(value)
        case list():
            return ",".join(value)
        case _:
            return str(value)


def _boolean(text: str) -> bool:
    if text.lower() not in ("true", "false"):
        raise ValueError("write true or false")
    return text.lower() == "true"


def _integer(kind: ConfigType, text: str) -> int:
    # Python refuses to parse numbers with thousands of digits; they are out of range anyway.
    if _INTEGER.fullmatch(text) and max(text) <= _FIRST_PLANE and len(text) < 1_000:
        number = int(text)
        limit = 1 << _BITS[kind] - 1
        if -limit <= number < limit:
            return number
        raise ValueError(f"write a whole number from {-limit} to {limit - 1}")
    raise ValueError("write a whole number in digits, without a unit")


def _double(text: str) -> float:
    """Accepts all of Java's spellings, except NaN: Kafka takes it, but no range contains it."""
    if text in _INFINITE:
        return _INFINITE[text]
    if _DECIMAL.fullmatch(text):
        return float(text.rstrip("fFdD"))
    if found := _HEXADECIMAL.fullmatch(text):
        try:
            return float.fromhex(found[1])
        except OverflowError:
            return -float("inf") if text.startswith("-") else float("inf")
    raise ValueError("write a number, such as 0.5")


def _write_double(value: float) -> str:
    """Like Java's Double.toString: with an exponent below 0.001 and from ten million up."""
    if value in (float("inf"), -float("inf")):
        return "Infinity" if value > 0 else "-Infinity"
    if value == 0 or 1e-3 <= abs(value) < 1e7:
        return repr(value)
    from decimal import Decimal

    sign, digits, exponent = Decimal(repr(value)).normalize().as_tuple()
    assert isinstance(exponent, int)
    first, *others = map(str, digits)
    point = exponent + len(others)
    return f"{'-' * sign}{first}.{''.join(others) or 0}E{point}"
