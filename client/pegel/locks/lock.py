"""Locks that have one owner at a time among all clients of a cluster."""

from __future__ import annotations

from pegel.locks.exclusive import Exclusive
from pegel.locks.ownership import Ownership


class Lock(Exclusive):
    """A lock that one program, thread or task holds at a time. Use it with ``async with``::

        async with client.lock("nightly-report") as lock:  # waits its turn
            await write_report(fencing_token=lock.token)

    The lock can be reused, and shared by several threads or tasks, which take turns. If the lock
    may have been lost, the task in the block is cancelled, and the block ends with a
    ``LockLostError``. Threads cannot be cancelled, so in a thread, call ``lock.check()`` between
    steps; the block ends with the same error.
    """

    async def acquire(self, timeout: float | None = None) -> Ownership:
        """Wait for the lock, without a block; call ``release()`` on the result when done.

        Nothing is cancelled if the lock is lost: watch ``lost``, or call ``check()``.

        Args:
            timeout: seconds to wait while others hold the lock; 0 takes the lock only if it is
                free. By default, the timeout given to ``client.lock``.

        Raises:
            LockTimeoutError: somebody else still holds the lock.
            PegelError: the cluster refuses, or does not respond.
        """
        return await self._contender.take(self._contest, timeout)
