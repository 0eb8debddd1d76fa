"""Advice when a node is removed: whether its files can be deleted, and what the quorum
tolerates."""

from __future__ import annotations

import uuid

import pytest

from pegel.admin.types import QuorumDescription, QuorumReplica
from pegel_tools.cli.cluster.quorum import _print
from pegel_tools.dry_run.quorum_impact import after_leaving, files_of_removed, steps_to_remove

ADD = "`pegel cluster add --controller`, then the `pegel cluster quorum add …` that it prints"


@pytest.mark.parametrize(
    ("voters", "more"),
    [
        ({1}, ""),
        (
            {1, 2},
            f"; 2 still vote, and the loss of either stops the controllers: add a voter with {ADD}",
        ),
        ({1, 2, 4}, ""),
        (
            {1, 2, 4, 5},
            f"; 4 still vote, and the loss of any 2 stops the controllers: add a voter with {ADD}",
        ),
    ],
)
def test_an_even_number_of_voters_is_pointed_out(voters: set[int], more: str) -> None:
    assert after_leaving(3, voters) == f"controller 3 no longer votes{more}"


def test_the_files_of_a_voter_must_be_kept() -> None:
    keep = (
        "its node still votes on the metadata, so keep its files. Before you delete them: {}"
        "`pegel cluster quorum remove 3`"
    )
    assert files_of_removed(3, {1, 2, 3}) == keep.format(f"add another voter first ({ADD}), then ")
    assert files_of_removed(3, {1, 2, 3, 4}) == keep.format("")
    assert files_of_removed(4, {1, 2, 3}) == "its files stay where they are until you delete them"


def test_a_voter_with_a_new_disk_is_not_dead(capsys: pytest.CaptureFixture[str]) -> None:
    now = 1_700_000_000_000
    voters = (QuorumReplica(1, "h:1", 100, now, now), QuorumReplica(3, "h:3", -1, -1, -1))
    new_disk = QuorumReplica(3, "h:3", 40, now, -1, uuid.UUID(int=5))
    _print(QuorumDescription(1, 4, 100, voters, (new_disk,)))
    shown = capsys.readouterr().out
    assert "has no vote yet" in shown
    assert "does not answer" not in shown
    assert "the disk of node 3 was replaced: it votes again once it has caught up" in shown


def test_a_voter_that_the_quorum_cannot_spare_gives_up_its_vote_before_it_stops():
    stop = "stop it, then run `pegel cluster remove 1`"
    assert steps_to_remove(1, {1, 2, 3}) == steps_to_remove(1, {2}) == stop
    leave = f"run `pegel cluster quorum remove 1`. Only after that, {stop}"
    assert steps_to_remove(1, {1, 2}).endswith(f"so first {leave}")
    assert steps_to_remove(1, {1}).endswith(f"so first add another voter ({ADD}), and {leave}")
