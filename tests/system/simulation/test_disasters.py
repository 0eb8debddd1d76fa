"""Lost disks, lost metadata and cloned machines: one cluster serves, no last copy is deleted."""

from __future__ import annotations

import pytest

from dev.simulation.cluster.disasters import DISASTERS, disaster_of, run_disaster
from dev.support.tiers import marked


@pytest.mark.parametrize("name", marked(DISASTERS, pytest.mark.ci, except_for=["founder"]))
def test_a_disaster_breaks_no_promise(name: str) -> None:
    assert run_disaster(name, seed=1) == []


def test_the_first_seeds_have_every_disaster() -> None:
    assert {disaster_of(seed) for seed in range(40)} == {*DISASTERS, None}
