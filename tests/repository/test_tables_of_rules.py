"""The tables that explain what servers do agree with the code and the tests."""

import re
from pathlib import Path

import pytest

from pegel_broker.replication.partition import standing

pytestmark = pytest.mark.ci

ROOT = Path(__file__).resolve().parents[2]


def rows(page):
    lines = (ROOT / page).read_text().splitlines()
    return [line[2:-2].split(" | ") for line in lines if line.startswith("| ")]


def test_the_brokers_page_shows_each_standing_with_its_rules():
    shown = {row[0]: row[1:] for row in rows("broker/README.md") if len(row) == 8}
    del shown["standing"]
    assert shown == {
        one.name: [rule.name.lower() for rule in one[1:]]
        for one in vars(standing).values()
        if isinstance(one, standing.Standing)
    }


def test_each_automatic_action_names_a_test_of_its_harmless_event():
    sources = "".join(path.read_text() for path in ROOT.glob("tests/**/test_*.py"))
    _, *actions = (row for row in rows("docs/contributing/automatic-actions.md") if len(row) == 5)
    named = {re.search(r"test_\w+", row[-1])[0] for row in actions}
    assert named - set(re.findall(r"def (test_\w+)", sources)) == set()
