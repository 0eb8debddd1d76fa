"""Every expression in every panel, rule and alert, run by a real Prometheus with a cluster."""

from __future__ import annotations

import re
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from dev.support.node import free_port
from dev.support.prometheus import RULES, Stack
from dev.support.waiting import wait_until
from grafana.boards import BOARDS
from grafana.panels import Panel
from pegel.testing import LocalCluster
from pegel_addons.mirror.running.metrics import MIRROR
from tests.grafana.expressions import filled_in
from tests.grafana.load import Load

pytestmark = [pytest.mark.process, pytest.mark.prometheus]


def _panels() -> list[tuple[str, str, str]]:
    """Title, expression and the reason why it may be empty, for dashboards whose jobs run here."""
    return [
        (f"{board.title}: {panel.title}", filled_in(query.expr), query.silent)
        for board in BOARDS
        if board.job in JOBS
        for panel in board.panels
        if isinstance(panel, Panel)
        for query in panel.queries
    ]


JOBS = {"pegel", "pegel-exporter", "pegel-clients", "pegel-bench"}
# A group that keeps up may have no unread records whenever its coordinator looks.
OF_UNREAD_RECORDS = "pegel_group_retention_used_ratio"


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Stack, Load]]:
    directory: Path = tmp_path_factory.mktemp("prometheus")
    settings = {"group.initial.rebalance.delay.ms": "100", "offsets.topic.num.partitions": "4"}
    with LocalCluster(brokers=3, settings=settings) as cluster:
        exporter_port, bench_port = free_port(), free_port()
        commands = (
            ("exporter", "--listen", f"127.0.0.1:{exporter_port}", "--interval", "0.5"),
            (
                "bench",
                "end-to-end",
                "--rate",
                "200",
                "--seconds",
                "200",
                "--partitions",
                "1",
                "--acks",
                "1",
                "--prometheus",
                f"{bench_port}",
            ),
        )
        processes = [
            subprocess.Popen(
                [sys.executable, "-m", "pegel", *command, "-b", cluster.bootstrap],
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
            )
            for command in commands
        ]
        try:
            with Load(cluster.bootstrap) as load:
                targets = {
                    "pegel": [node.http for node in cluster.nodes.values()],
                    "pegel-exporter": [f"127.0.0.1:{exporter_port}"],
                    "pegel-clients": [load.address],
                    "pegel-bench": [f"127.0.0.1:{bench_port}"],
                }
                with Stack(directory, targets, speed=20) as started:
                    wait_until(lambda: started.up() == 6, "all targets are scraped", pause=0.1)
                    load.run(12.0)
                    yield started, load
        finally:
            for process in processes:
                process.send_signal(signal.SIGTERM)
            for process in processes:
                process.wait(30)


@pytest.fixture
def stack(site: tuple[Stack, Load]) -> Stack:
    return site[0]


def test_every_panel_has_data_or_a_reason_why_not(stack: Stack) -> None:
    silent = []
    for title, expression, why in _panels():
        if not stack.query(expression) and not why:
            silent.append(f"{title}: {expression}")
    assert not silent, "\n".join(silent)


def test_every_rule_can_be_evaluated_and_no_alert_fires(stack: Stack) -> None:
    for path in sorted(RULES.glob("*.yml")):
        for group in yaml.safe_load(path.read_text())["groups"]:
            for rule in group["rules"]:
                stack.query(rule["expr"])
    assert not stack.firing()


def test_alerts_use_existing_series(stack: Stack) -> None:
    """An alert on an unknown metric would never fire."""
    names = {
        name
        for path in RULES.glob("*.yml")
        for group in yaml.safe_load(path.read_text())["groups"]
        for rule in group["rules"]
        for name in re.findall(r"\b(?:pegel|process|kafka)_\w+|\b\w+:pegel_[\w:]+", rule["expr"])
    }
    assert len(names) > 25
    # This cluster has no certificates, backups, damage, losses, failed jobs, slow or asynchronous
    # broker, mirror or reassignment.
    absent = {
        "pegel_certificate_expiry_timestamp_seconds",
        "pegel_controller_partition_reassigning",
        "pegel_group_lost_records",
        "pegel_last_backup_timestamp_seconds",
        "pegel_async_replica_lag_seconds",
        "pegel_log_damaged_replica",
        "pegel_partition_reassignment_remaining_bytes",
        "pegel_share_group_failed_records_total",
        "pegel_slow_broker_held_up_seconds",
    }
    absent |= names & {metric.name for metric in MIRROR}
    names.remove("pegel_memory_limit_bytes")  # That depends on the machine.
    names.remove(OF_UNREAD_RECORDS)
    assert {name for name in names if not stack.query(name)} == absent


def test_a_group_that_falls_behind_has_a_series_for_its_unread_records(site) -> None:
    stack, load = site
    load.stop_reading()
    try:
        wait_until(lambda: stack.query(OF_UNREAD_RECORDS), "the series exists", pause=0.2)
    finally:
        load.read_on()


def test_variables_of_the_dashboards_have_values(stack: Stack) -> None:
    for board in BOARDS:
        if board.job in JOBS:
            found = stack.query(board.probe)
            assert found, board.title
            assert {"cluster", "job", "instance"} <= set(found[0]["metric"])
            assert {r["metric"]["job"] for r in found} == {board.job}
