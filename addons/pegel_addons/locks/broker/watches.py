"""Who waits for changes of which keys. A change wakes only those whose keys it concerns."""

from __future__ import annotations

import asyncio
from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from operator import itemgetter

from pegel_addons.locks.controller.shared_state import NO_STATE, SharedState
from pegel_addons.locks.controller.transaction import keys_in

Waiter = asyncio.Future[int]
# Key and end, as in requests.
Range = tuple[str, str | None]


class Ranges:
    """A set of key ranges, which supports ``key in ranges``."""

    def __init__(self, ranges: Sequence[Range]) -> None:
        self.keys = frozenset(key for key, end in ranges if end is None)
        # Where wide ranges begin and end, without overlaps. None: the last one has no end.
        self._lows: list[str] = []
        self._highs: list[str | None] = []
        wide = (keys_in(key, end) for key, end in ranges if end is not None)
        for low, high in sorted(wide, key=itemgetter(0)):
            self._add(low, high)
        self.is_wide = bool(self._lows)

    def _add(self, low: str, high: str | None) -> None:
        """``low`` is not below that of any range before."""
        if not self._lows or (self._highs[-1] is not None and self._highs[-1] < low):
            self._lows.append(low)
            self._highs.append(high)
        elif self._highs[-1] is not None:
            self._highs[-1] = None if high is None else max(high, self._highs[-1])

    def __contains__(self, key: str) -> bool:
        if key in self.keys:
            return True
        at = bisect_right(self._lows, key) - 1
        if at < 0:
            return False
        high = self._highs[at]
        return high is None or key < high

    def spans_any(self, keys: Sequence[str]) -> bool:
        """Whether a wide range has one of these sorted keys; ``self.keys`` do not count."""
        for low, high in zip(self._lows, self._highs, strict=True):
            at = bisect_left(keys, low)
            if at < len(keys) and (high is None or keys[at] < high):
                return True
        return False


class StateWatches:
    """The watches that wait on this broker. ``on_state`` must get each new state."""

    def __init__(self) -> None:
        self._state: SharedState = NO_STATE
        self._by_key: dict[str, dict[Waiter, None]] = {}
        self._by_range: dict[Waiter, Ranges] = {}
        self.waiting = 0  # how many there are

    async def changed(self, wanted: Ranges, timeout: float) -> int:
        """Return when an entry in ``wanted`` changes, or after ``timeout`` seconds.

        Returns a revision up to which none has changed since this call.
        """
        waiter: Waiter = asyncio.get_running_loop().create_future()
        self.waiting += 1
        if wanted.is_wide:
            self._by_range[waiter] = wanted
        for key in wanted.keys:
            self._by_key.setdefault(key, {})[waiter] = None
        timer = waiter.get_loop().call_later(timeout, self._on_timeout, waiter)
        try:
            return await waiter
        finally:
            timer.cancel()
            self.waiting -= 1
            self._by_range.pop(waiter, None)
            for key in wanted.keys:
                others = self._by_key.get(key, {})
                others.pop(waiter, None)
                if not others:
                    self._by_key.pop(key, None)

    def _on_timeout(self, waiter: Waiter) -> None:
        self._wake([waiter], self._state.revision)

    def on_state(self, state: SharedState) -> None:
        old, self._state = self._state, state
        if state is old or not (self._by_key or self._by_range):
            return
        if state.covers(old.revision + 1):
            keys = sorted({e.key for _, events in state.events(old.revision + 1) for e in events})
            woken = [waiter for key in keys for waiter in self._by_key.get(key, ())]
            woken += [waiter for waiter, its in self._by_range.items() if its.spans_any(keys)]
        else:
            woken = [waiter for waiters in self._by_key.values() for waiter in waiters]
            woken += self._by_range
        self._wake(woken, old.revision)

    @staticmethod
    def _wake(waiters: list[Waiter], unchanged_to: int) -> None:
        for waiter in waiters:
            if not waiter.done():
                waiter.set_result(unchanged_to)
