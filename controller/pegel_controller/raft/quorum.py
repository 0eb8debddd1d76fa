"""Majority arithmetic over the voters of one configuration. Pure.

The membership changes by only one server at a time, so that any two quorums of consecutive
configurations share a voter (Ongaro, 2014, section 4.1). Decisions therefore need a quorum of only
one configuration, with one exception.

A voter whose disk was replaced has forgotten its entries and its votes. Such a voter therefore does
not count towards a quorum. Only voters that still have their directory count; the code calls them
``remembering`` voters. If there are two voters and one has lost its disk, this rule would block the
cluster forever. But with two voters, each one holds every committed entry, so one remembering voter
is enough, provided that the other voter agrees.

With this special case, quorums of consecutive configurations may no longer overlap, because the
remembering voter need not be in a quorum of the next or the previous configuration. Helped by the
vote of an empty directory, two kinds of candidate could then win wrongly. One has missed a change
that added a third voter or removed the candidate itself. The other is the only server that knows of
a removal. So until such a change is committed, each decision needs a quorum of both configurations
(``Memberships.deciding``).
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from enum import Enum


class VoteResult(Enum):
    PENDING = "pending"
    WON = "won"
    LOST = "lost"


def quorum_size(voter_count: int) -> int:
    """Return the size of a majority: the smallest size at which any two groups must overlap."""
    assert voter_count > 0
    return voter_count // 2 + 1


def remembering_size(voter_count: int) -> int:
    """Return how many voters in a quorum must still have their original directory.

    A voter's original directory is the one that the voter set lists for it.
    """
    return 1 if voter_count == 2 else quorum_size(voter_count)


def quorum_index(
    voters: Collection[int],
    match_index: Mapping[int, int],
    remembering: Collection[int] | None = None,
) -> int:
    """Return the highest log index that a quorum of ``voters`` has reached.

    A voter that is missing from ``match_index`` counts as 0. The argument ``remembering`` lists the
    voters that still have the directory id recorded in the voter set. None stands for all voters.
    """
    return int(_reached(voters, match_index, remembering, 0))


def quorum_time(
    voters: Collection[int],
    heard_at: Mapping[int, float],
    remembering: Collection[int] | None = None,
) -> float:
    """Return the latest time T such that a quorum of voters was heard from at T or later.

    Returns -inf if no quorum has been heard from yet.
    """
    return _reached(voters, heard_at, remembering, float("-inf"))


def _reached(
    voters: Collection[int],
    values: Mapping[int, float],
    remembering: Collection[int] | None,
    least: float,
) -> float:
    """Return the highest value that a quorum of the voters has reached."""
    reached = sorted([values.get(voter, least) for voter in voters], reverse=True)
    by_size = reached[quorum_size(len(reached)) - 1]
    if remembering is None or set(voters).issubset(remembering):
        return by_size
    known = [values.get(v, least) if v in remembering else least for v in voters]
    return min(by_size, sorted(known, reverse=True)[remembering_size(len(known)) - 1])


def tally(
    voters: Collection[int],
    votes: Mapping[int, bool],
    remembering: Collection[int] | None = None,
) -> VoteResult:
    """Return the outcome of an election, ignoring the votes of nodes that are not voters."""
    needed, known_needed = quorum_size(len(voters)), remembering_size(len(voters))
    granted = [voter for voter in voters if votes.get(voter) is True]
    refused = sum(votes.get(voter) is False for voter in voters)
    known = [voter for voter in granted if remembering is None or voter in remembering]
    if len(granted) >= needed and len(known) >= known_needed:
        return VoteResult.WON
    left = len(voters) - refused
    # With an even number of voters, the election is lost once half of them refuse.
    is_lost = left < needed or left - (len(granted) - len(known)) < known_needed
    return VoteResult.LOST if is_lost else VoteResult.PENDING
