"""Streams groups (KIP-1071), which are not supported.

Their APIs are declared nevertheless, so that Kafka Streams stops with an error that says what to
do. That cannot be UNSUPPORTED_VERSION, for which Kafka Streams shows a message of its own.
"""

from __future__ import annotations

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.streams_group_describe import (
    DescribedGroup,
    StreamsGroupDescribeRequest,
    StreamsGroupDescribeResponse,
)
from pegel.protocol.messages.streams_group_heartbeat import (
    StreamsGroupHeartbeatRequest,
    StreamsGroupHeartbeatResponse,
)
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Request

_OFF = ErrorCode.UNSUPPORTED_VERSION
NO_STREAMS_GROUPS = (
    "This cluster does not offer the streams group protocol: set group.protocol=classic, the "
    "default of Kafka Streams."
)


@handles(StreamsGroupHeartbeatRequest)
def heartbeat(_request: Request[StreamsGroupHeartbeatRequest]) -> StreamsGroupHeartbeatResponse:
    return StreamsGroupHeartbeatResponse(
        error_code=ErrorCode.INVALID_REQUEST, error_message=NO_STREAMS_GROUPS
    )


@handles(StreamsGroupDescribeRequest)
def describe(request: Request[StreamsGroupDescribeRequest]) -> StreamsGroupDescribeResponse:
    message = request.message
    return StreamsGroupDescribeResponse(
        groups=[
            DescribedGroup(group_id=group_id, error_code=_OFF, error_message=NO_STREAMS_GROUPS)
            for group_id in dict.fromkeys(message.group_ids)
        ]
    )
