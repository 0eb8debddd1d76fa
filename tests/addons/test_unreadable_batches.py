"""Tools that meet an unreadable batch, which an earlier release has stored, name its offsets."""

import pytest

import pegel
from dev.support.node import running_node
from dev.support.unreadable_batches import store_around_unreadable
from pegel.errors import CorruptResponseError
from pegel_addons.page.site.search import search
from pegel_addons.page.site.search_filter import SearchFilter
from pegel_addons.queues.cli.dead_letters.letter import Place
from pegel_addons.queues.cli.dead_letters.records import Records

NAMED = r"t-0.*offsets 1 to 3 .* runbook"


@pytest.mark.interpreted
async def test_the_page_and_the_reader_of_dead_letters_name_it():
    async with (
        running_node() as node,
        pegel.AsyncClient("{}:{}".format(*node.node.addresses.client)) as client,
    ):
        await store_around_unreadable(client, "t")
        records = Records(client._cluster, 5.0)
        assert (await records.at(Place("t", 0, 0))).value == b"0"
        with pytest.raises(CorruptResponseError, match=NAMED):
            await records.at(Place("t", 0, 2))
        assert (await records.at(Place("t", 0, 4))).value == b"4"
        with pytest.raises(CorruptResponseError, match=NAMED):
            await search(client, "t", {0: 5}, {0: 0}, 10, SearchFilter(), None, backwards=False)
        wanted = SearchFilter(text=b"lost")
        with pytest.raises(CorruptResponseError, match=NAMED):
            await search(client, "t", {0: 5}, {0: 0}, 10, wanted, None, backwards=False)
