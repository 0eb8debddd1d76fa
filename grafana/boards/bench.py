"""A bench run: throughput and latency, by acknowledgement mode."""

from __future__ import annotations

from grafana.panels import RECORDS, Dashboard, Panel, Row, side_by_side, tile
from grafana.queries import NODES, ONE_CLUSTER, RATE, SOME_CLUSTERS, q

N = NODES.replace(ONE_CLUSTER, SOME_CLUSTERS)
_LAST_RUN = f"topk(1, last_over_time(pegel_bench_start_time_seconds{{{N}}}[1d]))"


def _of_last_run(metric: str, matchers: str = "") -> str:
    return f"(last_over_time({metric}{{{N}{matchers}}}[1d]) and on (run) {_LAST_RUN})"


def _results(matchers: str = "") -> str:
    results = _of_last_run("pegel_bench_result", matchers)
    bounds = _of_last_run("pegel_bench_result_is_lower_bound", matchers)
    marked = f'label_replace({results} and {bounds}, "case", "$1 (at least)", "case", "(.*)")'
    return f"{results} unless {bounds} or {marked}"


def _bars(title: str, workloads: str, figure: str, unit: str) -> Panel:
    results = _results(f',workload=~"{workloads}",figure="{figure}"')
    is_count = unit == "locale"
    return Panel(
        title,
        (q(f"round({results})" if is_count else results, "{{target}}: {{case}}", "not measured"),),
        unit,
        "the figures in the terminal; acks=all is the slowest.",
        "acks=all far behind acks=1: a follower is slow.",
        kind="bargauge",
        width=12,
        limits=((0, "blue"),),
        decimals=None if is_count else 2,
    )


BENCH = Dashboard(
    uid="pegel-bench",
    title="Pegel / Bench",
    about="What does each ack mode cost? The results of the last `pegel bench`. Latencies count from the "
    "intended send time, so a stalled cluster cannot hide behind a stalled generator.",
    job="pegel-bench",
    probe="pegel_bench_records_sent_total",
    minutes=5,
    outlives_job=True,
    panels=(
        *side_by_side(
            tile(
                "Acknowledged records",
                _of_last_run("pegel_bench_verdict"),
                "all were found in the log.",
                "the terminal says what failed. Records lost with acks=all are a bug: report it.",
                ((1, "green"), (2, "red")),
                words=("not checked", "all in the log", "FAILED"),
            ),
            tile(
                "Since the last run began",
                f"clamp_min(time() - {_LAST_RUN}, 0)",
                "its results stay for a day.",
                "start `pegel bench` while Prometheus runs.",
                unit="s",
            ),
        ),
        _bars(
            "Throughput in records/s (more is better)",
            "throughput|consume",
            "records_per_s",
            "locale",
        ),
        _bars("Throughput in MB/s", "throughput|consume", "mb_per_s", "MBs"),
        _bars(
            "Latency: median (less is better; acks=0 has none)",
            "latency|end-to-end",
            "p50_ms",
            "ms",
        ),
        _bars("Latency: p99", "latency|end-to-end", "p99_ms", "ms"),
        Panel(
            "All results",
            (q(_results(), "value", "no measurement has ended"),),
            "locale",
            "the figures of `pegel bench --details`.",
            "the terminal has the notes of the run.",
            kind="table",
            width=24,
            sort_by="figure",
            columns=("workload", "target", "case", "figure"),
        ),
        Row("While it runs: moving averages, which flatten short measurements", collapsed=True),
        Panel(
            "Records written, by ack mode",
            (
                q(
                    f"sum by (acks) (rate(pegel_bench_written_records_total{{{N}}}{RATE}))",
                    "acks={{acks}}",
                ),
            ),
            RECORDS,
            "the modes take turns.",
            "a gap: the cluster has stalled.",
        ),
        Panel(
            "Records",
            (
                q(f"sum(rate(pegel_bench_records_sent_total{{{N}}}{RATE}))", "sent"),
                q(f"sum(rate(pegel_bench_records_acked_total{{{N}}}{RATE}))", "acknowledged"),
            ),
            RECORDS,
            "acknowledged stays close to sent, except with acks=0, which has no acknowledgements.",
            "it falls behind: the cluster is overloaded.",
        ),
        Panel(
            "Target rate",
            (q(f"sum(pegel_bench_target_rate{{{N}}})", "due"),),
            "reqps",
            "the rate that you chose; 0 in a closed loop and between loads.",
            "sent is lower: this machine is too slow for that rate, and the notes of the "
            "run say so.",
        ),
        *(
            Panel(
                f"Time until acknowledged, p{quantile * 100:g}",
                (
                    q(
                        f"histogram_quantile({quantile}, sum by (le, acks) (rate("
                        f"pegel_bench_ack_duration_seconds_bucket{{{N}}}{RATE})))",
                        "acks={{acks}}",
                    ),
                ),
                "s",
                "acks=all a little above acks=1.",
                "compare with the phases on the broker dashboard.",
            )
            for quantile in (0.5, 0.99, 0.999)
        ),
        Row("While `pegel bench end-to-end` runs", collapsed=True),
        *(
            Panel(
                f"Time until a consumer reads it, p{quantile * 100:g}",
                (
                    q(
                        f"histogram_quantile({quantile}, sum by (le, acks) (rate("
                        f"pegel_bench_end_to_end_duration_seconds_bucket{{{N}}}{RATE})))",
                        "acks={{acks}}",
                        "only `pegel bench end-to-end` consumes what it writes",
                    ),
                ),
                "s",
                "a little above the time until acknowledged, by one fetch.",
                "much above it: fetches wait for bytes (fetch.min.bytes), or the brokers are busy.",
            )
            for quantile in (0.5, 0.99, 0.999)
        ),
    ),
)
