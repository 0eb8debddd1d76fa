"""Decides which candidates a server may support while its log is a copy. Pure.

A copy of a node's directory may lack entries that the node acknowledged later. So its log
proves nothing about a candidate's. But each committed entry is also in another voter's log, and a
candidate that is behind *no* voter has them all. Unlike an empty directory, the copy keeps its
vote, because all voters may be copies.
"""

from __future__ import annotations

from pegel_controller.raft.messages import VoteRequest, VoteResponse
from pegel_controller.raft.server_state import ServerState


class CopiedLog:
    """Learns from the messages of elections how far the other voters' logs reach."""

    def __init__(self, server: ServerState) -> None:
        self._server = server
        # For each voter, the last term and index with which a candidate is not behind that voter.
        self._ends: dict[int, tuple[int, int]] = {}

    def on_vote_request(self, sender: int, request: VoteRequest) -> None:
        self._ends[sender] = request.last_term, request.last_index

    def on_vote_response(self, sender: int, response: VoteResponse) -> None:
        """A refusal says nothing, but a voter with a longer log will campaign itself."""
        server = self._server
        if not server.holds_vote(sender, response.directory):
            # The voter has another disk now, and answers without comparing the logs.
            self._ends[sender] = response.commit_term, response.commit_index
        elif response.granted:
            self._ends[sender] = server.log.last_term, server.log.last_index

    def may_support(self, last_term: int, last_index: int) -> bool:
        """Whether a candidate with this log may get the vote. That includes this server."""
        server, ends = self._server, self._ends
        return not server.is_copy or all(
            voter in ends and ends[voter] <= (last_term, last_index)
            for voter in server.memberships.newest.voters
            if voter != server.node_id
        )
