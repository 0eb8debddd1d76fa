"""The deadlines of groups of all kinds."""

from __future__ import annotations

from enum import StrEnum
from typing import NamedTuple


class TimerKind(StrEnum):
    """What a deadline is for.

    This is a ``StrEnum`` because every heartbeat hashes a kind, and a plain ``Enum`` hashes slowly.
    """

    MEMBER = "member"
    JOIN = "join"
    SYNC = "sync"
    # A RETENTION timer starts a check for expired offsets. A CLEANUP timer runs the next step of
    # removing offsets.
    RETENTION = "retention"
    CLEANUP = "cleanup"
    # The remaining kinds of timers are for groups with the protocol of KIP-848. At the ASSIGNMENT
    # deadline, the next target assignment may be computed.
    ASSIGNMENT = "assignment"
    # By this deadline, a member must have given up its revoked partitions.
    REVOCATION = "revocation"
    # By these deadlines, a member with the classic protocol must have sent JoinGroup or SyncGroup.
    CLASSIC_JOIN = "classic join"
    CLASSIC_SYNC = "classic sync"


class TimerKey(NamedTuple):
    """Identifies a deadline of a group, or of one of its members."""

    kind: TimerKind
    group_id: str = ""
    member_id: str = ""
