"""Sends requests of an HTTP client to the handlers of this broker, as those of any other client."""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine, Mapping
from typing import TypeVar
from zlib import crc32

from pegel.protocol.messages.state_session import StateSessionRequest, StateSessionResponse
from pegel.protocol.messages.state_transaction import (
    StateOperation,
    StateTransactionRequest,
    StateTransactionResponse,
)
from pegel.protocol.messages.watch_state import WatchStateRequest, WatchStateResponse
from pegel.protocol.schema import Message
from pegel_addons.locks.broker.access import StateAccess
from pegel_addons.locks.broker.etcd.errors import Code, EtcdError
from pegel_broker.handlers.authorization import gate
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.request import Request
from pegel_broker.network.metering import Metering

CLIENT_ID = "http"
# Seconds between attempts while the controllers do not answer.
_PAUSE = 0.2
M = TypeVar("M", bound=Message)


class Caller:
    """One HTTP client, with the rights and quotas of its user.

    All methods raise EtcdError.
    """

    def __init__(
        self,
        broker: Broker,
        metering: Metering,
        principal: str,
        peer: str,
        tasks: set[asyncio.Task[None]],
        reached_at: tuple[str, str] = ("http", ""),
    ) -> None:
        """``tasks``: for ``later``. ``reached_at``: the scheme and the request's Host header."""
        self.reached_at = reached_at
        self.broker = broker
        self.peer = peer
        self._metering = metering
        self._principal = principal
        self._tasks = tasks
        self._muted = 0.0

    def header(self, revision: int = 0) -> Mapping[str, object]:
        """The header of a response; by default with the newest revision that this broker knows."""
        image = self.broker.image
        return {
            "cluster_id": str(crc32(image.cluster_id.encode())),
            "member_id": str(self.broker.node_id),
            "revision": str(revision or self.broker.service(StateAccess).revision),
        }

    def later(self, work: Coroutine[None, None, None]) -> None:
        """Do this although the client may be gone."""
        task = asyncio.create_task(work, name="etcd-later")
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def transact(self, *success: StateOperation, **more: object) -> StateTransactionResponse:
        return await self.run(StateTransactionRequest(success=[*success], **more))  # type: ignore[arg-type]

    async def persist(self, *success: StateOperation, **more: object) -> StateTransactionResponse:
        """Repeat a transaction until its outcome is known. It must be safe to make it twice."""
        while True:
            try:
                return await self.transact(*success, **more)
            except EtcdError as error:
                if error.code != Code.UNAVAILABLE:
                    raise
            await asyncio.sleep(_PAUSE)

    async def run(self, transaction: StateTransactionRequest) -> StateTransactionResponse:
        return await self._ask(transaction, StateTransactionResponse)

    async def session(self, kind: int, **more: object) -> StateSessionResponse:
        request = StateSessionRequest(kind=kind, **more)  # type: ignore[arg-type]
        return await self._ask(request, StateSessionResponse)

    async def watch(self, request: WatchStateRequest) -> WatchStateResponse:
        return await self._ask(request, WatchStateResponse)

    async def changed(self, request: WatchStateRequest) -> WatchStateResponse | None:
        """Like ``watch``, but returns None if the changes that it asks for are no longer known."""
        try:
            return await self.watch(request)
        except EtcdError as error:
            if error.code != Code.OUT_OF_RANGE:
                raise
            return None

    async def _ask(self, message: Message, expected: type[M]) -> M:
        broker = self.broker
        request = Request(broker, message, 0, CLIENT_ID, self.peer, principal=self._principal)
        if broker.quotas.active:
            answer = self._metering.answer(gate.answer, request, 0, self)
        else:
            answer = gate.answer(request)
        response = answer if isinstance(answer, Message) or answer is None else await answer
        assert isinstance(response, expected)
        if self._muted:  # the client does not know of quotas, so its response has to wait
            seconds, self._muted = self._muted, 0.0
            await asyncio.sleep(seconds)
        code = getattr(response, "error_code", 0)
        if code:
            wait_ms = getattr(response, "throttle_time_ms", 0)
            raise EtcdError.of(code, getattr(response, "error_message", None), wait_ms)
        return response

    def mute(self, seconds: float) -> None:
        """See ``metering.Mutable``."""
        self._muted = max(self._muted, seconds)
