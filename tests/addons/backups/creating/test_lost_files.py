"""A backup that succeeds can be restored, whatever has happened to the files of earlier ones."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest
from click.testing import CliRunner

from dev.support.tiers import marked
from pegel_addons.backups.cli.command import backup
from pegel_addons.backups.creating.create import create
from pegel_addons.backups.storage.format import BackupError
from pegel_addons.backups.storage.stores import DirectoryStore
from pegel_addons.backups.upkeep.prune import prune
from pegel_addons.backups.upkeep.verify import verify
from tests.addons.backups.cluster import (
    TIMEOUT,
    CountingStore,
    back_up,
    flip_a_bit,
    new_cluster,
    records_of,
    restored,
)

AGAIN = {"t": "files of earlier backups are missing or damaged"}


async def two_backups(client, place: Path) -> None:
    await client.create_topic("t", partitions=1)
    for value in b"january", b"february":
        await client.send("t", value)
        await back_up(client, place)


def truncate(path: Path) -> None:
    path.write_bytes(path.read_bytes()[:-9])


@pytest.mark.parametrize(
    "harm", marked([Path.unlink, truncate, flip_a_bit], pytest.mark.ci, except_for=[Path.unlink])
)
@pytest.mark.parametrize(
    "files",
    marked(
        ["*1.batches", "*1.json", "*2.batches", "*2.json", "*"],
        pytest.mark.ci,
        except_for=["*1.batches"],
    ),
)
async def test_lost_and_damaged_files_are_copied_again(tmp_path: Path, harm, files: str) -> None:
    async with new_cluster() as client:
        await two_backups(client, tmp_path)
        store = DirectoryStore(str(tmp_path))
        for path in (tmp_path / "data").glob(files):
            harm(path)
        if harm is flip_a_bit and files.endswith(".batches"):  # only reading them shows that
            assert not verify(store).is_last_sound
        assert (await back_up(client, tmp_path)).again == AGAIN
        assert (await back_up(client, tmp_path)).bytes_copied == 0
        assert await restored(store) == await records_of(client)
    assert verify(store).is_last_sound
    prune(store, 2**60, execute=True)
    assert verify(store).problems == []
    assert store.names("data") == ["data/000000003.batches", "data/000000003.json"]


@pytest.mark.parametrize("harm", [Path.unlink, pytest.param(truncate, marks=pytest.mark.ci)])
async def test_backups_go_on_without_their_moments(tmp_path: Path, harm) -> None:
    async with new_cluster() as client:
        await two_backups(client, tmp_path)
        for path in *(tmp_path / "moments").iterdir(), tmp_path / "data/000000001.json":
            harm(path)
        assert (await back_up(client, tmp_path)).again == AGAIN
        assert await restored(DirectoryStore(str(tmp_path))) == await records_of(client)


async def test_files_with_expired_records_are_not_missed(tmp_path: Path) -> None:
    async with new_cluster() as client:
        await two_backups(client, tmp_path)
        await client.admin.delete_records({("t", 0): 1})
        (tmp_path / "data/000000001.batches").unlink()
        assert (await back_up(client, tmp_path)).bytes_copied == 0
        assert await restored(DirectoryStore(str(tmp_path))) == await records_of(client)


async def test_a_loss_during_the_backup_fails_it(tmp_path: Path) -> None:
    async with new_cluster() as client:
        await two_backups(client, tmp_path)
        await client.send("t", b"march")
        first = tmp_path / "data/000000001.batches"
        with pytest.raises(BackupError, match="Run the backup again"):
            await back_up(client, tmp_path, on_progress=lambda _: first.unlink())
        assert (await back_up(client, tmp_path)).again == AGAIN


async def test_a_repaired_file_is_built_on(tmp_path: Path) -> None:
    async with new_cluster() as client:
        await two_backups(client, tmp_path)
        for problems in 1, 0:
            flip_a_bit(tmp_path / "data/000000001.batches")
            assert len(verify(DirectoryStore(str(tmp_path))).problems) == problems
        assert (await back_up(client, tmp_path)).again == {}


async def test_damage_that_a_restore_finds_is_copied_again(tmp_path: Path) -> None:
    async with new_cluster() as client:
        await two_backups(client, tmp_path)
        flip_a_bit(tmp_path / "data/000000001.batches")
        (broker,) = (await client.admin.describe_cluster()).brokers
        words = ["restore", str(tmp_path), "--topic=t", "--as=u", f"-b{broker.host}:{broker.port}"]
        done = await asyncio.to_thread(CliRunner().invoke, backup, words)
        assert (done.exit_code, "the next backup copies again" in done.output) == (1, True), done
        assert (await back_up(client, tmp_path)).again == AGAIN


async def test_a_backup_reads_each_description_once_and_only_its_share_of_records(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("pegel_addons.backups.creating.rechecking._BYTES_MIN", 1)
    async with new_cluster() as client:
        await two_backups(client, tmp_path)
        await client.send("t", b"march")
        store = CountingStore(tmp_path)
        last = store.names("moments")[-1]
        await create(client, store, timeout=TIMEOUT)
    share = ["data/000000002.json", "data/000000002.batches"]  # the last backup has read the first
    assert sorted(store.reads) == sorted(
        ["data/000000001.json", "data/000000002.json", *share, last]
    )


async def test_a_damaged_offset_fails_the_restore_instead_of_hiding_records(tmp_path: Path) -> None:
    async with new_cluster() as client:
        await two_backups(client, tmp_path)
    path = tmp_path / "data/000000002.batches"
    path.write_bytes(bytes(8) + path.read_bytes()[8:])
    with pytest.raises(BackupError, match="the checksum of t-0 is wrong"):
        await restored(DirectoryStore(str(tmp_path)))


async def test_damage_to_the_name_of_an_optional_field_is_found(tmp_path: Path) -> None:
    async with new_cluster() as client:
        await two_backups(client, tmp_path)
    path = max(tmp_path.glob("moments/*"))
    path.write_text(path.read_text().replace('"marks"', '"larks"'))
    assert not verify(DirectoryStore(str(tmp_path))).is_last_sound
