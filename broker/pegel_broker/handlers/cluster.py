"""DescribeCluster: the brokers or controllers, for tools."""

from __future__ import annotations

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.describe_cluster import (
    DescribeClusterBroker,
    DescribeClusterRequest,
    DescribeClusterResponse,
)
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Request
from pegel_broker.handlers.response_fields import (
    ALL_CLUSTER_OPERATIONS,
    OPERATIONS_NOT_ASKED,
    reported_controller,
)

# Endpoint types (KIP-919).
BROKERS = 1
CONTROLLERS = 2


@handles(DescribeClusterRequest)
def describe_cluster(request: Request[DescribeClusterRequest]) -> DescribeClusterResponse:
    message, broker = request.message, request.broker
    if message.endpoint_type != BROKERS:
        controllers = message.endpoint_type == CONTROLLERS
        return DescribeClusterResponse(
            error_code=ErrorCode.MISMATCHED_ENDPOINT_TYPE
            if controllers
            else ErrorCode.UNSUPPORTED_ENDPOINT_TYPE,
            error_message="this listener describes brokers only",
        )
    return DescribeClusterResponse(
        cluster_id=broker.image.cluster_id,
        controller_id=reported_controller(broker),
        brokers=[
            DescribeClusterBroker(
                broker_id=i, host=at[0], port=at[1], rack=b.rack, is_fenced=b.fenced
            )
            for i, b in sorted(broker.image.brokers.items())
            if (not b.fenced or message.include_fenced_brokers) and (at := request.address_of(b))
        ],
        cluster_authorized_operations=ALL_CLUSTER_OPERATIONS
        if message.include_cluster_authorized_operations
        else OPERATIONS_NOT_ASKED,
    )
