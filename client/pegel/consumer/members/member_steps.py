"""The steps that a member's state machine asks for, in both group protocols. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import Protocol, TypeAlias

from pegel.errors import GroupError, PegelError
from pegel.protocol.errors import ErrorCode
from pegel.types import TopicPartition


@dataclass(frozen=True, slots=True)
class Revoke:
    """Stop reading these partitions and commit; if ``lost``, others may own them: no commit."""

    partitions: tuple[TopicPartition, ...]
    lost: bool


@dataclass(frozen=True, slots=True)
class Take:
    """Start reading ``added``; ``everything`` is all that the member owns now."""

    added: tuple[TopicPartition, ...]
    everything: tuple[TopicPartition, ...]


@dataclass(frozen=True, slots=True)
class Wait:
    """Nothing to do until something is reported; ``settled``: the member has its partitions."""

    settled: bool = True


@dataclass(frozen=True, slots=True)
class Fail:
    """The group has rejected the member for good; the reader gets ``error``."""

    error: PegelError


@dataclass(frozen=True, slots=True)
class UseClassic:
    """The group, or its brokers, accept this member with the classic protocol only."""

    reason: str


CommonStep: TypeAlias = Revoke | Take | Wait | Fail


@dataclass(slots=True)
class MemberStats:
    """Statistics of a member's life, for people."""

    joins: int = 0
    generations: int = 0
    lost: int = 0
    reasons: list[str] = field(default_factory=list)


class MemberState(Protocol):
    """One member's state, of either protocol.

    Attributes:
        generation: that it belongs to, or its member epoch; ``NO_GENERATION`` if none.
        owned: the partitions that this member may read.
    """

    generation: int
    owned: tuple[TopicPartition, ...]
    counts: MemberStats

    @property
    def failure(self) -> PegelError | None:
        """Why the group permanently rejects this member."""

    @property
    def gives_back(self) -> bool:
        """Whether the next step revokes partitions that are being read."""

    def on_revoked(self, step: Revoke) -> None:
        """The step's partitions are no longer being read."""

    def on_taken(self, step: Take) -> None:
        """The step's partitions are being read from now on."""

    def on_left(self, reason: str) -> None:
        """This member left the group because its reader did not return in time."""


def not_for_consumers(group: str, code: ErrorCode) -> GroupError:
    """The error if a group is of another kind."""
    return GroupError(
        f"group {group!r} does not belong to consumers, but to the workers of a queue: choose "
        "another group",
        code,
    )


def without(
    partitions: Sequence[TopicPartition], others: Iterable[TopicPartition]
) -> tuple[TopicPartition, ...]:
    left_out = set(others)
    return tuple(tp for tp in partitions if tp not in left_out)
