"""Restored records are appended once, and never after those of others."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock

import pytest

from pegel import RequestTimeoutError, TopicPartition
from pegel.errors import AuthorizationError, UnsupportedVersionError
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.restore_records import RestoreRecordsResponse
from pegel.protocol.record_batch import encode_batch
from pegel.runtime.clock import RealClock
from pegel_addons.backups.restoring import appending
from pegel_addons.backups.restoring.appending import NewOffsets, SameOffsets, keep_offsets
from pegel_addons.backups.restoring.plan import CheckedPartition
from pegel_addons.backups.storage.batches import at_their_offsets, split
from pegel_addons.backups.storage.format import BackupError
from tests.addons.backups.cluster import TIMEOUT, new_cluster
from tests.addons.mirror.sites import read


def cluster(*able: bool) -> Any:
    """Brokers, some without RestoreRecords."""

    def version_for(is_able: bool) -> int:
        if not is_able:
            raise UnsupportedVersionError("older")
        return 0

    async def refresh(**_: float) -> None:
        pass

    async def get(endpoint: int) -> SimpleNamespace:
        return SimpleNamespace(version_for=lambda _: version_for(able[endpoint]))

    view = SimpleNamespace(brokers={i: i for i in range(len(able))})
    return SimpleNamespace(
        metadata=SimpleNamespace(refresh=refresh, view=view), pool=SimpleNamespace(get=get)
    )


async def test_offsets_are_kept_only_if_every_broker_supports_it() -> None:
    assert await keep_offsets(cluster(True, True), 1)
    assert not await keep_offsets(cluster(False, False), 1)
    assert not await keep_offsets(cluster(True, False), 1)


TP = TopicPartition("t", 1)
TIME = RealClock().wall_ms()


def stored(*base_offsets: int) -> Any:
    """A partition with two records in each batch, whose keys and values are their offsets."""
    batches = []
    for base in base_offsets:
        values, headers = [b"%d" % base, b"%d" % (base + 1)], [[("h", b"1")]] * 2
        batches += split(
            encode_batch(
                values, keys=values, headers=headers, timestamps=TIME + base, base_offset=base
            )
        )
    end = base_offsets[-1] + 2
    return SimpleNamespace(
        start=0, end=end, batches=lambda: batches, log=lambda: at_their_offsets(batches, end)
    )


async def told(next_offset: int, size: int) -> None:
    assert next_offset > 0
    assert size >= 0


async def fill(target, partition, at: int = 0) -> CheckedPartition:
    checked = await target.check(partition, at, told)
    await target.write(partition, at, told)
    return checked


@pytest.mark.parametrize(
    ("same_offsets", "offsets"), [(True, [0, 1, 4, 5, 6, 7]), (False, range(6))]
)
async def test_a_restore_continues_only_its_own_records(same_offsets, offsets, monkeypatch):
    monkeypatch.setattr(appending, "_PORTION_BYTES", 1)
    whole, at, end = stored(0, 4, 6), offsets[4], offsets[-1] + 1
    size = sum(len(batch.data) for batch in (whole.log() if same_offsets else whole.batches()))

    def new_target():
        if same_offsets:
            return SameOffsets(client, TP, TIMEOUT)
        return NewOffsets(client, TP, [5, 1, 6, 99], TIMEOUT)

    async with new_cluster() as client:
        await client.create_topic("t", partitions=2)
        assert (await fill(new_target(), stored(0, 4)))[2:] == (TIME, False, False, TIME)
        assert (await new_target().check(stored(0, 2, 6), at, told)).has_others
        assert (await new_target().check(stored(0), at, told)).has_others

        target = new_target()
        assert await fill(target, whole, at) == CheckedPartition(
            end, size, TIME, first_tenth_ms=TIME
        )
        records = await read(client, *TP)
        assert [record.offset for record in records] == list(offsets)
        assert [int(record.value) for record in records] == [0, 1, 4, 5, 6, 7]
        last = records[-1]
        assert (last.key, last.timestamp, list(last.headers)) == (b"7", TIME + 6, [("h", b"1")])
        assert [target.moved(n) for n in (1, 5, 6, 99)] == [1, offsets[3], offsets[4], end]
        assert await read(client, "t", 0) == []

        for start in 1, end:
            await client.admin.delete_records({TP: start})
            checked = await new_target().check(whole, end, told)
            assert (checked.has_others, checked.has_deleted) == (False, True)
        await client.send("t", b"of another program", partition=1)
        with pytest.raises(BackupError):
            await target.write(whole, end, told)


async def test_a_lost_response_is_told_from_another_writer(monkeypatch):
    ask = SameOffsets._ask

    async def lose_the_response(target, leader, portion):
        response = await ask(target, leader, portion[:1])
        if response.error_code:
            return response
        raise RequestTimeoutError("lost")

    monkeypatch.setattr(SameOffsets, "_ask", lose_the_response)
    async with new_cluster() as client:
        await client.create_topic("t", partitions=2)
        await fill(SameOffsets(client, TP, TIMEOUT), stored(0, 2))
        assert [int(record.value) for record in await read(client, *TP)] == [0, 1, 2, 3]
        for count in 1, 2:  # the log ends inside a batch of the backup, and then with it
            await client.send("t", b"of another program", partition=0)
            with pytest.raises(BackupError):
                await fill(SameOffsets(client, TopicPartition("t", 0), TIMEOUT), stored(0, 2))
            assert len(await read(client, "t", 0)) == count


async def test_a_restore_fails_unless_all_replicas_have_its_records():
    async with new_cluster() as client:
        await client.create_topic("t", partitions=2)
        target = SameOffsets(client, TP, timeout=0.3)
        codes = ErrorCode.NOT_ENOUGH_REPLICAS, ErrorCode.TOPIC_AUTHORIZATION_FAILED, ErrorCode.NONE
        target._ask = AsyncMock(
            side_effect=[RestoreRecordsResponse(error_code=code) for code in codes]
        )
        target._offset = AsyncMock(return_value=0)
        with pytest.raises(AuthorizationError, match=" write t`"):
            await fill(target, stored(0))
        with pytest.raises(RequestTimeoutError):
            await fill(target, stored(0))
        assert target._offset.await_count > 1
