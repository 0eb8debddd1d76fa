"""Counts requests and bytes by client id, so that operators can find out which client it is.

A connection looks its counters up once. After that, a request costs three additions.
"""

from __future__ import annotations

import re

from pegel.runtime.untrusted_text import visible

# Clients without a connection that are remembered, because a refused client keeps reconnecting.
# The others are limited by the number of connections.
MAX_DISCONNECTED = 1_000
MAX_NAME_LENGTH = 100
NAMELESS, BROKERS = "(no client id)", "(brokers)"
# The last kind exempts from quotas (``watcher_id``), so it must never be shown.
_OF_A_BROKER = re.compile(r"broker-\d+(-fetcher|-lag-[0-9a-f]+)?")


class ClientStats:
    """The totals of all connections with one client id."""

    __slots__ = ("connections", "name", "received_bytes", "refused", "requests", "sent_bytes")

    def __init__(self, name: str = NAMELESS) -> None:
        self.name = name
        self.connections = 0
        self.requests = 0
        self.refused = 0
        self.received_bytes = 0
        self.sent_bytes = 0


class ClientTable:
    """The clients of one broker."""

    def __init__(self) -> None:
        self._by_name: dict[str, ClientStats] = {}
        self._disconnected: dict[str, None] = {}  # oldest first

    def all(self) -> list[ClientStats]:
        """Return all clients; can be called from another thread."""
        return list(self._by_name.values())

    def attach(self, client_id: str | None) -> ClientStats:
        """Return the counters for a connection, which has to ``detach`` them in the end."""
        name = visible(client_id[:MAX_NAME_LENGTH]) if client_id else NAMELESS
        if _OF_A_BROKER.fullmatch(name):
            name = BROKERS
        client = self._by_name.setdefault(name, ClientStats(name))
        client.connections += 1
        self._disconnected.pop(name, None)
        return client

    def detach(self, client: ClientStats) -> None:
        client.connections -= 1
        if client.connections:
            return
        self._disconnected[client.name] = None
        if len(self._disconnected) > MAX_DISCONNECTED:
            oldest = next(iter(self._disconnected))
            del self._disconnected[oldest], self._by_name[oldest]
