"""Errors of the Raft package."""

from __future__ import annotations


class RaftError(Exception):
    """A message or a stored record violates the protocol. The text says what and where."""


class ChangeUnderWayError(RaftError):
    """The membership cannot change at this moment, but a retry may soon succeed."""


class RaftClosedError(RaftError):
    """The runner was closed, or its disk failed, before the request was done."""


class NotLeaderError(RaftError):
    """This node does not lead, or stopped leading before the proposal was committed.

    ``leader_id`` is the leader last heard of, or None. A proposal that was already appended may
    still be committed by a later leader: the caller must not assume that it was dropped.
    """

    def __init__(self, leader_id: int | None) -> None:
        who = "no leader is known" if leader_id is None else f"the leader is {leader_id}"
        super().__init__(f"this controller is not the leader; {who}")
        self.leader_id = leader_id
