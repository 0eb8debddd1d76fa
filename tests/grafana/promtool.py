"""Checks expressions against made-up series, with Pegel's rules loaded."""

from __future__ import annotations

import json
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path

from dev.support.prometheus import RULES, tool


def series(name: str, instance: str = "a", job: str = "pegel", **labels: str) -> str:
    labels = {"cluster": "c", "job": job, "instance": instance} | labels
    return name + "{" + ",".join(f'{key}="{value}"' for key, value in labels.items()) + "}"


def check(folder: Path, given: Mapping[str, str], *expected: tuple[int, str, float | None]) -> None:
    """``given`` has a sample a minute. ``expected``: minute, expression, and its sum if any."""
    checks = [
        {
            "eval_time": f"{minute}m",
            "expr": f"sum({expr})",
            "exp_samples": [] if value is None else [{"labels": "{}", "value": value}],
        }
        for minute, expr, value in expected
    ]
    inputs = [{"series": name, "values": values} for name, values in given.items()]
    test = {"interval": "1m", "input_series": inputs, "promql_expr_test": checks}
    run_tests(folder, sorted(RULES.glob("*.yml")), [test])


def run_tests(folder: Path, rules: Sequence[Path], tests: Sequence[object]) -> None:
    document = {
        "rule_files": list(map(str, rules)),
        "group_eval_order": ["pegel-recording", "pegel-critical", "pegel-warning", "pegel-mirror"],
        "tests": tests,
    }
    (folder / "test.yml").write_text(json.dumps(document))
    command = [tool("promtool"), "test", "rules", str(folder / "test.yml")]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
