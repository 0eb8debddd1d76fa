"""Backups of real nodes, restored to others."""

from __future__ import annotations

import random
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest

import pegel
from dev.support.tiers import quick_first
from pegel.admin.types import ConfigResourceType
from pegel.protocol.errors import ErrorCode
from pegel.queues.offsets import set_start_offsets
from pegel.runtime.clock import RealClock
from pegel.runtime.disks.disk import Buffer
from pegel.security.acl.rules import Operation, Pattern, Permission, Resource, Rule
from pegel.types import TopicPartition
from pegel_addons.backups.creating import snapshot
from pegel_addons.backups.creating.create import create
from pegel_addons.backups.creating.instant import InstantFinder
from pegel_addons.backups.creating.snapshot import TopicNow, topics_of
from pegel_addons.backups.restoring import restore as restoring
from pegel_addons.backups.restoring.appending import SameOffsets
from pegel_addons.backups.restoring.group_settings import (
    restore_settings_of_groups,
)
from pegel_addons.backups.restoring.restore import restore
from pegel_addons.backups.storage.contents import data_files
from pegel_addons.backups.storage.format import BackupError, Extent, GroupOffset
from pegel_addons.backups.storage.stores import DirectoryStore
from pegel_addons.backups.upkeep.verify import verify
from pegel_tools.copying.group_settings import settings_of_groups
from pegel_tools.copying.settings import FENCING_LOCK, RESTORE_LOCK
from pegel_tools.health.collecting.examination import find_all_problems
from pegel_tools.health.judging.problem import Health
from tests.addons.backups.cluster import (
    TIMEOUT,
    back_up,
    new_cluster,
    records_of,
    stop_at,
)

TOPIC, GROUP = ConfigResourceType.TOPIC, ConfigResourceType.GROUP


class Failing(DirectoryStore):
    """A store that fails after that many files."""

    def __init__(self, path: Path, files: int) -> None:
        super().__init__(str(path), create=True)
        self.left = files

    def create(self, name: str, data: Sequence[Buffer]) -> None:
        if not self.left:
            raise BackupError("no space left on device")
        self.left -= 1
        super().create(name, data)


async def write(client: pegel.AsyncClient, seed: int) -> None:
    """Normal records, transactions, and records deleted from the start."""
    rng = random.Random(seed)
    for _ in range(rng.randrange(3, 8)):
        values = [rng.randbytes(rng.randrange(200)) for _ in range(rng.randrange(1, 50))]
        keys = [rng.choice([None, b"a", b"b"]) for _ in values]
        headers = [(("h", rng.choice([None, b"x"])),) * rng.randrange(3) for _ in values]
        if rng.random() < 0.4:
            async with client.producer(transactional_id="t") as producer:
                try:
                    async with producer.transaction():
                        await producer.send_many("orders", values)
                        if rng.random() < 0.5:
                            raise KeyError
                except KeyError:
                    pass
        else:
            await client.send_many("orders", values, keys=keys, headers=headers)
    ends = await client.admin.list_offsets({pegel.TopicPartition("orders", 1): -1})
    await client.admin.delete_records({tp: end.offset // 3 for tp, end in ends.items()})


@pytest.mark.parametrize("seed", quick_first(range(4), quick=1))
async def test_everything_is_restored(seed: int, tmp_path: Path) -> None:
    async with new_cluster() as client:
        await client.create_topic("orders", partitions=3, config={"segment.bytes": 5000})
        await client.create_topic("empty", partitions=2)
        for part in range(3):
            await write(client, 10 * seed + part)
            done = await back_up(client, tmp_path, file_bytes=2000)
        assert not done.again
        for partition in (0, 1):  # a restore moves offsets that are beyond the end
            await client.send_many("orders", [b"x"] * 5, partition=partition)
        await client.admin.alter_group_offsets("g", {("orders", 0): 5, ("orders", 1): 3})
        # More replicas than this cluster has brokers, which would prevent further writes.
        await client.admin.alter_config(TOPIC, "orders", {"min.insync.replicas": 2})
        await client.admin.set_quota({"producer_byte_rate": 1e9}, user="alice")
        await client.admin.set_user("alice", "secret")
        await back_up(client, tmp_path)
        before = await records_of(client)
        offsets = await client.admin.group_offsets("g")
    store = DirectoryStore(str(tmp_path))
    assert verify(store).problems == []
    async with new_cluster() as client:
        for _ in range(2):  # a second restore has nothing to do
            done = await restore(client, store, timeout=TIMEOUT)
            assert done.same_offsets
            assert await records_of(client) == before
        assert await client.admin.group_offsets("g") == offsets
        assert [quota.user for quota in await client.admin.describe_quotas()] == ["alice"]
        assert [user.name for user in await client.admin.describe_users()] == ["alice"]
        for key, value in {"segment.bytes": "5000", "min.insync.replicas": "1"}.items():
            assert await client.admin.topic_settings(key, ["orders"]) == {"orders": value}
        await client.send("orders", b"another one")
        with pytest.raises(BackupError, match="not from this backup"):
            await restore(client, store, timeout=TIMEOUT)


@pytest.mark.ci
@pytest.mark.parametrize("files", [0, 1, 2, 5, 6])
async def test_an_interrupted_backup_continues(
    files: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("pegel.cluster.stored_batches._PARTITION_BYTES", 3000)
    async with new_cluster() as client:
        await client.create_topic("orders", partitions=1)
        for _ in range(10):
            await client.send("orders", b"x" * 1000)
        store = Failing(tmp_path, files)
        with pytest.raises(BackupError, match="no space"):
            await create(client, store, timeout=TIMEOUT, file_bytes=3000)
        store.close()
        with pytest.raises(BackupError, match="never finished"):
            await restore(client, DirectoryStore(str(tmp_path)), timeout=TIMEOUT)
        kept = sum(file.size for file in data_files(DirectoryStore(str(tmp_path))))
        done = await back_up(client, tmp_path)
        assert kept + done.bytes_copied == sum(
            file.size for file in data_files(DirectoryStore(str(tmp_path)))
        )
        assert (kept > 0) == (files > 1)
        before = await records_of(client)
    store = DirectoryStore(str(tmp_path))
    assert verify(store).problems == []
    async with new_cluster() as client:
        await restore(client, store, timeout=TIMEOUT)
        assert await records_of(client) == before


async def test_an_interrupted_restore_continues(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("pegel_addons.backups.restoring.appending._PORTION_BYTES", 3000)
    async with new_cluster() as client:
        await client.create_topic("orders", partitions=2)
        for _ in range(20):
            await client.send("orders", b"x" * 1000)
        await back_up(client, tmp_path)
        before = await records_of(client)
    store = DirectoryStore(str(tmp_path))
    async with new_cluster() as client:
        for share in (0.2, 0.7):
            with pytest.raises(KeyError):
                await restore(client, store, timeout=TIMEOUT, on_progress=stop_at(share))
        await restore(client, store, timeout=TIMEOUT)
        assert await records_of(client) == before


@pytest.mark.ci
async def test_lost_responses(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Everything is written exactly once all the same."""
    monkeypatch.setattr("pegel_addons.backups.restoring.appending._PORTION_BYTES", 3000)
    ask, asked = SameOffsets._ask, []

    async def lose_every_other(self: SameOffsets, *arguments: Any) -> Any:
        answer = await ask(self, *arguments)
        asked.append(answer.error_code)
        if len(asked) % 2:
            raise pegel.RequestTimeoutError("lost")
        return answer

    async with new_cluster() as client:
        await client.create_topic("orders")
        for _ in range(10):
            await client.send("orders", b"x" * 1000)
        await back_up(client, tmp_path)
        before = await records_of(client)
    monkeypatch.setattr(SameOffsets, "_ask", lose_every_other)
    async with new_cluster() as client:
        await restore(client, DirectoryStore(str(tmp_path)), timeout=TIMEOUT)
        assert await records_of(client) == before
    assert asked == [0, ErrorCode.OFFSET_OUT_OF_RANGE] * 5


@pytest.mark.ci
async def test_a_restore_continues_after_deleted_records(tmp_path: Path) -> None:
    """Partition 0 has no records left, and partition 1 begins with the end of a transaction."""
    async with new_cluster() as client:
        await client.create_topic("orders", partitions=2)
        async with client.producer(transactional_id="t") as producer, producer.transaction():
            for partition in range(2):
                await producer.send_many("orders", [b"x"] * 10, partition=partition)
        await client.admin.delete_records({("orders", 0): 11, ("orders", 1): 10})
        await back_up(client, tmp_path)
    store = DirectoryStore(str(tmp_path))
    async with new_cluster() as client:
        for _ in range(2):
            await restore(client, store, timeout=TIMEOUT)
        found = await records_of(client)
        assert found == {"orders-0": [11, 11], "orders-1": [10, 11]}


async def test_a_share_group_continues(tmp_path: Path) -> None:
    """No job is lost: those that were written before the restore and not done come afterwards."""
    async with new_cluster() as client:
        await client.create_topic("jobs", partitions=1)
        await client.create_topic("deleted", partitions=1)
        await client.send_many("jobs", [b"%d" % i for i in range(5)])
        begin = {TopicPartition("jobs", 0): 0, TopicPartition("deleted", 0): 0}
        await set_start_offsets(client._cluster, "workers", begin, TIMEOUT)
        await client.delete_topic("deleted")
        async with client.queue("jobs", group="workers") as queue:
            async for job in queue:
                if job.value == b"2":
                    queue.stop()
        done = await back_up(client, tmp_path)
        assert done.moment.share_groups == {"workers": (GroupOffset("jobs", 0, 3, ""),)}
    async with new_cluster() as client:
        restored = await restore(client, DirectoryStore(str(tmp_path)), timeout=TIMEOUT)
        assert (restored.groups, restored.groups_left_out) == (1, [])
        async with client.queue("jobs", group="workers") as queue:
            assert (await anext(queue)).value == b"3"


@pytest.mark.ci
async def test_settings_of_groups_are_restored(tmp_path: Path) -> None:
    """A group may have settings before it has offsets; other brokers may not allow them."""
    own = {"workers": {"share.auto.offset.reset": "earliest"}}
    async with new_cluster() as client:
        await client.admin.alter_config(GROUP, "workers", own["workers"])
        await back_up(client, tmp_path)
    async with new_cluster() as client:
        done = await restore(client, DirectoryStore(str(tmp_path)), timeout=TIMEOUT)
        assert done.settings_refused == {}
        too_long = {"others": {"share.session.timeout.ms": "999999"}}
        refused = await restore_settings_of_groups(client, too_long, TIMEOUT)
        assert "share.session.timeout.ms must be less" in refused["others"]
        assert await settings_of_groups(client, TIMEOUT) == own


@pytest.mark.ci
async def test_a_backup_without_topics(tmp_path: Path) -> None:
    async with new_cluster() as client:
        await client.create_topic("orders")
        await client.send("orders", b"10 euros")
        await client.admin.alter_group_offsets("g", {("orders", 0): 1})
        await client.admin.set_user("alice", "secret")
        done = await back_up(client, tmp_path / "access", with_topics=False)
        assert (done.moment.topics, done.moment.groups, done.bytes_copied) == ((), {}, 0)
        await back_up(client, tmp_path / "all")
        with pytest.raises(BackupError, match="use another location"):
            await back_up(client, tmp_path / "all", with_topics=False)
    async with new_cluster() as client:
        await restore(client, DirectoryStore(str(tmp_path / "access")), timeout=TIMEOUT)
        assert [user.name for user in await client.admin.describe_users()] == ["alice"]
        assert await client.admin.list_topics() == []


@pytest.mark.ci
async def test_a_restore_to_a_cluster_without_an_authorizer(tmp_path: Path) -> None:
    authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    async with new_cluster(
        authorizer_class_name=authorizer, super_users="User:ANONYMOUS"
    ) as client:
        await client.admin.set_user("alice", "secret")
        rule = Rule(
            Resource.TOPIC,
            Pattern.LITERAL,
            "orders",
            "User:alice",
            "*",
            Operation.READ,
            Permission.ALLOW,
        )
        await client.admin.add_rules([rule])
        await back_up(client, tmp_path)
    async with new_cluster() as client:
        done = await restore(client, DirectoryStore(str(tmp_path)), timeout=TIMEOUT)
        assert done.rules_left_out == 1
        assert [user.name for user in await client.admin.describe_users()] == ["alice"]


@pytest.mark.ci
async def test_topics_deleted_during_a_backup(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with new_cluster() as client:
        await client.create_topic("kept")
        await client.create_topic("temporary")

        async def then_delete(*arguments: Any) -> list[TopicNow]:
            monkeypatch.setattr(snapshot, "topics_of", topics_of)
            found = await topics_of(*arguments)
            await client.delete_topic("temporary")
            return found

        monkeypatch.setattr(snapshot, "topics_of", then_delete)
        done = await back_up(client, tmp_path)
        assert [topic.name for topic in done.moment.topics] == ["kept"]


@pytest.mark.ci
async def test_a_log_that_lost_records_does_not_block_backups(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    find = InstantFinder.find

    async def beyond_the_end(finder: InstantFinder) -> Any:
        found = await find(finder)
        return found._replace(extents={tp: Extent(0, e.end + 1) for tp, e in found.extents.items()})

    async with new_cluster() as client:
        await client.create_topic("orders")
        await client.send("orders", b"x")
        monkeypatch.setattr(InstantFinder, "find", beyond_the_end)
        store = DirectoryStore(str(tmp_path), create=True)
        with pytest.raises(pegel.PegelError, match="orders-0 has no records from offset 1 on"):
            await create(client, store, timeout=1)
        store.close()


@pytest.mark.ci
async def test_of_two_simultaneous_backups_to_one_store_one_fails(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """For example to S3, which has no locks."""
    async with new_cluster() as client:
        await client.create_topic("orders")
        await client.send("orders", b"1")
        await back_up(client, tmp_path)
        await client.send("orders", b"2")

        async def meanwhile(*arguments: Any) -> list[TopicNow]:
            monkeypatch.setattr(snapshot, "topics_of", topics_of)
            await create(client, DirectoryStore(str(tmp_path)), timeout=TIMEOUT)
            await client.send("orders", b"3")
            return await topics_of(*arguments)

        monkeypatch.setattr(snapshot, "topics_of", meanwhile)
        with pytest.raises(BackupError, match="exists already"):
            await create(client, DirectoryStore(str(tmp_path)), timeout=TIMEOUT)
    assert verify(DirectoryStore(str(tmp_path))).problems == []


@pytest.mark.ci
async def test_topics_that_change_between_backups(tmp_path: Path) -> None:
    async with new_cluster() as client:
        await client.create_topic("kept")
        await client.create_topic("anew")
        await client.send_many("kept", [b"1", b"2", b"3"])
        await client.send_many("anew", [b"old"] * 5)
        await back_up(client, tmp_path)
        await client.send_many("kept", [b"4", b"5", b"6"])
        await client.admin.delete_records({("kept", 0): 5})  # two of them were never copied
        await client.admin.grow_topic("kept", 2)
        await client.delete_topic("anew")
        await client.create_topic("anew")
        await client.send("anew", b"new")
        done = await back_up(client, tmp_path)
        assert done.missed == {("kept", 0): 2}
        assert done.again == {"anew": "it was deleted and created again"}
        before = await records_of(client)
        assert [r.value for r in before["kept-0"][2:]] == [b"6"]
    store = DirectoryStore(str(tmp_path))
    async with new_cluster() as client:
        await restore(client, store, timeout=TIMEOUT)
        assert await records_of(client) == before


class Ahead(RealClock):
    """A clock that is ahead, to date a backup later."""

    ahead_ms = 0

    def wall_ms(self) -> int:
        return super().wall_ms() + self.ahead_ms


async def test_a_restore_to_a_chosen_time(tmp_path: Path) -> None:
    clock = Ahead()
    async with new_cluster(clock=clock) as client:
        await client.create_topic("orders")
        await client.send("orders", b"first")
        now = (await back_up(client, tmp_path)).moment.taken_ms
        for i in range(1, 5):
            await client.send("orders", b"%d" % i, timestamp=now + 1000 * i)
        await client.create_topic("later")
        await client.send("later", b"x", timestamp=now + 3000)
        await client.admin.alter_group_offsets("g", {("orders", 0): 5})
        clock.ahead_ms = 10_000
        last = (await back_up(client, tmp_path)).moment.taken_ms
    store = DirectoryStore(str(tmp_path))
    for seconds, values, topics, groups in [
        (0, [b"first"], 1, {}),
        (2.5, [b"first", b"1", b"2"], 1, {}),
        (3, [b"first", b"1", b"2", b"3"], 2, {}),
        (60, [b"first", b"1", b"2", b"3", b"4"], 2, {("orders", 0): pegel.CommittedOffset(5)}),
    ]:
        async with new_cluster() as client:
            until = min(now + int(1000 * seconds), last)
            await restore(client, store, timeout=TIMEOUT, until_ms=until)
            found = await records_of(client)
            assert [r.value for r in found["orders-0"][2:]] == values
            assert len(found) == topics
            assert await client.admin.group_offsets("g", missing_ok=True) == groups


@pytest.mark.ci
async def test_restoring_to_brokers_that_assign_new_offsets(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Like Apache Kafka: the offsets of groups are translated."""

    async def no(*_: object) -> bool:
        return False

    async with new_cluster() as client:
        settings = {"message.timestamp.type": "LogAppendTime"}
        await client.create_topic("orders", config=settings)
        for i in range(3):
            async with (
                client.producer(transactional_id="t") as producer,
                producer.transaction(),
            ):
                await producer.send_many("orders", [b"%d%d" % (i, j) for j in range(4)])
        await client.admin.delete_records({("orders", 0): 2})
        await client.admin.alter_group_offsets("g", {("orders", 0): 7})
        await client.admin.alter_group_offsets("end", {("orders", 0): 15})
        await back_up(client, tmp_path)
        before = (await records_of(client))["orders-0"][2:]
        assert next(r.value for r in before if r.offset >= 7) == b"12"
    store = DirectoryStore(str(tmp_path))
    monkeypatch.setattr(restoring, "keep_offsets", no)
    async with new_cluster() as client:
        assert not (await restore(client, store, timeout=TIMEOUT)).same_offsets
        after = (await records_of(client))["orders-0"][2:]
        assert [(r.timestamp, r.value) for r in after] == [(r.timestamp, r.value) for r in before]
        ((_, at),) = (await client.admin.group_offsets("g")).items()
        assert after[at.offset].value == b"12"
        ((_, at),) = (await client.admin.group_offsets("end")).items()
        assert at.offset == len(after) == 10
        key = "message.timestamp.type"
        assert await client.admin.topic_settings(key, ["orders"]) == {"orders": "LogAppendTime"}
    monkeypatch.setattr("pegel_addons.backups.restoring.appending._PORTION_BYTES", 1)
    async with new_cluster() as client:
        with pytest.raises(KeyError):
            await restore(client, store, timeout=TIMEOUT, on_progress=stop_at(0.3))
        assert 0 < (await records_of(client))["orders-0"][1] < 10
        for _ in range(2):
            await restore(client, store, timeout=TIMEOUT)
            assert (await records_of(client))["orders-0"][2:] == after
        assert await client.admin.topic_settings(key, ["orders"]) == {"orders": "LogAppendTime"}
        await client.delete_topic("orders")
        await client.create_topic("orders")
        await client.send("orders", b"another one")
        with pytest.raises(BackupError, match="not from this backup"):
            await restore(client, store, timeout=TIMEOUT)


@pytest.mark.ci
async def test_health_names_the_topics_of_an_unfinished_restore():
    async with new_cluster() as client:
        await client.create_topic("orders", config={FENCING_LOCK: RESTORE_LOCK})
        await client.create_topic("reports", config={FENCING_LOCK: "nightly"})
        problems = await find_all_problems(client, TIMEOUT)
        (found,) = [one for one in problems if one.kind == "restore unfinished"]
        assert (found.health, found.about) == (Health.DEGRADED, {"topics": ["orders"]})
