"""The interface through which an add-on adds another kind of group to the group coordinator.

Such groups share names, timers and the log with classic and consumer groups. An add-on's groups
have requests of their own, commit no offsets, and go only with the bound in ``unused.py``. If the
add-on is not installed, their records are skipped but stay in the log.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Protocol

from pegel_broker.coordinator.group.counters import GroupCounters
from pegel_broker.coordinator.group.modern.changes import CommitOrder
from pegel_broker.coordinator.group.modern.group import ModernGroup
from pegel_broker.coordinator.group.modern.topics import TopicIndex
from pegel_broker.coordinator.group.registry import Groups
from pegel_broker.coordinator.group.timer_keys import TimerKey
from pegel_broker.coordinator.runtime.effects import Effects, Moment, Record
from pegel_broker.coordinator.runtime.timers import Timers


@dataclass(frozen=True, slots=True)
class ShardState:
    """The state that all kinds of groups in one partition of ``__consumer_offsets`` share."""

    groups: Groups
    order: CommitOrder
    topics: TopicIndex
    timers: Timers[TimerKey]
    counters: GroupCounters


class AddOnGroups(Protocol):
    """Manages an add-on's groups in one partition.

    Each group is an instance of ``group_class``.
    """

    @property
    def group_class(self) -> type[ModernGroup[Any]]: ...

    def replay(self, record: Record) -> bool:
        """Apply the record, or return False if it belongs to another kind of group.

        Raises RecordError.
        """
        ...

    def on_loaded(self, now: Moment, group: Any) -> None:
        """Resume coordinating ``group``, now that this broker has become its coordinator."""
        ...

    def on_due(self, now: Moment, group_id: str, members: Sequence[str], effects: Effects) -> None:
        """Handle the expired timers of these members, unless the group is of another kind."""
        ...

    def timing(self, group: Any) -> Mapping[str, tuple[int, int]]:
        """Return each member's session timeout and heartbeat interval in ms, keyed by member id."""
        ...
