"""An open transaction's latest write is dated by the broker's clock, whatever its records say."""

from __future__ import annotations

import pytest

from dev.support.logs import NOW, TOPIC_ID, Harness, admit, config, drain, read_all, reopen, settle
from pegel.protocol.record_batch import encode_batch
from pegel.protocol.record_batch.control import EndMarker
from pegel_broker.log import LogManager, PartitionLog
from pegel_broker.log.producers import snapshot
from pegel_broker.log.producers.snapshot_part import ENTRY, encode_producer

MINUTE, DAY = 60_000, 86_400_000


class Leader:
    def __init__(self, harness: Harness, manager: LogManager) -> None:
        self.harness, self.manager = harness, manager
        self.log: PartitionLog = manager.create("t", 0, TOPIC_ID)
        harness.disk.wall_ms = harness.clock.wall_ms

    async def write(
        self, at_ms: int, producer_id: int, sequence: int = 0, timestamp: int = NOW - DAY
    ) -> None:
        self.harness.clock.now_ms = at_ms
        admit(self.log, producer_id)
        batch = encode_batch(
            [b"x"],
            timestamps=timestamp,
            producer_id=producer_id,
            producer_epoch=0,
            base_sequence=sequence,
            transactional=True,
        )
        self.log.append_as_leader(batch, 0, at_ms)
        await settle(self.log)


async def _leader(**settings: int) -> Leader:
    harness = Harness()
    return Leader(harness, await harness.manager(config(**settings)))


@pytest.mark.parametrize("timestamp", [-1, 0, NOW - DAY, NOW + 30 * MINUTE])
async def test_the_latest_write_of_the_oldest_transaction_counts(timestamp: int) -> None:
    leader = await _leader()
    log = leader.log
    await leader.write(NOW, 7, 0, timestamp)
    assert log.producers.oldest_open_ms() == NOW
    await leader.write(NOW + 1, 7, 1, timestamp)
    await leader.write(NOW + 2, 8, 0, timestamp)
    assert log.producers.oldest_open_ms() == NOW + 1
    for producer_id, then in (7, NOW + 2), (8, None):
        log.append_marker(EndMarker(producer_id, 0, True, 0), 0, NOW + 3)
        log.high_watermark = log.log_end_offset
        assert log.producers.oldest_open_ms() == then


async def test_a_follower_dates_what_it_copies_by_its_own_clock() -> None:
    leader, follower = await _leader(), await _leader()
    await leader.write(NOW, 7)
    follower.harness.clock.now_ms = NOW + 5
    follower.log.append_as_follower(await read_all(leader.log))
    assert follower.log.producers.oldest_open_ms() == NOW + 5


async def test_restarts_keep_the_time_although_others_go_on_writing() -> None:
    leader = await _leader()
    await leader.write(NOW, 7)
    for number in range(1, 4):
        await leader.write(NOW + number * DAY, 7 + number)
        await leader.manager.close()
        leader.manager, leader.log = await reopen(leader.harness.disk)
        assert leader.log.producers.oldest_open_ms() == NOW


async def test_a_truncation_keeps_the_time_of_a_saved_write() -> None:
    leader = await _leader(segment_bytes=100)
    await leader.write(NOW, 7)
    await leader.write(NOW + DAY, 7, 1)
    await drain()
    await leader.log.truncate_to(1)
    assert leader.log.producers.oldest_open_ms() == NOW


async def test_after_a_crash_an_unsaved_write_is_as_old_as_its_file() -> None:
    leader = await _leader()
    await leader.write(NOW, 7)
    await leader.write(NOW + MINUTE, 8)
    leader.harness.kill()
    leader.harness.clock.now_ms = NOW + DAY
    _, log = await reopen(leader.harness.disk)
    assert log.producers.oldest_open_ms() == NOW + MINUTE


async def test_a_snapshot_of_kafka_or_an_earlier_release_has_no_time(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(snapshot, "encode_producer", lambda *one: encode_producer(*one)[ENTRY.size :])
        leader = await _leader(segment_bytes=200)
        for number in range(4):  # Each segment has two batches.
            await leader.write(NOW + number * MINUTE, 7 + number)
        await leader.manager.close()
    _, log = await reopen(leader.harness.disk)
    assert log.producers.oldest_open_ms() == NOW + MINUTE
