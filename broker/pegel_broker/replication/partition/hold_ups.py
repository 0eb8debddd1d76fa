"""Decides which broker a leader blames as slow, from the times at which replicas held up writes.

A *hold-up* is a wait for one replica that lasted longer than ``replica.slow.threshold.ms``. A
broker is slow if it causes hold-ups again and again, for a large share of the time, while the other
replicas do not. So a single pause does not make a broker slow, and neither does a delay that
affects all replicas alike. The controller has the last word (``SlowBrokers``).

This module is pure. Times are in seconds of the leader's monotonic clock.
"""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass, field
from statistics import median_high

from pegel.text.plurals import counted
from pegel_controller.control.probation import Probation

# Hold-ups are remembered for this many seconds.
WINDOW = 30.0
# A broker counts as slow only if it has caused at least ``HOLD_UPS_MIN`` hold-ups, spread over at
# least ``SPAN_MIN`` seconds.
HOLD_UPS_MIN = 6
SPAN_MIN = 2.0
# A broker counts as slow only if its hold-ups make up at least this share of the time during which
# there were writes.
SHARE_MIN = 0.25
# A broker counts as slow only if the total duration of its hold-ups is at least this many times the
# median of the other brokers' totals.
CONTRAST = 4.0
# Seconds for which a slow broker has to keep up before it stops counting as slow. Each relapse
# doubles the time, so that the ISR does not flap.
STEADY_MIN = 10.0
STEADY_MAX = 320.0


@dataclass(slots=True)
class _HoldUp:
    """A wait for one replica that lasted longer than the threshold.

    The leader keeps a running total of the time during which there are writes (see ``on_busy``).
    ``busy_before`` is the value of that total at the start of the wait.
    """

    began: float
    busy_before: float
    seconds: float


@dataclass(slots=True)
class _Record:
    """The recent hold-ups of one broker, and whether it counts as slow."""

    hold_ups: deque[_HoldUp] = field(default_factory=deque)
    watched_at: float = float("-inf")
    probation: Probation = field(default_factory=Probation)
    evidence: str = ""


class HoldUps:
    """The hold-ups that one leader has seen, for each broker. Its own are waits for its disk."""

    def __init__(self, node_id: int) -> None:
        self._node_id = node_id
        self._records: dict[int, _Record] = {}
        self._busy = 0.0
        # The end and the length of each period in which this process was paused or overloaded.
        self._pauses: deque[tuple[float, float]] = deque()

    def on_busy(self, seconds: float) -> None:
        """Add ``seconds`` to the total time during which there were writes."""
        self._busy += seconds

    def on_watched(self, now: float, broker: int) -> None:
        """Record that producers are waiting for ``broker``.

        A broker that seems slow is compared only with brokers that producers recently waited for.
        """
        self._records.setdefault(broker, _Record()).watched_at = now

    def on_paused(self, now: float, seconds: float) -> None:
        """Record a delay of this process. It excuses the followers, and is not slowness."""
        self._pauses.append((now, seconds))
        self._forget_old(now)

    def on_overdue(self, now: float, broker: int, since: float) -> None:
        """Note that producers have been waiting for this broker from ``since`` until now."""
        record = self._records[broker]
        hold_ups, seconds = record.hold_ups, now - since
        if hold_ups and hold_ups[-1].began == since:
            hold_ups[-1].seconds = seconds
        else:
            hold_ups.append(_HoldUp(since, self._busy - seconds, seconds))
        self._forget_old(now)
        if evidence := self._evidence_against(now, broker):
            if record.probation.lasts(now):
                record.probation.prolong(now)
            else:
                doubled = min(2 * record.probation.seconds, STEADY_MAX)
                record.probation.begin(now, first=STEADY_MIN, relapse=doubled)
            record.evidence = evidence

    def on_gone(self, now: float, broker: int) -> None:
        """Forget a broker that is fenced. If it returns, it is judged anew."""
        if (record := self._records.get(broker)) is not None:
            record.hold_ups.clear()
            record.watched_at = float("-inf")
            record.probation.end(now)

    def excuse(self, broker: int) -> None:
        """Forget a broker's hold-ups and its relapses, because load has caused them."""
        self._records[broker] = _Record(watched_at=self._records[broker].watched_at)

    def slow(self, now: float) -> dict[int, str]:
        """Return the slow brokers, each with a description of the delays that it caused."""
        return {
            broker: record.evidence
            for broker, record in sorted(self._records.items())
            if record.probation.lasts(now)
        }

    def held_up_by(self, now: float, broker: int) -> float:
        """Return for how many seconds the broker delayed writes in the past ``WINDOW`` seconds."""
        self._forget_old(now)
        return self._total(broker) if broker in self._records else 0.0

    def _forget_old(self, now: float) -> None:
        for record in self._records.values():
            hold_ups, since = record.hold_ups, now - WINDOW
            if not record.probation.lasts(now):
                # The hold-ups of a broker that has recovered must not excuse the next slow broker.
                since = max(since, record.probation.until)
            while hold_ups and hold_ups[0].began + hold_ups[0].seconds < since:
                hold_ups.popleft()
        while self._pauses and self._pauses[0][0] < now - WINDOW:
            self._pauses.popleft()

    def _evidence_against(self, now: float, broker: int) -> str:
        """Describe why the broker is slow; empty if it is not."""
        latest = _latest_series(self._records[broker].hold_ups, now)
        if not latest:
            return ""
        held = sum(hold_up.seconds for hold_up in latest)
        if held < SHARE_MIN * (self._busy - latest[0].busy_before):
            return ""
        paused = sum(seconds for _, seconds in self._pauses)
        others = [
            self._comparable(now, other, latest[0].began)
            + (paused if other == self._node_id else 0.0)
            for other, record in self._records.items()
            if other != broker and record.watched_at > now - WINDOW
        ]
        # The comparison needs at least two other brokers. With only one other broker, it is
        # impossible to tell which of the two is the unusual one.
        if len(others) < 2 or self._total(broker) < CONTRAST * median_high(others):
            return ""
        longest = max(hold_up.seconds for hold_up in latest)
        return (
            f"held up writes {counted(len(latest), 'time')} in {now - latest[0].began:.1f} s, "
            f"for up to {1000 * longest:.0f} ms each (measured by broker {self._node_id})"
        )

    def _comparable(self, now: float, broker: int, series_began: float) -> float:
        """Return the total of another broker's hold-ups, with which a suspect is compared.

        A slow broker that has kept up since the suspect's series began excuses nothing. The load
        may have moved from one to the other, which the controller sees if both are blamed.
        """
        record = self._records[broker]
        is_steady = not record.hold_ups or record.hold_ups[-1].began < series_began
        return 0.0 if is_steady and record.probation.lasts(now) else self._total(broker)

    def _total(self, broker: int) -> float:
        return sum(hold_up.seconds for hold_up in self._records[broker].hold_ups)


def _latest_series(hold_ups: deque[_HoldUp], now: float) -> list[_HoldUp]:
    """Return the latest hold-ups that together reach ``HOLD_UPS_MIN`` and ``SPAN_MIN``.

    The list is as short as possible, and starts with the oldest hold-up. It is empty if there are
    not enough hold-ups.
    """
    series: list[_HoldUp] = []
    for hold_up in reversed(hold_ups):
        series.append(hold_up)
        if len(series) >= HOLD_UPS_MIN and now - hold_up.began >= SPAN_MIN:
            return series[::-1]
    return []
