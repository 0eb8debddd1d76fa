"""``pegel bench transactions``: commits are counted, timed, and verified in the log."""

from __future__ import annotations

import asyncio
import json

import pytest

from pegel.testing import LocalCluster
from tests.bench.running import bench, finished

pytestmark = [pytest.mark.nightly, pytest.mark.process]


def test_transactions_of_several_sizes_and_producers() -> None:
    async def main(bootstrap: str) -> tuple[int, str, str]:
        return await finished(
            await bench(
                "transactions",
                "--bootstrap",
                bootstrap,
                "--records",
                "1,10",
                "--producers",
                "1,3",
                "--replication",
                "1",
                "--seconds",
                "2",
                "--warm-up",
                "0",
                "--megabytes",
                "2",
                "--json",
            )
        )

    with LocalCluster(brokers=1) as cluster:
        code, out, err = asyncio.run(main(cluster.bootstrap))
        assert code == 0, err
    *rows, everything, committed = json.loads(out)["rows"]
    assert [tuple(row["case"].values()) for row in rows] == [(1, 1), (1, 10), (3, 1), (3, 10)]
    for row in rows:
        figures = row["figures"]
        assert row["verified"]
        assert figures["acknowledged"] == figures["requests"] * row["case"]["records each"] > 0
        assert 0 < figures["p50_ms"] <= figures["max_ms"]
    for row, isolation in ((everything, "read_uncommitted"), (committed, "read_committed")):
        assert row["case"] == {"isolation": isolation}
        assert row["verified"]
        assert row["figures"]["acknowledged"] > 0
