"""Each problem fires exactly the right alerts in a real Prometheus, and clears them.

Each scenario causes the problem in its name on a running cluster. ``tests/grafana/runbook``
tests each alert separately, with its section of the runbook.
"""

from __future__ import annotations

import os
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

import pegel
from dev.support.waiting import wait_until
from pegel.admin.types import ConfigResourceType
from pegel_broker.log.checkpoint_files import HIGH_WATERMARK_FILE, decode_offsets
from tests.grafana.load import TOPIC
from tests.grafana.theatre import HOST, IMBALANCE, QUICK_MARKS, Scene, scene, small_disk

pytestmark = QUICK_MARKS


@pytest.fixture(scope="module")
def theatre(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Scene]:
    with scene(tmp_path_factory.mktemp("scenarios")) as made:
        yield made


@pytest.fixture
def stage(theatre: Scene) -> Iterator[Scene]:
    yield theatre
    theatre.heal()


def test_a_broker_is_killed(stage: Scene) -> None:
    victim = stage.another()
    stage.cluster.kill(victim)
    stage.raises("PegelBrokerDown", "PegelUnderReplicated", "PegelFencedBrokers", may=IMBALANCE)
    # Alertmanager receives it, and shows the cause but not its consequences.
    wait_until(lambda: "PegelBrokerDown" in stage.stack.received(), "Alertmanager knows", pause=0.1)
    wait_until(
        lambda: not {"PegelUnderReplicated", "PegelFencedBrokers"} & set(stage.stack.received()),
        "what follows is inhibited",
        pause=0.1,
    )
    assert "runbook" in stage.stack.received()["PegelBrokerDown"]["annotations"]
    stage.cluster.restart(victim)
    stage.clears()


@pytest.mark.nightly
def test_a_follower_is_throttled(stage: Scene) -> None:
    """It is running, but may copy only one byte per second: its partitions stay
    under-replicated."""
    victim = stage.another()

    async def throttle(client: pegel.AsyncClient) -> None:
        await client.admin.alter_config(
            ConfigResourceType.BROKER, str(victim), {"follower.replication.throttled.rate": 1}
        )
        await client.admin.alter_config(
            ConfigResourceType.TOPIC, TOPIC, {"follower.replication.throttled.replicas": "*"}
        )

    async def release(client: pegel.AsyncClient) -> None:
        await client.admin.alter_config(
            ConfigResourceType.TOPIC, TOPIC, {"follower.replication.throttled.replicas": None}
        )
        await client.admin.alter_config(
            ConfigResourceType.BROKER, str(victim), {"follower.replication.throttled.rate": None}
        )

    async def write_much(client: pegel.AsyncClient) -> None:
        for _ in range(12):
            await client.send_many(TOPIC, [os.urandom(1_000)] * 1_000)

    stage.ask(throttle)
    stage.cluster.pause(victim)
    try:
        # In-sync replicas are not throttled, and a limit allows one response: the follower has to
        # be out of the ISR, and far behind.
        wait_until(
            lambda: "PegelUnderReplicated" in stage.stack.firing(),
            "it is out of the ISR",
            pause=0.1,
        )
        stage.ask(write_much)
        stage.cluster.resume(victim)
        wait_until(lambda: stage.stack.up() == 3, "it is scraped again", pause=0.1)
        _held_back(stage)
    finally:
        stage.ask(release)
    stage.clears()


def _held_back(stage: Scene) -> None:
    stage.raises(
        "PegelUnderReplicated",
        may=IMBALANCE | {"PegelBrokerDown", "PegelFencedBrokers"},
    )
    wait_until(
        lambda: stage.stack.firing() - HOST - IMBALANCE == {"PegelUnderReplicated"},
        "only the held back follower is left",
        pause=0.1,
    )
    time.sleep(5)
    assert "PegelUnderReplicated" in stage.stack.firing()


@pytest.mark.nightly
def test_a_consumer_stops_reading(stage: Scene) -> None:
    stage.load.stop_reading()
    stage.raises("PegelStalledConsumer", may=frozenset({"PegelLagGrowing"}), seconds=120)
    stage.load.read_on()
    stage.clears()


@pytest.mark.nightly
def test_an_event_loop_is_blocked(stage: Scene) -> None:
    """The process is paused for a third of a second, again and again."""
    victim = stage.another()
    deadline = time.monotonic() + 60
    while "PegelEventLoopSaturated" not in stage.stack.firing():
        assert time.monotonic() < deadline, "the alert did not come"
        for _ in range(4):
            stage.cluster.pause(victim)
            time.sleep(0.35)
            stage.cluster.resume(victim)
            time.sleep(0.15)
    # Each pause exceeds replica.slow.threshold.ms. After six, the broker may have left the ISRs.
    slow = {"PegelSlowBroker", "PegelUnderReplicated"} | IMBALANCE
    firing = stage.stack.firing() - HOST - {"PegelRequestErrors"}
    assert firing <= slow
    if firing:
        named = stage.stack.query("max_over_time(pegel_slow_broker_held_up_seconds[30s])")
        assert str(victim) in {one["metric"]["slow_broker"] for one in named}
    wait_until(
        lambda: "PegelEventLoopSaturated" not in stage.stack.firing(),
        "the loop is free",
        120,
        pause=0.1,
    )
    stage.clears()


@pytest.mark.nightly
def test_an_unclean_election(stage: Scene) -> None:
    """The last in-sync replica is lost, another one is allowed to lead, and acknowledged records
    are lost."""
    cluster = stage.cluster

    async def create(client: pegel.AsyncClient) -> None:
        await client.create_topic("fragile", partitions=1, replication=2)

    async def write(client: pegel.AsyncClient) -> None:
        async with client.producer(acks="all") as producer:
            await producer.send_many("fragile", [b"acknowledged"] * 100)

    async def let_anybody_lead(client: pegel.AsyncClient, allowed: str | None = "true") -> None:
        await client.admin.alter_config(
            ConfigResourceType.TOPIC, "fragile", {"unclean.leader.election.enable": allowed}
        )

    stage.ask(create)
    leader = cluster.leader_of("fragile", 0)
    replicas = next(
        entry["replicas"]
        for entry in cluster.view(leader)["broker"]["partitions"]
        if entry["topic"] == "fragile"
    )
    (follower,) = [r for r in replicas if r != leader]
    cluster.kill(follower)
    stage.ask(write)  # acknowledged only by the leader
    checkpoint = cluster.nodes[leader].data_dir / "log" / HIGH_WATERMARK_FILE
    # It will tell the leader, when that returns, that these were committed.
    wait_until(
        lambda: decode_offsets(checkpoint.read_bytes()).get(("fragile", 0)) == 100,
        "a checkpoint",
        pause=0.1,
    )
    cluster.kill(leader)
    cluster.restart(follower)
    # Two of three were down at once: for a moment there was no majority of controllers.
    stage.raises(
        "PegelOfflinePartitions",
        "PegelBrokerDown",
        "PegelFencedBrokers",
        "PegelUnderReplicated",
        may=IMBALANCE
        | {
            "PegelUnderMinIsr",
            "PegelRequestErrors",
            "PegelNoActiveController",
            "PegelRaftWithoutLeader",
            "PegelRaftLeaderFlapping",
            "PegelStalledConsumer",
        },
    )
    stage.ask(let_anybody_lead)
    stage.ask(write)
    wait_until(lambda: "PegelUncleanElection" in stage.stack.firing(), "it is noticed", pause=0.1)
    assert "PegelHighWatermarkWentBack" not in stage.stack.firing()
    cluster.restart(leader)
    wait_until(
        lambda: "PegelHighWatermarkWentBack" in stage.stack.firing(),
        "what it cut is noticed",
        pause=0.1,
    )
    stage.ask(lambda client: let_anybody_lead(client, None))
    stage.clears()


@pytest.mark.nightly
def test_the_controllers_lose_their_majority(stage: Scene) -> None:
    first, second = list(stage.cluster.nodes)[:2]
    stage.cluster.kill(first)
    stage.cluster.kill(second)
    stage.raises(
        "PegelBrokerDown",
        "PegelNoActiveController",
        "PegelRaftWithoutLeader",
        may=IMBALANCE
        | frozenset(
            {
                "PegelUnderReplicated",
                "PegelUnderMinIsr",
                "PegelRequestErrors",
                "PegelFencedBrokers",
                "PegelOfflinePartitions",
                "PegelStalledConsumer",
            }
        ),
    )
    # Each waits for the other: no majority, no ready line.
    starting = subprocess.Popen(
        [
            sys.executable,
            "-m",
            "pegel",
            "server",
            "--config",
            str(stage.cluster.nodes[first].data_dir / "server.properties"),
        ],
        stderr=subprocess.DEVNULL,
    )
    try:
        stage.cluster.restart(second)
        stage.clears()
    finally:
        starting.terminate()  # the fixture restarts it as its own
        starting.wait(20)


@pytest.mark.nightly
def test_a_disk_is_nearly_full(tmp_path: Path) -> None:
    """On its own small file system."""
    with (
        small_disk(tmp_path / "disk", 512) as disk,
        scene(tmp_path / "prometheus", disk.directory / "data") as staged,
    ):
        disk.fill(20 << 20)
        staged.raises("PegelDiskNearlyFull")
        disk.free()
        staged.clears()
