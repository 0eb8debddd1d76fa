"""Why a TLS handshake failed, in words."""

from __future__ import annotations

import ssl
from enum import Enum


class Cause(Enum):
    """The cause of a failed handshake; the code that reports it adds advice for its readers."""

    UNKNOWN_AUTHORITY = "its certificate is not signed by a trusted CA"
    WRONG_NAME = "its certificate is for other names"
    EXPIRED = "its certificate has expired"
    NOT_YET_VALID = "its certificate is not valid yet"
    NOT_ENCRYPTED = "it does not use TLS here"
    ENCRYPTED = "it only accepts TLS here"
    HUNG_UP = "it closed the connection during the TLS handshake"
    TOO_SLOW = "it did not finish the TLS handshake in time"
    NO_CERTIFICATE = "it has no certificate, but needs one here"
    CERTIFICATE_WANTED = "it requires a certificate from this side"
    NOT_TRUSTED = "it does not accept the certificate of this side"
    NOTHING_IN_COMMON = "it shares no TLS version or cipher with this side"
    OTHER = "the TLS handshake failed"


# A retry may succeed.
PASSING = (Cause.HUNG_UP, Cause.TOO_SLOW, Cause.OTHER)


class HandshakeError(ConnectionError):
    """The TLS handshake failed, or the peer rejected the connection right after it."""

    def __init__(self, cause: Cause, detail: str = "") -> None:
        super().__init__(f"{cause.value} ({detail})" if detail else cause.value)
        self.cause = cause


# X509_V_ERR_*: an unknown issuer, or a signer that is not trusted.
_UNKNOWN_AUTHORITY = {2, 18, 19, 20, 21, 24, 27, 28}
_OF_VERIFICATION = {
    9: Cause.NOT_YET_VALID,
    10: Cause.EXPIRED,
    62: Cause.WRONG_NAME,
    64: Cause.WRONG_NAME,
}
# OpenSSL's reasons, or parts of them; the first match applies. Alerts are sent by the peer.
_OF_REASON = (
    ("ALERT_CERTIFICATE_REQUIRED", Cause.CERTIFICATE_WANTED),
    ("ALERT_BAD_CERTIFICATE", Cause.CERTIFICATE_WANTED),  # used by Java
    ("ALERT_UNKNOWN_CA", Cause.NOT_TRUSTED),
    ("ALERT_CERTIFICATE", Cause.NOT_TRUSTED),
    ("ALERT_UNSUPPORTED_CERTIFICATE", Cause.NOT_TRUSTED),
    ("ALERT_PROTOCOL_VERSION", Cause.NOTHING_IN_COMMON),
    ("ALERT_HANDSHAKE_FAILURE", Cause.NOTHING_IN_COMMON),
    ("UNSUPPORTED_PROTOCOL", Cause.NOTHING_IN_COMMON),
    ("NO_SHARED_CIPHER", Cause.NOTHING_IN_COMMON),
    ("NO_PROTOCOLS_AVAILABLE", Cause.NOTHING_IN_COMMON),
    ("PEER_DID_NOT_RETURN_A_CERTIFICATE", Cause.NO_CERTIFICATE),
    ("WRONG_VERSION_NUMBER", Cause.NOT_ENCRYPTED),
    ("HTTP_REQUEST", Cause.NOT_ENCRYPTED),
)


def explain(error: ssl.SSLError) -> HandshakeError:
    """Convert an OpenSSL error, keeping its own text if that adds information."""
    if isinstance(error, ssl.SSLCertVerificationError):
        code = error.verify_code
        if code in _UNKNOWN_AUTHORITY:
            return HandshakeError(Cause.UNKNOWN_AUTHORITY)
        cause = _OF_VERIFICATION.get(code, Cause.OTHER)
        says_more = cause in {Cause.OTHER, Cause.WRONG_NAME}
        return HandshakeError(cause, error.verify_message.removesuffix(".") if says_more else "")
    reason = error.reason or ""
    for part, cause in _OF_REASON:
        if part in reason:
            return HandshakeError(cause)
    return HandshakeError(Cause.OTHER, reason.replace("_", " ").lower() or str(error))
