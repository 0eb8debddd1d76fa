"""The versions that Kafka 4 has removed. The conformance suite compares them with Kafka 3.9."""

import pytest

import pegel_broker.node.installed  # noqa: F401 (registers all handlers)
from dev.support.fake_broker import FakeCluster
from dev.support.node import running_node, unhurried_node
from pegel.cluster.network.connection import Connection
from pegel.errors import UnsupportedVersionError
from pegel.protocol.api_keys import APIS, ApiKey
from pegel.protocol.codec import max_request_elements
from pegel.protocol.messages import REQUESTS, RESPONSES, describe_configs, list_offsets
from pegel.protocol.messages.delete_topics import DeleteTopicsRequest
from pegel.runtime.clock import RealClock
from pegel.runtime.networks.network import RealNetwork
from pegel_broker.handlers.old_versions import with_old_versions
from pegel_broker.handlers.request import Request
from pegel_controller.metadata.quotas import REQUEST_PERCENTAGE
from tests.broker.network.quota_requests import limit

OLD = [(api, v) for api in APIS.values() for v in range(api.min_version, api.current_from)]


async def test_no_handler_sees_an_old_version():
    for api, version in OLD:
        seen = set()

        def handler(request, seen=seen):
            seen.add(request.version)
            return RESPONSES[request.message.api_key]()

        answer = with_old_versions(api, handler)(
            Request(None, REQUESTS[api.key](), version, "", "")
        )
        if not isinstance(answer, RESPONSES[api.key]):
            await answer
        is_for_zookeeper = api.key in {ApiKey.OFFSET_COMMIT, ApiKey.OFFSET_FETCH} and version == 0
        assert seen == (set() if is_for_zookeeper else {api.current_from}), api.name


@pytest.mark.parametrize("key", [ApiKey.PRODUCE, ApiKey.FETCH])
def test_produce_and_fetch_go_straight_to_their_handlers(key):
    assert with_old_versions(APIS[key], print) is print


async def test_old_versions_are_charged_to_the_quota():
    async with running_node() as node:
        await limit(node, REQUEST_PERCENTAGE, 1e-9, client_id=None)
        for api, version in OLD:
            if api.key != ApiKey.WRITE_TXN_MARKERS:  # a request of brokers
                client = await node.connect()
                client.client_id = f"{api.name}-{version}"
                await client.ask(REQUESTS[api.key](), version, RESPONSES[api.key])
                assert node.node.listener.accounting.by_api[api.key].throttle > 0, api.name
                node.node.listener.accounting.by_api[api.key].throttle = 0


async def test_an_old_version_has_the_same_limit_for_its_elements(caplog):
    most = max_request_elements(ApiKey.DELETE_TOPICS)
    async with unhurried_node() as node:
        client = await node.connect()
        await client.send(DeleteTopicsRequest(topic_names=["t"] * (most + 1)), 0)
        assert await client.is_closed()
    assert f"the limit of {most:,}" in caplog.text


async def test_large_requests_are_converted_completely():
    async with unhurried_node() as node:
        await node.create("t")
        client = await node.connect()
        partitions = [
            list_offsets.ListOffsetsPartition(partition_index=p, timestamp=5, max_num_offsets=2)
            for p in range(3_000)
        ]
        topics = [list_offsets.ListOffsetsTopic(name="t", partitions=partitions)]
        request = list_offsets.ListOffsetsRequest(replica_id=-1, topics=topics)
        answer = await client.ask(request, 0, list_offsets.ListOffsetsResponse)
        assert [p.old_style_offsets for p in answer.topics[0].partitions] == [[0]] + [[]] * 2_999


async def test_only_the_values_that_a_topic_has_set_itself_are_not_defaults():
    async with running_node(log_retention_bytes=1 << 30) as node:
        await node.create("t", retention_ms=5_000)
        client = await node.connect()
        resources = [
            describe_configs.DescribeConfigsResource(
                resource_type=2, resource_name="t", configuration_keys=[*keys]
            )
            for keys in [(), *(("retention.ms", str(number)) for number in range(100))]
        ]
        request = describe_configs.DescribeConfigsRequest(resources=resources)
        answer = await client.ask(request, 0, describe_configs.DescribeConfigsResponse)
        own = [[c.name for c in result.configs if not c.is_default] for result in answer.results]
        assert own == [["retention.ms"]] * 101


async def test_pegels_client_sends_no_old_version():
    async with FakeCluster() as cluster:
        cluster.versions[ApiKey.OFFSET_COMMIT] = 1
        port = cluster.brokers[1].port
        connection = await Connection.open(RealNetwork(), RealClock(), "127.0.0.1", port)
        with pytest.raises(UnsupportedVersionError, match="from version 2 on"):
            connection.version_for(ApiKey.OFFSET_COMMIT)
        connection.close()
