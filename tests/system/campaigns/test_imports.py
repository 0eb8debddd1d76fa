"""However an import ends, its records are stored, or the program says that they are not."""

from __future__ import annotations

import math

import pytest

from dev.campaigns.imports.program import Import
from dev.campaigns.imports.troubles import End, Plan, judge, run


def test_the_judge_objects_to_a_silent_loss():
    job = Import("", "sync", "client-block", 10, 120.0)
    assert judge("quota", job, End(0, 1.0, "", stored=10), Plan()) == []
    assert len(judge("quota", job, End(0, 1.0, "", stored=9), Plan())) == 3
    assert judge("dead", job, End(1, 1.0, "1 record not acknowledged", stored=9), Plan()) == []


@pytest.mark.ci
@pytest.mark.process
def test_imports_outlast_a_pause(tmp_path):
    plan = Plan(records=1000, pause=6.0, ways=["client-block", "dropped", "unclosed"])
    assert run(tmp_path, "pause", plan) == []


@pytest.mark.nightly
@pytest.mark.process
@pytest.mark.parametrize("trouble", ["pause", "dead", "interrupted"])
def test_every_way_to_end(tmp_path, trouble):
    timeout = 20.0 if trouble == "dead" else 120.0
    assert run(tmp_path, trouble, Plan(1000, delivery_timeout=timeout, prompt=math.inf)) == []
