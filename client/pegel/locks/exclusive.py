"""What locks and elections have in common: a block that only one owner is in at a time."""

from __future__ import annotations

from types import TracebackType

from pegel.locks.ownership import Ownership
from pegel.locks.turns import Contender, Contest


class Exclusive:
    """Something that one owner holds at a time, for the duration of an ``async with`` block."""

    def __init__(self, contender: Contender, contest: Contest) -> None:
        self._contender, self._contest = contender, contest

    async def __aenter__(self) -> Ownership:
        return await self._contender.enter(self._contest)

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        await self._contender.exit(self._contest, error)

    async def _abandon(self, ownership: Ownership) -> None:
        """Release what ``__aenter__`` returned, because the block will not run."""
        await self._contender.abandon(ownership)
