"""Offsets count from the start of a test, also in the list of an old version."""

from pegel.protocol.messages.list_offsets import (
    ListOffsetsPartitionResponse,
    ListOffsetsResponse,
    ListOffsetsTopicResponse,
)
from pegel.testing.suite.messages.origins import for_client


def test_the_offsets_in_version_0_of_list_offsets_begin_at_the_origin():
    partition = ListOffsetsPartitionResponse(old_style_offsets=[13, 10])
    topic = ListOffsetsTopicResponse(name="t", partitions=[partition])
    with for_client(ListOffsetsResponse(topics=[topic]), {("t", 0): 10}, {}):
        assert partition.old_style_offsets == [3, 0]
    assert partition.old_style_offsets == [13, 10]
