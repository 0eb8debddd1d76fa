"""Selectors and expressions that the dashboards share."""

from __future__ import annotations

from dataclasses import dataclass

# What the variables of every dashboard select. Grafana escapes a value for a regular expression
# only if its variable can have several, so the one cluster is compared as plain text.
ONE_CLUSTER, SOME_CLUSTERS = 'cluster="$cluster"', 'cluster=~"$cluster"'
CLUSTER = f'{ONE_CLUSTER},job=~"$job"'
NODES = f'{CLUSTER},instance=~"$instance"'
RATE = "[$__rate_interval]"
USER_TOPICS = 'topic!~"__.*"'
SAME_NODE = "on (cluster, job, instance)"


@dataclass(frozen=True)
class Query:
    """``silent``: why it returns nothing while all is well; empty where it always has data.

    In a table, ``legend`` is the heading of the values. ``is_zero_line`` marks the line that
    ``or_none`` adds.
    """

    expr: str
    legend: str = ""
    silent: str = ""
    is_zero_line: bool = False


def q(expr: str, legend: str = "", silent: str = "") -> Query:
    return Query(expr, legend, silent)


def by_node(expr: str, detail: str = "", silent: str = "") -> Query:
    """Name and order series by their nodes. That also drops dead nodes and other programs."""
    joined = f"({expr}) * on (instance) group_left (node_id) max by (instance, node_id) (pegel_node_info{{{NODES}}})"
    return Query(
        f"max without (instance) ({joined})", f"node {{{{node_id}}}} {detail}".strip(), silent
    )


def rate_from_zero(series: str, always: str = "pegel_start_time_seconds") -> str:
    """Return the rate of a counter that appears with its first events, which ``rate`` misses.

    ``always`` is a metric without labels that shows whether the process was being scraped before.
    """
    before, scraped = "offset $__rate_interval", f"{always}{{{NODES}}}"
    seconds = f"timestamp({scraped}) - timestamp({scraped} {before})"
    return f"(({series} unless {series} {before}) / {SAME_NODE} group_left () ({seconds}) or rate({series}{RATE}))"


def of_active_controller(series: str) -> str:
    """The other controllers may be behind, or cut off."""
    return f"{series} and {SAME_NODE} pegel_controller_active{{{CLUSTER}}} == 1"


def of_leaders(metric: str) -> str:
    """Sum over the brokers, except those that are cut off and only believe that they lead.

    Each counts once, even while it has series with old and with new labels.
    """
    in_touch = f"{metric}{{{CLUSTER}}} unless {SAME_NODE} pegel_metadata_outdated{{{CLUSTER}}} == 1"
    return f"sum(max by (instance) ({in_touch}))"


def on_controller(metric: str, matchers: str = "") -> str:
    """Return the active controller's value."""
    return f"max({of_active_controller(f'{metric}{{{CLUSTER}{matchers}}}')})"


# 1 or 0 for each node. A job with another name than the alerts expect may have other programs too.
UP = f'(up{{{CLUSTER},job="pegel"}} or up{{{CLUSTER}}} and {SAME_NODE} last_over_time(pegel_node_info{{{CLUSTER}}}[1d]))'
_REGISTERED = (
    f"max(sum by (instance) (max by (instance, state) (pegel_controller_brokers{{{CLUSTER}}})))"
)
_VANISHED = f'{_REGISTERED} - count(pegel_node_info{{{CLUSTER},roles=~".*broker.*"}})'
# With service discovery, a dead broker is no target any more.
_DOWN = f"sum(1 - max by (instance) {UP})"
NODES_DOWN = f"({_VANISHED} > {_DOWN} or {_DOWN})"

# These return something only if nothing is missing from a sum or a maximum.
ALL_NODES_REPORT = f"{NODES_DOWN} == 0"
# Nodes are scraped at different moments, so the leaders do not add up for one scrape when a topic is
# created or deleted, or a leader moves. That is no reason for doubt while nothing else is wrong.
_BETWEEN_SCRAPES = (
    f"max(max_over_time(cluster:pegel_partitions_reported:bool{{{CLUSTER}}}[1m])) == 1"
    f" and {ALL_NODES_REPORT} and max(pegel_metadata_outdated{{{CLUSTER}}}) == 0"
    f" and {on_controller('pegel_controller_offline_partitions')} == 0"
)
ALL_LEADERS_REPORT = f"({of_leaders('pegel_leader_partitions')} >= {on_controller('pegel_controller_partitions')} or {_BETWEEN_SCRAPES})"


def or_none(expr: str, legend: str, nothing: str, unless: str = "") -> tuple[Query, Query]:
    """Add a line at 0, called ``nothing``, for the times in which the nodes report no series.

    The line is left out while ``unless`` returns something, or a node's scrapes are too far apart
    for a rate.
    """
    doubts = [expr, unless] if unless else [expr]
    if RATE in expr:
        counter = f"pegel_event_loop_busy_seconds_total{{{NODES}}}"
        doubts.append(f"{counter} unless rate({counter}{RATE})")
    zero = f"0 * ({ALL_LEADERS_REPORT})" + "".join(f" unless on () ({one})" for one in doubts)
    return Query(expr, legend, nothing), Query(zero, nothing, "there are series", is_zero_line=True)
