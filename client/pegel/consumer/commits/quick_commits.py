"""Commits a later offset of one partition with a template, and without a task or a coroutine.

That is what a program does if it commits after each record. Only a prompt confirmation ends a quick
commit that way. Otherwise its caller goes on with ``GroupOffsets.finish``.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import NamedTuple

from pegel.cluster.coordinator import Coordinator
from pegel.cluster.network.connection import Connection, settle
from pegel.cluster.network.pool import Endpoint
from pegel.consumer.commits.offsets import AutoCommit, commit_error, commit_request
from pegel.consumer.commits.stored_offsets import Offsets, StoredOffsets
from pegel.consumer.commits.topic_ids import TopicIds
from pegel.consumer.members.classic_heartbeats import Identity
from pegel.consumer.reading.progress import Progress
from pegel.errors import ConnectionFailedError, PegelError
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.messages.offset_commit import OffsetCommitRequest, OffsetCommitResponse
from pegel.protocol.schema import Message
from pegel.protocol.templates import COMMIT_FROM, CommitTemplate
from pegel.types import CommittedOffset, TopicPartition

# Seconds for which a caller waits for a quick commit without watching the coordinator.
BRIEFLY = 1.0
_TIMER_RESOLUTION = 0.001  # a timer may fire so many seconds early


class _Route(NamedTuple):
    """A template, and all that its request depends on; ``None`` for a broker that is too old."""

    template: CommitTemplate | None
    endpoint: Endpoint
    connection: Connection
    who: Identity | None
    ids: TopicIds


class QuickCommit:
    """One commit in progress. Automatic commits wait until ``end`` is called.

    Attributes:
        sent: the offset in the request.
    """

    __slots__ = (
        "_changes",
        "_chosen",
        "_commits",
        "_has_ended",
        "_is_answered",
        "_late_answer",
        "_route",
        "_wake",
        "is_confirmed",
        "sent",
    )

    def __init__(
        self,
        commits: QuickCommits,
        route: _Route,
        chosen: Offsets,
        sent: Offsets,
        wake: Callable[[], object],
    ) -> None:
        self._commits, self._route, self._chosen, self.sent = commits, route, chosen, sent
        self._wake, self._changes = wake, commits.stored.changes
        self._late_answer: asyncio.Future[Message] | None = None
        self.is_confirmed = self._has_ended = self._is_answered = False

    @property
    def ids(self) -> TopicIds:
        return self._route.ids

    def on_answer(self, answer: Message | ConnectionFailedError) -> None:
        self._is_answered = True
        if self._has_ended:
            return
        if isinstance(answer, OffsetCommitResponse) and not commit_error(answer):
            self.confirm(self.sent)
        if self._late_answer is not None:
            settle(self._late_answer, answer)
        self._wake()

    async def wait(self, timeout: float, waited: float) -> None:
        """Wait for the response, or until the request has to be sent again.

        Raises:
            PegelError: the call's ``timeout`` is over, of which ``waited`` seconds had passed.
        """
        if self._is_answered:
            return
        route, coordinator = self._route, self._commits.coordinator
        loop = asyncio.get_running_loop()
        ends = loop.time() + timeout - waited
        self._late_answer = loop.create_future()
        response = route.connection.response(
            self._late_answer, OffsetCommitRequest, timeout, waited
        )
        try:
            await coordinator.watching(route.endpoint, response, waited)
        except PegelError:
            coordinator.known = None
            if loop.time() >= ends - _TIMER_RESOLUTION:
                raise
        finally:
            self._late_answer = None

    def confirm(self, stored: Offsets) -> None:
        """The commit has succeeded, and the group has these of its offsets."""
        commits = self._commits
        commits.stored.on_committed(stored, self._changes)
        commits.progress.committed(self._chosen)
        if commits.auto is not None:
            commits.auto.on_replaced(self.sent)
        self.is_confirmed = True
        self.end()

    def end(self) -> None:
        """Let other commits go on; a response that comes later is ignored."""
        if not self._has_ended:
            self._has_ended = True
            if not self.is_confirmed:
                self._commits.stored.forget(self.sent)
            if self._commits.auto is not None:
                self._commits.auto.turn.release()


class QuickCommits:
    """Sends the quick commits of one consumer, and keeps a template for each partition."""

    def __init__(
        self,
        coordinator: Coordinator,
        stored: StoredOffsets,
        auto: AutoCommit | None,
        progress: Progress,
    ) -> None:
        self.coordinator = coordinator
        self.stored, self.auto, self.progress = stored, auto, progress
        self._routes: dict[TopicPartition, _Route] = {}

    def send(
        self,
        chosen: Offsets,
        moved: Offsets,
        who: Identity | None,
        ids: TopicIds,
        wake: Callable[[], object],
    ) -> QuickCommit | None:
        """Begin to commit ``moved``; return ``None`` if that takes an ordinary commit.

        Args:
            chosen: all offsets of the call, including those that the group already has.
            moved: the offset of one partition.
            wake: called when the response has arrived, or the connection has failed.
        """
        ((tp, committed),) = moved.items()
        is_plain = not committed.metadata and -1 <= committed.leader_epoch < 2**31
        if not is_plain or not self.stored.is_continued_by(tp, committed):
            return None
        connection = self.coordinator.connection()
        if connection is None or connection.paused:
            return None
        route = self._routes.get(tp)
        if not (route and route.connection is connection and route.who == who and route.ids is ids):
            route = self._routes[tp] = self._find_route(tp, connection, who, ids)
        if route.template is None or not (self.auto is None or self.auto.turn.take_if_free()):
            return None
        self.stored.forget(moved)
        commit = QuickCommit(self, route, chosen, moved, wake)
        connection.send_like(commit.on_answer, route.template, committed)
        return commit

    def _find_route(
        self, tp: TopicPartition, connection: Connection, who: Identity | None, ids: TopicIds
    ) -> _Route:
        request, newest = commit_request(self.coordinator.name, {tp: CommittedOffset(0)}, who, ids)
        version, template = connection.version_for(ApiKey.OFFSET_COMMIT, newest), None
        if version >= COMMIT_FROM:
            template = CommitTemplate(request, version, connection.client_id)
        assert self.coordinator.known is not None
        return _Route(template, self.coordinator.known, connection, who, ids)
