"""Cluster overview: is anything wrong, and how much is going on."""

from __future__ import annotations

from collections.abc import Iterator

from grafana.boards.tiles import (
    ACTIVE_CONTROLLERS,
    FENCED,
    OFFLINE,
    UNDER_MIN_ISR,
    UNDER_REPLICATED,
    consumer_lag,
)
from grafana.panels import PER_SECOND, RECORDS, Dashboard, Panel, Row, side_by_side, tile
from grafana.queries import (
    ALL_NODES_REPORT,
    NODES_DOWN,
    RATE,
    UP,
    USER_TOPICS,
    Query,
    by_node,
    on_controller,
    or_none,
    q,
    rate_from_zero,
)
from grafana.queries import CLUSTER as C
from grafana.queries import NODES as N

_FIRING = f'ALERTS{{{C},alertstate="firing"}}'
_NODE = f'label_replace(label_join({_FIRING}, "id", "", "follower", "slow_broker"), "id", "node $1", "id", "(.+)")'
_WHERE = f'label_join({_NODE}, "where", " ", "id", "instance", "group", "topic")'
# A client that cannot connect gets no response with an error code.
_CLOSED = f'sum(rate(pegel_protocol_errors_total{{{N},listener="client"}}{RATE}) + rate(pegel_connections_refused_total{{{N}}}{RATE})) > 0'
# Tools get that code while they find out the type of a group.
_ERRORS = f'pegel_request_errors_total{{{N},error!="GROUP_ID_NOT_FOUND"}}'


def _quantiles(buckets: str, *further: float, name: str = "") -> Iterator[Query]:
    """Yield a query for the median, the 99th percentile, and each ``further`` quantile."""
    for quantile in 0.5, 0.99, *further:
        yield q(
            f"histogram_quantile({quantile}, sum by (le) (rate({buckets}{RATE})))",
            f"{name}p{quantile * 100:g}",
        )


def _by_acks(quantile: float) -> Query:
    """Return a quantile of the time of a write. A mode that nobody uses has no line."""
    buckets = f"sum by (le, acks) (rate(pegel_produce_duration_seconds_bucket{{{N}}}{RATE}))"
    legend = f"acks={{{{acks}}}} p{quantile * 100:g}"
    return q(f"histogram_quantile({quantile}, {buckets}) > 0", legend, "nothing is written")


def _by_topic(metric: str) -> tuple[Query, ...]:
    rate = rate_from_zero(f"{metric}{{{N},{USER_TOPICS}}}")
    return or_none(f"sum by (topic) {rate}", "{{topic}}", "no topics")


def _by_client(metric: str) -> tuple[Query, ...]:
    return or_none(
        f"sum by (client, user, host) ({metric}{{{N}}})", "{{client}} {{user}} {{host}}", "none"
    )


CLUSTER = Dashboard(
    uid="pegel-cluster",
    title="Pegel / Cluster overview",
    about="Is anything wrong, and where? A grey tile means that the answer is unknown.",
    job="pegel",
    probe="pegel_node_info",
    panels=(
        *side_by_side(
            tile(
                "Nodes down",
                NODES_DOWN,
                "0.",
                "the table Nodes names them; runbook: PegelBrokerDown, PegelControllerDown, PegelClusterMissing.",
                ((0, "green"), (1, "red")),
            ),
            ACTIVE_CONTROLLERS,
            OFFLINE,
            UNDER_MIN_ISR,
            UNDER_REPLICATED,
            FENCED,
            consumer_lag(C),
            tile(
                "Alerts firing",
                f"count(count by (alertname) ({_FIRING})) or vector(0)",
                "0. It is unknown if Prometheus lacks Pegel's rules.",
                "the runbook has a section for each alert.",
                ((0, "green"), (1, "red")),
                green_needs=f"cluster:pegel_targets:count1d{{{C}}} and on () {ALL_NODES_REPORT}",
            ),
        ),
        Panel(
            "Throughput, by ack mode",
            (q(f"sum by (acks) (rate(pegel_produce_bytes_total{{{N}}}{RATE}))", "acks={{acks}}"),),
            "Bps",
            "follows your producers.",
            "a mode that you do not expect: the busiest clients are named below.",
        ),
        Panel(
            "Time of a write, by ack mode",
            (_by_acks(0.5), _by_acks(0.99)),
            "s",
            "milliseconds. It is measured in the leader, and acks=0 waits for nothing.",
            "see which phase grew; runbook: PegelSlowRequests.",
        ),
        Panel(
            "acks=all: mean time by phase",
            (
                q(
                    f'sum by (phase) (rate(pegel_produce_phase_seconds_total{{{N},acks="all"}}{RATE}))'
                    f' / on() group_left () (sum(rate(pegel_produce_duration_seconds_count{{{N},acks="all"}}{RATE})) > 0)',
                    "{{phase}}",
                    "nothing is written with acks=all",
                ),
            ),
            "s",
            "mostly disk, which is the leader's own sync, and followers, which is the wait after it.",
            "select one node at a time to find the leader; runbook: PegelSlowRequests.",
            stack=True,
        ),
        Panel(
            "Nodes",
            (
                q(
                    f"{UP} * on (instance) group_left (node_id, roles) topk by (instance) (1, last_over_time(pegel_node_info{{{C}}}[1d])) or on (instance) {UP}",
                    "state",
                ),
            ),
            "short",
            "all are up.",
            "runbook: PegelBrokerDown, PegelControllerDown.",
            kind="table",
            columns=("node_id", "instance", "roles"),
            sort_by="node",
            height=7,
            words=("down", "up"),
            limits=((0, "red"), (1, "green")),
        ),
        Panel(
            "Alerts",
            (q(f"count by (alertname, severity, where) ({_WHERE})", "firing", "no alert fires"),),
            "short",
            "none.",
            "the runbook has a section for each alert.",
            kind="table",
            columns=("alertname", "severity", "where"),
            width=16,
            height=7,
            sort_by="severity",
        ),
        Panel(
            "Records in, by topic",
            _by_topic("pegel_topic_received_records_total"),
            RECORDS,
            "follows your producers.",
            "compare with bytes in: perhaps the size of records changed.",
        ),
        Panel(
            "Produce: time until acknowledged, and of one sync",
            (
                *_quantiles(f'pegel_request_duration_seconds_bucket{{{N},api="Produce"}}', 0.999),
                *_quantiles(f"pegel_log_flush_duration_seconds_bucket{{{N}}}", name="one sync, "),
            ),
            "s",
            "milliseconds; p99 a few times p50. With acks=all, two or three syncs are part of it.",
            "if the syncs grew too, runbook: PegelSlowFsync. Otherwise see which phase grew, "
            "then runbook: PegelSlowRequests.",
        ),
        Panel(
            "Lag in seconds, by group and topic",
            or_none(
                f"max by (group, topic) (pegel_group_lag_seconds{{{N}}})",
                "{{group}} {{topic}}",
                "none reported",
                unless=f"pegel_group_lag_records{{{N}}}",
            ),
            "s",
            "below what your consumers need.",
            "runbook: PegelLagGrowing, PegelStalledConsumer.",
        ),
        Panel(
            "Errors, by API and code",
            (
                *or_none(
                    f"sum by (api, error) {rate_from_zero(_ERRORS)} > 0",
                    "{{api}} {{error}}",
                    "no errors",
                    unless=_CLOSED,
                ),
                q(_CLOSED, "connections refused or closed", "all clients can connect"),
            ),
            PER_SECOND,
            "none, or a burst of NOT_LEADER_OR_FOLLOWER while a leader moves.",
            "the code says what is wrong; runbook: PegelRequestErrors, PegelClientsLockedOut.",
            width=12,
        ),
        Panel(
            "Most refused clients",
            _by_client("pegel_client_refused_requests_per_second"),
            "reqps",
            "none.",
            "search the nodes' logs for the client id: they have its address and the reason.",
            width=12,
        ),
        Row("Lost brokers and reassignments"),
        Panel(
            "Time until replicas are rebuilt",
            (
                q(
                    f"max by (absent_broker) (pegel_controller_rebuild_countdown_seconds{{{C}}})",
                    "broker {{absent_broker}}",
                    "no broker with replicas is down",
                ),
            ),
            "s",
            "empty.",
            "start that broker again, or rebuild its replicas now with `pegel cluster drain`. If the time stays at 0, `pegel cluster health` says why.",
        ),
        Panel(
            "Reassignments",
            (
                q(on_controller("pegel_controller_replicas_to_rebuild"), "replicas to rebuild"),
                q(on_controller("pegel_controller_reassignments"), "under way"),
                q(
                    f"round(sum(increase(pegel_controller_reassignments_finished_total{{{C}}}[1h]))) and on () {on_controller('pegel_controller_reassignments')}",
                    "finished in the last hour",
                ),
            ),
            "short",
            "none, except after the loss of a broker, or while you move replicas.",
            "`pegel cluster moves` lists them; runbook: PegelReassignmentStuck.",
            decimals=0,
        ),
        Panel(
            "Bytes left to copy",
            (by_node(f"pegel_reassignment_remaining_bytes{{{N}}}"),),
            "bytes",
            "0, or falling, for the leaders of the reassignments under way. It rises when the next reassignments start.",
            "runbook: PegelReassignmentStuck.",
            stack=True,
        ),
        Row("Which client is it?"),
        *(
            Panel(
                f"Busiest clients: {what}",
                _by_client(metric),
                unit,
                "the applications that you expect. Each broker reports its first ten clients, with their users, and with their addresses if they have a default id.",
                "ask the client's owner, or limit it with `pegel quotas`.",
                width=12,
            )
            for what, metric, unit in (
                ("requests", "pegel_client_requests_per_second", "reqps"),
                ("bytes in", "pegel_client_received_bytes_per_second", "Bps"),
                ("bytes out", "pegel_client_sent_bytes_per_second", "Bps"),
                ("connections", "pegel_client_connections", "short"),
            )
        ),
        Row("Load"),
        Panel(
            "Bytes in, by topic",
            _by_topic("pegel_topic_received_bytes_total"),
            "Bps",
            "follows your producers.",
            "a sudden drop: producers cannot connect, or are refused; see the errors.",
            width=12,
        ),
        Panel(
            "Bytes out to consumers, by topic",
            _by_topic("pegel_topic_sent_bytes_total"),
            "Bps",
            "bytes in times the number of groups that read.",
            "lower: consumers lag; see the dashboard of consumer groups.",
            width=12,
        ),
        Panel(
            "Requests, by API",
            (q(f"sum by (api) (rate(pegel_requests_total{{{N}}}{RATE}))", "{{api}}"),),
            "reqps",
            "Produce, Fetch and FetchFollower make up nearly all.",
            "many Metadata or ApiVersions: clients reconnect in a loop.",
            width=12,
        ),
        Panel(
            "Leaders, by broker",
            (by_node(f"pegel_leader_partitions{{{N}}}"),),
            "short",
            "about the same on each broker.",
            "runbook: PegelPreferredLeaderImbalance.",
            stack=True,
            width=12,
        ),
        Row("Every node"),
        *side_by_side(
            Panel(
                "Share of the event loop in use",
                (by_node(f"rate(pegel_event_loop_busy_seconds_total{{{N}}}{RATE})"),),
                "percentunit",
                "below 0.7.",
                "a broker is one core: add brokers, or move leaders; runbook: PegelEventLoopSaturated.",
                limits=((0.7, "orange"), (0.9, "red")),
                maximum=1,
            ),
            Panel(
                "Memory",
                (by_node(f"process_resident_memory_bytes{{{N}}}"),),
                "bytes",
                "40 to 150 MB, stable over hours.",
                "steady growth without more connections or partitions: report it. Runbook: PegelMemoryNearLimit.",
            ),
            Panel(
                "Free disk",
                (
                    by_node(
                        f"min by (instance) (pegel_log_dir_free_bytes{{{N}}} / pegel_log_dir_total_bytes{{{N}}})"
                    ),
                ),
                "percentunit",
                "above 0.2.",
                "runbook: PegelDiskNearlyFull.",
                limits=((0, "red"), (0.05, "orange"), (0.2, "green")),
                maximum=1,
            ),
            Panel(
                "Free space above the reserve",
                (
                    by_node(
                        f"min by (instance) (pegel_log_dir_free_bytes{{{N}}} - pegel_log_dir_reserved_bytes{{{N}}})"
                    ),
                ),
                "bytes",
                "many times what you write in a day.",
                "at 0, writes are refused; runbook: PegelDiskFull.",
            ),
        ),
    ),
)
