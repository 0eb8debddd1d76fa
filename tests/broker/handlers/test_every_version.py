"""Every advertised API answers a minimal request in each of its versions."""

from __future__ import annotations

import pytest

import pegel_broker.node.installed  # noqa: F401 (registers all handlers)
from dev.support.node import running_node
from dev.support.tiers import marked
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.codec import decode_response
from pegel.protocol.messages import REQUESTS, RESPONSES
from pegel.protocol.messages.api_versions import ApiVersionsRequest, ApiVersionsResponse
from pegel_broker.handlers.registry import advertised

QUICK = [ApiKey.PRODUCE, ApiKey.FETCH, ApiKey.METADATA, ApiKey.API_VERSIONS]


@pytest.mark.parametrize(
    "api_key",
    marked(sorted(advertised()), pytest.mark.ci, except_for=QUICK),
    ids=lambda k: ApiKey(k).name,
)
async def test_each_version_is_answered(api_key: int) -> None:
    async with running_node() as node:
        info = advertised()[api_key]
        for version in range(info.min_version, info.max_version + 1):
            client = await node.connect()
            sent = await client.send(REQUESTS[ApiKey(api_key)](), version)
            if api_key != ApiKey.PRODUCE:  # an empty one is acks=0
                frame = await client.frame()
                assert int.from_bytes(frame[:4], "big") == sent
                response = decode_response(RESPONSES[ApiKey(api_key)], version, frame)
                assert response.api_key == api_key
            # The connection still works.
            answer = await client.ask(ApiVersionsRequest(), 0, ApiVersionsResponse)
            assert answer.error_code == 0
            client.close()
