"""How long a broker that was silent, was slow or has crashed must behave to be trusted again."""

from dataclasses import dataclass

# A failure is no relapse if the previous probation ended at least this many seconds earlier.
FORGIVEN_AFTER = 600.0


@dataclass(slots=True)
class Probation:
    """One broker's latest probation, which ends at ``until`` and is ``seconds`` long."""

    until: float = float("-inf")
    seconds: float = 0.0

    def begin(self, now: float, *, first: float, relapse: float) -> None:
        """Begin a probation of ``first`` seconds, or of ``relapse`` seconds after a recent one."""
        self.seconds = relapse if now - self.until < FORGIVEN_AFTER else first
        self.prolong(now)

    def prolong(self, now: float) -> None:
        """Restart the current probation, because the same failure goes on."""
        self.until = now + self.seconds

    def end(self, now: float) -> None:
        """End the probation early. The next failure still counts as a relapse."""
        self.until = min(self.until, now)

    def lasts(self, now: float) -> bool:
        return now < self.until
