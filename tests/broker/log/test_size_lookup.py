"""How many bytes of a log follow an offset."""

import random

import pytest

from dev.support.logs import NOW, TOPIC_ID, Harness, batch, config, drain, settle
from dev.support.tiers import quick_first


@pytest.mark.parametrize("seed", quick_first(range(6), quick=2))
async def test_the_size_from_an_offset_is_that_of_its_batch_and_all_later_ones(seed):
    rng = random.Random(seed)
    harness = Harness()
    settings = config(segment_bytes=4000, index_interval_bytes=300)
    manager = await harness.manager(settings)
    log = manager.create("t", 0, TOPIC_ID)
    batches = []  # the offset after each batch, and its size

    async def append_and_check():
        for _ in range(40):
            data = batch(rng.randint(1, 3), size=rng.choice([1, 40, 900]))
            log.append_as_leader(data, 2, NOW)
            batches.append((log.log_end_offset, len(data)))
        for offset in range(log.log_end_offset + 2):
            assert await log.size_from(offset) == sum(size for end, size in batches if end > offset)

    await append_and_check()
    await settle(log)
    await manager.close()
    await drain()
    manager = await harness.manager(settings)  # now the older batches are only in files
    log = manager.get("t", 0)
    await append_and_check()
    await manager.close()
