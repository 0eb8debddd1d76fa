"""A backup checks what it builds on and names what it lacks, and a restore lasts."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest

import pegel
from pegel.testing import LocalCluster
from pegel_addons.backups.creating.rechecking import next_share
from pegel_addons.backups.restoring.restore import restore
from pegel_addons.backups.shared_state import revision_of, values_of
from pegel_addons.backups.storage.format import BackupError
from pegel_addons.backups.storage.stores import DirectoryStore
from pegel_addons.mirror.checking.inspection import Inspection
from pegel_addons.mirror.routing.routes import Route
from tests.addons.backups.cluster import (
    TIMEOUT,
    back_up,
    flip_a_bit,
    new_cluster,
    records_of,
    restored,
)


def test_every_file_has_its_turn_although_new_ones_come() -> None:
    sizes, last, seen = dict.fromkeys(range(1, 241), 1 << 30), 0, set()
    for _ in range(24):
        share = next_share(sizes, last)
        assert len(share) <= len(sizes) // 24 + 1
        last, seen = share[-1], seen | set(share)
        sizes |= dict.fromkeys(range(len(sizes) + 1, len(sizes) + 21), 1 << 30)
    assert seen >= set(range(1, 241))


async def test_a_backup_stores_again_what_is_damaged(tmp_path: Path) -> None:
    async with new_cluster() as client:
        for topic in "damaged", "intact":
            await client.create_topic(topic, partitions=1)
            await client.send(topic, b"record")
            await back_up(client, tmp_path)
        flip_a_bit(tmp_path / "data/000000001.batches")
        assert list((await back_up(client, tmp_path)).again) == ["damaged"]
        assert await restored(DirectoryStore(str(tmp_path))) == await records_of(client)


async def test_a_backup_of_named_topics(tmp_path: Path) -> None:
    async with new_cluster() as client:
        for topic in "orders", "other":
            await client.create_topic(topic, partitions=1)
            await client.admin.alter_group_offsets(f"of-{topic}", {(topic, 0): 0})
        with pytest.raises(BackupError, match="'oders' does not exist"):
            await back_up(client, tmp_path, only=["oders"])
        moment = (await back_up(client, tmp_path, only=["orders"])).moment
        assert ([t.name for t in moment.topics], [*moment.groups]) == (["orders"], ["of-orders"])
        with pytest.raises(BackupError, match="also has orders"):
            await back_up(client, tmp_path, only=["other"])


@pytest.mark.parametrize("only", [(), ("orders",)])
async def test_tokens_continue_above_those_that_followed_the_backup(tmp_path: Path, only) -> None:
    async def token(client: pegel.AsyncClient) -> int:
        async with client.lock("ledger") as lock:
            return lock.token

    async with new_cluster() as client:
        await token(client)
        await client.create_topic("orders", partitions=1)
        moment = (await back_up(client, tmp_path)).moment
        last = [await token(client) for _ in range(10)][-1]
        assert 0 < moment.revision < last <= await revision_of(client, TIMEOUT)
        await restore(client, DirectoryStore(str(tmp_path)), timeout=TIMEOUT, only=["orders"])
        assert await token(client) < last + 10, (
            "a topic that returns to its cluster changes nothing"
        )
    async with new_cluster() as client:
        await restore(client, DirectoryStore(str(tmp_path)), timeout=TIMEOUT, only=only)
        assert last + 10**9 < await token(client) < 2**53
        assert await values_of(client, TIMEOUT) == ()


@pytest.mark.ci
@pytest.mark.process
def test_backups_and_the_mirror_notice_hidden_topics(tmp_path: Path) -> None:
    async def run(cluster: LocalCluster) -> None:
        user = pegel.Scram256("backup", "a long password")
        async with (
            pegel.AsyncClient(cluster.bootstrap, credentials=cluster.credentials) as admin,
            pegel.AsyncClient(cluster.bootstrap, credentials=user) as client,
        ):
            await admin.admin.set_user("backup", "a long password")
            await admin.admin.allow("backup", "all", cluster=True)
            await admin.admin.allow("backup", "all", topic="orders")
            await admin.create_topic("orders", partitions=1)
            await admin.admin.alter_group_offsets("g", {("orders", 0): 0})
            await admin.admin.allow("backup", "describe", group="*")
            assert (await back_up(client, tmp_path)).hidden == []
            async with admin.lock("ledger"):  # locks and the time of a backup are never saved
                await back_up(admin, tmp_path)
                assert (await back_up(client, tmp_path)).hidden_values == 0
            await admin.state.put("rates", b"1")
            assert (await back_up(client, tmp_path)).hidden_values == 1
            await admin.admin.allow("backup", "describe", transaction="*")
            done = await back_up(client, tmp_path)
            assert (done.hidden_values, len(done.moment.shared_state)) == (0, 1)
            await admin.create_topic("payments", partitions=1)
            assert (await back_up(client, tmp_path)).hidden == ["payments"]
            assert (await back_up(client, tmp_path, only=["orders"])).hidden == []
            for topics, is_lacking in (("*",), True), (("orders",), False):
                route = Route("a", "b", topics=topics)
                verdict = await Inspection(route, client, admin, client._cluster.clock).status()
                assert any("payments" in text for text in verdict.differences) is is_lacking

    with LocalCluster(1, rights=True) as cluster:
        asyncio.run(run(cluster))
