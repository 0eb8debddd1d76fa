"""A source in which an earlier release has stored an unreadable batch."""

import pytest

import pegel
from dev.support.unreadable_batches import store_around_unreadable
from pegel.batches import BatchFetcher
from pegel.errors import CorruptResponseError
from pegel_addons.mirror.progress.comparing import Log
from tests.addons.mirror.sites import Sites, values, with_sites

TP, COPY = pegel.TopicPartition("t", 0), pegel.TopicPartition("a.t", 0)


@pytest.mark.interpreted
@with_sites
async def test_all_before_it_is_copied_and_the_rest_after_a_trim(sites: Sites) -> None:
    await store_around_unreadable(sites.a, "t")
    with pytest.raises(CorruptResponseError, match="offsets 1 to 3"):
        [_ async for _ in Log(BatchFetcher(sites.a), TP, 0, 5, lambda _: None).records()]
    async with sites.mirror() as mirror:
        await sites.until(
            lambda: COPY in mirror.ledger.positions and mirror.ledger.positions[COPY].problem
        )
        problem = mirror.ledger.positions[COPY].problem
        assert "offsets 1 to 3" in problem
        assert "--before-offset 4" in problem
        assert await values(sites.b, "a.t") == [0]
        await sites.a.admin.delete_records({TP: 4})
        await sites.until(lambda: mirror.ledger.positions[COPY].offset == 5)
    assert await values(sites.b, "a.t") == [0, 4]
