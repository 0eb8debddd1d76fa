"""A leader, its follower and a rebuild from the segments derive the same from the same batches."""

from __future__ import annotations

from contextlib import suppress
from random import Random

import pytest

from dev.support.drawn_logs import CLOCKS_MS, SETTINGS, draw_batch, draw_settings
from dev.support.logs import PATH, TOPIC_ID, Harness, admit, config, drain, read, settle
from dev.support.tiers import quick_first
from pegel.protocol.record_batch.control import EndMarker
from pegel_broker.log import LogConfig, LogError, PartitionLog
from pegel_broker.log.checking.segment_check import at_full_speed
from pegel_broker.log.config import BROKER_SETTINGS
from pegel_broker.log.log_check import LogCheck

PLAIN, IDEMPOTENT, TRANSACTIONAL = -1, 1, (2, 3)


def test_every_topic_setting_that_reaches_the_log_is_drawn() -> None:
    class Asked(dict):
        def get(self, name, default=None):
            return self.setdefault(name, default)

    LogConfig.from_values(asked := Asked())
    assert asked.keys() - {"fencing.lock", *BROKER_SETTINGS} == SETTINGS.keys()


async def _write(r: Random, h: Harness, leader: PartitionLog, follower: PartitionLog) -> None:
    producers = PLAIN, IDEMPOTENT, *TRANSACTIONAL
    clocks = {producer: r.choice(CLOCKS_MS) for producer in producers}
    sequences, epoch = dict.fromkeys(producers, 0), 0
    for _ in range(60):
        h.clock.now_ms += r.choice((0, 1, 200))
        epoch += r.random() < 0.1
        producer, now_ms, fields = r.choice(producers), h.clock.now_ms, {}
        if producer != PLAIN:
            fields = {"producer_id": producer, "producer_epoch": 0}
            fields |= {"base_sequence": sequences[producer], "transactional": producer > 1}
        if producer in TRANSACTIONAL and r.random() < 0.4:
            leader.append_marker(EndMarker(producer, 0, r.random() < 0.5, 1), epoch, now_ms)
        else:
            if producer in TRANSACTIONAL:
                admit(leader, producer)
            batch = draw_batch(r, now_ms, clocks[producer], **fields)
            with suppress(LogError):  # The settings refuse some batches.
                sequences[producer] += leader.append_as_leader(batch, epoch, now_ms).count
        for records in (await read(leader, follower.log_end_offset)).records:
            follower.append_as_follower(bytes(records))
        await settle(leader)
    for log in leader, follower:
        log.high_watermark = log.log_end_offset
    await drain()


async def _derived(log: PartitionLog, times: list[int]) -> dict[str, object]:
    stats, producers = log.checkpoints.directory.stats, log.producers.store.freeze()
    return {
        "segments": [
            (s.base_offset, s.size, s.first_timestamp, s.max_timestamp) for s in log.segments
        ],
        "epochs": log.epochs.entries(),
        "producers": log.producers.describe(),
        "activity": {n: (p.last_timestamp, p.coordinator_epoch) for n, p in producers.items()},
        "aborted": bytes(log.state.aborted),
        "last stable offset": log.last_stable_offset(log.high_watermark),
        "by time": [await log.offset_for_timestamp(time) for time in times],
        "newest": await log.max_timestamp(),
        "check": (await LogCheck(log, at_full_speed).run(), stats.rebuilt_indexes),
    }


@pytest.mark.parametrize("seed", quick_first(range(1_000), quick=10, ci=140))
async def test_a_leader_a_follower_and_a_rebuild_agree(seed: int) -> None:
    r = Random(seed)
    settings = config(draw_settings(r) | {"segment.bytes": r.choice((600, 1 << 20))})
    h = Harness()
    times = [h.clock.now_ms + 1_000 * n + (ahead or 0) for n in (0, 2) for ahead in CLOCKS_MS]
    managers = [await one.manager(settings) for one in (h, Harness(clock=h.clock))]
    leader, follower = (manager.create("t", 0, TOPIC_ID) for manager in managers)
    await _write(r, h, leader, follower)
    expected = await _derived(leader, times)
    assert expected["check"] == (True, 0)
    assert await _derived(follower, times) == expected
    killed = h.disk.copy()
    for manager in managers:
        await manager.close()
    only_batches = h.disk.copy()
    for name in only_batches.list_directory(f"{PATH}/t-0"):
        if not name.endswith(".log"):
            only_batches.remove(f"{PATH}/t-0/{name}")
    for disk in killed, h.disk, only_batches:
        manager = await Harness(disk=disk).manager(settings)
        log = manager.get("t", 0)
        log.high_watermark = log.log_end_offset
        assert await _derived(log, times) == expected
        await manager.close()
