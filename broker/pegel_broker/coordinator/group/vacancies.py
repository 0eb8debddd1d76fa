"""Creates empty groups, and forgets groups that hold nothing.

This is not part of ``GroupShard``, because the shard's other parts need it too. If they referred to
the shard, only a full garbage collection would free a shard that has moved to another broker.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from pegel_broker.coordinator.group.classic.group import ClassicGroup
from pegel_broker.coordinator.group.classic.states import State
from pegel_broker.coordinator.group.modern.changes import CommitOrder
from pegel_broker.coordinator.group.modern.group import ModernGroup
from pegel_broker.coordinator.group.registry import Group, Groups
from pegel_broker.coordinator.runtime.effects import Moment


class Vacancies(NamedTuple):
    """Adds and removes the empty groups of one shard."""

    groups: Groups
    order: CommitOrder
    new_classic: Callable[[str], ClassicGroup]

    def make_classic(self, group_id: str) -> ClassicGroup:
        """Create an empty classic group, which inherits the offsets of any group with that id."""
        group = self.new_classic(group_id)
        old = self.groups.replace(group_id, group)
        if old is not None:
            group.offsets = old.offsets
        return group

    def forget_if_vacant(self, now: Moment, group: Group) -> None:
        if self.groups.get(group.group_id) is not group:
            return
        if isinstance(group, ModernGroup):
            if not group.is_deleted or group.group_id in self.order:
                return
            group = self.make_classic(group.group_id)
        if group.is_vacant:
            if group.state is not State.DEAD:
                group.die(now)
            self.groups.replace(group.group_id, None)
