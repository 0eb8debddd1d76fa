"""The response to a request that was carried out before, from what is remembered of it."""

from __future__ import annotations

import msgpack

from pegel.protocol.errors import ErrorCode
from pegel_controller.metadata.answers import Answer
from pegel_controller.metadata.wire import Wire
from pegel_controller.rpc.framing import RpcRefusedError
from pegel_controller.rpc.messages import Methods


def response_to(request: Wire, answer: Answer, methods: Methods) -> Wire:
    """Raises RpcRefusedError if the stored response does not fit this kind of request."""
    response_type = dict(methods.values())[type(request)]
    fields = msgpack.unpackb(answer.body)
    try:
        return response_type.from_wire(fields)
    except ValueError as error:
        raise RpcRefusedError(
            ErrorCode.INVALID_REQUEST,
            f"the id of the request was already used for another kind of request ({error})",
        ) from None
