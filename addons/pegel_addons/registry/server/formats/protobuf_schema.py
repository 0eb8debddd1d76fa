"""Parses Protobuf schemas, which clients send as text or as a serialized descriptor.

Both forms are compiled and then written as text again, so that they become the same schema.
"""

from __future__ import annotations

import re
from base64 import b64decode, b64encode
from collections.abc import Iterable, Iterator, Mapping
from functools import cache
from typing import Any, Self

from google.protobuf.descriptor_pb2 import FileDescriptorProto
from google.protobuf.descriptor_pool import DescriptorPool
from google.protobuf.message import DecodeError

from pegel.schemas.protobuf_builtin import META_FILE, builtin_file
from pegel_addons.registry.server.formats.limits import Budget, InvalidSchemaError
from pegel_addons.registry.server.formats.parsed import ParsedSchema, Roles, all_references
from pegel_addons.registry.server.formats.protobuf_identity import after_maps, identity, positions
from pegel_addons.registry.server.formats.protobuf_rules import problems
from pegel_addons.registry.server.formats.protobuf_text import to_text
from pegel_addons.registry.server.formats.protoc import (
    FILE_NAME,
    SourceText,
    bundled_source,
    declared_names,
)

_BASE64 = re.compile(r"[A-Za-z0-9+/\r\n]++={0,2}")
# Declares the messages that hold options.
_DESCRIPTOR_PROTO = "google/protobuf/descriptor.proto"
# Confluent's registry gives this name to the files that it serializes.
_SERIALIZED_NAME = "default"


class ProtobufSchema(ParsedSchema):
    """``text`` has no comments, one layout, and the full names of all types."""

    schema_type = "PROTOBUF"

    def __init__(self, text: str, references: Mapping[str, ParsedSchema]) -> None:
        """Raises InvalidSchemaError."""
        if not text.strip():
            raise InvalidSchemaError("the schema is empty")
        if _BASE64.fullmatch(text.strip()):
            # The descriptor is not trusted: protoc checks far more than a pool does.
            text = _text(_deserialized(text), references)
            self.relies_on_positions = True
        if "\n" not in text:  # protoc would let the first comment extend to the end of the file
            text = text.replace("\r", "\n")
        file = _compiled(text, references)
        shifted = tuple(after_maps(file.message_type))
        if shifted and SourceText(text).has_map_fields():
            self.shifted = shifted
        self._serialized = file.SerializeToString()  # a tenth of the size of the objects
        super().__init__(_text(file, references), references)

    @property
    def normalized_text(self) -> str:
        return _text(self._file(FILE_NAME), self.references, normalize=True)

    def identity(self, *, normalize: bool) -> str:
        file = self._file(FILE_NAME)
        return identity(file, _pool(file, self.references), normalize=normalize)

    @property
    def positions(self) -> str:
        return positions(self._file(FILE_NAME).message_type)

    def sketch(self, text: str) -> object:
        return None if _BASE64.fullmatch(text.strip()) else declared_names(text)

    def formatted(self, name: str | None) -> str:
        if name != "serialized":
            return self.text
        return b64encode(self._file(_SERIALIZED_NAME).SerializeToString()).decode()

    def problems_reading(self, writer: Self, roles: Roles, budget: Budget) -> Iterator[str]:
        return problems(self._descriptor(budget), writer._descriptor(budget), roles, budget)

    def _file(self, name: str) -> FileDescriptorProto:
        file = FileDescriptorProto.FromString(self._serialized)
        file.name = name
        return file

    def _descriptor(self, budget: Budget) -> Any:
        schemas = [self, *(other for _, other in all_references(self.references))]
        budget.spend(sum(len(each.text) for each in schemas) // 200)
        return _pool(self._file(FILE_NAME), self.references).FindFileByName(FILE_NAME)


def _compiled(text: str, references: Mapping[str, ParsedSchema]) -> FileDescriptorProto:
    source = SourceText(text)
    imported = _imported(source.imports(), references)
    has_own_copy = any(
        file.package == "confluent" and file.extension and file.name != META_FILE
        for file in imported
    )
    # Kafka Connect's converter uses these options without importing their file.
    if source.uses_confluent_options() and META_FILE not in source.imports() and not has_own_copy:
        source = SourceText(f'{text}\nimport "{META_FILE}";\n')
        imported = _imported(source.imports(), references)
    return source.compile(imported)


def _builtin(name: str) -> FileDescriptorProto | None:
    file = builtin_file(name)
    if file is None and (text := bundled_source(name)) is not None:
        file = FileDescriptorProto.FromString(_compiled_once(text))
        file.name = name
    return file


@cache
def _compiled_once(text: str) -> bytes:
    return _compiled(text, {}).SerializeToString()


def _deserialized(text: str) -> FileDescriptorProto:
    try:
        file = FileDescriptorProto.FromString(b64decode(text))
    except (ValueError, DecodeError):
        raise InvalidSchemaError(
            "the schema is neither the text of a .proto file nor a FileDescriptorProto in base64"
        ) from None
    file.name = FILE_NAME
    return file


def _text(
    file: FileDescriptorProto, references: Mapping[str, ParsedSchema], *, normalize: bool = False
) -> str:
    pool = _pool(file, references)
    try:
        return to_text(file, pool, normalize=normalize)
    except (ValueError, TypeError, LookupError, DecodeError) as error:
        raise InvalidSchemaError(f"the descriptor is invalid: {error!s:.500}") from None


def _pool(file: FileDescriptorProto, references: Mapping[str, ParsedSchema]) -> Any:
    """A pool with the file and all that it imports. Raises InvalidSchemaError."""
    pool = DescriptorPool()
    for each in (*_imported([_DESCRIPTOR_PROTO, *file.dependency], references), file):
        try:
            pool.Add(each)
        except (TypeError, ValueError, LookupError) as error:
            reason = str(error).removeprefix("Couldn't build proto file into descriptor pool: ")
            raise InvalidSchemaError(f"{each.name:.200} is invalid: {reason:.500}") from None
    return pool


def _imported(
    names: Iterable[str], references: Mapping[str, ParsedSchema]
) -> list[FileDescriptorProto]:
    """The files with these names, each after those that it imports.

    Raises InvalidSchemaError: one is neither a reference nor built in.
    """
    # If two versions of a file are referred to, the schema's own reference decides.
    available = dict(all_references(references)) | dict(references)
    files: dict[str, FileDescriptorProto] = {}
    begun = {FILE_NAME}

    def add(name: str) -> None:
        if name in files:
            return
        if name in begun:
            raise InvalidSchemaError(f"{name!r:.200} imports itself")
        begun.add(name)
        schema = available.get(name)
        file = schema._file(name) if isinstance(schema, ProtobufSchema) else None
        file = file or (_builtin(name) if isinstance(name, str) else None)
        if file is None:
            raise InvalidSchemaError(
                f"the schema imports {name!r:.200}, which is not among its references. Register "
                "that file under a subject, and add a reference with this name"
            )
        for dependency in file.dependency:
            add(dependency)
        files[name] = file

    for name in names:
        add(name)
    return list(files.values())
