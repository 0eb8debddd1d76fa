"""Restores as operators make them: with clients running, twice, interrupted, in the wrong order."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import pytest

import pegel
from pegel.protocol.shared_state import LAST_BACKUP
from pegel_addons.backups.restoring.plan import RestoreRefusedError
from pegel_addons.backups.restoring.restore import Restored, carry_out, check, restore
from pegel_addons.backups.storage.format import BackupError, _checksum
from pegel_addons.backups.storage.stores import DirectoryStore
from pegel_addons.backups.upkeep.prune import prune
from tests.addons.backups.cluster import (
    TIMEOUT,
    back_up,
    new_cluster,
    records_of,
    stop_at,
)

Step = Callable[[pegel.AsyncClient], Awaitable[object]]
LONG_AGO_MS = 1_700_000_000_000


@pytest.fixture(scope="module")
def place(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A backup of brokers that keep records for ever."""
    path = tmp_path_factory.mktemp("backup")

    async def main() -> None:
        async with new_cluster(log_retention_ms=-1) as client:
            await client.create_topic("customers", config={"cleanup.policy": "compact"})
            await client.create_topic("orders", partitions=2)
            await client.send("customers", b"an address", key=b"alice")
            for i in range(6):
                await client.send("orders", b"%d" % i, partition=i % 2, timestamp=LONG_AGO_MS)
            await client.admin.alter_group_offsets("billing", {("orders", 0): 1})
            await client.state.put("counter", b"7")
            await back_up(client, path)

    asyncio.run(main())
    return path


async def restored(client: pegel.AsyncClient, place: Path, **options: Any) -> Restored:
    return await restore(client, DirectoryStore(str(place)), timeout=TIMEOUT, **options)


async def setting(client: pegel.AsyncClient, topic: str, key: str) -> str | None:
    entries = await client.admin.describe_config(pegel.ConfigResourceType.TOPIC, topic)
    return next(entry.value for entry in entries if entry.name == key)


async def offset_of_billing(client: pegel.AsyncClient) -> int:
    ((_, committed),) = (await client.admin.group_offsets("billing")).items()
    return committed.offset


@pytest.mark.ci
async def test_topics_get_the_settings_that_were_in_effect(place: Path) -> None:
    async with new_cluster(log_retention_ms=1000, log_cleanup_policy="compact") as client:
        await client.create_topic("customers", config={"cleanup.policy": "delete"})
        await client.create_topic("orders", partitions=1)  # as a client's first request does
        await restored(client, place)
        for topic, policy in ("customers", "compact"), ("orders", "delete"):
            assert await setting(client, topic, "cleanup.policy") == policy
            assert await setting(client, topic, "retention.ms") == "-1"
        assert (await records_of(client))["orders-1"][:2] == [0, 3]


@pytest.mark.ci
async def test_the_plan_pins_only_what_differs_and_warns_of_retention(place: Path) -> None:
    store = DirectoryStore(str(place))
    async with new_cluster() as client:
        plan = (await check(client, store, timeout=TIMEOUT, only=["orders"])).plan
        assert (plan.topics[0].settings, plan.notes) == ({"retention.ms": "-1"}, ())
        with pytest.raises(RestoreRefusedError, match=r"orders: .* --set retention.ms=-1"):
            await check(client, store, timeout=TIMEOUT, settings={"retention.ms": None})
        plan = (await check(client, store, timeout=TIMEOUT, settings={"retention.ms": "9"})).plan
        (note,) = plan.notes
        assert note.startswith("orders: retention will soon delete")
        assert await client.admin.list_topics() == []


async def test_a_backup_in_format_1_is_restored(place: Path, tmp_path: Path) -> None:
    for path in (path for path in place.glob("*/*")):
        data = path.read_bytes()
        if path.suffix == ".json":
            content = json.loads(data)["content"]
            for topic in content.get("topics", ()):
                del topic["inherited"]
            document = {"format": 1, "sha256": _checksum(content), "content": content}
            data = json.dumps(document).encode()
        (tmp_path / path.parent.name).mkdir(exist_ok=True)
        (tmp_path / path.relative_to(place)).write_bytes(data)

    async with new_cluster() as client:
        await client.create_topic("orders", config={"retention.ms": -1})
        checked = await check(client, DirectoryStore(str(tmp_path)), timeout=TIMEOUT)
        assert "does not know the old brokers' defaults" in checked.plan.notes[0]
        await carry_out(client, checked, timeout=TIMEOUT)
        assert await setting(client, "customers", "cleanup.policy") == "compact"
        assert await setting(client, "orders", "retention.ms") == "-1"
        assert (await records_of(client))["orders-1"][:2] == [0, 3]


async def write_to_orders(client: pegel.AsyncClient) -> None:
    await client.create_topic("orders")
    await client.send("orders", b"new")


@pytest.mark.ci
@pytest.mark.parametrize(
    ("mistake", "options", "reason"),
    [
        (write_to_orders, {}, "'orders' has records that are not from this backup"),
        (lambda c: c.create_topic("orders", partitions=3), {}, "exists with 3 partitions"),
        (lambda c: c.state.put("counter", b"8"), {}, "other values for counter"),
        (lambda c: asyncio.sleep(0), {"settings": {"retention": "1"}}, "--set and --unset"),
        (lambda c: asyncio.sleep(0), {"rename": {"orders": "no spaces"}}, "no spaces"),
    ],
)
async def test_a_refusal_changes_nothing(
    place: Path, mistake: Step, options: dict[str, Any], reason: str
) -> None:
    async with new_cluster() as client:
        await mistake(client)
        before = await records_of(client)
        with pytest.raises(RestoreRefusedError, match=reason):
            await restored(client, place, **options)
        assert await records_of(client) == before
        assert await client.admin.list_groups() == []


@pytest.mark.ci
async def test_a_running_group_blocks_a_restore_but_not_a_copy(place: Path) -> None:
    async with new_cluster() as client:
        await client.create_topic("other")
        await client.send("other", b"x")
        async with client.consumer("other", group="billing", offset_reset="earliest") as member:
            await member.next_batch(timeout=TIMEOUT)
            with pytest.raises(RestoreRefusedError, match="'billing' has 1 member"):
                await restored(client, place, only=["orders"])
            done = await restored(client, place, only=["orders"], rename={"orders": "copy"})
        assert done.groups == 0
        found = await records_of(client)
        assert list(found) == ["copy-0", "copy-1", "other-0"]
        assert [record.value for record in found["copy-1"][2:]] == [b"1", b"3", b"5"]


@pytest.mark.ci
async def test_an_unfinished_topic_takes_no_records_and_no_backup(
    place: Path, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setattr("pegel_addons.backups.restoring.appending._PORTION_BYTES", 1)
    async with new_cluster() as client:
        await restored(client, place)
        before = await records_of(client)
        await back_up(client, tmp_path)
        await client.delete_topic("orders")
        for share in 0.1, 0.99:  # the second has written every record, but no offset
            with pytest.raises(KeyError):
                await restored(client, tmp_path, only=["orders"], on_progress=stop_at(share))
            with pytest.raises(pegel.BrokerError, match="restore-in-progress"):
                await client.send("orders", b"too early")
            with pytest.raises(BackupError, match="'orders' is being restored"):
                await back_up(client, tmp_path)
        last = await check(client, DirectoryStore(str(tmp_path)), timeout=TIMEOUT, only=["orders"])
        assert last.plan.topics[0].settings == {"retention.ms": "-1"}  # no trace of the fence
        await restored(client, tmp_path, only=["orders"])
        assert await records_of(client) == before
        assert await offset_of_billing(client) == 1
        assert (await client.send("orders", b"now", partition=0)).offset == 3


@pytest.mark.ci
async def test_a_record_written_after_the_check_is_not_taken_for_a_restored_one(
    place: Path,
) -> None:
    async with new_cluster() as client:
        await client.create_topic("customers")
        checked = await check(client, DirectoryStore(str(place)), timeout=TIMEOUT)
        await client.send("customers", b"new", key=b"bob")
        with pytest.raises(BackupError, match="another program has written to customers-0"):
            await carry_out(client, checked, timeout=TIMEOUT)


@pytest.mark.ci
async def test_a_second_restore_takes_nothing_back(place: Path) -> None:
    async with new_cluster() as client:
        await restored(client, place, settings={"segment.ms": "5000"})
        await client.admin.alter_group_offsets("billing", {("orders", 0): 3})
        done = await restored(client, place)
        assert (done.groups, done.bytes_written) == (0, 0)
        assert await offset_of_billing(client) == 3
        assert await setting(client, "orders", "segment.ms") == "5000"


@pytest.mark.ci
@pytest.mark.parametrize("new_start", [1, 3])
async def test_records_that_were_deleted_do_not_count_as_restored(
    place: Path, new_start: int
) -> None:
    """The log still ends where the backup does, as after a mistake with its retention."""
    async with new_cluster() as client:
        await restored(client, place)
        await client.admin.delete_records({("orders", 0): new_start})
        with pytest.raises(RestoreRefusedError, match="'orders' no longer has the oldest"):
            await restored(client, place, only=["orders"])
        # With these settings, they would be gone again at once.
        expiring = {"retention.ms": "86400000"}
        store = DirectoryStore(str(place))
        plan = (await check(client, store, timeout=TIMEOUT, settings=expiring)).plan
        assert any(note.startswith("orders: retention has deleted") for note in plan.notes)


@pytest.mark.ci
async def test_a_backup_of_the_emptied_cluster_is_not_restored_by_default(tmp_path: Path) -> None:
    async with new_cluster() as client:
        await write_to_orders(client)
        good = (await back_up(client, tmp_path)).moment
        await client.delete_topic("orders")
        await back_up(client, tmp_path)
        for only in [], ["orders"]:
            with pytest.raises(BackupError, match="--until"):
                await restored(client, tmp_path, only=only)
        assert (await restored(client, tmp_path, until_ms=good.taken_ms)).topics == 1


@pytest.mark.ci
async def test_numbers_of_pruned_files_are_not_used_again(tmp_path: Path) -> None:
    """An interrupted backup finds its files by their numbers, which are above the last moment's."""
    async with new_cluster() as client:
        await write_to_orders(client)
        await back_up(client, tmp_path)
        await client.delete_topic("orders")
        await back_up(client, tmp_path)
        prune(DirectoryStore(str(tmp_path)), 2**60, execute=True)
        await write_to_orders(client)
        assert (await back_up(client, tmp_path)).moment.last_file == 2


@pytest.mark.ci
async def test_the_cluster_knows_the_time_of_its_last_backup(tmp_path: Path) -> None:
    async with new_cluster() as client:
        await write_to_orders(client)
        for _ in range(2):
            moment = (await back_up(client, tmp_path / "all")).moment
        await back_up(client, tmp_path / "access", with_topics=False)
        assert await client.state[LAST_BACKUP] == b"%d" % moment.began_ms
        assert moment.shared_state == ()
    async with new_cluster() as client:
        await restored(client, tmp_path / "all")
        assert await client.state[LAST_BACKUP] == b"%d" % moment.began_ms
