"""Enforces client quotas: responds immediately, then stops reading the connection for a while.

The response contains the throttle time (KIP-219), so that the client can wait by itself. Requests
of other brokers are not measured: they do the cluster's work.
"""

from __future__ import annotations

import asyncio
import copy
import logging
import math
from collections.abc import Callable, Coroutine, Generator
from typing import Any, Generic, Protocol, TypeVar

from pegel.protocol.api_keys import ApiKey
from pegel.protocol.messages.fetch import FetchRequest, FetchResponse
from pegel.protocol.schema import Message
from pegel.runtime.logging.log_events import Event
from pegel_broker.handlers.fetched_topics import topics_of
from pegel_broker.handlers.quota_client import client_id_of, is_exempt, quota_user
from pegel_broker.handlers.request import Answer, Handler, Request
from pegel_broker.network.accounting import Accounting
from pegel_broker.quota.clients import ClientQuotas, Throttle
from pegel_broker.replication.prompt_future import PromptFuture
from pegel_controller.metadata.quotas import (
    CONSUMER_BYTE_RATE,
    CONTROLLER_MUTATION_RATE,
    PRODUCER_BYTE_RATE,
    REQUEST_PERCENTAGE,
)

_log = logging.getLogger("pegel.broker")

T = TypeVar("T")
_LOGGED_NAME_LENGTH = 64


class Throttleable(Protocol):
    """A connection that can be told to stop reading."""

    def mute(self, seconds: float) -> None: ...


class Metering:
    """Handles client requests while there are quotas."""

    def __init__(
        self, quotas: ClientQuotas, accounting: Accounting, now: Callable[[], float]
    ) -> None:
        self.quotas = quotas
        self.accounting = accounting
        self.now = now

    def answer(
        self,
        handler: Handler[Message],
        request: Request[Message],
        size: int,
        connection: Throttleable,
    ) -> Answer:
        """Like ``handler(request)``; ``size`` is the size of the request in bytes."""
        if is_exempt(request):
            return handler(request)
        client = _Client(self, request, connection)
        message = request.message
        if isinstance(message, FetchRequest):
            most = self.quotas.most_at_once(CONSUMER_BYTE_RATE, client.user, client.client_id)
            if most < message.max_bytes:
                message.max_bytes = max(1, int(most))
        elif request.expects_response:  # Producers with acks=0 are not charged for time.
            run = request.run_alone
            request.run_alone = lambda work: run(_charged(work, client, self.now))
        began = self.now()
        answer = handler(request)
        worked = self.now() - began
        # Now and not with the response: further requests may have arrived already.
        if message.api_key == ApiKey.PRODUCE:
            client.charge(PRODUCER_BYTE_RATE, size)
        if answer is None:
            return None  # without a response, the client cannot be told why it is throttled
        client.charge(REQUEST_PERCENTAGE, worked * 100)
        if isinstance(answer, Message):
            return client.tell(answer)
        if isinstance(answer, asyncio.Future):
            return _then(answer, client.tell)
        assert isinstance(answer, Coroutine)
        return _served(answer, client, self.now)


class _Client:
    """The client that sent a request, and how long it is throttled."""

    __slots__ = ("_connection", "_metering", "_until", "api_key", "client_id", "peer", "user")

    def __init__(
        self, metering: Metering, request: Request[Message], connection: Throttleable
    ) -> None:
        self._metering = metering
        self._connection = connection
        self._until = 0.0
        self.api_key = request.message.api_key
        self.user = quota_user(request)
        self.client_id = client_id_of(request)
        self.peer = request.peer

    def charge(self, kind: str, amount: float) -> None:
        """Count usage. A client above its quota is not read for a while."""
        metering = self._metering
        now = metering.now()
        wait = metering.quotas.charge(now, kind, self.user, self.client_id, amount)
        if wait is not None:
            self._wait(now, wait.seconds)
            if wait.tell:
                self._log(wait)

    def _wait(self, now: float, seconds: float) -> None:
        longer = now + seconds - max(now, self._until)
        if longer > 0:
            self._until = now + seconds
            self._metering.accounting.by_api[self.api_key].throttle += longer
            self._connection.mute(seconds)

    def tell(self, answer: Message) -> Message:
        """The response, with the remaining throttle time."""
        if isinstance(answer, FetchResponse):
            topics = topics_of(answer)
            self.charge(CONSUMER_BYTE_RATE, 0 if topics is None else topics.size)
        now = self._metering.now()
        asked = getattr(answer, "throttle_time_ms", 0) / 1000
        if asked > 0:  # by the controller, which counts mutations
            self._metering.quotas.count(CONTROLLER_MUTATION_RATE, asked)
            self._wait(now, asked)
        if self._until <= now or not hasattr(answer, "throttle_time_ms"):
            return answer
        answer = copy.copy(answer)  # some responses are cached and shared
        answer.throttle_time_ms = math.ceil((self._until - now) * 1000)
        return answer

    def _log(self, wait: Throttle) -> None:
        quotas = self._metering.quotas
        others, quotas.not_logged = quotas.not_logged, 0
        more = {"not_logged": others} if others else {}
        _log.warning(
            Event(
                "client_far_above_quota",
                user=repr(self.user[:_LOGGED_NAME_LENGTH]),
                client_id=repr(self.client_id[:_LOGGED_NAME_LENGTH]),
                peer=self.peer,
                quota=wait.kind,
                limit=round(wait.limit.rate, 3),
                rate=round(wait.rate, 3),
                waits_ms=round(wait.seconds * 1000),
                **more,
            )
        )


def _then(
    answer: asyncio.Future[Message], tell: Callable[[Message], Message]
) -> asyncio.Future[Message]:
    """``answer``, transformed by ``tell``."""
    throttled = PromptFuture(loop=answer.get_loop())

    def done(future: asyncio.Future[Message]) -> None:
        if throttled.done() or future.cancelled():
            return
        error = future.exception()
        if error is not None:
            throttled.set_exception(error)
        else:
            throttled.set_result(tell(future.result()))

    answer.add_done_callback(done)
    # If the client is gone, cancel the handler before it takes another step.
    throttled.on_cancel = lambda _: answer.cancel()
    return throttled


async def _served(
    handling: Coroutine[Any, Any, Message], client: _Client, now: Callable[[], float]
) -> Message:
    return client.tell(await _charged(handling, client, now))


async def _charged(work: Coroutine[Any, Any, T], client: _Client, now: Callable[[], float]) -> T:
    timed = _Timed(work, now)
    result = await timed
    client.charge(REQUEST_PERCENTAGE, timed.worked * 100)
    return result


class _Timed(Generic[T]):
    """Awaits a handler; ``worked`` is the time in seconds that it ran instead of waiting."""

    def __init__(self, handling: Coroutine[Any, Any, T], now: Callable[[], float]) -> None:
        self._handling, self._now = handling, now
        self.worked = 0.0

    def __await__(self) -> Generator[Any, Any, T]:
        step: Callable[[Any], Any] = self._handling.send
        given: Any = None
        while True:
            began = self._now()
            try:
                waits_for = step(given)
            except StopIteration as end:
                result: T = end.value
                return result
            finally:
                self.worked += self._now() - began
            try:
                given, step = (yield waits_for), self._handling.send
            except BaseException as error:
                given, step = error, self._handling.throw
