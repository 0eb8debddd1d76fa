"""Generates the encoder and decoder of a struct in one version, as Python source code.

Each is one function for the whole struct, with loops for the structs within it. Consecutive
fixed-size fields are packed and unpacked together. In the generated code, ``m0`` is the struct,
``m1`` one within it, and so on; ``b`` is the frame and ``p`` a position in it; ``w`` is the
``Writer`` and ``out`` its buffer.
"""

from __future__ import annotations

import struct
from collections.abc import Callable, Iterator
from functools import cache
from typing import Any, NamedTuple

from pegel.protocol.api_keys import NEWEST
from pegel.protocol.non_ignorable import NON_IGNORABLE, refuse
from pegel.protocol.schema import Field, StructType
from pegel.protocol.source import Source
from pegel.protocol.wire import (
    HELPERS,
    NAME_ERRORS,
    Writer,
    cheap_elements,
    read_int64s,
    unsigned_varint,
)

MAX_TAGGED_FIELDS = 64
# The types of fixed size, for the module ``struct``.
_FORMATS = {
    "bool": "?",
    "int8": "b",
    "int16": "h",
    "uint16": "H",
    "int32": "i",
    "int64": "q",
    "float64": "d",
    "uuid": "16s",
}

# Encoding this many structs takes about 10 ms.
STRUCTS_PER_STEP = 5_000

# Takes the struct, a ``Writer`` and, optionally, the most structs that its arrays may contain.
Encode = Callable[..., None]
EncodeSteps = Callable[[Any, Writer], Iterator[None]]
# From the frame, a position and the most array elements allowed, to the struct and its end.
# A ``ReadArray`` is optional.
Decode = Callable[..., tuple[Any, int]]
# Reads the field with ``own_reader``. From the message so far, its version, the frame, a position
# and the array elements allowed, to the field's value, its end and the elements still allowed.
ReadArray = Callable[[Any, int, memoryview, int, int], tuple[Any, int, int]]


class ManyStructsError(Exception):
    """A message contains more structs than its encoder was allowed to write at once."""


class StructCodec(NamedTuple):
    """The two compiled functions for a struct in one version."""

    encode: Encode
    decode: Decode


@cache
def struct_codec(cls: StructType, version: int, flexible: bool | None = None, /) -> StructCodec:
    """The codec of ``cls`` in ``version``; nested structs get ``flexible`` from their message."""
    if flexible is None:
        flexible = version >= getattr(cls, "flexible_from", NEWEST)
    return StructCodec(
        _Encoder(version, flexible).compile(cls), _Decoder(version, flexible).compile(cls)
    )


@cache
def stepwise_encoder(cls: StructType, version: int, flexible: bool, /) -> EncodeSteps:
    """An encoder that is a generator, and pauses after every ``STRUCTS_PER_STEP`` structs."""
    return _StepwiseEncoder(version, flexible).compile(cls)


class _Generator:
    """What encoders and decoders have in common: the code so far, and the fields of a version."""

    def __init__(self, version: int, flexible: bool) -> None:
        self._version = version
        self._flexible = flexible
        self._code = Source(HELPERS)

    def _plain(self, cls: StructType) -> list[Field]:
        return [f for f in cls.fields if f.in_version(self._version) and f.tag is None]

    def _tagged(self, cls: StructType) -> list[Field]:
        tagged = [f for f in cls.fields if f.in_version(self._version) and f.tag is not None]
        return sorted(tagged, key=lambda field: field.tag or 0)


class _Encoder(_Generator):
    """Compiles the encoder of one struct in one version."""

    _allowance = 2**30 - 1

    def compile(self, cls: StructType) -> Callable[..., Any]:
        code = self._code
        with code.block(f"def encode(m0, w, left={self._allowance}):"):
            code.add("out = w.buffer")
            self._struct(cls, 0)
        encode: Callable[..., Any] = code.function("encode")
        return encode

    def _count_array(self) -> None:
        """Count the structs of the array whose length has just been written."""
        self._code.add("left -= n", f"if left < 0: raise {self._code.name(ManyStructsError)}")

    def _count_written(self, structs: str) -> None:
        """Count structs that have just been written, given by an expression."""

    def _struct(self, cls: StructType, depth: int) -> None:
        self._refuse_what_is_lost(cls, depth)
        for run in _runs(self._plain(cls)):
            if _is_fixed(run[0]):
                self._fixed([(field.kind, f"m{depth}.{field.name}") for field in run])
            else:
                self._field(cls, run[0], depth)
        if self._flexible:
            self._tagged_fields(cls, depth)

    def _refuse_what_is_lost(self, cls: StructType, depth: int) -> None:
        """Reject fields that this version cannot express."""
        for field in cls.fields:
            since, value = field.versions[0], f"m{depth}.{field.name}"
            if field.name in NON_IGNORABLE.get(cls.__name__, ()) and self._version < since:
                refused = f"{field.name!r}, {value}, {self._version}, {since}"
                differs = self._differs(field, value)
                self._code.add(f"if {differs}: {self._code.name(refuse)}({refused})")

    def _fixed(self, values: list[tuple[str, str]]) -> None:
        """Write these values, each given by its type and an expression."""
        pack = self._code.name(_layout([kind for kind, _ in values]).pack)
        packed = [f"{v}.int.to_bytes(16)" if kind == "uuid" else v for kind, v in values]
        self._code.add(f"out += {pack}({', '.join(packed)})")

    def _field(self, cls: StructType, field: Field, depth: int) -> None:
        code, value = self._code, f"m{depth}.{field.name}"
        if _is_fixed(field):
            self._fixed([(field.kind, value)])
            return
        if field.kind == "records":
            assert field.tag is None, "the value of a tagged field must stay in one buffer"
            code.add(f"w.put_records({value}, {self._flexible}); out = w.buffer")
            return
        code.add(f"v = {value}")
        with code.block("if v is None:"):
            if field.nullable_in(self._version):
                code.add(f"out += {self._null(field)!r}")
            else:
                what = f"{cls.__name__}.{field.name} cannot be null in version {self._version}"
                code.add(f"raise ValueError({what!r})")
        with code.block("else:"):
            if field.is_array:
                self._array(field, depth)
            elif field.element is None:
                self._bytes(field.kind, "v")
            else:
                if field.nullable_in(self._version):
                    code.add("out.append(1)")
                code.add(f"m{depth + 1} = v")
                self._struct(field.element, depth + 1)

    def _null(self, field: Field) -> bytes:
        if field.element is not None and not field.is_array:
            return b"\xff"
        if self._flexible:
            return b"\0"
        return b"\xff" * (2 if field.kind == "string" and not field.is_array else 4)

    def _length(self, value: str, kind: str) -> None:
        """Write the length of a value, as a number of this type or compact; ``n`` keeps it."""
        if self._flexible:
            self._code.add(f"n = len({value}) + 1")
            self._code.add("if n < 0x80: out.append(n)", "else: out += unsigned_varint(n)")
        else:
            self._fixed([(kind, f"n := len({value})")])

    def _bytes(self, kind: str, value: str) -> None:
        """Write a string or bytes that are not null."""
        if kind == "string":
            self._code.add(f"{value} = {value}.encode()")
        self._length(value, "int16" if kind == "string" else "int32")
        self._code.add(f"out += {value}")

    def _array(self, field: Field, depth: int) -> None:
        code = self._code
        self._length("v", "int32")
        if field.element is not None:
            self._count_array()
            if field.pre_encoded:
                encode = struct_codec(field.element, self._version, self._flexible).encode
                with code.block("if hasattr(v, 'write'):"):
                    code.add(f"v.write(w, {code.name(encode)}); out = w.buffer; v = ()")
                    self._count_written("n")
            with code.block(f"for m{depth + 1} in v:"):
                self._struct(field.element, depth + 1)
                self._count_written("1")
        elif field.kind == "uuid":
            code.add("for e in v: out += e.int.to_bytes(16)")
        elif field.kind in _FORMATS:
            code.add(f"if v: out += pack(f'>{{len(v)}}{_FORMATS[field.kind]}', *v)")
        else:
            with code.block("for e in v:"):
                self._bytes(field.kind, "e")

    def _tagged_fields(self, cls: StructType, depth: int) -> None:
        """Their number, and the size of each, are filled in once they are known."""
        code, count, begin = self._code, f"count{depth}", f"begin{depth}"
        tagged = self._tagged(cls)
        if tagged:
            code.add(f"{count} = len(out)")
        code.add("out.append(0)")
        for field in tagged:
            assert field.tag is not None
            tag = bytes(unsigned_varint(field.tag))
            with code.block(f"if {self._differs(field, f'm{depth}.{field.name}')}:"):
                code.add(f"out[{count}] += 1; out += {tag!r}; {begin} = len(out)")
                self._field(cls, field, depth)
                code.add(f"n = len(out) - {begin}", f"if n < 0x80: out.insert({begin}, n)")
                code.add(f"else: out[{begin}:{begin}] = unsigned_varint(n)")

    def _differs(self, field: Field, value: str) -> str:
        """An expression for whether a field differs from its default."""
        if field.default == () and field.is_array:
            return f"{value} != []"
        if field.default == () and field.element is not None:
            inner = [self._differs(f, f"{value}.{f.name}") for f in field.element.fields]
            return " or ".join(inner if field.nullable is None else [f"{value} is None", *inner])
        if field.kind == "uuid" and not field.is_array:  # comparing the objects takes longer
            return f"{value}.int != {self._code.name(field.default)}.int"
        return f"{value} != {self._code.name(field.default)}"


class _StepwiseEncoder(_Encoder):
    """Compiles an encoder that pauses instead of refusing a message with many structs."""

    _allowance = STRUCTS_PER_STEP

    def _count_array(self) -> None:
        pass

    def _count_written(self, structs: str) -> None:
        self._code.add(f"left -= {structs}", f"if left <= 0: left = {self._allowance}; yield")


class _Decoder(_Generator):
    """Compiles the decoder of one struct in one version.

    Each length and count is checked against the remaining bytes before anything is created.
    """

    def compile(self, cls: StructType) -> Decode:
        code = self._code
        with code.block("def decode(b, p, elements_left, read=None):"):
            code.add("size = len(b)")
            self._struct(cls, 0)
            code.add("return m0, p")
        decode: Decode = code.function("decode")
        return decode

    def _struct(self, cls: StructType, depth: int) -> None:
        """Created without calling the constructor, as every field is set here."""
        code, plain = self._code, self._plain(cls)
        code.add(f"m{depth} = new({code.name(cls)})")
        for field in cls.fields:
            if field not in plain:
                field.assign_default(code, f"m{depth}.{field.name}")
        for run in _runs(plain):
            if _is_fixed(run[0]):
                self._fixed([(field.kind, f"m{depth}.{field.name}") for field in run])
            else:
                self._field(run[0], depth)
        if self._flexible:
            self._tagged_fields(cls, depth)

    def _fixed(self, targets: list[tuple[str, str]]) -> None:
        """Read values, each given by its type and what it is assigned to."""
        code, layout = self._code, _layout([kind for kind, _ in targets])
        names = ", ".join(target for _, target in targets)
        code.add(f"{names}, = {code.name(layout.unpack_from)}(b, p); p += {layout.size}")
        for kind, target in targets:
            if kind == "uuid":
                code.add(f"{target} = known_uuid({target}) or uuid_of({target})")

    def _field(self, field: Field, depth: int) -> None:
        code, target = self._code, f"m{depth}.{field.name}"
        # Null records are accepted even if the declaration does not allow them: the broker then
        # returns an error for that partition, and handles the others.
        nullable = field.nullable_in(self._version) or field.kind == "records"
        null = f"{target} = None" if nullable else f"raise ProtocolError('{field.name} is null')"
        if _is_fixed(field):
            self._fixed([(field.kind, target)])
        elif field.own_reader:
            read = f"read(m0, {self._version}, b, p, elements_left)"
            code.add(f"if read: {target}, p, elements_left = {read}")
            with code.block("else:"):
                self._array(field, depth, null)
        elif field.is_array:
            self._array(field, depth, null)
        elif field.element is None:
            self._bytes(field.kind, target, null)
        elif nullable:
            code.add("n = b[p]; p += 1", f"if n == 0xff: {null}")
            code.add("elif n != 1: raise ProtocolError('a nullable struct that is neither')")
            with code.block("else:"):
                self._struct(field.element, depth + 1)
                code.add(f"{target} = m{depth + 1}")
        else:
            self._struct(field.element, depth + 1)
            code.add(f"{target} = m{depth + 1}")

    def _varint(self, target: str) -> None:
        self._code.add(f"{target} = b[p]; p += 1")
        self._code.add(f"if {target} >= 0x80: {target}, p = read_unsigned_varint(b, p - 1)")

    def _length(self, kind: str) -> None:
        """Read a length into ``n``, -1 for null: a number of this type, or compact."""
        if self._flexible:
            self._varint("n")
            self._code.add("n -= 1")
        else:
            self._fixed([(kind, "n")])

    def _bytes(self, kind: str, target: str, null: str) -> None:
        """Read a string, bytes or records; ``null`` is the statement for a null."""
        text = f"str({{}}, 'utf-8', {NAME_ERRORS!r})"
        value = {"string": text, "bytes": "bytes({})", "records": "{}"}[kind]
        self._length("int16" if kind == "string" else "int32")
        self._code.add(
            f"if 0 <= n <= size - p: {target} = {value.format('b[p:p + n]')}; p += n",
            f"elif n == -1: {null}",
            "else: refuse_size(n, size - p)",
        )

    def _array(self, field: Field, depth: int, null: str) -> None:
        code, target = self._code, f"m{depth}.{field.name}"
        smallest = self._smallest(field)
        self._length("int32")
        code.add(f"if n == 0: {target} = []")
        with code.block(f"elif 0 < n * {smallest} <= size - p:"):
            counted = f"{code.name(cheap_elements)}(n)" if field.cheap else "n"
            code.add(f"elements_left -= {counted}", "if elements_left < 0: refuse_elements()")
            if field.cheap and field.kind == "int64":
                code.add(f"{target} = {code.name(read_int64s)}(b, p, n); p += n * {smallest}")
            elif field.kind in _FORMATS and field.kind != "uuid":
                code.add(f"{target} = list(unpack_from(f'>{{n}}{_FORMATS[field.kind]}', b, p))")
                code.add(f"p += n * {smallest}")
            else:
                code.add(f"array{depth} = {target} = []")
                with code.block("for _ in range(n):"):
                    self._element(field, depth + 1)
                    code.add(f"array{depth}.append(m{depth + 1})")
        code.add(f"elif n == -1: {null}", "else: refuse_count(n, size - p)")

    def _element(self, array: Field, depth: int) -> None:
        if array.element is not None:
            self._struct(array.element, depth)
        elif array.kind == "uuid":
            self._fixed([("uuid", f"m{depth}")])
        else:
            null = f"raise ProtocolError('a null {array.kind} in an array')"
            self._bytes(array.kind, f"m{depth}", null)

    def _tagged_fields(self, cls: StructType, depth: int) -> None:
        code, end = self._code, f"end{depth}"
        code.add("n = b[p]; p += 1")
        with code.block("if n:"):
            too_many = f"f'{{n}} tagged fields, at most {MAX_TAGGED_FIELDS} are read'"
            code.add(f"if n > {MAX_TAGGED_FIELDS}: raise ProtocolError({too_many})")
            with code.block("for _ in range(n):"):
                self._varint("tag")
                self._varint("n")
                code.add(f"{end} = p + n")
                code.add(f"if {end} > size: raise ProtocolError('a tagged field past the end')")
                for field in self._tagged(cls):
                    with code.block(f"if tag == {field.tag}:"):
                        self._field(field, depth)
                        wrong = "raise ProtocolError('a tagged field of another size')"
                        code.add(f"if p != {end}: {wrong}", "continue")
                code.add(f"p = {end}")

    def _smallest(self, field: Field) -> int:
        """The minimum size in bytes of one value (or one array element), at least 1."""
        if field.kind in _FORMATS:
            return _layout([field.kind]).size
        if field.element is None:
            return 1 if self._flexible else 2 if field.kind == "string" else 4
        size = 1 if self._flexible else 0
        for inner in self._plain(field.element):
            if inner.is_array:
                size += 1 if self._flexible else 4
            elif inner.element is not None and inner.nullable_in(self._version):
                size += 1
            else:
                size += self._smallest(inner)
        return max(size, 1)


def _is_fixed(field: Field) -> bool:
    return field.kind in _FORMATS and not field.is_array


def _layout(kinds: list[str]) -> struct.Struct:
    return struct.Struct(">" + "".join(_FORMATS[kind] for kind in kinds))


def _runs(fields: list[Field]) -> list[list[Field]]:
    """Groups consecutive fixed-size fields; any other field is a group of its own."""
    runs: list[list[Field]] = []
    for field in fields:
        if runs and _is_fixed(field) and _is_fixed(runs[-1][0]):
            runs[-1].append(field)
        else:
            runs.append([field])
    return runs
