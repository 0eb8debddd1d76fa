"""Generates the encoder and decoder of a struct in one version, as Python source code.

Consecutive fixed-size fields are packed and unpacked together. Strings, arrays and tagged fields
use a few helpers from ``wire``, each of which checks what it reads against the remaining bytes.
"""

from __future__ import annotations

import struct
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from pegel.protocol.api_keys import NEWEST
from pegel.protocol.errors import ProtocolError
from pegel.protocol.non_ignorable import NON_IGNORABLE, refuse
from pegel.protocol.pre_encoded import CachedStructs, EncodedList
from pegel.protocol.schema import Field, StructType
from pegel.protocol.wire import HELPERS, Budget, TagWriter, Writer, cheap_elements

MAX_TAGGED_FIELDS = 64
_FORMATS = {
    "bool": "?",
    "int8": "b",
    "int16": "h",
    "uint16": "H",
    "int32": "i",
    "int64": "q",
    "float64": "d",
}
_SIZES = {"bool": 1, "int8": 1, "int16": 2, "uint16": 2, "int32": 4, "int64": 8, "float64": 8}

Encode = Callable[[Any, "Writer"], None]
Decode = Callable[[memoryview, int, "Budget"], tuple[Any, int]]


class StructCodec(NamedTuple):
    """The two compiled functions for a struct in one version."""

    encode: Encode
    decode: Decode


_codecs: dict[tuple[StructType, int], StructCodec] = {}


def struct_codec(cls: StructType, version: int, flexible: bool | None = None) -> StructCodec:
    """The codec of ``cls`` in ``version``; nested structs get ``flexible`` from their message."""
    codec = _codecs.get((cls, version))
    if codec is None:
        if flexible is None:
            flexible = version >= getattr(cls, "flexible_from", NEWEST)
        codec = _Compiler(cls, version, flexible).compile()
        _codecs[cls, version] = codec
    return codec


class _Compiler:
    """Compiles one struct in one version."""

    def __init__(self, cls: StructType, version: int, flexible: bool) -> None:
        self._cls = cls
        self._version = version
        self._flexible = flexible
        present = [field for field in cls.fields if field.in_version(version)]
        self._plain = [field for field in present if field.tag is None]
        self._tagged = sorted(
            (field for field in present if field.tag is not None), key=lambda field: field.tag or 0
        )
        self._scope: dict[str, Any] = {
            **HELPERS,
            "new": object.__new__,
            "refuse": refuse,
            "ENCODED": (CachedStructs, EncodedList),
        }
        self._count = 0

    def compile(self) -> StructCodec:
        exec(self._encoder() + "\n" + self._decoder(), self._scope)
        return StructCodec(self._scope["encode"], self._scope["decode"])

    def _bind(self, value: object) -> str:
        self._count += 1
        name = f"_c{self._count}"
        self._scope[name] = value
        return name

    def _nested(self, field: Field) -> StructCodec:
        assert field.element is not None
        return struct_codec(field.element, self._version, self._flexible)

    # -- encoding

    def _encoder(self) -> str:
        lines = ["def encode(m, w):", *self._refuse_what_is_lost()]
        for group in _runs(self._plain):
            if isinstance(group, list):
                pack = self._bind(struct.Struct(">" + "".join(_FORMATS[f.kind] for f in group)))
                values = ", ".join(f"m.{field.name}" for field in group)
                lines.append(f" w.buffer += {pack}.pack({values})")
            else:
                lines += self._encode_field(group, f"m.{group.name}")
        if self._flexible:
            lines += self._encode_tagged()
        if len(lines) == 1:
            lines.append(" pass")
        return "\n".join(lines)

    def _refuse_what_is_lost(self) -> list[str]:
        """Code that rejects fields which this version cannot express; empty if there are none."""
        meant = NON_IGNORABLE.get(self._cls.__name__, ())
        lines: list[str] = []
        for field in self._cls.fields:
            since = field.versions[0]
            if field.name in meant and self._version < since:
                value = f"m.{field.name}"
                lines.append(
                    f" if {self._differs(field, value)}: "
                    f"refuse({field.name!r}, {value}, {self._version}, {since})"
                )
        return lines

    def _encode_field(self, field: Field, value: str) -> list[str]:
        nullable = field.nullable_in(self._version)
        compact = "compact_" if self._flexible else ""
        if not nullable and (field.is_array or field.kind in {"string", "bytes"}):
            message = f"{self._cls.__name__}.{field.name} cannot be null in version"
            check = [f" if {value} is None: raise ValueError({message + f' {self._version}'!r})"]
        else:
            check = []
        if field.is_array and field.kind == "struct":
            each = f"for e in {value}: {self._encode_element(field)}"
            if nullable:
                return [*self._write_count(value), f" if {value} is not None:", f"  {each}"]
            if field.pre_encoded:
                encode = self._bind(self._nested(field).encode)
                whole = f" if isinstance({value}, ENCODED): {value}.write(w, {encode})"
                return [*check, *self._write_count(value), whole, f" else:\n  {each}"]
            return [*check, *self._write_count(value), f" {each}"]
        if field.is_array:
            write = self._bind(self._element_encoder(field))
            return [*check, *self._write_count(value), f" if {value}: {write}(w, {value})"]
        if field.kind == "struct":
            encode = self._bind(self._nested(field).encode)
            if nullable:
                return [
                    f" if {value} is None: w.buffer += b'\\xff'",
                    f" else: w.buffer += b'\\x01'; {encode}({value}, w)",
                ]
            return [f" {encode}({value}, w)"]
        if field.kind == "uuid":
            return [f" w.buffer += {value}.bytes"]
        if field.kind in _FORMATS:
            pack = self._bind(struct.Struct(">" + _FORMATS[field.kind]))
            return [f" w.buffer += {pack}.pack({value})"]
        if field.kind == "string" and self._flexible:
            lines = [f" s = {value}.encode()", *self._write_length("s"), " w.buffer += s"]
            return self._or_null(value, lines) if nullable else [*check, *lines]
        write = f"write_{compact}{field.kind}(w, {value})"
        if field.kind == "bytes" and self._flexible:  # most are short, and need no call
            short = f" if type({value}) is bytes and len({value}) < 0x7f:"
            inline = f"  w.buffer.append(len({value}) + 1); w.buffer += {value}"
            return [*check, short, inline, f" else: {write}"]
        return [*check, f" {write}"]

    def _write_count(self, value: str) -> list[str]:
        if not self._flexible:
            return [f" write_count(w, {value})"]
        return self._or_null(value, self._write_length(value))

    @staticmethod
    def _or_null(value: str, lines: Sequence[str]) -> list[str]:
        """Write 0, the compact length for null, if the value is None; otherwise run ``lines``."""
        null = [f" if {value} is None: w.buffer.append(0)", " else:"]
        return [*null, *(f" {line}" for line in lines)]

    @staticmethod
    def _write_length(value: str) -> list[str]:
        """Write a compact length; usually it fits into one byte, which needs no call."""
        return [
            f" n = len({value}) + 1",
            " if n < 0x80: w.buffer.append(n)",
            " else: append_unsigned_varint(w.buffer, n)",
        ]

    def _encode_element(self, field: Field) -> str:
        """Code that writes ``e``, one struct of an array."""
        numbers = self._numbers(field)
        if numbers is not None:
            assert field.element is not None
            pack = self._bind(numbers.pack)
            values = ", ".join(f"e.{inner.name}" for inner in field.element.fields)
            return f"w.buffer += {pack}({values}{', 0' if self._flexible else ''})"
        return f"{self._bind(self._nested(field).encode)}(e, w)"

    def _numbers(self, field: Field) -> struct.Struct | None:
        """The format of a struct with only numbers, including "no tagged fields"; else None."""
        assert field.element is not None
        inner = field.element.fields
        if not inner or not all(
            f.kind in _FORMATS and not f.is_array and f.tag is None and f.in_version(self._version)
            for f in inner
        ):
            return None
        end = "B" if self._flexible else ""
        return struct.Struct(">" + "".join(_FORMATS[f.kind] for f in inner) + end)

    def _element_encoder(self, field: Field) -> Callable[..., None]:
        """Returns a function that writes a list of elements (without the count)."""
        if field.kind in _FORMATS:
            code = _FORMATS[field.kind]

            def write_numbers(w: Writer, values: Sequence[Any]) -> None:
                w.buffer += struct.pack(f">{len(values)}{code}", *values)

            return write_numbers
        if field.kind == "uuid":

            def write_uuids(w: Writer, values: Sequence[Any]) -> None:
                for value in values:
                    w.buffer += value.bytes

            return write_uuids
        kind = field.kind
        write_one = HELPERS[f"write_{'compact_' if self._flexible else ''}{kind}"]

        def write_strings(w: Writer, values: Sequence[Any]) -> None:
            for value in values:
                write_one(w, value)

        return write_strings

    def _encode_tagged(self) -> list[str]:
        if not self._tagged:
            return [" w.buffer.append(0)"]
        lines = [" tags = []"]
        for field in self._tagged:
            value = f"m.{field.name}"
            lines.append(f" if {self._differs(field, value)}:")
            lines.append("  whole = w; w = Writer()")
            lines += [" " + line for line in self._encode_field(field, value)]
            lines.append(f"  tags.append(({field.tag}, w.joined())); w = whole")
        lines += [" if tags: write_tags(w, tags)", " else: w.buffer.append(0)"]
        self._scope["Writer"] = TagWriter
        return lines

    def _differs(self, field: Field, value: str) -> str:
        """An expression for whether a tagged field differs from its default."""
        inner = field.element.fields if field.element is not None else ()
        plain = all(f.kind in _FORMATS and not f.is_array for f in inner)
        if inner and plain and not field.is_array and field.nullable is None:
            return " or ".join(f"{value}.{f.name} != {f.default}" for f in inner)
        return f"{value} != {self._default(field)}"

    def _default(self, field: Field) -> str:
        if field.default == () and field.is_array:
            return "[]"
        if field.default == () and field.kind == "struct":
            assert field.element is not None
            return self._bind(field.element())
        return self._bind(field.default)

    # -- decoding

    def _decoder(self) -> str:
        # Created without calling the constructor, as every field is set here.
        lines = ["def decode(b, p, budget):", f" m = new({self._bind(self._cls)})"]
        present = {field.name for field in self._plain}
        for field in self._cls.fields:
            if field.name not in present:
                if field.default != ():
                    lines.append(f" m.{field.name} = {self._bind(field.default)}")
                elif field.is_array:
                    lines.append(f" m.{field.name} = []")
                else:
                    lines += self._fresh(field)
        for group in _runs(self._plain):
            if isinstance(group, list):
                layout = struct.Struct(">" + "".join(_FORMATS[f.kind] for f in group))
                targets = ", ".join(f"m.{field.name}" for field in group)
                unpack = self._bind(layout.unpack_from)
                lines.append(f" {targets}, = {unpack}(b, p); p += {layout.size}")
            else:
                lines += self._decode_field(group, f"m.{group.name}")
        if self._flexible:
            lines += self._decode_tagged()
        lines.append(" return m, p")
        return "\n".join(lines)

    def _fresh(self, field: Field) -> list[str]:
        """Code that sets a struct to its defaults; without a call if these are plain values."""
        assert field.element is not None
        cls = self._bind(field.element)
        inner = field.element.fields
        if any(f.default == () for f in inner):
            return [f" m.{field.name} = {cls}()"]
        return [
            f" d = m.{field.name} = new({cls})",
            *(f" d.{f.name} = {self._bind(f.default)}" for f in inner),
        ]

    def _decode_field(self, field: Field, target: str) -> list[str]:
        nullable = field.nullable_in(self._version)
        if field.is_array:
            return self._decode_array(field, target)
        if field.kind == "struct":
            decode = self._bind(self._nested(field).decode)
            if nullable:
                return [
                    " mark = b[p]; p += 1",
                    f" if mark == 0xff: {target} = None",
                    f" elif mark == 1: {target}, p = {decode}(b, p, budget)",
                    " else: raise ProtocolError('a nullable struct that is neither')",
                ]
            return [f" {target}, p = {decode}(b, p, budget)"]
        if field.kind == "uuid":
            return [f" {target}, p = read_uuid(b, p)"]
        if field.kind in _FORMATS:
            unpack = self._bind(struct.Struct(">" + _FORMATS[field.kind]).unpack_from)
            return [f" {target}, = {unpack}(b, p); p += {_SIZES[field.kind]}"]
        if field.kind == "string":
            return self._decode_slice(target, "str(b[p:e], 'utf-8')", ("h", 2), nullable)
        if field.kind == "records":
            # A null is accepted even if the declaration does not allow it: the broker then returns
            # an error for that partition, and handles the others.
            return self._decode_slice(target, "b[p:e]", ("i", 4), True)
        assert field.kind == "bytes"
        return self._decode_slice(target, "bytes(b[p:e])", ("i", 4), nullable)

    def _read_size(self, code: str, width: int) -> list[str]:
        """Code that sets ``n`` to the size of what follows, -1 for null."""
        if self._flexible:
            return [
                " n = b[p]; p += 1",
                " if n >= 0x80: n, p = read_unsigned_varint(b, p - 1)",
                " n -= 1",
            ]
        unpack = self._bind(struct.Struct(">" + code).unpack_from)
        return [f" n, = {unpack}(b, p); p += {width}"]

    def _decode_slice(
        self, target: str, value: str, width: tuple[str, int], nullable: bool
    ) -> list[str]:
        name = target.removeprefix("m.")
        null = f"{target} = None" if nullable else f"raise ProtocolError('{name} is null')"
        return [
            *self._read_size(*width),
            " if n >= 0:",
            "  e = p + n",
            "  if e > len(b): refuse_size(n, len(b) - p)",
            f"  {target} = {value}; p = e",
            f" elif n == -1: {null}",
            " else: refuse_size(n, len(b) - p)",
        ]

    def _decode_array(self, field: Field, target: str) -> list[str]:
        """The count is checked against the remaining bytes before any element is created."""
        nullable = field.nullable_in(self._version)
        null = f"{target} = None" if nullable else f"raise ProtocolError('{field.name} is null')"
        smallest = _smallest(field, self._version, self._flexible)
        elements = f"{self._bind(cheap_elements)}(n)" if field.cheap else "n"
        lines = [
            *self._read_size("i", 4),
            " if n >= 0:",
            f"  if n * {smallest} > len(b) - p: refuse_count(n, len(b) - p)",
            f"  budget.left -= {elements}",
            "  if budget.left < 0: refuse_elements()",
        ]
        if field.kind == "struct":
            lines += [f"  a = {target} = []", "  for _ in range(n):"]
            lines += [f"   {line}" for line in self._decode_element(field)]
        else:
            read = self._bind(self._element_decoder(field))
            lines.append(f"  {target}, p = {read}(b, p, n)")
        return [*lines, f" elif n == -1: {null}", " else: refuse_count(n, len(b) - p)"]

    def _decode_element(self, field: Field) -> list[str]:
        """Code that reads one struct of an array and appends it to ``a``."""
        decode = self._bind(self._nested(field).decode)
        numbers = self._numbers(field)
        if numbers is None:
            return [f"e, p = {decode}(b, p, budget); a.append(e)"]
        assert field.element is not None
        unpack, cls = self._bind(numbers.unpack_from), self._bind(field.element)
        targets = "".join(f"e.{inner.name}, " for inner in field.element.fields)
        if not self._flexible:
            read = [f"{targets} = {unpack}(b, p); p += {numbers.size}"]
        else:
            read = [
                f"{targets} t = {unpack}(b, p)",
                f"if t: e, p = {decode}(b, p, budget)",  # tagged fields
                f"else: p += {numbers.size}",
            ]
        return [f"e = new({cls})", *read, "a.append(e)"]

    def _element_decoder(self, field: Field) -> Callable[..., tuple[list[Any], int]]:
        """Returns a function that reads ``count`` elements; the caller has checked the size."""
        if field.kind in _FORMATS:
            code, size = _FORMATS[field.kind], _SIZES[field.kind]

            def read_numbers(b: memoryview, p: int, count: int) -> tuple[list[Any], int]:
                return list(struct.unpack_from(f">{count}{code}", b, p)), p + count * size

            return read_numbers
        kind = field.kind
        read_one = (
            HELPERS["read_uuid"]
            if kind == "uuid"
            else HELPERS[f"read_{'compact_' if self._flexible else ''}{kind}"]
        )

        def read_strings(b: memoryview, p: int, count: int) -> tuple[list[Any], int]:
            values = []
            for _ in range(count):
                value, p = read_one(b, p)
                if value is None:
                    raise ProtocolError(f"a null {kind} in an array")
                values.append(value)
            return values, p

        return read_strings

    def _decode_tagged(self) -> list[str]:
        lines = [" t = b[p]; p += 1"]
        lines.append(" if t:")
        lines.append(
            f"  if t > {MAX_TAGGED_FIELDS}: raise ProtocolError(f'{{t}} tagged fields, at most "
            f"{MAX_TAGGED_FIELDS} are read')"
        )
        lines.append("  for _ in range(t):")
        lines.append("   tag, p = read_unsigned_varint(b, p)")
        lines.append("   size, p = read_unsigned_varint(b, p)")
        lines.append("   end = p + size")
        lines.append("   if end > len(b): raise ProtocolError('a tagged field past the end')")
        for field in self._tagged:
            lines.append(f"   if tag == {field.tag}:")
            lines += ["   " + line for line in self._decode_field(field, f"m.{field.name}")]
            lines.append("    if p != end: raise ProtocolError('a tagged field of another size')")
        lines.append("   p = end")
        return lines


def _runs(fields: list[Field]) -> list[list[Field] | Field]:
    """Groups consecutive fixed-size fields into lists; other fields stay single."""
    runs: list[list[Field] | Field] = []
    for field in fields:
        if field.kind in _FORMATS and not field.is_array:
            if runs and isinstance(runs[-1], list):
                runs[-1].append(field)
            else:
                runs.append([field])
        else:
            runs.append(field)
    return runs


def _smallest(field: Field, version: int, flexible: bool) -> int:
    """The minimum size in bytes of one value (or one array element), at least 1."""
    if field.kind != "struct":
        if field.kind in {"string", "bytes", "records"}:
            return 1 if flexible else 2 if field.kind == "string" else 4
        return 16 if field.kind == "uuid" else _SIZES[field.kind]
    assert field.element is not None
    size = 1 if flexible else 0
    for inner in field.element.fields:
        if inner.in_version(version) and inner.tag is None:
            if inner.is_array:
                size += 1 if flexible else 4
            elif inner.kind == "struct" and inner.nullable_in(version):
                size += 1
            else:
                size += _smallest(inner, version, flexible)
    return max(size, 1)
