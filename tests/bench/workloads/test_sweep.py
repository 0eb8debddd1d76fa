"""``pegel bench sweep`` with three real brokers: the requested dimension grows."""

from __future__ import annotations

import asyncio
import contextlib
import json
from collections.abc import Iterator

import pytest

import pegel
from dev.support.processes import PATIENT
from pegel.testing import LocalCluster
from pegel_bench.load.spec import TOPIC_PREFIX
from tests.bench.running import bench, finished

pytestmark = [pytest.mark.nightly, pytest.mark.process]

VALUES = (1, 6)


@pytest.fixture(scope="module")
def cluster() -> Iterator[LocalCluster]:
    with LocalCluster(brokers=3, settings=PATIENT) as cluster:
        yield cluster


async def watch(bootstrap: str, leaders: dict[str, list[int]]) -> None:
    """Records the leaders of all partitions of the benchmark's topics until it is cancelled."""
    async with pegel.AsyncClient(bootstrap) as client:
        while True:
            for topic in await client.admin.list_topics():
                found = [p.leader for p in topic.partitions]
                if topic.name.startswith(TOPIC_PREFIX) and -1 not in found:
                    leaders[topic.name] = found
            await asyncio.sleep(0.02)


@pytest.mark.parametrize(
    ("over", "partitions", "leaders_of_most"),
    [
        ("partitions", {1, 6}, 3),
        ("led-partitions", {1, 6}, 1),
        ("idle-partitions", {1, 6}, 3),
        ("connections", {1}, 1),
    ],
)
async def test_the_requested_dimension_grows(
    cluster: LocalCluster, over: str, partitions: set[int], leaders_of_most: int
) -> None:
    topics: dict[str, list[int]] = {}
    watching = asyncio.ensure_future(watch(cluster.bootstrap, topics))
    process = await bench(
        "sweep",
        "--bootstrap",
        cluster.bootstrap,
        "--over",
        over,
        "--rounds",
        "1",
        "--values",
        ",".join(map(str, VALUES)),
        "--rate",
        "200",
        "--seconds",
        "0.5",
        "--warm-up",
        "0",
        "--json",
    )
    done = await finished(process)
    watching.cancel()
    with contextlib.suppress(asyncio.CancelledError):
        await watching
    code, out, err = done
    assert code == 0, err
    document = json.loads(out)
    assert document["targets"]["target"]["version"] == f"Pegel at {cluster.bootstrap}"
    rows = document["rows"]
    assert [row["case"][over] for row in rows] == list(VALUES)
    for row in rows:
        assert row["figures"]["requests"] > 0
        assert row["verified"]
    assert {len(found) for found in topics.values()} == partitions
    most = [set(found) for found in topics.values() if len(found) == max(partitions)]
    assert {len(leaders) for leaders in most} == {leaders_of_most}
