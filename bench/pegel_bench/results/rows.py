"""Turns what the load generators have counted into a row of figures and notes."""

from __future__ import annotations

from typing import Any

from pegel_bench.load.latencies import curve_ms, merge, percentiles_ms
from pegel_bench.load.spec import LoadResult, ProduceLoad, WriteLoad, by_error
from pegel_bench.results.result import Row
from pegel_bench.systems.targets import Target

# As a share of the intended rate in an open loop; in a short run, the last responses are a little
# late.
OVERLOADED_BELOW = 0.95


def to_row(
    result: LoadResult, target: Target, case: dict[str, Any], workload: str, number: int
) -> Row:
    """The figures that all loads have."""
    histogram = merge([result.histogram])
    figures: dict[str, float] = {
        "requests": result.requests,
        "sent": result.sent,
        "acknowledged": result.acknowledged,
        "failed": result.failed,
        "lost": result.lost,
        "doubled": result.doubled,
        "seconds": result.seconds_until_replicated,
        "client_cpu_s": result.cpu_seconds,
        "broker_cpu_s": result.broker_cpu_seconds,
    }
    figures |= _rates(result)
    if "acks" in case and result.acknowledged and result.seconds > 0:
        seconds = result.seconds - result.reading_seconds
        figures["acknowledged_mb_per_s"] = result.bytes / seconds / 1e6
        figures["acknowledged_records_per_s"] = result.acknowledged / seconds
    figures |= {f"{name}_ms": value for name, value in percentiles_ms(histogram).items()}
    if result.unreplicated:
        result.notes.append(
            f"{result.unreplicated:,} records were not replicated in time, so the rates omit them"
        )
    if result.unread:
        figures["unread"] = result.unread
    if result.unarrived:
        figures["unarrived"] = result.unarrived
    if result.joined_seconds:
        figures["joined_s"] = result.joined_seconds
    figures |= result.figures
    row = Row(
        target=target.name,
        workload=workload,
        case=case,
        round=number,
        figures=figures,
        curve=curve_ms(histogram),
        intervals=result.intervals,
        notes=result.notes,
        errors=result.errors,
        ok=not (result.lost or result.doubled or result.unread or result.unarrived),
        verified=result.verified,
        interrupted=result.interrupted,
    )
    if result.second_histogram:
        second = merge([result.second_histogram])
        row.second_curve = curve_ms(second)
        figures |= {f"consumed_{n}_ms": v for n, v in percentiles_ms(second).items()}
    if shortest := result.shortest_unacknowledged_ms:
        row.lower_bounds = [n for n in figures if n.endswith("_ms") and figures[n] >= shortest]
        row.notes.append(
            "requests that were never acknowledged count with the time until the end of the run: "
            "percentiles that include them are lower bounds"
        )
    if result.unread:  # the slowest records are missing from the histogram
        consumed = [name for name in figures if name.startswith("consumed_")]
        row.lower_bounds = list(dict.fromkeys(row.lower_bounds + consumed))
    if result.busy_share:
        figures["generator_late_ms"] = result.behind_ms
        figures["generator_cpu_percent"] = 100 * result.busy_share
    if result.behind_ms > 1.0:
        row.notes.append(
            f"the load generator itself was up to {result.behind_ms:.1f} ms late (99th percentile)"
            ", which the latencies include: reduce the load, or stop other programs on this "
            "machine"
        )
    answered = _answered_per_s(result, target)
    # An end-to-end load ends when the last record has been read, so this does not apply to it.
    if 0 < answered < OVERLOADED_BELOW * result.sent_rate and not result.second_histogram:
        row.notes.append(
            f"{target.name} answered only {answered:,.0f} of {result.sent_rate:,.0f} requests a "
            "second: it falls behind, and the latencies grow with the length of the measurement"
        )
    if not target.is_steady:
        row.notes.append("the JVMs were still compiling when their warm-up ended")
    if result.errors:
        row.notes.append(f"failed requests: {by_error(result.errors)}")
    return row


def add_offered_rate(row: Row, spec: WriteLoad) -> None:
    """Add the records per second that an open loop offered, and a note if they are too few."""
    wanted = offered = spec.rate * spec.batch_records
    has_lines = isinstance(spec, ProduceLoad) and spec.payload_file
    if has_lines and spec.driver == "raw" and row.figures["requests"]:
        offered = spec.rate * row.figures["sent"] / row.figures["requests"]
    row.figures["offered_per_s"] = offered
    if offered < OVERLOADED_BELOW * wanted:
        row.notes.append(
            f"long lines left less room in the raw client's batches, so it sent only {offered:,.0f}"
            f" of {wanted:,.0f} records a second: --client pegel keeps the rate"
        )


def _rates(result: LoadResult) -> dict[str, float]:
    """The rates that replication sustains: their clock runs until all replicas have the records."""
    seconds = result.seconds_until_replicated
    records = result.written
    done = records / result.sent if result.sent else 1.0
    if result.seconds <= 0 or done <= 0:
        return {}
    figures = {}
    replicated = max(0.0, 1 - result.unreplicated / records) if records else 1.0
    figures["mb_per_s"] = replicated * result.bytes / seconds / 1e6
    figures["records_per_s"] = replicated * records / seconds
    figures["requests_per_s"] = replicated * done * result.requests / seconds
    if result.replication_seconds:
        figures["replication_s"] = result.replication_seconds
    return figures


def _answered_per_s(result: LoadResult, target: Target) -> float:
    """With a delay, the last response takes up to two round trips, which is no backlog."""
    seconds = result.seconds - 4 * (target.delay_ms or 0.0) / 1000
    answered = result.requests * (1 - result.failed / result.sent if result.sent else 1.0)
    return answered / seconds if seconds > 0 else 0.0
