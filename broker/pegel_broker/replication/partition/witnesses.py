"""What the other brokers say about a leader whose lease has expired.

A live leader loses its leadership only when its broker is fenced, and the new leader comes from the
old leader's maximal ISR. So if each member of that ISR still lists the broker as live, none of them
has begun to lead.

This module is pure. Times are in seconds of the leader's monotonic clock.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable

from pegel.runtime.scheduling.pauses import paused_for

# Seconds between two queries to the same broker. One such interval is a round.
ROUND_SECONDS = 0.2
# A broker counts as silent after this many rounds without an answer. Rounds are counted instead of
# seconds, so that a pause of this process does not make other brokers look silent.
SILENT_ROUNDS = 5
# Seconds for which an answer counts as recent.
RECENT_SECONDS = 1.0


class Witnesses:
    """Collects confirmations from other brokers that this broker is live.

    These confirmations are needed while no controller responds. Each query to a broker has a
    number, which the methods call ``question``. A positive answer confirms that this broker was
    still the leader at all times before that query was sent.

    Attributes:
        silent: brokers that do not answer.
        dead: brokers whose port refused a connection after their last answer.
        objecting: brokers whose metadata says that this broker is fenced.
    """

    def __init__(self, node_id: int) -> None:
        self._node_id = node_id
        self.silent: set[int] = set()
        self.dead: set[int] = set()
        self.objecting: set[int] = set()
        self._missed_rounds: dict[int, int] = {}
        # For each broker, these two dicts hold the number of the latest query that the broker
        # answered positively, and the time at which that query was sent.
        self._confirmed: dict[int, int] = {}
        self._confirmed_at: dict[int, float] = {}
        self._last_round_at = float("-inf")

    def on_round(self, now: float, brokers: Iterable[int]) -> None:
        """Begin a round of queries to these brokers."""
        self._missed_rounds = {b: self._missed_rounds.get(b, -1) + 1 for b in brokers}
        self.silent = {b for b, missed in self._missed_rounds.items() if missed >= SILENT_ROUNDS}
        self.objecting &= self._missed_rounds.keys()
        # This broker confirms itself too, but after a pause it first reads the waiting requests.
        if not paused_for(now, self._last_round_at + ROUND_SECONDS, RECENT_SECONDS - ROUND_SECONDS):
            self._confirmed_at[self._node_id] = now
        else:
            self.dead.clear()  # these brokers may have returned during the pause
        self._last_round_at = now

    def on_answer(self, broker: int, question: int, asked_at: float, *, is_live: bool) -> None:
        """Record an answer.

        ``is_live`` is true if the metadata of ``broker`` lists this broker as registered and
        unfenced.
        """
        self._missed_rounds[broker] = -1
        self.silent.discard(broker)
        self.dead.discard(broker)
        if is_live:
            self.objecting.discard(broker)
            self._confirmed[broker], self._confirmed_at[broker] = question, asked_at
        else:
            self.objecting.add(broker)

    def on_probed(self, broker: int, *, is_dead: bool) -> None:
        """Record whether the port of a broker that did not answer has refused a connection."""
        if is_dead:
            self.dead.add(broker)
        else:
            self.dead.discard(broker)

    def doubt(self, brokers: Collection[int]) -> bool:
        """Whether one of these brokers is silent, or any broker says that this broker is fenced."""
        return bool(self.objecting) or not self.silent.isdisjoint(brokers)

    def may_have_paused(self, now: float) -> bool:
        """Whether no recent round has begun on time, so that ``dead`` may be outdated."""
        return not self.have_confirmed_recently([self._node_id], now)

    def have_confirmed(self, brokers: Iterable[int], question: int) -> bool:
        """Whether each of these brokers has confirmed that this broker is live.

        Only answers to query number ``question`` or a later one count.
        """
        return all(self._confirmed.get(broker, -1) >= question for broker in brokers)

    def have_confirmed_recently(self, brokers: Iterable[int], now: float) -> bool:
        never, since = float("-inf"), now - RECENT_SECONDS
        return all(self._confirmed_at.get(broker, never) > since for broker in brokers)
