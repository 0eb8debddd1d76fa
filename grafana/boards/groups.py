"""Consumer groups: lag in records and in seconds, as their coordinators report it."""

from __future__ import annotations

from grafana.panels import CLUSTER as C
from grafana.panels import NODES as N
from grafana.panels import RATE, Dashboard, Panel, Row, q

G = f'{N},group=~"$group",topic=~"$topic"'
MEMBERS = f'max by (group) (pegel_group_members{{{N},group=~"$group"}})'
EACH = "{{group}} {{topic}}"


def _by_group(metric: str) -> str:
    """While a coordinator moves, two brokers may report the same group."""
    return f"max by (group, topic) ({metric}{{{G}}})"


GROUPS = Dashboard(
    uid="pegel-groups",
    title="Pegel / Consumer groups",
    about="Groups with committed offsets, and share groups; each broker reports up to 1,000.",
    job="pegel",
    probe="pegel_build_info",
    extra=(
        ("group", "Group", f"label_values(pegel_group_members{{{C}}}, group)"),
        ("topic", "Topic", f"label_values(pegel_group_lag_records{{{C}}}, topic)"),
    ),
    panels=(
        Row("Lag"),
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
            (q(_by_group("pegel_group_catch_up_seconds"), EACH, "no group is catching up"),),
            "s",
            "empty, or falling. Assumes the current speed.",
            "rising: the group will not catch up without more consumers.",
        ),
        Row("Speed"),
        Panel(
            "Records read",
            (
                q(
                    "max by (group, topic) (clamp_min("
                    f"deriv(pegel_group_committed_offsets{{{G}}}{RATE}), 0))",
                    EACH,
                ),
            ),
            "cps",
            "as many as are written.",
            "0 with lag: runbook PegelStalledConsumer.",
        ),
        Panel(
            "Records written",
            (
                q(
                    "sum by (topic) (rate("
                    f'pegel_topic_received_records_total{{{C},topic=~"$topic"}}{RATE}))',
                    "{{topic}}",
                ),
            ),
            "cps",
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
        Row("What needs attention"),
        Panel(
            "Largest lag of one partition",
            (q(f"topk(15, {_by_group('pegel_group_partition_lag_max_records')})"),),
            "short",
            "a topic's lag divided by its partitions.",
            "close to the whole lag: one consumer is stuck, or the keys are skewed. "
            "`pegel groups describe GROUP` names the partition.",
            kind="table",
            width=12,
        ),
        Panel(
            "Groups without members",
            (q(f"{MEMBERS} == 0", silent="every group has members"),),
            "short",
            "only groups that you have stopped.",
            "start their consumers.",
            kind="table",
            width=12,
        ),
        Row("Coordinators"),
        Panel(
            "Offset commits",
            (q(f"sum(rate(pegel_offset_commits_total{{{N}}}{RATE}))", "partitions"),),
            "cps",
            "follows the number of consumers and their partitions.",
            "0 while records are written: runbook PegelStalledConsumer.",
            width=12,
        ),
        Panel(
            "Rebalances",
            (q(f"sum(rate(pegel_group_rebalances_total{{{N}}}{RATE}))", "rebalances"),),
            "cps",
            "0, except while consumers start or stop.",
            "runbook: PegelRebalanceStorm.",
            width=12,
        ),
    ),
)
