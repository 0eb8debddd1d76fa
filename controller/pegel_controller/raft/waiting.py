"""Calls that wait at a Raft node: for an entry, for a read, for another leader."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence

from pegel.runtime.scheduling.timeouts import refuse
from pegel_controller.raft.errors import NotLeaderError
from pegel_controller.raft.log_view import Entry
from pegel_controller.raft.ready import ReadResult


class Waiting:
    """The calls that are waiting for Raft.

    Each call has a future, which fails if the awaited event can no longer happen.
    """

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        # This maps the index of each pending proposal to the term in which it was proposed, and to
        # its future.
        self._proposals: dict[int, tuple[int, asyncio.Future[int]]] = {}
        self._read_tokens: dict[int, asyncio.Future[None]] = {}
        self._reads_to_apply: list[tuple[int, asyncio.Future[None]]] = []
        self._for_leader: list[asyncio.Future[None]] = []

    def entry(self, index: int, term: int) -> asyncio.Future[int]:
        """Return a future that completes when the entry proposed in ``term`` is applied."""
        future: asyncio.Future[int] = self._loop.create_future()
        self._proposals[index] = (term, future)
        return future

    def read(self, token: int) -> asyncio.Future[None]:
        """Return a future that completes when the read may be served.

        That is once a quorum has confirmed this node's leadership, and the log is applied up to the
        read's index. Reads with the same ``token`` share one future.
        """
        future = self._read_tokens.get(token)
        if future is None:
            future = self._read_tokens[token] = self._loop.create_future()
        return future

    def other_leader(self) -> asyncio.Future[None]:
        waiter: asyncio.Future[None] = self._loop.create_future()
        self._for_leader.append(waiter)
        return waiter

    def on_entry(self, entry: Entry, leader_id: int | None) -> None:
        """Complete the proposal at this entry's index, or fail it if another entry replaced it."""
        waiting = self._proposals.pop(entry.index, None)
        if waiting is not None and not waiting[1].done():
            if waiting[0] == entry.term:
                waiting[1].set_result(entry.index)
            else:
                waiting[1].set_exception(NotLeaderError(leader_id))

    def on_reads(self, reads: Sequence[ReadResult], applied: int, leader_id: int | None) -> None:
        """Record the answered ``reads``, and complete each read whose index has been applied."""
        for read in reads:
            future = self._read_tokens.pop(read.token, None)
            if future is None:
                continue
            if read.index is None:
                refuse(future, NotLeaderError(leader_id))
            else:
                self._reads_to_apply.append((read.index, future))
        for index, future in self._reads_to_apply:
            if index <= applied and not future.done():
                future.set_result(None)
        self._reads_to_apply = [(i, f) for i, f in self._reads_to_apply if not f.done()]

    def on_leadership_lost(self, term: int, leader_id: int | None, *, leads_again: bool) -> None:
        """Fail the proposals that this node cannot complete, because it has lost its leadership.

        ``term`` is the current term. If this node is the leader again, the proposals from the
        current term are kept, because this node may still commit them.
        """
        error = NotLeaderError(leader_id)
        for index, (proposed_in, future) in sorted(self._proposals.items()):
            if proposed_in < term or not leads_again:
                refuse(future, error)
                del self._proposals[index]

    def on_other_leader(self) -> None:
        for waiter in self._for_leader:
            if not waiter.done():
                waiter.set_result(None)
        self._for_leader.clear()

    def fail(self, error: Exception) -> None:
        """Fail all calls, because this node has stopped."""
        for _, future in self._proposals.values():
            refuse(future, error)
        reads = [*self._read_tokens.values(), *(f for _, f in self._reads_to_apply)]
        for waiter in reads + self._for_leader:
            refuse(waiter, error)
        self._proposals.clear()
        self._read_tokens.clear()
        self._reads_to_apply.clear()
        self._for_leader.clear()
