"""The requests behind the pages of web consoles, as read in the sources of Kafdrop, Kafka UI, AKHQ.

They speak through Kafka's Java client, which takes the newest version that both know. Whatever a
page asks is answered, and the only errors are those that its console expects.
"""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from dev.support.node import produce, records, running_node
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import RESPONSES
from pegel.protocol.messages.api_versions import ApiVersionsRequest
from pegel.protocol.messages.consumer_group_describe import ConsumerGroupDescribeRequest
from pegel.protocol.messages.describe_acls import DescribeAclsRequest
from pegel.protocol.messages.describe_client_quotas import DescribeClientQuotasRequest
from pegel.protocol.messages.describe_cluster import DescribeClusterRequest
from pegel.protocol.messages.describe_configs import (
    DescribeConfigsRequest,
    DescribeConfigsResource,
)
from pegel.protocol.messages.describe_groups import DescribeGroupsRequest
from pegel.protocol.messages.describe_log_dirs import DescribeLogDirsRequest
from pegel.protocol.messages.describe_producers import DescribeProducersRequest, TopicRequest
from pegel.protocol.messages.describe_quorum import (
    DescribeQuorumRequest,
    PartitionData,
    TopicData,
)
from pegel.protocol.messages.describe_topic_partitions import (
    DescribeTopicPartitionsRequest,
)
from pegel.protocol.messages.describe_topic_partitions import TopicRequest as DescribedTopic
from pegel.protocol.messages.find_coordinator import FindCoordinatorRequest
from pegel.protocol.messages.list_groups import ListGroupsRequest
from pegel.protocol.messages.list_offsets import (
    ListOffsetsPartition,
    ListOffsetsRequest,
    ListOffsetsTopic,
)
from pegel.protocol.messages.metadata import MetadataRequest
from pegel.protocol.messages.offset_fetch import OffsetFetchRequest, OffsetFetchRequestGroup
from pegel.protocol.schema import Message, Struct
from pegel_broker.handlers.registry import advertised

ANY = 1
FIND = FindCoordinatorRequest(key_type=0, coordinator_keys=["g"])
ACLS = DescribeAclsRequest(
    resource_type_filter=ANY, pattern_type_filter=ANY, operation=ANY, permission_type=ANY
)
TOPICS = MetadataRequest(topics=None, allow_auto_topic_creation=True)
ENDS = ListOffsetsRequest(
    topics=[
        ListOffsetsTopic(
            name="t", partitions=[ListOffsetsPartition(partition_index=0, timestamp=-1)]
        )
    ]
)
OFFSETS = OffsetFetchRequest(
    groups=[OffsetFetchRequestGroup(group_id="g", topics=None)], require_stable=False
)
QUORUM = DescribeQuorumRequest(
    topics=[TopicData(topic_name="__cluster_metadata", partitions=[PartitionData()])]
)


def configs(kind: int, name: str, *, documentation: bool = False) -> DescribeConfigsRequest:
    resource = DescribeConfigsResource(
        resource_type=kind, resource_name=name, configuration_keys=None
    )
    return DescribeConfigsRequest(
        resources=[resource], include_synonyms=True, include_documentation=documentation
    )


# Each page's requests, and the errors that its console handles.
GROUP_PAGE = [
    ListGroupsRequest(),
    FIND,
    ConsumerGroupDescribeRequest(group_ids=["g"]),
    DescribeGroupsRequest(groups=["g"]),
    OFFSETS,
    ENDS,
]
NOT_OF_THAT_KIND = {ErrorCode.UNSUPPORTED_VERSION, ErrorCode.GROUP_ID_NOT_FOUND}
PAGES: dict[str, tuple[list[Message], set[ErrorCode]]] = {
    "Kafdrop, its first page": (
        [DescribeClusterRequest(), TOPICS, configs(2, "t"), configs(4, "1")],
        set(),
    ),
    "Kafdrop, ACLs": ([ACLS], {ErrorCode.SECURITY_DISABLED}),
    "Kafdrop, consumers": ([ListGroupsRequest(), FIND, OFFSETS, ENDS], set()),
    "Kafka UI, a cluster that it adds": (
        [
            DescribeClusterRequest(include_cluster_authorized_operations=True),
            configs(4, "1", documentation=True),
            ApiVersionsRequest(client_software_name="java", client_software_version="4.1"),
            ACLS,
        ],
        {ErrorCode.SECURITY_DISABLED},
    ),
    "Kafka UI, what it gathers all the time": (
        [
            TOPICS, DescribeTopicPartitionsRequest(topics=[DescribedTopic(name="t")]),
            DescribeLogDirsRequest(topics=None), QUORUM, ENDS, *GROUP_PAGE,
        ],
        NOT_OF_THAT_KIND,
    ),
    "Kafka UI, quotas and producers": (
        [
            DescribeClientQuotasRequest(),
            DescribeProducersRequest(topics=[TopicRequest(name="t", partition_indexes=[0])]),
        ],
        set(),
    ),
    "AKHQ, nodes and topics": (
        [DescribeClusterRequest(), TOPICS, DescribeLogDirsRequest(topics=None), configs(4, "1"),
         configs(2, "t"), ENDS],
        set(),
    ),
    "AKHQ, groups": (GROUP_PAGE, NOT_OF_THAT_KIND),
    "AKHQ, ACLs": ([ACLS], {ErrorCode.SECURITY_DISABLED}),
}  # fmt: skip


def errors_in(value: Struct) -> Iterator[ErrorCode]:
    for field in type(value).fields:
        inside = getattr(value, field.name)
        if field.name == "error_code" and inside:
            yield ErrorCode(inside)
        elif field.kind == "struct":
            for element in inside or () if field.is_array else [inside] if inside else []:
                yield from errors_in(element)


@pytest.mark.parametrize("page", PAGES)
async def test_every_request_of_a_page_is_answered(page: str) -> None:
    asked, expected = PAGES[page]
    async with running_node(**{"offsets.topic.num.partitions": 1}) as node:
        await node.create("t")
        client = await node.connect()
        assert (await produce(client, "t", records(b"v"))).error_code == 0
        await client.ask(FIND, 5, RESPONSES[FIND.api_key])
        for request in asked:
            version = advertised()[request.api_key].client_version
            answer = await client.ask(request, version, RESPONSES[request.api_key])
            assert set(errors_in(answer)) <= expected, answer
