"""What a schema registry has to know about the classes that protoc generates."""

from __future__ import annotations

from base64 import b64encode
from typing import Any

from pegel.schemas.protobuf_builtin import FOLDERS
from pegel.schemas.registry import PROTOBUF, New, Registry

# The types of descriptors are ``Any``, because each implementation of protobuf has its own.


def enter_file(registry: Registry, subject: str, file: Any, *, register: bool) -> int:
    """The id of a file's schema; each file that it imports has a subject with the file's name.

    Raises SchemaRegistryError.
    """
    return _enter(registry, subject, file, register)[0]


def _enter(registry: Registry, subject: str, file: Any, register: bool) -> tuple[int, int]:
    references: list[dict[str, str | int]] = []
    for other in file.dependencies:
        if not other.name.startswith(FOLDERS):
            _, version = _enter(registry, other.name, other, register)
            references.append({"name": other.name, "subject": other.name, "version": version})
    text = b64encode(file.serialized_pb).decode()
    schema: New = {"schema": text, "schemaType": PROTOBUF, "references": references}
    return registry.enter(subject, schema, register=register)


def place_of(message: Any) -> list[int]:
    """The position of a message in its file, from the outermost level in.

    The entries of maps count as messages, as they do for Confluent's serializers.
    """
    outer = message.containing_type
    if outer is None:
        return [list(message.file.message_types_by_name).index(message.name)]
    return [*place_of(outer), list(outer.nested_types).index(message)]
