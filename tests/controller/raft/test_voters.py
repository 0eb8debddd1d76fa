"""The voter set with its directory ids, and the steps in which it changes."""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Mapping

import msgpack
import pytest

from pegel_controller.raft.errors import RaftError
from pegel_controller.raft.quorum import quorum_size
from pegel_controller.raft.voter_directories import may_follow, next_directories
from pegel_controller.raft.voters import ANY_DIRECTORY, NO_DIRECTORY, Membership

A, B, C, NEW = (bytes([n]) * 16 for n in (1, 2, 3, 9))
WHOLE = Membership((1, 2, 3), (4,), (A, B, C), log_id=b"log")


def test_releases_without_directory_ids_read_and_write_the_same_servers() -> None:
    assert Membership.decode(WHOLE.encode()) == WHOLE
    # As release 0.2.0.dev1 reads it.
    voters, learners = msgpack.unpackb(WHOLE.encode())[:2]
    assert (tuple(voters), tuple(learners)) == (WHOLE.voters, WHOLE.learners)
    # And as it writes it.
    old = Membership.decode(msgpack.packb([(1, 2, 3), (4,)]))
    assert old == Membership((1, 2, 3), (4,))
    assert all(old.is_voter(1, directory) for directory in (b"", A, NEW))
    assert old.encode() == msgpack.packb([(1, 2, 3), (4,)])


@pytest.mark.parametrize("broken", [b"", b"\xc0", [1], [[1], [], [A, B], b""], [[1], [], [3], 4]])
def test_an_invalid_voter_set_is_rejected(broken: object) -> None:
    data = broken if isinstance(broken, bytes) else msgpack.packb(broken)
    with pytest.raises(RaftError):
        Membership.decode(data)


def test_a_vote_belongs_to_a_directory() -> None:
    assert WHOLE.is_voter(2, B)
    assert not WHOLE.is_voter(2, NEW)
    assert not WHOLE.is_voter(4, A)
    empty = WHOLE.with_directories({2: NO_DIRECTORY})
    assert not any(empty.is_voter(2, directory) for directory in (b"", B, NEW))


def _steps(first: Membership, here: Mapping[int, bytes], settled: tuple[int, ...]) -> list[bytes]:
    """The directories of voter 2, until nothing changes any more."""
    found, now = [first.directory_of(2)], first
    while (after := next_directories(now, here, settled)) != now:
        assert may_follow(now, after)
        now = after
        found.append(now.directory_of(2))
    return found


def test_a_lost_directory_is_replaced_in_two_steps() -> None:
    assert _steps(WHOLE, {1: A, 2: NEW, 3: C}, (2, 3)) == [B, NO_DIRECTORY, NEW]
    assert _steps(WHOLE, {1: A, 2: NEW, 3: C}, ()) == [B], "its own may come back in a moment"
    assert _steps(WHOLE, {1: A, 3: C}, (2, 3)) == [B], "the new one has not caught up"
    assert not may_follow(WHOLE, WHOLE.with_directories({2: NEW}))
    assert not may_follow(WHOLE, WHOLE.with_directories({2: ANY_DIRECTORY}))


def test_directory_ids_are_added_to_an_old_log_as_voters_report_them() -> None:
    old = Membership((1, 2, 3), (4,))
    some = next_directories(old, {1: A, 4: NEW}, ())
    assert some.directories == (A, ANY_DIRECTORY, ANY_DIRECTORY)
    assert next_directories(some, {1: A, 2: B, 3: C}, ()).directories == (A, B, C)


def test_a_single_voter_keeps_its_vote_with_a_new_directory() -> None:
    """No other node can know more than its log."""
    alone = Membership((1,), directories=(A,))
    assert next_directories(alone, {1: NEW}, ()) == Membership((1,), directories=(NEW,))


def _quorums(membership: Membership) -> Iterator[set[tuple[int, bytes]]]:
    """The quorums of voters with their own directories."""
    voting = [
        (voter, directory)
        for voter, directory in zip(membership.voters, membership.directories, strict=True)
        if directory != NO_DIRECTORY
    ]
    for chosen in itertools.combinations(voting, quorum_size(len(membership.voters))):
        yield set(chosen)


@pytest.mark.parametrize("count", [3, 4, 5])
def test_quorums_before_and_after_a_step_share_a_directory(count: int) -> None:
    """Whichever directories are lost at once, and whichever return."""
    voters = tuple(range(1, count + 1))
    own = {voter: bytes([voter]) * 16 for voter in voters}
    other = {voter: bytes([100 + voter]) * 16 for voter in voters}
    for kinds in itertools.product((0, 1, 2), repeat=count):
        directories = [
            (own[v], NO_DIRECTORY, other[v])[k] for v, k in zip(voters, kinds, strict=True)
        ]
        before = Membership(voters, directories=tuple(directories))
        after = next_directories(before, own, voters)
        for one, two in itertools.product(_quorums(before), _quorums(after)):
            assert one & two, (before, after)
