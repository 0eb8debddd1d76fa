"""The requests of a restore grow with the files and the bytes, not with the partitions."""

from __future__ import annotations

from pathlib import Path

import pytest

from pegel_addons.backups.storage import small_pieces
from tests.addons.backups.cluster import (
    CountingStore,
    back_up,
    new_cluster,
    records_of,
    restored,
)

PARTITIONS, FILES = 20, 3


@pytest.mark.parametrize(
    ("limits", "is_between_backups", "requests_max"),
    [
        ({}, False, FILES),
        pytest.param({}, True, FILES + 1, marks=pytest.mark.ci),
        pytest.param({"_GROUP_BYTES": 1500}, False, PARTITIONS * FILES, marks=pytest.mark.ci),
        pytest.param({"_REQUEST_BYTES": 800}, False, 2 * FILES, marks=pytest.mark.ci),
        pytest.param({"_SMALL_BYTES": 1}, False, 2 * PARTITIONS * FILES, marks=pytest.mark.ci),
    ],
)
async def test_requests(
    tmp_path: Path, monkeypatch, limits: dict[str, int], is_between_backups: bool, requests_max: int
) -> None:
    for name, value in limits.items():
        monkeypatch.setattr(small_pieces, name, value)
    async with new_cluster() as client:
        await client.create_topic("t", partitions=PARTITIONS, config={"retention.ms": -1})
        for hour in range(FILES):
            for number in range(PARTITIONS):
                await client.send("t", b"%d-%d" % (hour, number), partition=number, timestamp=1)
            last = (await back_up(client, tmp_path)).moment
        store, until_ms = CountingStore(tmp_path), last.taken_ms - is_between_backups
        assert await restored(store, until_ms=until_ms) == await records_of(client)
    assert sum(name.endswith(".batches") for name in store.reads) <= requests_max
