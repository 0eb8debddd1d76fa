"""What the other brokers say about a leader whose lease has expired.

A live leader is replaced only by fencing its broker, and its successor is in its maximal ISR. So
if each member of that ISR still lists the broker as live, no successor has begun to lead.

This module is pure. Times are in seconds of the leader's monotonic clock.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable

# Seconds between two questions to the same broker.
ROUND_SECONDS = 0.2
# A broker is silent after this many rounds without an answer. Rounds are counted instead of
# seconds, so that a pause of this process is not blamed on others.
SILENT_ROUNDS = 5
# Seconds for which an answer counts as recent.
RECENT_SECONDS = 1.0


class Witnesses:
    """The answers since the controllers fell silent.

    Questions are numbered. An answer confirms whatever happened before its question was sent.

    Attributes:
        silent: brokers that do not answer.
        objecting: brokers whose metadata says that this broker is fenced.
    """

    def __init__(self, node_id: int) -> None:
        self._node_id = node_id
        self.silent: set[int] = set()
        self.objecting: set[int] = set()
        self._missed_rounds: dict[int, int] = {}
        # By broker: the number of the last question that it confirmed, and when that was sent.
        self._confirmed: dict[int, int] = {}
        self._confirmed_at: dict[int, float] = {}
        self._last_round_at = float("-inf")

    def on_round(self, now: float, brokers: Iterable[int]) -> None:
        """Begin a round in which these brokers are asked."""
        self._missed_rounds = {b: self._missed_rounds.get(b, -1) + 1 for b in brokers}
        self.silent = {b for b, missed in self._missed_rounds.items() if missed >= SILENT_ROUNDS}
        self.objecting &= self._missed_rounds.keys()
        # This broker counts as confirmed by itself only as of the previous round. After a pause of
        # the process, it thus has a round in which to read the requests that have been waiting.
        self._confirmed_at[self._node_id], self._last_round_at = self._last_round_at, now

    def on_answer(self, broker: int, question: int, asked_at: float, *, is_live: bool) -> None:
        """Record an answer.

        ``is_live``: that broker's metadata lists this one as registered and unfenced.
        """
        self._missed_rounds[broker] = -1
        self.silent.discard(broker)
        if is_live:
            self.objecting.discard(broker)
            self._confirmed[broker], self._confirmed_at[broker] = question, asked_at
        else:
            self.objecting.add(broker)

    def doubt(self, brokers: Collection[int]) -> bool:
        """Whether one of these brokers is silent, or any broker objects."""
        return bool(self.objecting) or not self.silent.isdisjoint(brokers)

    def have_confirmed(self, brokers: Iterable[int], question: int) -> bool:
        """Whether all of these brokers have confirmed this question or a later one."""
        return all(self._confirmed.get(broker, -1) >= question for broker in brokers)

    def have_confirmed_recently(self, brokers: Iterable[int], now: float) -> bool:
        never, since = float("-inf"), now - RECENT_SECONDS
        return all(self._confirmed_at.get(broker, never) > since for broker in brokers)
