"""Consumer groups of any Kafka cluster, with each partition, as ``pegel exporter`` sees them."""

from __future__ import annotations

from grafana.boards.tiles import (
    LAG_LIMITS,
)
from grafana.panels import PER_SECOND, RECORDS, Dashboard, Panel, Row, side_by_side, tile
from grafana.queries import CLUSTER as C
from grafana.queries import NODES as N
from grafana.queries import (
    RATE,
    USER_TOPICS,
    q,
)

G = f'{N},consumergroup=~"$group",topic=~"$topic"'
# The last refresh is recent and had no errors, and no partition or age is missing from it.
_ALL_KNOWN = (
    f"kafka_brokers{{{N}}} > 0 and time() - pegel_exporter_last_refresh_timestamp_seconds{{{N}}} < 120"
    f" unless increase(pegel_exporter_refresh_errors_total{{{N}}}{RATE}) > 0"
    f" unless on () (kafka_topic_partition_replicas{{{N}}} unless kafka_topic_partition_current_offset{{{N}}})"
    f" unless on () (kafka_consumergroup_lag_records{{{G}}} unless kafka_consumergroup_lag_seconds{{{G}}})"
)

EXPORTER = Dashboard(
    uid="pegel-exporter",
    title="Pegel / Exporter",
    about="Which partition is a group behind in? Needs `pegel exporter`, and works for any Kafka-compatible cluster.",
    job="pegel-exporter",
    probe="kafka_brokers",
    extra=(
        ("group", "Group", f"label_values(kafka_consumergroup_members{{{C}}}, consumergroup)"),
        ("topic", "Topic", f"label_values(kafka_topic_partitions{{{C}}}, topic)"),
    ),
    panels=(
        *side_by_side(
            tile(
                "Consumer lag",
                f"max(kafka_consumergroup_lag_seconds_max{{{G}}}) or vector(0)",
                "a few seconds: the age of the oldest unread record.",
                "runbook: PegelLagGrowing, PegelStalledConsumer.",
                LAG_LIMITS,
                unit="s",
                green_needs=_ALL_KNOWN,
            ),
            tile(
                "Unread records",
                f"sum(kafka_consumergroup_topic_lag_records{{{G}}})",
                "what is written between two commits.",
                "the graphs name the group.",
            ),
            tile(
                "Live brokers",
                f"min(kafka_brokers{{{N}}})",
                "all of them.",
                "0: the exporter cannot reach the cluster.",
                ((0, "red"), (1, "blue")),
            ),
        ),
        Panel(
            "Lag in seconds, by group and topic",
            (q(f"kafka_consumergroup_lag_seconds_max{{{G}}}", "{{consumergroup}} {{topic}}"),),
            "s",
            "below what your consumers need: the age of the oldest unread record.",
            "runbook: PegelLagGrowing.",
        ),
        Panel(
            "Lag in records, by group and topic",
            (q(f"kafka_consumergroup_topic_lag_records{{{G}}}", "{{consumergroup}} {{topic}}"),),
            "short",
            "rises and falls with the load.",
            "only rises: add consumers, up to the number of partitions, or make them faster.",
        ),
        Panel(
            "Time to catch up",
            (
                q(
                    f"kafka_consumergroup_catch_up_seconds{{{G}}} > 0",
                    "{{consumergroup}} {{topic}}",
                    "no group is catching up",
                ),
            ),
            "s",
            "empty, or falling. Assumes the current speed.",
            "rising: the group will not catch up without more consumers.",
        ),
        Panel(
            "Records read",
            (q(f"kafka_consumergroup_current_offset_rate{{{G}}}", "{{consumergroup}} {{topic}}"),),
            RECORDS,
            "as many as are written.",
            "0 with lag: runbook PegelStalledConsumer.",
        ),
        Panel(
            "Records written",
            (
                q(
                    f'kafka_topic_current_offset_rate{{{N},topic=~"$topic",{USER_TOPICS}}}',
                    "{{topic}}",
                ),
            ),
            RECORDS,
            "follows the producers.",
            "compare with records read.",
        ),
        Panel(
            "Members",
            (
                q(
                    f'kafka_consumergroup_members{{{N},consumergroup=~"$group"}}',
                    "{{consumergroup}}",
                ),
            ),
            "short",
            "as many as you started.",
            "fewer: some died or cannot join. Changing often: runbook PegelRebalanceStorm.",
        ),
        Row("Partitions"),
        Panel(
            "Furthest behind",
            (q(f"topk(15, kafka_consumergroup_lag_records{{{G}}})", "records"),),
            "short",
            "partitions of a topic lag about the same.",
            "one far above: its consumer is stuck, or its keys are skewed.",
            kind="table",
            columns=("consumergroup", "topic", "partition"),
            width=12,
        ),
        Panel(
            "Groups without members",
            (
                q(
                    f'kafka_consumergroup_members{{{N},consumergroup=~"$group"}} == 0',
                    "members",
                    "every group has members",
                ),
            ),
            "short",
            "only groups that you have stopped.",
            "start their consumers.",
            kind="table",
            columns=("consumergroup",),
            width=12,
        ),
        Row("The cluster, as clients see it"),
        Panel(
            "Brokers",
            (q(f"kafka_brokers{{{N}}}", "brokers"),),
            "short",
            "all of them.",
            "runbook: PegelBrokerDown.",
            width=6,
        ),
        Panel(
            "Under-replicated partitions",
            (q(f"sum(kafka_topic_partition_under_replicated_partition{{{N}}})", "partitions"),),
            "short",
            "0.",
            "runbook: PegelUnderReplicated.",
            width=6,
        ),
        Panel(
            "Age and collection time of this data",
            (
                q(f"time() - (pegel_exporter_last_refresh_timestamp_seconds{{{N}}} > 0)", "age"),
                q(f"pegel_exporter_refresh_duration_seconds{{{N}}}", "collection time"),
            ),
            "s",
            "the age stays below two intervals.",
            "the exporter cannot reach the cluster.",
            width=6,
        ),
        Panel(
            "Failed requests",
            (q(f"rate(pegel_exporter_refresh_errors_total{{{N}}}{RATE})", "{{instance}}"),),
            PER_SECOND,
            "0.",
            "the exporter cannot reach the cluster: its log says why.",
            width=6,
        ),
    ),
)
