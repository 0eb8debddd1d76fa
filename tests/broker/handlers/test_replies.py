"""A coordinator's reply becomes the response in the same turn, and cannot harm the coordinator."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.heartbeat import HeartbeatResponse
from pegel_broker.handlers.replies import Respond, coordinator_response


class Runtime:
    """Replies at once with ``reply``, if there is one, and keeps the handle."""

    def __init__(self, error: ErrorCode = ErrorCode.NONE, reply: ErrorCode | None = None) -> None:
        self.loop = asyncio.get_running_loop()
        self.error, self.reply = error, reply

    def call(self, _partition: int, _operation: object, handle: asyncio.Future[Any]) -> ErrorCode:
        self.handle = handle
        if self.reply is not None:
            handle.set_result(self.reply)
        return self.error


def respond(error: ErrorCode) -> HeartbeatResponse:
    return HeartbeatResponse(error_code=error)


def ask(runtime: Any, how: Respond = respond) -> Any:
    return coordinator_response(runtime, 0, lambda *_: pytest.fail("never run"), how)


async def test_a_refusal_or_an_immediate_reply_needs_no_future() -> None:
    refused, fenced = ErrorCode.NOT_COORDINATOR, ErrorCode.ILLEGAL_GENERATION
    assert ask(Runtime(error=refused)) == respond(refused)
    assert ask(Runtime(reply=fenced)) == respond(fenced)


async def test_a_later_reply_reaches_the_connection_at_once() -> None:
    runtime, sent = Runtime(), []
    ask(runtime).listener = lambda future: sent.append(future.result())
    runtime.handle.set_result(ErrorCode.NONE)
    assert sent == [respond(ErrorCode.NONE)]


async def test_a_bug_in_a_handler_fails_only_its_request() -> None:
    def broken(_reply: object) -> HeartbeatResponse:
        raise KeyError

    runtime = Runtime()
    response = ask(runtime, broken)
    runtime.handle.set_result(ErrorCode.NONE)
    assert isinstance(response.exception(), KeyError)
