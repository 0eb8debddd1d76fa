"""A broker's access to shared state: its own copy, and the active controller for the rest."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Sequence
from contextlib import nullcontext, suppress
from dataclasses import replace
from typing import Protocol, TypeVar

from pegel.protocol.errors import ErrorCode
from pegel.runtime.clock import Clock
from pegel.runtime.scheduling.timeouts import BroadcastEvent, time_limit
from pegel_addons.locks.broker.batcher import RequestBatcher
from pegel_addons.locks.broker.pacing import LargeReadPacing, SmallReadPacing
from pegel_addons.locks.broker.watches import StateWatches
from pegel_addons.locks.controller.fencing_locks import FencingLocks
from pegel_addons.locks.controller.messages import (
    ChangeStateRequest,
    ChangeStateResponse,
    ConfirmStateRequest,
    ConfirmStateResponse,
    RenewStateSessionsRequest,
    RenewStateSessionsResponse,
    StateSessionsRequest,
    StateSessionsResponse,
)
from pegel_addons.locks.controller.shared_state import state_of
from pegel_broker.handlers.services import BrokerService
from pegel_controller.metadata import MetadataImage
from pegel_controller.metadata.wire import Wire
from pegel_controller.rpc.change import Change
from pegel_controller.rpc.framing import RpcError, RpcRefusedError

# Seconds that a request may take. A lost leader of the controllers is replaced within one or two.
TIMEOUT = 10.0
# Changes that this broker has under way. The others wait here, so that never many of them are ahead
# of an election on the active controller.
CHANGES_MAX = 16
# With more than this many here, the controller refuses what is above the limit of the rate, instead
# of letting it wait: otherwise the last ones would time out, and not know their outcome.
CROWD = 128
# Sessions renewed with one message.
RENEWED_MAX = 1_000
# Seconds that a new watch waits for the controllers; without them, nothing changes anyway.
NOW_TIMEOUT = 2.0

W = TypeVar("W", bound=Wire)


class Controllers(Protocol):
    async def call(
        self, method: str, request: Wire, timeout: float, *, response_type: type[Wire]
    ) -> Wire: ...


class StateAccessError(Exception):
    """The active controller refused, or its response is not known."""

    def __init__(self, code: ErrorCode, message: str) -> None:
        super().__init__(message)
        self.code, self.message = code, message


class StateAccess(BrokerService):
    """The add-on's state on a broker: what its request handlers read from, and send through."""

    def __init__(self, controllers: Controllers, clock: Clock) -> None:
        self.watches = StateWatches()
        self.small_reads, self.large_reads = SmallReadPacing(clock), LargeReadPacing(clock)
        self._controllers = controllers
        self._clock = clock
        self._image = MetadataImage()
        self._applied = BroadcastEvent()
        self._confirmed_revision = 0  # of the newest change that went through this broker
        self._fencing_locks = FencingLocks()
        self._changes = asyncio.Semaphore(CHANGES_MAX)
        self._changing = 0  # under way, or waiting for that
        self._confirmations = RequestBatcher[None, int](self._confirm)
        self._renewals = RequestBatcher[tuple[int, str], dict[int, int]](self._renew)
        self._lists = RequestBatcher[None, dict[int, int]](self._list)

    def on_metadata(self, image: MetadataImage) -> None:
        if image.index < self._image.index:  # the metadata log has lost its end
            self._confirmed_revision = 0
        self._image = image
        self._applied.notify_all()
        self.watches.on_state(state_of(image))

    def on_node_suspected(self) -> None:
        self.small_reads.pause()

    @property
    def revision(self) -> int:
        """The newest revision that this broker has heard of; its copy may not have it yet."""
        return max(state_of(self._image).revision, self._confirmed_revision)

    async def revision_now(self) -> int:
        """A revision that includes all changes that any broker confirmed before this call."""
        with suppress(StateAccessError, TimeoutError):
            async with time_limit(NOW_TIMEOUT):
                await self.current()
        return self.revision

    async def close(self) -> None:
        await self._confirmations.close()
        await self._renewals.close()
        await self._lists.close()

    async def call(self, method: str, request: Wire, expected: type[W]) -> W:
        """The active controller's response. Raises StateAccessError if there is none."""
        try:
            response = await self._controllers.call(
                method, request, TIMEOUT, response_type=expected
            )
        except RpcRefusedError as error:
            raise StateAccessError(ErrorCode(error.code), error.message) from None
        except RpcError as error:
            raise StateAccessError(ErrorCode.REQUEST_TIMED_OUT, str(error)) from None
        assert isinstance(response, expected)
        return response

    async def transact(self, request: ChangeStateRequest) -> ChangeStateResponse:
        """The outcome of a transaction that changes something. Raises StateAccessError."""
        response = await self.change("change_state", request, ChangeStateResponse)
        self._confirmed_revision = max(self._confirmed_revision, response.revision)
        return response

    async def change(self, method: str, request: Change, expected: type[W]) -> W:
        """Like ``call``, for a change; waits for its turn."""
        self._changing += 1
        try:
            # The call has a time-out of its own.
            limit = time_limit(TIMEOUT) if self._changes.locked() else nullcontext()
            async with limit, self._changes:
                if self._changing > CROWD and isinstance(request, ChangeStateRequest):
                    request = replace(request, is_crowded=True)
                return await self.call(method, request, expected)
        except TimeoutError:
            text = "too many changes of shared state are waiting for the controllers"
            raise StateAccessError(ErrorCode.REQUEST_TIMED_OUT, text) from None
        finally:
            self._changing -= 1

    async def current(self, everywhere: Sequence[str] = ()) -> MetadataImage:
        """Metadata with everything that was committed before this call (linearizable reads).

        ``everywhere``: names of locks, whose older tokens no broker accepts when this returns.

        Raises:
            StateAccessError: the controllers did not confirm it in time.
        """
        deadline = self._clock.monotonic() + TIMEOUT
        if everywhere:
            index = await self._confirm((), everywhere)
        else:
            index = await self._confirmations.ask(None)
        image = await self._applied_by(deadline, lambda image: image.index >= index)
        if everywhere and image.index > index:
            # A lock's owner may have left since then, and other brokers still accept its token.
            await self._confirm((), everywhere)
        return image

    async def _applied_by(
        self, deadline: float, has_it: Callable[[MetadataImage], bool]
    ) -> MetadataImage:
        while not has_it(self._image):
            try:
                await self._applied.wait(max(0.0, deadline - self._clock.monotonic()))
            except TimeoutError:
                text = "this broker timed out while catching up with the latest metadata"
                raise StateAccessError(ErrorCode.REQUEST_TIMED_OUT, text) from None
        return self._image

    async def wait_for_fencing(self, revision: int, locks: Sequence[str]) -> None:
        """Return when no broker accepts an older token of these locks than ``revision``.

        Raises:
            StateAccessError: that is not certain in time.
        """
        deadline = self._clock.monotonic() + TIMEOUT
        await self._applied_by(deadline, lambda image: state_of(image).revision >= revision)
        if self.has_fenced_topic(locks):
            await self.current(locks)

    def has_fenced_topic(self, locks: Iterable[str]) -> bool:
        """Whether a topic names one of these locks in ``fencing.lock``.

        Then the next owner must wait until all brokers know that the last one has left
        (``current``). Otherwise, it is enough that this broker knows.
        """
        return not self._fencing_locks.among(self._image.configs).isdisjoint(locks)

    async def renew(self, session_id: int, principal: str) -> int | None:
        """Renew a session; returns its time to live in ms, or None if it has ended.

        Raises:
            StateAccessError: it may have been renewed, or not.
        """
        return (await self._renewals.ask((session_id, principal))).get(session_id)

    async def remaining(self) -> dict[int, int]:
        """How many milliseconds each session has left, by its id. Raises StateAccessError."""
        return await self._lists.ask(None)

    async def _list(self, _: Sequence[None]) -> dict[int, int]:
        request = StateSessionsRequest()
        return dict((await self.call("state_sessions", request, StateSessionsResponse)).sessions)

    async def _confirm(self, _: Sequence[None], everywhere: Iterable[str] = ()) -> int:
        request = ConfirmStateRequest(tuple(everywhere))
        response = await self.call("confirm_state", request, ConfirmStateResponse)
        if response.error:
            raise StateAccessError(ErrorCode(response.error), response.message)
        return response.index

    async def _renew(self, sessions: Sequence[tuple[int, str]]) -> dict[int, int]:
        renewed: dict[int, int] = {}
        for start in range(0, len(sessions), RENEWED_MAX):
            request = RenewStateSessionsRequest(tuple(sessions[start : start + RENEWED_MAX]))
            response = await self.call("renew_state_sessions", request, RenewStateSessionsResponse)
            renewed |= response.sessions
        return renewed
