"""What can happen in a test, as its clients and the fixture see it. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Protocol

from pegel.addons.queues.job import Outcome
from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch import (
    BatchHeader,
    CorruptBatchError,
    Record,
    decode_batch,
    iter_batches,
)
from pegel.protocol.schema import Buffer, Message
from pegel.types import ConsumerRecord

Place = tuple[str, int]  # topic and partition
AnyRecord = Record | ConsumerRecord


@dataclass(frozen=True, slots=True)
class Log:
    """The current state of a partition; ``start`` is its log start offset.

    ``aborted`` contains the offsets of records that read_committed consumers do not see.
    """

    start: int
    records: Sequence[AnyRecord]
    is_compacted: bool = False
    aborted: frozenset[int] = frozenset()


@dataclass(frozen=True, slots=True)
class Exchange:
    """A request of the tested code and what became of it.

    Attributes:
        at: monotonic time (seconds) of the response.
        client: the client's own name for itself; ``connection`` is numbered within the test.
        request, answer: with the names of the test, except that the request may have those of the
            cluster. The answer is None if there was none.
        heard: whether the client received the response.
    """

    at: float
    client: str
    connection: int
    request: Message
    answer: Message | None
    heard: bool = True


@dataclass(frozen=True, slots=True)
class Event:
    """Something that happened; ``at`` is in seconds of a monotonic clock."""

    at: float


@dataclass(frozen=True, slots=True)
class Write(Event):
    """One batch sent to a partition.

    Attributes:
        offset: of the first record, None if no broker confirmed that it was appended.
        error: why it was not appended.
        heard: whether the producer received the response.
    """

    client: str
    place: Place
    batch: Buffer
    acks: int
    offset: int | None
    error: ErrorCode | None
    heard: bool
    connection: int = 0

    def records(self) -> Iterator[Record]:
        return records_in(self.batch)

    @property
    def header(self) -> BatchHeader | None:
        return next(headers_in(self.batch), None)


@dataclass(frozen=True, slots=True)
class Read(Event):
    """Records that a client was sent; ``offset`` is the one that it had requested.

    If ``batches`` is empty, there were too many to record, and ``end`` is the offset after them.
    """

    client: str
    place: Place
    batches: Buffer
    offset: int
    end: int = 0
    committed_only: bool = False

    def offsets(self) -> Iterable[int]:
        if not self.batches:
            return range(self.offset, self.end)
        return [
            record.offset for record in records_in(self.batches) if record.offset >= self.offset
        ]


@dataclass(frozen=True, slots=True)
class Acquire(Event):
    """Jobs for a worker of a share group, from ``first`` to ``last`` (inclusive).

    Attributes:
        deliveries: of each, including this one.
        lock_seconds: how long it may work on them without renewing their lock.
        is_waiting: this delivery counts only once the worker says that it begins them.
    """

    client: str
    group: str
    place: Place
    first: int
    last: int
    deliveries: int
    lock_seconds: float
    is_waiting: bool = False

    def offsets(self) -> range:
        return range(self.first, self.last + 1)


@dataclass(frozen=True, slots=True)
class Settle(Event):
    """What a worker says of jobs, from ``first`` to ``last`` (inclusive).

    ``error``: why the broker refused that; NETWORK_EXCEPTION if nobody knows whether it has.
    ``is_waiting``: it does not work on them, so their delivery does not count.
    """

    client: str
    group: str
    place: Place
    first: int
    last: int
    outcome: Outcome
    error: ErrorCode | None
    is_waiting: bool = False

    def offsets(self) -> range:
        return range(self.first, self.last + 1)


@dataclass(frozen=True, slots=True)
class Begin(Event):
    """A client starts at an offset other than where it stopped: looked up, or by a seek."""

    client: str
    place: Place
    offset: int


@dataclass(frozen=True, slots=True)
class Commit(Event):
    """A group's committed offset in a partition: that of the next record to read.

    ``generation`` is -1 if the commit does not come from a group member, as with tools that set
    offsets. A commit in a ``transaction`` takes effect when that ends.
    """

    group: str
    place: Place
    offset: int
    error: ErrorCode | None
    client: str = ""
    member: str = ""
    generation: int = -1
    transaction: str = ""


@dataclass(frozen=True, slots=True)
class Join(Event):
    """A client has joined a group, or stayed in it after a rebalance.

    ``poll_interval`` (seconds) is max.poll.interval.ms, as sent to the group.
    """

    group: str
    client: str
    connection: int
    member: str
    generation: int
    poll_interval: float


@dataclass(frozen=True, slots=True)
class Assign(Event):
    """The partitions assigned to a member from now on."""

    group: str
    member: str
    places: frozenset[Place]


@dataclass(frozen=True, slots=True)
class Leave(Event):
    """A client has left the group by itself."""

    group: str
    client: str
    connection: int
    members: frozenset[str]


@dataclass(frozen=True, slots=True)
class End(Event):
    """The end of a transaction. ``error`` is set if the coordinator rejected it."""

    client: str
    transaction: str
    committed: bool
    error: ErrorCode | None


@dataclass(frozen=True, slots=True)
class Silence(Event):
    """A group member's client sent nothing at all for ``seconds``, longer than its session timeout.

    ``limit`` is session.timeout.ms, in seconds.
    """

    group: str
    client: str
    seconds: float
    limit: float


@dataclass(frozen=True, slots=True)
class Fenced(Event):
    """A broker rejected a request in a transaction, because another producer has taken the id."""

    client: str
    transaction: str
    error: ErrorCode


@dataclass(frozen=True, slots=True)
class Take(Event):
    """A producer begins to use a transactional id, which fences the previous one.

    ``is_new``: it did not have the id before, as after an error from which it recovers.
    """

    client: str
    transaction: str
    is_new: bool


@dataclass(frozen=True, slots=True)
class Delete(Event):
    """The tested code has deleted a topic, or its records up to an offset."""

    topic: str
    partition: int | None = None
    offset: int = 0


class Occasion(Enum):
    """The kinds of notes from which conclusions are drawn."""

    BROKER_FAULT = auto()
    IRREPLACEABLE_BROKER_FAULT = auto()  # The cluster is too small for another to take over.
    FAULT_OVER = auto()  # The note has the same text as the fault.
    REBALANCE_ASKED = auto()
    GROUP_NOT_DONE = auto()  # The test has waited for a group in vain.


# What a note is about: an occasion, the error that a client got, or nothing in particular.
Subject = Occasion | ErrorCode | None


@dataclass(frozen=True, slots=True)
class Note(Event):
    """Anything else, as text; ``is_fault`` if the test caused it deliberately."""

    text: str
    is_fault: bool = False
    about: Subject = field(default=None, kw_only=True)


class OnNote(Protocol):
    """Adds a ``Note`` to the history."""

    def __call__(self, text: str, is_fault: bool, about: Subject = None) -> None: ...


def notes_about(events: Iterable[Event], *subjects: Subject) -> list[Note]:
    return [event for event in events if isinstance(event, Note) and event.about in subjects]


@dataclass(frozen=True, slots=True)
class Restart(Note):
    """The program under test ended with an error, and is being restarted.

    ``killed``: the fixture ended it, between two of its own steps.
    """

    killed: bool = False


def headers_in(batches: Buffer) -> Iterator[BatchHeader]:
    try:
        for _, header in iter_batches(batches):
            yield header
    except CorruptBatchError:
        return


def records_in(batches: Buffer) -> Iterator[Record]:
    try:
        for position, header in iter_batches(batches):
            if not header.is_control:
                yield from decode_batch(batches, position, check=False).records()
    except CorruptBatchError:
        return  # the broker or the client will report it
