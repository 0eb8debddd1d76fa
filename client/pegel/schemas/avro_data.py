"""Decodes Avro data with the schema it was written with, using Apache's own library. Pure.

That library is pure Python, so a record with ten thousand levels of nesting raises an exception.
Compiled libraries would crash the process.
"""

from __future__ import annotations

from base64 import b64encode
from collections.abc import Callable, Mapping, Sequence
from io import BytesIO

from avro.io import BinaryDecoder, DatumReader
from avro.name import Names
from avro.schema import Schema, make_avsc_object

from pegel.schemas.avro_logical import shown
from pegel.schemas.avro_references import definitions, self_contained

# Values per record: an array of nulls can have billions in a few bytes.
VALUES_MAX = 100_000
# Logical types are hidden from the library under this name. It warns about those that it does not
# know, and fails on times that Python cannot represent.
_LOGICAL = "pegelLogicalType"


class _Reader(DatumReader):
    def __init__(self, schema: Schema) -> None:
        super().__init__(schema, schema)
        self._left = VALUES_MAX

    def read_data(
        self, writers_schema: Schema, readers_schema: Schema, decoder: BinaryDecoder
    ) -> object:
        self._left -= 1
        if self._left < 0:
            raise ValueError(f"it has more than {VALUES_MAX} values")
        found: object = super().read_data(writers_schema, readers_schema, decoder)
        logical_type = writers_schema.get_prop(_LOGICAL)
        return found if logical_type is None else shown(logical_type, writers_schema.props, found)


def avro_reader(
    text: str, references: Sequence[tuple[str, str]]
) -> tuple[str, Callable[[bytes], object]]:
    """The schema's name, and a function that decodes data. Raises whatever the library does."""
    whole = self_contained(text, references)
    for each in definitions(whole):
        if "logicalType" in each:
            each[_LOGICAL] = each.pop("logicalType")
    schema = make_avsc_object(whole, Names(validate_names=False), False, False)
    if schema.type == "bytes":  # Confluent's serializers write them without Avro's length
        return "bytes", _plain

    def read(data: bytes) -> object:
        stream = BytesIO(data)
        found = _plain(_Reader(schema).read(BinaryDecoder(stream)))
        if left := len(data) - stream.tell():
            raise ValueError(f"{left} bytes are left over")
        return found

    return str(getattr(schema, "fullname", schema.type)), read


def _plain(value: object) -> object:
    """Convert a value to what JSON supports."""
    match value:
        case bytes():
            return b64encode(value).decode()
        case Mapping():
            return {name: _plain(each) for name, each in value.items()}
        case list():
            return [_plain(each) for each in value]
        case float() if value - value != 0:  # infinite or NaN
            return str(value)
    return value
