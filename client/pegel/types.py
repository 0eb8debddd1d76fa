"""Data types that producers and consumers return."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, fields
from datetime import datetime
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Generic, NamedTuple, SupportsIndex, cast, overload

from pegel.protocol.record_batch import RecordColumns
from pegel.protocol.record_batch.batch import BatchHeader
from pegel.protocol.record_batch.fields import RecordFactory, RecordFields

Headers = Sequence[tuple[str, bytes | None]]
# A producer also takes a dict of headers, and text as their values.
GivenHeaders = Sequence[tuple[str, bytes | str | None]] | Mapping[str, bytes | str | None]

# The types of keys and values: bytes, unless a serializer or deserializer converts them. A
# producer is also given text.
if TYPE_CHECKING:
    from typing_extensions import TypeVar

    K = TypeVar("K", default=bytes)
    V = TypeVar("V", default=bytes)
    K_contra = TypeVar("K_contra", default=bytes | str, contravariant=True)
    V_contra = TypeVar("V_contra", default=bytes | str, contravariant=True)
else:  # Python 3.11 has no defaults
    from typing import TypeVar

    K, V = TypeVar("K"), TypeVar("V")
    K_contra, V_contra = TypeVar("K_contra"), TypeVar("V_contra")


class TopicPartition(NamedTuple):
    """One partition of one topic."""

    topic: str
    partition: int

    def __str__(self) -> str:
        return f"{self.topic}-{self.partition}"


def as_partition(given: object) -> TopicPartition:
    """Convert a user's (topic, number) pair to a ``TopicPartition``, or raise TypeError."""
    match given:
        case [str(topic), SupportsIndex() as partition] if not isinstance(partition, bool):
            # ``SupportsIndex`` also accepts NumPy integers.
            return TopicPartition(topic, partition.__index__())
    wrong = f"a partition must be a pair, (topic, number), not {given!r:.100}"
    if isinstance(given, list | set | tuple) and all(isinstance(each, tuple) for each in given):
        wrong += "; give each partition as an argument of its own, as in pause(*partitions)"
    raise TypeError(wrong)


def check_topic_name(name: object) -> None:
    """Raise TypeError unless the topic name is a str."""
    if not isinstance(name, str):
        raise TypeError(f"a topic's name must be text, not {type(name).__name__}: {name!r}")


def check_partition_number(partition: object) -> None:
    """Raise TypeError unless the partition number is an int; it is used as a dictionary key."""
    if type(partition) is not int:
        raise TypeError(
            f"a partition must be an int, not {type(partition).__name__}: {partition!r}"
        )


class CommittedOffset(NamedTuple):
    """A group's committed offset, which is the offset of the next record to read.

    ``leader_epoch`` is the epoch of the preceding record, or -1 if unknown; it lets a consumer that
    resumes there detect records lost in the meantime (KIP-320). ``metadata`` is free text.
    """

    offset: int
    leader_epoch: int = -1
    metadata: str = ""


class RecordMetadata(NamedTuple):
    """The position of an acknowledged record.

    ``offset`` is -1 if unknown: with acks=0, and for a duplicate of a batch so old that the broker
    no longer remembers its offset. ``timestamp`` is in milliseconds since the epoch.
    """

    topic: str
    partition: int
    offset: int
    timestamp: int


@dataclass(frozen=True, slots=True)
class ProducerRecord(Generic[K, V]):
    """A record before it is sent, as interceptors see it.

    ``partition`` and ``timestamp`` are ``None`` if the producer chooses them.
    """

    topic: str
    value: V | None
    key: K | None = None
    partition: int | None = None
    headers: Headers = ()
    timestamp: int | datetime | None = None


@dataclass(frozen=True, slots=True)
class OffsetRange:
    """Consecutive records of one call, acknowledged in one partition.

    ``first_offset`` is -1 where ``RecordMetadata.offset`` would be; ``count`` is the number of
    records.
    """

    topic: str
    partition: int
    first_offset: int
    count: int
    timestamp: int


@dataclass(frozen=True, slots=True)
class SendResult:
    """The result of ``send_many``; ranges are in the order in which partitions received them."""

    ranges: tuple[OffsetRange, ...]

    @property
    def count(self) -> int:
        """Number of acknowledged records."""
        return sum(r.count for r in self.ranges)


@dataclass(frozen=True)
class ConsumerRecord(RecordFields, Generic[K, V]):
    """One record; ``timestamp`` is in milliseconds since the epoch."""

    __slots__ = ()

    # Without ``field``, the attributes of a compiled ``RecordFields`` would be taken for defaults.
    topic: str = field()
    partition: int = field()
    offset: int = field()
    timestamp: int = field()
    key: K | None = field()
    value: V | None = field()
    headers: tuple[tuple[str, bytes | None], ...] = field()

    def __reduce_ex__(self, protocol: SupportsIndex) -> Any:
        # Older protocols would copy a compiled ``RecordFields`` itself.
        return super().__reduce_ex__(2)

    def __getstate__(self) -> list[Any]:
        return [getattr(self, each.name) for each in fields(self)]

    def __setstate__(self, state: list[Any]) -> None:
        for each, content in zip(fields(self), state, strict=True):
            object.__setattr__(self, each.name, content)


class _OpenRecord(ConsumerRecord[Any, Any]):
    """A mutable record that can be created without running a Python constructor."""

    __slots__ = ()
    __init__ = object.__init__
    __setattr__ = object.__setattr__
    __delattr__ = object.__delattr__


@lru_cache(maxsize=1024)  # for a batch of one record, a new factory takes as long as the record
def record_factory(topic: str, partition: int) -> RecordFactory:
    """Return the factory for the ``ConsumerRecord``s of a partition."""
    return RecordFactory(ConsumerRecord, _OpenRecord, topic, partition)


class ConsumerBatch(Generic[K, V]):
    """Records of one partition, stored as columns; record objects are created only on demand."""

    __slots__ = ("columns", "partition", "topic")

    def __init__(self, topic: str, partition: int, columns: RecordColumns) -> None:
        self.topic = topic
        self.partition = partition
        self.columns = columns

    @property
    def offsets(self) -> Sequence[int]:
        """The offset of each record, in ascending order; compaction, for example, leaves gaps."""
        return self.columns.offsets

    @property
    def timestamps(self) -> Sequence[int]:
        """The timestamp of each record, in milliseconds since the epoch."""
        return self.columns.timestamps

    @property
    def keys(self) -> Sequence[K | None]:
        """The key of each record; ``None`` for a record without a key."""
        return cast("Sequence[K | None]", self.columns.keys)

    @property
    def values(self) -> Sequence[V | None]:
        """The value of each record; ``None`` for a tombstone."""
        return cast("Sequence[V | None]", self.columns.values)

    @property
    def headers(self) -> Sequence[tuple[tuple[str, bytes | None], ...]]:
        """The (name, value) pairs of each record, in order; an empty tuple if it has none."""
        return self.columns.headers

    def part(self, start: int, stop: int | None = None) -> ConsumerBatch[K, V]:
        """Return a batch of the records from index ``start`` up to, but not including, ``stop``."""
        return ConsumerBatch(self.topic, self.partition, self.columns.part(start, stop))

    def _one(self, at: int) -> ConsumerBatch[K, V]:
        """As ``part``, for the record at this index."""
        columns, one = self.columns, _new(_OneRecord)
        one.topic, one.partition, one._header = self.topic, self.partition, columns.header
        one._record = record_factory(self.topic, self.partition).make(
            columns.offsets[at],
            columns.timestamps[at],
            columns.keys[at],
            columns.values[at],
            columns.headers[at],
        )
        return one

    def __len__(self) -> int:
        return len(self.columns.offsets)

    @overload
    def __getitem__(self, index: SupportsIndex) -> ConsumerRecord[K, V]: ...

    @overload
    def __getitem__(self, index: slice) -> list[ConsumerRecord[K, V]]: ...

    def __getitem__(
        self, index: SupportsIndex | slice
    ) -> ConsumerRecord[K, V] | list[ConsumerRecord[K, V]]:
        """Return the record at an index, or a list of the records in a slice."""
        if isinstance(index, slice):
            return [self[one] for one in range(len(self))[index]]
        try:
            at = range(len(self))[index]
        except IndexError:
            raise IndexError(f"{self!r} has no record at index {index}") from None
        return next(iter(self.part(at, at + 1)))

    def __iter__(self) -> Iterator[ConsumerRecord[K, V]]:
        return self._records(self.columns.keys, self.columns.values)

    def _records(self, keys: Iterable[Any], values: Iterable[Any]) -> Iterator[Any]:
        make, columns = record_factory(self.topic, self.partition).make, self.columns
        return map(make, columns.offsets, columns.timestamps, keys, values, columns.headers)

    def __repr__(self) -> str:
        return f"ConsumerBatch({self.topic}-{self.partition}, {len(self)} records)"


class _OneRecord(ConsumerBatch[Any, Any]):
    """A batch that stores its only record, because columns would take three times as long."""

    __slots__ = ("_header", "_record")

    _header: BatchHeader
    _record: ConsumerRecord[Any, Any]

    @property
    def columns(self) -> RecordColumns:  # type: ignore[override]  # nobody assigns to it
        one = self._record
        return RecordColumns(
            self._header, [one.offset], [one.timestamp], [one.key], [one.value], [one.headers]
        )

    @property
    def values(self) -> Sequence[Any]:
        return [self._record.value]

    def __len__(self) -> int:
        return 1

    def __iter__(self) -> Iterator[ConsumerRecord[Any, Any]]:
        return iter((self._record,))

    def __reduce__(self) -> tuple[Any, ...]:
        return ConsumerBatch, (self.topic, self.partition, self.columns)


_new = object.__new__
