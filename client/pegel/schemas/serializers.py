"""Serializers and deserializers for data whose schemas are in a schema registry.

The wire format is the same as that of Confluent's serializers for Java and Python.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, TypeVar

from pegel.consumer.reading.deserialized import SchemaDeserializer
from pegel.errors import SchemaRegistryError
from pegel.formats import from_json
from pegel.producer.serializers import Field, TopicSerializer
from pegel.runtime.clock import RealClock
from pegel.schemas.extra import INSTALL_COMMAND
from pegel.schemas.framing import (
    KEY_HEADER,
    VALUE_HEADER,
    Framed,
    frame,
    identifier,
    joined,
    message_place,
    place_bytes,
    split,
)
from pegel.schemas.registry import Registry, SilentRegistryError, Source
from pegel.schemas.schema_text import avro_json, without_mark
from pegel.types import Headers

if TYPE_CHECKING:
    from google.protobuf.message import Message

    M = TypeVar("M", bound=Message)
else:
    M = TypeVar("M")

T = TypeVar("T")
# Seconds until a schema that could not be fetched is requested again.
_ASK_AGAIN = 1.0
# Maximum number of failed lookups to remember: schema ids come from the data, and may be wrong.
_FAILURES_MAX = 10_000


class SchemaRegistry:
    """Makes serializers and deserializers for Avro, JSON Schema and Protobuf.

    ::

        registry = pegel.SchemaRegistry("http://localhost:8081")
        client.producer(value_serializer=registry.avro_serializer(schema))
        client.consumer("orders", value_deserializer=registry.avro_deserializer())

    A serializer looks up its schema when it is first used for a topic, in the subject
    ``orders-value`` or ``orders-key``. An Avro deserializer does so for each new schema that it
    comes across. These calls wait for the registry for up to 3 seconds. They raise a
    ``SchemaRegistryError``, which is ``retriable`` if the registry did not respond or was busy.

    In consumers and workers, deserializers also find the id of a schema in a record's headers.

    Arguments that all serializers have in common:

    - ``subject``: the subject to use instead of the one named after the topic. - ``register``: add
    the schema to the subject if it is not there. Otherwise, that is an error.
    """

    def __init__(self, url: str, user_info: str = "") -> None:
        """Create a client of the registry at ``url``; ``user_info`` is ``"user:password"``.

        Raises ValueError: an invalid URL, or one that would send the password unencrypted.
        """
        self._registry = Registry(url, user_info)

    def avro_serializer(
        self, schema: str | None = None, *, subject: str | None = None, register: bool = True
    ) -> TopicSerializer[Any]:
        """Return a serializer for an Avro schema in JSON; by default, the subject's latest.

        Raises ImportError if the package fastavro is not installed.
        """
        with _extra():
            from pegel.schemas import avro_codec as codec

        def begin(name: str) -> Callable[[Any], bytes]:
            number, source = self._find("AVRO", name, schema, register)
            return codec.avro_writer(codec.parse(source), frame(number))

        return _Registered(begin, subject)

    def avro_deserializer(self, schema: str | None = None) -> Callable[[bytes], Any]:
        """Return a deserializer for any Avro schema; values are converted to ``schema`` if given.

        Raises ImportError if the package fastavro is not installed.
        """
        with _extra():
            from pegel.schemas import avro_codec as codec

        wanted = None if schema is None else codec.parse(Source("AVRO", schema), strict=True)

        def begin(source: Source, start: int) -> Callable[[bytes], Any]:
            if source.kind != "AVRO":
                raise ValueError(f"it was written with a schema for {source.kind}, not for Avro")
            return codec.avro_reader(codec.parse(source), wanted, start)

        return _AnySchema(self._registry, begin)

    def json_serializer(
        self, schema: str | None = None, *, subject: str | None = None, register: bool = True
    ) -> TopicSerializer[Any]:
        """Return a serializer that checks against a JSON Schema; by default, the subject's latest.

        Raises ImportError if the package jsonschema is not installed.
        """
        with _extra():
            from pegel.schemas.json_codec import json_writer

        def begin(name: str) -> Callable[[Any], bytes]:
            number, source = self._find("JSON", name, schema, register)
            return json_writer(source, frame(number))

        return _Registered(begin, subject)

    def json_deserializer(self) -> Callable[[bytes], Any]:
        """Return a JSON deserializer, which does not check values against their schema."""
        return _KnownSchema(from_json)

    def protobuf_serializer(
        self, message: type[M], *, subject: str | None = None, register: bool = True
    ) -> TopicSerializer[M]:
        """Return a serializer for messages of a class that protoc has generated."""
        from pegel.schemas.protobuf_codec import enter_file, place_of

        place = place_bytes(place_of(message.DESCRIPTOR))

        def begin(name: str) -> Callable[[M], bytes]:
            file = message.DESCRIPTOR.file
            before = frame(enter_file(self._registry, name, file, register=register)) + place

            def encode(value: M) -> bytes:
                if not isinstance(value, message):
                    raise TypeError(f"a {message.__name__} is expected, not {value!r:.100}")
                return before + value.SerializeToString()

            return encode

        return _Registered(begin, subject)

    def protobuf_deserializer(self, message: type[M]) -> Callable[[bytes], M]:
        """Return a deserializer for messages of a class that protoc has generated."""
        return _KnownSchema(lambda body: message.FromString(message_place(body)[1]))

    def _find(
        self, kind: str, subject: str, schema: str | None, register: bool
    ) -> tuple[int, Source]:
        if schema is None:
            number, source = self._registry.latest(subject)
            if source.kind != kind:
                raise SchemaRegistryError(f"{subject} has a schema for {source.kind}, not {kind}")
            return number, source
        schema = avro_json(schema) if kind == "AVRO" else without_mark(schema)
        number, _ = self._registry.enter(
            subject, {"schema": schema, "schemaType": kind, "references": []}, register=register
        )
        return number, Source(kind, schema)


@contextmanager
def _extra() -> Iterator[None]:
    """Add installation advice to an ImportError."""
    try:
        yield
    except ImportError as error:
        error.add_note(f"it comes with: {INSTALL_COMMAND}")
        raise


class _Registered(TopicSerializer[T]):
    """A serializer whose function for each subject is created by ``begin``."""

    def __init__(self, begin: Callable[[str], Callable[[T], bytes]], subject: str | None) -> None:
        self._begin, self._subject = begin, subject

    def for_topic(self, topic: str, field: Field) -> Callable[[T], bytes]:
        return self._begin(self._subject or f"{topic}-{field}")


class _Deserializer(SchemaDeserializer[T]):
    """Reads Confluent's wire format."""

    def with_schema_id(self, data: bytes, headers: Headers, field: str) -> bytes:
        return joined(data, headers, KEY_HEADER if field == "key" else VALUE_HEADER)


class _KnownSchema(_Deserializer[T]):
    """Decodes what follows the id of the schema, without asking the registry."""

    may_block = False

    def __init__(self, decode: Callable[[bytes], T]) -> None:
        self._decode = decode

    def __call__(self, data: bytes) -> T:
        return self.read(data)

    def missing(self, column: Iterable[bytes | None]) -> Collection[bytes]:
        return ()

    def fetch(self, missing: Collection[bytes]) -> None:
        assert not missing

    def read(self, data: bytes) -> T:
        return self._decode(_framed(data).body)


class _AnySchema(_Deserializer[Any]):
    """Decodes data with the schema that it was written with.

    ``begin`` makes the function for a schema, and for data that starts at a position.
    """

    def __init__(
        self, registry: Registry, begin: Callable[[Source, int], Callable[[bytes], Any]]
    ) -> None:
        self._registry, self._begin = registry, begin
        # Both are keyed by the bytes that identify the schema; each error has an expiry time.
        self._known: dict[bytes, Callable[[bytes], Any]] = {}
        self._failures: dict[bytes, tuple[Exception, float]] = {}

    def __call__(self, data: bytes) -> Any:
        if identifier(data) not in self._known:
            self.fetch(self.missing((data,)))
        return self.read(data)

    def missing(self, column: Iterable[bytes | None]) -> Collection[bytes]:
        starts = {identifier(data) for data in column if data is not None}
        return [start for start in starts if start not in self._known and self._is_wanted(start)]

    def _is_wanted(self, start: bytes) -> bool:
        _, until = self._failures.get(start, (None, 0.0))
        return split(start) is not None and until <= RealClock().monotonic()

    def fetch(self, missing: Collection[bytes]) -> None:
        if len(self._failures) > _FAILURES_MAX:
            self._failures.clear()
        silence: SilentRegistryError | None = None  # a silent registry is asked only once
        for start in missing:
            try:
                if silence is not None:
                    raise silence
                source = self._registry.schema(_framed(start).schema)
                self._known[start] = self._begin(source, len(start))
            except Exception as error:
                if isinstance(error, SilentRegistryError):
                    silence = error
                self._failures[start] = error, RealClock().monotonic() + _ASK_AGAIN

    def read(self, data: bytes) -> Any:
        start = identifier(data)
        known = self._known.get(start)
        if known is not None:
            return known(data)
        schema = _framed(start).schema
        error, _ = self._failures.get(start, (None, 0.0))
        if error is None:
            raise SchemaRegistryError(f"schema {schema} has not been fetched yet", retriable=True)
        raise error.with_traceback(None)


def _framed(data: bytes) -> Framed:
    """Split ``data`` into schema id and body; raise ValueError if it has no schema id."""
    found = split(data)
    if found is None:
        raise ValueError(
            "it has no schema id, neither at its start nor in a header: it was written without a "
            "schema registry"
        )
    return found
