"""Requests between the brokers of a cluster, in Kafka's own protocol.

Each type of request has its own connection to each broker. The reason is that the responses on a
connection arrive in order, and a response that waits for a commit must not hold up other types.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable

from pegel.cluster.network.pool import ask
from pegel.errors import ClosedError, RequestTimeoutError
from pegel.protocol.schema import Message
from pegel.runtime import World
from pegel.runtime.scheduling.timeouts import time_limit
from pegel.text.plurals import span
from pegel_broker.replication.peer_link import PeerLink
from pegel_controller.metadata import MetadataDelta, MetadataImage


class InterBrokerClient:
    """Sends requests to any broker, including this one.

    The function ``image`` returns the metadata that has the brokers' addresses. A request to this
    broker needs no socket: it is passed directly to the function ``here``.
    """

    def __init__(
        self,
        world: World,
        node_id: int,
        image: Callable[[], MetadataImage],
        here: Callable[[Message], Awaitable[Message]],
    ) -> None:
        self._world = world
        self._node_id = node_id
        self._image = image
        self._here = here
        self._links: dict[tuple[int, int], PeerLink] = {}  # by broker and API key
        self._is_closed = False

    async def ask(
        self, node_id: int, message: Message, timeout: float, *, min_version: int = 0
    ) -> Message:
        """Send a request to a broker, in the newest version that both brokers support.

        ``timeout`` is in seconds. The request may fail earlier because its connection is replaced.
        The caller then has to retry, although the broker may have processed the request.

        Raises:
            PegelError: the broker cannot be reached, does not respond in time, or supports no
                version >= ``min_version``.
        """
        now = self._world.clock.monotonic
        deadline = now() + timeout
        try:
            async with time_limit(timeout):
                if node_id == self._node_id:
                    return await self._here(message)
                link = self._link(node_id, message.api_key)
                connection = await link.get()
        except TimeoutError:
            raise RequestTimeoutError(
                f"broker {node_id} did not answer within {span(timeout)}"
            ) from None
        began = now()
        late = asyncio.get_running_loop().call_later(link.patience, link.doubt)
        try:
            answer = await ask(
                connection, message, Message, timeout=deadline - began, min_version=min_version
            )
        except RequestTimeoutError:
            link.doubt()
            raise
        finally:
            late.cancel()
        link.on_response(now() - began)
        return answer

    def _link(self, node_id: int, api_key: int) -> PeerLink:
        if self._is_closed:
            raise ClosedError("this broker is stopping")
        link = self._links.get((node_id, api_key))
        if link is None:
            link = PeerLink(self._world, self._image, node_id, f"broker-{self._node_id}")
            self._links[node_id, api_key] = link
        return link

    def on_metadata(self, delta: MetadataDelta) -> None:
        """Close the connections to brokers that have just been fenced or unfenced.

        A request that waits for a fenced broker has to go to that broker's successor. A broker that
        returns may have lost power, or may have a new address, so its old connections are dead.
        """
        for node_id, change in delta.brokers_changed.items():
            old, new = change.old, change.new
            if old is None or new is None or new.fenced == old.fenced:
                continue
            # If this broker is the one that returns, all of its connections may be dead.
            has_returned = node_id == self._node_id and not new.fenced
            for (other, _), link in self._links.items():
                if has_returned or other == node_id:
                    link.close()

    async def close(self) -> None:
        """Close all connections; pending requests fail."""
        self._is_closed = True
        for link in self._links.values():
            link.close()
