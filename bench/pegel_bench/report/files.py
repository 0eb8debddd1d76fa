"""Machine-readable results: JSON and CSV."""

from __future__ import annotations

import csv
from dataclasses import asdict
from pathlib import Path
from typing import TextIO

from pegel_bench.report import changes
from pegel_bench.report.conditions import settings_text
from pegel_bench.report.figures import Figure
from pegel_bench.report.table import ratio_rows
from pegel_bench.results.result import Report, Row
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
        "error": report.error or None,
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
        "saved": None if report.saved is None else _comparison(report),
    }


def _comparison(report: Report) -> dict[str, object]:
    return {
        "changes": [
            {
                "workload": one.row.workload,
                "case": one.row.case,
                "figure": one.figure.name,
                **{n: getattr(one, n) for n in ("saved", "now", "change", "spread", "verdict")},
            }
            for one in changes.changes(report)
        ],
        "differences": changes.differences(report),
    }


def write_csv(report: Report, path: str) -> None:
    with Path(path).open("w", newline="", encoding="utf-8", errors="replace") as file:
        csv_into(report, file)


def csv_into(report: Report, file: TextIO) -> None:
    """Write one line per row, with its case and figures as columns.

    A part of the case whose name another column has, such as ``compression``, begins with "case_".
    """
    cases = list(dict.fromkeys(key for row in report.rows for key in row.case))
    figures = list(dict.fromkeys(key for row in report.rows for key in row.figures))
    blank = Row(target=next(iter(report.targets)), workload="", case={})
    first, last = _first_columns(report, blank), _last_columns(report, blank)
    taken = {*first, *figures, *last}
    writer = csv.writer(file)
    writer.writerow([*first, *(f"case_{c}" if c in taken else c for c in cases), *figures, *last])
    for row in report.rows:
        writer.writerow(
            [
                *_first_columns(report, row).values(),
                *(row.case.get(c, "") for c in cases),
                *(_plain(row.figures[f]) if f in row.figures else "" for f in figures),
                *_last_columns(report, row).values(),
            ]
        )


def _first_columns(report: Report, row: Row) -> dict[str, object]:
    target = report.targets[row.target]
    return {
        "workload": row.workload,
        "target": row.target,
        "version": target["version"],
        "durability": target["durability"],
        "replication": row.replication or report.setup["replication"],
        "min_insync_replicas": row.min_insync or report.setup["min.insync.replicas"],
        "made_by": row.client,
        "round": row.round,
    }


def _last_columns(report: Report, row: Row) -> dict[str, object]:
    target = report.targets[row.target]
    client_settings = report.setup.get("client_settings") if row.client == "librdkafka" else None
    return {
        "verified": row.verified,
        "ok": row.ok,
        **{name: report.environment[name] for name in ("cpu", "cores", "system", "python")},
        "seed": report.setup["seed"],
        "compression": row.compression,
        "brokers_down": " ".join(map(str, target.get("brokers_down", ()))),
        "delay_ms": target.get("delay_ms"),
        "tls": target.get("tls"),
        "sasl": target.get("sasl"),
        "broker_settings": settings_text(target.get("settings")),
        "topic_settings": settings_text(target.get("topic_config")),
        "client_settings": settings_text(client_settings),
        "interrupted": row.interrupted,
        "lower_bounds": " ".join(row.lower_bounds),
    }


def _plain(value: float) -> str:
    """Six significant digits, but every digit of a large count."""
    return f"{value:.0f}" if abs(value) >= 1e5 else f"{value:.6g}"
