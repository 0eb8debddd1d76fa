"""Writes a compiled .proto file as text. Pure.

Compiling the text gives the same descriptor again. In particular, nested messages keep their
order, because records identify their message by its position.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from google.protobuf import text_encoding, text_format
from google.protobuf.descriptor_pb2 import (
    DescriptorProto,
    Edition,
    EnumDescriptorProto,
    FieldDescriptorProto,
    FileDescriptorProto,
    ServiceDescriptorProto,
)
from google.protobuf.message import Message
from google.protobuf.message_factory import GetMessageClass

Field = FieldDescriptorProto
_VISIBILITY = {1: "local ", 2: "export "}


def to_text(file: FileDescriptorProto, pool: Any, *, normalize: bool = False) -> str:
    """``pool`` contains the file and descriptor.proto; custom options are looked up in it.

    ``normalize`` sorts imports, and fields unless that would move a nested message.
    """
    return "\n".join(_Printer(file, pool, normalize).lines()) + "\n"


class _Printer:
    def __init__(self, file: FileDescriptorProto, pool: Any, normalize: bool) -> None:
        self._file, self._pool, self._normalize = file, pool, normalize
        self._syntax = file.syntax or "proto2"

    def lines(self) -> Iterator[str]:
        file = self._file
        if self._syntax == "editions":
            yield f'edition = "{Edition.Name(file.edition).removeprefix("EDITION_")}";'
        else:
            yield f'syntax = "{self._syntax}";'
        if file.package:
            yield f"package {file.package};"
        public = set(file.public_dependency)
        imports = [
            f'import {"public " * (at in public)}"{name}";'
            for at, name in enumerate(file.dependency)
        ]
        scope = f".{file.package}" if file.package else ""
        groups = _groups(file.extension, file.message_type, scope)
        sections = [
            sorted(imports) if self._normalize else imports,
            self._statements(file.options),
            *self._declarations([], file.extension, file.message_type, groups, scope, None),
            *map(self._enum, file.enum_type),
            *map(self._service, file.service),
        ]
        for section in filter(None, sections):
            yield ""
            yield from section

    def _message_body(self, message: DescriptorProto, scope: str) -> list[str]:
        fields, nested = list(message.field), message.nested_type
        implied = _groups([*fields, *message.extension], nested, scope)
        maps = _map_entries(fields, nested, scope)
        # Otherwise, entries are spelled out as messages, which can stand anywhere.
        if _keeps_order(message, fields, implied | maps, scope):
            implied |= maps
        if self._normalize:
            by_number = _by_number(fields)
            if _keeps_order(message, by_number, implied, scope):
                fields = by_number
        lines = self._statements(message.options)
        for declaration in self._declarations(
            fields, message.extension, nested, implied, scope, message
        ):
            lines += declaration
        for enum in message.enum_type:
            lines += self._enum(enum)
        for span in message.extension_range:
            options = _bracketed(self._options(span.options))
            lines.append(f"extensions {_span(span.start, span.end - 1)}{options};")
        spans = [_span(span.start, span.end - 1) for span in message.reserved_range]
        return lines + self._reserved(spans, message.reserved_name)

    def _declarations(
        self,
        fields: Sequence[Field],
        extensions: Sequence[Field],
        messages: Sequence[DescriptorProto],
        implied: dict[str, DescriptorProto],
        scope: str,
        owner: DescriptorProto | None,
    ) -> Iterator[list[str]]:
        """Fields, and messages as late as their order allows.

        A map or a group declares an ``implied`` message where the field stands.
        """
        positions = {f"{scope}.{message.name}": at for at, message in enumerate(messages)}
        done = 0

        def messages_before(end: int) -> Iterator[list[str]]:
            nonlocal done
            for message in messages[done:end]:
                name = f"{scope}.{message.name}"
                if name not in implied:
                    head = f"{_visibility(message)}message {message.name}"
                    yield _block(head, self._message_body(message, name))
            done = max(done, end)

        for run in (*_runs(fields), *([extension] for extension in extensions)):
            for field in run:
                if field.type_name in implied:
                    yield from messages_before(positions[field.type_name])
            lines = [line for field in run for line in self._field(field, implied)]
            if run[0].extendee:
                yield _block(f"extend {run[0].extendee}", lines)
            elif owner is not None and in_oneof(run[0]):
                oneof = owner.oneof_decl[run[0].oneof_index]
                yield _block(f"oneof {oneof.name}", self._statements(oneof.options) + lines)
            else:
                yield lines
        yield from messages_before(len(messages))

    def _field(self, field: Field, implied: dict[str, DescriptorProto]) -> list[str]:
        options = []
        if field.HasField("default_value"):
            options.append(f"default = {_default(field)}")
        if field.json_name not in {"", _camel_case(field.name)} and not field.extendee:
            options.append(f"json_name = {_quoted(field.json_name)}")
        end = f"= {field.number}{_bracketed(options + self._options(field.options))}"
        inner = implied.get(field.type_name)
        if inner is None:
            return [f"{self._label(field)}{_type(field)} {field.name} {end};"]
        if inner.options.map_entry:
            key, value = map(_type, sorted(inner.field, key=lambda each: each.number))
            return [f"map<{key}, {value}> {field.name} {end};"]
        head = f"{self._label(field)}group {inner.name} {end}"
        return _block(head, self._message_body(inner, field.type_name))

    def _label(self, field: Field) -> str:
        if field.label == Field.LABEL_REPEATED:
            return "repeated "
        if field.label == Field.LABEL_REQUIRED:
            return "required "
        is_optional = field.proto3_optional or (self._syntax == "proto2" and not in_oneof(field))
        return "optional " if is_optional else ""

    def _enum(self, enum: EnumDescriptorProto) -> list[str]:
        values = [
            f"{value.name} = {value.number}{_bracketed(self._options(value.options))};"
            for value in enum.value
        ]
        spans = [_span(span.start, span.end) for span in enum.reserved_range]
        body = self._statements(enum.options) + values + self._reserved(spans, enum.reserved_name)
        return _block(f"{_visibility(enum)}enum {enum.name}", body)

    def _service(self, service: ServiceDescriptorProto) -> list[str]:
        body = self._statements(service.options)
        for method in service.method:
            request = "stream " * method.client_streaming + method.input_type
            response = "stream " * method.server_streaming + method.output_type
            head = f"rpc {method.name}({request}) returns ({response})"
            options = self._statements(method.options)
            body += _block(head, options) if options else [f"{head};"]
        return _block(f"service {service.name}", body)

    def _reserved(self, spans: Sequence[str], names: Iterable[str]) -> list[str]:
        written = [name if self._syntax == "editions" else _quoted(name) for name in names]
        return [f"reserved {', '.join(each)};" for each in (spans, written) if each]

    def _statements(self, options: Message) -> list[str]:
        return [f"option {option};" for option in self._options(options)]

    def _options(self, options: Message) -> list[str]:
        """Each as ``name = value``. Those that no imported file declares are left out."""
        data = options.SerializeToString()
        if not data:
            return []
        known = GetMessageClass(self._pool.FindMessageTypeByName(options.DESCRIPTOR.full_name))
        found = []
        for field, content in known.FromString(data).ListFields():
            if field.name == "uninterpreted_option":
                continue
            name = f"({field.full_name})" if field.is_extension else field.name
            is_single = isinstance(content, Message | str | bytes | int | float)
            values = [content] if is_single else content
            found += [f"{name} = {self._value(field, value)}" for value in values]
        return found

    def _value(self, field: Any, value: Any) -> str:
        if isinstance(value, Message):
            inner = text_format.MessageToString(
                value, as_one_line=True, as_utf8=True, descriptor_pool=self._pool
            )
            return f"{{ {inner} }}"
        if isinstance(value, str | bytes):
            return _quoted(value)
        if field.enum_type is not None and value in field.enum_type.values_by_number:
            return str(field.enum_type.values_by_number[value].name)
        return str(value).lower()


def _groups(
    fields: Iterable[Field], messages: Iterable[DescriptorProto], scope: str
) -> dict[str, DescriptorProto]:
    names = {field.type_name for field in fields if field.type == Field.TYPE_GROUP}
    return {f"{scope}.{each.name}": each for each in messages if f"{scope}.{each.name}" in names}


def _map_entries(
    fields: Iterable[Field], messages: Iterable[DescriptorProto], scope: str
) -> dict[str, DescriptorProto]:
    """The entries that protoc would create for these fields, by their full names."""
    entries = {f"{scope}.{each.name}": each for each in messages if each.options.map_entry}
    return {
        field.type_name: entries[field.type_name]
        for field in fields
        if field.type_name in entries
        if field.label == Field.LABEL_REPEATED
        if entries[field.type_name].name == _camel_case(f"_{field.name}_entry")
    }


def _keeps_order(
    message: DescriptorProto, fields: list[Field], implied: dict[str, DescriptorProto], scope: str
) -> bool:
    """Whether fields in this order declare the ``implied`` messages in the order they have."""
    declared = [f.type_name for f in (*fields, *message.extension) if f.type_name in implied]
    names = (f"{scope}.{nested.name}" for nested in message.nested_type)
    return declared == [name for name in names if name in implied]


def in_oneof(field: Field) -> bool:
    return field.HasField("oneof_index") and not field.proto3_optional


def _runs(fields: Iterable[Field]) -> list[list[Field]]:
    """Each field by itself, but those of a oneof together."""
    runs: dict[tuple[str, int], list[Field]] = {}
    for field in fields:
        key = ("oneof", field.oneof_index) if in_oneof(field) else ("field", field.number)
        runs.setdefault(key, []).append(field)
    return list(runs.values())


def _by_number(fields: Iterable[Field]) -> list[Field]:
    return [field for run in _runs(sorted(fields, key=lambda f: f.number)) for field in run]


def _type(field: Field) -> str:
    return field.type_name or Field.Type.Name(field.type).removeprefix("TYPE_").lower()


def _default(field: Field) -> str:
    if field.type == Field.TYPE_STRING:
        return _quoted(field.default_value)
    # Descriptors contain bytes with their escapes.
    return f'"{field.default_value}"' if field.type == Field.TYPE_BYTES else field.default_value


def _camel_case(name: str) -> str:
    first, *others = name.split("_")
    return first + "".join(word[:1].upper() + word[1:] for word in others)


def _visibility(declared: DescriptorProto | EnumDescriptorProto) -> str:
    return _VISIBILITY.get(getattr(declared, "visibility", 0), "")  # since edition 2024


def _quoted(value: str | bytes) -> str:
    # It takes strings too, whatever its annotation says.
    escaped = text_encoding.CEscape(value, as_utf8=isinstance(value, str))  # type: ignore[arg-type]
    return f'"{escaped}"'


def _span(first: int, last: int) -> str:
    return str(first) if first == last else f"{first} to {last}"


def _bracketed(options: Sequence[str]) -> str:
    return f" [{', '.join(options)}]" if options else ""


def _block(head: str, body: Iterable[str]) -> list[str]:
    return [f"{head} {{", *(f"  {line}" for line in body), "}"]
