"""Heartbeats in the classic group protocol, and the poll timer of both protocols.

A member can be alive without making progress. As in Kafka's client (KIP-62), a member whose reader
does not return within ``max_poll_interval`` leaves the group, so that others get its partitions.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from contextlib import suppress
from typing import NamedTuple

from pegel.cluster.coordinator import Coordinator
from pegel.consumer.reading.progress import Progress
from pegel.errors import PegelError, to_error_code
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.heartbeat import HeartbeatRequest, HeartbeatResponse
from pegel.protocol.messages.leave_group import (
    LeaveGroupRequest,
    LeaveGroupResponse,
    MemberIdentity,
)
from pegel.runtime import Clock
from pegel.text.plurals import span

_log = logging.getLogger("pegel.consumer")


class Identity(NamedTuple):
    """The group, generation and member id that heartbeats and commits are sent with."""

    group: str
    generation: int
    member_id: str
    instance_id: str | None


class PollTimer:
    """Tracks whether the reader asks for records within ``max_poll_interval``.

    The member resets it; the heartbeat thread checks it.
    """

    def __init__(self, max_poll_interval: float, clock: Clock, progress: Progress) -> None:
        self.max_poll_interval = max_poll_interval
        self._clock, self._progress = clock, progress
        self._polls = 0  # calls that are waiting for records
        self._last_poll = clock.monotonic()
        self._taken = 0

    def on_came_back(self) -> None:
        self._polls += 1

    def on_went_away(self) -> None:
        self._last_poll = self._clock.monotonic()  # first, because another thread reads both
        self._polls -= 1

    def away_for(self) -> float:
        """Seconds since the reader was last seen to ask for records."""
        return 0.0 if self._polls else self._clock.monotonic() - self._last_poll

    def is_overdue(self) -> bool:
        """Whether the reader has been away for longer than allowed."""
        taken = self._progress.taken
        if taken != self._taken:  # single records, since the last heartbeat
            self._taken = taken
            self._last_poll = self._clock.monotonic()
        return self.away_for() > self.max_poll_interval

    @property
    def reason(self) -> str:
        """Why an overdue member leaves."""
        return f"the program did not ask for records within {span(self.max_poll_interval)}"

    def warn(self, group: str) -> None:
        """Tell the user that the member has left, and which options prevent that."""
        _log.warning(
            "group %r: this consumer left the group, because %s; raise max_poll_interval, or "
            "lower max_records",
            group,
            self.reason,
        )


class ClassicHeartbeats:
    """Sends the heartbeats of one classic member.

    The member and the heartbeat thread share this object; each attribute is written by one of them.

    The member writes ``identity`` (``None``: no heartbeats); the heartbeat thread writes ``beats``
    and ``left``, the generation in which it made the member leave. ``report`` is called on the
    member's loop with the generation and the coordinator's error, or with ``None`` when the member
    was made to leave.
    """

    def __init__(
        self,
        *,
        interval: float,
        session_timeout: float,
        reader: PollTimer,
        report: Callable[[int, ErrorCode | None], None],
    ) -> None:
        self.interval, self.session_timeout = interval, session_timeout
        self.reader = reader
        self.report = report
        self.loop = asyncio.get_running_loop()
        self.identity: Identity | None = None
        self.beats = 0
        self.left: int | None = None

    def _tell(self, generation: int, code: ErrorCode | None) -> None:
        """Report on the member's own loop; may be called from any thread."""
        with suppress(RuntimeError):  # that loop is closed, and the member with it
            self.loop.call_soon_threadsafe(self.report, generation, code)

    async def keep_alive(self, coordinator: Coordinator) -> None:
        while True:
            await asyncio.sleep(self.interval)
            who = self.identity
            if who is None:
                continue
            if self.reader.is_overdue():
                await self._leave(coordinator, who)
                continue
            request = HeartbeatRequest(
                group_id=who.group,
                generation_id=who.generation,
                member_id=who.member_id,
                group_instance_id=who.instance_id,
            )
            try:
                response = await coordinator.ask(
                    request, HeartbeatResponse, timeout=self.session_timeout
                )
            except PegelError:
                continue  # the next response will tell whether the session has expired
            self.beats += 1
            code = to_error_code(response.error_code)
            if code is not ErrorCode.NONE:
                self._tell(who.generation, code)

    async def _leave(self, coordinator: Coordinator, who: Identity) -> None:
        """The reader is stuck. A static member only falls silent, so that it keeps its place."""
        self.identity = None
        self.left = who.generation
        if who.instance_id is None:
            request = leave_request(who.group, who.member_id, None, self.reader.reason)
            with suppress(PegelError):  # otherwise the session expires
                await coordinator.ask(request, LeaveGroupResponse, timeout=self.interval)
        self._tell(who.generation, None)


def leave_request(
    group: str, member_id: str, instance_id: str | None, reason: str
) -> LeaveGroupRequest:
    return LeaveGroupRequest(
        group_id=group,
        member_id=member_id,
        members=[MemberIdentity(member_id=member_id, group_instance_id=instance_id, reason=reason)],
    )
