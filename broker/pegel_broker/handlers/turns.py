"""Spreads the work for a large request over several turns of the event loop.

A handler that may have much to do returns ``Steps``. A small request is answered at once, without a
task.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from pegel.protocol.schema import Message
from pegel.runtime.steps import Steps
from pegel.runtime.turns import after_pause, in_turns, take_turn
from pegel_broker.handlers.context import Answer, Handler, M, Request

# A change of a log takes about eight times as long as an element of ``Steps``.
WRITES_PER_TURN = 125


def stepwise(handler: Callable[[Request[M]], Steps[Message]]) -> Handler[M]:
    """Turn a generator into a handler."""
    return lambda request: in_turns(handler(request))


def in_order(request: Request[Message], steps: Steps[Answer]) -> Answer:
    """Like ``in_turns``, but the connection's next request waits until the last step is taken."""
    try:
        take_turn(steps)
    except StopIteration as end:
        answer: Answer = end.value
        return answer
    return answer_later(request.run_alone(after_pause(steps)))


async def answer_later(work: Awaitable[Answer]) -> Message:
    """Return the response of work that takes several turns, and may then have to wait."""
    answer = await work
    assert answer is not None
    return answer if isinstance(answer, Message) else await answer
