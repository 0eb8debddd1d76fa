"""What all admin calls share: time-outs, and requests to the controller or to one broker."""

from __future__ import annotations

import asyncio
import functools
import inspect
from collections.abc import Callable, Coroutine, Iterator
from contextlib import contextmanager
from typing import Any, Concatenate, ParamSpec, TypeVar, cast

from pegel.arguments.checks import as_timeout
from pegel.arguments.integers import taking_ints
from pegel.cluster.cluster import Cluster
from pegel.cluster.unanswered import explain_silence
from pegel.errors import (
    BrokerError,
    PegelError,
    TopicNotFoundError,
    UnsupportedFeatureError,
    UnsupportedVersionError,
    broker_error,
    is_better_reason,
    is_shut_out,
)
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.schema import Message, Struct

M = TypeVar("M", bound=Message)
P = ParamSpec("P")
R = TypeVar("R")
S = TypeVar("S", bound="AdminBase")


def soon_known(
    method: Callable[Concatenate[S, P], Coroutine[Any, Any, R]],
) -> Callable[Concatenate[S, P], Coroutine[Any, Any, R]]:
    """Retry if the topic does not exist: in Apache Kafka, not every broker knows a new topic yet.

    The call is repeated for ``ClientOptions.topic_grace``.
    """

    @functools.wraps(method)
    async def call(self: S, *args: P.args, **settings: P.kwargs) -> R:
        cluster = self._cluster
        clock, total_timeout = cluster.clock, settings.get("timeout")
        started = clock.monotonic()
        ends = started + cluster.options.topic_grace
        if isinstance(total_timeout, int | float):
            ends = min(ends, started + total_timeout)
        attempts = 0
        while True:
            try:
                return await method(self, *args, **settings)
            except TopicNotFoundError:
                left = ends - clock.monotonic()
                if left <= 0:
                    raise
            await asyncio.sleep(min(left, cluster.retry_pause(attempts)))
            if isinstance(total_timeout, int | float):
                settings["timeout"] = max(0.001, started + total_timeout - clock.monotonic())
            attempts += 1

    return cast(Callable[Concatenate[S, P], Coroutine[Any, Any, R]], call)


def brokers_share_ms(timeout: float) -> int:
    """The broker's share of a call's time-out, in ms; its response then arrives in time."""
    return int(1000 * max(0.8 * timeout, timeout - 1.0))


@contextmanager
def only_in_pegel(otherwise: str) -> Iterator[None]:
    """Raise UnsupportedFeatureError with this message if the brokers do not know the request."""
    try:
        yield
    except UnsupportedVersionError:
        raise UnsupportedFeatureError(otherwise) from None


def _no_controller() -> BrokerError:
    return broker_error(ErrorCode.NOT_CONTROLLER, "the cluster", "no controller is active")


def _error_codes(result: Struct) -> Iterator[int]:
    """All error codes of a response, at any depth; those that mean success too."""
    for field in type(result).fields:
        if field.name == "error_code":
            yield getattr(result, field.name)
        elif field.is_array and field.element is not None:
            for part in getattr(result, field.name) or ():
                yield from _error_codes(part)


def _is_change(request: Message) -> bool:
    is_listing = request.api_key == ApiKey.LIST_PARTITION_REASSIGNMENTS
    return not (is_listing or getattr(request, "validate_only", False))


class AdminBase:
    """What the mixins of ``Admin`` need."""

    def __init_subclass__(cls) -> None:
        """Let every admin call take NumPy's integers, and the like, wherever it takes an int."""
        for name, method in list(vars(cls).items()):
            if inspect.iscoroutinefunction(method) and not name.startswith("_"):
                setattr(cls, name, taking_ints(method))

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        # A broker refused a request for the controller, so the others will too.
        self._finds_controller = False

    def _timeout(self, timeout: float | None) -> float:
        return self._cluster.options.request_timeout if timeout is None else as_timeout(timeout)

    async def _without_leader(self, name: str, timeout: float | None) -> set[int]:
        """The topic's partitions without a leader; none if the user cannot see the topic."""
        # A request that named a hidden topic would count as a denied one.
        response = await self._cluster.metadata.fetch(None, timeout=self._timeout(timeout))
        return {
            one.partition_index
            for topic in response.topics
            if topic.name == name
            for one in topic.partitions
            if one.leader_id < 0
        }

    async def _ask_controller(
        self,
        request: Message,
        response_type: type[M],
        *,
        timeout: float,
        attempt_timeout: float | None = None,
        min_version: int = 0,
    ) -> M:
        """Send a request that only the controller can handle.

        Any broker forwards it, except in clusters with ZooKeeper: there, the request must go to the
        broker that is currently the controller.

        Args:
            attempt_timeout: as in ``Cluster.ask_any``.

        Raises:
            BrokerError, ConnectionFailedError, RequestTimeoutError: no controller was found in
                time.
        """
        cluster, metadata = self._cluster, self._cluster.metadata
        clock = cluster.clock
        deadline = clock.monotonic() + timeout
        last: PegelError | None = None
        attempts = 0
        while (left := deadline - clock.monotonic()) > 0 or last is None:
            try:
                if not self._finds_controller:
                    response = await cluster.ask_any(
                        request,
                        response_type,
                        timeout=left,
                        attempt_timeout=attempt_timeout,
                        min_version=min_version,
                    )
                else:
                    if attempts or metadata.view.controller_id not in metadata.view.brokers:
                        await metadata.refresh(timeout=left)
                    controller = metadata.view.brokers.get(metadata.view.controller_id)
                    if controller is None:
                        raise _no_controller()
                    left = deadline - clock.monotonic()
                    response = await cluster.pool.ask(
                        controller, request, response_type, timeout=left, min_version=min_version
                    )
                codes = list(_error_codes(response))
                if codes == [ErrorCode.THROTTLING_QUOTA_EXCEEDED]:  # nothing was changed (KIP-599)
                    pause = getattr(response, "throttle_time_ms", 0) / 1000
                    if pause >= deadline - clock.monotonic():
                        return response
                    await asyncio.sleep(pause)
                    continue
                if ErrorCode.NOT_CONTROLLER not in codes:
                    return response
                self._finds_controller = True
                last = _no_controller()
            except PegelError as error:
                if not error.retriable or (is_shut_out(error) and not self._finds_controller):
                    raise
                if is_better_reason(error, last, left=left, timeout=timeout):
                    last = error
            if attempts:
                pause = cluster.retry_pause(attempts)
                await asyncio.sleep(max(0.0, min(pause, deadline - clock.monotonic())))
            attempts += 1
        explain_silence(cluster, last, is_change=_is_change(request))
        raise last

    async def _ask_broker(
        self, node_id: int | None, request: Message, response_type: type[M], timeout: float
    ) -> M:
        """Send one request to the broker with this id; with ``None``, to any that responds."""
        if node_id is None:
            return await self._cluster.ask_any(
                request, response_type, timeout=timeout, attempt_timeout=timeout / 3
            )
        metadata = self._cluster.metadata
        if node_id not in metadata.view.brokers:
            await metadata.refresh(timeout=timeout)
        endpoint = metadata.view.brokers.get(node_id)
        if endpoint is None:
            known = ", ".join(map(str, sorted(metadata.view.brokers)))
            raise PegelError(f"there is no live broker {node_id}; the live ones are {known}")
        return await self._cluster.pool.ask(endpoint, request, response_type, timeout=timeout)
