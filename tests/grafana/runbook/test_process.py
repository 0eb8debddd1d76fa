"""A node that keeps being killed, or is about to be."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

import pegel
from dev.support.waiting import wait_until
from pegel.testing import LocalCluster
from tests.grafana.runbook.trial import Trial, tries
from tests.grafana.theatre import MARKS, Scene, watched

pytestmark = MARKS
RESTARTS = "changes(pegel_start_time_seconds[30m])"
# A limit that the test can change, without needing cgroups.
_LIMIT_FROM_FILE = """
import pathlib
from pegel.runtime.processes import cgroups
cgroups.memory_limit = lambda: int(pathlib.Path(__file__).with_name("limit").read_text())
"""


@tries("PegelNodeRestarting", look={RESTARTS: "} 4$", "journalctl -u pegel -p err": r"\A\Z"})
def test_a_node_is_killed_again_and_again(trial: Trial, tmp_path: Path) -> None:
    with LocalCluster(brokers=1) as cluster, watched(tmp_path, cluster) as stack:
        trial.on(Scene(cluster, stack))
        for count in range(1, 5):
            cluster.kill(1)
            cluster.restart(1)
            wait_until(lambda n=count: stack.query(f"{RESTARTS} == {n}"), "a scrape", pause=0.1)
        trial.fires()
        trial.names(1)
        trial.look()
        trial.clears()


@tries(
    "PegelMemoryNearLimit",
    look={
        "process_resident_memory_bytes / pegel_memory_limit_bytes": r"} (0\.[89]|1)",
        "pegel_replica_partitions": "} 1$",
        "pegel_connections": 'listener="client"',
    },
)
def test_the_process_nears_its_limit_but_not_through_the_page_cache(
    trial: Trial, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def set_limit(size: float) -> None:
        (tmp_path / "new").write_text(str(int(size)))
        (tmp_path / "new").replace(tmp_path / "limit")

    (tmp_path / "sitecustomize.py").write_text(_LIMIT_FROM_FILE)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    set_limit(256e6)
    with LocalCluster(brokers=1) as cluster, watched(tmp_path, cluster) as stack:
        trial.on(Scene(cluster, stack))
        with pegel.Client(cluster.bootstrap) as client:
            client.create_topic("large", partitions=1)
            for _ in range(600):
                client.send("large", os.urandom(500_000))
        wait_until(lambda: stack.query("pegel_partition_size_bytes > 3e8"), "a scrape", pause=0.1)
        (used,) = stack.query("process_resident_memory_bytes < pegel_memory_limit_bytes / 2")
        set_limit(float(used["value"][1]))
        trial.fires()
        trial.look()
        set_limit(256e6)
        trial.clears()


@tries(
    "PegelReplicasNearLimit",
    look={
        "pegel_replica_partitions": "} 9$",
        "pegel_replica_partitions_max": "} 10$",
        "pegel topics list": "unused",
    },
    do={"pegel topics delete TOPIC": "^deleted topic unused"},
)
def test_a_broker_nears_its_bound_on_replicas(trial: Trial, tmp_path: Path) -> None:
    settings = {"broker.replicas.max": "10"}
    with LocalCluster(brokers=1, settings=settings) as cluster, watched(tmp_path, cluster) as stack:
        trial.on(Scene(cluster, stack))
        with pegel.Client(cluster.bootstrap) as client:
            client.create_topic("unused", partitions=9)
        trial.fires()
        trial.names(1, TOPIC="unused")
        trial.look()
        trial.do("pegel topics delete")
        trial.clears()
