"""Turns the reply of a coordinator into the response to a request, without a task."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, TypeVar

from pegel.protocol.schema import Message
from pegel_broker.coordinator.runtime.effects import Effects, Handle, Moment, StateMachine
from pegel_broker.coordinator.runtime.runtime import CoordinatorRuntime
from pegel_broker.handlers.request import Answer
from pegel_broker.replication.prompt_future import PromptFuture

S = TypeVar("S", bound=StateMachine)
# Makes the response from a state machine's reply, or from the ErrorCode if it was not asked.
Respond = Callable[[Any], Message]


class _Response(PromptFuture):
    """The handle of a request. It takes a reply, and its result is the response."""

    respond: Respond

    def set_result(self, result: object) -> None:
        try:
            response = self.respond(result)
        except Exception as error:  # this must cost one connection, and not the coordinator
            self.set_exception(error)
        else:
            super().set_result(response)


def coordinator_response(
    runtime: CoordinatorRuntime[S],
    partition: int,
    operation: Callable[[S, Moment, Handle], Effects],
    respond: Respond,
) -> Answer:
    """Run ``operation``, which replies through the handle, now or when its write is committed."""
    response = _Response(loop=runtime.loop)
    response.respond = respond
    error = runtime.call(partition, operation, response)
    if error:
        return respond(error)
    return response.result() if response.done() else response
