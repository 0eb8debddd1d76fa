"""A real Prometheus, and Alertmanager, for a running cluster.

The rules are those in ``grafana/``; for tests their times are divided by ``speed``, so that an
alert which waits for a minute fires and clears within seconds. Expressions are unchanged, except
for the age at which a transaction counts as hanging.
"""

from __future__ import annotations

import json
import math
import re
import signal
import subprocess
import urllib.parse
import urllib.request
from collections.abc import Mapping, Sequence
from pathlib import Path
from types import TracebackType
from typing import Any

import pytest
import yaml

from dev.support.node import free_port
from dev.support.waiting import wait_until
from grafana.programs import ROOT, find
from pegel_deploy.monitor import programs

RULES = ROOT / "grafana" / "prometheus" / "rules"
ALERTMANAGER_FILE = RULES.with_name("alertmanager.yml")
SCRAPE_SECONDS = 1.0
# A shorter range may contain only one sample, from which no rate can be computed.
_LEAST_SCRAPES = 5
_UNITS = {"s": 1, "m": 60, "h": 3600}


def tool(name: str) -> str:
    """The path of ``prometheus``, ``promtool`` or ``alertmanager``."""
    found = find(name)
    assert found, f"{name} is not installed: give this test the marker prometheus"
    return found


def alert_rules() -> list[dict[str, Any]]:
    groups = yaml.safe_load((RULES / "alerts.yml").read_text())["groups"]
    return [rule for group in groups for rule in group["rules"]]


def quicker(rules: str, speed: float, scrape_seconds: float = SCRAPE_SECONDS) -> str:
    """The rules with every range, ``offset`` and ``for`` divided by ``speed``."""

    def seconds(number: str, unit: str) -> float:
        return int(number) * _UNITS[unit] / speed

    def in_range(found: re.Match[str]) -> str:
        return f"[{max(_LEAST_SCRAPES * scrape_seconds, seconds(found[1], found[2])):.0f}s]"

    text = re.sub(r"\[(\d+)([smh])\]", in_range, rules)
    text = re.sub(
        r"offset (\d+)([smh])",
        lambda m: f"offset {max(1, math.ceil(seconds(m[1], m[2])))}s",
        text,
    )
    text = re.sub(r"for: (\d+)([smh])", lambda m: f"for: {math.ceil(seconds(m[1], m[2]))}s", text)
    text = re.sub(
        r"(pegel_oldest_transaction_seconds.* > )(\d+)",
        lambda m: f"{m[1]}{math.ceil(seconds(m[2], 's'))}",
        text,
    )
    return text if speed == 1 else re.sub(r"interval: \d+s", "interval: 1s", text)


class Stack:
    """Prometheus, and Alertmanager on request; use it with ``with``.

    ``targets`` are host:port by job.
    """

    def __init__(
        self,
        directory: Path,
        targets: Mapping[str, Sequence[str]],
        *,
        speed: float = 1.0,
        alertmanager: bool = False,
        scrape_seconds: float = SCRAPE_SECONDS,
    ) -> None:
        self._directory = directory
        self._speed = speed
        self._processes: list[subprocess.Popen[bytes]] = []
        self._port, self._alert_port = free_port(), free_port()
        self.url = f"http://127.0.0.1:{self._port}"
        self._scrape_seconds = scrape_seconds
        self._alertmanager = alertmanager
        self._targets = {job: list(addresses) for job, addresses in targets.items()}
        self._programs = [tool("prometheus")] + ([tool("alertmanager")] if alertmanager else [])

    def __enter__(self) -> Stack:
        self._directory.mkdir(parents=True, exist_ok=True)
        names = []
        for path in sorted(RULES.glob("*.yml")):
            (self._directory / path.name).write_text(
                quicker(path.read_text(), self._speed, self._scrape_seconds)
            )
            names.append(path.name)
        interval = f"{int(self._scrape_seconds * 1000)}ms"
        config: dict[str, Any] = {
            "global": {
                "scrape_interval": interval,
                "scrape_timeout": interval,
                "evaluation_interval": interval,
            },
            "rule_files": names,
        }
        if self._alertmanager:
            target = f"127.0.0.1:{self._alert_port}"
            config["alerting"] = {"alertmanagers": [{"static_configs": [{"targets": [target]}]}]}
            self._start_alertmanager(target)
        self._config = config
        self._write({})
        self._start(
            self._programs[0],
            f"--config.file={self._directory / 'prometheus.yml'}",
            f"--storage.tsdb.path={self._directory / 'data'}",
            f"--web.listen-address=127.0.0.1:{self._port}",
            "--log.level=warn",
            # A stopped target must be noticed at once, not after five minutes.
            f"--query.lookback-delta={_LEAST_SCRAPES * self._scrape_seconds:.0f}s",
        )
        wait_until(lambda: self._ready(self._port), "Prometheus is ready", pause=0.1)
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        for process in self._processes:
            process.terminate()
        for process in self._processes:
            try:
                process.wait(10)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()

    def _write(self, clusters: Mapping[str, str]) -> None:
        scraped = [
            {
                "job_name": job,
                "static_configs": [
                    {"targets": [one], "labels": {"cluster": clusters.get(one, "test")}}
                    for one in found
                ],
            }
            for job, found in self._targets.items()
        ]
        # JSON is YAML.
        text = json.dumps(self._config | {"scrape_configs": scraped})
        (self._directory / "prometheus.yml").write_text(text)

    def discover(self, job: str, addresses: Sequence[str]) -> None:
        """Replaces the targets of a job."""
        self._targets[job] = list(addresses)
        self.relabel({})

    def relabel(self, clusters: Mapping[str, str]) -> None:
        """Gives targets, by address, their own label ``cluster``; Prometheus reloads its
        configuration."""
        self._write(clusters)
        self._processes[-1].send_signal(signal.SIGHUP)

    def _start(self, *command: str) -> None:
        log = (self._directory / f"{Path(command[0]).name}.log").open("wb")
        self._processes.append(
            subprocess.Popen(command, cwd=self._directory, stdout=log, stderr=log)
        )

    def _start_alertmanager(self, address: str) -> None:
        command, bare = programs.in_its_place(self._programs[1])
        if bare:
            pytest.skip(f"Alertmanager: {bare}")
        self._start(
            *command,
            f"--config.file={ALERTMANAGER_FILE}",
            f"--web.listen-address={address}",
            f"--storage.path={self._directory / 'alerts'}",
            "--cluster.listen-address=",
        )
        wait_until(lambda: self._ready(self._alert_port), "Alertmanager is ready", pause=0.1)

    @staticmethod
    def _ready(port: int) -> bool:
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/-/ready", timeout=2) as answer:
                return bool(answer.status == 200)
        except OSError:
            return False

    # -- questions

    def _get(self, path: str, port: int | None = None, **parameters: str) -> Any:
        query = urllib.parse.urlencode(parameters)
        url = f"http://127.0.0.1:{port or self._port}{path}?{query}"
        with urllib.request.urlopen(url, timeout=10) as answer:
            return json.load(answer)

    def query(self, expression: str) -> list[dict[str, Any]]:
        """Returns the instant vector. Raises HTTPError if the expression is invalid."""
        found = self._get("/api/v1/query", query=expression)["data"]
        if found["resultType"] == "scalar":
            return [{"metric": {}, "value": found["result"]}]
        result: list[dict[str, Any]] = found["result"]
        return result

    def firing(self) -> set[str]:
        """The names of the alerts that fire in Prometheus."""
        found = self._get("/api/v1/alerts")["data"]["alerts"]
        return {alert["labels"]["alertname"] for alert in found if alert["state"] == "firing"}

    def active(self) -> set[str]:
        """The names of alerts that fire, or will fire if nothing changes."""
        found = self._get("/api/v1/alerts")["data"]["alerts"]
        return {alert["labels"]["alertname"] for alert in found}

    def received(self) -> dict[str, dict[str, Any]]:
        """The active alerts in Alertmanager, by name."""
        found = self._get("/api/v2/alerts", self._alert_port, active="true", inhibited="false")
        return {alert["labels"]["alertname"]: alert for alert in found}

    def up(self) -> int:
        """The targets that can be scraped."""
        return sum(result["value"][1] == "1" for result in self.query("up"))
