"""The safeguards of the Raft core, and a way to remove one of them for a test."""

from __future__ import annotations

import inspect
import textwrap
from types import ModuleType

import pytest

from pegel_controller.raft import (
    election,
    following,
    log_view,
    memberships,
    node,
    outbox,
    replication,
    role,
    rounds,
    server_state,
    voters,
)

# name: (module, class, function, removed text, replacement)
MUTANTS: dict[str, tuple[ModuleType, str, str, str, str]] = {
    "answers leave before the sync": (
        outbox, "Outbox", "take",
        "result = Ready(",
        "self.now, self.after_sync = self.now + self.after_sync, []\n    result = Ready(",
    ),
    "two votes in a term": (
        election, "Election", "on_vote_request", "server.vote in (None, sender)", "True",
    ),
    "votes for a log that lacks entries": (
        log_view, "LogView", "is_up_to_date",
        "(last_term, last_index) >= (self.last_term, self.last_index)", "True",
    ),
    "votes while a leader is heard": (
        election, "Election", "on_vote_request", "role.hears_leader(now)", "False",
    ),
    "votes at once after a restart": (
        role, "Role", "hears_leader", "now < self._quiet_until", "False",
    ),
    "no check of the quorum": (
        replication, "Replication", "on_heartbeat_due",
        "< now - options.election_timeout_max", "< -1e9",
    ),
    "commits entries of older terms by counting": (
        replication, "Replication", "advance_commit",
        "and server.log.term_at(index) == server.term", "",
    ),
    "counts what the leader has only in memory": (
        replication, "Replication", "advance_commit", "server.disk.index", "server.log.last_index",
    ),
    "acknowledges what it has only in memory": (
        following, "Following", "_acknowledge", "min(matched, server.disk.index)", "matched",
    ),
    "commits beyond the entries that matched": (
        following, "Following", "on_append_request",
        "min(request.commit_index, matched)", "min(request.commit_index, log.last_index)",
    ),
    "appends without a matching predecessor": (
        following, "Following", "on_append_request",
        "log.term_at(previous) != request.previous_term", "log.term_at(previous) is None",
    ),
    "truncates without a mismatch": (
        log_view, "LogView", "merge",
        "if known == entry.term:", "if entry.index <= self.commit_index:",
    ),
    "reads without asking a quorum": (
        rounds, "Rounds", "release_reads", "leader.reads[0].token <= confirmed", "True",
    ),
    "reads confirmed by a round begun before them": (
        rounds, "Rounds", "read", "leader.sequence + 1", "leader.sequence",
    ),
    "reads at a commit index from before the own term": (
        rounds, "Rounds", "release_reads", "max(read.index, leader.first_index)", "read.index",
    ),
    "a lease counted from the newest round": (
        rounds, "Rounds", "_lease_start", "self._confirmed(leader)", "leader.sequence",
    ),
    "membership changes side by side": (
        node, "RaftNode", "_why_not",
        "self._server.memberships.newest_index > commit_index", "False",
    ),
    "a membership change before an entry of the own term": (
        node, "RaftNode", "_why_not", "commit_index < leader.first_index", "False",
    ),
    "a truncated membership stays in force": (
        memberships, "Memberships", "on_truncated", "self._known[-1][0] >= index", "False",
    ),
    "a lease trusted while handing over": (
        rounds, "Rounds", "lease_valid", "leader.transfer_to is not None", "False",
    ),
    "a hand-over given up while its target may still obey": (
        node, "RaftNode", "_on_leader_tick", "if leader.transfer_sent:", "if False:",
    ),
    "acknowledges a match beyond what was compared": (
        following, "Following", "on_append_request",
        "self._acknowledge(sender, request, matched)",
        "self._acknowledge(sender, request, log.last_index)",
    ),
    "the vote outlives its term": (
        server_state, "ServerState", "enter_term",
        "self.term, self.vote = term, None", "self.term = term",
    ),
    "obeys a hand-over of an older leader": (
        election, "Election", "on_timeout_now",
        "message.term == self._server.term and self._role.leader_id == sender", "True",
    ),
    "whichever directory of a voter counts": (
        voters, "Membership", "is_voter",
        "self.directory_of(server) in (ANY_DIRECTORY, directory)", "True",
    ),
    "a change from or to two voters needs one quorum": (
        memberships, "Memberships", "deciding", "if sizes in", "if False and sizes in",
    ),
}  # fmt: skip


def take_away(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """Recompile the function without the safeguard, for this test."""
    module, owner, function, old, new = MUTANTS[name]
    holder = getattr(module, owner)
    source = textwrap.dedent(inspect.getsource(getattr(holder, function)))
    assert source.count(old) == 1, "the safeguard moved: name it again"
    scope: dict[str, object] = {}
    mutated = "from __future__ import annotations\n" + source.replace(old, new)
    exec(compile(mutated, f"<{name}>", "exec"), vars(module) | {"__name__": "mutant"}, scope)
    monkeypatch.setattr(holder, function, scope[function])
