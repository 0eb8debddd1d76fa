"""A damaged batch is not copied, costs no other topic, and is found in earlier backups."""

from __future__ import annotations

import asyncio
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import patch

import pytest
from click.testing import CliRunner

from dev.support.damaged_responses import FLIPS, REFUSED, damaged
from dev.support.tiers import marked
from pegel.cluster import stored_batches
from pegel.protocol.record_batch import encode_batch
from pegel_addons.backups.cli.command import backup
from pegel_addons.backups.creating.create import create
from pegel_addons.backups.restoring.restore import restore
from pegel_addons.backups.storage import stored
from pegel_addons.backups.storage.batches import split
from pegel_addons.backups.storage.contents import data_files, moments
from pegel_addons.backups.storage.format import encode, index_path
from pegel_addons.backups.storage.stores import DirectoryStore
from pegel_addons.backups.upkeep.verify import verify
from tests.addons.backups.cluster import (
    TIMEOUT,
    CountingStore,
    back_up,
    new_cluster,
    records_of,
    restored,
)
from tests.addons.backups.simulated import Site

VALUES = [b"first", b"second", b"third"]


@pytest.mark.parametrize("how", marked([*FLIPS, REFUSED], pytest.mark.ci, except_for=["value"]))
@pytest.mark.parametrize("is_backed_up", [False, pytest.param(True, marks=pytest.mark.ci)])
def test_the_rest_is_saved_and_the_backup_after_a_repair_is_whole(
    tmp_path: Path, how: str, is_backed_up: bool
) -> None:
    site = Site(DirectoryStore(str(tmp_path), create=True))

    async def scenario() -> None:
        await site.start()
        await site.write(b"victim", 0)
        if is_backed_up:
            await site.back_up()
        await site.write(b"new", 0, 1)
        whole = [[b"old", b"victim", b"new"], [b"old", b"new"]]
        with damaged(b"victim", how):
            done = await site.back_up()
        first, second = await site.restored()
        assert (first, second) == (whole[0][: len(first)], whole[1])
        assert (b"victim" in first) is is_backed_up
        assert done.moment.is_complete is (first == whole[0])
        assert verify(site.store).is_last_incomplete is (first != whole[0])
        assert list(done.unavailable) == ([] if first == whole[0] else [("t", 0)])
        assert (await site.back_up()).moment.is_complete
        assert await site.restored() == whole

    site.world.run(scenario())


async def _fill(client) -> None:
    for topic in "t", "other":
        await client.create_topic(topic, partitions=1)
    await client.send("other", b"intact")
    for value in VALUES:
        await client.send("t", value)


async def test_a_backup_is_whole_if_an_intact_replica_takes_over_meanwhile(tmp_path: Path) -> None:
    async with new_cluster() as client:
        await _fill(client)
        with ExitStack() as damage:
            damage.enter_context(damaged(b"first"))
            done = await back_up(client, tmp_path, on_progress=lambda _: damage.close())
        assert done.moment.is_complete
        assert await restored(DirectoryStore(str(tmp_path))) == await records_of(client)


async def _back_up_unchecked(client, place: Path, victim: bytes) -> DirectoryStore:
    """Make a backup as 0.4.0 does."""
    await _fill(client)
    with damaged(victim), patch.object(stored_batches, "intact_batches", lambda d, _: d.records):
        await back_up(client, place)
    store = DirectoryStore(str(place))
    (file,), (moment,) = data_files(store), moments(store)
    for path, content in (index_path(file.number), file), (moment.path, moment):
        (place / path).write_bytes(encode(replace(content, is_checked=False)))
    return store


@pytest.mark.parametrize("offset", range(3))
async def test_copied_damage_is_found_and_costs_only_its_batch(tmp_path: Path, offset: int) -> None:
    async with new_cluster() as client:
        store = await _back_up_unchecked(client, tmp_path, VALUES[offset])
        expected = await records_of(client)
    del expected["t-0"][2 + offset]
    found = verify(store)
    assert (len(found.problems), found.is_last_sound) == (1, False)
    async with new_cluster() as client:
        done = await restore(client, store, timeout=TIMEOUT)
        assert done.unreadable == {"t-0": [(offset, offset)]}
        assert await records_of(client) == expected


@pytest.mark.parametrize("flags", [[], ["--dry-run"]])
async def test_a_restore_that_lacks_records_exits_with_1(tmp_path: Path, flags: list[str]) -> None:
    async with new_cluster() as client:
        await _back_up_unchecked(client, tmp_path, b"second")
        (broker,) = (await client.admin.describe_cluster()).brokers
        for topic, code in ("t", 1), ("other", 0):
            words = ["restore", str(tmp_path), f"--topic={topic}", f"--as={topic}2", *flags]
            words += [f"-b{broker.host}:{broker.port}", f"--timeout={TIMEOUT}"]
            done = await asyncio.to_thread(CliRunner().invoke, backup, words)
            assert (done.exit_code, "1 to 1" in done.output) == (code, bool(code)), done.output


@pytest.mark.parametrize(("victim", "is_copied_again"), [(b"second", True), (b"nobody", False)])
async def test_unchecked_backups_are_read_once_before_they_are_built_on(
    tmp_path: Path, victim: bytes, is_copied_again: bool, monkeypatch
) -> None:
    monkeypatch.setattr("pegel_addons.backups.creating.create.next_share", lambda *_: [])
    async with new_cluster() as client:
        store = await _back_up_unchecked(client, tmp_path, victim)
        assert ("t" in (await back_up(client, tmp_path)).again) is is_copied_again
        assert await restored(store) == await records_of(client)
        await create(client, counting := CountingStore(tmp_path), timeout=TIMEOUT)
    assert not [path for path in counting.reads if path.endswith(".batches")]
    assert verify(store).is_last_sound


def test_two_stored_batches_that_contradict_each_other_cost_no_others(monkeypatch) -> None:
    data = b"".join(encode_batch([b"v"], timestamps=1, base_offset=n) for n in (0, 9, 2, 3, 10))
    monkeypatch.setattr(stored, "_batches_in", lambda *_: iter(split(data)))
    for name in "description_of", "_read_as_written":
        monkeypatch.setattr(stored, name, lambda *_: None)
    part, lost = SimpleNamespace(file=1, piece=SimpleNamespace(start=0, end=11)), []
    kept = stored._intact_in(None, part, None, lambda *offsets: lost.append(offsets))
    assert ([batch.header.base_offset for batch in kept], lost) == ([0, 3, 10], [(1, 2)])
