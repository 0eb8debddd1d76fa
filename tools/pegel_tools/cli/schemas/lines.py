"""Converts lines of text to records whose keys or values have a schema. Pure."""

from __future__ import annotations

import json
from collections.abc import Mapping

from pegel.producer.lines import Columns, Headers, JsonLines, Split, WrongLineError
from pegel.schemas.framing import KEY_HEADER, VALUE_HEADER
from pegel.text.parsing.typed_json import Typed, members
from pegel_tools.cli.schemas.encoders import Encode

_ID_HEADERS = {"key": KEY_HEADER, "value": VALUE_HEADER}


class EncodedLines:
    """Splits lines with ``split``, and encodes the "key" or the "value". Skips empty lines."""

    def __init__(self, split: Split, encoders: Mapping[str, Encode]) -> None:
        self._split, self._encoders = split, encoders

    def __call__(self, lines: list[bytes], before: int) -> Columns:
        keys: list[bytes | None] = []
        values: list[bytes | None] = []
        headers: list[Headers] = []
        partitions: list[int | None] = []
        timestamps: list[int | None] = []
        for number, line in enumerate(lines, before + 1):
            if not line or line.isspace():
                continue
            record = self._split([line], number - 1)
            parts = {"key": record.keys[0] if record.keys else None, "value": record.values[0]}
            encoded = self._encoded(line, parts, number)
            # Readers prefer an id in a header, as from a copied record, to the one in the data.
            outdated = {_ID_HEADERS[field] for field in encoded}
            given = record.headers[0] if record.headers else ()
            keys.append(encoded.get("key", parts["key"]))
            values.append(encoded.get("value", parts["value"]))
            headers.append([header for header in given if header[0] not in outdated])
            partitions.append(record.partitions[0] if record.partitions else None)
            timestamps.append(record.timestamps[0] if record.timestamps else None)
        has_partitions = any(partition is not None for partition in partitions)
        return Columns(values, keys, headers, partitions if has_partitions else None, timestamps)

    def _encoded(
        self, line: bytes, parts: Mapping[str, bytes | None], number: int
    ) -> dict[str, bytes]:
        typed = dict(members(line.decode())) if isinstance(self._split, JsonLines) else None
        found = {}
        for field, encode in self._encoders.items():
            try:
                if typed is None:
                    if (data := parts[field]) is not None:
                        found[field] = _json_or_string(encode, data.decode())
                elif isinstance(value := typed.get(field), Typed):
                    found[field] = encode(value.compact)
                elif value is not None:
                    found[field] = encode(json.dumps(value, ensure_ascii=False))
                elif field not in typed and parts[field] is not None:
                    raise ValueError(f'it has only "{field}_base64", which cannot be checked')
            except UnicodeDecodeError:
                why = "is not UTF-8; give its encoding with --encoding, such as cp1252"
                raise WrongLineError(number, why) from None
            except (ValueError, RecursionError) as error:
                why = f"has a {field} that does not match the schema: {error!s:.500}"
                raise WrongLineError(number, why) from None
        return found


def _json_or_string(encode: Encode, text: str) -> bytes:
    """Strings need no quotes, as in ``alice:{"euros": 10}``."""
    as_string = json.dumps(text, ensure_ascii=False)
    try:
        json.loads(text)
    except ValueError as error:
        if text.lstrip().startswith(("{", "[", '"')):
            raise ValueError(f"it is not valid JSON: {error}") from None
        return encode(as_string)
    try:
        return encode(text)
    except ValueError as error:
        if text.lstrip().startswith(("{", "[", '"')):
            raise
        try:
            return encode(as_string)  # such as the key 42, with the schema "string"
        except ValueError:
            raise error from None
