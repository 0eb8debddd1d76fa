"""Pruning frees the space of expired records, also in files that have records which stay."""

from __future__ import annotations

import json
import shutil
from collections import Counter
from contextlib import suppress
from itertools import count
from pathlib import Path
from random import Random

import pytest
from click.testing import CliRunner

from pegel_addons.backups.cli.command import backup
from pegel_addons.backups.storage.stores import DirectoryStore
from pegel_addons.backups.upkeep.prune import prune
from pegel_addons.backups.upkeep.verify import verify
from tests.addons.backups.cluster import (
    InterruptedStore,
    back_up,
    flip_a_bit,
    new_cluster,
    records_of,
    restored,
)

READING_BYTES = 10_000
ALL = 2**60


async def three_hours(client, place: Path) -> list[tuple[int, object]]:
    """Readings expire after an hour, and settings stay. Returns each backup's time and records."""
    await client.create_topic("readings", partitions=1)
    await client.create_topic("settings", partitions=1)
    found = []
    for hour in range(3):
        await client.send("readings", Random(hour).randbytes(READING_BYTES))
        await client.admin.delete_records({("readings", 0): hour})
        await client.send("settings", b"on")
        found.append(((await back_up(client, place)).moment.taken_ms, await records_of(client)))
    return found


def size_of(place: Path) -> int:
    return sum(path.stat().st_size for path in place.glob("data/*.batches"))


async def test_only_the_records_of_kept_backups_stay(tmp_path: Path) -> None:
    async with new_cluster() as client:
        hours = await three_hours(client, tmp_path)
        store = DirectoryStore(str(tmp_path))
        for kept in 2, 1:
            (time, records), before = hours[-kept], size_of(tmp_path)
            promised = prune(store, time, execute=False)
            assert size_of(tmp_path) == before
            assert prune(store, time, execute=True) == promised == (1, before - size_of(tmp_path))
            assert size_of(tmp_path) // READING_BYTES == kept
            assert await restored(store, until_ms=time) == records
        await client.send("settings", b"off")
        assert (await back_up(client, tmp_path)).again == {}
        assert await restored(store) == await records_of(client)


@pytest.mark.ci
async def test_pruning_may_be_interrupted_at_every_step(tmp_path: Path) -> None:
    async with new_cluster() as client:
        *_, (_, records) = await three_hours(client, tmp_path / "whole")
        for changes in count():
            place = shutil.copytree(tmp_path / "whole", tmp_path / str(changes))
            with suppress(InterruptedError):
                prune(InterruptedStore(place, changes), ALL, execute=True)
                break
            store = DirectoryStore(str(place))
            assert await restored(store) == records
            assert (await back_up(client, place)).again == {}
            prune(store, ALL, execute=True)
            assert (verify(store).problems, size_of(place) // READING_BYTES) == ([], 1)
    assert changes == 8


@pytest.mark.ci
async def test_rewriting_does_not_hide_damage(tmp_path: Path) -> None:
    async with new_cluster() as client:
        await three_hours(client, tmp_path)
        flip_a_bit(damaged := tmp_path / "data/000000001.batches")
        prune(DirectoryStore(str(tmp_path)), ALL, execute=True)
        assert damaged.exists()
        assert list((await back_up(client, tmp_path)).again) == ["settings"]


@pytest.mark.ci
async def test_needed_records_without_a_description_stay(tmp_path: Path) -> None:
    async with new_cluster() as client:
        await three_hours(client, tmp_path)
    (tmp_path / "data/000000001.json").unlink()
    prune(DirectoryStore(str(tmp_path)), ALL, execute=True)
    assert (tmp_path / "data/000000001.batches").exists()


@pytest.mark.ci
@pytest.mark.parametrize("damaged", [4, 1])
async def test_the_good_one_of_two_copies_stays(tmp_path: Path, damaged: int) -> None:
    async with new_cluster() as client:
        *_, (_, records) = await three_hours(client, tmp_path)
    with pytest.raises(InterruptedError):
        prune(InterruptedStore(tmp_path, changes=4), ALL, execute=True)
    flip_a_bit(tmp_path / f"data/{damaged:09}.batches")
    promised = prune(InterruptedStore(tmp_path, changes=0), ALL, execute=False)
    store = DirectoryStore(str(tmp_path))
    assert prune(store, ALL, execute=True) == promised
    assert await restored(store) == records
    assert verify(store).problems == []


@pytest.mark.ci
@pytest.mark.parametrize("lost", ["json", "batches"])
async def test_the_last_backup_that_can_be_restored_stays(tmp_path: Path, lost: str) -> None:
    async with new_cluster() as client:
        _, (time, records), _ = await three_hours(client, tmp_path)
        (tmp_path / f"data/000000003.{lost}").unlink()
        done = CliRunner().invoke(backup, ["prune", str(tmp_path), "--before-time=0s", "--execute"])
        assert (done.exit_code, "1 old backup must stay" in done.output) == (1, True), done.output
        store = DirectoryStore(str(tmp_path))
        assert await restored(store, until_ms=time) == records
        await back_up(client, tmp_path)
    assert prune(store, ALL, execute=True)[0] == 2


@pytest.mark.ci
@pytest.mark.parametrize(("kept_bytes", "reads"), [(1 << 20, 1), (0, 2)])
async def test_descriptions_are_read_once_if_they_fit_into_memory(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, kept_bytes: int, reads: int
) -> None:
    counts: Counter[str] = Counter()

    class CountingStore(DirectoryStore):
        def read(self, path, *span):
            counts[path] += 1
            return super().read(path, *span)

    monkeypatch.setattr("pegel_addons.backups.storage.inventory.KEPT_BYTES_MAX", kept_bytes)
    async with new_cluster() as client:
        await three_hours(client, tmp_path)
    assert prune(CountingStore(str(tmp_path)), ALL, execute=True)[0] == 2
    assert max(counts.values()) == reads


@pytest.mark.ci
async def test_the_list_names_the_backups_that_verify_found_damaged(tmp_path: Path) -> None:
    async with new_cluster() as client:
        await three_hours(client, tmp_path)
    flip_a_bit(max(tmp_path.glob("data/*.batches")))
    assert verify(DirectoryStore(str(tmp_path))).problems
    rows = CliRunner().invoke(backup, ["list", str(tmp_path)]).output.splitlines()[1:]
    assert [row.split()[-1] for row in rows] == ["damaged", "yes", "yes"]
    listed = json.loads(CliRunner().invoke(backup, ["list", str(tmp_path), "--json"]).output)
    assert [one["complete"] for one in listed["moments"]] == [False, True, True]
