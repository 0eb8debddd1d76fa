"""The tests of all alerts again, in a Prometheus that differs from that of ``pegel monitor``."""

from __future__ import annotations

import json
import re

import pytest
import yaml

from dev.support.prometheus import RULES
from grafana.programs import ROOT
from tests.grafana.promtool import run_tests, series

pytestmark = pytest.mark.prometheus


def samples(values):
    """Expand promtool's notation."""
    found = []
    for word in values.split():
        if gap := re.fullmatch(r"_x(\d+)", word):
            found += ["_"] * int(gap[1])
        elif run := re.fullmatch(r"(-?[\d.]+)([+-][\d.]+)?x(\d+)", word):
            found += [str(float(run[1]) + n * float(run[2] or 0)) for n in range(int(run[3]) + 1)]
        else:
            found.append(word)
    return found


def scrapes_every_minute(test, rules):
    assert test["interval"] == "15s"
    test["interval"] = "1m"
    for one in test["input_series"]:
        one["values"] = " ".join(samples(one["values"])[::4])


def added_labels(test, rules):
    for rule in rules:
        if "alert" in rule:
            rule["labels"]["team"] = "platform"
    for one in test["input_series"]:
        one["series"] = re.sub(r'instance=("\w+")', r'\g<0>,pod=\1,env="prod"', one["series"])


def two_clusters(test, rules):
    """The other cluster has the same instances, and stays as healthy as the first one begins."""
    for one in list(test["input_series"]):
        first, second, *_ = samples(one["values"])
        if first != "_" and 'cluster="c"' in one["series"]:
            name = one["series"].replace('cluster="c"', 'cluster="healthy"')
            values = f"{first}{float(second) - float(first):+}x400"
            test["input_series"].append({"series": name, "values": values})
    ever = 'count_over_time(ALERTS{cluster="healthy"}[2h])'
    test["promql_expr_test"].append({"expr": ever, "eval_time": "92m", "exp_samples": []})


@pytest.mark.parametrize("change", [scrapes_every_minute, added_labels, two_clusters])
def test_every_alert_fires_and_clears(tmp_path, change):
    tests = yaml.safe_load((RULES.parent / "tests" / "alerts.yml").read_text())["tests"]
    groups = [g for path in RULES.glob("*.yml") for g in yaml.safe_load(path.read_text())["groups"]]
    for test in tests:
        change(test, [rule for group in groups for rule in group["rules"]])
    (tmp_path / "rules.yml").write_text(json.dumps({"groups": groups}))
    run_tests(tmp_path, [tmp_path / "rules.yml"], tests)


def test_batch_jobs_can_be_exempted_as_the_manual_says(tmp_path):
    manual = (ROOT / "docs" / "operations" / "monitoring.md").read_text()
    (exemption,) = re.findall(r"^unless on .*", manual, re.MULTILINE)
    recording = yaml.safe_load((RULES / "recording.yml").read_text())
    for rule in recording["groups"][0]["rules"]:
        if rule["record"] == "group:pegel_waiting_seconds:max":
            rule["expr"] += f" {exemption}"
    (tmp_path / "recording.yml").write_text(json.dumps(recording))
    alerts = {"billing": 3, "nightly-import": 1}  # the job has only the one for lost records
    given = [
        {"series": series(f"pegel_group_{name}", group=group, topic="t"), "values": "60+60x30"}
        for group in alerts
        for name in ("waiting_seconds", "lag_records", "lost_records")
    ]
    checks = [
        {
            "eval_time": "30m",
            "expr": f'count(ALERTS{{group="{group}"}})',
            "exp_samples": [{"labels": "{}", "value": count}],
        }
        for group, count in alerts.items()
    ]
    test = {"interval": "1m", "input_series": given, "promql_expr_test": checks}
    run_tests(tmp_path, [tmp_path / "recording.yml", RULES / "alerts.yml"], [test])
