"""Replicas with corrupt files do not lead, and are neither truncated nor deleted for it."""

from __future__ import annotations

from uuid import UUID

import pytest

from dev.support.replicas import TOPIC, TOPIC_ID, Replicas, turns
from pegel.protocol.errors import ErrorCode
from pegel_broker.log.checkpoint_files import (
    PARTITION_METADATA_FILE,
    encode_partition_metadata,
)
from pegel_controller.metadata import records as r

SEGMENT = f"/data/{TOPIC}-0/{0:020d}.log"


async def test_a_leader_whose_log_has_failed_does_not_respond() -> None:
    """Its log seems empty, and a follower would truncate its own log to match."""
    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.tell()
        assert (await replicas.produce(1, b"a")).error is ErrorCode.NONE
        one, two = replicas.members[1], replicas.members[2]
        await replicas.kill(2)
        two.disk.files[SEGMENT].data[-1] ^= 1
        damaged = two.disk.read_file(SEGMENT)
        await replicas.restart(2)
        replicas.elect(2, (2,))
        replicas.tell()
        assert two.log.offline is not None
        await turns(200)
        assert await one.values() == [b"a"]
        for replica_id in (-1, 1):
            answer = await replicas.fetch(2, 1, replica_id=replica_id, last_fetched_epoch=0)
            assert answer.error is ErrorCode.KAFKA_STORAGE_ERROR
        ends = two.manager.end_offset_for_epoch(TOPIC, 0, 1, 0)
        assert ends.error is ErrorCode.KAFKA_STORAGE_ERROR
        assert two.disk.files[SEGMENT].data == damaged, "the evidence is overwritten"


async def _restart_with(replicas: Replicas, damage: str) -> None:
    """Broker 2 restarts after a change to files without a checksum."""
    two = replicas.members[2]
    await replicas.kill(2)
    if damage == "topic id":
        path = f"/data/{TOPIC}-0/{PARTITION_METADATA_FILE}"
        two.disk.write_file(path, encode_partition_metadata(UUID(int=77)))
    else:
        path = SEGMENT
        two.disk.files[path].data[12:16] = (1 << 23).to_bytes(4, "big")
    await replicas.restart(2)


@pytest.mark.parametrize("damage", ["topic id", "leader epoch"])
async def test_a_replica_that_contradicts_the_metadata_is_corrupt(damage: str) -> None:
    """Otherwise the replica could be deleted and elected empty, or truncate itself to nothing."""
    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.tell()
        assert (await replicas.produce(1, b"a")).error is ErrorCode.NONE
        await _restart_with(replicas, damage)
        two = replicas.members[2]
        before = {p: bytes(f.data) for p, f in two.disk.files.items() if p.endswith(".log")}
        replicas.tell()
        assert "is damaged" in (two.log.offline or "")
        assert list(two.manager.offline) == [(TOPIC_ID, 0)]
        await turns()
        after = {p: bytes(f.data) for p, f in two.disk.files.items() if p.endswith(".log")}
        assert after == before, "it is left as it was found"


async def test_the_last_replica_with_acknowledged_records_survives_a_flipped_bit() -> None:
    """After a lost page cache it is out of the ISR; it must not be deleted and lead with an
    empty log."""
    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.tell()
        assert (await replicas.produce(1, b"a")).error is ErrorCode.NONE
        await _restart_with(replicas, "topic id")
        replicas.elect(-1, (), last_known=(2, 1))
        replicas.tell()
        two = replicas.members[2]
        assert "is damaged" in (two.log.offline or "")
        assert list(two.manager.offline) == [(TOPIC_ID, 0)]


async def test_the_replica_of_a_recreated_topic_is_replaced() -> None:
    """No records are expected of it, because it is not in the ISR."""
    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.tell()
        assert (await replicas.produce(1, b"before")).error is ErrorCode.NONE
        await _restart_with(replicas, "topic id")
        replicas.elect(1, (1,))
        replicas.tell()
        assert (await replicas.produce(1, b"a")).error is ErrorCode.NONE
        await replicas.until_identical()


async def test_the_corrupt_replica_of_a_deleted_topic_is_deleted() -> None:
    """The next topic with that name starts empty."""
    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.tell()
        assert (await replicas.produce(1, b"before")).error is ErrorCode.NONE
        two = replicas.members[2]
        await replicas.kill(2)
        two.disk.files[SEGMENT].data[-1] ^= 1
        await replicas.restart(2)
        replicas.tell()
        assert two.log.offline is not None
        assert two.log.topic_id == TOPIC_ID
        replicas.commit([r.TopicRemovedRecord(TOPIC_ID)])
        replicas.create(1, 2, topic_id=UUID(int=78))
        replicas.tell()
        assert (await replicas.produce(1, b"a")).error is ErrorCode.NONE
        assert await two.values() == [b"a"]
        assert two.log.topic_id == UUID(int=78)


async def test_a_corrupt_in_sync_replica_keeps_its_files_whatever_their_topic_id() -> None:
    """Both its topic id and its log are corrupt: that is no reason to delete anything."""
    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.tell()
        assert (await replicas.produce(1, b"a")).error is ErrorCode.NONE
        two = replicas.members[2]
        two.disk.files[SEGMENT].data[-1] ^= 1
        await _restart_with(replicas, "topic id")
        replicas.tell()
        assert two.log.offline is not None
        await turns()
        assert two.disk.files[SEGMENT].data
