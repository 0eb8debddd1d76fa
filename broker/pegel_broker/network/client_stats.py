"""Counts requests and bytes by client, so that operators can find out which client it is.

A connection looks its counters up once. After that, a request costs three additions.
"""

from __future__ import annotations

import re

from pegel.text.untrusted_text import visible
from pegel_broker.config.principal import ANONYMOUS

# Clients without a connection that are remembered, because a refused client keeps reconnecting.
# The others are limited by the number of connections.
MAX_DISCONNECTED = 1_000
MAX_NAME_LENGTH = 100
NAMELESS, BROKERS, FAILED_HANDSHAKE = "(no client id)", "(brokers)", "(failed TLS handshake)"
# The last kind exempts from quotas (``watcher_id``), so it must never be shown.
_OF_A_BROKER = re.compile(r"broker-\d+(-fetcher|-move-fetcher|-lag-[0-9a-f]+)?")
# Many applications share these ids, so their addresses have to tell them apart.
_SHARED = re.compile(
    r"rdkafka|sarama|kgo|kafkajs|pegel|(producer|adminclient)-\d+|(aiokafka|kafka-python)-.*|\(.*\)"
)

# Client id, user and host; the last two may be empty.
ClientKey = tuple[str, str, str]


class ClientStats:
    """The totals of all connections with one ``key``."""

    __slots__ = (
        "connections",
        "key",
        "name",
        "received_bytes",
        "refused",
        "requests",
        "sent_bytes",
    )

    def __init__(self, name: str = NAMELESS, user: str = "", host: str = "") -> None:
        self.key = name, user, host
        self.name = name
        self.connections = 0
        self.requests = 0
        self.refused = 0
        self.received_bytes = 0
        self.sent_bytes = 0


class ClientTable:
    """The clients of one broker."""

    def __init__(self) -> None:
        self._by_key: dict[ClientKey, ClientStats] = {}
        self._disconnected: dict[ClientKey, None] = {}  # oldest first

    def all(self) -> list[ClientStats]:
        """Return all clients; can be called from another thread."""
        return list(self._by_key.values())

    def attach(
        self, client_id: str | None, principal: str = ANONYMOUS, peer: str = ""
    ) -> ClientStats:
        """Return the counters for a connection, which has to ``detach`` them in the end."""
        name = visible(client_id[:MAX_NAME_LENGTH]) if client_id else NAMELESS
        if _OF_A_BROKER.fullmatch(name):
            name = BROKERS
        user = "" if principal == ANONYMOUS else principal.removeprefix("User:")
        host = peer.rpartition(":")[0] if _SHARED.fullmatch(name) else ""
        key = name, visible(user[:MAX_NAME_LENGTH]), host
        client = self._by_key.setdefault(key, ClientStats(*key))
        client.connections += 1
        self._disconnected.pop(key, None)
        return client

    def detach(self, client: ClientStats) -> None:
        client.connections -= 1
        if client.connections:
            return
        self._disconnected[client.key] = None
        if len(self._disconnected) > MAX_DISCONNECTED:
            oldest = next(iter(self._disconnected))
            del self._disconnected[oldest], self._by_key[oldest]

    def on_failed_handshake(self, peer: str) -> None:
        client = self.attach(FAILED_HANDSHAKE, peer=peer)
        client.refused += 1
        self.detach(client)
