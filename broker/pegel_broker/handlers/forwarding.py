"""Passes clients' requests on to the active controller.

Without a controller, such a request waits for one until its timeout. But responses leave in order,
so the request fails early if the client's other requests, such as writes, would wait with it.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable
from typing import TypeVar

from pegel.protocol.errors import ErrorCode
from pegel.protocol.schema import Message
from pegel.runtime.scheduling.timeouts import expire_in, time_limit
from pegel_broker.handlers.request import Request
from pegel_controller.metadata.wire import Wire
from pegel_controller.rpc.channel import ControllerUnavailableError
from pegel_controller.rpc.framing import RpcError, RpcRefusedError

_log = logging.getLogger("pegel.broker")

T = TypeVar("T")
W = TypeVar("W", bound=Wire)

# Longer than an election takes. Afterwards, clients are told that there is no active controller.
ELECTION_SECONDS = 2.5
# Seconds between two checks whether a waiting request holds up others.
CHECK_INTERVAL = 0.1
# Additional seconds for the network and the controller, beyond the client's time-out.
_MARGIN = 1.0
MAX_WAIT = 60.0


class ControllerMissingError(ControllerUnavailableError):
    """A request has stopped waiting for a controller.

    ``code`` is NOT_CONTROLLER if no controller can have received the request, so that the client
    may repeat it.
    """

    def __init__(self, *, may_have_arrived: bool) -> None:
        self.code = ErrorCode.REQUEST_TIMED_OUT if may_have_arrived else ErrorCode.NOT_CONTROLLER
        super().__init__("no controller is active")


async def without_holding_up(request: Request[Message], work: Awaitable[T]) -> T:
    """Return the result of ``work``, which needs the active controller.

    Raises:
        ControllerMissingError: none is known, and other responses wait behind this request's.
    """
    controllers, loop = request.broker.controllers, asyncio.get_running_loop()
    now = request.broker.world.clock.monotonic
    began = now()
    timer: asyncio.TimerHandle

    def check(again: Callable[..., None]) -> None:
        """``again`` is this function, which would form a reference cycle if it named itself."""
        nonlocal timer
        if request.holds_up_responses() and controllers.searching_for() > ELECTION_SECONDS:
            expire_in(limit, 0.0)
        else:
            timer = loop.call_later(CHECK_INTERVAL, again, again)

    timer = loop.call_later(CHECK_INTERVAL, check, check)
    try:
        async with time_limit(None) as limit:
            return await work
    except TimeoutError:
        # The margin allows for a search that began just before the request arrived.
        was_known = controllers.searching_for() < now() - began + CHECK_INTERVAL
        raise ControllerMissingError(may_have_arrived=was_known) from None
    finally:
        timer.cancel()


async def ask(
    request: Request[Message],
    method: str,
    asked: Wire,
    timeout_ms: int,
    expected: type[W],
) -> W | ErrorCode:
    """The active controller's response, or an error for all items if there is none.

    If the controller changes or does not respond, asks the next one for the outcome of the request,
    until the client's time-out (``ControllerChannel.call``).
    """
    timeout = min(max(timeout_ms, 0) / 1000, MAX_WAIT) + _MARGIN
    call = request.broker.controllers.call(method, asked, timeout)
    try:
        response = await without_holding_up(request, call)
    except (RpcRefusedError, ControllerMissingError) as error:
        return ErrorCode(error.code)
    except RpcError as error:
        _log.info("the outcome of %s is not known: %s", method, error)
        return ErrorCode.REQUEST_TIMED_OUT
    assert isinstance(response, expected)
    return response
