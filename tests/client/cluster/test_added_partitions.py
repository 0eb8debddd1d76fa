"""A broker that lags behind does not take a topic's added partitions away from a client."""

from uuid import UUID

import pytest

from pegel.cluster.metadata_cache import ClusterView
from pegel.protocol.messages.metadata import (
    MetadataResponse,
    MetadataResponsePartition,
    MetadataResponseTopic,
)


def response(count, topic_id=1, epoch=3):
    partitions = [
        MetadataResponsePartition(partition_index=n, leader_epoch=epoch) for n in range(count)
    ]
    topic = MetadataResponseTopic(name="t", topic_id=UUID(int=topic_id), partitions=partitions)
    return MetadataResponse(topics=[topic])


@pytest.mark.parametrize(
    ("change", "count"),
    [({}, 5), ({"epoch": 2}, 5), ({"epoch": 4}, 4), ({"topic_id": 2}, 4), ({"topic_id": 0}, 4)],
)
def test_fewer_partitions_count_only_if_the_response_may_be_newer(change, count):
    view = ClusterView()
    view.apply(response(5))
    view.apply(response(4, **change))
    assert len(view.topics["t"].partitions) == count
