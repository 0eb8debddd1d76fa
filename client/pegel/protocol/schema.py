"""Declares messages: fields with their type and the versions that include them. Pure.

A message is a class whose fields are declared by the functions below::

    class MetadataRequestTopic(Struct):
        topic_id: uuid.UUID = uuid_("10+")
        name: str | None = string("0+", nullable="10+")

The classes have slots and keyword-only constructors. Constructors and codecs are compiled when
first used. So a process that uses ten APIs does not pay for sixty, and importing a declaration is
cheap; this is why a broker can start in a fraction of a second.

Version ranges are written as in Kafka's own schemas: ``"3+"``, ``"0-8"``.
"""

from __future__ import annotations

import uuid
from collections.abc import Sequence
from typing import Any, ClassVar, Protocol, dataclass_transform

from pegel.protocol.api_keys import APIS, NEWEST, ApiKey
from pegel.protocol.source import Source

Buffer = bytes | bytearray | memoryview


class Stored(Protocol):
    """Bytes that are read or made only when they are sent; their length is known in advance."""

    def __len__(self) -> int: ...


Records = Buffer | Sequence[Buffer | Stored] | None

NULL_UUID = uuid.UUID(int=0)


def parse_versions(text: str) -> tuple[int, int]:
    """``"3+"`` → (3, NEWEST), ``"0-8"`` → (0, 8), ``"4"`` → (4, 4)."""
    if text.endswith("+"):
        return int(text[:-1]), NEWEST
    low, _, high = text.partition("-")
    return int(low), int(high or low)


class Field:
    """One field of a struct: type, versions, default; ``name`` is set by the class.

    ``names``: what the value is the name of, if it was chosen by somebody else: "topic", "group",
    "transaction", "user", "host" (of a broker, next to its ``port``), "resource" (next to its
    ``resource_type``), "coordinated" (a group or a transaction), "topics" and "transactions" (a
    pattern for them), "subscription" and "assignment" (bytes that contain topics).

    ``pre_encoded``: an array of structs that can also be given as an object that writes them
    itself, such as ``CachedStructs``.

    ``own_reader``: an array of structs in a message, for which a caller may give a ``ReadArray``.

    ``cheap``: an array of numbers that take little time each; see ``cheap_elements``.
    """

    __slots__ = (
        "cheap",
        "default",
        "element",
        "is_array",
        "kind",
        "name",
        "names",
        "nullable",
        "own_reader",
        "pre_encoded",
        "secret",
        "tag",
        "versions",
    )

    def __init__(
        self,
        kind: str,
        versions: str,
        *,
        default: object,
        nullable: str | None = None,
        tag: int | None = None,
        element: StructType | None = None,
        is_array: bool = False,
        secret: bool = False,
        names: str = "",
        own_reader: bool = False,
        pre_encoded: bool = False,
        cheap: bool = False,
    ) -> None:
        self.name = ""
        self.cheap = cheap
        self.own_reader = own_reader
        self.pre_encoded = pre_encoded
        self.names = names
        self.kind = kind
        self.versions = parse_versions(versions)
        self.nullable = parse_versions(nullable) if nullable else None
        self.tag = tag
        self.default = default
        self.element = element
        self.is_array = is_array
        self.secret = secret

    def in_version(self, version: int) -> bool:
        return self.versions[0] <= version <= self.versions[1]

    def nullable_in(self, version: int) -> bool:
        return self.nullable is not None and self.nullable[0] <= version <= self.nullable[1]

    def assign_default(self, code: Source, target: str) -> None:
        """Generate the code that sets ``target`` to the default; lists and structs are new ones."""
        if self.default != ():
            code.add(f"{target} = {code.name(self.default)}")
        elif self.is_array:
            code.add(f"{target} = []")
        else:
            assert self.element is not None
            code.add(f"{target} = new({code.name(self.element)})")
            for inner in self.element.fields:
                inner.assign_default(code, f"{target}.{inner.name}")


# The functions below return ``Any``: a type checker must see the declared type of the attribute,
# while the class body contains the declaration.
def boolean(versions: str, default: bool = False, *, tag: int | None = None) -> Any:
    return Field("bool", versions, default=default, tag=tag)


def int8(versions: str, default: int = 0, *, tag: int | None = None) -> Any:
    return Field("int8", versions, default=default, tag=tag)


def int16(versions: str, default: int = 0, *, tag: int | None = None) -> Any:
    return Field("int16", versions, default=default, tag=tag)


def uint16(versions: str, default: int = 0, *, tag: int | None = None) -> Any:
    return Field("uint16", versions, default=default, tag=tag)


def int32(versions: str, default: int = 0, *, tag: int | None = None) -> Any:
    return Field("int32", versions, default=default, tag=tag)


def int64(versions: str, default: int = 0, *, tag: int | None = None) -> Any:
    return Field("int64", versions, default=default, tag=tag)


def float64(versions: str, default: float = 0.0, *, tag: int | None = None) -> Any:
    return Field("float64", versions, default=default, tag=tag)


def uuid_(versions: str, default: uuid.UUID = NULL_UUID, *, tag: int | None = None) -> Any:
    return Field("uuid", versions, default=default, tag=tag)


def string(
    versions: str,
    default: str | None = "",
    *,
    nullable: str | None = None,
    tag: int | None = None,
    names: str = "",
) -> Any:
    return Field("string", versions, default=default, nullable=nullable, tag=tag, names=names)


def bytes_(
    versions: str,
    default: bytes | None = b"",
    *,
    nullable: str | None = None,
    tag: int | None = None,
    secret: bool = False,
    names: str = "",
) -> Any:
    """``secret``: do not print it with the message, as it reveals a password."""
    return Field(
        "bytes", versions, default=default, nullable=nullable, tag=tag, secret=secret, names=names
    )


def records_(versions: str, *, nullable: str | None = None) -> Any:
    """Record batches: decoded as a memoryview of the frame, and sent without copying."""
    return Field("records", versions, default=None, nullable=nullable)


def array(
    element: StructType | str,
    versions: str,
    default: object = (),
    *,
    nullable: str | None = None,
    tag: int | None = None,
    names: str = "",
    own_reader: bool = False,
    pre_encoded: bool = False,
    cheap: bool = False,
) -> Any:
    """A list of structs, or of a primitive type, named like the functions here (``"int32"``)."""
    return Field(
        element if isinstance(element, str) else "struct",
        versions,
        default=default,
        nullable=nullable,
        tag=tag,
        element=None if isinstance(element, str) else element,
        is_array=True,
        names=names,
        own_reader=own_reader,
        pre_encoded=pre_encoded,
        cheap=cheap,
    )


def nested(
    element: StructType,
    versions: str,
    default: object = (),
    *,
    nullable: str | None = None,
    tag: int | None = None,
) -> Any:
    """A single struct. The default ``()`` means an instance with its own defaults."""
    return Field("struct", versions, default=default, nullable=nullable, tag=tag, element=element)


class StructType(type):
    """Converts declared fields into slots."""

    fields: tuple[Field, ...]

    def __new__(mcs, name: str, bases: tuple[type, ...], namespace: dict[str, Any]) -> StructType:
        declared: list[Field] = []
        for key, value in list(namespace.items()):
            if isinstance(value, Field):
                value.name = key
                declared.append(value)
                del namespace[key]
        namespace["__slots__"] = tuple(field.name for field in declared)
        cls = super().__new__(mcs, name, bases, namespace)
        cls.fields = tuple(declared)
        return cls


# Without field specifiers, a type checker takes any right-hand side for a default, which every
# field has. A specifier would have to be called with ``default=`` each time.
@dataclass_transform(kw_only_default=True)
class Struct(metaclass=StructType):
    """Base of all declared structs; compared and printed by their fields."""

    def __init__(self, **values: Any) -> None:
        cls = type(self)
        cls.__init__ = _compile_init(cls)  # type: ignore[method-assign]
        cls.__init__(self, **values)

    def __eq__(self, other: object) -> bool:
        if type(self) is not type(other):
            return NotImplemented
        cls = type(self)
        cls.__eq__ = _compile_eq(cls)  # type: ignore[method-assign]
        return bool(self == other)

    __hash__ = None  # type: ignore[assignment]

    def __repr__(self) -> str:
        inside = ", ".join(
            f"{f.name}=…" if f.secret else f"{f.name}={getattr(self, f.name)!r}"
            for f in type(self).fields
        )
        return f"{type(self).__name__}({inside})"


def _compile_init(cls: StructType) -> Any:
    """A constructor with keyword arguments and the defaults of this class.

    It is generated because a generic one takes several times as long, and a message with thousands
    of partitions has thousands of instances.
    """
    code = Source()
    with code.block(f"def __init__(self, {_parameters(cls, code)}):"):
        _assign_fields(cls, code)
    return code.function("__init__")


def _parameters(cls: StructType, code: Source) -> str:
    parameters = [
        f"{field.name}={code.name(_MISSING if field.default == () else field.default)}"
        for field in cls.fields
    ]
    return ", ".join(["*", *parameters]) if parameters else ""


def _assign_fields(cls: StructType, code: Source) -> None:
    for field in cls.fields:
        code.add(f"self.{field.name} = {field.name}")
        if field.default == ():
            with code.block(f"if {field.name} is {code.name(_MISSING)}:"):
                field.assign_default(code, f"self.{field.name}")


def _compile_eq(cls: StructType) -> Any:
    """Compares field by field."""
    same = " and ".join(f"self.{f.name} == other.{f.name}" for f in cls.fields) or "True"
    code = Source()
    code.add(f"def __eq__(self, other): return type(self) is type(other) and {same}")
    return code.function("__eq__")


_MISSING = object()


_APIS = {info.name: info for info in APIS.values()}


class Message(Struct):
    """A request or response. ``FetchRequest`` is one of the API Fetch, whose table has the rest."""

    api_key: ClassVar[ApiKey]
    is_request: ClassVar[bool]
    versions: ClassVar[tuple[int, int]]
    # First version with compact lengths and tagged fields (KIP-482); NEWEST if there is none.
    flexible_from: ClassVar[int]

    def __init_subclass__(cls) -> None:
        super().__init_subclass__()
        cls.is_request = cls.__name__.endswith("Request")
        info = _APIS[cls.__name__.removesuffix("Request" if cls.is_request else "Response")]
        cls.api_key = info.key
        cls.versions = (info.min_version, info.max_version)
        cls.flexible_from = info.flexible_from
