"""Asks brokers about shared state, and sends changes again until their outcome is known."""

from __future__ import annotations

import asyncio
from typing import TypeVar

from pegel.arguments.checks import as_timeout
from pegel.cluster.cluster import Cluster
from pegel.cluster.network.pool import Endpoint
from pegel.cluster.unanswered import explain_silence, needing_controller
from pegel.errors import (
    BrokerError,
    PegelError,
    RequestTimeoutError,
    UnsupportedFeatureError,
    UnsupportedVersionError,
    broker_error,
    to_error_code,
)
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.state_session import StateSessionRequest, StateSessionResponse
from pegel.protocol.messages.state_transaction import (
    StateTransactionRequest,
    StateTransactionResponse,
)
from pegel.protocol.shared_state import OperationKind, SessionRequestKind

R = TypeVar("R", StateTransactionResponse, StateSessionResponse)

# The name of its connections: a change may wait for a quorum, and nothing else should wait for it.
_PURPOSE = "state"
# The same for reads that may be large: these wait for those of other clients.
_LARGE_READS = "state ranges"
# Controllers remember the outcome of a change for a little longer than this after it was sent.
REPEATABLE = 14.0
# How long one broker may take before the next one is asked. One that is cut off from the
# controllers responds later than this, with an error.
ATTEMPT_TIMEOUT = 3.0
# The same for the node of the active controller: if it hangs, the others replace it in about this
# time. And for how long changes go to other brokers after it has failed, or has had too many.
CONTROLLER_TIMEOUT = 1.0
CONTROLLER_AVOIDED = 5.0
# If that node dies, nothing can change until another controller is elected, and that would take
# longer if all programs connected to the other nodes at once.
ELECTION_TIME = 0.05
_SHORTEST = 0.001
_ID_BYTES = 16
# Nothing was changed. A cluster that has just started does not offer shared state yet.
_REFUSED = {ErrorCode.THROTTLING_QUOTA_EXCEEDED, ErrorCode.UNSUPPORTED_VERSION}
NOT_OFFERED = (
    "this cluster does not support locks, elections and shared state: they need Pegel brokers of a "
    "release that has them"
)


class StateRequests:
    """Sends requests about shared state to whichever broker responds.

    Changes go to the node of the active controller first: any other would only pass them on.
    """

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._avoided_until = float("-inf")

    async def transact(
        self, request: StateTransactionRequest, what: str, timeout: float | None = None
    ) -> StateTransactionResponse:
        """Carry out a transaction once; ``what`` names its subject in errors.

        Raises:
            RequestTimeoutError: no response in time; a change may still take effect.
            PegelError: it was refused.
        """
        first = self._controller() if _is_change(request) else None
        try:
            return await self._ask(request, StateTransactionResponse, what, timeout, first)
        except PegelError as error:
            operations = (*request.success, *request.failure)
            may_change = any(one.kind != OperationKind.GET for one in operations)
            explain_silence(self._cluster, error, is_change=may_change)
            raise

    async def session(
        self, request: StateSessionRequest, what: str, timeout: float | None = None
    ) -> StateSessionResponse:
        """Open, close or list sessions. Raises PegelError, as ``transact``."""
        with needing_controller(self._cluster, is_change=request.kind != SessionRequestKind.LIST):
            return await self._ask(request, StateSessionResponse, what, timeout)

    def _controller(self) -> Endpoint | None:
        """The node of the active controller, unless another broker may respond sooner."""
        cluster, endpoint = self._cluster, self._cluster.metadata.controller()
        if endpoint is None or cluster.clock.monotonic() < self._avoided_until:
            return None
        connection = cluster.pool.ready(endpoint, _PURPOSE)
        if connection is None:
            return None if cluster.pool.is_failing(endpoint) else endpoint
        return None if connection.in_flight else endpoint

    def _avoid(self, controller: Endpoint) -> None:
        self._cluster.pool.retire(controller.node_id, _PURPOSE)  # or ``ask_any`` would prefer it
        self._avoided_until = self._cluster.clock.monotonic() + CONTROLLER_AVOIDED

    async def _on_controller_failed(self, endpoint: Endpoint, deadline: float) -> None:
        cluster = self._cluster
        self._avoid(endpoint)
        cluster.metadata.suspect(endpoint)
        if not cluster.pool.is_failing(endpoint):  # it was there until now
            left = deadline - cluster.clock.monotonic()
            await asyncio.sleep(min(left / 2, ELECTION_TIME * cluster.random.uniform(1, 2)))
        cluster.metadata.request_refresh()

    async def _ask(
        self,
        request: StateTransactionRequest | StateSessionRequest,
        response_type: type[R],
        what: str,
        timeout: float | None,
        first: Endpoint | None = None,
    ) -> R:
        cluster, clock = self._cluster, self._cluster.clock
        wait = cluster.options.request_timeout if timeout is None else as_timeout(timeout)
        started = clock.monotonic()
        deadline = started + wait
        repeatable_until, attempts = started + REPEATABLE, 0
        # Never another one: a broker that has not responded may still pass on the first attempt.
        request.request_id = cluster.random.randbytes(_ID_BYTES)
        learn_brokers(cluster)
        avoided: Endpoint | None = None
        purpose = _LARGE_READS if _may_be_large(request) else _PURPOSE
        while True:
            ends = min(deadline, repeatable_until)
            try:
                if first is not None:
                    response = await cluster.pool.ask(
                        first,
                        request,
                        response_type,
                        purpose=_PURPOSE,
                        timeout=min(max(_SHORTEST, wait), CONTROLLER_TIMEOUT),
                    )
                else:
                    response = await cluster.ask_any(
                        request,
                        response_type,
                        purpose=purpose,
                        attempt_timeout=ATTEMPT_TIMEOUT,
                        last=avoided,
                        timeout=max(_SHORTEST, ends - clock.monotonic()),
                    )
            except UnsupportedVersionError:
                raise UnsupportedFeatureError(NOT_OFFERED) from None
            except PegelError as failure:
                if first is None or not failure.retriable:
                    raise
                await self._on_controller_failed(first, deadline)
                if clock.monotonic() + _SHORTEST >= deadline:
                    raise
                first, avoided = None, first
                continue
            code = response.error_code
            if not code:
                if avoided is not None and cluster.metadata.is_suspected(avoided):
                    cluster.metadata.request_refresh()  # another controller may be active by now
                return response
            error = state_error(code, what, response.error_message)
            if first is not None and code == ErrorCode.THROTTLING_QUOTA_EXCEEDED:
                self._avoid(first)
                avoided = first
            first = None
            if code in _REFUSED:
                ends, repeatable_until = deadline, clock.monotonic() + REPEATABLE
            if code == ErrorCode.UNSUPPORTED_VERSION:
                ends = min(deadline, started + cluster.options.topic_grace)
            pause = max(response.throttle_time_ms / 1000, cluster.retry_pause(attempts))
            if not error.retriable or clock.monotonic() + pause >= ends:
                raise error
            await asyncio.sleep(pause)
            attempts += 1


def _is_change(request: StateTransactionRequest) -> bool:
    return any(operation.kind != OperationKind.GET for operation in request.success)


def _may_be_large(request: StateTransactionRequest | StateSessionRequest) -> bool:
    if isinstance(request, StateSessionRequest):
        return request.kind == SessionRequestKind.LIST
    is_wide = any(one.range_end is not None and one.limit != 1 for one in request.success)
    return is_wide and not _is_change(request)


def learn_brokers(cluster: Cluster) -> None:
    """Until the metadata is known, only the brokers in the bootstrap addresses can be asked."""
    if not cluster.metadata.view.brokers:
        cluster.metadata.request_refresh()


def state_error(code: int, what: str, message: str | None) -> PegelError:
    """The error for a response about shared state."""
    known = to_error_code(code)
    if known is ErrorCode.UNSUPPORTED_VERSION:
        error: PegelError = BrokerError(f"{what}: {message or NOT_OFFERED}", known, retriable=True)
    elif known is ErrorCode.REQUEST_TIMED_OUT:
        error = RequestTimeoutError(
            f"{what}: the controllers did not confirm it in time, so it may or may not have taken "
            "effect: read it again, or look at `pegel cluster health` "
            f"({(message or '').rstrip('.')})"
        )
    else:
        error = broker_error(code, what, message)
        error.retriable = known in {
            ErrorCode.THROTTLING_QUOTA_EXCEEDED,
            ErrorCode.CONCURRENT_TRANSACTIONS,
        }
    return error
