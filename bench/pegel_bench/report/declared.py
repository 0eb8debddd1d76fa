"""All metrics served by ``pegel bench``, declared in one place."""

from __future__ import annotations

from pegel.metrics import Catalogue
from pegel_bench.load.latencies import BUCKETS

BENCH = Catalogue("pegel_")

BENCH.begin("a run")
sent = BENCH.counter("bench_records_sent_total", "Records sent, without warm-ups.")
acknowledged = BENCH.counter("bench_records_acked_total", "Records acknowledged.")
lost = BENCH.counter(
    "bench_records_lost_total", "Acknowledged records that were not found in the log afterwards."
)
duplicated = BENCH.counter("bench_records_duplicated_total", "Offsets acknowledged twice.")
written_records = BENCH.counter(
    "bench_written_records_total", "Records acknowledged or, with acks=0, sent.", "acks"
)
written_bytes = BENCH.counter(
    "bench_written_bytes_total",
    "Bytes of the records that were acknowledged or, with acks=0, sent.",
    "acks",
)
ack_duration = BENCH.histogram(
    "bench_ack_duration_seconds",
    "Time from when a request was scheduled to its acknowledgement.",
    BUCKETS,
    "acks",
)
end_to_end_duration = BENCH.histogram(
    "bench_end_to_end_duration_seconds",
    "Time from when a record was scheduled until a consumer has it.",
    BUCKETS,
    "acks",
)
target_rate = BENCH.gauge(
    "bench_target_rate", "Target requests per second; 0 in a closed loop, and between loads."
)

BENCH.begin("its results")
_RESULT = ("run", "workload", "case", "target", "figure")
start_time = BENCH.gauge("bench_start_time_seconds", "When the run began (Unix time).", "run")
verdict = BENCH.gauge(
    "bench_verdict",
    "For the measurements so far: 1 if every acknowledged record was found in the log, 2 if "
    "records were lost, doubled or never acknowledged, 0 if some were not checked.",
    "run",
)
result = BENCH.gauge(
    "bench_result",
    "A result that the bench prints, as the median of the rounds. The result's name includes "
    "its unit.",
    *_RESULT,
)
result_is_lower_bound = BENCH.gauge(
    "bench_result_is_lower_bound",
    "1 for a figure that the terminal marks with ≥, because the run ended before it was known.",
    *_RESULT,
)
