"""Functions that turn JSON into data in Confluent's wire format, with a registered schema."""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import Any

from pegel.schemas.framing import frame, place_bytes
from pegel.schemas.registry import PROTOBUF, Source

# Takes the text of a JSON value. Raises ValueError.
Encode = Callable[[str], bytes]


def encoder(number: int, source: Source, message: str | None) -> Encode:
    """``message`` names a Protobuf message; without it, the first of the file is written.

    Raises ImportError, and whatever the libraries do for a schema that they cannot use.
    """
    if source.kind == PROTOBUF:
        return _protobuf(number, source, message)
    if message is not None:
        raise ValueError(f"only Protobuf has messages, and this schema is for {source.kind}")
    return _avro(number, source) if source.kind == "AVRO" else _json(number, source)


def _avro(number: int, source: Source) -> Encode:
    from pegel.schemas.avro_codec import avro_writer, parse
    from pegel.schemas.avro_references import self_contained
    from pegel_tools.cli.schemas.avro_json import AvroJson

    write = avro_writer(parse(source), frame(number))
    values = AvroJson(self_contained(source.text, source.references))

    def encode(text: str) -> bytes:
        try:
            return write(values.value(text))
        except (TypeError, ArithmeticError) as error:
            raise ValueError(error) from None

    return encode


def _json(number: int, source: Source) -> Encode:
    from jsonschema import ValidationError
    from referencing.exceptions import Unresolvable

    from pegel.schemas.json_codec import json_writer

    check = json_writer(source, b"")

    def encode(text: str) -> bytes:
        try:
            check(json.loads(text))
        except ValidationError as error:
            raise ValueError(f"{error.json_path}: {error.message}".removeprefix("$: ")) from None
        except Unresolvable as error:
            raise ValueError(f"the schema refers to {error.ref}, which is unknown") from None
        return frame(number) + text.encode()  # as typed, so that no digit is lost

    return encode


def _protobuf(number: int, source: Source, name: str | None) -> Encode:
    from google.protobuf import json_format
    from google.protobuf.message import EncodeError
    from google.protobuf.message_factory import GetMessageClass

    from pegel.schemas.protobuf_codec import place_of
    from pegel.schemas.protobuf_data import compiled

    if not source.serialized:
        raise ValueError("this registry does not compile Protobuf (format=serialized)")
    file, pool = compiled(source.text, source.references)
    descriptor = _message(pool.FindFileByName(file.name), name)
    before, kind = frame(number) + place_bytes(place_of(descriptor)), GetMessageClass(descriptor)

    def encode(text: str) -> bytes:
        try:
            return (
                before + json_format.Parse(text, kind(), descriptor_pool=pool).SerializeToString()
            )
        except (json_format.Error, EncodeError) as error:
            raise ValueError(error) from None

    return encode


def _message(file: Any, name: str | None) -> Any:
    """The descriptor of a message, whose name may lack the package."""
    messages = list(file.message_types_by_name.values())
    for message in messages:  # nested ones are appended meanwhile
        if name is None or message.full_name in {name, f"{file.package}.{name}"}:
            return message
        messages += [each for each in message.nested_types if not each.GetOptions().map_entry]
    names = ", ".join(each.full_name for each in messages) or "none"
    raise ValueError(f"it has no such message, only {names:.500}")
