"""``make monitor``: its configuration is the committed one, and all its processes start and
stop."""

from __future__ import annotations

import argparse
import json
import os
import re
import signal
import subprocess
import sys
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import psutil
import pytest
import yaml

from grafana import configuration, programs
from grafana.monitor import Monitor
from tests.grafana.stack import RULES, Stack
from tests.grafana.theatre import MARKS
from tests.grafana.tools import ROOT, tool

NODES = ["127.0.0.1:1", "127.0.0.1:2"]
EXPORTER = ["127.0.0.1:3"]
ALERTMANAGER = "127.0.0.1:4"
TARGETS = {"pegel": NODES, "pegel-exporter": EXPORTER}


def without_addresses(config: dict[str, Any]) -> dict[str, Any]:
    """Everything that must be the same wherever the cluster runs."""
    found: dict[str, Any] = yaml.safe_load(yaml.safe_dump(config))
    for entry in (*found["scrape_configs"], *found["alerting"]["alertmanagers"]):
        for static in entry["static_configs"]:
            static["targets"] = len(static["targets"]) > 0
    found["rule_files"] = [
        sorted(
            str(path)
            for path in configuration.PROMETHEUS.glob(
                pattern.removeprefix(f"{configuration.PROMETHEUS}/")
            )
        )
        for pattern in found["rule_files"]
    ]
    return found


def test_the_configuration_differs_from_the_committed_file_only_in_addresses() -> None:
    committed = configuration.committed()
    text = configuration.text(configuration.running(committed, TARGETS, ALERTMANAGER))
    running = yaml.safe_load(text)
    assert without_addresses(running) == without_addresses(committed)
    found = {
        job["job_name"]: job["static_configs"][0]["targets"] for job in running["scrape_configs"]
    }
    was = {
        job["job_name"]: job["static_configs"][0]["targets"] for job in committed["scrape_configs"]
    }
    assert found == was | TARGETS
    (manager,) = running["alerting"]["alertmanagers"]
    assert manager["static_configs"] == [{"targets": [ALERTMANAGER]}]


def test_changes_of_the_committed_file_take_effect() -> None:
    """Not only its current content."""
    changed = configuration.committed()
    changed["global"]["scrape_timeout"] = "4s"
    changed["rule_files"].append("more/*.yml")
    changed["scrape_configs"][0]["metric_relabel_configs"] = [{"action": "drop"}]
    changed["scrape_configs"][0]["static_configs"][0]["labels"]["site"] = "a"
    changed["scrape_configs"].append(
        {"job_name": "other", "static_configs": [{"targets": ["elsewhere:1"]}]}
    )
    running = configuration.running(changed, TARGETS, ALERTMANAGER)
    assert without_addresses(running) == without_addresses(changed)
    assert running["scrape_configs"][-1] == changed["scrape_configs"][-1]


def test_without_alertmanager_prometheus_is_not_configured_to_use_one() -> None:
    committed = configuration.committed()
    running = configuration.running(committed, TARGETS, None)
    assert set(committed) - set(running) == {"alerting"}


def test_a_job_missing_in_the_file_is_rejected() -> None:
    with pytest.raises(ValueError, match=r"prometheus\.yml has no job pegels"):
        configuration.running(configuration.committed(), {"pegels": NODES}, None)


@pytest.mark.prometheus
@pytest.mark.parametrize("alertmanager", [ALERTMANAGER, None])
def test_promtool_accepts_the_configuration(tmp_path: Path, alertmanager: str | None) -> None:
    path = tmp_path / "prometheus.yml"
    running = configuration.running(configuration.committed(), TARGETS, alertmanager)
    path.write_text(configuration.text(running))
    done = subprocess.run(
        [tool("promtool"), "check", "config", str(path)],
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert f"{len(list(RULES.glob('*.yml')))} rule files found" in done.stdout


def test_a_missing_program_is_reported_with_how_to_install_it(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setattr(programs, "find", lambda _name: None)
    monitor = Monitor(tmp_path, argparse.Namespace(), lambda: False)
    address, told = monitor._start_alertmanager()
    assert address is None
    assert "make monitor FETCH=1" in told
    assert "grafana/dashboards" in monitor._start_grafana("127.0.0.1:9090")


# -- all of it


@dataclass(frozen=True)
class Running:
    process: subprocess.Popen[str]
    addresses: dict[str, list[str]]  # by the text before them
    temporary: Path


@contextmanager
def monitor(directory: Path) -> Iterator[Running]:
    """Runs ``make monitor`` on free ports, as from a terminal: in its own process group."""
    temporary = directory / "tmp"
    temporary.mkdir()
    ports = " ".join(
        f"--{name}-port 0" for name in ("base", "prometheus", "alertmanager", "exporter", "grafana")
    )
    process = subprocess.Popen(
        # The environment of this test, whatever its name.
        [
            "make",
            f"VENV={sys.prefix}",
            "-o",
            f"{sys.prefix}/.complete",
            "monitor",
            f"ARGS={ports} --data-dir {directory / 'data'}",
        ],
        cwd=ROOT,
        env={**os.environ, "TMPDIR": str(temporary)},
        stdout=subprocess.PIPE,
        text=True,
        start_new_session=True,
    )
    try:
        assert process.stdout is not None
        told: dict[str, list[str]] = {}
        for line in iter(process.stdout.readline, ""):
            if line.startswith("Ctrl-C"):
                break
            name, _, rest = line.partition(" ")
            told[name] = re.findall(r"https?://[^\s,)]+", rest)
        assert {"cluster", "nodes", "exporter", "Prometheus", "Alertmanager"} <= set(told)
        yield Running(process, told, temporary)
    finally:
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGTERM)
            process.wait(60)


def read(url: str) -> Any:
    with urllib.request.urlopen(url, timeout=10) as answer:
        return json.load(answer)


def ends(running: Running, how: signal.Signals, group: bool) -> None:
    """Checks that nothing is left: no process, no listener, no file."""
    started = psutil.Process(running.process.pid).children(recursive=True)
    assert len(started) >= 7  # itself, the cluster and its nodes, exporter, two of Prometheus
    (os.killpg if group else os.kill)(running.process.pid, how)
    running.process.wait(60)
    _, alive = psutil.wait_procs(started, timeout=10)
    assert not alive
    assert not list(running.temporary.iterdir())
    for url in (one for told in running.addresses.values() for one in told):
        with pytest.raises(OSError, match="refused"):
            urllib.request.urlopen(url, timeout=5)


class TestRuns:
    pytestmark = MARKS

    def test_everything_starts_and_ends_with_sigterm(self, tmp_path: Path) -> None:
        with monitor(tmp_path) as running:
            addresses = running.addresses
            prometheus, alerts = addresses["Prometheus"]
            for page in (prometheus, alerts):  # for humans
                with urllib.request.urlopen(page, timeout=10) as answer:
                    assert b"<html" in answer.read()

            def up() -> dict[str, int]:
                found: dict[str, int] = {}
                for target in read(f"{prometheus}api/v1/targets")["data"]["activeTargets"]:
                    job = target["labels"]["job"]
                    found[job] = found.get(job, 0) + (target["health"] == "up")
                return found

            Stack.until(
                # Nothing measures it, and there is no application.
                lambda: (
                    up() == {"pegel": 3, "pegel-exporter": 1, "pegel-bench": 0, "pegel-clients": 0}
                ),
                "all targets are up",
            )
            self._rules_are_ours(prometheus)
            self._configuration_is_ours(prometheus)
            self._alertmanager_is_known(prometheus, addresses["Alertmanager"][0])
            for node in addresses["nodes"]:
                assert read(f"{node}readyz") == {"ready": True}
            with urllib.request.urlopen(addresses["exporter"][0], timeout=10) as answer:
                assert b"kafka_brokers 3" in answer.read()
            ends(running, signal.SIGTERM, group=False)  # from a supervisor: to make only

    def _rules_are_ours(self, prometheus: str) -> None:
        wanted = {
            group["name"]: len(group["rules"])
            for path in RULES.glob("*.yml")
            for group in yaml.safe_load(path.read_text())["groups"]
        }
        groups = read(f"{prometheus}api/v1/rules")["data"]["groups"]
        assert {group["name"]: len(group["rules"]) for group in groups} == wanted

        def healthy() -> bool:
            groups = read(f"{prometheus}api/v1/rules")["data"]["groups"]
            return {rule["health"] for group in groups for rule in group["rules"]} == {"ok"}

        Stack.until(healthy, "every rule was evaluated")

    def _configuration_is_ours(self, prometheus: str) -> None:
        """As Prometheus itself reports it, with defaults."""
        told = yaml.safe_load(read(f"{prometheus}api/v1/status/config")["data"]["yaml"])
        committed = configuration.committed()
        assert committed["global"].items() <= told["global"].items()
        labels = [
            (job["job_name"], job["static_configs"][0]["labels"]) for job in told["scrape_configs"]
        ]
        assert labels == [
            (job["job_name"], job["static_configs"][0]["labels"])
            for job in committed["scrape_configs"]
        ]

    def _alertmanager_is_known(self, prometheus: str, address: str) -> None:
        def known() -> list[str]:
            found = read(f"{prometheus}api/v1/alertmanagers")["data"]["activeAlertmanagers"]
            return [one["url"] for one in found]

        Stack.until(lambda: known() == [f"{address}api/v2/alerts"], "Prometheus knows it")
        told = yaml.safe_load(read(f"{address}api/v2/status")["config"]["original"])
        ours = yaml.safe_load(configuration.ALERTMANAGER.read_text())
        assert told["route"]["receiver"] == ours["route"]["receiver"]
        assert len(told["inhibit_rules"]) == len(ours["inhibit_rules"])

    def test_ctrl_c_ends_it(self, tmp_path: Path) -> None:
        with monitor(tmp_path) as running:
            ends(running, signal.SIGINT, group=True)  # to all processes of the terminal

    def test_ctrl_c_while_it_starts_ends_it(self, tmp_path: Path) -> None:
        """As soon as the first of its processes exists."""
        with subprocess.Popen(
            [
                sys.executable,
                "-m",
                "grafana.monitor",
                "--base-port=0",
                "--data-dir",
                str(tmp_path / "data"),
            ],
            cwd=ROOT,
            env={**os.environ, "TMPDIR": str(tmp_path)},
            stdout=subprocess.PIPE,
        ) as process:
            me = psutil.Process(process.pid)
            Stack.until(lambda: bool(me.children()), "the cluster is being started")
            started = me.children(recursive=True)
            process.send_signal(signal.SIGINT)
            assert process.stdout is not None
            assert process.stdout.read() == b""
            assert process.wait(60) == 0
        _, alive = psutil.wait_procs(started, timeout=10)
        assert not alive
        assert not list(tmp_path.glob("pegel-monitor-*"))

    def test_a_program_that_cannot_start_is_named_and_ends_the_rest(self, tmp_path: Path) -> None:
        done = subprocess.run(
            # An invalid port.
            [
                sys.executable,
                "-m",
                "grafana.monitor",
                "--base-port=0",
                "--exporter-port=99999",
                "--data-dir",
                str(tmp_path / "data"),
            ],
            cwd=ROOT,
            env={**os.environ, "TMPDIR": str(tmp_path)},
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == 1
        assert re.search(r"monitor: exporter did not start: .+; logs are in ", done.stderr)
        (logs,) = tmp_path.glob("pegel-monitor-*")
        assert (logs / "exporter.log").read_text()
