"""Rules and alerts: promtool accepts them, and each alert has a section in the runbook."""

from __future__ import annotations

import re
import subprocess

import click
import pytest
import yaml

from dev.support.prometheus import RULES, alert_rules, quicker, tool
from grafana.programs import ROOT
from pegel_tools.cli.main import pegel

PROMETHEUS = ROOT / "grafana" / "prometheus"


def _promtool(*arguments: str) -> str:
    done = subprocess.run(
        [tool("promtool"), *arguments], capture_output=True, text=True, check=False, cwd=PROMETHEUS
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.mark.prometheus
def test_promtool_accepts_rules_and_configuration() -> None:
    _promtool("check", "rules", *(str(path) for path in sorted(RULES.glob("*.yml"))))
    _promtool("check", "config", str(PROMETHEUS / "prometheus.yml"))


@pytest.mark.prometheus
def test_every_alert_fires_and_clears_in_promtools_tests() -> None:
    path = PROMETHEUS / "tests" / "alerts.yml"
    tested = [test["name"] for test in yaml.safe_load(path.read_text())["tests"]]
    assert tested == [alert["alert"] for alert in alert_rules()]
    _promtool("test", "rules", str(path))


def test_every_alert_has_a_severity_and_a_runbook_link() -> None:
    alerts = alert_rules()
    assert len({alert["alert"] for alert in alerts}) == len(alerts) > 0
    for alert in alerts:
        assert alert["labels"]["severity"] in {"critical", "warning"}
        assert set(alert["annotations"]) == {"summary", "description", "runbook"}


def test_every_alert_has_a_section_in_the_runbook_and_every_section_an_alert() -> None:
    text = (ROOT / "docs" / "runbook.md").read_text()
    sections = re.split(r"^## (Pegel\w+)$", text, flags=re.MULTILINE)[1:]
    found = dict(zip(sections[::2], sections[1::2], strict=True))
    names = [alert["alert"] for alert in alert_rules()]
    assert list(found) == names
    for name, body in found.items():
        for part in ("**Means.**", "**Look.**", "**Do.**"):
            assert part in body, f"{name} lacks {part}"
    for alert in alert_rules():
        assert alert["annotations"]["runbook"] == f"docs/runbook.md#{alert['alert'].lower()}"


def test_alerts_metrics_and_settings_named_in_the_runbook_exist() -> None:
    import pegel_broker.node.installed  # noqa: F401 (add-ons declare metrics too)
    from pegel.metrics.clients import CLIENTS
    from pegel_broker.monitoring.metrics.declared import BROKER
    from pegel_tools.exporter.declared import EXPORTER

    text = (ROOT / "docs" / "runbook.md").read_text()
    known = {metric.name for catalogue in (BROKER, EXPORTER, CLIENTS) for metric in catalogue}
    assert set(re.findall(r"(?<!:)\bpegel_\w+", text)) <= known
    mentioned = set(re.findall(r"\bPegel[A-Z]\w+", text))
    assert mentioned <= {alert["alert"] for alert in alert_rules()}


def test_commands_in_the_runbook_exist_with_their_options() -> None:
    text = (ROOT / "docs" / "runbook.md").read_text()
    found = re.findall(r"^\$ (pegel [^#\n]+)|`(pegel [^`]+)`", text, re.MULTILINE)
    commands = {(one or other).strip() for one, other in found}
    assert len(commands) > 8
    for command in sorted(commands):
        context = click.Context(pegel)
        resolved: click.Command = pegel
        rest = command.split()[1:]
        while isinstance(resolved, click.Group) and rest:
            child = resolved.get_command(context, rest[0])
            assert child is not None, command
            resolved, rest = child, rest[1:]
        options = {name for parameter in resolved.params for name in parameter.opts}
        assert {word for word in rest if word.startswith("-")} <= options, command


def test_accelerated_rules_keep_their_expressions() -> None:
    text = "expr: rate(x[5m]) > 0.1 and y offset 10m > 3\n    for: 1m\n    interval: 15s"
    made = quicker(text, 20)
    assert made == "expr: rate(x[15s]) > 0.1 and y offset 30s > 3\n    for: 3s\n    interval: 1s"


def test_only_alerts_about_past_events_or_missing_series_end_when_their_series_do() -> None:
    for alert in alert_rules():
        is_about_the_past = re.search(
            r"increase\(|changes\(| offset |absent\(|1h]\) ==", alert["expr"]
        )
        assert "keep_firing_for" in alert or is_about_the_past, alert


def test_no_rule_reads_alerts_or_matches_series_across_clusters() -> None:
    for path in RULES.glob("*.yml"):
        assert "ALERTS" not in path.read_text()
        for labels in re.findall(r"\b(?:on|by) \(([^)]+)\)", path.read_text()):
            assert labels.startswith("cluster, job")
