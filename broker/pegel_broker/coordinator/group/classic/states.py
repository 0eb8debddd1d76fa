"""The states of a classic group, and the context objects attached to its log writes."""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.join_group import JoinGroupResponse


class State(Enum):
    """The state of a classic group, named as in Kafka's tools."""

    EMPTY = "Empty"
    PREPARING_REBALANCE = "PreparingRebalance"
    COMPLETING_REBALANCE = "CompletingRebalance"
    STABLE = "Stable"
    DEAD = "Dead"


LEGAL_TRANSITIONS = {
    State.EMPTY: {State.PREPARING_REBALANCE, State.DEAD},
    State.PREPARING_REBALANCE: {State.COMPLETING_REBALANCE, State.EMPTY, State.DEAD},
    State.COMPLETING_REBALANCE: {State.STABLE, State.PREPARING_REBALANCE, State.DEAD},
    State.STABLE: {State.PREPARING_REBALANCE, State.DEAD},
    State.DEAD: set(),
}


@dataclass(frozen=True, slots=True)
class GroupAssignment:
    """The context of a write that stores a generation's assignment or marks the group as empty."""

    group_id: str
    generation: int


@dataclass(frozen=True, slots=True)
class StaticRejoin:
    """The context of the write that stores the new id of a static member that has rejoined."""

    group_id: str
    generation: int
    member_id: str
    reported_leader: str | None


def join_refused(error: ErrorCode, member_id: str, version: int) -> JoinGroupResponse:
    """Return a JoinGroup error response. In versions below 7, the protocol name cannot be null."""
    return JoinGroupResponse(
        error_code=error, member_id=member_id, protocol_name=None if version >= 7 else ""
    )
