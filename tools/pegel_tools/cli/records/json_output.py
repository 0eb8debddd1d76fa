"""``pegel consume --json``: writes the records of a batch as lines of JSON, field by field."""

from __future__ import annotations

import json
from base64 import b64encode
from collections.abc import Sequence
from contextlib import suppress
from itertools import chain
from typing import TYPE_CHECKING, Any

from msgspec.json import Encoder

from pegel.text.untrusted_text import visible_json

if TYPE_CHECKING:
    from pegel.protocol.record_batch.columns import RecordHeaders
    from pegel.types import ConsumerBatch

_encoder = Encoder()
# Joins texts so that one call escapes them all: JSON leaves this rare character as it is.
_BETWEEN = b"\x7f"
_PLAIN = bytes(range(0x7F))
# A part of the lines: a template with one placeholder, and what that stands for in each line.
_Part = tuple[bytes, Sequence[object]]


def json_lines(batch: ConsumerBatch, decoded: Sequence[Sequence[str | None]] | None) -> bytes:
    """Return a line for each record; ``decoded`` are the JSON texts of the keys and the values."""
    topic = _encoder.encode(batch.topic).replace(b"%", b"%%")
    keys, values = decoded or ((), ())
    parts: list[_Part] = [
        (b'{"topic": %b, "partition": %d, "offset": %%d' % (topic, batch.partition), batch.offsets),
        (b', "timestamp": %d', batch.timestamps),
        _field(b"key", batch.keys, keys),
        _field(b"value", batch.values, values),
    ]
    if any(batch.headers):
        parts.append((b"%b", _headers(batch.headers)))
    filling: list[object] = [None] * (len(parts) * len(batch))
    for index, (_, column) in enumerate(parts):
        filling[index :: len(parts)] = column
    line = b"".join(template for template, _ in parts) + b"}\n"
    lines = (line * len(batch)) % tuple(filling)
    if lines.isascii() and b"\x7f" not in lines:
        return lines
    unusual = lines.translate(None, _PLAIN).decode()  # much shorter to search than all the text
    return lines if visible_json(unusual) == unusual else visible_json(lines.decode()).encode()


def _field(name: bytes, column: Sequence[Any], decoded: Sequence[str | None] = ()) -> _Part:
    """Text is written as it is, and other bytes in base64 under a name that says so."""
    if not any(decoded):
        with suppress(TypeError, UnicodeDecodeError):  # null, or not text
            escaped = _encoder.encode(_BETWEEN.join(column).decode())[1:-1].split(_BETWEEN)
            if len(escaped) == len(column):
                return b', "%b": "%%b"' % name, escaped
        with suppress(UnicodeDecodeError):
            texts = [None if data is None else data.decode() for data in column]
            return b', "%b": %%b' % name, _encoder.encode_lines(texts).splitlines()
    pairs = zip(column, decoded or [None] * len(column), strict=True)
    return b"%b", [_member(name, data, text) for data, text in pairs]


def _member(name: bytes, data: bytes | None, decoded: str | None) -> bytes:
    member = b""
    if decoded is None:
        with suppress(UnicodeDecodeError):
            return b', "%b": %b' % (name, _encoder.encode(None if data is None else data.decode()))
    else:
        text = visible_json(json.dumps(json.loads(decoded), ensure_ascii=False))
        member = b', "%b": %b' % (name, text.encode())
    # `pegel produce --json-lines` prefers the bytes to a decoded field, so that a copy is exact.
    return b'%b, "%b_base64": "%b"' % (member, name, b64encode(data or b""))


def _headers(column: Sequence[RecordHeaders]) -> list[bytes]:
    distinct = list(filter(None, dict.fromkeys(column)))
    pairs = list(chain.from_iterable(distinct))
    template, values = _field(b"value", [value for _, value in pairs])
    names = _encoder.encode_lines([name for name, _ in pairs]).splitlines()
    one = b'{"name": %b' + template + b"}"
    counts = list(map(len, distinct))
    templates = {n: b', "headers": [%b]\n' % b", ".join([one] * n) for n in set(counts)}
    filling = tuple(chain.from_iterable(zip(names, values, strict=True)))
    texts = (b"".join(map(templates.__getitem__, counts)) % filling).splitlines()
    if len(texts) == len(column):
        return texts
    known = dict(zip(distinct, texts, strict=True))
    return [known.get(headers, b"") for headers in column]
