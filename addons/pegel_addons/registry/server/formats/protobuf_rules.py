"""Whether one Protobuf schema can read what another wrote, and if not, what to change. Pure.

The rules are those of https://protobuf.dev/programming-guides/proto3/#updating. Like Confluent's
registry, they also keep the names of packages and messages, by which consumers find their classes.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Iterator
from typing import Any, TypeAlias

from google.protobuf.descriptor_pb2 import FieldDescriptorProto

from pegel_addons.registry.server.formats.limits import Budget
from pegel_addons.registry.server.formats.parsed import Roles

# Each implementation of protobuf has its own classes for descriptors.
File: TypeAlias = Any
Message: TypeAlias = Any
Field: TypeAlias = Any

# Types that are encoded alike.
_GROUPS = (
    ("int32", "int64", "uint32", "uint64", "bool", "enum"),
    ("sint32", "sint64"),
    ("fixed32", "sfixed32"),
    ("fixed64", "sfixed64"),
    ("string", "bytes"),
    ("float",),
    ("double",),
)
_GROUP_OF = {name: group for group in _GROUPS for name in group}
# A single field of these types can read a repeated one, because they are never packed.
_DELIMITED = ("string", "bytes", "message", "group")


def problems(reader: File, writer: File, roles: Roles, budget: Budget) -> Iterator[str]:
    """Why ``reader`` cannot read all data of ``writer``. Raises CheckTooLongError."""
    if reader.package != writer.package:
        yield (
            f"package: it is {writer.package or 'missing'} in {roles.writer} and "
            f"{reader.package or 'missing'} in {roles.reader}. Keep the package"
        )
        return
    yield from _Comparison(roles, budget).files(reader, writer)


class _Comparison:
    def __init__(self, roles: Roles, budget: Budget) -> None:
        self._roles, self._budget = roles, budget
        self._waiting: deque[tuple[Message, Message]] = deque()
        self._seen: set[str] = set()

    def files(self, reader: File, writer: File) -> Iterator[str]:
        readable = {each.full_name: each for each in _all(reader.message_types_by_name.values())}
        for message in _all(writer.message_types_by_name.values()):
            if message.full_name in readable:
                self._compare_later(readable[message.full_name], message)
                continue
            remedy = "Keep the message"
            if not self._roles.reader_is_new:
                remedy = "Messages can be added only at the levels BACKWARD and BACKWARD_TRANSITIVE"
            yield (
                f"{message.full_name}: {self._roles.writer} can write this message, which "
                f"{self._roles.reader} lacks. {remedy}"
            )
        while self._waiting:
            yield from self._messages(*self._waiting.popleft())

    def _compare_later(self, reader: Message, writer: Message) -> None:
        if writer.full_name not in self._seen:
            self._seen.add(writer.full_name)
            self._waiting.append((reader, writer))

    def _messages(self, reader: Message, writer: Message) -> Iterator[str]:
        self._budget.spend(1 + len(reader.fields) + len(writer.fields))
        reading, writing, _ = self._roles
        for field in reader.fields:
            written = writer.fields_by_number.get(field.number)
            if field.is_required and not (written and written.is_required):
                yield (
                    f"{_place(field)}: {reading} requires this field, and {writing} does not. "
                    "Required fields can be neither added nor removed: use optional ones"
                )
            if written is not None:
                yield from self._fields(field, written, _place(field))
        for field in writer.fields:
            if field.is_required and field.number not in reader.fields_by_number:
                yield (
                    f"{_place(field)}: {writing} requires this field, and {reading} lacks it. "
                    "Required fields can be neither added nor removed: use optional ones"
                )
        for oneof in reader.oneofs:
            yield from self._oneof(oneof, writer)

    def _fields(self, reader: Field, writer: Field, place: str) -> Iterator[str]:
        reading, writing, reader_is_new = self._roles
        if _is_map(reader) and _is_map(writer):
            for number, part in enumerate(("key", "value"), 1):
                inner = (each.message_type.fields_by_number[number] for each in (reader, writer))
                yield from self._fields(next(inner), next(inner), f"the {part} of {place}")
        elif _alike(reader) != _alike(writer):
            allowed = " or ".join(_alike(writer if reader_is_new else reader))
            yield (
                f"{place}: the type is {_type(writer)} in {writing} and {_type(reader)} in "
                f"{reading}. Use {allowed}, or give the field a new number"
            )
        elif reader.is_repeated != writer.is_repeated and _kind(reader) not in _DELIMITED:
            repeated, single = (reading, writing) if reader.is_repeated else (writing, reading)
            yield (
                f"{place}: the field is repeated in {repeated}, but not in {single}. Keep the "
                "label, or give the field a new number"
            )
        elif reader.message_type is not None:  # which may come from a reference that has changed
            self._compare_later(reader.message_type, writer.message_type)

    def _oneof(self, oneof: Any, writer: Message) -> Iterator[str]:
        reading, writing, reader_is_new = self._roles
        numbers = {field.number for field in oneof.fields}
        before = writer.oneofs_by_name.get(oneof.name)
        for field in before.fields if before and not _is_synthetic(before) else ():
            if field.number not in numbers:
                remedy = "Keep it there" if reader_is_new else "Add it outside of the oneof"
                yield (
                    f"{_place(field)}: {writing} has this field in the oneof {oneof.name}, and "
                    f"{reading} does not. {remedy}"
                )
        written = [writer.fields_by_number.get(number) for number in sorted(numbers)]
        shared = [field for field in written if field is not None]
        if len({(field.containing_oneof or field).full_name for field in shared}) > 1:
            names = ", ".join(field.name for field in shared)
            remedy = "Keep the fields in the oneof"
            if reader_is_new:
                remedy = "Only one existing field can move into a oneof, and only into a new one"
            yield (
                f"{oneof.full_name}: {writing} can write several of {names:.200} at once, and "
                f"this oneof in {reading} keeps only one. {remedy}"
            )


def _all(messages: Iterable[Message]) -> Iterator[Message]:
    """These and all nested messages, except for the entries of maps."""
    for message in messages:
        if not message.GetOptions().map_entry:
            yield message
            yield from _all(message.nested_types)


def _is_synthetic(oneof: Any) -> bool:
    """Whether protoc made it for an ``optional`` field of proto3."""
    # The name is the field's with one leading underscore, and with Xs before it until it is unique.
    name = f"_{oneof.fields[0].name.removeprefix('_')}"
    return len(oneof.fields) == 1 and oneof.name.lstrip("X") == name


def _is_map(field: Field) -> bool:
    return field.message_type is not None and bool(field.message_type.GetOptions().map_entry)


def _place(field: Field) -> str:
    return f"{field.full_name} (field {field.number})"


def _kind(field: Field) -> str:
    return FieldDescriptorProto.Type.Name(field.type).removeprefix("TYPE_").lower()


def _type(field: Field) -> str:
    if _is_map(field):
        return f"map<{', '.join(map(_type, field.message_type.fields))}>"
    kind = _kind(field)
    return kind if field.message_type is None else f"{kind} {field.message_type.full_name}"


def _alike(field: Field) -> tuple[str, ...]:
    """The types that can take the place of this field's."""
    return _GROUP_OF.get(_kind(field)) or (_type(field),)
