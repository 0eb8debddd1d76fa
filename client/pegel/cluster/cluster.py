"""What the parts of one client share: connections, metadata, clock and options."""

from __future__ import annotations

import asyncio
import random
from collections.abc import Collection, Coroutine
from contextlib import suppress
from typing import Any, TypeVar

from pegel.cluster.metadata import KnownBrokers, Metadata
from pegel.cluster.network.backoff import retry_pause
from pegel.cluster.network.connection import NEVER_LATE
from pegel.cluster.network.hedge import ask_hedged
from pegel.cluster.network.pool import CONTROL, ConnectionPool, Endpoint
from pegel.cluster.outbox import Outbox
from pegel.config import ClientOptions
from pegel.errors import (
    EncryptionError,
    PegelError,
    RequestTimeoutError,
    is_better_reason,
    is_shut_out,
    to_error_code,
)
from pegel.protocol.messages.metadata import MetadataRequest, MetadataResponse
from pegel.protocol.schema import Message
from pegel.runtime import Clock, Network
from pegel.runtime.scheduling.timeouts import expire_in, time_limit, unless
from pegel.runtime.tls.encryption import EncryptedNetwork
from pegel.security.tls import client_contexts
from pegel.types import TopicPartition

M = TypeVar("M", bound=Message)
T = TypeVar("T")

# Allowed age of the metadata, as a share of the time for which a broker has not responded.
_DOUBT_SHARE = 0.03


class Cluster:
    """A client's connections to one cluster, and its metadata."""

    def __init__(
        self,
        bootstrap: tuple[tuple[str, int], ...],
        *,
        network: Network,
        clock: Clock,
        rng: random.Random,
        options: ClientOptions,
        known_brokers: KnownBrokers | None = None,
    ) -> None:
        """Raises ValueError if a file named in ``options.tls`` cannot be used."""
        self.clock, self.random, self.options = clock, rng, options
        if options.tls is not None and not isinstance(network, EncryptedNetwork):
            network = EncryptedNetwork(network, to_connect=client_contexts(options.tls))
        self.network = network  # encrypted if ``options.tls`` says so
        self.pool = ConnectionPool(network, clock, rng, options)
        self.metadata = Metadata(bootstrap, self.pool, clock, rng, options, known_brokers)
        self.outbox = Outbox()
        # By API key: the broker whose latest response to ``ask_any`` was a retriable error.
        self._refused_by: dict[int, Endpoint] = {}

    async def ask_any(
        self,
        request: Message,
        response_type: type[M],
        *,
        timeout: float | None = None,
        attempt_timeout: float | None = None,
        min_version: int = 0,
        purpose: str = CONTROL,
        last: Endpoint | None = None,
    ) -> M:
        """Ask one broker after another until one responds.

        If the response has a retriable error, the caller decides whether to ask again, and such a
        request then goes to another broker first.

        Args:
            purpose: use separate connections of this name.
            last: ask this broker only after all others.
            min_version: older versions cannot express the request.
            attempt_timeout: seconds to wait for one broker before asking the next, so that one that
                hangs does not use up the time-out. Only for requests that may be repeated.

        Raises:
            ConnectionFailedError, RequestTimeoutError: no broker responded within the time-out.
            UnsupportedVersionError: the brokers do not support this API.
        """
        wait = self.options.request_timeout if timeout is None else timeout
        deadline = self.clock.monotonic() + wait
        last_error: PegelError | None = None
        attempts = 0
        shut_out = 0  # rounds in which every broker closed the connection at the first request
        while True:
            shut = True
            untrusted: EncryptionError | None = None
            endpoints = self.metadata.endpoints(purpose)
            if (refusing := self._refused_by.pop(request.api_key, None)) is not None:
                await self._next_one_first(endpoints, refusing, purpose, wait / 3)
            if last is not None:
                endpoints.sort(key=lambda endpoint: endpoint == last)
            if attempt_timeout is None:
                await self._answering_first(endpoints, deadline - self.clock.monotonic())
            for endpoint in endpoints:
                left = deadline - self.clock.monotonic()
                if left <= 0:
                    break
                turn = left if attempt_timeout is None else min(left, attempt_timeout)
                try:
                    async with time_limit(turn) as limit:
                        if self.pool.ready(endpoint, purpose) is None:
                            # On a distant link, connecting would leave no time for the response.
                            await self.pool.get(endpoint, purpose)
                            turn = min(turn, deadline - self.clock.monotonic())
                            expire_in(limit, turn)
                        await self.metadata.discover(endpoint, purpose, turn)
                        response = await self.pool.ask(
                            endpoint,
                            request,
                            response_type,
                            purpose=purpose,
                            timeout=turn,
                            min_version=min_version,
                        )
                except TimeoutError:
                    shut = False
                    if request.api_key in NEVER_LATE:
                        self.pool.withdraw(endpoint.node_id, purpose)
                except EncryptionError as error:  # only this address may be wrong
                    untrusted = untrusted or error
                except PegelError as error:
                    if not error.retriable:
                        raise
                    shut &= is_shut_out(error)
                    if is_better_reason(error, last_error, left=left, timeout=wait):
                        last_error = error
                else:
                    if self.metadata.outage is not None:
                        self.metadata.outage.on_success(self.clock.monotonic())
                    code = getattr(response, "error_code", 0)
                    if code and to_error_code(code).retriable:
                        self._refused_by[request.api_key] = endpoint
                    return response
            if untrusted is not None:
                raise untrusted
            shut_out = shut_out + 1 if shut else 0
            left = deadline - self.clock.monotonic()
            if left <= 0 or (last_error is not None and self.metadata.stays_out(shut_out)):
                raise last_error or self.metadata.no_answer(wait)
            if self.metadata.outage is not None:
                self.metadata.request_refresh()  # if that fails too, it reports an outage
            await asyncio.sleep(min(left, self.retry_pause(attempts)))
            attempts += 1

    async def _next_one_first(
        self, endpoints: list[Endpoint], refusing: Endpoint, purpose: str, timeout: float
    ) -> None:
        """Put the connected broker first that follows ``refusing`` in the order of node ids.

        A broker that is cut off from the controller responds at once, and would otherwise stay
        first for good. Each call connects to one more broker. A slow attempt to connect continues
        in the background, so a broker that hangs does not hold up the retries.
        """
        pool = self.pool
        brokers = [one for one in endpoints if one.node_id >= 0 and one != refusing]
        if unconnected := [one for one in brokers if pool.ready(one, purpose) is None]:
            with suppress(PegelError):
                wait = min(timeout, self.options.retry_backoff)
                await pool.reach(unconnected[0], purpose, timeout=wait)
        usable = [
            one
            for one in brokers
            if pool.ready(one, purpose) is not None and not self.metadata.is_suspected(one)
        ]
        if usable:
            first = min(usable, key=lambda one: (one.node_id < refusing.node_id, one.node_id))
            endpoints.sort(key=lambda endpoint: endpoint != first)

    async def _answering_first(self, endpoints: list[Endpoint], timeout: float) -> None:
        """Put a broker that responds now first, for requests that must not be sent twice."""

        async def greet(endpoint: Endpoint) -> Endpoint:
            await self.pool.ask(endpoint, MetadataRequest(topics=[]), MetadataResponse)
            return endpoint

        if len(endpoints) > 1:
            with suppress(PegelError, TimeoutError):  # the request itself will report the problem
                async with time_limit(timeout / 3):
                    first = await ask_hedged(endpoints, greet)
                endpoints.sort(key=lambda endpoint: endpoint != first)

    async def ask_hedged(self, request: Message, response_type: type[M], *, timeout: float) -> M:
        """Ask any broker; one that does not respond costs only a moment.

        Raises:
            ConnectionFailedError, RequestTimeoutError: no broker responds within ``timeout``.
        """

        async def ask(broker: Endpoint) -> M:
            await self.metadata.discover(broker, CONTROL, timeout)
            return await self.pool.ask(broker, request, response_type, timeout=timeout)

        self.pool.name_user()  # here, because ``ask`` runs in tasks of its own
        try:
            async with time_limit(timeout):
                return await self.metadata.ask_hedged(ask)
        except TimeoutError:
            raise self.metadata.no_answer(timeout) from None

    async def while_leading(
        self,
        leader: Endpoint,
        partitions: Collection[TopicPartition],
        answer: Coroutine[Any, Any, T],
    ) -> T:
        """Await the leader's ``answer``; give up if the leader is silent and has been replaced.

        Raises:
            RequestTimeoutError: one of ``partitions`` has a new leader in the meantime.
        """

        asked_at = self.clock.monotonic()

        async def doubt() -> None:
            for tp in partitions:
                known = self.metadata.view.partition(*tp)
                if known is not None and known.leader not in {-1, leader.node_id}:
                    raise RequestTimeoutError(
                        f"{leader} does not answer, and {tp} has another leader now"
                    )
            self.doubt(self.clock.monotonic() - asked_at)

        return await unless(answer, doubt, self.options.stall)

    def doubt(self, silent: float) -> None:
        """Refresh the metadata if a broker has been silent for long: it may no longer lead.

        Refreshes are frequent while a failover is likely, then become less so.
        """
        age = self.clock.monotonic() - self.metadata.last_start
        if silent >= self.options.stall and age >= silent * _DOUBT_SHARE:
            self.metadata.request_refresh()

    def retry_pause(self, attempts: int) -> float:
        """Seconds to wait before retry number ``attempts``, counted from 0."""
        options = self.options
        return retry_pause(attempts, options.retry_backoff, options.retry_backoff_max, self.random)

    async def close(self) -> None:
        await self.metadata.close()
        await self.pool.close()
