"""Measurements of consumer groups and share groups."""

from __future__ import annotations

import pytest
from click.testing import CliRunner

from pegel.testing import LocalCluster
from pegel_bench import cli
from tests.bench.running import rows_of


def test_each_member_needs_a_partition() -> None:
    result = CliRunner().invoke(cli.bench, ["rebalance", "--members", "9", "--partitions", "9"])
    assert result.exit_code == 2
    assert "each member needs a partition" in result.output


@pytest.mark.nightly
@pytest.mark.process
def test_one_more_member_and_many_workers() -> None:
    with LocalCluster(brokers=1) as cluster:
        joins = rows_of(
            "rebalance",
            "-b",
            cluster.bootstrap,
            "--members",
            "3",
            "--partitions",
            "8",
            "--rate",
            "50",
            "--seconds",
            "1",
            "--warm-up",
            "0",
        )
        (worked,) = rows_of(
            "queue",
            "-b",
            cluster.bootstrap,
            "--workers",
            "20",
            "--jobs",
            "5000",
            "--seconds",
            "1",
            "--warm-up",
            "0.1",
        )
    assert [row["case"]["protocol"] for row in joins] == ["classic", "consumer"]
    for row in joins:
        assert row["figures"]["moved"] == row["figures"]["needed"] == 2
        assert row["figures"]["lost"] == 0
        assert row["verified"]
    assert worked["verified"]
    assert worked["figures"]["acknowledged"] > 0
    assert worked["figures"]["doubled"] == 0
