"""Controller and Raft."""

from __future__ import annotations

from grafana.boards.tiles import (
    ACTIVE_CONTROLLERS,
    FENCED,
    OFFLINE,
)
from grafana.panels import PER_SECOND, Dashboard, Panel, Row, side_by_side, tile
from grafana.queries import (
    ALL_NODES_REPORT,
    RATE,
    by_node,
    of_active_controller,
    on_controller,
    q,
)
from grafana.queries import CLUSTER as C
from grafana.queries import NODES as N

CONTROLLER = Dashboard(
    uid="pegel-controller",
    title="Pegel / Controller and Raft",
    about="Which controller leads, and can the cluster react to the next failure?",
    job="pegel",
    probe="pegel_node_info",
    panels=(
        *side_by_side(
            ACTIVE_CONTROLLERS,
            tile(
                "Controllers behind",
                f"sum(pegel_raft_follower_behind_seconds{{{C}}} > bool 10) or vector(0)",
                "0.",
                "runbook: PegelControllerBehind.",
                ((0, "green"), (1, "orange")),
                green_needs=f"{ALL_NODES_REPORT} and on () pegel_controller_active{{{C}}} == 1",
            ),
            FENCED,
            OFFLINE,
        ),
        Panel(
            "Roles",
            (
                q(
                    by_node(
                        f"pegel_raft_state{{{N}}} * on (instance) group_left () pegel_raft_has_vote{{{N}}} and pegel_raft_state{{{N}}} == 1"
                    ).expr,
                    "votes",
                ),
            ),
            "short",
            "one leader, the others followers.",
            "candidates: no majority can be reached.",
            kind="table",
            columns=("node_id", "state"),
            sort_by="node",
            words=("no", "yes"),
        ),
        Panel(
            "Active controller",
            (by_node(f"pegel_controller_active{{{N}}}"),),
            "short",
            "1 on exactly one node.",
            "runbook: PegelNoActiveController.",
            stack=True,
        ),
        Panel(
            "Brokers",
            (
                q(
                    f"max by (state) ({of_active_controller(f'pegel_controller_brokers{{{C}}}')})",
                    "{{state}}",
                ),
            ),
            "short",
            "all active.",
            "runbook: PegelFencedBrokers.",
            stack=True,
        ),
        Panel(
            "Topics and partitions",
            (
                q(on_controller("pegel_controller_topics"), "topics"),
                q(on_controller("pegel_controller_partitions"), "partitions"),
                q(on_controller("pegel_controller_offline_partitions"), "offline partitions"),
            ),
            "short",
            "no partition offline.",
            "runbook: PegelOfflinePartitions.",
        ),
        Panel(
            "Leader changes in five minutes, by type",
            (
                q(
                    f"sum by (type) (increase(pegel_controller_leader_elections_total{{{N}}}[5m]))",
                    "{{type}}",
                ),
            ),
            "short",
            "0, except for restarts (clean) and balancing (preferred).",
            "unclean: data may be lost, runbook PegelUncleanElection. offline: no replica could lead.",
        ),
        Panel(
            "Partitions not led by their preferred leader",
            (q(on_controller("pegel_controller_preferred_leader_imbalance"), "share"),),
            "percentunit",
            "0 within a minute of the last restart.",
            "runbook: PegelPreferredLeaderImbalance.",
            maximum=1,
            limits=((0.1, "orange"),),
        ),
        Panel(
            "Metadata applied",
            (by_node(f"pegel_metadata_last_applied_offset{{{N}}}"),),
            "short",
            "the same everywhere, within a scrape.",
            "one stays behind: it cannot reach the controller, and will be fenced.",
        ),
        Panel(
            "Broken links",
            (q(on_controller("pegel_controller_cut_links"), "pairs of nodes"),),
            "short",
            "0.",
            "runbook: PegelCutLink.",
            limits=((1, "orange"),),
        ),
        Panel(
            "Clock offset from the active controller",
            (by_node(f"pegel_clock_ahead_seconds{{{N}}}"),),
            "s",
            "0.",
            "runbook: PegelClockOff.",
            minimum=None,
        ),
        Panel(
            "Metadata errors",
            (
                by_node(
                    f"sum by (instance) (rate(pegel_metadata_errors_total{{{N}}}{RATE}))",
                ),
            ),
            PER_SECOND,
            "0.",
            "runbook: PegelMetadataErrors.",
            limits=((0.001, "orange"),),
        ),
        Panel(
            "Controller failovers",
            (
                q(
                    f"sum(increase(pegel_controller_failover_duration_seconds_count{{{N}}}[1h]))",
                    "in an hour",
                ),
            ),
            "short",
            "0, except for restarts of the active controller.",
            "many: runbook PegelRaftLeaderFlapping.",
        ),
        Panel(
            "Failover time",
            (
                q(
                    "histogram_quantile(1, sum by (le) (increase("
                    f"pegel_controller_failover_duration_seconds_bucket{{{N}}}[1h])))",
                    "longest",
                    "no failover in the last hour",
                ),
            ),
            "s",
            "below 0.5 s after a crash, 2 s after a hang.",
            "see the logs around active_controller.",
        ),
        Row("Raft"),
        Panel(
            "Term",
            (by_node(f"pegel_raft_term{{{N}}}"),),
            "short",
            "stable, and the same everywhere.",
            "rising: runbook PegelRaftLeaderFlapping.",
            minimum=None,
        ),
        Panel(
            "Elections and leader changes",
            (
                by_node(
                    f"sum by (instance) (rate(pegel_raft_elections_total{{{N}}}{RATE}))",
                    "elections",
                ),
                by_node(
                    f"sum by (instance) (rate(pegel_raft_leader_changes_total{{{N}}}{RATE}))",
                    "changes",
                ),
            ),
            PER_SECOND,
            "0.",
            "runbook: PegelRaftLeaderFlapping.",
        ),
        Panel(
            "Time to commit",
            tuple(
                q(
                    f"histogram_quantile({quantile}, sum by (le) (rate("
                    f"pegel_raft_commit_duration_seconds_bucket{{{N}}}{RATE})))",
                    f"p{quantile * 100:g}",
                    "no metadata changed in the interval",
                )
                for quantile in (0.5, 0.99)
            ),
            "s",
            "a sync of two disks: 1 to 30 ms.",
            "runbook: PegelSlowRaftCommit.",
        ),
        Panel(
            "Log, committed and last",
            (
                by_node(f"pegel_raft_commit_index{{{N}}}", "committed"),
                by_node(f"pegel_raft_last_log_index{{{N}}}", "last"),
            ),
            "short",
            "committed and last are equal, on all nodes.",
            "last is ahead of committed: no majority acknowledges.",
            minimum=None,
        ),
        Panel(
            "Followers behind the leader",
            (
                q(
                    f"max by (follower) (pegel_raft_follower_lag_entries{{{N}}})",
                    "controller {{follower}}",
                ),
            ),
            "short",
            "0.",
            "a controller is down or slow; losing another may stop the cluster.",
        ),
        Panel(
            "Time that followers have been behind",
            (
                q(
                    f"max by (follower) (pegel_raft_follower_behind_seconds{{{N}}})",
                    "controller {{follower}}",
                ),
            ),
            "s",
            "below 1 s.",
            "runbook: PegelControllerBehind.",
            limits=((10, "orange"),),
        ),
        Panel(
            "Size of the snapshot",
            (by_node(f"pegel_raft_snapshot_bytes{{{N}}}"),),
            "bytes",
            "a few hundred bytes per partition.",
            "growth without new topics: report it.",
        ),
        Row("Locks and shared state", collapsed=True),
        Panel(
            "Sessions and keys",
            (
                q(f"max(pegel_shared_state_sessions{{{C}}})", "sessions"),
                q(f"max(pegel_shared_state_keys{{{C}}})", "keys"),
                q(f"sum(pegel_shared_state_watches{{{N}}})", "requests that wait for a change"),
            ),
            "short",
            "as many as your programs need; 10,000 of each at most.",
            "growth without end: a program writes keys, and never deletes them.",
        ),
        Panel(
            "Size of keys and values",
            (q(f"max(pegel_shared_state_bytes{{{C}}})", "bytes"),),
            "bytes",
            "far below 16 MB, the limit.",
            "larger values belong in topics.",
        ),
        Panel(
            "Changes",
            (q(f"max(rate(pegel_shared_state_changes_total{{{C}}}{RATE}))", "changes"),),
            PER_SECOND,
            "far below 500, the limit.",
            "data that changes all the time belongs in topics.",
        ),
        Panel(
            "Late writes that were refused",
            (q(f"sum(rate(pegel_fenced_batches_total{{{N}}}{RATE}))", "batches"),),
            PER_SECOND,
            "0.",
            "a program went on writing after it had lost its lock, or has a wrong token.",
        ),
    ),
)
