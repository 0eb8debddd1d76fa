"""Reads the fields of requests in the JSON form of protocol buffers. Pure.

Names may be in snake or camel case, numbers may be text, enumerated values names or numbers, and
bytes are in base64. A field that nobody has read is one that Pegel does not support: ignoring it
would do something else than the client wants.
"""

from __future__ import annotations

import base64
import binascii
import json
import re
from collections.abc import Mapping, Sequence
from typing import cast

from pegel_addons.locks.broker.etcd.errors import Code, EtcdError
from pegel_addons.locks.controller.limits import StateLimits

_INT64 = 1 << 63
# Fields of a message, and items of a list. Reading very many would block the event loop.
_PARTS_MAX = StateLimits().operations_max

# A field with its default value means the same as no field. JSON has 64-bit numbers as text.
_DEFAULTS: tuple[object, ...] = (0, "0", "", [], {})


class Fields:
    """The fields of one message; ``where`` is its path in the request, for errors."""

    def __init__(self, found: object, where: str = "") -> None:
        if not isinstance(found, dict):
            raise _invalid(f"{where or 'the body'} is not a JSON object")
        if len(found) > _PARTS_MAX:
            raise _invalid(f"{where or 'the body'} has more than {_PARTS_MAX} fields")
        self._fields = {_snake(name): value for name, value in found.items() if value is not None}
        self._where = where

    @classmethod
    def parse(cls, body: bytes) -> Fields:
        try:
            return cls(json.loads(body or b"{}"))
        except (ValueError, RecursionError) as error:
            raise _invalid(f"the body is not JSON: {error}") from None

    def __contains__(self, name: str) -> bool:
        return name in self._fields

    def data(self, name: str) -> bytes:
        value = self._fields.pop(name, "")
        if isinstance(value, str):
            standard = value.replace("-", "+").replace("_", "/").rstrip("=")
            try:
                return base64.b64decode(standard + "=" * (-len(standard) % 4), validate=True)
            except (binascii.Error, ValueError):
                pass
        raise self._wrong(name, "base64")

    def number(self, name: str) -> int:
        value = self._fields.pop(name, 0)
        if isinstance(value, str) and re.fullmatch(r"-?[0-9]{1,19}", value):
            value = int(value)
        if not isinstance(value, int) or isinstance(value, bool) or not -_INT64 <= value < _INT64:
            raise self._wrong(name, "a number")
        return value

    def flag(self, name: str) -> bool:
        value = self._fields.pop(name, False)
        if not isinstance(value, bool):
            raise self._wrong(name, "true or false")
        return value

    def choice(self, name: str, names: Sequence[str]) -> int:
        """The number of an enumerated value; ``names`` are in order."""
        value = self._fields.pop(name, 0)
        if isinstance(value, str) and value in names:
            return names.index(value)
        if isinstance(value, int) and not isinstance(value, bool) and 0 <= value < len(names):
            return value
        raise self._wrong(name, f"one of {', '.join(names)}")

    def part(self, name: str) -> Fields:
        return Fields(self._fields.pop(name, {}), self._path(name))

    def parts(self, name: str) -> list[Fields]:
        return [Fields(each, self._path(name)) for each in self.items(name)]

    def items(self, name: str) -> list[object]:
        value = self._fields.pop(name, [])
        if not isinstance(value, list):
            raise self._wrong(name, "a list")
        if len(value) > _PARTS_MAX:
            raise _invalid(f"{self._path(name)} has more than {_PARTS_MAX} items")
        return cast(list[object], value)

    def finish(self) -> None:
        """Everything that matters has been read. Raises EtcdError if there is more."""
        rest = [name for name, value in self._fields.items() if value not in _DEFAULTS]
        if rest:
            raise EtcdError(Code.UNIMPLEMENTED, f"{self._path(min(rest))} is not supported here")

    def _path(self, name: str) -> str:
        return f"{self._where}.{name}" if self._where else name

    def _wrong(self, name: str, expected: str) -> EtcdError:
        return _invalid(f"{self._path(name)} is not {expected}")


def _snake(name: str) -> str:
    """``rangeEnd`` as ``range_end``; the few names in capitals stay as they are."""
    if name.islower() or name.isupper():
        return name
    return re.sub(r"[A-Z]", lambda m: f"_{m[0].lower()}", name)


def _invalid(message: str) -> EtcdError:
    return EtcdError(Code.INVALID_ARGUMENT, message)


Json = Mapping[str, object]
