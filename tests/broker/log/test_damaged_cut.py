"""A damaged header must not make a truncation remove committed records."""

from contextlib import suppress

import pytest

from dev.support.logs import NOW, TOPIC_ID, Harness, batch, config, settle
from pegel_broker.log.errors import LogError


async def three_batches():
    """Each has five records."""
    harness = Harness()
    manager = await harness.manager(config())
    log = manager.create("t", 0, TOPIC_ID)
    for _ in range(3):
        log.append_as_leader(batch(5), 0, NOW)
    await settle(log)
    return log, harness.disk.files[log.segments[0].path()]


@pytest.mark.parametrize(
    ("byte", "bit"),
    [(5, 8), (7, 8), (26, 16)],
    ids=["base offset far ahead", "base offset a little ahead", "last offset"],
)
async def test_a_batch_that_only_seems_to_reach_the_cut_takes_the_log_offline(byte, bit):
    log, file = await three_batches()
    file.data[byte] ^= bit
    damaged = bytes(file.data)
    with suppress(LogError):
        await log.truncate_to(10)
    assert log.offline is not None
    assert file.data == damaged


@pytest.mark.parametrize(("offset", "end"), [(10, 10), (7, 5)])
async def test_damage_in_a_batch_after_the_cut_is_simply_removed(offset, end):
    log, file = await three_batches()
    file.data[-1] ^= 1
    await log.truncate_to(offset)
    assert (log.offline, log.log_end_offset) == (None, end)
