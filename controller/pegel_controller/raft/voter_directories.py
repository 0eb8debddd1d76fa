"""Decides, on the leader, which directory each voter votes with.

If a voter's data directory is lost, so is everything that the voter had acknowledged. The server
continues with an empty directory, and follows until it has every committed entry. The new directory
then gets the vote in two steps: one membership entry takes the vote away from the old directory,
and the next gives it to the new one. As a result, two consecutive configurations never give one
server's vote to different directories, and their quorums always share a directory (compare Ongaro,
2014, section 4.1).
"""

from __future__ import annotations

from collections.abc import Collection, Mapping

from pegel_controller.raft.voters import ANY_DIRECTORY, NO_DIRECTORY, Membership

_NOT_NAMED = frozenset({ANY_DIRECTORY, NO_DIRECTORY})


def next_directories(
    membership: Membership, caught_up: Mapping[int, bytes], settled: Collection[int]
) -> Membership:
    """Return the membership after the next step in updating the voters' directory ids.

    Args:
        caught_up: the directory id of each voter that has every committed entry.
        settled: voters that have reported the same directory id for some time. A voter's old
            directory id is removed only after this delay, in case the disk with that directory is
            merely being mounted late.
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
    """Whether the membership ``after`` may directly follow ``before``.

    A voter must not change from one directory id to another in one step, unless it is the only
    voter.
    """
    for voter in set(before.voters) & set(after.voters):
        old, new = before.directory_of(voter), after.directory_of(voter)
        if new not in (old, NO_DIRECTORY) and old not in (ANY_DIRECTORY, NO_DIRECTORY):
            return len(before.voters) == len(after.voters) == 1
    return True


def unknown_voters(membership: Membership, without_ids: Collection[int]) -> list[int]:
    """Return the voters for which the voter set has no directory id yet.

    Such a voter's directory may be new, in which case the voter cannot vote until the directory's
    id is recorded. If every quorum needs one of these voters, no other leader can be elected.

    Args:
        without_ids: servers that run a release without directory ids. They are left out of the
            result.
    """
    if membership.directories and _NOT_NAMED.isdisjoint(membership.directories):
        return []
    return [
        voter
        for voter in membership.voters
        if membership.directory_of(voter) in _NOT_NAMED and voter not in without_ids
    ]
