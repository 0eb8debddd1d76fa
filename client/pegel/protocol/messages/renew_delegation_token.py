"""RenewDelegationToken (API 39), versions 0 to 2 (KIP-48)."""

from __future__ import annotations

from pegel.protocol.schema import Message, bytes_, int16, int32, int64


class RenewDelegationTokenRequest(Message):
    hmac: bytes = bytes_("0+")
    renew_period_ms: int = int64("0+")


class RenewDelegationTokenResponse(Message):
    error_code: int = int16("0+")
    expiry_timestamp_ms: int = int64("0+")
    throttle_time_ms: int = int32("0+")
