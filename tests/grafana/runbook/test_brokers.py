"""Brokers that are down, hang, or should not return."""

from __future__ import annotations

from pathlib import Path

from pegel.testing import LocalCluster
from tests.grafana.load import TOPIC
from tests.grafana.runbook.trial import SERVE, Trial, tries
from tests.grafana.theatre import MARKS, SETTINGS, Scene, disk_of, scene

pytestmark = MARKS


@tries(
    "",
    look={
        "pegel cluster health": r"^degraded\n.*\n +broker \d .*is (down|fenced)",
        "pegel cluster events --last 20": r"broker \d was fenced \(its process had exited",
        "pegel explain TOPIC PARTITION": (
            r"^Broker \d leads .*because broker \d, the previous leader"
        ),
        "systemctl status pegel": '"ready": true',
        "journalctl -u pegel -p warning": "",
        "journalctl -u pegel | grep 'partition=TOPIC-PARTITION '": (
            r"elected partition=orders-0 .*reason=killed"
        ),
    },
)
def test_the_first_six_commands(trial: Trial, stage: Scene) -> None:
    trial.on(stage)
    victim = stage.cluster.leader_of(TOPIC, 0)
    stage.cluster.kill(victim)
    stage.cluster.leader_of(TOPIC, 0)
    trial.names(stage.cluster.active_controller(), TOPIC=TOPIC, PARTITION=0)
    trial.look(seconds=20)


@tries(
    "PegelBrokerDown",
    look={
        "ask HOST:9644/healthz": "timed out",
        "systemctl status pegel": "timed out",
        "pegel cluster describe": r"^ +{N} .* fenced ",
    },
    do={"systemctl kill -s KILL pegel": "", SERVE: "ready"},
)
def test_a_broker_hangs(trial: Trial, stage: Scene) -> None:
    trial.on(stage)
    victim = stage.another()
    trial.names(victim)
    stage.cluster.pause(victim)
    trial.fires()
    trial.look()
    trial.do("systemctl kill")
    trial.do("systemctl start")
    trial.clears()
    # Its preferred leaders return.
    trial.sees("pegel cluster describe", r"^ +{N} .* live +[1-9]", seconds=60)


@tries(
    "PegelBrokerDown",
    look={
        "ask HOST:9644/healthz": "Failed to connect|Connection refused",
        "journalctl -u pegel -p err": (
            r"no log directory is left: .*/log: .*Operation not permitted"
        ),
    },
    do={SERVE: "ready"},
)
def test_a_broker_exits_by_itself(trial: Trial, stage: Scene) -> None:
    """Its only disk becomes read-only."""
    trial.on(stage)
    victim = stage.another()
    trial.names(victim)
    with disk_of(stage.cluster, victim) as disk:
        disk.protect()
        trial.gone()  # the alert may still fire for the restart with that disk
        trial.fires()
        trial.look()
        disk.protect(protected=False)
        trial.do("systemctl start")
        trial.clears()


@tries("PegelFencedBrokers", do={SERVE: "ready"})
def test_a_fenced_broker_is_restarted(trial: Trial, stage: Scene) -> None:
    trial.on(stage)
    victim = stage.another()
    stage.cluster.kill(victim)
    trial.fires()
    trial.names(stage.cluster.active_controller())
    trial.sees("journalctl -u pegel | grep 'fenced '", f" fenced broker={victim} reason=killed ")
    trial.names(victim)
    trial.do("systemctl start")
    trial.clears()


@tries("PegelFencedBrokers", do={"pegel cluster replace ID": "removed node {N}"})
def test_a_fenced_broker_will_not_return(trial: Trial, tmp_path: Path) -> None:
    cluster = LocalCluster(brokers=3, observers=1, settings=SETTINGS)
    with scene(tmp_path, cluster=cluster, alertmanager=False) as staged:
        trial.on(staged)
        lost = max(cluster.nodes)
        trial.names(lost)
        trial.run("pegel topics create more --partitions 8 --replication 2")
        cluster.kill(lost)
        trial.fires()
        trial.do("pegel cluster replace")
        trial.clears()
        trial.sees("pegel cluster describe", "3 brokers, ")


@tries(
    "PegelPreferredLeaderImbalance",
    look={"pegel topics describe TOPIC": r"^ +\d+ +(?!{N} )\d +\d+ +{N},\d,\d +(?!.*{N}.* )\d,\d "},
)
def test_preferred_leaders_are_out_of_sync(trial: Trial, tmp_path: Path) -> None:
    """Uses a new cluster: after the kills of earlier trials, one more would be a crash loop."""
    with scene(tmp_path, alertmanager=False) as staged:
        trial.on(staged)
        victim = staged.another()
        trial.names(victim, TOPIC=TOPIC)
        staged.cluster.kill(victim)
        trial.fires()
        trial.look()
        staged.cluster.restart(victim)
        trial.clears()


@tries(
    "PegelPreferredLeaderImbalance",
    look={
        "grep auto.leader.rebalance.enable /etc/pegel/server.properties": "=false$",
    },
    do={"pegel cluster elect": r"[1-9]"},
)
def test_leader_rebalancing_is_disabled(trial: Trial, tmp_path: Path) -> None:
    cluster = LocalCluster(brokers=3, settings=SETTINGS | {"auto.leader.rebalance.enable": "false"})
    with scene(tmp_path, cluster=cluster, alertmanager=False) as staged:
        trial.on(staged)
        victim = cluster.leader_of(TOPIC, 0)
        cluster.kill(victim)
        cluster.restart(victim)
        trial.fires()
        trial.names(victim)
        trial.look()
        trial.do("pegel cluster elect")
        trial.clears()


@tries("PegelClusterMissing", look={"pegel cluster health": "^healthy"})
def test_prometheus_loses_all_targets(trial: Trial, stage: Scene) -> None:
    trial.on(stage)
    trial.names(1)
    stage.stack.discover("pegel", [])
    try:
        trial.fires()
        trial.look(seconds=20)
    finally:
        stage.stack.discover("pegel", [node.http for node in stage.cluster.nodes.values()])
    trial.clears()


@tries(
    "PegelControllerDown",
    look={"pegel cluster health": r"controller {N} .*does not respond: 2 of 3 voters"},
    do={SERVE: "ready"},
)
def test_a_dedicated_controller_is_down(trial: Trial, tmp_path: Path) -> None:
    cluster = LocalCluster(brokers=2, arbiters=1, observers=1, settings=SETTINGS)
    with scene(tmp_path, cluster=cluster, alertmanager=False) as staged:
        trial.on(staged)
        (arbiter,) = (node.node_id for node in cluster.nodes.values() if not node.client)
        trial.names(arbiter)
        cluster.kill(arbiter)
        trial.fires()
        assert "PegelBrokerDown" not in staged.stack.firing()
        trial.look(seconds=20)
        trial.do("systemctl start")
        trial.clears()


def start_a_stuck_move(trial: Trial, stage: Scene) -> None:
    trial.on(stage)
    trial.names(stage.another())
    trial.run("pegel topics create slow --partitions 1 --replication 2")
    trial.run("seq 3000000 | pegel produce slow")
    trial.run("pegel topics alter slow --replication 3 --limit 1B/s > /dev/null 2>&1 &")


@tries(
    "PegelReassignmentStuck",
    look={"pegel cluster moves": "copies at most 1 B/s", "pegel cluster health": "^healthy"},
    do={"pegel cluster moves --no-limit": "moves are not limited"},
)
def test_a_reassignment_is_throttled_too_much(trial: Trial, stage: Scene) -> None:
    start_a_stuck_move(trial, stage)
    trial.fires()
    trial.look()
    trial.do("pegel cluster moves")
    trial.clears()


@tries("PegelReassignmentStuck", do={"pegel cluster moves --cancel": "cancelled"})
def test_a_stuck_reassignment_is_given_up(trial: Trial, stage: Scene) -> None:
    start_a_stuck_move(trial, stage)
    trial.fires()
    trial.do("pegel cluster moves")
    trial.clears()
