"""``pegel chaos`` with real nodes: a few rounds, and whether it detects lost records."""

from __future__ import annotations

import asyncio
import json
import subprocess
import sys
from pathlib import Path

import pytest

import pegel
from dev.support.processes import PATIENT, until_in_sync
from dev.support.waiting import wait_until
from pegel.protocol.record_batch.batch import iter_batches
from pegel.testing import ProxiedCluster
from pegel_bench.chaos.lan import why_not
from pegel_bench.chaos.load import Load

pytestmark = [pytest.mark.long, pytest.mark.process]


def test_two_rounds_lose_nothing(tmp_path: Path) -> None:
    done = subprocess.run(
        [
            sys.executable,
            "-m",
            "pegel",
            "chaos",
            "--rounds",
            "2",
            "--seed",
            "11",
            "--faults",
            "kill-leader,cut-off-from-all,terminate-leader",
            "--json",
            "--html",
            str(tmp_path / "page.html"),
        ],
        capture_output=True,
        text=True,
        timeout=500,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    found = json.loads(done.stdout)
    assert found["ok"]
    assert len(found["rounds"]) == 2
    for one in found["rounds"]:
        assert one["findings"] == []
        assert one["sent"] == one["acknowledged"] + sum(one["gave_up"].values()) > 100
        assert one["read"] > 0
        assert one["transactions"] > 0
        assert one["jobs"] > 0
        assert one["elections"], "the leader failed, and nobody was elected"
    assert (tmp_path / "page.html").read_text().startswith("<!doctype html>")


@pytest.mark.nightly
def test_lost_records_are_detected() -> None:
    """Half of each log is removed while no broker runs: they cannot know, but the check must."""
    settings = {**PATIENT, "write.caching": "true"}  # a journal would bring the records back
    with ProxiedCluster(brokers=3, settings=settings) as cluster:
        asyncio.run(_create(cluster.bootstrap))
        load = Load(cluster.bootstrap, "forgotten", 1, "seed")
        load.start()
        wait_until(lambda: load.acknowledged_since(0) > 50, "50 records of the prober")
        assert not load.stop()
        assert not load.verdict().findings
        until_in_sync(cluster, "forgotten")
        cluster.kill_all()
        kept = [_halve(node.data_dir) for node in cluster.nodes.values()]
        assert len(set(kept)) == 1
        cluster.restart(*cluster.nodes)
        findings = load.verdict().findings
    assert set(findings) == {"lost", "read and gone"}
    assert len(findings["lost"]) > 50


async def _create(bootstrap: str) -> None:
    async with pegel.AsyncClient(bootstrap) as client:
        await client.create_topic("forgotten", partitions=1, replication=3)


def _halve(data_dir: Path) -> int:
    """Truncates the log between two batches; returns its new size."""
    (path,) = data_dir.rglob("forgotten-0/00000000000000000000.log")
    data = path.read_bytes()
    ends = [position + header.size for position, header in iter_batches(memoryview(data))]
    kept = ends[len(ends) // 2]
    path.write_bytes(data[:kept])
    return kept


@pytest.mark.nightly
@pytest.mark.skipif(bool(why_not()), reason=why_not())
def test_a_round_on_hosts_loses_nothing() -> None:
    """Hosts lose their network and power, and must survive what the health check says they can."""
    done = subprocess.run(
        [
            sys.executable,
            "-m",
            "pegel",
            "chaos",
            "--hosts",
            "--rounds",
            "2",
            "--seed",
            "3",
            "--faults",
            "pulled-cable,vanished-host",
            "--json",
        ],
        capture_output=True,
        text=True,
        timeout=500,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    found = json.loads(done.stdout)
    assert [one["findings"] for one in found["rounds"]] == [[], []]
    assert all(
        one["acknowledged"] > 100 and one["transactions"] > 0 and one["jobs"] > 0
        for one in found["rounds"]
    )
