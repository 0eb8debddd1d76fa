"""The busiest and the most refused clients, and those with the most connections.

Traffic is shown as rates, not counters: a client has series only while it is among the first, and
Prometheus could not compute the rate of a series that has just appeared.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator, Sequence
from heapq import nlargest
from operator import attrgetter

from pegel.metrics import Reading
from pegel_broker.monitoring.metrics import declared as d
from pegel_broker.network.client_stats import BROKERS, ClientStats

# A rate covers at least this many seconds, and at least the time since the previous page.
WINDOW = 20.0
_SECONDS_BETWEEN_MARKS = 4.0
_METRICS = (d.client_requests, d.client_refused, d.client_received, d.client_sent)
_totals_of: Callable[[ClientStats], tuple[int, ...]] = attrgetter(
    "requests", "refused", "received_bytes", "sent_bytes"
)
_NOTHING = (0, 0, 0, 0)


class TopClients:
    """Ranks the clients for one page after another. ``pause`` lets other threads run."""

    def __init__(self, pause: Callable[[], None]) -> None:
        self._pause = pause
        # Earlier totals, and when they were read.
        self._marks: deque[tuple[float, dict[ClientStats, tuple[int, ...]]]] = deque([(0.0, {})])

    def readings(self, clients: Sequence[ClientStats], now: float) -> Iterator[Reading]:
        """``now`` is in seconds since the node started."""
        totals = {client: _totals_of(client) for client in clients if client.name != BROKERS}
        marks = self._marks
        while len(marks) > 1 and marks[1][0] <= now - WINDOW:
            marks.popleft()
        since, before = marks[0]
        if now - marks[-1][0] >= _SECONDS_BETWEEN_MARKS:
            marks.append((now, totals))
        seconds = max(now - since, 1.0)
        for column, metric in enumerate(_METRICS):
            self._pause()
            added = [
                (total[column] - before.get(client, _NOTHING)[column], client.key)
                for client, total in totals.items()
            ]
            top = nlargest(d.TOP_CLIENTS, added)
            yield metric, [(key, count / seconds) for count, key in top if count]
        top = nlargest(d.TOP_CLIENTS, [(client.connections, client.key) for client in totals])
        yield d.client_connections, [(key, count) for count, key in top if count]
