"""Live progress while a load is running."""

from __future__ import annotations

import time
from typing import Any

from rich.console import Console
from rich.markup import escape
from rich.status import Status

from pegel_bench.report.figures import LIMITED_P99, RECORDS
from pegel_bench.results.result import HIGHEST_RATE, RATE_STEPS, Row


class Screen:
    """Shows the progress in one line on a terminal; elsewhere prints a line per completed load."""

    def __init__(self, console: Console) -> None:
        self.console = console
        self._status = Status("", console=console, spinner="dots")
        self._live = console.is_terminal
        self._last: tuple[str, float, float] = ("", 0.0, 0.0)
        self._rate = 0.0

    def __enter__(self) -> Screen:
        if self._live:
            self._status.start()
        return self

    def __exit__(self, *_: object) -> None:
        if self._live:
            self._status.stop()

    def say(self, text: str) -> None:
        if self._live:
            self._status.update(text)
        else:
            self.console.print(text, highlight=False, soft_wrap=True)

    def update(self, text: str, phase: str, workers: list[dict[str, Any]]) -> None:
        """``workers``: the latest progress of each worker."""
        if not self._live:
            return
        if phase == "verify":
            checked = sum(w.get("checked", 0) for w in workers)
            total = sum(w.get("total", 0) for w in workers)
            self._status.update(f"{text}: checking {checked:,} of {total:,} records")
            return
        done = sum(w.get("acknowledged") or w.get("sent") or 0 for w in workers)
        size = sum(w.get("bytes", 0) for w in workers)
        before, at, known = self._last
        now = time.monotonic()
        if before != text or size < known:
            self._last, self._rate = (text, now, size), 0.0
        elif now - at >= 0.5:
            self._rate = (size - known) / (now - at) / 1e6
            self._last = (text, now, size)
        self._status.update(f"{text}: {phase}, {done:,} records, {self._rate:.1f} MB/s")

    def done(self, row: Row) -> None:
        f = row.figures
        parts = []
        if row.workload == HIGHEST_RATE:
            parts.append(f"highest rate {RECORDS.median([row]) or 'unknown'}")
        elif row.workload == RATE_STEPS:
            parts.append(f"p99 {LIMITED_P99.median([row]) or 'unknown'}")
            if "held" in f:
                parts.append("holds" if f["held"] else "missed")
        elif "stable_s" in f:
            parts.append(f"{f['moved']:.0f} partitions moved, stable after {f['stable_s']:.1f} s")
            parts.append(f"longest wait where none moved {f['pause_ms']:,.0f} ms")
        elif row.workload == "queue" and "records_per_s" in f:
            parts.append(f"{f['records_per_s']:,.0f} jobs/s")
            parts.append(f"p50 {f['p50_ms']:.2f} ms, p99 {f['p99_ms']:.2f} ms")
        elif "catch_up_s" in f:
            parts.append(f"caught up after {f['catch_up_s']:.2f} s")
        elif "gap_ms" in f:
            parts.append(f"longest gap {f['gap_ms']:,.0f} ms")
        elif "cpu_percent" in f:
            parts.append(f"{f['cpu_percent']:.0f} % of a processor, {f['resident_mb']:.0f} MB each")
            parts.append(f"p50 {f['p50_ms']:.2f} ms, p99 {f['p99_ms']:.2f} ms")
        elif "consumed_p50_ms" in f:
            parts.append(
                f"consumed p50 {f['consumed_p50_ms']:.2f} ms, p99 {f['consumed_p99_ms']:.2f} ms"
            )
        elif row.workload in {"latency", "impaired"} and "p50_ms" in f:
            parts.append(f"p50 {f['p50_ms']:.2f} ms, p99 {f['p99_ms']:.2f} ms")
        elif "resident_mb" in f:
            parts.append(f"{f['resident_mb']:.0f} MB each, idle CPU {f['idle_cpu_percent']:.2f} %")
        elif "after_mb" in f:
            parts.append(f"{f['after_mb']:.0f} MB each after {f['mb_per_s']:,.0f} MB/s")
        elif "records_per_s" in f:
            parts.append(f"{f['mb_per_s']:,.1f} MB/s, {f['records_per_s']:,.0f} records/s")
        if row.workload == "sweep" and "cpu_us_per_request" in f:
            parts.append(f"{f['cpu_us_per_request']:,.0f} µs of broker CPU a request")
        if row.interrupted:
            parts.append("interrupted")
        if row.unacknowledged:
            parts.append(f"[bold red]{row.unacknowledged:,} records were never acknowledged[/]")
        elif row.has_losses and row.ok:
            parts.append(f"records lost, as expected: {f['lost']:,.0f}")
        elif row.has_losses:
            parts.append("[bold red]records are missing from the log, or duplicated[/]")
        elif not row.ok:
            parts.append("[bold red]records did not arrive in time[/]")
        text = f"  round {row.round}: {escape(row.target)}, {row.label}: {', '.join(parts)}"
        self.console.print(text, highlight=False, soft_wrap=True)
