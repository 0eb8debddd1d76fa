"""Corrupt files."""

from __future__ import annotations

import pegel
from dev.support.waiting import wait_until
from pegel.protocol.record_batch.batch import iter_batches
from pegel_broker.replication.repair.decision import REPAIRS_MAX
from tests.grafana.runbook.topics import two_replicas
from tests.grafana.runbook.trial import SERVE, Trial, tries
from tests.grafana.theatre import MARKS, Scene

pytestmark = MARKS
HEALTH = "pegel cluster health"
EXPLAIN = "pegel explain TOPIC PARTITION"
FOUND = "journalctl -u pegel | grep replica_damaged"
CHECK = "pegel topics check TOPIC --partition PARTITION"
STOP = "systemctl stop pegel"
AWAY = "mv /var/lib/pegel/log/TOPIC-PARTITION /var/lib/pegel"


def _fill(scene: Scene, topic: str) -> None:
    async def write(client: pegel.AsyncClient) -> None:
        async with client.producer(acks="all", linger_ms=0) as producer:
            for number in range(20):
                await producer.send_many(topic, [b"%d" % number * 50] * 10, partition=0)

    scene.ask(write)


def _damage(scene: Scene, node: int, topic: str) -> int:
    """Flips a bit in the middle of a node's log; returns the corrupt batch."""
    path = scene.cluster.nodes[node].data_dir / "log" / f"{topic}-0" / f"{0:020d}.log"
    content = bytearray(path.read_bytes())
    starts = [position for position, _header in iter_batches(content)]
    batch = starts[len(starts) // 2]
    content[batch + 80] ^= 1
    path.write_bytes(content)
    return batch


@tries(
    "PegelLogCorruption",
    look={
        HEALTH: r"damaged",
        EXPLAIN: r"broker {N} .*{TOPIC}-0/0+\.log.*byte {BYTE}",
        FOUND: r"replica_damaged partition={TOPIC}-0 reason=.*{TOPIC}-0/0+\.log.*byte {BYTE}",
        CHECK: r"on broker {N}: damaged",
    },
    do={STOP: "", AWAY: "", SERVE: "ready"},
)
def test_one_replica_is_damaged_again_and_again(trial: Trial, stage: Scene) -> None:
    trial.on(stage)
    _leader, follower = two_replicas(stage, "damaged")
    _fill(stage, "damaged")
    for repairs in range(REPAIRS_MAX + 1):
        wait_until(
            lambda n=repairs: (
                stage.cluster.log_of(follower).count("repaired partition=damaged-0") == n
            )
        )
        byte = _damage(stage, follower, "damaged")
        stage.ask(lambda client: client.admin.check_replica("damaged", 0, follower))
    trial.names(follower, TOPIC="damaged", PARTITION=0, BYTE=byte)
    trial.fires()
    trial.look()
    trial.do("systemctl stop")
    trial.gone()
    trial.do("mv")
    trial.do("systemctl start")
    trial.clears()
    trial.sees("pegel topics describe TOPIC", r"^ +0 +\d +\d+ +\S+ +\S*{N}", seconds=20)


@tries(
    "PegelMetadataErrors",
    look={
        "journalctl -u pegel | grep 'cannot host'": (
            r"cannot host unhosted-0: .*/unhosted-0/0+\.log.*byte \d+"
        ),
    },
)
def test_a_replica_cannot_be_opened(trial: Trial, stage: Scene) -> None:
    trial.on(stage)
    _leader, follower = two_replicas(stage, "unhosted")
    _fill(stage, "unhosted")
    stage.cluster.kill(follower)
    _damage(stage, follower, "unhosted")
    stage.cluster.restart(follower)
    trial.names(follower)
    trial.fires()
    trial.look()
    trial.clears()


CHECKPOINTS = (
    "cd /var/lib/pegel/log && rm -f recovery-point-offset-checkpoint replication-offset-checkpoint "
    ".kafka_cleanshutdown"
)


@tries(
    "PegelLogCorruption",
    do={
        "cp -r /var/lib/pegel/log/TOPIC-PARTITION /var/lib/pegel": "",
        EXPLAIN: "byte {BYTE}",
        "truncate -s BYTE FILE": "",
        CHECKPOINTS: "",
    },
)
def test_the_only_replica_is_corrupt(trial: Trial, stage: Scene) -> None:
    trial.on(stage)

    async def create(client: pegel.AsyncClient) -> None:
        await client.create_topic("only", partitions=1, replication=1)

    stage.ask(create)
    leader = stage.cluster.leader_of("only", 0)
    _fill(stage, "only")
    stage.cluster.kill(leader)
    byte = _damage(stage, leader, "only")
    stage.cluster.restart(leader)
    trial.fires()
    trial.names(leader, TOPIC="only", PARTITION=0, BYTE=byte)
    trial.do("pegel explain")
    trial.names(leader, TOPIC="only", PARTITION=0, BYTE=byte, FILE=f"log/only-0/{0:020d}.log")
    stage.cluster.terminate(leader)
    for step in ("cp", "truncate", "cd"):
        trial.do(step)
    stage.cluster.restart(leader)
    trial.clears()
    # The journal gives the later half back, unless a checkpoint has emptied it before the kill.
    trial.sees("pegel consume only --from-beginning --exit-at-end | wc -l", "^[12]00$")
    _fill(stage, "only")
