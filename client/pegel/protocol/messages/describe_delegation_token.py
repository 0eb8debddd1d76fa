"""DescribeDelegationToken (API 41), versions 0 to 3 (KIP-48).

Version 2 is flexible, version 3 tells who asked for a token (KIP-373).
"""

from __future__ import annotations

from pegel.protocol.messages.create_delegation_token import Principal
from pegel.protocol.schema import Message, Struct, array, bytes_, int16, int32, int64, string


class DescribeDelegationTokenRequest(Message):
    owners: list[Principal] | None = array(Principal, "0+", nullable="0+")


class DescribedDelegationToken(Struct):
    principal_type: str = string("0+")
    principal_name: str = string("0+")
    token_requester_principal_type: str = string("3+")
    token_requester_principal_name: str = string("3+")
    issue_timestamp: int = int64("0+")
    expiry_timestamp: int = int64("0+")
    max_timestamp: int = int64("0+")
    token_id: str = string("0+")
    hmac: bytes = bytes_("0+")
    renewers: list[Principal] = array(Principal, "0+")


class DescribeDelegationTokenResponse(Message):
    error_code: int = int16("0+")
    tokens: list[DescribedDelegationToken] = array(DescribedDelegationToken, "0+")
    throttle_time_ms: int = int32("0+")
