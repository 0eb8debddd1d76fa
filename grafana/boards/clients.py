"""Applications that use Pegel's client and serve its metrics."""

from __future__ import annotations

from grafana.panels import PER_SECOND, RECORDS, Dashboard, Panel, Row
from grafana.queries import NODES as N
from grafana.queries import (
    RATE,
    q,
    rate_from_zero,
)

CLIENTS = Dashboard(
    uid="pegel-clients",
    title="Pegel / Clients",
    about="Do the applications' records get through, and how fast? They have to export `pegel.metrics.clients`.",
    job="pegel-clients",
    probe="pegel_producer_records_total",
    panels=(
        Row("Producers"),
        Panel(
            "Records acknowledged",
            (
                q(
                    f"sum by (instance) (rate(pegel_producer_records_total{{{N}}}{RATE}))",
                    "{{instance}}",
                ),
            ),
            RECORDS,
            "what the application sends.",
            "lower: see errors, then the brokers' Produce panel.",
            width=8,
        ),
        Panel(
            "Records that failed, by error",
            (
                q(
                    f"sum by (instance, error) {rate_from_zero(f'pegel_producer_errors_total{{{N}}}', 'pegel_producer_records_total')}",
                    "{{instance}} {{error}}",
                    "no record failed",
                ),
            ),
            RECORDS,
            "none.",
            "they were not written: the application must send them again.",
            width=16,
        ),
        *(
            Panel(
                f"Time until acknowledged, p{quantile * 100:g}",
                (
                    q(
                        f"histogram_quantile({quantile}, sum by (le, instance) (rate("
                        f"pegel_producer_ack_duration_seconds_bucket{{{N}}}{RATE})))",
                        "{{instance}}",
                    ),
                ),
                "s",
                "milliseconds, including linger.",
                "above what brokers report: the network is slow, or the application's event loop is busy.",
                width=12,
            )
            for quantile in (0.99,)
        ),
        Panel(
            "Size of batches",
            (
                q(
                    "histogram_quantile(0.5, sum by (le, instance) (rate("
                    f"pegel_producer_batch_bytes_bucket{{{N}}}{RATE})))",
                    "{{instance}} p50",
                ),
            ),
            "bytes",
            "kilobytes under load.",
            "small batches cost brokers: raise linger_ms.",
            width=12,
        ),
        Row("Consumers"),
        Panel(
            "Records read",
            (
                q(
                    f"sum by (instance) (rate(pegel_consumer_records_total{{{N}}}{RATE}))",
                    "{{instance}}",
                ),
            ),
            RECORDS,
            "as many as are written.",
            "lower: see lag.",
            width=6,
        ),
        Panel(
            "Time from write to read, p99",
            (
                q(
                    "histogram_quantile(0.99, sum by (le, instance) (rate("
                    f"pegel_consumer_end_to_end_duration_seconds_bucket{{{N}}}{RATE})))",
                    "{{instance}}",
                ),
            ),
            "s",
            "milliseconds if the group keeps up; measured from the record's timestamp.",
            "seconds: the group lags.",
            width=6,
        ),
        Panel(
            "Records behind",
            (q(f"sum by (instance) (pegel_consumer_lag_records{{{N}}})", "{{instance}}"),),
            "short",
            "near 0.",
            "runbook: PegelLagGrowing.",
            width=6,
        ),
        Panel(
            "Rebalances",
            (
                q(
                    f"sum by (instance) (rate(pegel_consumer_rebalances_total{{{N}}}{RATE}))",
                    "{{instance}}",
                ),
            ),
            PER_SECOND,
            "0, except when members join or leave.",
            "runbook: PegelRebalanceStorm.",
            width=6,
        ),
    ),
)
