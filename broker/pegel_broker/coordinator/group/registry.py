"""The groups of one partition of ``__consumer_offsets``, of all kinds."""

from __future__ import annotations

from typing import Any

from pegel_broker.coordinator.group.classic.group import ClassicGroup
from pegel_broker.coordinator.group.classic.states import State
from pegel_broker.coordinator.group.counters import GroupCounters
from pegel_broker.coordinator.group.modern.changes import CommitOrder
from pegel_broker.coordinator.group.modern.group import ModernGroup
from pegel_broker.coordinator.group.modern.records import decode_record
from pegel_broker.coordinator.group.offsets import OffsetTable
from pegel_broker.coordinator.runtime.effects import Record

Group = ClassicGroup | ModernGroup[Any]


# The group types, as ListGroups reports them.
CLASSIC, CONSUMER = "classic", "consumer"


def type_of(group: Group) -> str:
    return CLASSIC if isinstance(group, ClassicGroup) else group.group_type


def state_of(group: Group) -> str:
    """Return the group's state, named as in Kafka's tools."""
    return group.state.value if isinstance(group, ClassicGroup) else group.state


def generation_of(group: Group) -> int:
    """Return the number that each rebalance increases: the generation, or the group epoch."""
    return group.generation if isinstance(group, ClassicGroup) else group.epoch


def exists(group: Group | None) -> bool:
    if isinstance(group, ModernGroup):
        return not group.is_deleted
    return group is not None and group.state is not State.DEAD


def is_of_addon(group: Group | None) -> bool:
    """Whether the group exists and is of a kind that an add-on defines (``addon_groups.py``)."""
    return isinstance(group, ModernGroup) and not group.is_deleted and group.group_type != CONSUMER


def is_empty(group: Group) -> bool:
    """Whether the group has no members."""
    return not group.members if isinstance(group, ModernGroup) else group.state is State.EMPTY


class Groups(dict[str, Group]):
    """The groups, keyed by id.

    This class also maintains the counters that show how many classic groups are in each state.
    Other kinds of groups are counted on demand.
    """

    def __init__(self, counters: GroupCounters, max_groups: int) -> None:
        super().__init__()
        self._counters = counters
        self._max_groups = max_groups

    def count_in(self, counters: GroupCounters) -> None:
        """Add the current groups to ``counters``, and count all later changes there too."""
        for state, count in self._counters.groups_by_state.items():
            counters.groups_by_state[state] += count
        self._counters = counters

    @property
    def is_full(self) -> bool:
        return len(self) >= self._max_groups

    def replace(self, group_id: str, group: Group | None) -> Group | None:
        """Store ``group`` under this id. If ``group`` is None, only remove the current group.

        Returns the previous group, if any.
        """
        old = self.pop(group_id, None)
        if isinstance(old, ClassicGroup):
            self._counters.forgotten(old.state.value)
        if group is not None:
            self[group_id] = group
            if isinstance(group, ClassicGroup):
                self._counters.created(group.state.value)
        return old

    def replay(self, record: Record, kind: type[ModernGroup[Any]], order: CommitOrder) -> bool:
        """Apply the record, or return False if it belongs to another kind of group.

        Raises RecordError.
        """
        found = decode_record(record, kind.formats)
        if found is None:
            return False
        if order.replayed(found.group_id):
            return True  # This coordinator wrote the record, and applied it at that time.
        group = self.get(found.group_id)
        # If the group was deleted, create a new object instead of reusing the old one. The old
        # object would count as deleted until the record with the new group epoch is replayed, and
        # in a compacted log that record may come after the new members' records. A standby (a
        # broker that replays the log without being the coordinator) drops deleted groups, so it
        # would lose those members.
        if not isinstance(group, kind) or group.is_deleted:
            if found.value is None:
                return True
            offsets = OffsetTable() if group is None else group.offsets
            group = kind(found.group_id, offsets)
            self.replace(found.group_id, group)
        group.apply(found)
        return True
