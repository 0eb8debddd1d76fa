"""JSON that keeps how values were typed: ``1.10`` is not ``1.1``, and names may repeat.

Only one level is parsed at a time. Everything except strings stays as it is in the source, so that
it can be written again without loss: Python formats numbers differently.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from typing import NamedTuple, TypeVar

T = TypeVar("T")


class Typed(NamedTuple):
    """A number, ``true``, ``false``, an array or an object."""

    source: str

    @property
    def compact(self) -> str:
        """Without whitespace between its parts; whitespace within strings stays."""
        return _BLANKS.sub(r"\1", self.source)


Value = str | Typed | None

_BLANKS = re.compile(r'("(?:[^"\\]|\\.)*")|[ \t\r\n]+')
_BEGIN = re.compile(r"[ \t\r\n]*([\[{])[ \t\r\n]*")
_COLON = re.compile(r"[ \t\r\n]*:[ \t\r\n]*")
_NEXT = re.compile(r"[ \t\r\n]*([,\]}])[ \t\r\n]*")
# Digits stay strings: Python converts no more than a few thousand of them.
_decode = json.JSONDecoder(parse_int=str, parse_float=str).raw_decode


def members(text: str) -> list[tuple[str, Value]]:
    """Names and values of an object, in order. Raises ValueError."""
    return _parts(text, "{", "}", _member)


def elements(text: str) -> list[Value]:
    """The values of an array. Raises ValueError."""
    return _parts(text, "[", "]", _value)


def _parts(text: str, first: str, last: str, read: Callable[[str, int], tuple[T, int]]) -> list[T]:
    begin = _BEGIN.match(text)
    if begin is None or begin[1] != first:
        if first == "{" and begin is not None:
            raise ValueError("it is an array; `jq -c '.[]'` turns each of its records into a line")
        raise ValueError("it is not an object" if first == "{" else "it is not an array")
    found: list[T] = []
    at = begin.end()
    if text.startswith(last, at):
        more = _NEXT.match(text, at)
    else:
        while True:
            part, at = read(text, at)
            found.append(part)
            more = _NEXT.match(text, at)
            if more is None or more[1] != ",":
                break
            at = more.end()
    if more is None or more[1] != last:
        raise ValueError(f"expected a comma or {last} at character {at + 1}")
    if more.end() != len(text):
        raise ValueError(f"unexpected text after the record, at character {more.end() + 1}")
    return found


def _member(text: str, at: int) -> tuple[tuple[str, Value], int]:
    name, end = _value(text, at)
    if not isinstance(name, str):
        raise ValueError(f"expected a name in quotes at character {at + 1}")
    colon = _COLON.match(text, end)
    if colon is None:
        raise ValueError(f"expected a colon at character {end + 1}")
    value, end = _value(text, colon.end())
    return (name, value), end


def _value(text: str, at: int) -> tuple[Value, int]:
    try:
        value, end = _decode(text, at)
    except json.JSONDecodeError as error:
        raise ValueError(f"{error.msg.removesuffix(' at')} at character {error.pos + 1}") from None
    except RecursionError:
        raise ValueError("its arrays and objects are nested too deeply") from None
    if value is None or text[at] == '"':
        return value, end
    return Typed(text[at:end]), end
