"""SaslAuthenticate (API 36), versions 0 to 2."""

from __future__ import annotations

from pegel.protocol.schema import Message, bytes_, int16, int64, string


class SaslAuthenticateRequest(Message):
    auth_bytes: bytes = bytes_("0+", secret=True)


class SaslAuthenticateResponse(Message):
    error_code: int = int16("0+")
    error_message: str | None = string("0+", nullable="0+")
    auth_bytes: bytes = bytes_("0+", secret=True)
    session_lifetime_ms: int = int64("1+")
