"""The rule for how long closing waits for records, commits and acknowledgements. Pure.

Closing goes on while brokers keep acknowledging, until the work's own timeout. If they acknowledge
nothing, it waits that long only for work that the program still counts on, and otherwise for
``SHORT_WAIT``. An interruption limits the whole wait, and an explicit timeout replaces the rule.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum, auto
from math import inf

# Seconds without progress after which closing gives up work that the program does not count on.
SHORT_WAIT = 5.0
# Extra seconds for the last steps of closing, such as leaving a group.
LAST_STEPS = 2 * SHORT_WAIT


class Cause(Enum):
    """Why the program is closing something."""

    FINISHED = auto()
    FAILED = auto()  # an ordinary exception, or ``sys.exit`` with an error
    INTERRUPTED = auto()  # Ctrl-C or a cancellation


@dataclass(frozen=True, slots=True)
class Ending:
    """What closing knows about the program that has asked for it.

    Attributes:
        has_exception: an exception is being handled, even one that is no failure.
        only_logs: a ``with`` block is raising, and closing must not replace its exception.
        deadline: the time at which an explicit timeout expires.
        interrupted_max: seconds for which closing goes on after an interruption.
        silence_max: seconds without progress after which closing gives up any work.
    """

    cause: Cause = Cause.FINISHED
    has_exception: bool = False
    only_logs: bool = False
    deadline: float | None = None
    interrupted_max: float = SHORT_WAIT
    silence_max: float = inf

    def give_up_at(
        self, *, began: float, progress_at: float, timeout: float, is_counted_on: bool
    ) -> float:
        """Return the time at which closing gives up, unless there is more progress.

        Args:
            progress_at: when brokers last acknowledged some of the work; at first, ``began``.
            timeout: seconds within which the work succeeds, or fails by itself.
            is_counted_on: false if the program has been told that all of the work has timed out,
                or has asked for a stop, and the work is only repeated if it is given up.
        """
        if self.deadline is not None:
            return self.deadline
        if self.cause is Cause.INTERRUPTED:
            timeout = min(timeout, self.interrupted_max)
        silence = timeout if is_counted_on and self.cause is Cause.FINISHED else SHORT_WAIT
        return min(began + timeout, progress_at + min(silence, self.silence_max))
