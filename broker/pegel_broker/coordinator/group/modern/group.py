"""The state of a group whose coordinator assigns the partitions: members, epochs and the target.

Each change of subscriptions or topics starts a new *group epoch*. For each epoch, the coordinator
computes a *target assignment*, and then each member moves towards its part at its own pace.

Records take effect when the coordinator writes them, before they are committed, so that it can
decide the next request at once (``changes.py``). Responses wait until the records are committed.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass
from enum import IntEnum
from functools import partial
from typing import Any, ClassVar, Generic, Self, TypeVar

from pegel_broker.coordinator.group.assignors.spec import NO_PARTITIONS, Partitions
from pegel_broker.coordinator.group.modern.records import (
    ModernRecord,
    RecordFormat,
    RecordTypes,
    target_of,
)
from pegel_broker.coordinator.group.offsets import OffsetTable

Undo = Callable[[], object]
# The epoch of a new group, as in Kafka. The first member gets the next epoch.
FIRST_EPOCH = 1
NO_EPOCH = -1


class MemberState(IntEnum):
    """A member's progress towards its target assignment. The values are stored in the log.

    A member in ``UNREVOKED_PARTITIONS`` has to give up partitions first. A member in
    ``UNRELEASED_PARTITIONS`` is waiting for partitions that other members still own.
    """

    STABLE = 0
    UNREVOKED_PARTITIONS = 1
    UNRELEASED_PARTITIONS = 2
    # This value stands for any state that a newer release has written and this release does not
    # know.
    UNKNOWN = 127

    @classmethod
    def _missing_(cls, value: object) -> MemberState:
        return cls.UNKNOWN


@dataclass(frozen=True, slots=True)
class ModernMember(ABC):
    """A member of a consumer or share group.

    ``epoch`` is the epoch of the target assignment that the member follows, or 0 while the member
    is joining. ``topics`` holds the names of the topics that the member subscribes to.
    """

    member_id: str
    epoch: int = 0
    previous_epoch: int = NO_EPOCH
    state: MemberState = MemberState.STABLE
    rack_id: str | None = None
    client_id: str = ""
    client_host: str = ""
    topics: frozenset[str] = frozenset()

    @abstractmethod
    def with_metadata(self, value: Any) -> Self:
        """Return a copy of the member with the metadata from the record value ``value``."""

    @abstractmethod
    def with_assignment(self, value: Any) -> Self:
        """Return a copy of the member with this assignment. None means no partitions."""


M = TypeVar("M", bound=ModernMember)


class ModernGroup(ABC, Generic[M]):
    """Base class of consumer and share groups.

    The state changes only through the method ``apply``, and through the functions that the method
    ``undo`` returns.

    Attributes:
        epoch, metadata_hash: the group epoch, and a hash of the subscribed topics at the start of
            that epoch.
        assignment_epoch, assignment_time_ms: the group epoch for which the target assignment was
            computed, and the time of that computation, or at which the last member left.
        target: the target assignment, which maps each member id to the member's partitions. In a
            consumer group, no two members share a partition.
        subscribed: for each topic, the number of members that subscribe to it by name.
        empty_since_ms: when this coordinator first found the group empty; -1 if it has members. The
            time is not stored in the log, so a new coordinator measures it anew.
        checked_at: the position in the metadata log (``TopicIndex.index``) at which
            ``metadata_hash`` was last checked, or -1.
    """

    # The group type, as ListGroups reports it.
    group_type: ClassVar[str]
    protocol_type: ClassVar[str]
    formats: ClassVar[Mapping[int, RecordFormat]]
    kinds: ClassVar[RecordTypes]
    # The names of the attributes whose whole value is replaced when a record is applied. For these
    # attributes, ``undo`` only has to restore the previous value.
    plain: ClassVar[tuple[str, ...]] = (
        "epoch",
        "metadata_hash",
        "checked_at",
        "assignment_epoch",
        "assignment_time_ms",
    )

    def __init__(self, group_id: str, offsets: OffsetTable) -> None:
        self.group_id = group_id
        self.offsets = offsets
        self.epoch = FIRST_EPOCH
        self.metadata_hash = 0
        self.assignment_epoch = FIRST_EPOCH
        self.assignment_time_ms = 0
        self.members: dict[str, M] = {}
        self.target: dict[str, Partitions] = {}
        self.subscribed: Counter[str] = Counter()
        self.empty_since_ms = -1
        self.checked_at = -1

    # -- records

    def apply(self, record: ModernRecord) -> None:
        """Apply a record to the group's state."""
        kind, _, part, value = record
        kinds = self.kinds
        if kind == kinds.group:
            self.epoch = NO_EPOCH if value is None else value.epoch
            self.metadata_hash = 0 if value is None else value.metadata_hash
        elif kind == kinds.member:
            self._put_member(
                part, None if value is None else self._known(part).with_metadata(value)
            )
        elif kind == kinds.current_assignment:
            if value is not None or part in self.members:
                self._put_member(part, self._known(part).with_assignment(value))
        elif kind == kinds.target_metadata:
            self.assignment_epoch = NO_EPOCH if value is None else value.assignment_epoch
            self.assignment_time_ms = 0 if value is None else value.assignment_timestamp
        elif kind == kinds.target:
            self._put_target(part, None if value is None else target_of(value))
        else:
            self._apply_own(record)

    def undo(self, record: ModernRecord) -> Undo:
        """Return a function that will undo this record. Call this before applying the record."""
        kind, part = record.kind, record.part
        if kind in (self.kinds.member, self.kinds.current_assignment):
            return partial(self._put_member, part, self.members.get(part))
        if kind == self.kinds.target:
            return partial(self._put_target, part, self.target.get(part))
        return partial(self.__dict__.update, {name: getattr(self, name) for name in self.plain})

    @abstractmethod
    def _apply_own(self, record: ModernRecord) -> None:
        """Apply a record of a type that only this kind of group has."""

    @abstractmethod
    def _new_member(self, member_id: str) -> M: ...

    def _known(self, member_id: str) -> M:
        return self.members.get(member_id) or self._new_member(member_id)

    @abstractmethod
    def stored(self) -> list[tuple[int, str]]:
        """List the group's records in the order in which to delete them.

        Each entry has the record's type, and the member id or regular expression that the record is
        about (``ModernRecord.part``).
        """

    @property
    def is_deleted(self) -> bool:
        """Whether a tombstone has deleted the group."""
        return self.epoch == NO_EPOCH

    def _put_target(self, member_id: str, partitions: Partitions | None) -> None:
        if partitions is None:
            self.target.pop(member_id, None)
        else:
            self.target[member_id] = partitions

    def _put_member(self, member_id: str, member: M | None) -> None:
        """Add or replace a member, or remove it if ``member`` is None."""
        old = self.members.get(member_id)
        if old is not None:
            self._count(old, -1)
        if member is None:
            self.members.pop(member_id, None)
        else:
            self.members[member_id] = member
            self.empty_since_ms = -1
            self._count(member, 1)

    def _count(self, member: M, sign: int) -> None:
        add_up(self.subscribed, member.topics, sign)

    # -- queries

    @property
    @abstractmethod
    def state(self) -> str:
        """The group's state, named as in Kafka's tools."""

    @property
    @abstractmethod
    def topic_names(self) -> Collection[str]:
        """All topics that at least one member subscribes to, including any that do not exist."""

    @property
    def generation(self) -> int:
        """The group epoch, under the name that classic groups use."""
        return self.epoch

    @property
    def protocol_name(self) -> str | None:
        """Return None, because partitions are assigned by the coordinator and not by a client."""
        return None

    @property
    def further_bytes(self) -> int:
        """The memory that the group's progress takes outside of ``offsets``."""
        return 0

    def target_of(self, member_id: str) -> Partitions:
        return self.target.get(member_id, NO_PARTITIONS)


def add_up(counts: Counter[str], names: Iterable[str], sign: int) -> None:
    """Add ``sign`` to the count of each name, and drop counts that reach 0."""
    for name in names:
        counts[name] += sign
        if not counts[name]:
            del counts[name]
