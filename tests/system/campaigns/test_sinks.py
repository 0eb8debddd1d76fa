"""The manual's database sink, and a loop beside confluent-kafka, lose no row under faults."""

from __future__ import annotations

from contextlib import closing

import pytest

from dev.campaigns.sinks.events import check_recipe, compare_losses
from dev.campaigns.sinks.table import Table, Tally, tally


def test_missing_and_doubled_rows_are_counted(tmp_path):
    with closing(Table(tmp_path / "rows.db")) as table:
        table.store([(0, 0, b"a"), (0, 0, b"a")])
    assert tally(tmp_path / "rows.db", [b"a", b"b", b"c"]) == Tally(3, missing=2, doubled=1)


@pytest.mark.nightly
@pytest.mark.process
@pytest.mark.parametrize("offsets", ["database", "group"])
def test_the_recipe_fills_its_database(tmp_path, offsets):
    assert check_recipe(tmp_path, offsets) == []


@pytest.mark.nightly
@pytest.mark.process
def test_a_loop_with_automatic_commits_loses_nothing(tmp_path):
    assert compare_losses(tmp_path, "each_batch") == []
