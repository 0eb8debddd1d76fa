"""Drives the handlers that may have more work than fits into one turn of the event loop.

Such a handler is a generator. It yields where it may pause, and says how much work it has done
(see ``Steps``). Everything else is decided here:

- Pausing: the steps begin at once, so a small request needs neither a task nor another turn.
- Order: the connection handles no later request until the last step is taken. If the handler
  then returns something to wait for, later requests go on meanwhile.
- Quotas: every turn counts as the client's time, and the paused request as memory in use.
- Cancelling: the steps end when the client disconnects, unless it expects no response.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from pegel.protocol.schema import Message
from pegel.runtime.scheduling.steps import Steps
from pegel.runtime.scheduling.turns import after_pause, take_turn
from pegel_broker.handlers.request import Answer, Handler, M, Request

# What handlers yield for work that takes longer than one element of ``Steps``.
BATCH_COST = 2  # appending a producer's small batch
WRITE_COST = 8  # any other change of a log
CONFIGS_COST = 50  # describing all configs of a resource


def stepwise(handler: Callable[[Request[M]], Steps[Answer]]) -> Handler[M]:
    """Turn a generator into a handler."""

    def drive(request: Request[M]) -> Answer:
        steps = handler(request)
        try:
            take_turn(steps)
        except StopIteration as end:
            answer: Answer = end.value
            return answer
        rest = request.run_alone(after_pause(steps))
        return _response_after(rest) if request.expects_response else None

    return drive


async def _response_after(rest: Awaitable[Answer]) -> Message:
    answer = await rest
    assert answer is not None
    return answer if isinstance(answer, Message) else await answer
