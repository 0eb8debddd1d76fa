"""SaslHandshake and SaslAuthenticate: authentication of a connection."""

from __future__ import annotations

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.sasl_authenticate import (
    SaslAuthenticateRequest,
    SaslAuthenticateResponse,
)
from pegel.protocol.messages.sasl_handshake import SaslHandshakeRequest, SaslHandshakeResponse
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Answer, Request
from pegel_broker.security.sasl.session import token_of


@handles(SaslHandshakeRequest)
def sasl_handshake(request: Request[SaslHandshakeRequest]) -> SaslHandshakeResponse:
    message = request.message
    if request.session is None:
        return SaslHandshakeResponse(error_code=ErrorCode.ILLEGAL_SASL_STATE)
    return request.session.shake(message.mechanism, request.version)


@handles(SaslAuthenticateRequest)
def sasl_authenticate(request: Request[SaslAuthenticateRequest]) -> Answer:
    message = request.message
    if request.session is None:
        return SaslAuthenticateResponse(
            error_code=ErrorCode.ILLEGAL_SASL_STATE,
            error_message="this listener does not use authentication",
        )
    return request.session.authenticate(token_of(message.auth_bytes))
