"""Keeps a client's metadata up to date.

The metadata is refreshed on demand, after an error or for an unknown topic, and at a certain age.
"""

from __future__ import annotations

import asyncio
import logging
import random
import uuid
from collections import deque
from collections.abc import Callable, Coroutine, Iterable
from contextlib import suppress
from dataclasses import dataclass
from typing import TypeVar

from pegel.cluster.cancelled_tasks import cancelled_request
from pegel.cluster.metadata_cache import EPOCHS_COUNT_FROM, NOT_THERE, ClusterView, Topic
from pegel.cluster.network.backoff import retry_pause
from pegel.cluster.network.hedge import ask_hedged
from pegel.cluster.network.pool import CONTROL, ConnectionPool, Endpoint, ask
from pegel.cluster.outage import Outage
from pegel.cluster.reachability import Reachability
from pegel.cluster.request_splitting import in_portions
from pegel.config import ClientOptions
from pegel.errors import (
    AuthenticationError,
    ClosedError,
    ConnectionFailedError,
    PegelError,
    TopicNotFoundError,
    UnsupportedVersionError,
    broker_error,
    check_result,
    is_shut_out,
)
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic, MetadataResponse
from pegel.runtime import Clock
from pegel.runtime.scheduling.timeouts import retrieve, time_limit
from pegel.text.plurals import CREATE_TOPIC, span
from pegel.types import check_topic_name

T = TypeVar("T")

_log = logging.getLogger("pegel.cluster")

_ATTEMPT_TIMEOUT = 5.0
# On a distant link, an attempt may take this many round trips, so that it survives a lost packet.
_ATTEMPT_ROUND_TRIPS, _ATTEMPT_TIMEOUT_MAX = 8, 15.0
# After this many rounds in which every broker closed the connection, a client that never got a
# response gives up.
_SHUT_OUT_AFTER = 5
# Minimum interval between refreshes on behalf of all callers.
_MIN_INTERVAL = 0.02
# Seconds for which to keep trusting a broker whose metadata does not resolve errors; an election
# takes less time than this.
_DOUBT = 2.0
# Seconds for which a broker that did not respond is asked last; by then, a hung one is not listed.
_SUSPECTED = 10.0


@dataclass(slots=True)
class KnownBrokers:
    """The latest list of brokers in any response, for when the bootstrap brokers are gone.

    All event loops of a client share this object, so its attributes are only ever replaced.
    """

    endpoints: tuple[Endpoint, ...] = ()
    learned_at: float = float("-inf")


class Metadata:
    """Keeps a ``ClusterView`` up to date. All waits are limited by the caller's time-out."""

    def __init__(
        self,
        bootstrap: tuple[tuple[str, int], ...],
        pool: ConnectionPool,
        clock: Clock,
        rng: random.Random,
        options: ClientOptions,
        known_brokers: KnownBrokers | None = None,
    ) -> None:
        self.view = ClusterView()
        self.known_brokers = known_brokers or KnownBrokers()
        self._reachability = Reachability(self.view, pool, clock)
        # The authentication error of the last refresh, if the cluster rejects this client.
        self.refused: AuthenticationError | None = None
        # Why the last refresh failed; ``None`` if it succeeded.
        self.trouble: BaseException | None = None
        self.outage: Outage | None = None  # is told the result of each attempt to reach a broker
        self._shut_out = 0
        self._bootstrap = [Endpoint(-1 - i, *address) for i, address in enumerate(bootstrap)]
        self._pool, self._clock, self._random, self._options = pool, clock, rng, options
        pool.on_wrong_broker = self._rebootstrap
        self._is_rebootstrapping = False
        self._wanted: dict[str, None] = {}
        self._creating: set[str] = set()
        self._refreshing: asyncio.Task[None] | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._refresh_at = 0.0  # loop time; not every loop's timer handle has it
        self._last_success = float("-inf")
        self.last_start = float("-inf")
        self._failures = 0
        # The broker that responded last, and the period in which its metadata has been of no help.
        self._told_by: tuple[str, int] | None = None
        self._suspected_until: dict[tuple[str, int], float] = {}
        self._in_vain_since = self._in_vain_until = float("-inf")
        self._listeners: list[Callable[[], None]] = []
        self._closed = False
        # Durations of the last two exchanges, in seconds. The shorter counts, so that a single slow
        # exchange is ignored.
        self._round_trips: deque[float] = deque(maxlen=2)

    @property
    def round_trip(self) -> float:
        """Seconds that an exchange with a broker usually takes; 0 before the first one."""
        return min(self._round_trips, default=0.0)

    def listen(self, listener: Callable[[], None]) -> None:
        """Call ``listener`` after each change of the view, and when authentication fails."""
        self._listeners.append(listener)

    def unlisten(self, listener: Callable[[], None]) -> None:
        self._listeners.remove(listener)

    def notify(self) -> None:
        for listener in list(self._listeners):
            listener()

    async def topic(
        self,
        name: str,
        *,
        timeout: float | None = None,
        spent: float = 0.0,
        create: bool = False,
        needs: str = "describe",
        partition: int = 0,
    ) -> Topic:
        """The topic, once it is known.

        Args:
            timeout: in seconds. If shorter than ``topic_grace``, it also limits the wait for an
                unknown topic.
            spent: the seconds of ``timeout`` that the caller has already used.
            create: let the broker create the topic, if auto-creation is enabled there.
            needs: the operation to name in the error if access is denied.
            partition: if the cached topic lacks this partition, a broker is asked once more. The
                caller has to check the result.

        Raises:
            TypeError: the name is not a string.
            TopicNotFoundError: the topic stays unknown for ``topic_grace`` seconds.
            BrokerError: the name is invalid, or this client is not authorized.
            ConnectionFailedError, RequestTimeoutError: no broker responds.
            AuthenticationError: the cluster rejects this client's credentials.
            UnsupportedVersionError: all brokers are too old for this client.
        """
        known = self.view.topics.get(name)
        if known is not None and partition < len(known.partitions):
            return known
        outdated = self._refreshing  # its response may predate the partition
        options = self._options
        total_timeout = options.request_timeout if timeout is None else timeout
        deadline = self._clock.monotonic() + total_timeout - spent
        grace_ends = min(deadline, self._clock.monotonic() + options.topic_grace)
        attempts = 0
        said: ErrorCode | None = None  # the broker's error during this call
        may_create = True
        while True:
            self.want((name,))  # repeated, since another caller that gave up may have removed it
            if create:
                self._creating.add(name)
            error: PegelError | None = None
            is_new = outdated is None or self._refreshing is not outdated
            try:
                left = max(0.001, deadline - self._clock.monotonic())
                await self.refresh(timeout=left, total_timeout=total_timeout)
                said = self.view.topic_errors.get(name)
            except PegelError as caught:
                error = caught
            known = self.view.topics.get(name)
            is_refreshed = is_new and error is None
            if known is not None and (is_refreshed or partition < len(known.partitions)):
                return known
            now = self._clock.monotonic()
            shut_out = isinstance(
                error, ClosedError | AuthenticationError | UnsupportedVersionError
            )
            if create and error is None and said is ErrorCode.TOPIC_AUTHORIZATION_FAILED:
                create, may_create = False, False  # find out whether it exists
                self._creating.discard(name)
                continue
            if said in NOT_THERE and not may_create:
                said, needs = ErrorCode.TOPIC_AUTHORIZATION_FAILED, "create"
            if said is not None and not shut_out:
                final = not said.retriable or (said in NOT_THERE and now >= grace_ends)
                # If a broker has said that the topic does not exist, a final failed request does
                # not change that.
                known_by_now = error is None or said in NOT_THERE
                if (now >= deadline and known_by_now) or (final and error is None):
                    self._wanted.pop(name, None)
                    self._creating.discard(name)
                    raise self._topic_error(name, said, needs)
            if shut_out or now >= deadline or self.stays_out(self._shut_out):
                raise error or ConnectionFailedError(f"no metadata for topic {name!r} came in time")
            pause = retry_pause(
                attempts, options.retry_backoff, options.retry_backoff_max, self._random
            )
            attempts += 1
            await asyncio.sleep(min(pause, deadline - now))

    def want(self, names: Iterable[str]) -> None:
        """Include these topics in every refresh from now on, if they exist.

        Call this before asking for many topics one by one. Otherwise each of them causes a refresh
        of all the earlier ones.

        Raises:
            TypeError: a name is not a string; every later refresh would ask for it.
        """
        names = list(names)
        for name in names:
            check_topic_name(name)
        self._wanted.update(dict.fromkeys(names))

    def unknown(self, name: str, waited: float, *, needs: str = "describe") -> PegelError:
        """The error for a topic that was not described within ``waited`` seconds."""
        code = self.view.topic_errors.get(name)
        return self.no_answer(waited) if code is None else self._topic_error(name, code, needs)

    def _topic_error(self, name: str, code: ErrorCode, needs: str) -> PegelError:
        if code in NOT_THERE:
            error = TopicNotFoundError(f"there is no topic {name!r}; {CREATE_TOPIC}", code)
            error._missing_topic = name
            return error
        self._pool.name_user()
        return broker_error(code, f"topic {name!r}", needs=needs, name=name)

    def no_answer(self, waited: float) -> ConnectionFailedError:
        """The error for a caller that waited this many seconds for any broker."""
        if isinstance(self.trouble, ConnectionFailedError) and self.trouble._attempts:
            attempts = self.trouble._attempts
        else:
            # While one address is silent, the errors of the others have not been raised yet.
            failures = filter(None, map(self._pool.failure, self._bootstrap))
            reason = self.trouble or next((failure.reason for failure in failures), None)
            why = "" if reason is None else f": {reason}"
            attempts = f"tried {self._addresses()}{why}"
        within = span(max(waited, 0))
        return ConnectionFailedError(f"no broker answered within {within}; {attempts}")

    def stays_out(self, refusals: int) -> bool:
        """Whether to give up after this many refusals; only if no broker has ever responded."""
        return self._last_success == float("-inf") and refusals >= _SHUT_OUT_AFTER

    async def refresh(
        self, *, timeout: float | None = None, total_timeout: float | None = None
    ) -> None:
        """Refresh now, or wait for a refresh that is already in progress.

        Args:
            total_timeout: seconds that the caller waits in total, of which ``timeout`` is left.

        Raises:
            ConnectionFailedError, RequestTimeoutError: no broker responds; names the addresses.
        """
        if self._closed:
            raise ClosedError("the client is closed")
        self._pool.check_loop()
        wanted = tuple(self._wanted)
        while True:
            task = self._refreshing or self._start()
            asked = self._asking
            wait = self._options.request_timeout if timeout is None else timeout
            try:
                async with time_limit(wait):
                    await asyncio.wait([task])
            except TimeoutError:
                raise self.no_answer(total_timeout or wait) from None
            if task.cancelled():
                if self._closed:
                    raise ClosedError("the client is closed")
                raise cancelled_request()
            task.result()
            # No refresh would ever ask for a topic that another caller has given up meanwhile.
            if asked is None or all(name in asked or name not in self._wanted for name in wanted):
                return

    def request_refresh(self) -> None:
        """Refresh soon; many calls at a time cause only one refresh."""
        now = self._clock.monotonic()
        if now - self._in_vain_until > _DOUBT:
            self._in_vain_since = now
        self._in_vain_until = now
        if self._closed or self._refreshing is not None:
            return
        pause = _MIN_INTERVAL
        if self._failures:
            options = self._options
            pause = retry_pause(
                self._failures - 1, options.retry_backoff, options.retry_backoff_max, self._random
            )
        delay = self.last_start + pause - now
        if delay <= 0:
            self._start()
        else:
            self.refresh_within(delay)

    def refresh_if_older(self, seconds: float) -> None:
        """Refresh in the background, unless a refresh has begun within the last ``seconds``."""
        is_old = self._clock.monotonic() - self.last_start >= seconds
        if is_old and not self._closed and self._refreshing is None:
            self._start()

    async def close(self) -> None:
        self._closed = True
        if self._timer is not None:
            self._timer.cancel()
        if self._refreshing is not None:
            self._refreshing.cancel()
            await asyncio.wait([self._refreshing])

    def refresh_within(self, seconds: float) -> None:
        now = self._clock.monotonic()
        when = now + seconds
        if self._timer is not None:
            if not self._timer.cancelled() and now <= self._refresh_at <= when:
                return
            self._timer.cancel()
        self._timer = asyncio.get_running_loop().call_later(seconds, self._on_timer)
        self._refresh_at = when

    def _on_timer(self) -> None:
        self._timer = None
        if not self._closed and self._refreshing is None:
            self._start()

    def _start(self) -> asyncio.Task[None]:
        self.last_start = self._clock.monotonic()
        self._asking: frozenset[str] | None = frozenset(self._wanted)
        task = asyncio.get_running_loop().create_task(self._refresh())
        self._refreshing = task
        task.add_done_callback(self._on_refreshed)
        return task

    def _on_refreshed(self, task: asyncio.Task[None]) -> None:
        self._refreshing = None
        if self._closed:
            retrieve(task)
            return
        if task.cancelled():  # by other code
            self.refresh_within(self._options.retry_backoff_max)
            return
        error = task.exception()
        self.trouble = error
        if error is not None:
            self._failures += 1
            self._reachability.on_refresh_failed()
            if self.outage is not None:
                self.outage.on_failure(error, self._clock.monotonic())
            shut = is_shut_out(error)
            self._shut_out = self._shut_out + 1 if shut else 0
            if isinstance(error, AuthenticationError):
                self.refused = error
                self.notify()  # whoever waits for a leader waits in vain
            if self._last_success != float("-inf"):
                self.request_refresh()
            return
        self._failures = self._shut_out = 0
        self.refused = None
        self._last_success = self._clock.monotonic()
        if self.outage is not None:
            self.outage.on_success(self._last_success)
        self._reachability.on_refreshed()
        self.refresh_within(self._options.metadata_max_age)
        self.notify()

    async def _refresh(self) -> None:
        creating = self._creating & self._wanted.keys()  # asked separately: do not recreate others
        asking = [(names, False) for names in in_portions(sorted(self._wanted.keys() - creating))]
        asking += [(names, True) for names in in_portions(sorted(creating))]
        for names, create in asking or [([], False)]:
            topics = [MetadataRequestTopic(name=n) for n in names]
            request = MetadataRequest(topics=topics, allow_auto_topic_creation=create)
            response, version = await self._ask_any(request)
            self.view.apply(response, epochs_count=version >= EPOCHS_COUNT_FROM)
            self._creating -= self.view.topics.keys()  # only once: a topic may be deleted later

    async def fetch(
        self,
        topics: Iterable[str] | None,
        *,
        timeout: float,
        only_sure_epochs: bool = False,
        wants_async: bool = False,
    ) -> MetadataResponse:
        """Describe ``topics`` (``None``: all) once, without adding them to the view.

        Args:
            only_sure_epochs: leader epochs that may be stale (``EPOCHS_COUNT_FROM``) become -1.
            wants_async: have Pegel's brokers name the asynchronous brokers and replicas.

        Raises:
            ConnectionFailedError: no broker responds.
        """
        portions: list[list[str] | None] = [None] if topics is None else [*in_portions(topics)]
        described: MetadataResponse | None = None
        try:
            async with time_limit(timeout):
                for portion in portions or [[]]:
                    wanted = None
                    if portion is not None:
                        wanted = [MetadataRequestTopic(name=n) for n in portion]
                    answer, version = await self._ask_any(
                        MetadataRequest(
                            topics=wanted, allow_auto_topic_creation=False, wants_async=wants_async
                        )
                    )
                    if only_sure_epochs and version < EPOCHS_COUNT_FROM:
                        for partition in (p for t in answer.topics for p in t.partitions):
                            partition.leader_epoch = -1
                    if described is None:
                        described = answer
                    else:
                        described.topics += answer.topics
        except TimeoutError:
            raise self.no_answer(timeout) from None
        assert described is not None
        return described

    def remember(self, brokers: Iterable[Endpoint]) -> None:
        """Ask these brokers too, after those of the view and the bootstrap addresses."""
        if endpoints := tuple(brokers):
            self.known_brokers.endpoints = endpoints
            self.known_brokers.learned_at = self._clock.monotonic()

    async def discover(self, endpoint: Endpoint, purpose: str, timeout: float) -> None:
        """Ask this broker which others there are, unless that is known. Raises PegelError.

        A client that uses no topic, but only groups or locks, has no other reason to ask.
        """
        age = self._clock.monotonic() - self.known_brokers.learned_at
        if age >= self._options.metadata_max_age:
            request = MetadataRequest(topics=[], allow_auto_topic_creation=False)
            with suppress(UnsupportedVersionError):
                response = await self._pool.ask(
                    endpoint, request, MetadataResponse, purpose=purpose, timeout=timeout
                )
                self._learn_brokers(response)

    def _learn_brokers(self, response: MetadataResponse) -> None:
        self.remember(Endpoint(b.node_id, b.host, b.port) for b in response.brokers)
        before, self._pool.cluster_id = self._pool.cluster_id, response.cluster_id or ""
        if before and response.cluster_id and before != response.cluster_id:
            _log.warning(
                "the brokers now belong to cluster %s instead of cluster %s; this client continues "
                "with the new cluster",
                response.cluster_id,
                before,
            )
        self._is_rebootstrapping = False

    def _rebootstrap(self) -> None:
        """Ask the bootstrap addresses too, where any broker may answer.

        A broker has rejected a connection that was meant for another. Perhaps a new cluster runs
        at the same addresses, and then every known broker is rejected.
        """
        self._is_rebootstrapping = True
        self.request_refresh()

    async def learn(self, topic_ids: Iterable[uuid.UUID], *, timeout: float) -> None:
        """Add topics to the view that are known by their ids only; unknown ones are left out.

        Raises:
            ConnectionFailedError: no broker responds.
        """
        try:
            async with time_limit(timeout):
                for portion in in_portions(topic_ids):
                    topics = [MetadataRequestTopic(topic_id=i, name=None) for i in portion]
                    request = MetadataRequest(topics=topics, allow_auto_topic_creation=False)
                    response, _ = await self._ask_any(request)
                    self.view.apply(response)
        except TimeoutError:
            raise self.no_answer(timeout) from None
        self.notify()

    async def _ask_any(self, request: MetadataRequest) -> tuple[MetadataResponse, int]:
        """The first response, and its version."""
        return await self.ask_hedged(lambda endpoint: self._ask_one(endpoint, request))

    async def ask_hedged(self, ask: Callable[[Endpoint], Coroutine[None, None, T]]) -> T:
        """The first response (see ``hedge``); only for requests without effects."""
        self._pool.check_loop()
        return await ask_hedged(self.endpoints(is_hedged=True), ask)

    async def _ask_one(
        self, endpoint: Endpoint, request: MetadataRequest
    ) -> tuple[MetadataResponse, int]:
        needed = _ATTEMPT_ROUND_TRIPS * self.round_trip
        timeout = min(max(_ATTEMPT_TIMEOUT, needed), _ATTEMPT_TIMEOUT_MAX)
        began, is_connected = self._clock.monotonic(), self._pool.ready(endpoint) is not None
        if self._pool.greeted:
            connection, _ = await self._pool.reach(endpoint, timeout=timeout)
        else:  # a first connection may need several attempts, within ``connect_timeout``
            connection = await self._pool.get(endpoint)
        if not self._round_trips and not is_connected:  # connecting takes a round trip too
            self._round_trips.append(self._clock.monotonic() - began)
        version = connection.version_for(ApiKey.METADATA)
        began = self._clock.monotonic()
        response = await ask(connection, request, MetadataResponse, timeout=timeout)
        self._round_trips.append(self._clock.monotonic() - began)
        check_result(response, f"metadata from {endpoint}")
        self._told_by = endpoint.host, endpoint.port
        self._learn_brokers(response)
        if endpoint.node_id < 0 and response.brokers:
            # From now on, its advertised address is used; the other connection would stay idle.
            self._pool.retire(endpoint.node_id, CONTROL)
        return response, version

    def suspect(self, broker: Endpoint) -> None:
        """Mark a broker that has not responded: its other connections may only look healthy."""
        self._suspected_until[broker.host, broker.port] = self._clock.monotonic() + _SUSPECTED

    def is_suspected(self, broker: Endpoint) -> bool:
        until = self._suspected_until.get((broker.host, broker.port))
        return until is not None and self._clock.monotonic() < until

    def controller(self) -> Endpoint | None:
        """The broker that is named as the controller, unless it is suspected."""
        broker = self.view.brokers.get(self.view.controller_id)
        return None if broker is None or self.is_suspected(broker) else broker

    def endpoints(self, purpose: str = CONTROL, *, is_hedged: bool = False) -> list[Endpoint]:
        """All brokers, in the order in which to ask them: connected, untried, then those that fail.

        Brokers with an idle connection for ``purpose`` come first. If a connection has unanswered
        requests, its broker may be hanging.

        If the metadata has been of no help for a while, the broker that sent it last is not asked
        first: one that is cut off from the others keeps returning old metadata. A hedged request
        loses little time on a dead broker, so it even prefers those that failed: they may be back.
        """
        doubted = self._told_by if self._in_vain_until - self._in_vain_since > _DOUBT else None
        known = [self.view.brokers[n] for n in sorted(self.view.brokers)]
        self._random.shuffle(known)
        addresses = set() if self._is_rebootstrapping else {(e.host, e.port) for e in known}
        known += [e for e in self._bootstrap if (e.host, e.port) not in addresses]
        addresses = {(e.host, e.port) for e in known}
        known += [
            e
            for e in self.known_brokers.endpoints
            if e.node_id not in self.view.brokers and (e.host, e.port) not in addresses
        ]
        pool = self._pool

        def rank(endpoint: Endpoint) -> int:
            if (endpoint.host, endpoint.port) == doubted:
                return 5 if is_hedged else 3
            if self.is_suspected(endpoint):
                return 3
            connection = pool.ready(endpoint, purpose)
            if connection is not None:
                return 2 if connection.in_flight and purpose != CONTROL else 0
            return 1 if pool.ready(endpoint) is not None else 4 if pool.is_failing(endpoint) else 2

        return sorted(known, key=rank)

    def _addresses(self) -> str:
        return ", ".join(str(e) for e in self.endpoints()[:5])
