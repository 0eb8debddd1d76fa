"""Programs with drawn options process every record, and fail without the consumer's safeguards."""

from __future__ import annotations

import pytest

from dev.safeguards.patcher import without
from dev.safeguards.table import SAFEGUARDS, names_with
from dev.simulation.cluster.applications.run import PERIOD, run_applications
from dev.support.tiers import marked, quick_first


@pytest.mark.parametrize("seed", quick_first([11, 131, 166, 186, 641, 1798561996], quick=1))
def test_a_group_processes_every_record(seed):
    assert run_applications(seed) == []


@pytest.mark.long
@pytest.mark.timeout(900)
@pytest.mark.parametrize(
    "name",
    marked(
        names_with("applications_seed"),
        pytest.mark.nightly,
        except_for=["a new group commits where it starts"],
    ),
)
def test_the_programs_fail_without_a_safeguard(name):
    first = SAFEGUARDS[name].applications_seed
    seeds = range(first, first + 150 * PERIOD, PERIOD)
    with without(SAFEGUARDS[name]):
        failing = next(filter(run_applications, seeds), None)
    assert failing is not None
    assert run_applications(failing) == []
