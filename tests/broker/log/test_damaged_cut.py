"""A damaged header must not make a truncation remove committed records."""

from contextlib import suppress

import pytest

from dev.support.logs import TOPIC_ID, Harness, batch, config, settle
from pegel_broker.log.errors import LogError

BATCH_BYTES = len(batch(5))


async def log_with(*base_offsets, **settings):
    """Each batch has five records. Returns the log, and the file of its first segment."""
    harness = Harness()
    manager = await harness.manager(config(**settings))
    log = manager.create("t", 0, TOPIC_ID)
    for offset in base_offsets:
        log.append_as_follower(batch(5, base_offset=offset, leader_epoch=0))
    await settle(log)
    return log, harness.disk.files[log.segments[0].path()]


@pytest.mark.parametrize("policy", ["delete", "compact"])
@pytest.mark.parametrize(
    ("byte", "bit"),
    [(5, 8), (7, 8), (7, 2), (26, 16)],
    ids=["base offset far ahead", "past the next batch", "overlapping it", "last offset"],
)
async def test_a_batch_that_only_seems_to_reach_the_cut_takes_the_log_offline(byte, bit, policy):
    log, file = await log_with(0, 5, 10, cleanup_policy=policy)
    file.data[byte] ^= bit
    damaged = bytes(file.data)
    with suppress(LogError):
        await log.truncate_to(5)
    assert log.offline is not None
    assert file.data == damaged


@pytest.mark.parametrize(("offset", "end"), [(10, 10), (7, 5)])
async def test_damage_in_a_batch_after_the_cut_is_simply_removed(offset, end):
    log, file = await log_with(0, 5, 10)
    file.data[-1] ^= 1
    await log.truncate_to(offset)
    assert (log.offline, log.log_end_offset) == (None, end)


@pytest.mark.parametrize("segment_bytes", [2 * BATCH_BYTES, 1 << 20])
@pytest.mark.parametrize("offset", [7, 20, 22])
async def test_a_real_gap_before_the_cut_is_no_damage(offset, segment_bytes):
    log, _ = await log_with(0, 20, 25, cleanup_policy="compact", segment_bytes=segment_bytes)
    await log.truncate_to(offset)
    assert (log.offline, log.log_end_offset) == (None, 5)
