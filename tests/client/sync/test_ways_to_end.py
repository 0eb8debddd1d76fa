"""However a program ends, a job counts as done only if it was, and a lock is never freed early."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterator

import pytest

import pegel
from dev.support.losses import offsets_if_any
from dev.support.processes import PATIENT
from pegel.testing import LocalCluster
from tests.client.sync import ending

pytestmark = [pytest.mark.process, pytest.mark.nightly]


@pytest.fixture(scope="module")
def client() -> Iterator[pegel.Client]:
    """Of a cluster in which the program has ended in every way."""
    ways = [*ending.ORDERLY, *ending.ABRUPT]
    with (
        LocalCluster(brokers=1, settings=PATIENT) as cluster,
        pegel.Client(cluster.bootstrap) as it,
    ):
        for topic in "jobs", *ways:
            it.create_topic(topic, partitions=1)
        it.send_many("jobs", [b"job"] * 5)
        command = [sys.executable, ending.__file__, cluster.bootstrap, *ways]
        subprocess.run(command, check=True, timeout=240)
        yield it


def left_behind(client: pegel.Client, way: str) -> tuple[int, int | None, bool]:
    """How many jobs are committed, how many results are written, and whether the lock is taken."""
    committed = sum(one.offset for one in offsets_if_any(client, way).values())
    results = client.admin.describe_topic(way, offsets=True).partitions[0].end_offset
    return committed, results, bool(client.state.entries(f"locks/{way}/").entries)


def test_what_each_end_leaves_behind(client: pegel.Client) -> None:
    for way in ending.ORDERLY:
        assert left_behind(client, way) == (ending.LAST, ending.LAST, False), way
    for way in ending.ABRUPT:
        committed, results, is_locked = left_behind(client, way)
        assert (committed <= ending.LAST, results, is_locked) == (True, 0, True), way
