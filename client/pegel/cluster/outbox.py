"""The output that a client has accepted and not delivered yet, and who learns of its failures.

A failure goes to the owner of its send: in a wait for the record, a callback, a flush or a read.
Nobody else can take it. Once the owner has ended, the failure goes to whoever flushes or closes the
producer (``Losses``). Jobs and consumers follow the failures that concern them with ``Results``.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from math import inf
from typing import Protocol
from weakref import WeakSet

from pegel.cluster.owners import Owner, next_moment
from pegel.errors import PegelError, with_outcome
from pegel.text.plurals import counted

_log = logging.getLogger("pegel.producer")

# Beyond this number, similar failures are merged, because a producer may never be flushed.
MAX_LOSSES = 256

# Says whether the sends of an owner are meant.
Whose = Callable[[Owner], bool]

_OF_ENDED = "the sender was another thread or task, which has ended without a flush"


class Output(Protocol):
    """A producer, or anything else that delivers results later than it accepts them."""

    @property
    def is_idle(self) -> bool:
        """Whether nothing waits to be delivered."""

    @property
    def delivered(self) -> int:
        """A count that grows with each delivery."""

    def hurry(self, change: int) -> None:
        """Count the callers that cannot wait for ``linger_ms``; ``change`` is 1 or -1."""

    async def settle(self, whose: Whose | None = None) -> None:
        """Wait until what these owners (default: all) have sent is delivered, or has failed."""


class Loss:
    """Records of one owner that have failed together.

    Attributes:
        records: how many of the records have no callback, and have not been awaited.
        received: the moment at which the owner got the error; ``inf`` until then.
        raised: the moment at which the first heir got the error; ``-inf`` if no heir needs it.
        heirs: the other callers that have got the error. ``None`` stands for ``close``.
    """

    __slots__ = ("error", "heirs", "owner", "raised", "received", "records")

    def __init__(self, error: PegelError, owner: Owner, records: int) -> None:
        self.error, self.owner, self.records = error, owner, records
        self.received = self.raised = inf
        self.heirs: list[Owner | None] = []

    @property
    def is_received(self) -> bool:
        """Whether the owner has got the error, be it in a call or in a callback."""
        return not self.records or self.received < inf

    @property
    def is_settled(self) -> bool:
        """Whether no later flush will raise the error."""
        return self.is_received or (bool(self.heirs) and self.owner.has_ended)

    def on_raised(self, to: Owner | None) -> None:
        """Note that a call of this owner raises the error."""
        if to is self.owner:
            self.received, self.raised = min(self.received, next_moment()), -inf
        else:
            self.raised = min(self.raised, next_moment())
            self.heirs.append(to)


def error_of(losses: Sequence[Loss]) -> PegelError | None:
    """Return one error for all of these losses."""
    if not losses:
        return None
    error = with_outcome(losses[0].error, any(loss.error.may_be_written for loss in losses))
    count = sum(loss.records for loss in losses)
    error.add_note(f"not acknowledged: {counted(count, 'record')} that nobody awaited")
    return error


class Losses:
    """The failures of one producer, for ``flush`` and ``close``.

    Args:
        outbox: ``None`` if each failure aborts a transaction, whose end then raises the error.
    """

    def __init__(self, outbox: Outbox | None) -> None:
        self._outbox = outbox
        self._losses: list[Loss] = []

    def add(self, error: PegelError, owner: Owner, records: int) -> Loss:
        """Count failed records. If some are awaited later, subtract them from the returned loss."""
        loss = Loss(error, owner, 0)
        if records:
            loss = self._keep(loss)
            loss.records += records
        if self._outbox is not None:
            for results in list(self._outbox.dependents):
                results.on_failure(owner, loss)
        return loss

    def add_late(self, error: PegelError, owner: Owner, records: int, *, is_told: bool) -> None:
        """Log the failure of records whose ``send`` has timed out or was cancelled.

        Only a flush that is waiting at this moment raises the error.

        Args:
            is_told: the send has timed out, so the flush must be one of the same owner.
        """
        count = counted(records, "record")
        _log.error("%s not acknowledged after the program had stopped waiting: %s", count, error)
        self._prune()
        if len(self._losses) < MAX_LOSSES:
            loss = Loss(error, owner, records)
            loss.received = next_moment()
            loss.raised = -inf if is_told else loss.received
            self._losses.append(loss)

    def _prune(self) -> None:
        if len(self._losses) >= MAX_LOSSES:
            self._losses = [loss for loss in self._losses if not loss.is_settled]

    def _keep(self, new: Loss) -> Loss:
        """Keep ``new``. If there are too many, return an earlier loss for the same caller."""
        self._prune()
        if len(self._losses) >= MAX_LOSSES:
            has_ended = new.owner.has_ended
            for loss in reversed(self._losses):
                is_alike = loss.owner is new.owner or (has_ended and loss.owner.has_ended)
                if is_alike and not loss.heirs:
                    loss.error = with_outcome(
                        loss.error, loss.error.may_be_written or new.error.may_be_written
                    )
                    return loss
        self._losses.append(new)
        return new

    def take(self, owner: Owner | None = None, since: float | None = None) -> PegelError | None:
        """Return the error for a flush of ``owner``; without an owner, one for all failures.

        Args:
            since: the moment at which the flush began. The error includes the failures that
                another call has raised since then.
        """
        began = next_moment() if since is None else since

        def is_due(loss: Loss) -> bool:
            if loss.owner is owner:
                return loss.received > began
            if owner is not None and owner.is_job:
                return loss.raised > began and loss.owner.may_have_helped(owner, owner.began)
            return loss.raised > began and (owner is None or loss.owner.has_ended)

        due = [loss for loss in self._losses if loss.records and is_due(loss)]
        for loss in due:
            loss.on_raised(owner)
        error = error_of(due)
        if error is not None and owner is not None and all(loss.owner is not owner for loss in due):
            error.add_note(_OF_ENDED)
        return error

    def clear(self) -> None:
        self._losses = []


@dataclass(slots=True)
class FailedSend:
    """A failure, as one job or consumer sees it.

    Attributes:
        owner: who made the send. A merged ``loss`` names only the first of its owners.
        is_told: the job or the consumer's reader has got the error.
    """

    owner: Owner
    loss: Loss
    moment: int = field(default_factory=next_moment)
    is_told: bool = False


class Results:
    """The sends on which a job depends: those of its reader, and of helpers that have ended.

    The reader is the job itself, or the thread or task that has taken the job from a queue.
    """

    def __init__(self, outbox: Outbox) -> None:
        self._outbox = outbox
        self._reader: Owner | None = None
        self._since = 0  # the moment of the first read
        self._has_several_readers = False
        self._failures: list[FailedSend] = []
        self._merge_at = MAX_LOSSES
        outbox.dependents.add(self)

    def on_read(self, reader: Owner) -> None:
        if self._reader is None:
            self._since = next_moment()
        elif reader is not self._reader:
            self._has_several_readers = True
        self._reader = reader

    def includes(self, owner: Owner) -> bool:
        """Whether the sends of this owner may be results of what was read."""
        reader = self._reader
        if reader is None or owner is reader:
            return owner is reader
        if self._is_passed_on:
            return not owner.is_job
        return owner.may_have_helped(reader, self._since)

    @property
    def _is_passed_on(self) -> bool:
        """Whether the program passes the records on to threads or tasks other than the reader.

        That is assumed if the reader has ended or has changed, as in a program that reads with
        ``asyncio.to_thread``. Any sender may then have worked on the records.
        """
        reader = self._reader
        has_ended = reader is not None and reader.has_ended and not reader.is_job
        return has_ended or self._has_several_readers

    def on_failure(self, owner: Owner, loss: Loss) -> None:
        if len(self._failures) >= self._merge_at:
            self._merge()
        self._failures.append(FailedSend(owner, loss))

    def _merge(self) -> None:
        """Bound the list of failures.

        One failure stays for each loss that a flush may still raise. Of all other failures, only
        the most serious one stays, which is enough to fail the job or to hold the commits back.
        """
        kept: dict[Loss | None, FailedSend] = {}
        for failed in sorted(self._failures, key=self._seriousness):
            kept[None if failed.loss.is_settled else failed.loss] = failed
        self._failures = sorted(kept.values(), key=lambda failed: failed.moment)
        self._merge_at = len(kept) + max(len(kept), MAX_LOSSES)

    def _seriousness(self, failed: FailedSend) -> tuple[bool, bool, int]:
        return self._is_due(failed), self.includes(failed.owner), -failed.moment

    def _is_untold(self, failed: FailedSend) -> bool:
        """Whether neither the owner nor the reader has got the error."""
        return not (failed.is_told or failed.loss.is_received or self._reader in failed.loss.heirs)

    def _is_due(self, failed: FailedSend) -> bool:
        """Whether the reader has to get the error now."""
        return self._is_untold(failed) and self.includes(failed.owner)

    def take(self, *, is_raised: bool = True) -> PegelError | None:
        """Return the error that the reader has yet to get, if any.

        Args:
            is_raised: the program gets the error. Otherwise only a job fails, and the failures of
                other owners are still left for ``flush`` and ``close``.
        """
        if not self._failures:
            return None
        due = [failed for failed in self._failures if self._is_due(failed)]
        for failed in due:
            failed.is_told = True
        losses = list({failed.loss: None for failed in due})
        for loss in losses:
            if is_raised or loss.owner is self._reader:
                loss.on_raised(self._reader)
        return error_of(losses)

    async def settle(self) -> None:
        """Wait until these sends have been delivered, or have failed."""
        if not self._outbox.is_idle:
            with self._outbox.hurried():
                await self._outbox.settle(self.includes)


class Outbox:
    """The open outputs of one client, and what depends on them."""

    def __init__(self) -> None:
        self._outputs: dict[Output, None] = {}
        self.dependents: WeakSet[Results] = WeakSet()

    def add(self, output: Output) -> None:
        self._outputs[output] = None

    def remove(self, output: Output) -> None:
        self._outputs.pop(output, None)

    @property
    def is_idle(self) -> bool:
        return not self._outputs or all(output.is_idle for output in self._outputs)

    @property
    def delivered(self) -> int:
        return sum(output.delivered for output in self._outputs)

    @contextmanager
    def hurried(self) -> Iterator[None]:
        """Within the block, producers send at once."""
        outputs = list(self._outputs)
        for output in outputs:
            output.hurry(1)
        try:
            yield
        finally:
            for output in outputs:
                output.hurry(-1)

    async def settle(self, whose: Whose | None = None) -> None:
        """See ``Output.settle``."""
        for output in list(self._outputs):
            if not output.is_idle:
                await output.settle(whose)
