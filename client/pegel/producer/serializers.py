"""Converts keys and values to bytes with the user's functions."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import Any, Generic, Literal, TypeVar

from pegel.producer.checks import as_column
from pegel.runtime.processes.threads import in_thread
from pegel.types import K, V

T = TypeVar("T")
Field = Literal["key", "value"]


class TopicSerializer(ABC, Generic[T]):
    """A serializer that depends on the topic and field, such as one that uses a schema registry."""

    @abstractmethod
    def for_topic(self, topic: str, field: Field) -> Callable[[T], bytes]:
        """Return the function that serializes the keys or the values of a topic.

        This method is called when the first key or value has to be converted, and again only if it
        raised an error. It may block: asynchronous producers call it in a thread.
        """


Serializer = Callable[[T], bytes | str] | TopicSerializer[T]


_Function = Callable[[Any], bytes | str] | None
# Functions are cached for at most this many topics, since names come from users and may be wrong.
_TOPICS_MAX = 10_000


class Serialized(list[Any]):
    """The values of a call whose values and keys have been converted to bytes."""


class _ForTopic:
    """The function of a ``TopicSerializer`` for one topic, found when it is first needed."""

    __slots__ = ("_find", "found")

    def __init__(self, serializer: TopicSerializer[Any], topic: str, field: Field) -> None:
        self._find = partial(serializer.for_topic, topic, field)
        self.found: Callable[[Any], bytes] | None = None

    def find(self) -> Callable[[Any], bytes]:
        """Return the function, looking it up on first use. May block."""
        if self.found is None:
            self.found = self._find()
        return self.found

    def __call__(self, value: Any) -> bytes:
        return (self.found or self.find())(value)


class Serializers(Generic[K, V]):
    """The key and value serializers of a producer; ``None`` means that the data is already bytes.

    ``None`` as a value is a tombstone, so it is never converted.
    """

    def __init__(self, key: Serializer[K] | None, value: Serializer[V] | None) -> None:
        """Store the serializers; raise TypeError if one is not callable."""
        for name, function in (("key_serializer", key), ("value_serializer", value)):
            if isinstance(function, TopicSerializer) or function is None:
                continue
            if not callable(function):
                raise TypeError(f"{name} must be a function that returns bytes, not {function!r}")
        self._key, self._value = key, value
        self._by_topic: dict[str, tuple[_Function, _Function]] = {}
        self._to_find: dict[str, list[_ForTopic]] = {}
        self.are_needed = key is not None or value is not None
        self.depend_on_topics = any(isinstance(each, TopicSerializer) for each in (key, value))

    # The results are bytes, text or None as long as the user's functions keep their word; the
    # producer checks that, as it does for bytes that come from the user.

    def record(self, topic: str, value: V | None, key: K | None) -> tuple[Any, Any]:
        """Value and key as bytes. Raises whatever the user's functions raise."""
        if not self.are_needed:
            return value, key
        try:
            of_key, of_value = self._by_topic.get(topic) or self._functions(topic)
            data = value if value is None or of_value is None else of_value(value)
            return data, key if key is None or of_key is None else of_key(key)
        except Exception as error:
            error.add_note(f"while serializing a record for {topic}")
            raise

    def _functions(self, topic: str) -> tuple[_Function, _Function]:
        found = _function(self._key, topic, "key"), _function(self._value, topic, "value")
        if len(self._by_topic) >= _TOPICS_MAX:
            self._by_topic.clear()
        self._by_topic[topic] = found
        return found

    def lack(self, topic: str, values: Iterable[V | None], keys: Iterable[K | None]) -> bool:
        """Whether ``find`` must be awaited first, so that serializing these does not block."""
        of_key, of_value = self._by_topic.get(topic) or self._functions(topic)
        missing = [
            function
            for function, column in ((of_value, values), (of_key, keys))
            if isinstance(function, _ForTopic) and function.found is None
            if any(each is not None for each in column)
        ]
        if missing:
            self._to_find.setdefault(topic, []).extend(missing)
        return bool(missing)

    async def find(self, topic: str) -> None:
        """Look up the topic's missing functions. Raises whatever ``for_topic`` raises."""
        while missing := self._to_find.pop(topic, None):
            try:
                for each in missing:
                    await in_thread(each.find)
            except Exception as error:
                error.add_note(f"while serializing a record for {topic}")
                raise

    def read(
        self, topic: str, values: Iterable[V | None], keys: Iterable[K | None] | None
    ) -> tuple[Sequence[Any], Sequence[Any] | None]:
        """Run the caller's iterables to their ends, in the calling thread, and return lists.

        A generator may change what it has yielded, so its items are serialized at once if that
        cannot block. The values are ``Serialized`` then.
        """
        if isinstance(values, list | tuple) and isinstance(keys, list | tuple | None):
            return values, keys
        if self.depend_on_topics or not self.are_needed:
            return self.read_unchanged(values, keys)
        _refuse_single(values, keys)
        values, keys = self.columns(topic, values, keys)
        return Serialized(as_column(values, "values")), None if keys is None else as_column(
            keys, "keys"
        )

    def read_unchanged(
        self, values: Iterable[V | None], keys: Iterable[K | None] | None
    ) -> tuple[Sequence[Any], Sequence[Any] | None]:
        """Like ``read``, but serialize nothing."""
        _refuse_single(values, keys)
        return as_column(values, "values"), None if keys is None else as_column(keys, "keys")

    def columns(
        self,
        topic: str,
        values: Iterable[V | None],
        keys: Iterable[K | None] | None,
        first: int = 0,
    ) -> tuple[Any, Any]:
        """Like ``record``, for many records; ``first`` is their starting index in the call."""
        if not self.are_needed:
            return values, keys
        of_key, of_value = self._by_topic.get(topic) or self._functions(topic)
        return (
            _column(topic, "value", values, of_value, first),
            keys if keys is None else _column(topic, "key", keys, of_key, first),
        )


def _refuse_single(values: object, keys: object) -> None:
    """Raise TypeError if one value or key stands where a list belongs."""
    for what, column in (("value", values), ("key", keys)):
        if parts := _parts_of_single(column):
            several = f"list({what}s)" if parts != "rows" else f'{what}s.to_dict("records")'
            raise TypeError(
                f"give a list or another iterable, not {type(column).__name__}: write [{what}] for "
                f"one record, or {several} for one record for each of its {parts}"
            )


def _parts_of_single(column: object) -> str:
    """Name the parts of ``column``, unless a loop over it is likely to yield records."""
    if isinstance(column, str):
        return "letters"
    if isinstance(column, bytes | bytearray | memoryview):
        return "bytes"
    if isinstance(column, Mapping):
        return "keys"
    is_table = hasattr(type(column), "columns") and hasattr(type(column), "shape")  # as of pandas
    return "rows" if is_table else ""


def _function(serializer: Serializer[Any] | None, topic: str, field: Field) -> _Function:
    if isinstance(serializer, TopicSerializer):
        return _ForTopic(serializer, topic, field)
    return serializer


def _column(topic: str, what: str, column: Iterable[Any], convert: _Function, first: int) -> Any:
    if convert is None:
        return column
    found: list[bytes | str | None] = []
    for each in column:
        try:
            found.append(None if each is None else convert(each))
        except Exception as error:
            error.add_note(f"while serializing {what} {first + len(found)} of a call, for {topic}")
            raise
    return found
