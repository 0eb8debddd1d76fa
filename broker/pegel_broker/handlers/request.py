"""What a request handler gets: the message, the client's identity, and the broker."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, Generic, TypeVar
from uuid import UUID

from pegel.protocol.messages.produce import ProduceRequest
from pegel.protocol.schema import Message
from pegel_broker.config.principal import ANONYMOUS
from pegel_broker.handlers.context import Broker
from pegel_broker.replication.results import Push
from pegel_broker.security.sasl.session import SaslSession
from pegel_controller.metadata import BrokerState

M = TypeVar("M", bound=Message)
M_co = TypeVar("M_co", bound=Message, covariant=True)


class RequestTimes:
    """What a handler tells the metrics: ``stored`` is the latest ``stored_at`` of its batches."""

    __slots__ = ("stored",)
    stored: float


class Request(Generic[M_co]):
    """One decoded request. ``version`` determines what the response can contain.

    Attributes:
        peer: the client's host:port.
        session: None if the listener does not use SASL; ``principal`` is always set.
        listener: the name of the listener that the request came through.
        close: closes the connection, for a handler that has returned and can no longer raise.
        holds_up_responses: whether later responses of the connection are ready, and wait.
        run_alone: for ``stepwise``; runs the rest of this request before any later one of the
            connection.
        push: sends a frame ahead of the response; returns False if the connection is busy.
        admitted_topics: the names that the gate has found for the message's topic ids.
        times: None unless the request came through a connection.
    """

    def __init__(
        self,
        broker: Broker,
        message: M_co,
        version: int,
        client_id: str | None,
        peer: str,
        session: SaslSession | None = None,
        principal: str = ANONYMOUS,
        listener: str = "",
        close: Callable[[Exception], None] | None = None,
        holds_up_responses: Callable[[], bool] = bool,
        run_alone: RunAlone = asyncio.ensure_future,
        push: Push | None = None,
    ) -> None:
        self.broker = broker
        self.message = message
        self.version = version
        self.client_id = client_id
        self.peer = peer
        self.session = session
        self.principal = principal
        self.listener = listener
        self.close = close
        self.holds_up_responses = holds_up_responses
        self.run_alone = run_alone
        self.push = push
        self.admitted_topics: dict[UUID, str] = {}
        self.times: RequestTimes | None = None

    def with_message(self, message: M, version: int) -> Request[M]:
        """Return this request with another message or version. Both share ``admitted_topics``."""
        other = Request(
            self.broker, message, version, self.client_id, self.peer, self.session, self.principal,
            self.listener, self.close, self.holds_up_responses, self.run_alone, self.push,
        )  # fmt: skip
        other.admitted_topics, other.times = self.admitted_topics, self.times
        return other

    def topic_name(self, topic_id: UUID) -> str | None:
        """The name for a topic id in the message, or None if the client gets UNKNOWN_TOPIC_ID.

        Handlers never look such an id up in the image, which may have gained topics since the
        rights were checked. The name is valid until the handler pauses or waits: afterwards, the
        topic may have been deleted, and another one may have its name.
        """
        exists = topic_id in self.broker.image.topics_by_id
        return self.admitted_topics.get(topic_id) if exists else None

    @property
    def expects_response(self) -> bool:
        return not (isinstance(self.message, ProduceRequest) and self.message.acks == 0)

    @property
    def address(self) -> str:
        """The client's host."""
        return self.peer.rpartition(":")[0]

    def address_of(self, other: BrokerState) -> tuple[str, int] | None:
        """The address at which this client can reach a broker, or None.

        As in Kafka, that is the broker's listener with the same name. Clients of the inter-broker
        listener get the other broker's inter-broker listener, whatever its name; this way, the
        listener can be replaced in a running cluster.
        """
        for name, host, port in other.listeners:
            if name == self.listener:
                return host, port
        if other.listeners and self.listener not in ("", self.broker.listener):
            return None
        return other.host, other.port

    @property
    def is_for_brokers(self) -> bool:
        """Whether it may use inter-broker requests; without authentication, everybody may."""
        authorizer = self.broker.authorizer
        if authorizer is not None:
            return authorizer.acts_for_cluster(self.principal, self.address)
        return self.session is None or self.session.is_broker


Answer = Message | None | asyncio.Future[Message] | Awaitable[Message]
Handler = Callable[[Request[M]], Answer]
RunAlone = Callable[[Coroutine[Any, Any, Answer]], asyncio.Future[Answer]]
