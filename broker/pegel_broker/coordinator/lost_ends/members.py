"""Makes the running members of a group give up positions that may be beyond a lost end."""

from __future__ import annotations

from pegel.protocol.messages.leave_group import MemberIdentity
from pegel_broker.coordinator.group.classic.group import ClassicGroup
from pegel_broker.coordinator.group.shard import GroupShard
from pegel_broker.coordinator.lost_ends.leaders import Question
from pegel_broker.coordinator.runtime.runtime import CoordinatorRuntime


class RunningMembers:
    """Members fetch their group's offsets when they join, so this class makes them join again.

    Each method takes the ``number`` of the group's partition, whose shard must be ready.
    """

    def __init__(self, groups: CoordinatorRuntime[GroupShard]) -> None:
        self._groups = groups
        # The generation that each group had when a loss was first suspected.
        self._suspected: dict[tuple[str, Question], int] = {}

    def remove(self, number: int, group_id: str) -> None:
        """Remove the members at once, so that their commits are refused."""
        members = self._groups.machine(number).groups[group_id].members
        if leaving := [MemberIdentity(member_id=member_id) for member_id in members]:
            ignored = self._groups.loop.create_future()
            self._groups.call(number, lambda s, now: s.leave(now, group_id, leaving, ignored))

    def rebalance(self, number: int, group_id: str, loss: Question) -> bool:
        """Begin one ordinary rebalance for this possible loss; return whether it still goes on.

        Each member finishes its work before another gets its partitions. Clients of the consumer
        protocol need no rebalance, because all of them check leader epochs.
        """
        group = self._groups.machine(number).groups.get(group_id)
        if not isinstance(group, ClassicGroup) or not group.members:
            return False
        if self._suspected.setdefault((group_id, loss), group.generation) != group.generation:
            return False
        if "cooperative" in (group.protocol_name or ""):
            # Such members would keep their positions. Their transactions name their generation
            # (KIP-447), so a removed member cannot commit results that another writes again.
            self.remove(number, group_id)
        else:
            self._groups.call(number, lambda shard, now: shard.rebalance(now, group_id))
        return True

    def forget(self) -> None:
        """Forget the rebalances, because all offsets are checked."""
        self._suspected.clear()
