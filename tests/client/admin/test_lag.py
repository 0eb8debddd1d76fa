"""Which partitions are read to find a lag, if no ages are wanted."""

from __future__ import annotations

import random

from pegel.admin.lag import cheap_searches
from pegel.monitoring.lag import RecordAt
from pegel.types import TopicPartition


def test_all_small_searches_and_the_sixteen_next_smallest_are_selected():
    sizes = [*[1, 10] * 20, *range(11, 100)]
    random.Random(1).shuffle(sizes)
    searches = {RecordAt(TopicPartition("t", n), 0): range(size) for n, size in enumerate(sizes)}
    expected = {at: offsets for at, offsets in searches.items() if len(offsets) <= 10 + 16}
    assert cheap_searches(searches) == expected
