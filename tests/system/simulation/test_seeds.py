"""A few hundred seeds of the whole cluster; ``make simulate SEEDS=10000`` runs many."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

import pytest

from dev.simulation.cluster.campaign import COMMAND
from dev.simulation.cluster.disk import SimDisk
from dev.simulation.cluster.file_systems import ALWAYS_HABITS_FROM
from dev.simulation.cluster.simulate import shrink, simulate
from dev.support.tiers import quick_first

ROOT = Path(__file__).resolve().parents[3]
CHUNK = 5
SEEDS = 150
# Each of these failed once, for the reason next to it. A seed keeps its cluster and its faults, but
# what happens between them depends on the code, so some now tell a different story.
REGRESSIONS = (
    # After a power loss of all hosts, a node with an empty disk was elected, and others truncated
    # their logs.
    1194, 4218, 4270, 4392,
    # A process that never registered left a clean-shutdown mark, which hid a power loss.
    10459, 11460, 13769,
    # After a power loss of all hosts, the last known leader led although another replica had more
    # records.
    301180, 400437,
    # A damaged replica was elected before its broker could report it; followers truncated their
    # logs.
    180, 1040,
    # A flipped bit in a topic id caused the last replica to be deleted; one in a leader epoch,
    # records to be truncated.
    3771, 2148, 2459,
    # A damaged leader-epoch-checkpoint, or an epoch without writes, caused committed records to be
    # truncated.
    101185, 200013,
    # Zeros in place of the last batch were truncated like a torn write, and the replica was
    # elected.
    14051,
    # An active controller that had been paused reverted a broker to older metadata.
    301216,
    # A restarted controller vouched for Raft entries that were only in the page cache.
    73,
    # A broker that had lost its page cache led with an epoch from before its restart.
    186,
    # A broker, or an active controller, stayed in office forever with a disk that hung.
    5017, 606306,
    # Controllers: removals that left no quorum, a voter that could not come back.
    102709, 101539, 102229,
    # A broker stayed with a hanging controller; an unhandled error; deadlines that ignored pauses.
    2779, 20, 32, 88, 90,
    # After a power loss, or a reassignment back and forth, an intact log was considered damaged.
    3512, 1098,
    # A node that exited with a traceback instead of a one-line message.
    14, 301110, 301289,
    # A member waited for a host without power; a consumer for one partition without a leader.
    900223, 232,
    # The next member of an emptied group received an assignment that did not include it.
    1108489,
    # A follower whose disk had no room for a large response never fetched again.
    900008,
    # A flipped bit in the id of the metadata log stopped all voters; one in a coordinator's log
    # left its clients without a coordinator.
    312, 461,
    # Without an active controller, a new producer kept asking a broker that had no producer ids.
    1798575956,
    # A broker that was shutting down failed at a question about a check that it had interrupted.
    1798741045,
    # An old copy whose list of incarnations was damaged was elected; others truncated their logs.
    103,
    # Bugs in the simulation and its rules.
    629, 900003, 601876, 840743, 912840, 913157, 1200369, 1202083, 1202281, 1301050, 1403436,
    1798561997, 1798590568, 17987890358,
)  # fmt: skip
ASKED = (*range(SEEDS), *(seed for seed in REGRESSIONS if seed >= SEEDS))
CHUNKS = [ASKED[at : at + CHUNK] for at in range(0, len(ASKED), CHUNK)]


@pytest.mark.parametrize(
    "seeds", quick_first(CHUNKS, quick=0, ci=5), ids=lambda seeds: f"{seeds[0]}-{seeds[-1]}"
)
def test_random_histories_keep_all_guarantees(seeds: Sequence[int]) -> None:
    for seed in seeds:
        report = simulate(seed)
        if report.violations:
            needed = shrink(seed, len(report.faults))
            only = ",".join(map(str, needed)) or "none"
            pytest.fail(
                "\n".join(report.violations[:10])
                + "\nwith these faults:\n"
                + "\n".join(str(report.faults[n]) for n in needed)
                + f"\nrepeat with: {COMMAND} --seed {seed} --only {only}"
            )


@pytest.mark.parametrize("seed", quick_first([1, 5017, *range(2, 20)], quick=1, ci=4))
def test_random_histories_keep_all_guarantees_when_event_loops_write_themselves(
    seed: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(SimDisk, "at_once", True)
    assert not simulate(seed).violations


@pytest.mark.parametrize("number", quick_first(range(30), quick=0, ci=4))
def test_random_histories_keep_all_guarantees_on_other_file_systems(number: int) -> None:
    report = simulate(ALWAYS_HABITS_FROM + number)
    assert not report.violations
    assert report.habits


@pytest.mark.long
def test_a_seed_always_gives_the_same_history() -> None:
    """In another process, with different string hashes, every byte and every time is the same."""
    seeds = (4, 12)
    here = [simulate(seed, digest=True).digest for seed in seeds]
    command = [sys.executable, "-m", "dev.simulation.cluster", "--digest"]
    for seed in seeds:
        command += ["--seed", str(seed)]
    for hash_seed in ("1", "2024"):
        there = subprocess.run(
            command,
            cwd=ROOT,
            env={**os.environ, "PYTHONHASHSEED": hash_seed},
            capture_output=True,
            text=True,
            check=True,
            timeout=300,
        )
        assert there.stdout.split() == here
