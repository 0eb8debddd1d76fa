"""Kafka's tools get an error that they do not retry from a controller's port."""

from __future__ import annotations

import asyncio
from contextlib import closing

from dev.support.node import running_node
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.codec import decode_response, encode_request
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import RESPONSES
from pegel.protocol.messages.api_versions import ApiVersionsRequest
from pegel.protocol.messages.describe_cluster import DescribeClusterRequest


async def test_bootstrap_controller_is_told_to_use_a_broker() -> None:
    async def ask(request, version):
        writer.writelines(encode_request(request, version, 1, "tool"))
        frame = await reader.readexactly(int.from_bytes(await reader.readexactly(4), "big"))
        return decode_response(RESPONSES[request.api_key], version, memoryview(frame))

    async with running_node() as node:
        reader, writer = await asyncio.open_connection(*node.node.addresses.controller)
        with closing(writer):
            offered = await ask(ApiVersionsRequest(), 3)
            refused = await ask(DescribeClusterRequest(endpoint_type=2), 1)
    assert ApiKey.DESCRIBE_CLUSTER in [api.api_key for api in offered.api_keys]
    assert refused.error_code == ErrorCode.UNSUPPORTED_ENDPOINT_TYPE
    assert "--bootstrap-server" in refused.error_message
