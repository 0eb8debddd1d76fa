"""Decides whether a broker that leaders blame for holding up writes is slow, or only has much work.

Taking a slow broker out helps. Taking an overloaded one out moves the load to the next broker,
which is blamed in turn. So the controller looks for signs of load first, and then only reports.
"""

from collections.abc import Mapping
from statistics import median

from pegel_controller.rpc.node_messages import ProcessorLoad

# An event loop is busy if it runs, or waits for a processor, for this percentage of the time. A
# process that is stopped, or that waits for its disk or its network, does neither.
BUSY_PERCENT = 35
# A busy broker has more work than the others if it runs this many times as long as they do.
MORE_WORK = 1.5
# The blame has spread if it reaches half of the brokers, or this many.
SPREAD_BROKERS = 3
# Seconds for which nobody counts as slow after a busy broker was blamed.
BUSY_PAUSE = 30.0
# The same after the blame has spread. Only moving leaders again can show whether that still holds.
SPREAD_PAUSE = 300.0
# Seconds for which the blame of an overloaded broker is reported.
REPORTED_FOR = 15.0


class SlowBrokers:
    """The active controller's verdict on the leaders' reports.

    Attributes:
        slow: the brokers that count as slow, each with the evidence.
    """

    def __init__(self) -> None:
        self.slow: dict[int, str] = {}
        self._paused_until = float("-inf")
        self._overloaded: dict[int, tuple[float, str]] = {}

    def judge(
        self, now: float, blamed: Mapping[int, str], loads: Mapping[int, ProcessorLoad]
    ) -> None:
        """Update the verdict. If any broker is ``blamed``, ``loads`` has each live broker."""
        is_minority = 2 * len(blamed) < len(loads)
        # A slow broker gets busy when it catches up, so its load counts only at the first blame.
        if any(_is_overloaded(broker, loads) for broker in blamed if broker not in self.slow):
            self._paused_until = max(self._paused_until, now + BUSY_PAUSE)
        elif len(blamed) >= (SPREAD_BROKERS if is_minority else 2) and now >= self._paused_until:
            self._paused_until = now + SPREAD_PAUSE
        if now < self._paused_until:
            self.slow = {}
            self._overloaded |= {broker: (now, evidence) for broker, evidence in blamed.items()}
        else:
            self.slow = dict(blamed) if is_minority else {}
            self._overloaded = {}

    def overloaded(self, now: float) -> dict[int, str]:
        """Return the brokers whose recent hold-ups were put down to load, with the evidence."""
        found = self._overloaded.copy()  # The thread that collects metrics calls this too.
        return {b: evidence for b, (at, evidence) in found.items() if now < at + REPORTED_FOR}


def _is_overloaded(broker: int, loads: Mapping[int, ProcessorLoad]) -> bool:
    """Whether the broker is busy, and no other would do better with its partitions.

    A broker that is the only one to wait for a processor has a noisy neighbour, and is slow.
    """
    own, others = loads[broker], [load for other, load in loads.items() if other != broker]
    if own.running + own.waiting < BUSY_PERCENT or not others:
        return False
    has_more_work = own.running >= MORE_WORK * median(load.running for load in others)
    are_all_busy = median(load.running + load.waiting for load in others) >= BUSY_PERCENT
    are_all_starved = median(load.waiting - load.running for load in others) > 0
    return has_more_work or are_all_busy or are_all_starved
