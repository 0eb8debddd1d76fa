"""Tiles that several dashboards have."""

from __future__ import annotations

from grafana.panels import Panel, tile
from grafana.queries import ALL_LEADERS_REPORT, of_leaders, on_controller
from grafana.queries import CLUSTER as C

ACTIVE_CONTROLLERS = tile(
    "Active controllers",
    f"sum(max by (instance) (pegel_controller_active{{{C}}})) or 0 * (min(pegel_metadata_outdated{{{C}}}) == 1)",
    "exactly 1.",
    "0: no majority of controllers (PegelNoActiveController). 2 for more than a scrape: "
    "PegelSeveralActiveControllers.",
    ((0, "red"), (1, "green"), (2, "red")),
)
OFFLINE = tile(
    "Offline partitions",
    on_controller("pegel_controller_offline_partitions"),
    "0.",
    "every replica that may lead is down; runbook: PegelOfflinePartitions.",
    ((0, "green"), (1, "red")),
)
UNDER_MIN_ISR = tile(
    "Under min ISR",
    of_leaders("pegel_under_min_isr_partitions"),
    "0 partitions.",
    "writes with acks=all are refused; runbook: PegelUnderMinIsr.",
    ((0, "green"), (1, "red")),
    green_needs=ALL_LEADERS_REPORT,
)
UNDER_REPLICATED = tile(
    "Under-replicated",
    of_leaders("pegel_under_replicated_partitions"),
    "0 partitions, except briefly while a broker restarts.",
    "one more failure may stop writes; runbook: PegelUnderReplicated.",
    ((0, "green"), (1, "orange")),
    green_needs=ALL_LEADERS_REPORT,
)
FENCED = tile(
    "Fenced brokers",
    on_controller("pegel_controller_brokers", ',state="fenced"'),
    "0.",
    "a broker is dead, hung or cut off; runbook: PegelFencedBrokers.",
    ((0, "green"), (1, "orange")),
)
LAG_LIMITS = ((0, "green"), (60, "orange"))
# A record that is older than its coordinator's first look has an age by its timestamp, but a wait
# only since that look. So the two may differ by this many seconds without any reason for doubt.
_FIRST_LOOK_SECONDS = 30


def consumer_lag(matchers: str) -> Panel:
    waiting = f"pegel_group_waiting_seconds{{{matchers}}}"
    age = f"pegel_group_lag_seconds{{{matchers}}}"
    lately = f"last_over_time(pegel_group_lag_records{{{matchers}}}[2m])"
    doubts = (
        f"{lately} unless on (group, topic) ({waiting})",  # a coordinator is moving
        f"time() - pegel_start_time_seconds{{{C}}} < 15",  # or has not looked yet
        f"({age} >= {LAG_LIMITS[1][0]}) > {waiting} + {_FIRST_LOOK_SECONDS}",  # perhaps read without a commit
        f"pegel_group_lost_records{{{matchers}}}",  # deleted records are not lag
    )
    return tile(
        "Consumer lag",
        f"max({waiting}) or vector(0)",
        "a few seconds: the longest time that a record has been waiting for a group.",
        "runbook: PegelLagGrowing, PegelStalledConsumer. It is unknown while a group has old records in a partition for which it has committed nothing, or has lost records.",
        LAG_LIMITS,
        unit="s",
        green_needs=f"{ALL_LEADERS_REPORT} unless on () ({' or '.join(doubts)})",
    )
