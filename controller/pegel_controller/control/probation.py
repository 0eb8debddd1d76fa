"""How long a broker that was silent, was slow or has crashed must behave to be trusted again."""

from dataclasses import dataclass

# A failure is no relapse if the previous probation ended at least this many seconds earlier.
FORGIVEN_AFTER = 600.0


@dataclass(slots=True)
class Probation:
    """Lasts for ``first`` seconds after a failure, and for ``second`` after a relapse.

    Each further relapse doubles the time, up to ``longest``.
    """

    first: float
    second: float
    longest: float
    until: float = float("-inf")
    _seconds: float = 0.0

    def begin(self, now: float) -> None:
        """Begin a probation for a new failure."""
        is_relapse = now - self.until < FORGIVEN_AFTER
        longer = min(max(2 * self._seconds, self.second), self.longest)
        self._seconds = longer if is_relapse else self.first
        self.prolong(now)

    def prolong(self, now: float) -> None:
        """Restart the current probation, because the same failure goes on."""
        self.until = now + self._seconds

    def end(self, now: float) -> None:
        """End the probation early. The next failure still counts as a relapse."""
        self.until = min(self.until, now)

    def lasts(self, now: float) -> bool:
        return now < self.until
