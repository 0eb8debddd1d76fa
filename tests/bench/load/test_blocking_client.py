"""The bench's blocking client keeps connections, although trials restart brokers."""

from contextlib import closing

import pytest

from pegel.protocol.messages.metadata import MetadataRequest, MetadataResponse
from pegel.testing import LocalCluster
from pegel_bench.load.blocking_client import BlockingClient


@pytest.mark.process
@pytest.mark.ci
def test_the_first_request_after_a_restart_of_the_broker_succeeds():
    with LocalCluster(1) as cluster, closing(BlockingClient(cluster.bootstrap)) as client:
        (address,) = client.addresses()
        cluster.kill(1)
        cluster.restart(1)

        response = client.ask(address, MetadataRequest(topics=[]), 9, MetadataResponse)

        assert [broker.node_id for broker in response.brokers] == [1]
