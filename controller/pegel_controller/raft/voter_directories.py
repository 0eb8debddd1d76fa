"""Decides, on the leader, which directory each voter votes with.

If a directory is lost, so is everything that it had acknowledged. The empty directory that replaces
it follows until it has everything that is committed, and then gets the vote in two steps: first no
directory of that server has the vote, then the new one has it. So in consecutive configurations, no
server has two directories that vote, and any two of their quorums share a directory (compare
Ongaro, 2014, section 4.1).
"""

from __future__ import annotations

from collections.abc import Collection, Mapping

from pegel_controller.raft.voters import ANY_DIRECTORY, NO_DIRECTORY, Membership

_NOT_NAMED = frozenset({ANY_DIRECTORY, NO_DIRECTORY})


def next_directories(
    membership: Membership, caught_up: Mapping[int, bytes], settled: Collection[int]
) -> Membership:
    """Return ``membership`` with the changes of directories that one step allows, if there are any.

    Args:
        caught_up: by voter, the directory that it answers from, if that has everything committed.
        settled: voters that have answered from the same directory for some time. The delay gives a
            disk that was only mounted late the chance to keep its vote.
    """
    changed = {}
    for voter, directory in caught_up.items():
        if voter not in membership.voters:
            continue
        has_vote = membership.directory_of(voter)
        if has_vote in (ANY_DIRECTORY, NO_DIRECTORY) or len(membership.voters) == 1:
            changed[voter] = directory
        elif has_vote != directory and voter in settled:
            changed[voter] = NO_DIRECTORY
    return membership.with_directories(changed)


def may_follow(before: Membership, after: Membership) -> bool:
    """Whether no server that votes in both changes directly from one directory to another."""
    for voter in set(before.voters) & set(after.voters):
        old, new = before.directory_of(voter), after.directory_of(voter)
        if new not in (old, NO_DIRECTORY) and old not in (ANY_DIRECTORY, NO_DIRECTORY):
            return len(before.voters) == len(after.voters) == 1
    return True


def unknown_voters(membership: Membership, without_ids: Collection[int]) -> list[int]:
    """Return the voters whose directory may turn out to be empty, and then has no vote until it is
    named.

    If every quorum needs one of them, no other leader can be elected.

    Args:
        without_ids: servers whose release does not have directory ids.
    """
    if membership.directories and _NOT_NAMED.isdisjoint(membership.directories):
        return []
    return [
        voter
        for voter in membership.voters
        if membership.directory_of(voter) in _NOT_NAMED and voter not in without_ids
    ]
