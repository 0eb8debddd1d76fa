"""A follower's connection to one leader: connecting, the fetch in flight, and its timeout."""

from __future__ import annotations

import asyncio
from functools import partial

from pegel.cluster.network.backoff import AnswerTimeout
from pegel.cluster.network.connection import BrokerIdentity, Connection
from pegel.errors import ConnectionFailedError
from pegel.protocol.messages.fetch import FetchRequest
from pegel.protocol.schema import Message
from pegel.runtime import World
from pegel.runtime.alarm import Alarm
from pegel_broker.replication.partition.metadata_cache import MetadataCache
from pegel_broker.security.sasl.sasl import BrokerCredentials

# Seconds to wait for a connection. The kernel sends a SYN at once and repeats it after a second.
# With this timeout and its back-off, the fetcher reconnects within 1.3 seconds after a leader
# has become reachable again.
CONNECT_TIMEOUT = 2.0
# Seconds to wait for a response, in addition to the time for which the leader may hold the fetch;
# see ``AnswerTimeout``.
ANSWER_TIMEOUT_MIN, ANSWER_TIMEOUT_MAX = 2.0, 10.0

# The outcome of a fetch; None means that the request was abandoned.
Answer = Message | ConnectionFailedError | None


class LeaderConnection:
    """Carries the fetches of one ``ReplicaFetcher``.

    One future stands for all outcomes of a fetch, and is completed by whichever comes first: the
    response, a failure, the timeout or an interruption. Waiting for several futures would need a
    task, and that task would be the most expensive part of a fetch.

    Args:
        fixed_timeout: seconds to wait for each response. By default, the timeout adapts.
    """

    def __init__(
        self, leader_id: int, world: World, metadata: MetadataCache, fixed_timeout: float | None
    ) -> None:
        self._leader_id = leader_id
        self._world = world
        self._metadata = metadata
        self._fixed_timeout = fixed_timeout
        self._timeout = AnswerTimeout(ANSWER_TIMEOUT_MIN, ANSWER_TIMEOUT_MAX)
        self._loop = asyncio.get_running_loop()
        self._now = world.clock.monotonic
        self._connection: Connection | None = None
        self._secret = b""  # the secret with which the connection was authenticated
        self._awaited: asyncio.Future[Answer] | None = None
        self._version = 0  # of Fetch
        # The awaited request is abandoned at the deadline, unless more bytes have arrived by then.
        self._patience = self._deadline = self._alarm_deadline = 0.0
        self._received = 0
        # Timers are expensive, so one serves all requests. It may fire before the deadline.
        self._alarm = Alarm(self._now)

    @property
    def is_open(self) -> bool:
        return self._connection is not None and not self._connection.closed

    @property
    def is_current(self) -> bool:
        """Whether the connection is open, and was authenticated with the current secret."""
        return self.is_open and self._secret == self._metadata.image.inter_broker_secret

    @property
    def is_waiting(self) -> bool:
        """Whether a response is awaited and can still arrive."""
        return self._awaited is not None and self.is_open

    async def open(self) -> bool:
        """Connect. Return False if the leader's address is not known."""
        assert self._connection is None
        image = self._metadata.image
        self._secret = image.inter_broker_secret
        broker = image.brokers.get(self._leader_id)
        if broker is None:
            return False
        self._connection = await Connection.open(
            self._world.network,
            self._world.clock,
            broker.host,
            broker.port,
            client_id=f"broker-{self._metadata.node_id}-fetcher",
            timeout=CONNECT_TIMEOUT,
            credentials=BrokerCredentials.of(image),
            expected=BrokerIdentity(image.cluster_id, self._leader_id),
        )
        self._version = self._connection.version_for(FetchRequest.api_key)
        return True

    def close(self) -> None:
        self._alarm.cancel()
        if self._connection is not None:
            self._connection.close()
            self._connection = None

    def send(self, request: FetchRequest) -> asyncio.Future[Answer]:
        """Send a request, and return the future for ``wait_for``."""
        assert self._connection is not None
        answer: asyncio.Future[Answer] = self._loop.create_future()
        self._connection.send_to(partial(_settle, answer), request, self._version)
        return answer

    async def wait_for(self, answer: asyncio.Future[Answer], held_for: float) -> Message | None:
        """Return the response to a request that the leader may hold for ``held_for`` seconds.

        Returns None if the request was abandoned. Raises ``ConnectionFailedError``.
        """
        began, self._awaited = self._now(), answer
        self._patience = self._fixed_timeout or held_for + self._timeout.seconds
        self._deadline, self._received = began + self._patience, 0
        if self._deadline < self._alarm.at:
            self._set_alarm()
        try:
            response = await answer
        finally:
            self._awaited = None
        if isinstance(response, ConnectionFailedError):
            raise response
        if response is not None:
            self._timeout.on_answer(self._now() - began - held_for)
        return response

    def abandon(self) -> None:
        """Stop waiting for the response."""
        if self._awaited is not None:
            _settle(self._awaited, None)

    def _set_alarm(self) -> None:
        self._alarm_deadline = self._deadline
        self._alarm.set(self._deadline, self._on_timer)

    def _on_timer(self) -> None:
        """Abandon a request that is overdue, unless its response is still arriving."""
        if self._awaited is None or self._connection is None:
            return
        if self._deadline <= self._alarm_deadline:
            if self._connection.partial_bytes <= self._received:
                self._timeout.on_timeout()
                self.abandon()
                return
            self._received = self._connection.partial_bytes
            self._deadline = self._now() + self._patience
        self._set_alarm()


def _settle(answer: asyncio.Future[Answer], outcome: Answer) -> None:
    """Complete the future with the first outcome: a response, a failure or an abandoned request."""
    if not answer.done():
        answer.set_result(outcome)
