"""Consumer groups: lag in records and in seconds, as their coordinators report it."""

from __future__ import annotations

from grafana.boards.tiles import (
    consumer_lag,
)
from grafana.panels import PER_SECOND, RECORDS, Dashboard, Panel, Row, side_by_side, tile
from grafana.queries import CLUSTER as C
from grafana.queries import NODES as N
from grafana.queries import (
    RATE,
    USER_TOPICS,
    q,
    rate_from_zero,
)

G = f'{N},group=~"$group",topic=~"$topic"'
MEMBERS = f'max by (group) (pegel_group_members{{{N},group=~"$group"}})'
_WRITTEN = f'pegel_topic_received_records_total{{{C},topic=~"$topic",{USER_TOPICS}}}'
_REBALANCES = (
    f'max by (group) (rate(pegel_group_rebalances_by_group_total{{{N},group=~"$group"}}{RATE}))'
)
EACH = "{{group}} {{topic}}"


def _by_group(metric: str) -> str:
    """While a coordinator moves, two brokers may report the same group."""
    return f"max by (group, topic) ({metric}{{{G}}})"


GROUPS = Dashboard(
    uid="pegel-groups",
    title="Pegel / Consumer groups",
    about="Which group is behind, and will it catch up? Each broker reports up to 1,000.",
    job="pegel",
    probe="pegel_build_info",
    extra=(
        ("group", "Group", f"label_values(pegel_group_members{{{C}}}, group)"),
        ("topic", "Topic", f"label_values(pegel_group_lag_records{{{C}}}, topic)"),
    ),
    panels=(
        *side_by_side(
            consumer_lag(G),
            tile(
                "Unread records",
                f"sum({_by_group('pegel_group_lag_records')})",
                "what is written between two commits.",
                "the graphs name the group.",
            ),
            tile(
                "Groups",
                f"sum(pegel_groups{{{N}}})",
                "as many as you have applications.",
                "growth without end: a program makes up a new group at each start.",
            ),
        ),
        Panel(
            "Lag in seconds, by group and topic",
            (q(_by_group("pegel_group_lag_seconds"), EACH),),
            "s",
            "below what your consumers need: the age of the oldest unread record.",
            "runbook: PegelLagGrowing.",
        ),
        Panel(
            "Lag in records, by group and topic",
            (q(_by_group("pegel_group_lag_records"), EACH),),
            "short",
            "rises and falls with the load.",
            "only rises: add consumers, up to the number of partitions, or make them faster.",
        ),
        Panel(
            "Time to catch up",
            (
                q(
                    _by_group("pegel_group_catch_up_seconds") + " > 0",
                    EACH,
                    "no group is catching up",
                ),
            ),
            "s",
            "empty, or falling. Assumes the current speed.",
            "rising: the group will not catch up without more consumers.",
        ),
        Panel(
            "Records read",
            (q(_by_group("pegel_group_read_records_per_second"), EACH),),
            RECORDS,
            "as many as are written.",
            "0 with lag: runbook PegelStalledConsumer.",
        ),
        Panel(
            "Records written",
            (q(f"sum by (topic) {rate_from_zero(_WRITTEN)}", "{{topic}}"),),
            RECORDS,
            "follows the producers.",
            "compare with records read.",
        ),
        Panel(
            "Members",
            (q(MEMBERS, "{{group}}"),),
            "short",
            "as many as you started.",
            "fewer: some died or cannot join. Changing often: runbook PegelRebalanceStorm.",
        ),
        Panel(
            "Largest lag of one partition",
            (q(f"topk(15, {_by_group('pegel_group_partition_lag_max_records')})", "records"),),
            "short",
            "a topic's lag divided by its partitions.",
            "close to the whole lag: one consumer is stuck, or the keys are skewed. "
            "`pegel groups describe GROUP` names the partition.",
            kind="table",
            columns=("group", "topic"),
            width=12,
        ),
        Panel(
            "Groups without members",
            (q(f"{MEMBERS} == 0", "members", "every group has members"),),
            "short",
            "only groups that you have stopped.",
            "start their consumers.",
            kind="table",
            columns=("group",),
            width=12,
        ),
        Panel(
            "Share of the retention that is unread",
            (q(_by_group("pegel_group_retention_used_ratio"), EACH, "nothing is unread"),),
            "percentunit",
            "close to 0. From 100 % on, records are deleted before the group has read them.",
            "runbook: PegelGroupNearRetention.",
            limits=((0.5, "orange"), (1, "red")),
            width=12,
        ),
        Panel(
            "Records that were deleted unread",
            (q(_by_group("pegel_group_lost_records"), "records", "no group has lost records"),),
            "short",
            "none.",
            "runbook: PegelGroupLostRecords.",
            kind="table",
            columns=("group", "topic"),
            width=12,
        ),
        Row("Coordinators"),
        Panel(
            "Offset commits",
            (q(f"sum(rate(pegel_offset_commits_total{{{N}}}{RATE}))", "partitions"),),
            PER_SECOND,
            "follows the number of consumers and their partitions.",
            "0 while records are written: runbook PegelStalledConsumer.",
        ),
        Panel(
            "Rebalances",
            (
                q(f"sum(rate(pegel_group_rebalances_total{{{N}}}{RATE}))", "rebalances"),
                q(
                    f"sum(rate(pegel_group_heartbeat_expirations_total{{{N}}}{RATE}))",
                    "members lost",
                ),
            ),
            PER_SECOND,
            "0, except while consumers start or stop.",
            "runbook: PegelRebalanceStorm.",
        ),
        Panel(
            "Groups, by state",
            (q(f"sum by (state) (pegel_groups{{{N}}})", "{{state}}"),),
            "short",
            "Stable, and Empty for groups that you have stopped.",
            "PreparingRebalance or Reconciling for long: a member is busy, and neither rejoins nor "
            "gives partitions up.",
        ),
        Panel(
            "Groups that rebalance most",
            (q(f"topk(10, {_REBALANCES} > 0)", "{{group}}", "no group rebalances"),),
            PER_SECOND,
            "empty, except while consumers start or stop.",
            "`pegel explain --group GROUP` says why; runbook: PegelRebalanceStorm.",
            width=24,
        ),
        Row("Share groups", collapsed=True),
        Panel(
            "Share groups: jobs in flight",
            (
                q(
                    f"sum by (group) (pegel_share_group_in_flight_records{{{N}}})",
                    "{{group}}",
                    "no share group is at work",
                ),
                q(
                    f"sum by (group) (pegel_share_group_retrying_records{{{N}}})",
                    "{{group}}: waiting for a retry",
                    "no share group is at work",
                ),
            ),
            "short",
            "about as many as the workers take at once, and none waits for a retry.",
            "many wait for a retry, or close to share.partition.max.record.locks: `pegel explain --group` says why.",
        ),
        Panel(
            "Share groups: deliveries",
            (
                q(
                    f"sum by (type) (rate(pegel_share_group_delivered_records_total{{{N}}}{RATE}))",
                    "{{type}}",
                ),
                q(
                    f"sum(rate(pegel_share_group_lock_timeouts_total{{{N}}}{RATE}))",
                    "not answered in time",
                ),
                q(f"sum(rate(pegel_share_group_given_up_records_total{{{N}}}{RATE}))", "given up"),
            ),
            PER_SECOND,
            "nearly all are first deliveries.",
            "records that are not answered in time or given up: a worker hangs or crashes.",
        ),
        Panel(
            "Share groups: what workers answer",
            (
                q(
                    f"sum by (type) (rate(pegel_share_group_acknowledged_records_total{{{N}}}{RATE}))",
                    "{{type}}",
                ),
                q(
                    f"sum by (group) {rate_from_zero(f'pegel_share_group_failed_records_total{{{N}}}')}",
                    "{{group}}: given up",
                    "no job was given up",
                ),
            ),
            PER_SECOND,
            "nearly all are accepted.",
            "release: the work fails, and is tried again. reject or given up: runbook: PegelJobsGivenUp.",
        ),
    ),
)
