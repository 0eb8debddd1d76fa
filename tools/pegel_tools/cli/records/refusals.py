"""Finds out whether brokers have refused writes with acks=0, to which they send no response.

A broker refuses such a write by closing the connection, but it also closes connections that are
idle, and all of them when it stops. To tell these cases apart, the command sends a *barrier*: a
request that a broker answers only once it has accepted the writes before that request.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import suppress
from functools import partial

from pegel.cluster.network.connection import Connection
from pegel.errors import ConnectionFailedError
from pegel.producer.without_acks import poll_interval
from pegel.protocol.schema import Message
from pegel.runtime.scheduling.timeouts import time_limit
from pegel.text.plurals import joined

# While records are being written, each connection gets a barrier at this interval, in seconds.
_ASK_EVERY = 1.0


class RefusalWatch:
    """Finds refused writes by sending a barrier after them. No write waits for the response.

    Args:
        tell: prints a warning; it is called when a connection fails during the import.
    """

    def __init__(self, tell: Callable[[str], None]) -> None:
        self._tell = tell
        self._loop = asyncio.get_running_loop()
        self._timer: asyncio.TimerHandle | None = None
        self._unasked: dict[Connection, None] = {}  # those with a write behind the latest barrier
        self._asked: list[Connection] = []  # one entry for each unanswered barrier
        self._failed: set[str] = set()  # the addresses of brokers

    def on_write(self, connection: Connection) -> None:
        if connection not in self._unasked:
            self._unasked[connection] = None
            connection.on_retiring = partial(self._ask, connection)
        if self._timer is None:
            self._timer = self._loop.call_later(_ASK_EVERY, self._on_timer)

    async def finish(self, timeout: float) -> str:
        """Wait until brokers have accepted all writes. Return why records may be lost, or ""."""
        self._tell = lambda _: None
        began = self._loop.time()
        with suppress(TimeoutError, asyncio.CancelledError):  # Ctrl-C only ends this wait
            async with time_limit(timeout):
                while self._unasked or self._asked:
                    self._ask_where_due()
                    await asyncio.sleep(poll_interval(self._loop.time() - began))
        if self._failed:
            return (
                f"records may be lost, because {joined(sorted(self._failed))} disconnected. With "
                "--acks 0, a broker does that when it stops, and when it refuses a record, which "
                "it notes in its log. With --acks 1 or all, this command retries, or names the "
                "refused line"
            )
        if silent := sorted({one.address for one in (*self._unasked, *self._asked)}):
            return (
                f"the last records may be lost, because {joined(silent)} had not read them when "
                "the command ended: see `pegel cluster health` and `pegel quotas list`, and give "
                "slow brokers more time with --timeout"
            )
        return ""

    def _on_timer(self) -> None:
        self._ask_where_due()
        self._timer = self._loop.call_later(_ASK_EVERY, self._on_timer) if self._unasked else None

    def _ask_where_due(self) -> None:
        """Send no barrier to a broker that is behind.

        If its response came after this process has ended, the kernel would reset the connection,
        and so discard the records that the broker has yet to read.
        """
        for connection in list(self._unasked):
            is_behind = connection in self._asked or connection.unreceived(connection.written_bytes)
            if not is_behind:
                self._ask(connection)

    def _ask(self, connection: Connection) -> None:
        if connection not in self._unasked:
            return
        del self._unasked[connection]
        if connection.closed:
            self._on_failed(connection)
        else:
            self._asked.append(connection)
            connection.send_barrier(partial(self._on_answer, connection))

    def _on_answer(self, connection: Connection, answer: Message | ConnectionFailedError) -> None:
        self._asked.remove(connection)
        if isinstance(answer, ConnectionFailedError):
            self._on_failed(connection)

    def _on_failed(self, connection: Connection) -> None:
        if connection.address not in self._failed:
            self._failed.add(connection.address)
            self._tell(f"{connection.address} disconnected, so records may be lost")
