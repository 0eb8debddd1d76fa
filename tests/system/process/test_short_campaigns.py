"""``pegel chaos`` and ``pegel soak`` work at all; later tiers run them for longer."""

import json

import pytest

from dev.support.in_process import output_of
from dev.support.processes import PATIENT
from pegel_tools.cli.main import pegel

pytestmark = pytest.mark.process


def report_of(*arguments):
    return json.loads(output_of(pegel, *arguments, "--json"))


def test_a_round_of_chaos_loses_nothing():
    found = report_of("chaos", "--rounds", "1", "--partitions", "1", "--faults", "kill-leader")
    (only,) = found["rounds"]
    assert only["findings"] == []
    assert min(only["acknowledged"], only["read"]) > 0


def test_a_short_soak_loses_nothing():
    settings = [f"--set={name}={value}" for name, value in PATIENT.items()]
    found = report_of("soak", "--minutes", "0.1", "--rate", "100", *settings)
    assert found["findings"] == []
    assert found["acknowledged"] > 0
