"""ExpireDelegationToken (API 40), versions 0 to 2 (KIP-48)."""

from __future__ import annotations

from pegel.protocol.schema import Message, bytes_, int16, int32, int64


class ExpireDelegationTokenRequest(Message):
    hmac: bytes = bytes_("0+")
    expiry_time_period_ms: int = int64("0+")


class ExpireDelegationTokenResponse(Message):
    error_code: int = int16("0+")
    expiry_timestamp_ms: int = int64("0+")
    throttle_time_ms: int = int32("0+")
