"""A mirror that cannot reach its destination, falls behind, or comes too late."""

from __future__ import annotations

import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pegel
from dev.support.node import free_port
from dev.support.prometheus import Stack
from dev.support.waiting import wait_until
from pegel.testing import LocalCluster
from tests.grafana.runbook.trial import Trial, tries
from tests.grafana.theatre import MARKS, SPEED, Scene

pytestmark = MARKS

STATUS = "pegel mirror status --routes /etc/pegel/mirror.toml"
HOUR_MS = 3_600_000


@contextmanager
def mirrored(trial: Trial, folder: Path) -> Iterator[tuple[pegel.Client, LocalCluster]]:
    """A client of the source, whose ``t`` keeps records for ten hours, and the destination."""
    with LocalCluster(1) as edge, LocalCluster(1) as centre, pegel.Client(edge.bootstrap) as client:
        client.create_topic("t", partitions=1, config={"retention.ms": 10 * HOUR_MS})
        routes, address = edge.data_dir / "node-1/mirror.toml", f"127.0.0.1:{free_port()}"
        routes.write_text(
            f'sites.edge.bootstrap = "{edge.bootstrap}"\n'
            f'sites.centre.bootstrap = "{centre.bootstrap}"\n'
            'routes = [{from = "edge", to = "centre"}]\n'
        )
        words = ["mirror", "run", "--routes", str(routes), "--listen", address]
        with (
            subprocess.Popen([sys.executable, "-m", "pegel", *words]) as mirror,
            Stack(folder, {"pegel-exporter": [address]}, speed=SPEED) as stack,
        ):
            try:
                wait_until(
                    lambda: stack.query("pegel_mirror_lag_records"), "it copies", 120, pause=0.1
                )
                trial.on(Scene(edge, stack), already=True)
                trial.clears()
                trial.names(1, TOPIC="t")
                yield client, centre
            finally:
                mirror.kill()


def refused_for_hours(client: pegel.Client, centre: LocalCluster, hours: int) -> None:
    with pegel.Client(centre.bootstrap) as there:
        there.admin.alter_config("topic", "edge.t", {"max.message.bytes": 1000})
    client.send("t", b"x" * 5000, timestamp=int(time.time() * 1000) - hours * HOUR_MS)


@tries("PegelMirrorDown", look={STATUS: "cannot reach centre"})
def test_the_destination_of_a_mirror_is_away(trial: Trial, tmp_path: Path) -> None:
    with mirrored(trial, tmp_path) as (_, centre):
        centre.kill(1)
        trial.fires()
        trial.look()
        centre.restart(1)
        trial.clears()


@tries("PegelMirrorBehind", look={STATUS: "t-0: the destination refuses the batch at offset 0"})
def test_the_destination_refuses_a_record(trial: Trial, tmp_path: Path) -> None:
    with mirrored(trial, tmp_path) as (client, centre):
        refused_for_hours(client, centre, 1)
        trial.fires()
        trial.look()
        with pegel.Client(centre.bootstrap) as there:
            there.admin.alter_config("topic", "edge.t", {"max.message.bytes": 1_000_000})
        trial.clears()


@tries(
    "PegelMirrorRetention",
    look={STATUS: r"t: in \d h .* the source may delete"},
    do={"pegel topics alter TOPIC --set retention.ms=-1": ""},
)
def test_retention_is_about_to_overtake_a_mirror(trial: Trial, tmp_path: Path) -> None:
    with mirrored(trial, tmp_path) as (client, centre):
        refused_for_hours(client, centre, 5)
        trial.fires()
        trial.look()
        trial.do("pegel topics alter")
        trial.clears()


@tries("PegelMirrorLoss", look={STATUS: "t-0: the source topic was deleted"})
def test_a_mirrored_topic_is_deleted(trial: Trial, tmp_path: Path) -> None:
    with mirrored(trial, tmp_path) as (client, _):
        client.delete_topic("t")
        trial.fires()
        trial.look()
        trial.clears(seconds=240)


@tries("PegelMirrorNeedsAttention", look={STATUS: "t: the copy has deleted old records"})
def test_a_copy_loses_its_first_records(trial: Trial, tmp_path: Path) -> None:
    with mirrored(trial, tmp_path) as (client, centre), pegel.Client(centre.bootstrap) as there:
        client.send_many("t", [b"1", b"2"])
        with there.consumer("edge.t", offset_reset="earliest", isolation="read_committed") as copy:
            assert copy.next_batch(timeout=60)
        there.admin.delete_records({pegel.TopicPartition("edge.t", 0): 1})
        trial.fires(seconds=180)
        trial.look()
        there.admin.delete_topic("edge.t")
        trial.clears()
