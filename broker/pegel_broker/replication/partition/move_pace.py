"""The automatic throttle that makes reassignments yield to clients. Pure.

A move costs the leader the time for reading and sending, and the follower the time for appending
and writing. Each broker counts its own work, and pauses for that work alone (``MoveWork``). Time on
the network is no work: the follower keeps the link's queue short by the size of its fetches
(``FetchSize``).
"""

from __future__ import annotations

from math import inf

from pegel.runtime import Clock

# A throttled fetcher's client id ends with this. A leader paces only the responses for such a
# fetcher, because no producer waits for them.
MOVE_FETCHER = "-move-fetcher"
# Clients count as present for this many seconds after a request that wrote or read records.
PRESENCE_SECONDS = 1.0
# While clients are present, a broker spends only a share of its time on moves. A follower's share
# falls to ``SHARE_MIN`` while its leader is busy.
SHARE_MAX = 1 / 2
SHARE_MIN = 1 / 8
SHARE_STEP = 1 / 64
# The leader counts as busy if ``BUSY_ANSWERS`` responses in a row begin late. A single one proves
# nothing. A response is late after ``BUSY_FACTOR`` times the shortest wait, plus ``BUSY_MARGIN``
# seconds, which even an idle machine may take to run a process.
BUSY_ANSWERS = 4
BUSY_FACTOR = 2.0
BUSY_MARGIN = 0.003
QUICKEST_WINDOW_SECONDS = 30.0
# The longest pause, in seconds, no matter how long the work has taken.
PAUSE_MAX = 0.25
REVIEW_SECONDS = 2.0
# The bytes of the first fetch take a fifth of a second at 10 Mbit/s.
FIRST_FETCH_BYTES = 256 << 10
LEAST_FETCH_BYTES = 32 << 10
FETCH_GROWTH = 4
# A fetch is sized so that receiving the response takes at most this many seconds longer than
# waiting for its first byte did. Of that wait, at most ``COUNTED_WAIT_MAX`` seconds count.
TRANSFER_SECONDS = 0.025
COUNTED_WAIT_MAX = 1.0
# Larger responses are slower to copy, because they leave the processor's caches. So a fetch grows
# beyond this size only until its transfer takes ``TRANSFER_WAITS`` times as long as the wait.
CACHED_FETCH_BYTES = 4 << 20
TRANSFER_WAITS = 2


class ClientActivity:
    """Whether clients are writing to or reading from this broker."""

    __slots__ = ("_clock", "_present_until")

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._present_until = float("-inf")

    def on_records(self) -> None:
        """Note that a client has sent records, or is being sent some."""
        self._present_until = self._clock.monotonic() + PRESENCE_SECONDS

    def on_leader_has_clients(self, seconds: float) -> None:
        """Make moves yield for the next ``seconds``, because the leader reports clients."""
        if seconds > 0:
            self._present_until = max(
                self._present_until, self._clock.monotonic() + min(seconds, PRESENCE_SECONDS)
            )

    def present_for(self) -> float:
        """Return the seconds until clients count as gone, or 0 if they already do."""
        return max(0.0, self._present_until - self._clock.monotonic())


class MoveWork:
    """The time that this broker spends on sending and receiving the replicas of moves.

    If there are no clients, a move never pauses.
    """

    __slots__ = ("_clients", "_clock", "_rests_until")

    def __init__(self, clock: Clock, clients: ClientActivity) -> None:
        self._clock = clock
        self._clients = clients
        self._rests_until = -inf

    def add(self, seconds: float, since: float, share: float = SHARE_MAX) -> None:
        """Count work that may take ``share`` of the time.

        The work was done between ``since`` and now. The rest of that time counts as a pause.
        """
        if self._clients.present_for():
            rests_until = max(self._rests_until, since) + seconds / share
            self._rests_until = min(rests_until, self._clock.monotonic() + PAUSE_MAX)

    def pause(self) -> float:
        """Return the seconds for which further work has to wait."""
        return max(0.0, self._rests_until - self._clock.monotonic())


class FollowerShare:
    """The share of its time that a broker may spend on receiving replicas beside clients.

    The share adapts to the leaders' delays, as in LEDBAT (RFC 6817). If responses begin late,
    clients are probably waiting too, and the share is halved. Otherwise the share grows again. A
    reassignment that spends most of its time keeping up with new records would hardly ever
    complete, so it gets a larger share even if clients have to wait.
    """

    __slots__ = ("_floor", "_reviewed", "_reviewed_at", "_share")

    def __init__(self) -> None:
        self._share = SHARE_MAX
        # The smallest share of the time with which the reassignment can still complete.
        self._floor = SHARE_MIN
        self._reviewed: tuple[int, int] | None = None
        self._reviewed_at = -inf

    @property
    def value(self) -> float:
        return max(self._share, self._floor)

    @property
    def is_reduced(self) -> bool:
        """Whether a leader has recently been busy."""
        return self.value < SHARE_MAX

    def on_response(self, *, busy: bool) -> None:
        """Adapt the share after a response with records."""
        share = self._share / 2 if busy else self._share + SHARE_STEP
        self._share = min(max(share, SHARE_MIN), SHARE_MAX)

    def on_change(self) -> None:
        """Forget what ``review`` has found, because the partitions have changed."""
        self._reviewed, self._floor = None, SHARE_MIN

    def review_due(self, now: float) -> bool:
        return now - self._reviewed_at >= REVIEW_SECONDS

    def review(self, now: float, position: int, lag: int) -> None:
        """Check whether the reassignment is getting closer to completion.

        Args:
            now: monotonic time in seconds.
            position: the sum of the log end offsets of all replicas being copied.
            lag: the number of records that are still to be copied.
        """
        if self._reviewed is not None:
            copied, nearer = position - self._reviewed[0], self._reviewed[1] - lag
            if nearer < copied / 2:
                self._floor = min(2 * self._floor, 1.0)
        self._reviewed, self._reviewed_at = (position, lag), now


class ResponseDelays:
    """Compares the waits for the first byte of a leader's responses with the shortest recent wait.

    Time is divided into windows of ``QUICKEST_WINDOW_SECONDS``, and the shortest wait is taken from
    the current window and the previous one. So if a leader becomes permanently slower, its new
    delay becomes the baseline.
    """

    __slots__ = ("_began_at", "_last", "_late", "_this")

    def __init__(self) -> None:
        self._began_at = -inf
        self._this = self._last = inf
        self._late = 0  # The number of late responses in a row.

    def is_busy(self, now: float, waited: float) -> bool:
        """Record the wait for a response; return whether several responses in a row were late."""
        if now - self._began_at >= QUICKEST_WINDOW_SECONDS:
            self._began_at = now
            self._last, self._this = self._this, inf
        self._this = min(self._this, waited)
        is_late = waited > BUSY_FACTOR * min(self._this, self._last) + BUSY_MARGIN
        self._late = self._late % BUSY_ANSWERS + 1 if is_late else 0
        return self._late == BUSY_ANSWERS


class FetchSize:
    """The bytes that a move should fetch from one leader at a time, by the rate of the link.

    A response fills the link's queue, and the traffic of clients and of other brokers waits behind
    it. So the response should not take long. But the link is idle until the first byte arrives,
    and a smaller fetch would not shorten that wait. So the response may take as long as the wait,
    and the move gets at least half of what the link can carry.
    """

    __slots__ = ("bytes",)

    def __init__(self) -> None:
        self.bytes = FIRST_FETCH_BYTES

    def on_response(self, size: int, waited: float, transfer: float) -> None:
        """Note that ``size`` bytes began to arrive after ``waited`` seconds, and took ``transfer``.

        A short response does not show a slow link: the leader may have had little to send.
        """
        allowed = TRANSFER_SECONDS + min(waited, COUNTED_WAIT_MAX)
        is_quick = transfer * FETCH_GROWTH <= allowed
        fitting = size * FETCH_GROWTH if is_quick else int(size * allowed / transfer)
        self.bytes = max(fitting, LEAST_FETCH_BYTES if transfer > allowed else self.bytes)
        if transfer > 0:
            useful = int(size * TRANSFER_WAITS * waited / transfer)
            self.bytes = min(self.bytes, max(useful, CACHED_FETCH_BYTES))
