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
written_bytes = BENCH.counter("bench_written_bytes_total", "Bytes of these records.", "acks")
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
