"""Keeps leadership from returning to a broker in a crash loop until the broker stays up.

Otherwise each crash would interrupt the partitions for which that broker is the preferred leader.
Clients would lose their leader every few seconds, and groups would lose their coordinator. That is
costly, because each new coordinator waits a whole session timeout for members that are dead.
"""

from pegel_controller.control.probation import Probation

# If a broker stops after running for at least this many seconds, the stop does not count towards a
# crash loop.
STABLE_AFTER = 60.0
# A broker in a crash loop has to stay up for at least this many seconds before it leads again. For
# comparison, ``pegel up``, systemd and Kubernetes restart a process within seconds.
WAIT_MIN = 10.0


class CrashLoops:
    """Tracks how long brokers stay up. A new active controller starts without this history.

    The first time that a broker crashes after a short uptime, the crash counts as an accident.
    After each further crash of that kind, the broker has to stay up for at least twice its previous
    uptime before it is given leadership.
    """

    def __init__(self) -> None:
        self._up_since: dict[int, float] = {}
        self._probations: dict[int, Probation] = {}

    def on_unfenced(self, now: float, broker_id: int) -> None:
        self._up_since[broker_id] = now
        if broker_id in self._probations:
            self._probations[broker_id].prolong(now)

    def on_fenced(self, now: float, broker_id: int, *, planned: bool) -> None:
        lasted = now - self._up_since.pop(broker_id, float("-inf"))
        if lasted >= STABLE_AFTER:
            self._probations.pop(broker_id, None)
        elif not planned:
            probation = self._probations.setdefault(broker_id, Probation())
            probation.begin(now, first=0.0, relapse=max(WAIT_MIN, 2 * lasted))

    def waiting(self, now: float) -> frozenset[int]:
        """Brokers that should not be given leadership yet."""
        return frozenset(b for b, probation in self._probations.items() if probation.lasts(now))
