"""Topics and replication."""

from __future__ import annotations

from grafana.boards.tiles import (
    OFFLINE,
    UNDER_MIN_ISR,
    UNDER_REPLICATED,
)
from grafana.panels import PER_SECOND, Dashboard, Panel, Row, side_by_side, tile
from grafana.queries import (
    ALL_LEADERS_REPORT,
    RATE,
    USER_TOPICS,
    by_node,
    of_leaders,
    or_none,
    q,
    rate_from_zero,
)
from grafana.queries import CLUSTER as C
from grafana.queries import NODES as N

WITH_INTERNAL = f'{N},topic=~"$topic"'
T = f"{WITH_INTERNAL},{USER_TOPICS}"

TOPICS = Dashboard(
    uid="pegel-topics",
    title="Pegel / Topics and replication",
    about="Which topics are busy or large, and is every replica in sync?",
    job="pegel",
    probe="pegel_node_info",
    extra=(
        (
            "topic",
            "Topic",
            f"label_values(pegel_topic_received_bytes_total{{{C},{USER_TOPICS}}}, topic)",
        ),
    ),
    panels=(
        *side_by_side(
            OFFLINE,
            UNDER_MIN_ISR,
            UNDER_REPLICATED,
            tile(
                "One failure from refusing writes",
                of_leaders("pegel_at_min_isr_partitions"),
                "0 partitions.",
                "stop no other broker; runbook: PegelUnderReplicated.",
                ((0, "green"), (1, "orange")),
                green_needs=ALL_LEADERS_REPORT,
            ),
        ),
        Panel(
            "Bytes in",
            (
                q(
                    f"sum by (topic) {rate_from_zero(f'pegel_topic_received_bytes_total{{{T}}}')}",
                    "{{topic}}",
                ),
            ),
            "Bps",
            "follows the producers.",
            "a drop to 0: see failed batches.",
            stack=True,
        ),
        Panel(
            "Bytes out",
            (
                q(
                    f"sum by (topic) {rate_from_zero(f'pegel_topic_sent_bytes_total{{{T}}}')}",
                    "{{topic}}",
                ),
            ),
            "Bps",
            "bytes in times the groups that read.",
            "less: consumers lag.",
            stack=True,
        ),
        Panel(
            "Size on disk, all replicas",
            (q(f"sum by (topic) (pegel_partition_size_bytes{{{WITH_INTERNAL}}})", "{{topic}}"),),
            "bytes",
            "stable once retention works.",
            "constant growth: check retention.ms and retention.bytes.",
            stack=True,
        ),
        Panel(
            "Partitions with a replica out of sync",
            (
                q(
                    f"max by (topic, partition) (pegel_partition_replicas{{{T}}} - pegel_partition_isr_size{{{T}}}) > 0",
                    "replicas missing",
                    "every replica is in sync",
                ),
            ),
            "short",
            "empty.",
            "`pegel explain TOPIC PARTITION` says why. The tiles also count internal topics.",
            kind="table",
            columns=("topic", "partition"),
        ),
        Panel(
            "Failed batches and reads",
            (
                q(
                    f"sum by (topic) {rate_from_zero(f'pegel_topic_failed_produce_requests_total{{{T}}}')}",
                    "{{topic}} produce",
                ),
                q(
                    f"sum by (topic) {rate_from_zero(f'pegel_topic_failed_fetch_requests_total{{{T}}}')}",
                    "{{topic}} fetch",
                ),
            ),
            PER_SECOND,
            "0, except while leaders move.",
            "see the codes on the cluster overview.",
        ),
        Panel(
            "Batches, by acknowledgement",
            (
                q(
                    f"sum by (acks) {rate_from_zero(f'pegel_topic_produce_requests_total{{{T}}}')}",
                    "acks={{acks}}",
                ),
            ),
            PER_SECOND,
            "acks=all for what must not be lost.",
            "acks 0 or 1 that you did not expect: find that producer.",
        ),
        Row("Replication"),
        Panel(
            "Under-replicated partitions, by leader",
            (by_node(f"pegel_under_replicated_partitions{{{N}}}"),),
            "short",
            "0.",
            "runbook: PegelUnderReplicated.",
            limits=((1, "orange"),),
        ),
        Panel(
            "At and under min ISR",
            (
                q(f"sum(pegel_at_min_isr_partitions{{{N}}})", "at: one more loss stops acks=all"),
                q(f"sum(pegel_under_min_isr_partitions{{{N}}})", "under: acks=all is refused"),
            ),
            "short",
            "0.",
            "runbook: PegelUnderMinIsr.",
            limits=((1, "red"),),
        ),
        Panel(
            "Records that the slowest follower lacks, by leader",
            (by_node(f"pegel_replica_fetch_lag_max_records{{{N}}}"),),
            "short",
            "a few batches under load, 0 without.",
            "it grows: the follower is slow or dead; it leaves the ISR after replica.lag.time.max.ms.",
        ),
        Panel(
            "ISR changes",
            (
                q(f"sum(rate(pegel_isr_shrinks_total{{{N}}}{RATE}))", "shrinks"),
                q(f"sum(rate(pegel_isr_expands_total{{{N}}}{RATE}))", "expands"),
            ),
            PER_SECOND,
            "0, except for restarts.",
            "runbook: PegelIsrFlapping.",
        ),
        Panel(
            "Slow brokers",
            or_none(
                f"max by (slow_broker) (pegel_slow_broker_held_up_seconds{{{N}}})",
                "broker {{slow_broker}}",
                "none",
            ),
            "s",
            "0: no broker keeps holding up writes.",
            "runbook: PegelSlowBroker.",
        ),
        Panel(
            "Lag of asynchronous replicas",
            or_none(
                f"max by (async_broker) (pegel_async_replica_lag_seconds{{{N}}})",
                "broker {{async_broker}}",
                "none",
            ),
            "s",
            "a few round trips or flushes of the brokers in async.brokers.",
            "runbook: PegelAsyncReplicaBehind.",
        ),
        Panel(
            "Replication bytes",
            (
                by_node(
                    f"sum by (instance) (rate(pegel_replication_received_bytes_total{{{N}}}{RATE}))",
                    "in",
                ),
                by_node(
                    f"sum by (instance) (rate(pegel_replication_sent_bytes_total{{{N}}}{RATE}))",
                    "out",
                ),
            ),
            "Bps",
            "the topics' bytes in, times the number of followers.",
            "far more: a broker is catching up, or replicas are moving.",
        ),
        Panel(
            "Committed data lost",
            (q(f"sum(increase(pegel_high_watermark_backwards_total{{{N}}}[1h]))", "truncations"),),
            "short",
            "0.",
            "runbook: PegelHighWatermarkWentBack.",
            limits=((1, "red"),),
        ),
        Panel(
            "Oldest open transaction",
            (by_node(f"pegel_oldest_transaction_seconds{{{N}}}"),),
            "s",
            "the duration of your transactions; 0 if there are none.",
            "read_committed consumers wait for it; runbook: PegelHangingTransaction.",
            limits=((1200, "red"),),
        ),
        Panel(
            "Duplicates of idempotent producers",
            (q(f"sum(rate(pegel_duplicate_batches_total{{{N}}}{RATE}))", "batches"),),
            PER_SECOND,
            "0, except after a leader moved.",
            "constantly more: acknowledgements do not reach producers.",
        ),
        Row("Partitions"),
        Panel(
            "Largest partitions",
            (
                q(
                    f"topk(10, max by (topic, partition) (pegel_partition_size_bytes{{{T}}}))",
                    "size",
                ),
            ),
            "bytes",
            "partitions of a topic have about the same size.",
            "one far above the others: the keys are skewed.",
            kind="table",
            columns=("topic", "partition"),
        ),
        Panel(
            "Log end, by partition",
            (
                q(
                    f"max by (topic, partition) (pegel_partition_log_end_offset{{{T}}})",
                    "{{topic}}-{{partition}}",
                ),
            ),
            "short",
            "rises.",
            "stays level while others rise: no producer chooses it.",
            minimum=None,
        ),
        Panel(
            "Followers behind, by partition",
            (
                q(
                    f"max by (topic, partition) (pegel_replica_fetch_lag_records{{{T}}})",
                    "{{topic}}-{{partition}}",
                ),
            ),
            "short",
            "near 0.",
            "a partition whose follower is stuck stands out here.",
        ),
    ),
)
