"""Responds to a request that has too many array elements to be decoded."""

from __future__ import annotations

from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import RESPONSES
from pegel.protocol.schema import Message


def refusal(api_key: int, version: int, reason: str) -> Message | None:
    """Return a response with an error for the whole request, or None if this version has none.

    An error for each element would require decoding the request, which the limit is to prevent.
    """
    # Metadata's error code exists to make clients bootstrap again (KIP-1102). A client that ignores
    # other codes would take the response for a cluster without topics.
    if api_key == ApiKey.METADATA:
        return None
    response_type = RESPONSES[api_key]
    names = {field.name for field in response_type.fields if field.in_version(version)}
    if "error_code" not in names:
        return None
    error: dict[str, object] = {"error_code": ErrorCode.INVALID_REQUEST}
    if "error_message" in names:
        error["error_message"] = reason
    return response_type(**error)
