"""Locks: one owner at a time in the whole cluster's world."""

from __future__ import annotations

from pegel.addons.locks.exclusive import Exclusive
from pegel.addons.locks.ownership import Ownership


class Lock(Exclusive):
    """A lock that at most one program, thread or task has at a time. Use it with ``async with``::

        async with client.lock("nightly-report") as lock:  # waits its turn
            await write_report(fencing_token=lock.token)

    It can be used again and again, and by several threads or tasks, which take turns. If the lock
    may be lost, the task in the block is cancelled, and the block ends with a ``LockLostError``.
    Threads cannot be cancelled: there, call ``lock.check()`` between two steps; the block ends with
    the same error.
    """

    async def acquire(self, timeout: float | None = None) -> Ownership:
        """Wait for the lock where a block does not fit the code; ``release()`` what it returns.

        Nothing is cancelled if the lock is lost: watch ``lost``, or call ``check()``.

        Args:
            timeout: seconds to wait while others have it; 0: only take it if it is free. By
                default, that of ``client.lock``.

        Raises:
            LockTimeoutError: others still have it.
            PegelError: the cluster refuses, or does not respond.
        """
        return await self._contender.take(self._contest, timeout)
