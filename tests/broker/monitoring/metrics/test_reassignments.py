"""The estimate of the bytes that a new replica lacks."""

import pytest

from pegel_broker.monitoring.metrics.reassignments import bytes_from


@pytest.mark.parametrize(
    ("offset", "lacking"), [(-1, 1300), (100, 1300), (150, 800), (200, 300), (220, 100), (230, 0)]
)
def test_whole_segments_count_and_a_share_of_the_one_with_the_offset(offset, lacking):
    assert bytes_from(offset, [(100, 1000), (200, 300), (230, 0)], 230) == lacking
