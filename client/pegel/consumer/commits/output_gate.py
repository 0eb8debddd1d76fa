"""Keeps a consumer's commits behind the output that its client had accepted before.

Nothing shows which records a failed send belonged to, or to which threads and tasks a reader has
passed its records. So every failed send outside a job holds the commits back, until its owner or
the reader has got the error and the reader has gone on reading. If the error ends the program, the
records are read again.

The reader gets the error of another owner once that owner has ended, or has left the error alone
for ``OWNERS_TIME``. Otherwise a service could work on for ever without commits.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterable
from contextlib import suppress
from math import inf

from pegel.cluster.cluster import Cluster
from pegel.cluster.outbox import FailedSend, Loss, Outbox, Results, error_of
from pegel.cluster.owners import Owner, next_moment
from pegel.errors import PegelError
from pegel.runtime.logging.limited_log import LimitedLog
from pegel.runtime.scheduling.timeouts import BroadcastEvent, end_tasks
from pegel.types import CommittedOffset, TopicPartition

_log = logging.getLogger("pegel.consumer")

# Seconds for which a commit waits until another thread or task has got the error of its own send.
OWNERS_TIME = 10.0
# Seconds between checks whether the program has dealt with a failure.
_LOOK_AGAIN = 0.25
_OF_ANOTHER = (
    "another thread or task has sent that record, which may be the result of one that this "
    "consumer has read; if it is not, let the sender call flush(), or pass on_delivery"
)


class ConsumerResults(Results):
    """The sends on which a consumer's commits depend.

    Args:
        wake: makes the reader come back for its error.
        has_uncommitted: whether the reader has got records that are yet to be committed. If not,
            the failure of another owner cannot concern this consumer.
    """

    def __init__(
        self, outbox: Outbox, wake: Callable[[], None], has_uncommitted: Callable[[], bool]
    ) -> None:
        super().__init__(outbox)
        self._wake, self._has_uncommitted = wake, has_uncommitted
        self._overdue_before = 0  # earlier failures go to the reader, whoever owns them

    def on_read(self, reader: Owner) -> None:
        if self._reader is None:
            self._failures = [failed for failed in self._failures if failed.owner is reader]
        super().on_read(reader)

    def includes(self, owner: Owner) -> bool:
        return owner is self._reader or (self._reader is not None and not owner.is_job)

    def on_failure(self, owner: Owner, loss: Loss) -> None:
        if self._reader in (None, owner) or (not owner.is_job and self._has_uncommitted()):
            super().on_failure(owner, loss)
            self._wake()

    def _is_due(self, failed: FailedSend) -> bool:
        return super()._is_due(failed) and (
            failed.owner is self._reader
            or failed.owner.has_ended
            or failed.moment < self._overdue_before
            or self._is_passed_on
        )

    def have_failed(self, before: float = inf) -> bool:
        """Whether a failure from before this moment holds the commits back."""
        return bool(self._failures) and any(
            failed.moment < before and self.includes(failed.owner) for failed in self._failures
        )

    def stop_waiting(self, before: int) -> None:
        """Give the reader the failures from before this moment that their owners have not got."""
        self._overdue_before = max(self._overdue_before, before)
        self._wake()

    async def wait_for_owners(self, caller: Owner, timeout: float) -> float:
        """Give other threads and tasks time to get their errors; return the seconds waited."""
        loop, moment = asyncio.get_running_loop(), next_moment()
        began = loop.time()
        ends = began + min(timeout, OWNERS_TIME)
        while untold := [
            failed
            for failed in self._failures
            if failed.moment < moment and self.includes(failed.owner) and self._is_untold(failed)
        ]:
            if loop.time() >= ends:
                self.stop_waiting(moment)
            if any(failed.owner is caller or self._is_due(failed) for failed in untold):
                break
            await asyncio.sleep(min(_LOOK_AGAIN, ends - loop.time()))
        return loop.time() - began

    def take(self, *, is_raised: bool = True) -> PegelError | None:
        if not self._failures:
            return None
        owners = {failed.owner for failed in self._failures if self._is_due(failed)}
        error = super().take(is_raised=is_raised)
        if error is not None and self._reader not in owners:
            error.add_note(_OF_ANOTHER)
        return error

    def take_for(self, caller: Owner) -> PegelError | None:
        """Return the error for a commit of ``caller``, who need not be the reader.

        Any other caller gets each error once, and leaves it for the reader unless it is the owner.
        """
        if self._reader is None or caller is self._reader or self._reader.has_ended:
            return self.take()
        losses = {
            failed.loss: None
            for failed in self._failures
            if self._is_due(failed) or (failed.owner is caller and self._is_untold(failed))
            if caller not in failed.loss.heirs
        }
        for loss in losses:
            if loss.owner is caller:
                loss.on_raised(caller)
            else:
                loss.heirs.append(caller)
        return error_of(list(losses))

    def forget_told(self) -> None:
        """The reader is reading, so the program has dealt with the errors that it has got."""
        if self._failures:
            self._failures = [failed for failed in self._failures if self._is_untold(failed)]


class OutputGate:
    """Passes positions on to ``commit`` once the earlier output is delivered. No read waits for it.

    Attributes:
        is_reading: the program is waiting in a read, so it is not handling any error.
    """

    def __init__(
        self,
        cluster: Cluster,
        results: ConsumerResults,
        group: str,
        commit: Callable[[TopicPartition, CommittedOffset], None],
    ) -> None:
        self._outbox, self._group, self._commit = cluster.outbox, group, commit
        self._results = results
        self._log = LimitedLog(_log, cluster.clock)
        # The positions whose output is being awaited, and those that have come since.
        self._first: dict[TopicPartition, CommittedOffset] = {}
        self._later: dict[TopicPartition, CommittedOffset] = {}
        self._task: asyncio.Task[None] | None = None
        self._changed = BroadcastEvent()
        self.is_reading = False

    def on_reading(self) -> None:
        """The program asks for more records, and has dealt with the errors that it has got."""
        self.is_reading = True
        if self._results.have_failed():
            self._results.forget_told()
            self._changed.notify_all()

    def holds(self, tp: TopicPartition) -> bool:
        return tp in self._first or tp in self._later

    def add(self, tp: TopicPartition, position: CommittedOffset) -> None:
        if not (self._first or self._later or self._results.have_failed()) and self._outbox.is_idle:
            self._commit(tp, position)
        else:
            self._later[tp] = position
            self._start()

    def forget(self, partitions: Iterable[TopicPartition]) -> None:
        for tp in partitions:
            self._first.pop(tp, None)
            self._later.pop(tp, None)

    async def drain(self) -> None:
        """Wait until the positions so far are passed on, or a failure holds them back."""
        waiting = self._first | self._later  # later positions depend on later sends
        if not waiting:
            return
        if not self._results.have_failed():
            with self._outbox.hurried():
                await self._outbox.settle()
        if self._results.have_failed():
            self._log.warning(
                "group %r: the last records are not committed and will be read again, because "
                "a send has failed that may be their result",
                self._group,
            )
            return
        for tp, position in waiting.items():
            if self._later.get(tp) is position:
                self._first[tp] = self._later.pop(tp)
            if self._first.get(tp) is position:
                self._commit(tp, self._first.pop(tp))

    async def close(self) -> None:
        """Drop the positions that still wait."""
        self._first, self._later = {}, {}
        if self._task is not None:
            await end_tasks([self._task])

    def _start(self) -> None:
        if self._task is None or self._task.done():
            self._task = asyncio.create_task(self._run(), name="commit after the output")

    async def _run(self) -> None:
        while self._first or self._later:
            self._first, self._later = self._first | self._later, {}
            await self._outbox.settle()
            await self._wait_for_program()
            self._pass_on_first()

    def _pass_on_first(self) -> None:
        positions, self._first = self._first, {}
        for tp, position in positions.items():
            self._commit(tp, position)

    async def _wait_for_program(self) -> None:
        """Wait until the program has dealt with the failures so far.

        Later failures do not count, or a steady stream of them would hold the commits for ever.
        """
        loop, moment = asyncio.get_running_loop(), next_moment()
        overdue_at = loop.time() + OWNERS_TIME
        while self._results.have_failed(moment):
            with suppress(TimeoutError):
                await self._changed.wait(_LOOK_AGAIN)
            if self.is_reading:
                self._results.forget_told()
            if loop.time() >= overdue_at:
                self._results.stop_waiting(moment)
