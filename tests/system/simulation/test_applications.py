"""Programs with drawn options process every record, and fail without the consumer's safeguards."""

from __future__ import annotations

import pytest

from dev.simulation.cluster.applications.run import PERIOD, run_applications
from dev.simulation.cluster.applications.safeguards import ROWS
from dev.simulation.cluster.safeguards import SAFEGUARDS, without


@pytest.mark.parametrize("seed", [11, 131, 166, 186, 641, 1798561996])
def test_a_group_processes_every_record(seed):
    assert run_applications(seed) == []


@pytest.mark.long
@pytest.mark.timeout(900)
@pytest.mark.parametrize("row", ROWS, ids=lambda row: row.name)
def test_the_programs_fail_without_a_safeguard(row):
    seeds = range(row.seed, row.seed + 150 * PERIOD, PERIOD)
    with without(SAFEGUARDS[row.name]):
        failing = next(filter(run_applications, seeds), None)
    assert failing is not None
    assert run_applications(failing) == []
