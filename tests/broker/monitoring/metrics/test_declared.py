"""The declared metrics, and the page generated from them."""

from __future__ import annotations

from pathlib import Path

import pytest
from click.testing import CliRunner

import pegel_broker.node.installed  # noqa: F401 (add-ons declare metrics too)
from grafana.document import document
from pegel_broker.monitoring.metrics import declared as d
from pegel_broker.node.server_command import server
from pegel_deploy.local_cluster import layout
from tests.deploy.local_cluster.fake_ports import Anywhere

ROOT = Path(__file__).resolve().parents[4]


def test_every_label_has_a_limit() -> None:
    used = {label for metric in d.BROKER for label in metric.labels}
    assert used == set(d.LABELS)


def test_metrics_use_base_units_and_no_forbidden_labels() -> None:
    for metric in d.BROKER:
        assert not {"client_id", "address", "peer"} & set(metric.labels), metric.name
        assert not {"group", "partition"} <= set(metric.labels), metric.name
        assert not metric.name.endswith(("_ms", "_kb", "_mb", "_percent", "_minutes")), metric.name


@pytest.mark.linux("the page lists the process metrics of Linux")
def test_the_document_matches_the_declarations() -> None:
    """``make docs`` writes it."""
    assert (ROOT / "docs/reference/metrics.md").read_text() == document()


def test_the_document_says_where_the_metrics_are(tmp_path: Path) -> None:
    nodes = layout.plan(tmp_path, 3, None, None, None, Anywhere()).nodes
    ports = [place.http for place in nodes.values()]
    assert f"on ports {ports[0]} to {ports[-1]}" in " ".join(document().split())


def test_the_command_line_lists_every_metric() -> None:
    output = CliRunner().invoke(server, ["--list-metrics"]).output
    for metric in d.BROKER:
        assert metric.name in output
