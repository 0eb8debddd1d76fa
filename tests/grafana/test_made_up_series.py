"""Panels and alerts when series appear, move or end."""

from __future__ import annotations

import pytest

from grafana.boards import BOARDS
from grafana.panels import Panel
from tests.grafana.expressions import filled_in
from tests.grafana.promtool import check, series
from tests.grafana.runbook.text import panel_queries

pytestmark = pytest.mark.prometheus


def panel(name):
    return filled_in(panel_queries(f"panel {name}")[0].replace("$__rate_interval", "4m"))


def firing(name):
    return f'ALERTS{{alertname="Pegel{name}",alertstate="firing"}}'


def outage(before, after=None):
    """A series that is missing from minute 21 to minute 40."""
    return f"{before}x20 stale _x19 {before if after is None else after}x20"


def node(values):
    names = (
        "pegel_controller_active",
        "pegel_controller_partitions",
        "pegel_leader_partitions",
        "up",
    )
    return dict.fromkeys([*map(series, names), series("pegel_node_info", node_id="1")], values)


@pytest.mark.parametrize("up", ["1x20 0x19 1x20", outage(1)], ids=["down", "vanished"])
def test_an_outage_is_reported_before_other_alerts_end_and_leaves_no_tile_green(tmp_path, up):
    causes = {
        "DiskFull": series("pegel_log_dir_full"),
        "OfflinePartitions": series("pegel_controller_offline_partitions"),
        "UnderMinIsr": series("pegel_under_min_isr_partitions"),
        "StalledConsumer": series("pegel_group_waiting_seconds", group="g", topic="t"),
    }
    given = node(outage(1)) | dict.fromkeys(causes.values(), outage("1+60", 0)) | {series("up"): up}
    given[causes["DiskFull"]] = outage(1, 0)
    green = [
        f"({filled_in(one.queries[0].expr)}) == {value}"
        for board in BOARDS
        for one in board.panels
        if isinstance(one, Panel) and one.kind == "stat"
        for value, colour in one.limits
        if colour == "green"
    ]
    check(
        tmp_path,
        given,
        *((minute, firing(name), 1) for name in causes for minute in (20, 25)),
        *(
            (minute, f"{firing('BrokerDown')} or {firing('ClusterMissing')}", 1)
            for minute in (24, 40)
        ),
        (47, "ALERTS", None),
        *((minute, tile, None) for tile in green for minute in (22, 40)),
    )


def test_a_lag_alert_outlasts_its_coordinator_but_not_its_group(tmp_path):
    given = node("1x40") | {
        series("pegel_group_waiting_seconds", "a", group="g", topic="t"): "60+60x19 stale",
        series("pegel_group_waiting_seconds", "b", group="g", topic="t"): "_x21 1320+60x9 stale",
    }
    alert = firing("StalledConsumer")
    check(tmp_path, given, *((minute, alert, 1) for minute in range(19, 30)), (39, alert, None))


@pytest.mark.parametrize(("waiting", "shown"), [("48+5x4", 58), ("0x4", None)])
def test_the_lag_tile_has_no_gap_when_the_age_reaches_its_limit_before_the_wait(
    tmp_path, waiting, shown
):
    given = node("1x4")
    for name, values in ("lag_seconds", "54+5x4"), ("waiting_seconds", waiting):
        given[series(f"pegel_group_{name}", group="g", topic="t")] = values
    check(tmp_path, given, (2, panel("Consumer lag of overview"), shown))


@pytest.mark.parametrize(("offline", "shown"), [("0x9", 0), ("0x4 1x5", None)])
def test_a_new_topic_between_the_scrapes_of_two_nodes_leaves_no_gap(tmp_path, offline, shown):
    given = node("1x9") | {
        series("pegel_controller_partitions"): "1x4 2x5",
        series("pegel_controller_offline_partitions"): offline,
        series("pegel_metadata_outdated"): "0x9",
        series("pegel_under_replicated_partitions"): "0x9",
    }
    tiles = panel("Under-replicated of overview"), panel("Consumer lag of overview")
    check(tmp_path, given, *((5, tile, shown) for tile in tiles), *((7, t, None) for t in tiles))


def test_records_that_a_group_may_have_passed_raise_no_alert(tmp_path):
    given = node("1x30")
    for name, values in ("lag_seconds", "60+60x30"), ("waiting_seconds", "0x30"):
        given[series(f"pegel_group_{name}", group="passed", topic="t")] = values
    check(tmp_path, given, (30, "ALERTS", None))


@pytest.mark.parametrize(
    ("started", "fires"), [(0, None), (4260, 1)], ids=["missed scrape", "restart"]
)
@pytest.mark.parametrize(
    ("alert", "counter"),
    [
        ("UncleanElection", series("pegel_controller_leader_elections_total", type="unclean")),
        ("HighWatermarkWentBack", series("pegel_high_watermark_backwards_total")),
        ("MetadataErrors", series("pegel_metadata_errors_total")),
        ("JobsGivenUp", series("pegel_share_group_failed_records_total", group="g")),
    ],
)
def test_the_same_count_after_a_gap_is_news_only_after_a_restart(
    tmp_path, alert, counter, started, fires
):
    given = {
        counter: "3x70 stale 3x70",
        series("pegel_start_time_seconds"): f"0x70 stale {started}x70",
    }
    check(tmp_path, given, (140, f"max_over_time({firing(alert)}[70m])", fires))


@pytest.mark.parametrize(
    "active",
    [
        ("1x5 0x9", "0x15", "0x7 1x7"),
        ("1x6 0x8", "0x5 1 1 0x7", "0x6 1x8"),
    ],
    ids=["none seen", "two seen"],
)
def test_handovers_between_the_scrapes_of_different_nodes_raise_no_alert(tmp_path, active):
    """A rolling restart moves the active controller twice within two minutes."""
    given = {}
    for instance, values in zip("abc", active, strict=True):
        given[series("pegel_controller_active", instance)] = values
        given[series("pegel_raft_leader_id", instance)] = "0x5 1 2x8"
        given[series("pegel_metadata_outdated", instance)] = "0x15"
    alerts = firing("NoActiveController"), firing("SeveralActiveControllers")
    check(tmp_path, given, *((15, f"max_over_time({alert}[15m])", None) for alert in alerts))


@pytest.mark.parametrize(
    ("leader", "outdated"), [(-1, 1), (1, 0)], ids=["no leader", "leader never becomes active"]
)
def test_dedicated_controllers_without_an_active_one_raise_the_alert(tmp_path, leader, outdated):
    """A dedicated controller counts as up to date while it knows a leader."""
    given = {
        series("pegel_controller_active"): "0x5",
        series("pegel_raft_leader_id"): f"{leader}x5",
        series("pegel_metadata_outdated"): f"{outdated}x5",
        series("pegel_metadata_outdated", "broker"): "1x5",
    }
    check(tmp_path, given, (2, firing("NoActiveController"), 1))


def test_brokers_report_that_the_only_controller_is_dead(tmp_path):
    """At first, one broker is merely cut off."""
    given = {
        series("pegel_controller_active"): "1x5 stale",
        series("pegel_metadata_outdated"): "0x5 stale",
        series("pegel_metadata_outdated", "broker"): "1x9",
    }
    alert, tile = firing("NoActiveController"), panel("Active controllers of overview")
    check(tmp_path, given, (5, alert, None), (5, tile, 1), (8, alert, 1), (8, tile, 0))


@pytest.mark.parametrize(
    ("alert", "counter"),
    [
        ("RebalanceStorm", series("pegel_group_rebalances_total")),
        ("ClientsLockedOut", series("pegel_authentications_total", outcome="failed")),
    ],
)
def test_a_burst_raises_no_alert_but_a_lasting_problem_does(tmp_path, alert, counter):
    given = {counter: "0x5 20+20x3 80x20 85+5x20"}
    check(
        tmp_path, given, (30, f"max_over_time({firing(alert)}[1h])", None), (50, firing(alert), 1)
    )


@pytest.mark.parametrize(
    ("window", "closed", "drawn"), [("4m", "0x9", 0), ("59s", "0x9", None), ("4m", "0+9x9", None)]
)
def test_no_errors_is_drawn_only_with_evidence(tmp_path, window, closed, drawn):
    given = node("1x9") | {
        series("pegel_event_loop_busy_seconds_total"): "0+1x9",
        series("pegel_protocol_errors_total", listener="client"): closed,
        series("pegel_connections_refused_total", listener="client"): "0x9",
    }
    line = panel_queries("panel Errors, by API and code of overview")[1]
    check(tmp_path, given, (9, filled_in(line.replace("$__rate_interval", window)), drawn))


@pytest.mark.parametrize(("failing", "busy"), [("Produce", "Fetch"), ("Metadata", "FetchFollower")])
def test_other_traffic_hides_no_failures(tmp_path, failing, busy):
    given = {
        series("pegel_failed_requests_total", api=failing): "0+10x9",
        series("pegel_requests_total", api=failing): "0+100x9",
        series("pegel_requests_total", api=busy): "0+9000x9",
    }
    check(tmp_path, given, (9, firing("RequestErrors"), 1))


def test_a_counters_first_events_are_drawn_but_not_its_total_after_an_outage(tmp_path):
    new = "_x10 240x10 stale _x19 240x9"
    given = {
        series("pegel_start_time_seconds"): outage(1),
        series("pegel_topic_received_records_total", topic="orders"): new,
        series("pegel_topic_received_records_total", topic="__consumer_offsets"): new,
        series("pegel_request_errors_total", api="Produce", error="MESSAGE_TOO_LARGE"): new,
    }
    records, errors = (
        panel("Records in, by topic of overview"),
        panel("Errors, by API and code of overview"),
    )
    check(tmp_path, given, (11, records, 1), (11, errors, 1), (18, records, 0), (43, records, 0))


def test_panels_have_replication_and_no_other_programs(tmp_path):
    given = node("1x9") | {
        series("process_resident_memory_bytes"): "50x9",
        series("process_resident_memory_bytes", "shop", "web"): "900x9",
        series("pegel_network_receive_bytes_total", listener="client"): "0+60x9",
        series("pegel_replication_received_bytes_total"): "0+600x9",
    }
    network = panel("Bytes on the network of Broker")
    check(tmp_path, given, (9, panel("Memory of Broker"), 50), (9, f"round({network})", 11))


def test_nodes_without_a_cluster_label_are_counted_but_other_targets_are_not(tmp_path):
    given = node("1x9") | {
        series("up", "dead"): "0x9",
        series("up", "shop", "web"): "1x9",
        series("up", "blog", "web"): "0x9",
    }
    unlabelled = {name.replace('cluster="c",', ""): values for name, values in given.items()}
    nodes, down = (
        filled_in(panel_queries(f"panel {title} of overview")[0].replace("$cluster", ""))
        for title in ("Nodes", "Nodes down")
    )
    check(tmp_path, unlabelled, (9, f"count({nodes})", 2), (9, down, 1))


def test_a_partition_out_of_sync_is_shown_even_if_all_of_its_topic_are(tmp_path):
    given = {
        series(f"pegel_partition_{name}", topic=topic, partition=number): str(value)
        for topic, number, isr in (("a", "0", 2), ("a", "1", 2), ("b", "0", 3))
        for name, value in (("isr_size", isr), ("replicas", 3))
    }
    check(tmp_path, given, (0, panel("Partitions with a replica out of sync of replication"), 2))


def test_only_the_last_bench_is_shown_even_after_its_end(tmp_path):
    given, figure = {}, {"workload": "throughput", "figure": "mb_per_s"}
    for run, values in ("first", "3 stale"), ("second", "_x2 7 stale"):
        given[series("pegel_bench_start_time_seconds", run=run)] = values
        given[series("pegel_bench_result", run=run, case=run, **figure)] = values
    check(tmp_path, given, (10, panel("Throughput in MB/s of Bench"), 7))


@pytest.mark.parametrize(("second", "active"), [({"env": "prod"}, 1), ({"instance": "b"}, 2)])
def test_a_node_with_a_new_label_counts_once(tmp_path, second, active):
    """A restarted Prometheus marks no series as ended, so the old ones stay for five minutes."""
    given = {}
    for name in "pegel_controller_active", "pegel_under_replicated_partitions":
        given |= {series(name): "1x10", series(name, **second): "_x10 1x20"}
    check(
        tmp_path,
        given,
        (14, firing("SeveralActiveControllers"), 1 if active == 2 else None),
        (14, panel("Active controllers of Cluster overview"), active),
        (14, panel("Under-replicated of Cluster overview"), active),
    )


def test_a_reassignment_without_a_leader_is_stuck_but_a_slow_one_is_not(tmp_path):
    moving = "pegel_controller_partition_reassigning"
    left = "pegel_partition_reassignment_remaining_bytes"
    given = {
        series(moving, topic="leaderless", partition="0"): "1x30",
        series(moving, topic="slow", partition="0"): "1x30",
        series(left, instance="b", topic="slow", partition="0"): "1000-1x30",
    }
    stuck = firing("ReassignmentStuck")
    check(tmp_path, given, (20, stuck, 1), (20, stuck.replace("}", ',topic="leaderless"}'), 1))
