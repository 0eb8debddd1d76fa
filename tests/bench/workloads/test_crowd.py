"""``pegel bench crowd`` and ``clients``: all clients take part, and the results are checked."""

from __future__ import annotations

import signal
from typing import Any

import pytest
from click.testing import CliRunner

from pegel.testing import LocalCluster
from pegel_bench import cli
from pegel_bench.workloads import crowd
from tests.bench.running import bench, finished, rows_of

ALL = {"clients": [1000], "groups": [1000], "partitions": [10000]}


@pytest.mark.parametrize(
    ("arguments", "measured", "first_line"),
    [
        ("", ALL, "1,000 producers with as many consumers; 1,000 groups; 10,000 partitions"),
        ("--clients 50", {"clients": [50]}, "50 producers with as many consumers"),
        ("--clients 0 --groups 5,1000", {"groups": [5, 1000]}, "5, 1,000 groups"),
        ("--clients 0", {**ALL, "clients": []}, "1,000 groups; 10,000 partitions"),
    ],
)
def test_a_single_crowd_can_be_selected(
    arguments: str,
    measured: dict[str, list[int]],
    first_line: str,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    found: dict[str, list[int]] = {}

    def run(options: Any, work: Any, about: str) -> None:
        assert about == f"to measure: {first_line}"
        work(None)

    monkeypatch.setattr(cli.scale, "run", run)
    for name in ALL:
        monkeypatch.setattr(
            crowd, name, lambda _, spec, counts, name=name: found.update({name: counts})
        )
    result = CliRunner().invoke(cli.bench, ["crowd", *arguments.split()], catch_exceptions=False)
    assert result.exit_code == 0, result.output
    assert {k: v for k, v in found.items() if v} == {k: v for k, v in measured.items() if v}


@pytest.mark.nightly
@pytest.mark.process
async def test_ctrl_c_ends_a_crowd_of_partitions_at_once_with_a_message() -> None:
    # Each number takes seconds: even a test that stood still for a while interrupts the first.
    process = await bench("crowd", "--partitions", "10,11,12,13", "--brokers", "1")
    assert process.stdout is not None
    while b"waiting for quiet" not in (line := await process.stdout.readline()):
        assert line
    process.send_signal(signal.SIGINT)
    code, out, err = await finished(process)
    assert code == 130, err
    assert "stopping the brokers …" in out
    assert "nan" not in out
    assert "13 partitions: " not in out  # the rest is omitted
    assert err == "pegel: interrupted: the results above are partial\n"


@pytest.mark.nightly
@pytest.mark.process
def test_crowds_of_clients_groups_and_partitions() -> None:
    clients, groups, partitions = rows_of(
        "crowd",
        "--clients",
        "20",
        "--groups",
        "20",
        "--partitions",
        "40",
        "--seconds",
        "2",
        "--warm-up",
        "0",
    )
    assert clients["figures"]["acknowledged"] == 40
    assert clients["figures"]["consumed_max_ms"] > 0
    assert groups["figures"]["requests"] == 80
    assert groups["figures"]["acknowledged"] == 40  # the others were heartbeats
    for row in (clients, groups):
        assert row["verified"]
        assert row["figures"]["cpu_percent"] > 0
    assert {"written_s", "metadata_ms", "gap_ms", "back_s"} <= partitions["figures"].keys()


@pytest.mark.nightly
@pytest.mark.process
def test_every_client_library_writes_and_reads_everything() -> None:
    with LocalCluster(brokers=1) as cluster:
        options = ("clients", "-b", cluster.bootstrap, "--records", "20000")
        rows = rows_of(*options)
        lines = rows_of(
            *options, "--lines", "--doing", "send_soon,records", "--stored-bytes", "600"
        )
    assert (len(rows), len(lines)) == (32, 8)
    for row in rows + lines:
        assert row["verified"]
        assert row["figures"]["records_per_s"] > 0
    watched = [row for row in rows + lines if "standstill_ms" in row["figures"]]
    assert {row["case"]["client"] for row in watched} == {"pegel", "aiokafka"}
