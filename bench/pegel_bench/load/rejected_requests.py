"""Holds requests that a leader rejected temporarily, until a leader accepts them.

Leaders may move during a load. Like a client, the load then sends such a request again; its latency
still counts from when it was first due.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor

from pegel.errors import PegelError
from pegel_bench.load.blocking_client import Address, BlockingClient
from pegel_bench.load.spec import Load
from pegel_bench.load.wire import Prepared

# (due time, request, whether it is measured)
Attempt = tuple[float, Prepared, bool]

_ASK_TIMEOUT = 1.0
_FIRST_PAUSE = 0.01
_LONGEST_PAUSE = 0.16
# After this long without a lookup, the next rejection counts as a new incident.
_FORGET_AFTER = 1.0


class RejectedRequests:
    """The rejected requests of each partition, and those that became due after them.

    After every lookup of the leaders, one request per partition is tried. Once a leader
    acknowledges it, the others may follow: sending a whole backlog that is rejected over and over
    would keep a busy broker from recovering.
    """

    def __init__(self, spec: Load) -> None:
        self._spec = spec
        self._held: dict[int, deque[Attempt]] = {}
        self._reasons: dict[int, str] = {}
        # In a separate thread, so that a hanging broker does not block the load.
        self._thread = ThreadPoolExecutor(1)
        self._client = BlockingClient(spec.bootstrap, timeout=_ASK_TIMEOUT)
        self._question: Future[list[Address]] | None = None
        self._asked_at = float("-inf")
        self._pause = _FIRST_PAUSE

    def __bool__(self) -> bool:
        return bool(self._held)

    def __contains__(self, partition: int) -> bool:
        return partition in self._held

    @property
    def waiting(self) -> bool:
        """Whether any request still has to be sent."""
        return any(self._held.values())

    def doubt(self, partition: int, reason: str) -> None:
        """Look up the partition's leader; requests that become due in the meantime are held."""
        self._held.setdefault(partition, deque())
        self._reasons[partition] = reason

    def hold(self, attempt: Attempt) -> None:
        """Hold a request for a partition that is in doubt."""
        self._held[attempt[1].partition].append(attempt)

    def release(self, partition: int) -> deque[Attempt]:
        """The leader accepts requests: return everything that was held for it."""
        return self._held.pop(partition)

    def first_of_each(self) -> list[Attempt]:
        """The requests to try now that the leaders are known.

        A partition without held requests is no longer in doubt, as no response would clear it.
        """
        self._held = {partition: held for partition, held in self._held.items() if held}
        return [held.popleft() for held in self._held.values() if held]

    def leaders(self, now: float) -> list[Address] | None:
        """The latest lookup's result, once; starts another when it is time. Never blocks."""
        question = self._question
        if question is None:
            if now >= self._asked_at + self._pause:
                fresh = now > self._asked_at + _FORGET_AFTER
                self._pause = _FIRST_PAUSE if fresh else min(2 * self._pause, _LONGEST_PAUSE)
                self._asked_at = now
                self._question = self._thread.submit(
                    self._client.leaders, self._spec.topic, self._spec.partitions, _ASK_TIMEOUT
                )
            return None
        if not question.done():
            return None
        self._question = None
        try:
            return question.result()
        except (OSError, PegelError):  # no leader yet, or no response
            return None

    def give_up(self) -> Iterator[tuple[Attempt, str]]:
        """Everything that is still held, with the reason."""
        for partition, held in self._held.items():
            for attempt in held:
                yield attempt, self._reasons[partition]
        self._held.clear()

    def close(self) -> None:
        self._thread.shutdown(cancel_futures=True)
        self._client.close()
