"""The interface between a group session and its member, for both group protocols."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Protocol

from pegel.cluster.cluster import Cluster
from pegel.cluster.coordinator import Coordinator
from pegel.cluster.keep_alive import HeartbeatRunner
from pegel.config import ConsumerOptions
from pegel.consumer.members.classic_heartbeats import Identity, PollTimer
from pegel.consumer.members.member_steps import CommonStep, MemberState, UseClassic
from pegel.consumer.topics import Topics
from pegel.errors import CommitFailedError


@dataclass(frozen=True, slots=True)
class MemberContext:
    """The collaborators of a group member.

    Attributes:
        reader: whether the consumer's reader makes progress.
        woken: call it after a change of the member's state from outside its steps.
        fail: call it with an error for the reader.
    """

    cluster: Cluster
    options: ConsumerOptions
    topics: Topics
    heartbeat_runner: HeartbeatRunner
    coordinator: Coordinator
    reader: PollTimer
    woken: Callable[[], None]
    fail: Callable[[Exception], None]

    @property
    def group(self) -> str:
        """The group's name."""
        assert self.options.group is not None
        return self.options.group


class Member(Protocol):
    """One member: its pure state machine, and its dealings with the coordinator."""

    @property
    def core(self) -> MemberState: ...

    @property
    def identity(self) -> Identity:
        """The identity with which offsets are committed."""

    def begin(self) -> None:
        """Start heartbeats."""

    def next_step(self) -> CommonStep | UseClassic | None:
        """What the session must do; ``None``: the member itself, with ``work``."""

    async def work(self) -> None:
        """Carry out the next step; raises PegelError if it has to be repeated."""

    def publish(self) -> None:
        """The state has changed: adapt the heartbeats."""

    def came_back(self) -> None:
        """The reader is back; if it was away for too long, that is known from now on."""

    async def on_commit_refused(
        self, who: Identity, error: CommitFailedError, timeout: float
    ) -> bool:
        """A commit of ``who`` was refused.

        Returns whether to repeat it now, as the same member in its next epoch, which may take up to
        ``timeout`` seconds to find out. Otherwise, ``error.retriable`` says whether the member will
        be able to commit these offsets later.
        """

    def fall_silent(self) -> None:
        """The consumer is closing: let nothing interrupt it any more."""

    async def leave(self, timeout: float) -> None:
        """Leave the group. Raises PegelError, TimeoutError: the coordinator may not know it."""

    def end(self) -> None:
        """Release everything; safe to call twice."""
