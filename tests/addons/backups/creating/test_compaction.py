"""Compaction during a backup must not remove a key from it, or revive one."""

from __future__ import annotations

import asyncio
from pathlib import Path
from random import Random

import pytest

import pegel
from pegel.cluster import stored_batches
from pegel_addons.backups.creating import create
from pegel_addons.backups.storage.format import BackupError
from pegel_addons.backups.storage.stores import DirectoryStore
from tests.addons.backups.cluster import back_up, new_cluster, records_of, restored

EAGER = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0", "segment.ms": "1"}


class Table:
    """A compacted topic. ``keys``: the key of each offset that was ever written."""

    def __init__(self, client: pegel.AsyncClient, seed: int) -> None:
        self.client, self.random, self.keys = client, Random(seed), []

    async def write(self, key: bytes) -> None:
        await self.client.send("t", b"value", key=key)
        self.keys.append(key)

    async def fill(self) -> None:
        await self.client.create_topic("t", partitions=1, config=EAGER)
        for number in range(5):
            await self.write(b"%d" % number)

    def newest(self, end: int) -> dict[bytes, int]:
        return {key: offset for offset, key in enumerate(self.keys[:end])}

    async def replace(self, start: int, end: int) -> None:
        """Write a key from between these offsets again, and wait until compaction has seen that."""
        candidates = [at for at in self.newest(len(self.keys)).values() if start <= at < end]
        old = self.random.choice(candidates)
        await self.write(self.keys[old])
        while any(one.offset == old for one in (await records_of(self.client))["t-0"][2:]):
            await asyncio.sleep(0.01)
            await self.write(b"starts a segment %d" % len(self.keys))

    async def offsets(self) -> set[int]:
        return {one.offset for one in (await records_of(self.client))["t-0"][2:]}

    async def delete(self, key: bytes) -> None:
        """Write a tombstone, and wait until compaction has removed that too."""
        tombstone = len(self.keys)
        await self.client.send("t", None, key=key)
        self.keys.append(key)
        while tombstone in await self.offsets():
            await asyncio.sleep(0.01)
            await self.write(b"starts a segment %d" % len(self.keys))

    def delete_copied(self, monkeypatch: pytest.MonkeyPatch, keys: list[bytes]) -> None:
        """Delete one of the keys each time that the backup has copied the log from its start.

        The rest of the log has a gap by then, so the backup moves its end beyond the tombstone.
        """
        read = create._Backup._read

        async def slowly(backup, made, writer, wanted, doubts):
            (start, end), tp = wanted["t", 0], pegel.TopicPartition("t", 0)
            if start or not keys:
                return await read(backup, made, writer, wanted, doubts)
            await read(backup, made, writer, {tp: (0, end - 1)}, doubts)
            await self.delete(keys.pop())
            await self.replace(end - 1, end)
            return await read(backup, made, writer, {tp: (end - 1, end)}, doubts)

        monkeypatch.setattr(create._Backup, "_read", slowly)

    def overtake(self, monkeypatch: pytest.MonkeyPatch, times: int) -> None:
        """So many times, replace a record that the backup is about to read."""
        read_partitions, turns = create.read_partitions, iter(range(times))

        async def late(cluster, wanted, *arguments, **options):
            if wanted and next(turns, None) is not None:
                await self.replace(*wanted["t", 0])
            return await read_partitions(cluster, wanted, *arguments, **options)

        monkeypatch.setattr(create, "read_partitions", late)


@pytest.mark.parametrize("seed", range(4))
async def test_a_backup_has_the_newest_record_of_each_key_before_its_end(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, seed: int
) -> None:
    async with new_cluster(log_cleaner_backoff_ms=10) as client:
        table = Table(client, seed)
        await table.fill()
        for _ in range(2):
            with monkeypatch.context() as patched:
                table.overtake(patched, table.random.randint(1, 3))
                assert (await back_up(client, tmp_path)).moment.is_complete
            _, end, *records = (await restored(DirectoryStore(str(tmp_path))))["t-0"]
            assert {one.key: one.offset for one in records} == table.newest(end)
            await table.write(b"next")


async def test_a_backup_that_compaction_always_overtakes_is_incomplete(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(create, "_ROUNDS_MAX", 2)
    async with new_cluster(log_cleaner_backoff_ms=10) as client:
        table = Table(client, 0)
        await table.fill()
        table.overtake(monkeypatch, 2)
        done = await back_up(client, tmp_path)
        assert (done.overtaken, done.moment.is_complete) == (["t"], False)
        assert (await back_up(client, tmp_path)).moment.is_complete


async def test_earlier_compaction_is_harmless(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(create, "_ROUNDS_MAX", 1)
    async with new_cluster(log_cleaner_backoff_ms=10) as client:
        table = Table(client, 0)
        await table.fill()
        await table.replace(0, 5)
        assert (await back_up(client, tmp_path)).moment.is_complete


async def _hasty_table(client: pegel.AsyncClient) -> Table:
    table = Table(client, 0)
    await table.fill()
    await client.admin.alter_config("topic", "t", {"delete.retention.ms": "0"})
    return table


async def _restored_keys(path: Path, **options) -> set[bytes]:
    return {one.key for one in (await restored(DirectoryStore(str(path)), **options))["t-0"][2:]}


async def test_a_topic_is_copied_again_if_a_tombstone_may_be_missed(tmp_path, monkeypatch) -> None:
    async with new_cluster(log_cleaner_backoff_ms=10) as client:
        (await _hasty_table(client)).delete_copied(monkeypatch, [b"0"])
        assert (await back_up(client, tmp_path)).moment.is_complete
    assert await _restored_keys(tmp_path) & {b"0", b"1"} == {b"1"}


async def test_a_backup_that_misses_tombstones_twice_is_restored_only_by_its_time(
    tmp_path, monkeypatch
) -> None:
    async with new_cluster(log_cleaner_backoff_ms=10) as client:
        (await _hasty_table(client)).delete_copied(monkeypatch, [b"1", b"0"])
        moment = (await back_up(client, tmp_path)).moment
        assert (moment.may_revive, moment.is_complete) == (("t",), False)
        with pytest.raises(BackupError, match="may have missed tombstones of t"):
            await _restored_keys(tmp_path)
        assert b"1" in await _restored_keys(tmp_path, until_ms=moment.taken_ms)
        assert "missed tombstones" in (await back_up(client, tmp_path)).again["t"]
    assert await _restored_keys(tmp_path) & {b"0", b"1", b"2"} == {b"2"}


async def test_slow_reading_alone_is_harmless(tmp_path, monkeypatch) -> None:
    monkeypatch.setattr(create, "_ROUNDS_MAX", 1)
    monkeypatch.setattr(stored_batches, "_PARTITION_BYTES", 1)
    async with new_cluster(log_cleaner_backoff_ms=10) as client:
        await (await _hasty_table(client)).delete(b"2")
        assert (await back_up(client, tmp_path)).moment.is_complete
