"""What makes two Protobuf schemas the same. Pure.

Confluent's library for Java sends every schema in a layout of its own, so the layout must not
count. The order of messages does: records identify their message by its position.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any

from google.protobuf.descriptor_pb2 import DescriptorProto, EnumDescriptorProto, FileDescriptorProto

from pegel.schemas.protobuf_builtin import META_FILE
from pegel_addons.registry.server.formats.protobuf_text import in_oneof, to_text


def identity(file: FileDescriptorProto, pool: Any, *, normalize: bool) -> str:
    """The order of imports does not count, nor where a oneof stands among the other fields.

    With ``normalize``, neither does the order of fields, maps, enum values and reserved numbers.
    ``file`` is rearranged; ``pool`` is as for ``to_text``.
    """
    public = {file.dependency[at] for at in file.public_dependency}
    imports = sorted({name for name in file.dependency if name != META_FILE} | public)
    file.dependency[:] = imports
    file.public_dependency[:] = [at for at, name in enumerate(imports) if name in public]
    _arrange(file.message_type, file.enum_type, normalize)
    return to_text(file, pool)


def positions(messages: Iterable[DescriptorProto]) -> str:
    """Where each message stands. The entries of maps take up positions, but are never records."""
    return ",".join(
        f"{at}:{message.name}({positions(message.nested_type)})"
        for at, message in enumerate(messages)
        if not message.options.map_entry
    )


def after_maps(messages: Iterable[DescriptorProto], scope: str = "") -> Iterator[str]:
    """The names of the messages that follow the entry of a map.

    protoc puts an entry where its map is declared, and Confluent's registry after all messages.
    """
    follows_map = False
    for message in messages:
        if message.options.map_entry:
            follows_map = True
            continue
        if follows_map:
            yield scope + message.name
        yield from after_maps(message.nested_type, f"{scope}{message.name}.")


def _arrange(
    messages: Iterable[DescriptorProto], enums: Iterable[EnumDescriptorProto], normalize: bool
) -> None:
    for message in messages:
        if normalize:
            message.field.sort(key=lambda field: field.number)
            message.nested_type.sort(key=lambda each: each.name if each.options.map_entry else "")
            message.extension_range.sort(key=lambda span: span.start)
            _sort_reserved(message)
        else:
            message.field.sort(key=in_oneof)
        _arrange(message.nested_type, message.enum_type, normalize)
    for enum in enums if normalize else ():
        enum.value.sort(key=lambda value: (value.number, value.name))
        _sort_reserved(enum)


def _sort_reserved(declared: DescriptorProto | EnumDescriptorProto) -> None:
    declared.reserved_range.sort(key=lambda span: span.start)
    declared.reserved_name.sort()
