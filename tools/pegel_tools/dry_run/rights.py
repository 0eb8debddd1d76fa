"""Checks a user's rights for changes that brokers cannot try out (KIP-430).

Brokers before Apache Kafka 2.3 do not report rights; every check passes with them.
"""

from __future__ import annotations

from collections.abc import Iterable

from pegel.client import AsyncClient
from pegel.cluster.coordinator import Coordinator
from pegel.errors import broker_error
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.describe_cluster import DescribeClusterRequest, DescribeClusterResponse
from pegel.protocol.messages.describe_groups import DescribeGroupsRequest, DescribeGroupsResponse
from pegel.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic, MetadataResponse
from pegel.security.acl.rules import Operation
from pegel_tools.health.collecting.optional_apis import if_supported

_METADATA_WITH_RIGHTS = 8
# Later versions report no rights for a group that is missing, or is not a classic one.
_DESCRIBES_ANY_GROUP = 5


async def check_topic_rights(
    client: AsyncClient, names: Iterable[str], needs: str, timeout: float
) -> None:
    """Raise AuthorizationError if the operation ``needs`` is denied on one of these topics."""
    request = MetadataRequest(
        topics=[MetadataRequestTopic(name=name) for name in sorted(set(names))],
        allow_auto_topic_creation=False,
        include_topic_authorized_operations=True,
    )
    asking = client._cluster.ask_any(
        request, MetadataResponse, timeout=timeout, min_version=_METADATA_WITH_RIGHTS
    )
    response = await if_supported(asking, MetadataResponse())
    for topic in response.topics:
        if not topic.error_code and _lacks(topic.topic_authorized_operations, needs):
            code, name = ErrorCode.TOPIC_AUTHORIZATION_FAILED, topic.name or ""
            raise broker_error(code, f"topic {name!r}", needs=needs, name=name)


async def check_offset_rights(
    client: AsyncClient, group: str, needs: str, topics: Iterable[str], timeout: float
) -> None:
    """Raise AuthorizationError if ``needs`` is denied on the group, or Read on a topic."""
    asking = Coordinator(client._cluster, group).ask(
        DescribeGroupsRequest(groups=[group], include_authorized_operations=True),
        DescribeGroupsResponse,
        lambda answer: answer.groups[0].error_code if answer.groups else 0,
        timeout=timeout,
        newest=_DESCRIBES_ANY_GROUP,
    )
    response = await if_supported(asking, DescribeGroupsResponse())
    if any(_lacks(one.authorized_operations, needs) for one in response.groups):
        code = ErrorCode.GROUP_AUTHORIZATION_FAILED
        raise broker_error(code, f"group {group!r}", needs=needs, name=group)
    await check_topic_rights(client, topics, "read", timeout)


async def check_move_rights(client: AsyncClient, timeout: float) -> None:
    """Raise AuthorizationError if Alter on the cluster, which moving replicas needs, is denied."""
    request = DescribeClusterRequest(include_cluster_authorized_operations=True)
    asking = client._cluster.ask_any(request, DescribeClusterResponse, timeout=timeout)
    response = await if_supported(asking, DescribeClusterResponse())
    if _lacks(response.cluster_authorized_operations, "alter"):
        raise broker_error(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, "reassignment", needs="alter")


def _lacks(operations: int, needs: str) -> bool:
    """A true report includes Describe, so zero or a negative value means that there is none."""
    return operations > 0 and not operations & 1 << Operation[needs.upper()]
