"""Elections: one of several candidates leads, and every client can see which."""

from __future__ import annotations

from collections.abc import AsyncGenerator
from typing import NamedTuple

from pegel.errors import OffsetOutOfRangeError
from pegel.locks import places
from pegel.locks.exclusive import Exclusive
from pegel.locks.ownership import Ownership
from pegel.locks.watching import Watch
from pegel.protocol.messages.watch_state import StateRange
from pegel.protocol.shared_state import prefix_end, queue_prefix


class Leader(NamedTuple):
    """The leader of an election: the name that it passed as ``me``, and its fencing token."""

    me: str
    token: int


class Election(Exclusive):
    """An election in which one candidate leads at a time. Use it with ``async with``::

        async with client.election("scheduler", me="host-1") as leadership:  # waits to be elected
            await lead()

    Leaving the block resigns. If leadership may have been lost, the task in the block is cancelled,
    and the block ends with a ``LockLostError``: see ``Lock``, which works the same way.
    """

    async def campaign(self, timeout: float | None = None) -> Ownership:
        """Wait to be elected, without a block; call ``resign()`` on the result when done.

        Args:
            timeout: seconds to wait while another candidate leads; by default, the timeout given to
                ``client.election``.

        Raises:
            LockTimeoutError: another candidate still leads after ``timeout`` seconds.
            PegelError: the cluster refuses, or does not respond.
        """
        return await self._contender.take(self._contest, timeout)

    async def leader(self) -> Leader | None:
        """Return the current leader, or ``None`` if there is none."""
        _, leader, _ = await self._first()
        return leader

    async def observe(self) -> AsyncGenerator[Leader | None, None]:
        """Yield the current leader, and again at each change; the caller need not be a candidate.

        A leader that led only briefly may be skipped.
        """
        prefix = queue_prefix(self._contest.kind.value, self._contest.name)
        known: Leader | None = None
        is_first = True
        while True:
            key, leader, revision = await self._first()
            if is_first or leader != known:
                yield leader
            is_first, known = False, leader
            whole = StateRange(key=prefix, range_end=prefix_end(prefix))
            with Watch(self._contender.watches, StateRange(key=key) if key else whole) as watch:
                await _until_changed(watch, revision + 1)

    async def _first(self) -> tuple[str, Leader | None, int]:
        """Return the leader's key, the leader, and the revision of the state."""
        contest = self._contest
        request = places.members(contest.kind, contest.name, limit=1)
        response = await self._contender.requests.transact(request, str(contest))
        for entry in response.results[0].entries:
            leader = Leader(entry.value.decode(errors="replace"), entry.create_revision)
            return entry.key, leader, response.revision
        return "", None, response.revision


async def _until_changed(watch: Watch, revision: int) -> None:
    """Return at the first change, or after a few seconds, because the broker may be behind."""
    try:
        await watch.poll(revision)
    except OffsetOutOfRangeError:
        return
