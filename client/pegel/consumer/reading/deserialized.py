"""Records whose keys and values the user's functions convert from bytes.

A record that cannot be converted must not end the loop over the others. So it is returned like any
other, and raises the error when its key or value is used.
"""

from __future__ import annotations

import asyncio
from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from functools import cached_property
from typing import Any, Generic, TypeVar

from pegel.errors import DeserializationError, PegelError, in_words
from pegel.protocol.record_batch import RecordColumns
from pegel.protocol.record_batch.fields import RecordFields
from pegel.runtime.processes.threads import in_thread
from pegel.types import ConsumerBatch, ConsumerRecord, Headers, K, V

T = TypeVar("T")


class SchemaDeserializer(ABC, Generic[T]):
    """A deserializer that gets the schemas of its data from elsewhere.

    When called as a function, the deserializer waits for the schemas. A consumer must not block its
    event loop, so it fetches the schemas in a thread before it returns the data.
    """

    # Whether calling the deserializer as a function can block.
    may_block = True

    def with_schema_id(self, data: bytes, headers: Headers, field: str) -> bytes:
        """Return the input for the other methods; a header may name the schema of ``field``."""
        return data

    @abstractmethod
    def __call__(self, data: bytes) -> T:
        """Deserialize ``data``, fetching its schema if necessary. May block."""

    @abstractmethod
    def missing(self, column: Iterable[bytes | None]) -> Collection[bytes]:
        """Return the identifiers of the schemas that must be fetched for this data."""

    @abstractmethod
    def fetch(self, missing: Collection[bytes]) -> None:
        """Fetch the schemas, blocking until done.

        A failure is raised later by ``read``; for a while, ``missing`` does not report the schemas
        that failed.
        """

    @abstractmethod
    def read(self, data: bytes) -> T:
        """Deserialize ``data`` without blocking; raise an error for bad data or a bad schema."""


class Deserializers(Generic[K, V]):
    """The key and value deserializers of a consumer; ``None`` leaves the bytes unchanged."""

    def __init__(
        self, key: Callable[[bytes], K] | None, value: Callable[[bytes], V] | None
    ) -> None:
        """Store the deserializers; raise TypeError if one is not callable."""
        for name, function in (("key_deserializer", key), ("value_deserializer", value)):
            if function is not None and not callable(function):
                raise TypeError(f"{name} must be a function of bytes, not {function!r}")
        self.key = key.read if isinstance(key, SchemaDeserializer) else key
        self.value = value.read if isinstance(value, SchemaDeserializer) else value
        self._have_schemas = {
            field: function
            for field, function in (("key", key), ("value", value))
            if isinstance(function, SchemaDeserializer)
        }
        self._is_fetching = False
        self._tried: RecordColumns | None = None  # the last columns whose fetch has ended

    def __bool__(self) -> bool:
        return self.key is not None or self.value is not None

    def input(self, columns: RecordColumns, field: str) -> Sequence[bytes | None]:
        """What the deserializer of the "key" or the "value" gets for each record."""
        column = columns.keys if field == "key" else columns.values
        function = self._have_schemas.get(field)
        if function is None or not any(columns.headers):
            return column
        return [
            None if data is None else function.with_schema_id(data, headers, field)
            for data, headers in zip(column, columns.headers, strict=True)
        ]

    def can_read(self, columns: RecordColumns, tell: Callable[[], None]) -> bool:
        """Whether the schemas of these columns are known, or could not be fetched.

        If not, they are fetched in threads, and ``tell`` is called afterwards.
        """
        if columns is self._tried:
            self._tried = None
            return True
        missing = [
            (function, found)
            for field, function in self._have_schemas.items()
            if function.may_block and (found := function.missing(self.input(columns, field)))
        ]
        if missing and not self._is_fetching:
            work = [in_thread(each.fetch, found) for each, found in missing]
            self._is_fetching = True

            def on_fetched(_: object) -> None:
                self._is_fetching, self._tried = False, columns
                tell()

            asyncio.gather(*work, return_exceptions=True).add_done_callback(on_fetched)
        return not missing


class DeserializedBatch(ConsumerBatch[K, V]):
    """A batch whose columns are converted when they are first used."""

    def __init__(self, batch: ConsumerBatch[Any, Any], deserializers: Deserializers[K, V]) -> None:
        super().__init__(batch.topic, batch.partition, batch.columns)
        self._deserializers = deserializers

    @cached_property
    def keys(self) -> Sequence[K | None]:
        """The converted keys. Raises DeserializationError if a key cannot be converted."""
        return self._column("key", self.columns.keys, self._deserializers.key)

    @cached_property
    def values(self) -> Sequence[V | None]:
        """The converted values. Raises DeserializationError if a value cannot be converted."""
        return self._column("value", self.columns.values, self._deserializers.value)

    def part(self, start: int, stop: int | None = None) -> ConsumerBatch[K, V]:
        return DeserializedBatch(super().part(start, stop), self._deserializers)

    def _one(self, at: int) -> ConsumerBatch[K, V]:
        return self.part(at, at + 1)

    def __iter__(self) -> Iterator[ConsumerRecord[K, V]]:
        keys = self._converted("key", self.columns.keys, self._deserializers.key)
        values = self._converted("value", self.columns.values, self._deserializers.value)
        for record in self._records(keys, values):
            if DeserializationError in {type(record.key), type(record.value)}:
                object.__setattr__(record, "__class__", _Unreadable)
            yield record

    def _column(
        self, what: str, column: Sequence[bytes | None], convert: Callable[[bytes], Any] | None
    ) -> Sequence[Any]:
        if convert is None:
            return column
        found: list[Any] = []
        for content in self._converted(what, column, convert):
            if type(content) is DeserializationError:
                raise content
            found.append(content)
        return found

    def _converted(
        self, what: str, column: Sequence[bytes | None], convert: Callable[[bytes], Any] | None
    ) -> Iterator[Any]:
        """The column, with errors in place of what cannot be converted."""
        inputs = self._deserializers.input(self.columns, what)
        for offset, data, given in zip(self.columns.offsets, column, inputs, strict=True):
            content: Any = data
            if convert is not None and given is not None:
                try:
                    content = convert(given)
                except Exception as error:
                    content = self._error(what, offset, data, error)
            yield content

    def _error(
        self, what: str, offset: int, data: bytes | None, error: Exception
    ) -> DeserializationError:
        place = f"{self.topic}-{self.partition}, offset {offset}"
        found = DeserializationError(f"{place}: the {what} is unreadable: {in_words(error)}")
        found.topic, found.partition, found.offset = self.topic, self.partition, offset
        found.data, found.__cause__ = data, error
        found.retriable = isinstance(error, PegelError) and error.retriable
        return found


# Where a record has its key and its value.
_KEY: Any = RecordFields.__dict__["key"]
_VALUE: Any = RecordFields.__dict__["value"]


class _Unreadable(ConsumerRecord[Any, Any]):
    """A record with an error in place of its key, its value or both."""

    __slots__ = ()
    __eq__ = object.__eq__
    __hash__ = object.__hash__

    @property
    def key(self) -> Any:
        return _or_raise(_KEY.__get__(self))

    @property
    def value(self) -> Any:
        return _or_raise(_VALUE.__get__(self))

    def __repr__(self) -> str:
        place = f"topic={self.topic!r}, partition={self.partition}, offset={self.offset}"
        return f"ConsumerRecord({place}, unreadable)"


def _or_raise(found: object) -> object:
    if isinstance(found, DeserializationError):
        raise found.with_traceback(None)
    return found
