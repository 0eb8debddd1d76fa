"""The output that a client has accepted and not delivered yet, and who learns of its failures.

A failure goes to the owner of its send: in a wait for the record, a callback, a flush or a read.
Nobody else can take it. Once the owner has ended, the failure goes to whoever flushes or closes the
producer (``Losses``), and also to the readers for which that owner may have worked (``Results``).
A reader that leaves all sending to others learns of their failures in its own flush too.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from math import inf
from typing import Protocol
from weakref import WeakSet

from pegel.cluster.owners import Owner, next_moment
from pegel.errors import PegelError, with_outcome
from pegel.runtime.clock import Clock
from pegel.runtime.logging.limited_log import LimitedLog
from pegel.text.plurals import counted

_log = logging.getLogger("pegel.producer")

# Failures that are kept separately, because a producer may never be flushed.
MAX_LOSSES = 256

Whose = Callable[[Owner], bool]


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
        records: how many of them have no callback, and have not been awaited.
        received: the moment at which the owner got the error.
        raised: the moment at which an heir got it; ``-inf`` if no heir needs it.
        heirs: those who got the error in place of the owner.
    """

    __slots__ = ("error", "heirs", "owner", "raised", "received", "records")

    def __init__(self, error: PegelError, owner: Owner, records: int) -> None:
        self.error, self.owner, self.records = error, owner, records
        self.received = self.raised = inf
        self.heirs: list[Owner | None] = []

    @property
    def is_received(self) -> bool:
        return not self.records or self.received < inf

    def on_raised(self, to: Owner | None) -> None:
        if to is self.owner:
            self.received, self.raised = min(self.received, next_moment()), -inf
        else:
            self.raised = min(self.raised, next_moment())
            self.heirs.append(to)


def _error_of(losses: Sequence[Loss]) -> PegelError | None:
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
        """Count failed records. Subtract those that are awaited later from the returned loss."""
        loss = Loss(error, owner, 0)
        if records:
            loss = self._keep(loss)
            loss.records += records
        if self._outbox is not None:
            for results in list(self._outbox.dependents):
                results.on_failure(owner, loss)
        return loss

    def add_late(self, error: PegelError, owner: Owner, records: int, *, is_told: bool) -> None:
        """Count records whose send has stopped waiting; only a flush that waits now raises them.

        Args:
            is_told: the send has timed out, so only its owner may still want to know the outcome.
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
            self._losses = [
                loss
                for loss in self._losses
                if not (loss.is_received or (loss.heirs and loss.owner.has_ended))
            ]

    def _keep(self, new: Loss) -> Loss:
        """Keep ``new``, or return a loss that goes to the same caller if there are too many."""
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
        """Return the error for the flush of ``owner``, or without one, for all failures.

        Args:
            since: when the flush began. It also raises what another call has raised meanwhile.
        """
        began = next_moment() if since is None else since
        is_for_workers = self._flushes_for_workers(owner)

        def is_due(loss: Loss) -> bool:
            if loss.owner is owner:
                return loss.received > began
            if owner is not None and owner.is_job:
                return loss.raised > began and loss.owner.may_have_helped(owner, owner.began)
            if is_for_workers and not (loss.owner.is_job or loss.owner.has_ended):
                return loss.received > began and owner not in loss.heirs
            return loss.raised > began and (owner is None or loss.owner.has_ended)

        due = [loss for loss in self._losses if loss.records and is_due(loss)]
        for loss in due:
            loss.on_raised(owner)
        return _error_of(due)

    def _flushes_for_workers(self, owner: Owner | None) -> bool:
        """Whether this is a reader without sends of its own, whose flush can only be for others."""
        if owner is None or owner.has_sent or self._outbox is None:
            return False
        return any(results.commits_for(owner) for results in list(self._outbox.dependents))

    def clear(self) -> None:
        self._losses = []


class Results:
    """The sends on which a consumer's commits, or a job, depend.

    These are the sends of the reader, and of the helpers that have ended. A thread or task that is
    still running answers for its own sends.

    Args:
        wake: called after each failure that may concern the reader.
        has_commits: without any, only the reader's own sends count.
    """

    def __init__(
        self, outbox: Outbox, wake: Callable[[], None] = lambda: None, *, has_commits: bool = True
    ) -> None:
        self._outbox, self._wake, self._has_commits = outbox, wake, has_commits
        self._reader: Owner | None = None
        self._since = 0
        self._has_several_readers = False
        self._failures: dict[tuple[Owner, Loss], bool] = {}  # whether the reader has got each
        outbox.dependents.add(self)

    def on_read(self, reader: Owner) -> None:
        if self._reader is None:
            self._since = next_moment()
        elif reader is not self._reader:
            self._has_several_readers = True
        self._reader = reader

    def commits_for(self, reader: Owner) -> bool:
        return self._has_commits and reader is self._reader

    def includes(self, owner: Owner) -> bool:
        reader = self._reader
        if reader is None or owner is reader or not self._has_commits:
            return owner is reader
        if self._has_several_readers or (reader.has_ended and not reader.is_job):
            return not owner.is_job  # nothing shows to whom the records were passed on
        return owner.may_have_helped(reader, self._since)

    def on_failure(self, owner: Owner, loss: Loss) -> None:
        if len(self._failures) >= MAX_LOSSES:  # one failure that counts is enough
            by_weight = sorted(
                self._failures.items(),
                key=lambda one: (not self.includes(one[0][0]), one[0][1].is_received or one[1]),
            )
            self._failures = dict(by_weight[: MAX_LOSSES // 2])
        self._failures[owner, loss] = False
        self._wake()

    @property
    def have_failed(self) -> bool:
        """Whether a send has failed, and the reader has not gone on after its error yet."""
        return bool(self._failures) and any(self.includes(owner) for owner, _ in self._failures)

    def _due(self) -> list[tuple[Owner, Loss]]:
        return [
            (owner, loss)
            for (owner, loss), is_told in self._failures.items()
            if not (is_told or loss.is_received or self._reader in loss.heirs)
            if self.includes(owner)
        ]

    @property
    def is_due(self) -> bool:
        """Whether ``take`` would return an error."""
        return bool(self._failures and self._due())

    def take(self, *, is_raised: bool = True) -> PegelError | None:
        """Return the error that the reader has yet to get, if any.

        Args:
            is_raised: the program gets the error. Otherwise only a job fails, and the failures of
                other owners are still left for ``flush`` and ``close``.
        """
        if not self._failures:
            return None
        due = self._due()
        self._failures.update(dict.fromkeys(due, True))
        losses = list({loss: None for _, loss in due})
        for loss in losses:
            if is_raised or loss.owner is self._reader:
                loss.on_raised(self._reader)
        return _error_of(losses)

    def take_for(self, caller: Owner) -> PegelError | None:
        """As ``take``. Any other caller gets each error once, and leaves it for the reader."""
        if self._reader is None or caller is self._reader or self._reader.has_ended:
            return self.take()
        losses = list({loss: None for _, loss in self._due() if caller not in loss.heirs})
        for loss in losses:
            loss.heirs.append(caller)
        return _error_of(losses)

    def forget(self) -> None:
        """The reader goes on after ``take`` has returned no error."""
        for owner, loss in self._failures:
            is_unknown = not (loss.is_received or loss.heirs or owner.is_job or owner.has_ended)
            if is_unknown and self._has_commits:
                self._outbox.log.warning(
                    "a send of another thread or task has failed, and commits do not wait until "
                    "that one calls flush(): %s",
                    loss.error,
                )
        self._failures = {}

    async def settle(self) -> None:
        """Wait until these sends have been delivered, or have failed."""
        if not self._outbox.is_idle:
            with self._outbox.hurried():
                await self._outbox.settle(self.includes)


class Outbox:
    """The open outputs of one client, and what depends on them."""

    def __init__(self, clock: Clock) -> None:
        self.log = LimitedLog(_log, clock)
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
