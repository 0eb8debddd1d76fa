"""The quorum: lost, split, unstable, slow."""

from __future__ import annotations

import time
from collections.abc import Callable
from pathlib import Path

import pegel
from pegel.admin.types import ConfigResourceType
from pegel.testing import BreakableCluster, LocalCluster
from tests.grafana.load import TOPIC
from tests.grafana.runbook.conftest import network
from tests.grafana.runbook.trial import SERVE, Trial, tries
from tests.grafana.theatre import MARKS, SETTINGS, Scene, scene, slower, watched

pytestmark = MARKS
QUORUM = "ask HOST:9644/v1/quorum"


@tries(
    "PegelNoActiveController",
    look={QUORUM: '"role": "precandidate"'},
    do={"systemctl start --no-block pegel": "ready", "systemctl status pegel": "may_be_outdated"},
)
def test_two_of_three_controllers_are_down(trial: Trial, stage: Scene) -> None:
    trial.on(stage)
    first, second, third = stage.cluster.nodes
    stage.cluster.kill(first)
    stage.cluster.kill(second)
    trial.names(third)
    trial.fires()
    trial.look()
    trial.sees("pegel produce orders < /dev/null", "")
    trial.do("systemctl status", seconds=10)
    trial.names(first)
    trial.do("systemctl start")  # two of three: a majority
    trial.clears()


@tries("PegelSeveralActiveControllers", look={QUORUM: '"active": true.*"cluster_id": "{CLUSTER}"'})
def test_two_clusters_are_mixed_up(trial: Trial, tmp_path: Path) -> None:
    """The other cause, two active controllers in one cluster, cannot be reproduced: an isolated
    leader resigns within an election timeout, before the second scrape."""
    with (
        LocalCluster(brokers=1, settings=SETTINGS) as one,
        LocalCluster(brokers=1, settings=SETTINGS) as other,
        watched(tmp_path, one, other) as stack,
    ):
        trial.on(Scene(one, stack))
        trial.fires()
        ids = set()
        for cluster in (one, other):
            ids.add(cluster.view(1)["broker"]["cluster_id"])
            trial.on(Scene(cluster, stack), already=True)
            trial.names(1, CLUSTER=cluster.view(1)["broker"]["cluster_id"])
            trial.look()
        assert len(ids) == 2
        stack.relabel({other.nodes[1].http: "other"})
        trial.clears()


@tries(
    "PegelRaftWithoutLeader",
    look={
        QUORUM: '"role": "precandidate", .*"leader_id": null',
        "grep controllers= /etc/pegel/server.properties": r"^controllers=1@\S+,2@\S+,3@\S+$",
    },
)
def test_no_controller_can_reach_another(trial: Trial, cuttable: Scene) -> None:
    trial.on(cuttable)
    nodes = list(cuttable.cluster.nodes)
    for node in nodes:
        network(cuttable).separate([node], [n for n in nodes if n != node], ["controller"])
    trial.fires()
    for node in nodes:
        trial.names(node)
        trial.look()
    network(cuttable).heal()
    trial.clears()


@tries(
    "PegelFencedBrokers",
    look={
        "journalctl -u pegel | grep 'fenced '": r" fenced broker={BROKER} reason=hung ",
        "journalctl -u pegel | grep heartbeat": "no active controller answered",
    },
)
def test_a_broker_cannot_reach_the_controllers(trial: Trial, cuttable: Scene) -> None:
    trial.on(cuttable)
    cut_off = cuttable.another()
    others = [n for n in cuttable.cluster.nodes if n != cut_off]
    network(cuttable).separate([cut_off], others, ["controller"])
    trial.fires()
    trial.names(cuttable.cluster.active_controller(), BROKER=cut_off)
    trial.look("journalctl -u pegel | grep 'fenced ")
    trial.names(cut_off)
    trial.look("journalctl -u pegel | grep heartbeat")
    network(cuttable).heal()
    trial.clears()


@tries(
    "PegelRaftLeaderFlapping",
    look={
        "journalctl -u pegel | grep active_controller": (
            r" active_controller controller=(.*\n)+.*inactive_controller term=.*leader="
        ),
        "instance:pegel_event_loop_lag_seconds:p99_5m": r"} \d",
    },
)
def test_leaders_hang_repeatedly(trial: Trial, stage: Scene, tmp_path: Path) -> None:
    with slower(stage, tmp_path, speed=10) as watched:
        trial.on(watched)
        deadline = time.monotonic() + 120
        while "PegelRaftLeaderFlapping" not in watched.stack.firing():
            assert time.monotonic() < deadline
            leader = stage.cluster.active_controller()
            stage.cluster.pause(leader)
            stage.cluster.active_controller()  # the next one
            stage.cluster.resume(leader)
            time.sleep(0.5)
        trial.fires()
        trial.names(leader)
        trial.look(seconds=5)
        trial.clears()  # they no longer hang


@tries(
    "PegelSlowRaftCommit",
    look={
        "pegel_raft_follower_lag_entries": r'follower="\d".*} \d',
        "cat /proc/pressure/io": r"^some avg10=\d",
        "cat /proc/pressure/cpu": r"^some avg10=\d",
        "iostat -x 1 2": r"Device +r/s",
    },
)
def test_the_disks_of_the_controllers_are_slow(
    trial: Trial, stage: Scene, slow_sync: Callable[[float], None]
) -> None:
    trial.on(stage)

    async def change(client: pegel.AsyncClient) -> None:
        for number in range(400):
            if "PegelSlowRaftCommit" in stage.stack.firing():
                return
            await client.admin.alter_config(
                ConfigResourceType.TOPIC, TOPIC, {"retention.ms": str(1_000_000_000 + number)}
            )

    slow_sync(0.3)
    stage.ask(change)
    trial.fires()
    trial.names(1)
    trial.look()
    slow_sync(0)
    trial.clears()


HEALTH = "pegel cluster health"


@tries(
    "PegelControllerBehind",
    look={
        "pegel cluster quorum": "has not answered since",
        "ask HOST:9644/readyz": r'"ready": true|refused|^$',
        HEALTH: "can lose no node now",
    },
    do={SERVE: "ready", HEALTH: "^healthy$"},
)
def test_a_controller_is_down(trial: Trial, stage: Scene) -> None:
    trial.on(stage)
    follower = next(n for n in stage.cluster.nodes if n != stage.cluster.active_controller())
    stage.cluster.kill(follower)
    trial.names(follower)
    trial.fires()
    trial.look(seconds=10)
    trial.do("systemctl start")
    trial.clears()
    trial.do(HEALTH, seconds=60)


@tries(
    "PegelCutLink",
    look={HEALTH: "cannot reach each other(.*\n)*.*can lose (any one of|only|no node) "},
)
def test_two_nodes_cannot_reach_each_other(trial: Trial, cuttable: Scene) -> None:
    trial.on(cuttable)
    active = cuttable.cluster.active_controller()
    one, other = (n for n in cuttable.cluster.nodes if n != active)
    network(cuttable).separate([one], [other])
    trial.fires()
    trial.names(active)
    trial.look()
    network(cuttable).heal()
    trial.clears()


@tries(
    "PegelClockOff",
    look={
        HEALTH: "the clock of node 2 is 600 s ahead",
        "pegel_clock_ahead_seconds": r"} -?[56]\d\d",
    },
)
def test_a_clock_is_ten_minutes_ahead(trial: Trial, tmp_path: Path) -> None:
    cluster = BreakableCluster(brokers=3, settings=SETTINGS)
    with scene(tmp_path, cluster=cluster, alertmanager=False) as own:
        trial.on(own)
        cluster.set_clock(2, 600)
        trial.names(2)
        trial.fires()
        trial.look()
        cluster.set_clock(2, 0)
        trial.clears()
