"""``pegel produce --key-field``: takes each record's key from a field of its JSON value. Pure."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from operator import attrgetter
from typing import Any

from msgspec import MsgspecError, Raw, defstruct
from msgspec.json import Decoder

from pegel.producer.lines import ONE_PER_LINE, Columns, Headers, WrongLineError

_NAMES_MAX = 20
_fields = Decoder(dict[str, Raw]).decode
_text = Decoder(str).decode
_UNREADABLE = (MsgspecError, ValueError, RecursionError)


def some_names(names: Iterable[str]) -> str:
    shown = [f"{name!r:.60}" for name in names]
    return ", ".join(shown[:_NAMES_MAX]) + ", …" * (len(shown) > _NAMES_MAX)


class KeyedJson:
    """The value is the whole line. A string is a key without its quotes, anything else as typed.

    Empty lines are skipped.
    """

    def __init__(self, field: str, headers: Headers) -> None:
        self._field, self._headers = field, headers
        self._usual: Decoder[Any] | None = None
        with suppress(ValueError):  # A struct's names cannot have quotes or control characters.
            keyed = defstruct("Keyed", [("key", str | int)], rename={"key": field}, gc=False)
            self._usual = Decoder(keyed)

    def __call__(self, lines: list[bytes], before: int) -> Columns:
        values: list[bytes | None] = [*filter(bytes.strip, lines)]
        keys = self._usual_keys(lines) or [
            self._key(line, number) for number, line in enumerate(lines, before + 1) if line.strip()
        ]
        return Columns(values, keys, [self._headers] * len(values) if self._headers else None)

    def _usual_keys(self, lines: list[bytes]) -> list[bytes | None]:
        """Return all keys if they are strings with text or integers but 0, and else none."""
        if self._usual is not None:
            with suppress(*_UNREADABLE):
                keys = list(map(attrgetter("key"), map(self._usual.decode, filter(None, lines))))
                if all(keys):
                    return list(map(str.encode, map(str, keys)))
        return []

    def _key(self, line: bytes, number: int) -> bytes | None:
        try:
            fields = _fields(line)
            typed = bytes(fields.get(self._field, b""))
            key = _text(typed).encode() if typed.startswith(b'"') else typed
        except UnicodeDecodeError:
            why = "is not UTF-8; give its encoding with --encoding, such as cp1252"
            raise WrongLineError(number, why) from None
        except _UNREADABLE as error:
            why = f"is not a JSON object: {error}"
            if line.lstrip().startswith(b"["):
                why = f"is a JSON array; {ONE_PER_LINE}"
            elif not line.lstrip().startswith(b"{"):
                why = "is not a JSON object; for a table with a header row, add --csv"
            raise WrongLineError(number, why) from None
        if not typed:
            others = f", only {some_names(fields)}" if fields else ""
            raise WrongLineError(number, f"has no field {self._field!r}{others}")
        if not key or typed == b"null":
            raise WrongLineError(number, f"has no key, as its {self._field!r} is empty")
        return key
