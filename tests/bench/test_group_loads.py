"""Measurements of consumer groups and share groups, and of queues beside Celery."""

from __future__ import annotations

from pathlib import Path

import pytest
from click.testing import CliRunner

from dev.measure.celery.__main__ import Note, measure, rate, run_rounds, table
from dev.measure.celery.sides import Side, pegel_side
from pegel.testing import LocalCluster
from pegel_bench import cli
from tests.bench.test_crowd import rows_of


def test_each_member_needs_a_partition() -> None:
    result = CliRunner().invoke(cli.bench, ["rebalance", "--members", "9", "--partitions", "9"])
    assert result.exit_code == 2
    assert "each member needs a partition" in result.output


def test_jobs_count_from_when_every_worker_has_begun() -> None:
    slow = [Note(0, 10.0, 2), Note(0, 12.0, 2)]
    quick = [Note(0, 1 + number / 2, 1) for number in range(23)]  # until 12.0
    assert rate([*quick, *slow]) == pytest.approx(5 / 2)


def test_sides_take_turns_and_the_table_has_their_medians() -> None:
    asked: list[str] = []

    def take(side: Side) -> dict[str, float]:
        asked.append(side.name)
        return {"jobs a second": len(asked)}

    results = run_rounds([Side("Pegel", [], []), Side("Celery", [], [])], 3, take)
    assert asked == ["Pegel", "Celery", "Celery", "Pegel", "Pegel", "Celery"]
    assert table(results).splitlines()[-1] == "| jobs a second | 4 | 3 | 0.83 |"


@pytest.mark.long
@pytest.mark.process
def test_the_jobs_of_a_queue_are_measured(tmp_path: Path) -> None:
    with pegel_side(2) as side:
        for _ in range(2):
            assert all(measure(side, tmp_path, 100, 50.0, 0.5).values())


@pytest.mark.long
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
