"""When a group without members was last used, and how many such groups a cluster keeps. Pure."""

from __future__ import annotations

from pegel_broker.coordinator.group.modern.group import ModernGroup
from pegel_broker.coordinator.group.registry import Group, exists, is_empty
from pegel_broker.coordinator.runtime.effects import Moment

# The memory of a group with a few offsets, as measured. A larger group counts as several.
GROUP_BYTES = 2_500
_SHARE_OF_MEMORY = 10
_KEPT_MIN, _KEPT_MAX = 1_000, 100_000


def unused_groups_max(memory_bytes: int | None) -> int:
    """Return the cluster's bound if its smallest broker has this much memory.

    The bound is for the whole cluster, because a broker may have a replica of every group.
    """
    if memory_bytes is None:
        return _KEPT_MAX
    return min(max(memory_bytes // (_SHARE_OF_MEMORY * GROUP_BYTES), _KEPT_MIN), _KEPT_MAX)


def weight_of(group: Group) -> int:
    """Return as how many groups this one counts."""
    further = group.further_bytes if isinstance(group, ModernGroup) else 0
    return 1 + (len(group.group_id) + group.offsets.memory_bytes() + further) // GROUP_BYTES


def unused_since_ms(group: Group, now_ms: int) -> int | None:
    """Return the time of the group's last commit or member; None if it is in use or deleted."""
    if not is_empty(group) or not exists(group) or group.offsets.has_open:
        return None
    if not isinstance(group, ModernGroup):
        return None if group.pending else max(group.offsets.last_commit_ms(), group.state_since_ms)
    # The last member's departure is the last assignment, but earlier releases stored no time.
    if known := max(group.offsets.last_commit_ms(), group.assignment_time_ms):
        return known
    if group.empty_since_ms < 0:
        group.empty_since_ms = now_ms
    return group.empty_since_ms


def is_dormant(group: Group, now: Moment, retention_ms: int) -> bool:
    """Whether the group has been unused for so long that its lag should raise no alert."""
    since = unused_since_ms(group, now.wall_ms)
    return since is not None and now.expiry_ms - now.jumps.undo(since) >= retention_ms
