"""If a Protobuf schema is called compatible, it has to read what the other writes without loss.

Google's library writes and reads the messages. Numbers fit into every type of their group, and
bytes are UTF-8: with other values, these changes lose data, as Protobuf's own manual says.
Each schema also has to be the same one when it is sent as a descriptor.
"""

from __future__ import annotations

from base64 import b64decode
from collections.abc import Iterable, Iterator
from copy import deepcopy
from dataclasses import dataclass
from random import Random
from typing import Any

from google.protobuf.descriptor_pool import DescriptorPool
from google.protobuf.message import DecodeError, Message
from google.protobuf.message_factory import GetMessageClass

from dev.campaigns.addons.registry.schema_changes.tally import Tally
from pegel_addons.registry.server.formats.parsed import ParsedSchema
from pegel_addons.registry.server.formats.schemas import incompatibilities, parse

_MESSAGES_EACH = 20
_SCALARS = (
    *("int32", "int64", "uint32", "uint64", "bool", "Colour", "sint32", "sint64"),
    *("fixed32", "sfixed32", "fixed64", "sfixed64", "float", "double", "string", "bytes"),
)
_MESSAGES = ("Order", "Line", "Order.Note")


@dataclass
class _Field:
    name: str
    number: int
    type: str
    # "", "optional", "required", "repeated", "map", or the name of a oneof
    label: str


class _Generator:
    def __init__(self, seed: int) -> None:
        self._random = Random(seed)
        self._syntax = self._random.choice(("proto2", "proto3", "proto3"))
        self._count = 0

    def pair(self) -> tuple[str, str]:
        old = {
            name: [self._field() for _ in range(self._random.randint(2, 5))] for name in _MESSAGES
        }
        new = deepcopy(old)
        for _ in range(self._random.choice((1, 1, 2, 3))):
            self._change(new[self._random.choice(_MESSAGES)])
        return self._text(old), self._text(new)

    def _field(self) -> _Field:
        self._count += 1
        kind = self._random.choice((*_SCALARS, "string", *_MESSAGES))
        return _Field(f"f_{self._count}", self._count, kind, self._label())

    def _label(self) -> str:
        plain = "" if self._syntax == "proto3" else "required"
        return self._random.choice(
            (plain, "optional", "optional", "repeated", "map", "x", "x", "y")
        )

    def _change(self, fields: list[_Field]) -> None:
        random = self._random
        how = random.choice(("add", "remove", "rename", "type", "type", "label", "label", "swap"))
        if how == "add" or not fields:
            fields.insert(random.randint(0, len(fields)), self._field())
            return
        field, other = random.choice(fields), random.choice(fields)
        if how == "remove":
            fields.remove(field)
        elif how == "rename":
            field.name += "_new"
        elif how == "label":
            field.label = self._label()
        elif how == "swap":
            field.number, other.number = other.number, field.number
        else:  # mostly to a neighbour, which may be in the same group
            kinds = (*_SCALARS, *_MESSAGES)
            step = random.choice((-1, 1, -1, 1, random.randrange(len(kinds))))
            field.type = kinds[(kinds.index(field.type) + step) % len(kinds)]

    def _text(self, messages: dict[str, list[_Field]]) -> str:
        order, line, note = (_body(messages[name]) for name in _MESSAGES)
        return (
            f'syntax = "{self._syntax}"; package shop; enum Colour {{ RED = 0; BLUE = 1; }} '
            f"message Order {{ {order} message Note {{ {note} }} }} message Line {{ {line} }}"
        )


def _body(fields: list[_Field]) -> str:
    parts = []
    for field in fields:
        rest = f"{field.name} = {field.number};"
        if field.label == "map":
            parts.append(f"map<string, {field.type}> {rest}")
        elif field.label == "required" and field.type in _MESSAGES:  # it could never be complete
            parts.append(f"optional {field.type} {rest}")
        elif field.label not in {"x", "y"}:
            parts.append(f"{field.label} {field.type} {rest}")
    for oneof in ("x", "y"):
        if inside := [f"{f.type} {f.name} = {f.number};" for f in fields if f.label == oneof]:
            parts.append(f"oneof {oneof} {{ {' '.join(inside)} }}")
    return " ".join(parts)


def _classes(schema: ParsedSchema) -> list[Any]:
    pool = DescriptorPool()
    pool.AddSerializedFile(b64decode(schema.formatted("serialized")))
    return [GetMessageClass(pool.FindMessageTypeByName(f"shop.{name}")) for name in _MESSAGES]


def _scalar(field: Any, random: Random) -> Any:
    """Never the default, so that a lost value shows."""
    if field.cpp_type == field.CPPTYPE_STRING:
        text = random.choice(("a", "Köln"))
        return text.encode() if field.type == field.TYPE_BYTES else text
    return True if field.cpp_type == field.CPPTYPE_BOOL else 1


def _is_map(field: Any) -> bool:
    return field.message_type is not None and field.message_type.GetOptions().map_entry


def _fill(message: Any, random: Random, depth: int) -> None:
    for field in message.DESCRIPTOR.fields:
        inner = field.message_type.fields_by_name["value"] if _is_map(field) else field
        is_message = inner.message_type is not None
        if not field.is_required and (random.random() < 0.3 or (is_message and not depth)):
            continue
        content = getattr(message, field.name)
        if _is_map(field) and is_message:
            _fill(content["k"], random, depth - 1)
        elif _is_map(field):
            content["k"] = _scalar(inner, random)
        elif field.is_repeated and is_message:
            _fill(content.add(), random, depth - 1)
        elif field.is_repeated:
            content.extend(_scalar(field, random) for _ in range(2))
        elif is_message:
            content.SetInParent()
            _fill(content, random, depth - 1)
        else:
            setattr(message, field.name, _scalar(field, random))


def _values(message: Any, field: Any) -> list[Any]:
    content = getattr(message, field.name)
    if _is_map(field):
        return [part for key in sorted(content) for part in (key, content[key])]
    values = list(content) if field.is_repeated else [content]
    return values if field in dict(message.ListFields()) else []


def _as_bytes(value: Any) -> Any:
    return value.encode() if isinstance(value, str) else value


def _losses(written: Any, read: Any) -> Iterator[str]:
    """The fields that both have, and whose values have not arrived."""
    for field, _ in written.ListFields():
        reading = read.DESCRIPTOR.fields_by_number.get(field.number)
        if reading is None:
            continue
        sent, arrived = _values(written, field), _values(read, reading)
        if not reading.is_repeated and field.cpp_type == field.CPPTYPE_STRING:
            sent = sent[-1:]  # the last one counts
        if len(sent) != len(arrived):
            yield field.full_name
            continue
        for one, other in zip(sent, arrived, strict=True):
            if isinstance(one, Message) and isinstance(other, Message):
                yield from _losses(one, other)
            elif _as_bytes(one) != _as_bytes(other):
                yield field.full_name


def _problem(reader: ParsedSchema, writer: ParsedSchema, random: Random) -> str:
    for reading, writing in zip(_classes(reader), _classes(writer), strict=True):
        for _ in range(_MESSAGES_EACH):
            _fill(written := writing(), random, 2)
            try:
                read = reading.FromString(written.SerializeToString())
            except DecodeError as error:
                return str(error)
            if not read.IsInitialized():
                return f"{read.FindInitializationErrors()} are missing"
            if lost := next(_losses(written, read), ""):
                return f"{lost} is lost"
    return ""


def check(seeds: Iterable[int]) -> Tally:
    """Also counts the refusals that a message confirms, which shows how sharp the messages are."""
    tally = Tally()
    for seed in seeds:
        old, new = (parse("PROTOBUF", text, {}) for text in _Generator(seed).pair())
        again = parse("PROTOBUF", new.formatted("serialized"), {})
        if (again.text, _positions(again)) != (new.text, _positions(new)):
            tally.fail(seed, "as a descriptor, it is another schema", again.text, new.text)
        for reader, writer in ((new, old), (old, new)):
            problem = _problem(reader, writer, Random(seed))
            if incompatibilities("BACKWARD", reader, [writer]):
                tally.counts["refused"] += 1
                tally.counts["refusals confirmed by a message"] += bool(problem)
                continue
            tally.counts["compatible"] += 1
            tally.counts["messages read by compatible schemas"] += _MESSAGES_EACH * len(_MESSAGES)
            if problem:
                tally.fail(seed, f"compatible, but {problem}", reader.text, writer.text)
    return tally


def _positions(schema: ParsedSchema) -> list[list[str]]:
    return [[each.name for each in kind.DESCRIPTOR.nested_types] for kind in _classes(schema)]
