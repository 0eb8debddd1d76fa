"""Runs many syncs at the same time, so that the file system can serve them with one flush."""

from __future__ import annotations

import resource
import threading
from collections import deque
from collections.abc import Callable, Sequence
from queue import Empty, SimpleQueue

from pegel.runtime.processes.threads import sparing_pools

# The most syncs that one caller has in progress. All callers share twice as many threads, so a
# long round of background work leaves enough threads for the syncs that producers wait for.
SYNCS_AT_ONCE = 64
# Each sync holds a file open. One caller may use this share of the process's limit for open files.
_SHARE_OF_FILES = 1 / 32
# A thread ends after this many seconds without work.
IDLE_SECONDS = 30.0
# After the pool has met the process's limit for threads, it stays small for this many rounds.
ROUNDS_HELD_BACK = 1000


class _Round:
    """The syncs of one caller, which any number of threads work through."""

    def __init__(self, syncs: Sequence[Callable[[], None]]) -> None:
        self.errors: list[Exception | None] = [None] * len(syncs)
        self.finished = threading.Event()
        self._waiting = deque(enumerate(syncs))
        self._unfinished = len(syncs)
        self._lock = threading.Lock()

    def work(self) -> None:
        while True:
            try:
                number, sync = self._waiting.popleft()
            except IndexError:
                return
            try:
                sync()
            except Exception as error:
                self.errors[number] = error.with_traceback(None)
            with self._lock:
                self._unfinished -= 1
                if not self._unfinished:
                    self.finished.set()


class SyncThreads:
    """A bounded pool of threads, which are started when they are needed.

    The standard library's pool does not fit: a process waits for that pool's threads when it
    exits, and a thread may hang in a sync for ever.

    Syncs only take longer with fewer threads, while other work cannot do without its thread. So a
    pool gives half of its threads back when it, or other work, meets the process's limit.
    """

    def __init__(self) -> None:
        self._rounds: SimpleQueue[_Round | None] = SimpleQueue()  # None ends a thread
        self._lock = threading.Lock()
        self._threads = 0
        self._idle = 0  # the threads for which no round is queued
        self._threads_max = 0
        self._rounds_held_back = 0
        sparing_pools.add(self)

    def run(self, syncs: Sequence[Callable[[], None]]) -> list[Exception | None]:
        """See ``Disk.sync_together``. The caller works too, so it never waits for a free thread."""
        if not syncs:
            return []
        current, most = _Round(syncs), _syncs_at_once()
        wanted = min(len(syncs), most) - 1
        with self._lock:
            if self._rounds_held_back:
                self._rounds_held_back -= 1
            else:
                self._threads_max = 2 * most
            self._grow(wanted)
            for _ in range(min(wanted, self._idle)):
                self._idle -= 1
                self._rounds.put(current)
        current.work()
        current.finished.wait()
        return current.errors

    def give_back(self) -> None:
        with self._lock:
            if self._threads:
                self._hold_back()

    def _grow(self, wanted: int) -> None:
        """Start threads until ``wanted`` are idle. The caller holds the lock."""
        try:
            while self._idle < wanted and self._threads < self._threads_max:
                threading.Thread(target=self._help, name="sync", daemon=True).start()
                self._threads += 1
                self._idle += 1
        except RuntimeError:
            self._hold_back()

    def _hold_back(self) -> None:
        """Halve the pool for a while. The caller holds the lock."""
        self._threads_max, self._rounds_held_back = self._threads // 2, ROUNDS_HELD_BACK
        self._shrink()

    def _shrink(self) -> None:
        """End idle threads beyond the maximum. The caller holds the lock."""
        while self._idle and self._threads > self._threads_max:
            self._idle -= 1
            self._threads -= 1
            self._rounds.put(None)

    def _help(self) -> None:
        while True:
            try:
                current = self._rounds.get(timeout=IDLE_SECONDS)
            except Empty:
                with self._lock:
                    if self._idle:  # Otherwise a round was queued for this thread just now.
                        self._idle -= 1
                        self._threads -= 1
                        return
            else:
                if current is None:
                    return
                current.work()
                del current  # An idle thread must not keep its last round.
                with self._lock:
                    self._idle += 1
                    self._shrink()


def _syncs_at_once() -> int:
    limit, _hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if limit == resource.RLIM_INFINITY:
        return SYNCS_AT_ONCE
    return max(1, min(SYNCS_AT_ONCE, int(limit * _SHARE_OF_FILES)))
