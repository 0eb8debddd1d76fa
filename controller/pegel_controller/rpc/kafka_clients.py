"""Tells Kafka's tools that a controller's port is not for them. Pure.

If the connection were only closed, ``--bootstrap-controller`` would retry until its timeout.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import cast

from pegel.protocol.api_keys import APIS, ApiKey
from pegel.protocol.codec import encode_response, read_request_header
from pegel.protocol.errors import ErrorCode, ProtocolError
from pegel.protocol.messages.api_versions import ApiVersion, ApiVersionsResponse
from pegel.protocol.messages.describe_cluster import DescribeClusterResponse
from pegel.protocol.schema import Buffer, Message

_OFFERED = (ApiKey.API_VERSIONS, ApiKey.DESCRIBE_CLUSTER)  # Pegel's client recognises this list
_ADVICE = "Pegel's controllers do not serve Kafka's clients: use --bootstrap-server with a broker"


def turn_away(frame: memoryview) -> Sequence[Buffer] | None:
    """Return the response to one of a tool's first requests, or None for any other frame."""
    if int.from_bytes(frame[:2], "big") not in _OFFERED:  # no RPC frame begins with a zero
        return None
    try:
        header = read_request_header(frame)
    except ProtocolError:
        return None
    version = header.api_version
    is_supported = 0 <= version <= APIS[header.api_key].max_version
    response: Message
    if header.api_key == ApiKey.API_VERSIONS:
        response = ApiVersionsResponse(
            error_code=ErrorCode.NONE if is_supported else ErrorCode.UNSUPPORTED_VERSION,
            api_keys=[
                ApiVersion(api_key=key, min_version=0, max_version=APIS[key].max_version)
                for key in _OFFERED
            ],
        )
    elif is_supported:
        response = DescribeClusterResponse(
            error_code=ErrorCode.UNSUPPORTED_ENDPOINT_TYPE, error_message=_ADVICE
        )
    else:
        return None
    pieces = encode_response(response, version if is_supported else 0, header.correlation_id)
    return cast("Sequence[Buffer]", pieces)  # only a broker has stored records
