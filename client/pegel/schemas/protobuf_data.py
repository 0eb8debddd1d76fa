"""Decodes Protobuf with the registry's compiled schema, or without field names if it has none.

This module is pure.
"""

from __future__ import annotations

from base64 import b64decode
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any

from google.protobuf.descriptor_pb2 import DescriptorProto, FileDescriptorProto
from google.protobuf.descriptor_pool import DescriptorPool
from google.protobuf.empty_pb2 import Empty
from google.protobuf.json_format import MessageToDict
from google.protobuf.message import DecodeError
from google.protobuf.message_factory import GetMessageClass
from google.protobuf.unknown_fields import UnknownFieldSet

from pegel.schemas.framing import message_place
from pegel.schemas.protobuf_builtin import builtin_file

_DEPTH_MAX = 20


def protobuf_reader(
    text: str, references: Sequence[tuple[str, str]]
) -> Callable[[bytes], tuple[str, object]]:
    """Returns a function that decodes a message with its position, and returns its name too.

    Raises whatever the library does.
    """
    file, pool = compiled(text, references)

    def read(body: bytes) -> tuple[str, object]:
        place, data = message_place(body)
        name = _name_at(file, place)
        message = GetMessageClass(pool.FindMessageTypeByName(name))()
        message.ParseFromString(data)
        return name, MessageToDict(
            message,
            always_print_fields_with_no_presence=True,
            preserving_proto_field_name=True,
            descriptor_pool=pool,
        )

    return read


def compiled(text: str, references: Sequence[tuple[str, str]]) -> tuple[FileDescriptorProto, Any]:
    """A serialized file, and a pool with it and its imports. Raises whatever the library does."""
    file = _file(text, "")
    pool = DescriptorPool()
    known: set[str] = set()
    for name, each in references:
        _add(pool, _file(each, name), known)
    _add(pool, file, known)
    return file, pool


def _file(text: str, name: str) -> FileDescriptorProto:
    file = FileDescriptorProto.FromString(b64decode(text, validate=True))
    if name or not file.name:
        file.name = name or "schema.proto"
    return file


def _add(pool: DescriptorPool, file: FileDescriptorProto, known: set[str]) -> None:
    """Add a file, after those that it imports."""
    if file.name in known:
        return
    for name in file.dependency:
        if name not in known:
            # Any other file declares options for some tool, and is not needed to decode data.
            _add(pool, builtin_file(name) or FileDescriptorProto(name=name), known)
    pool.Add(file)
    known.add(file.name)


def _name_at(file: FileDescriptorProto, place: Sequence[int]) -> str:
    """Raises IndexError."""
    names, messages = [file.package] if file.package else [], list(file.message_type)
    for index in place:
        if index < 0:
            raise IndexError(index)
        found: DescriptorProto = messages[index]
        if found.options.map_entry:
            # No record is of such a type, so the writer has not counted the entries of maps.
            found = [each for each in messages if not each.options.map_entry][index]
        names.append(found.name)
        messages = list(found.nested_type)
    return ".".join(names)


def read_unnamed(body: bytes) -> object:
    """Decode a message with field numbers instead of names. Raises whatever the library does."""
    _, data = message_place(body)
    return _fields(_parsed(data), _DEPTH_MAX)


def _parsed(data: bytes) -> UnknownFieldSet:
    message = Empty()
    message.ParseFromString(data)
    return UnknownFieldSet(message)


def _fields(parsed: UnknownFieldSet, depth: int) -> dict[str, object]:
    found: dict[str, list[object]] = {}
    for field in (parsed[at] for at in range(len(parsed))):
        found.setdefault(str(field.field_number), []).append(_guessed(field.data, depth))
    return {number: each if len(each) > 1 else each[0] for number, each in found.items()}


def _guessed(value: int | bytes | UnknownFieldSet, depth: int) -> object:
    """Bytes may be text, a nested message or neither; this is a guess."""
    if isinstance(value, int):
        return value
    if not isinstance(value, bytes):
        return _fields(value, depth - 1) if depth else "…"
    with suppress(UnicodeDecodeError):
        text = value.decode()
        if text.isprintable():
            return text
    if depth:
        with suppress(DecodeError):
            return _fields(_parsed(value), depth - 1)
    return value.hex(" ")
