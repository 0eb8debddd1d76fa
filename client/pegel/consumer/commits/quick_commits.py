"""Commits a later offset of one partition with a template, and without a task or a coroutine.

That is what a program does if it commits after each record. A quick commit is a single attempt.
Unless the coordinator confirms it within ``BRIEFLY`` seconds, an ordinary commit has to follow.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from pegel.cluster.coordinator import Coordinator
from pegel.cluster.network.connection import Connection
from pegel.consumer.commits.offsets import AutoCommit, commit_error, commit_request
from pegel.consumer.commits.stored_offsets import Offsets, StoredOffsets
from pegel.consumer.commits.topic_ids import TopicIds
from pegel.consumer.members.classic_heartbeats import Identity
from pegel.consumer.reading.progress import Progress
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.messages.offset_commit import OffsetCommitResponse
from pegel.protocol.templates import COMMIT_FROM, CommitTemplate
from pegel.types import CommittedOffset, TopicPartition

BRIEFLY = 1.0


class _Known(NamedTuple):
    """A template, and all that its request depends on; ``None`` for a broker that is too old."""

    template: CommitTemplate | None
    connection: Connection
    who: Identity | None
    ids: TopicIds


class QuickCommit:
    """One attempt, which holds back the automatic commits until it has ended.

    Attributes:
        chosen: all offsets of the call, including those that the group already has.
    """

    __slots__ = (
        "_changes",
        "_commits",
        "_connection",
        "_has_ended",
        "_is_answered",
        "_sent",
        "_wake",
        "chosen",
        "is_confirmed",
    )

    def __init__(
        self,
        commits: QuickCommits,
        chosen: Offsets,
        sent: Offsets,
        connection: Connection,
        wake: Callable[[], object],
    ) -> None:
        self._commits, self.chosen, self._sent = commits, chosen, sent
        self._connection, self._wake, self._changes = connection, wake, commits.stored.changes
        self.is_confirmed = self._has_ended = self._is_answered = False

    def on_answer(self, answer: object) -> None:
        self._is_answered = True
        if self._has_ended:
            return
        commits = self._commits
        if isinstance(answer, OffsetCommitResponse) and not commit_error(answer):
            commits.stored.on_committed(self._sent, self._changes)
            commits.progress.committed(self.chosen)
            if commits.auto is not None:
                commits.auto.on_replaced(self._sent)
            self.is_confirmed = True
        self.end()
        self._wake()

    def end(self) -> None:
        """Stop waiting for the response."""
        if not self._has_ended:
            self._has_ended = True
            if not self.is_confirmed:
                self._commits.stored.forget(self._sent)
            if self._commits.auto is not None:
                self._commits.auto.turn.release()

    def withdraw(self) -> None:
        """Keep an unanswered request from arriving after the commit that has replaced it."""
        if not self._is_answered:
            self._connection.withdraw()


class QuickCommits:
    """Makes the quick commits of one consumer."""

    def __init__(
        self,
        coordinator: Coordinator,
        stored: StoredOffsets,
        auto: AutoCommit | None,
        progress: Progress,
    ) -> None:
        self._coordinator = coordinator
        self.stored, self.auto, self.progress = stored, auto, progress
        self._known: dict[TopicPartition, _Known] = {}

    def send(
        self,
        chosen: Offsets,
        moved: Offsets,
        who: Identity | None,
        ids: TopicIds,
        wake: Callable[[], object],
    ) -> QuickCommit | None:
        """Commit ``moved``, which has one partition; ``None`` if that takes an ordinary commit."""
        ((tp, committed),) = moved.items()
        is_plain = not committed.metadata and -1 <= committed.leader_epoch < 2**31
        if not is_plain or not self.stored.is_continued_by(tp, committed):
            return None
        connection = self._coordinator.connection()
        if connection is None or connection.paused:
            return None
        known = self._known.get(tp)
        if not (known and known.connection is connection and known.who == who and known.ids is ids):
            known = self._known[tp] = self._prepare(tp, connection, who, ids)
        if known.template is None or not (self.auto is None or self.auto.turn.take_if_free()):
            return None
        self.stored.forget(moved)
        commit = QuickCommit(self, chosen, moved, connection, wake)
        connection.send_like(commit.on_answer, known.template, committed)
        return commit

    def _prepare(
        self, tp: TopicPartition, connection: Connection, who: Identity | None, ids: TopicIds
    ) -> _Known:
        request, newest = commit_request(self._coordinator.name, {tp: CommittedOffset(0)}, who, ids)
        version = connection.version_for(ApiKey.OFFSET_COMMIT, newest)
        if version < COMMIT_FROM:
            return _Known(None, connection, who, ids)
        return _Known(CommitTemplate(request, version, connection.client_id), connection, who, ids)
