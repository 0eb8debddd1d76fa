"""Would the simulation find a bug? Without any one of the safeguards, it must fail.

The seeds of the default run detect each of these. To save time, mutants that are only detected late
are tested with histories that start from a story that leads there (``faults.STORIES``).

Some rules guard against situations that random histories do not reach in a thousand seeds. These
have transcripts of their own in ``tests/controller/raft/golden`` (a snapshot keeps the entries that
follow it, votes from an earlier term do not count, at most one voter changes at a time), or a test
in ``tests/controller/raft`` (an empty directory gets the vote only once it has caught up).
"""

from __future__ import annotations

import pytest

from dev.safeguards.patcher import without
from dev.safeguards.table import SAFEGUARDS, names_with
from dev.simulation.raft.simulator import run

SEEDS = 400


@pytest.mark.nightly
@pytest.mark.parametrize("name", names_with("raft_seed"))
def test_removing_each_safeguard_is_detected(name: str) -> None:
    safeguard = SAFEGUARDS[name]
    story, loses_disks = safeguard.raft_story, safeguard.raft_loses_disks
    with without(safeguard):
        for seed in range(safeguard.raft_seed, safeguard.raft_seed + SEEDS):
            try:
                run(seed, story=story, loses_disks=loses_disks)
            except Exception:
                return
    pytest.fail(f"{SEEDS} seeds did not miss it")
