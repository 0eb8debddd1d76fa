"""Delegation tokens (KIP-48): not supported; returns the errors of a Kafka broker without them."""

from __future__ import annotations

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.create_delegation_token import (
    CreateDelegationTokenRequest,
    CreateDelegationTokenResponse,
)
from pegel.protocol.messages.describe_delegation_token import (
    DescribeDelegationTokenRequest,
    DescribeDelegationTokenResponse,
)
from pegel.protocol.messages.expire_delegation_token import (
    ExpireDelegationTokenRequest,
    ExpireDelegationTokenResponse,
)
from pegel.protocol.messages.renew_delegation_token import (
    RenewDelegationTokenRequest,
    RenewDelegationTokenResponse,
)
from pegel.protocol.schema import Message
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Request

_PRINCIPAL_TYPE = "User"
_NOBODY = "ANONYMOUS"


def _refusal(request: Request[Message]) -> ErrorCode:
    """A token represents its requester, so the client must have authenticated first."""
    if request.session is None:
        return ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED
    return ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED


@handles(CreateDelegationTokenRequest)
def create_token(request: Request[CreateDelegationTokenRequest]) -> CreateDelegationTokenResponse:
    message, session = request.message, request.session
    user = (None if session is None else session.user) or _NOBODY
    return CreateDelegationTokenResponse(
        error_code=_refusal(request),
        principal_type=message.owner_principal_type or _PRINCIPAL_TYPE,
        principal_name=message.owner_principal_name or user,
        token_requester_principal_type=_PRINCIPAL_TYPE,
        token_requester_principal_name=user,
        issue_timestamp_ms=-1,
        expiry_timestamp_ms=-1,
        max_timestamp_ms=-1,
    )


@handles(RenewDelegationTokenRequest)
def renew_token(request: Request[RenewDelegationTokenRequest]) -> RenewDelegationTokenResponse:
    return RenewDelegationTokenResponse(error_code=_refusal(request), expiry_timestamp_ms=-1)


@handles(ExpireDelegationTokenRequest)
def expire_token(request: Request[ExpireDelegationTokenRequest]) -> ExpireDelegationTokenResponse:
    return ExpireDelegationTokenResponse(error_code=_refusal(request), expiry_timestamp_ms=-1)


@handles(DescribeDelegationTokenRequest)
def describe_tokens(
    request: Request[DescribeDelegationTokenRequest],
) -> DescribeDelegationTokenResponse:
    return DescribeDelegationTokenResponse(error_code=_refusal(request))
