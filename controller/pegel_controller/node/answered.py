"""The response to a request that was carried out before, from what is remembered of it."""

from __future__ import annotations

import msgpack

from pegel_controller.metadata.answers import Answer
from pegel_controller.metadata.wire import Wire
from pegel_controller.rpc.messages import Methods


def response_to(request: Wire, answer: Answer, methods: Methods) -> Wire:
    response_type = dict(methods.values())[type(request)]
    return response_type.from_wire(msgpack.unpackb(answer.body))
