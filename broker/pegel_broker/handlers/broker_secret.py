"""Replaces the secret of a running cluster with which brokers authenticate to each other.

1. All brokers accept the new secret as well.
2. All brokers use the new one. The old one is still accepted, for connections in progress.
3. Only the new one is accepted; connections made with the old one are closed.

Each step is complete when every live broker has applied it. If a broker dies in between, nothing
stays open: the second secret expires by the clock, and the next attempt starts over.
"""

from __future__ import annotations

import logging

from pegel.protocol.errors import ErrorCode
from pegel.protocol.schema import Message
from pegel.runtime.logging.log_events import Event
from pegel_broker.handlers.forwarding import without_holding_up
from pegel_broker.handlers.request import Request
from pegel_controller.metadata.records import SecretRenewal
from pegel_controller.rpc.credential_messages import AlterCredentialsRequest
from pegel_controller.rpc.framing import RpcError

_log = logging.getLogger("pegel.broker")

SECRET_BYTES = 32
# How long two secrets are valid at most, unless a step takes longer.
OVERLAP_MS = 60_000
STEP_TIMEOUT = 30.0


async def renew_secret(request: Request[Message]) -> tuple[int, str]:
    """Rotate the inter-broker secret; return the error code and message."""
    broker = request.broker
    image = broker.image
    old = image.inter_broker_secret
    if not old:
        return ErrorCode.RESOURCE_NOT_FOUND, "there is no secret: brokers do not authenticate"
    older = [i for i, state in sorted(image.brokers.items()) if not state.listeners]
    if older:
        return ErrorCode.UNSUPPORTED_VERSION, (
            f"broker {older[0]} runs a release that supports only one secret at a time: upgrade it "
            "first"
        )
    new = broker.world.random.randbytes(SECRET_BYTES)
    first = image.secret_renewal.first or old
    for replaces, secret, other in ((old, old, new), (old, new, old), (new, new, b"")):
        until = int(broker.world.clock.wall_ms()) + OVERLAP_MS if other else 0
        renewal = SecretRenewal(other, until, first)
        asked = AlterCredentialsRequest(
            inter_broker_secret=secret, replaces=replaces, renewal=renewal
        )
        try:
            call = broker.controllers.call("alter_credentials", asked, STEP_TIMEOUT)
            await without_holding_up(request, call)
        except RpcError as error:
            return ErrorCode.REQUEST_TIMED_OUT, f"the secret was not replaced, try again: {error}"
        known = broker.image
        if (known.inter_broker_secret, known.secret_renewal) != (secret, renewal):
            return ErrorCode.INVALID_REQUEST, (
                "the secret was not replaced: a replacement is already in progress; try again"
            )
    _log.info(Event("broker_secret_replaced"))
    return 0, ""
