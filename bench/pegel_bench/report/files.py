"""Machine-readable results: JSON and CSV."""

from __future__ import annotations

import csv
from dataclasses import asdict
from pathlib import Path
from typing import TextIO

from pegel_bench.report.figures import Figure
from pegel_bench.report.table import ratio_rows
from pegel_bench.results.result import Report
from pegel_bench.results.verdict import judge

# Scripts select ratios by these names, so they do not follow the headings of the tables.
_RATIO_NAMES = {
    "after_mb": "MB after load",
    "change_max_ms": "slowest",
    "consumed_p99_ms": "p99",
    "gap_ms": "longest gap ms",
    "idle_cpu_percent": "idle CPU % each",
    "joined_s": "all joined s",
    "max_ms": "max",
    "moved_pause_ms": "where moved",
    "p50_ms": "p50 ms",
    "p99_ms": "p99 ms",
    "p99.9_ms": "p99.9",
    "records_per_s": "records/s",
    "requests_per_s": "requests/s",
    "resident_mb": "MB each",
}


def _ratio_name(figure: Figure) -> str:
    return _RATIO_NAMES.get(figure.name, figure.heading)


def document(report: Report) -> dict[str, object]:
    """Everything, as plain types."""
    return {
        "command": report.command,
        "environment": report.environment,
        "setup": report.setup,
        "targets": report.targets,
        "ok": report.ok,
        "rows": [asdict(row) for row in report.rows],
        "ratios": [
            dict(
                zip(
                    ("workload", "case", "figure", "targets", "median", "range", "rounds"),
                    line,
                    strict=False,
                )
            )
            for line in ratio_rows(report, _ratio_name)
        ],
        "goals": [
            {
                **asdict(v.goal),
                "against": v.goal.against.value,
                "holds": v.holds,
                "found": None if v.found is None else asdict(v.found),
            }
            for v in judge(report)
        ],
    }


def write_csv(report: Report, path: str) -> None:
    with Path(path).open("w", newline="") as file:
        csv_into(report, file)


def csv_into(report: Report, file: TextIO) -> None:
    """Write one line per row, with its case and figures as columns."""
    cases = list(dict.fromkeys(key for row in report.rows for key in row.case))
    figures = list(dict.fromkeys(key for row in report.rows for key in row.figures))
    writer = csv.writer(file)
    setup = report.setup
    same = [setup["replication"], setup["min.insync.replicas"]]
    machine = {name: report.environment[name] for name in ("cpu", "cores", "system", "python")}
    writer.writerow(
        [
            "workload",
            "target",
            "version",
            "durability",
            "replication",
            "min_insync_replicas",
            "made_by",
            "round",
            *cases,
            *figures,
            "verified",
            "ok",
            *machine,
            "seed",
            "compression",
            "brokers_down",
            "delay_ms",
        ]
    )
    for row in report.rows:
        target = report.targets[row.target]
        writer.writerow(
            [
                row.workload,
                row.target,
                target["version"],
                target["durability"],
                *same,
                row.client,
                row.round,
                *(row.case.get(c, "") for c in cases),
                *(_plain(row.figures[f]) if f in row.figures else "" for f in figures),
                row.verified,
                row.ok,
                *machine.values(),
                setup["seed"],
                row.compression,
                " ".join(map(str, target.get("brokers_down", ()))),
                target.get("delay_ms"),
            ]
        )


def _plain(value: float) -> str:
    """Six significant digits, but every digit of a large count."""
    return f"{value:.0f}" if abs(value) >= 1e5 else f"{value:.6g}"
