"""A consumer's part in transactions: commits what was read, or goes back after an abort."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from functools import partial

from pegel.config import ConsumerOptions
from pegel.consumer.commits.offsets import Keep
from pegel.consumer.group.session import GroupSession
from pegel.consumer.group.standalone import StandaloneGroup
from pegel.consumer.reading.progress import Progress, RewindPoint
from pegel.errors import CommitFailedError, PegelError, TopicNotFoundError
from pegel.types import CommittedOffset, TopicPartition

# Seconds between attempts to commit while the group moves to its next generation.
_RETRY_PAUSE = 0.02


class InTransaction:
    """What was read since the last commit, to be committed or read again as a whole.

    After its first transaction, the consumer commits only in transactions.

    Args:
        go_back: makes the consumer read from these positions again.
    """

    def __init__(
        self,
        progress: Progress,
        group: GroupSession | StandaloneGroup,
        options: ConsumerOptions,
        go_back: Callable[[Sequence[RewindPoint]], None],
    ) -> None:
        assert options.group is not None
        self.group = options.group
        self._progress, self._session, self._go_back = progress, group, go_back
        group.offsets.begin_transaction()

    @property
    def read_anything(self) -> bool:
        """Whether there is anything to commit."""
        return bool(self._progress.read_since())

    async def commit(self, keep: Keep, timeout: float) -> None:
        """Use ``keep`` to add the offsets of what was read to the transaction, as this consumer.

        A commit that is too late for one generation is repeated in the next, as long as the
        consumer keeps the partitions. So is a commit for a topic that the coordinator does not
        know yet.

        Raises:
            CommitFailedError: partitions that were read have been assigned to other members.
            PegelError: not committed.
        """
        send = partial(self._session.send_commit, keep=keep)
        loop = asyncio.get_running_loop()
        ends = loop.time() + timeout
        while True:
            offsets, left = self._offsets(), ends - loop.time()
            try:
                return await self._session.offsets.commit_in_transaction(offsets, left, send)
            except (CommitFailedError, TopicNotFoundError) as error:
                if not error.retriable or loop.time() + _RETRY_PAUSE >= ends:
                    raise
            await asyncio.sleep(_RETRY_PAUSE)

    def _offsets(self) -> dict[TopicPartition, CommittedOffset]:
        read = self._progress.read_since()
        offsets = {tp: committed for tp, committed in read.items() if committed is not None}
        if len(offsets) < len(read):
            gone = ", ".join(str(tp) for tp, committed in read.items() if committed is None)
            raise CommitFailedError(
                f"group {self.group!r} reassigned {gone} to another member while the transaction "
                "was open; the records from those partitions will be read again"
            )
        return offsets

    async def find_out(self, timeout: float) -> None:
        """After an unknown outcome, continue from the offsets that the group has.

        If the group does not respond, this consumer cannot take part in further transactions.
        """
        partitions = list(self._progress.read_since())
        try:
            found = await self._session.offsets.committed(partitions, timeout)
        except PegelError:
            return
        marks = self._progress.end(committed=False)
        self._go_back(
            [
                mark._replace(offset=found[tp].offset) if tp in found else mark
                for mark in marks
                for tp in [mark.state.topic_partition]
            ]
        )
        self._session.on_transaction_end()

    def on_end(self, *, committed: bool) -> None:
        """The transaction has ended: read on, or go back to where it began."""
        self._go_back(self._progress.end(committed=committed))
        self._session.on_transaction_end()
