"""``pegel bench pressure``: it writes to the disk, changes topics, and removes everything
afterwards."""

from __future__ import annotations

import asyncio
import json
from pathlib import Path

import pytest

from pegel.testing import LocalCluster
from tests.bench.running import bench, finished

pytestmark = [pytest.mark.nightly, pytest.mark.process]


def test_topics_are_changed_while_other_programs_write(tmp_path: Path) -> None:
    async def main(bootstrap: str) -> tuple[int, str, str]:
        return await finished(
            await bench(
                "pressure",
                "--bootstrap",
                bootstrap,
                "--programs",
                "0,1",
                "--rate",
                "50",
                "--folder",
                str(tmp_path),
                "--seconds",
                "1",
                "--warm-up",
                "0",
                "--json",
            )
        )

    with LocalCluster(brokers=1) as cluster:
        code, out, err = asyncio.run(main(cluster.bootstrap))
        assert code == 0, err
    rows = json.loads(out)["rows"]
    assert [row["case"]["other programs"] for row in rows] == [0, 1]
    for row in rows:
        figures = row["figures"]
        assert figures["changes"] > 0
        assert figures["changes_failed"] == 0
        assert figures["controller_elections"] == 0
        assert 0 < figures["change_p50_ms"] <= figures["change_max_ms"]
    assert list(tmp_path.iterdir()) == []


async def test_topics_are_changed_on_brokers_with_tls(tmp_path: Path) -> None:
    code, out, err = await finished(
        await bench(
            "pressure",
            "--tls",
            "--brokers",
            "1",
            "--programs",
            "0",
            "--rate",
            "50",
            "--folder",
            str(tmp_path),
            "--seconds",
            "1",
            "--warm-up",
            "0",
            "--json",
        )
    )
    assert code == 0, err
    (row,) = json.loads(out)["rows"]
    assert row["figures"]["changes"] > 0
    assert row["figures"]["changes_failed"] == 0
