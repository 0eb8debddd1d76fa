"""One broker: where requests spend their time, its event loop, disk, network and process."""

from __future__ import annotations

from grafana.panels import PER_SECOND, Dashboard, Panel, Row, side_by_side, tile
from grafana.queries import (
    ALL_NODES_REPORT,
    RATE,
    Query,
    by_node,
    or_none,
    q,
    rate_from_zero,
)
from grafana.queries import NODES as N


def _p99_by_node(metric: str) -> tuple[Query]:
    buckets = f"sum by (le, instance) (rate({metric}_bucket{{{N}}}{RATE}))"
    return (by_node(f"histogram_quantile(0.99, {buckets})", "p99"),)


def _phases(api: str, normal: str, act: str) -> Panel:
    return Panel(
        f"{api}: mean time by phase",
        (
            q(
                f'sum by (phase) (rate(pegel_request_phase_seconds_total{{{N},api="{api}"}}{RATE}))'
                f' / on() group_left sum(rate(pegel_requests_total{{{N},api="{api}"}}{RATE}))',
                "{{phase}}",
            ),
        ),
        "s",
        normal,
        act,
        stack=True,
    )


BROKER = Dashboard(
    uid="pegel-broker",
    title="Pegel / Broker",
    about="Is a broker at its limit, and where do its requests spend their time?",
    job="pegel",
    probe="pegel_node_info",
    panels=(
        *side_by_side(
            tile(
                "Busiest event loop",
                f"max(rate(pegel_event_loop_busy_seconds_total{{{N}}}{RATE}))",
                "below 70 %.",
                "runbook: PegelEventLoopSaturated.",
                ((0, "green"), (0.7, "orange"), (0.9, "red")),
                unit="percentunit",
                green_needs=ALL_NODES_REPORT,
            ),
            tile(
                "Fullest disk",
                f"max(1 - pegel_log_dir_free_bytes{{{N}}} / pegel_log_dir_total_bytes{{{N}}})",
                "below 80 %.",
                "runbook: PegelDiskNearlyFull.",
                ((0, "green"), (0.8, "orange"), (0.95, "red")),
                unit="percentunit",
                green_needs=ALL_NODES_REPORT,
            ),
            tile(
                "Offline replicas",
                f"sum(pegel_offline_replicas{{{N}}})",
                "0.",
                "runbook: PegelLogDirectoryOffline, PegelLogCorruption.",
                ((0, "green"), (1, "red")),
                green_needs=ALL_NODES_REPORT,
            ),
            tile(
                "Since the last start of a node",
                f"clamp_min(time() - max(pegel_start_time_seconds{{{N}}}), 0)",
                "the time since you last started one.",
                "a node has crashed: its log says why.",
                unit="s",
            ),
        ),
        Panel(
            "Share of the event loop in use",
            (by_node(f"rate(pegel_event_loop_busy_seconds_total{{{N}}}{RATE})"),),
            "percentunit",
            "below 0.7.",
            "move leaders away from it, or add brokers.",
            limits=((0.7, "orange"), (0.9, "red")),
            maximum=1,
        ),
        Panel(
            "Lag of the event loop",
            _p99_by_node("pegel_event_loop_lag_seconds"),
            "s",
            "p99 below 25 ms.",
            "something blocks the loop, or the host has no CPU left; runbook: PegelEventLoopSaturated.",
            limits=((0.1, "orange"), (0.5, "red")),
        ),
        Panel(
            "CPU of the process",
            (by_node(f"rate(process_cpu_seconds_total{{{N}}}{RATE})"),),
            "percentunit",
            "the event loop's share and a little for the disk threads.",
            "far above that: metrics pages are being compressed, or a disk thread spins.",
        ),
        Row("Requests"),
        _phases(
            "Produce",
            "mostly remote: followers and the disk. local is well under a millisecond.",
            "queue or local grew: the event loop is busy. remote: a follower or a disk is slow. "
            "send: clients read slowly.",
        ),
        _phases(
            "Fetch",
            "mostly remote: consumers wait for data, up to their fetch.max.wait.ms.",
            "local grew: reads come from disk, not from the page cache.",
        ),
        _phases(
            "FetchFollower",
            "mostly remote: a follower at the log's end waits up to replica.fetch.wait.max.ms.",
            "send grew: the follower or the network to it is slow.",
        ),
        *side_by_side(
            Panel(
                "Time of a request, by API",
                (
                    q(
                        "histogram_quantile(0.99, sum by (le, api) (rate("
                        f"pegel_request_duration_seconds_bucket{{{N}}}{RATE})))",
                        "{{api}} p99",
                    ),
                ),
                "s",
                "Fetch and FetchFollower up to their waiting time, others milliseconds.",
                "see the phases above; the log has a line slow_request with the reason.",
            ),
            Panel(
                "Slow requests",
                or_none(
                    f"sum by (api) {rate_from_zero(f'pegel_slow_requests_total{{{N}}}')} > 0",
                    "{{api}}",
                    "none",
                ),
                PER_SECOND,
                "0.",
                "grep slow_request in the node's log: each line names the client and the reason.",
                limits=((0.1, "orange"),),
            ),
        ),
        *side_by_side(
            Panel(
                "Waiting requests",
                (
                    q(f"sum by (type) (pegel_purgatory_size{{{N}}})", "purgatory: {{type}}"),
                    q(f"sum(pegel_requests_in_flight{{{N}}})", "in flight"),
                ),
                "short",
                "fetch: one for each idle consumer and follower. produce: few.",
                "produce grows: a follower does not acknowledge; see replication.",
            ),
            Panel(
                "Throttled clients",
                (q(f"sum by (quota) (pegel_quota_throttled_clients{{{N}}})", "{{quota}}"),),
                "short",
                "few, and only briefly.",
                "`pegel quotas list` names them. Raise the quota, or ask the client's owner.",
            ),
        ),
        Row("Log"),
        Panel(
            "Time of a write",
            _p99_by_node("pegel_log_append_duration_seconds"),
            "s",
            "below 5 ms: a write goes to the page cache.",
            "the kernel throttles writers: the disk is behind; see unwritten bytes.",
        ),
        Panel(
            "Time of a sync",
            (
                by_node(
                    "histogram_quantile(0.99, sum by (le, instance) (rate("
                    f"pegel_log_flush_duration_seconds_bucket{{{N}}}{RATE})))",
                    "p99",
                    "no syncs: nothing is written, or the topics have write.caching=true",
                ),
            ),
            "s",
            "what the disk needs: 0.1 to 20 ms.",
            "runbook: PegelSlowFsync.",
        ),
        Panel(
            "Appended, but not yet written",
            (by_node(f"max by (instance) (pegel_log_unwritten_bytes{{{N}}})"),),
            "bytes",
            "near 0; short peaks.",
            "at 64 MiB, writes are refused: the disk is too slow.",
            limits=((33554432, "orange"), (67108864, "red")),
        ),
        Panel(
            "New and deleted segments",
            (
                q(f"sum(rate(pegel_log_segments_rolled_total{{{N}}}{RATE}))", "new"),
                q(
                    f"sum by (reason) (rate(pegel_log_segments_deleted_total{{{N}}}{RATE}))",
                    "deleted: {{reason}}",
                ),
            ),
            PER_SECOND,
            "as many deleted as new, over a day.",
            "none deleted: check the retention.",
        ),
        Panel(
            "Damage found",
            (by_node(f"pegel_log_corrupt_batches_total{{{N}}}"),),
            "short",
            "0.",
            "runbook: PegelLogCorruption.",
            limits=((1, "red"),),
        ),
        Panel(
            "Time to open the logs at the last start",
            (by_node(f"pegel_log_recovery_seconds{{{N}}}"),),
            "s",
            "well under a second after a clean stop.",
            "seconds after a crash: segments are checked.",
        ),
        Panel(
            "Replicas, as a share of what the broker can hold",
            (
                by_node(
                    f"pegel_replica_partitions{{{N}}} / pegel_replica_partitions_max{{{N}}}",
                    silent="nothing bounds the number of replicas",
                ),
            ),
            "percentunit",
            "below 80 %.",
            "runbook: PegelReplicasNearLimit.",
            limits=((0.8, "orange"),),
            width=24,
        ),
        Row("Network and process"),
        Panel(
            "Connections of clients",
            (by_node(f'pegel_connections{{{N},listener="client"}}'),),
            "short",
            "steady.",
            "growth without end: a client leaks connections.",
        ),
        Panel(
            "Connections opened",
            (
                q(
                    f"sum by (listener) (rate(pegel_connections_opened_total{{{N}}}{RATE}))",
                    "{{listener}} opened",
                ),
                q(
                    f"sum by (listener) (rate(pegel_connections_refused_total{{{N}}}{RATE}))",
                    "{{listener}} refused",
                ),
                q(
                    f"sum by (listener) (rate(pegel_protocol_errors_total{{{N}}}{RATE}))",
                    "{{listener}} closed after invalid data",
                ),
            ),
            PER_SECOND,
            "a few a minute; nothing refused.",
            "many opened: clients reconnect in a loop. closed after invalid data: not a Kafka client.",
        ),
        Panel(
            "Bytes on the network",
            (
                by_node(
                    f"sum by (instance) (rate(pegel_network_receive_bytes_total{{{N}}}{RATE}) or rate(pegel_replication_received_bytes_total{{{N}}}{RATE}))",
                    "in",
                ),
                by_node(
                    f"sum by (instance) (rate(pegel_network_transmit_bytes_total{{{N}}}{RATE}))",
                    "out",
                ),
            ),
            "Bps",
            "in: producers and replication; out: consumers and followers.",
            "compare with the traffic of topics.",
        ),
        Panel(
            "File descriptors in use",
            (by_node(f"process_open_fds{{{N}}} / process_max_fds{{{N}}}"),),
            "percentunit",
            "below 0.5.",
            "runbook: PegelFileDescriptors.",
            limits=((0.8, "orange"),),
            maximum=1,
            width=6,
        ),
        Panel(
            "Memory",
            (by_node(f"process_resident_memory_bytes{{{N}}}"),),
            "bytes",
            "40 to 150 MB, stable over hours.",
            "steady growth: report it with the load.",
            width=6,
        ),
        Panel(
            "Time to write a metrics page",
            (by_node(f"pegel_metrics_last_scrape_seconds{{{N}}}"),),
            "s",
            "below 0.5 s.",
            "scrape less often, or host fewer replicas on a broker.",
            width=6,
        ),
        Panel(
            "Omitted series",
            (by_node(f"pegel_metrics_series_dropped{{{N}}}"),),
            "short",
            "0.",
            "runbook: PegelDroppedSeries.",
            width=6,
            limits=((1, "orange"),),
        ),
    ),
)
