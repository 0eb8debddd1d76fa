"""Carries out what ``HandOver`` decides: waits for the program, commits, and runs the callbacks.

The reader runs each callback itself, inside a call of the consumer (``ReaderWork``), so that no
callback runs beside the program.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from functools import partial

from pegel.config import ConsumerOptions
from pegel.consumer.commits.group_offsets import GroupOffsets
from pegel.consumer.fetching.fetcher import Fetcher
from pegel.consumer.group.hand_over import CallbackName, HandOver
from pegel.consumer.group.hooks import Hook, ReaderWork, RebalanceCallbacks
from pegel.consumer.members.member import Member
from pegel.consumer.members.member_steps import Revoke, Take
from pegel.consumer.reading.progress import Progress
from pegel.consumer.subscription import Subscription
from pegel.errors import CommitFailedError, GroupError
from pegel.runtime.logging.limited_log import some
from pegel.runtime.scheduling.timeouts import BroadcastEvent, time_limit
from pegel.types import TopicPartition

_log = logging.getLogger("pegel.consumer")

# Seconds for which a rebalance waits for a transaction whose reader keeps asking for more records.
_TRANSACTION_GRACE = 10.0
_CANCELLED = (
    "on_revoked was cancelled together with the call that ran it, and may not have stored its "
    "records; open a new consumer to read them again"
)


class HandOverRunner:
    """Adds partitions to ``subscription`` and removes them, at moments when that is safe.

    Args:
        progress: is interrupted when the reader has to come back in the middle of a batch.
        changed: is called after the partitions of ``subscription`` have changed.
    """

    def __init__(
        self,
        hand_over: HandOver,
        *,
        options: ConsumerOptions,
        hooks: RebalanceCallbacks,
        reader_work: ReaderWork,
        subscription: Subscription,
        progress: Progress,
        offsets: GroupOffsets,
        fetcher: Fetcher,
        changed: Callable[[], None],
    ) -> None:
        self._hand_over, self._options = hand_over, options
        self._hooks: dict[CallbackName, Hook | None] = {
            "on_assigned": hooks.assigned,
            "on_revoked": hooks.revoked,
            "on_lost": hooks.lost,
        }
        self._reader_work = reader_work
        self._subscription, self._progress, self._offsets = subscription, progress, offsets
        self._fetcher, self._changed = fetcher, changed
        self._may_go_on = BroadcastEvent()  # ``must_wait`` may have changed

    # -- news of the program and the member

    def on_came_back(self) -> None:
        """The reader waits for more records, so a hand-over that waits for it can go on.

        Raises:
            GroupError: once after ``on_revoked`` was cancelled, which the program may have taken
                for a read without records.
        """
        if not self._hand_over.on_came_back():
            raise GroupError(f"group {self._options.group!r}: {_CANCELLED}")
        self._may_go_on.notify_all()

    def on_got_records(self) -> None:
        self._hand_over.on_got_records()

    def check_positions(self) -> None:
        """Raise CommitFailedError if the program may have dropped records without knowing it."""
        if not self._hand_over.may_commit_positions:
            raise CommitFailedError(
                f"the commit for group {self._options.group!r} was refused: {_CANCELLED}"
            )

    def on_transaction_end(self) -> None:
        """A hand-over that has waited for the transaction can go on."""
        if not self._hand_over.may_read:
            self._progress.interrupt()
        self._may_go_on.notify_all()

    def on_member_changed(self, *, gives_back: bool, has_failed: bool) -> None:
        """Stop the reader while partitions are to be revoked, and wake it afterwards."""
        was_due, self._hand_over.is_revocation_due = self._hand_over.is_revocation_due, gives_back
        if gives_back or has_failed:
            self._progress.interrupt()
            self._may_go_on.notify_all()  # lost partitions do not wait for a transaction
        elif was_due:
            self._fetcher.wake_readers()

    # -- taking partitions

    async def take(self, step: Take, member: Member, timeout: float) -> None:
        """Run ``on_assigned``, and look up where the partitions start. Raises PegelError."""
        new = [tp for tp in step.added if tp not in self._subscription.states]
        self._subscription.add(new, None)
        if new:  # otherwise this step is a retry, and the callback has run already
            _log.info("group %r: assigned %s", self._options.group, some(new))
            if self._hooks["on_assigned"] is not None:
                self._hand_over.unannounced = new
                async with self._program_at_rest():
                    while self._hand_over.unannounced:
                        await self._reader_work.submit(self._announce)
        await self._offsets.find_positions(step.added, timeout)
        member.core.on_taken(step)
        self._changed()

    async def _announce(self) -> None:
        partitions, self._hand_over.unannounced = self._hand_over.unannounced, []
        try:
            await self._call("on_assigned", partitions)
        except asyncio.CancelledError:  # no error tells the program that its seeks are missing
            self._hand_over.unannounced = partitions
            raise

    # -- giving partitions up

    async def revoke(self, step: Revoke, member: Member, timeout: float) -> None:
        """Commit what was processed, run ``on_revoked`` or ``on_lost``, and stop reading."""
        # Partitions that were just being added are lost too: the user has been told about them.
        partitions = tuple(self._subscription.states) if step.lost else step.partitions
        if not partitions:
            member.core.on_revoked(step)
            return
        name: CallbackName = "on_lost" if step.lost else "on_revoked"
        give_up = partial(self._give_up, step, member, name, partitions)
        async with self._program_at_rest():
            if not step.lost and member.next_step() == step:
                await self._offsets.hand_over(timeout)
            if self._hooks[name] is None:
                await give_up()
            else:
                await self._reader_work.submit(give_up)

    async def _give_up(
        self, step: Revoke, member: Member, name: CallbackName, partitions: Sequence[TopicPartition]
    ) -> None:
        if member.next_step() != step:
            return  # the partitions were lost while this step waited for the reader or a commit
        if step.lost:
            _log.warning(
                "group %r: this consumer is no longer a member, and has lost %s; records "
                "processed since the last commit will be read again",
                self._options.group,
                some(partitions),
            )
        else:
            _log.info("group %r: revoked %s", self._options.group, some(partitions))
        try:
            await self._call(name, partitions)
        except BaseException as error:
            keeps_others = len(partitions) < len(self._subscription.states)
            self._hand_over.on_revocation_failed(
                was_cancelled=isinstance(error, asyncio.CancelledError),
                commits_others=keeps_others and self._options.commit == "manual",
            )
            raise
        finally:  # before the program gets the callback's error, and perhaps commits
            self._drop(partitions)
            member.core.on_revoked(step)

    async def run_last_callback(self, *, is_member: bool) -> None:
        """On closing, tell the program that it gives up all its partitions. A failure is logged."""
        last = self._hand_over.last_callback(self._subscription.states, is_member=is_member)
        if last is None:
            return
        name, partitions = last
        try:
            await self._call(name, partitions)
        except BaseException as error:
            self._drop(partitions)
            if not isinstance(error, Exception):
                raise
            _log.exception("group %r: %s failed", self._options.group, name)

    def _drop(self, partitions: Sequence[TopicPartition]) -> None:
        """Read and commit nothing more of these partitions."""
        self._offsets.forget(partitions)
        self._progress.on_revoked(partitions)
        for tp in partitions:
            self._subscription.revoke(tp)
        self._changed()

    # -- both directions

    @asynccontextmanager
    async def _program_at_rest(self) -> AsyncIterator[None]:
        """Wait until the program has processed its records; it gets no more during the block."""
        self._hand_over.on_began()
        self._progress.interrupt()
        try:
            grace = min(_TRANSACTION_GRACE, self._options.max_poll_interval / 2)
            with suppress(TimeoutError):
                async with time_limit(grace):
                    await self._wait_for_program()
            self._hand_over.on_grace_period_ended()
            self._progress.interrupt()
            await self._wait_for_program()
            self._hand_over.on_drained()
            yield
        finally:
            self._hand_over.on_ended()
            self._fetcher.wake_readers()

    async def _wait_for_program(self) -> None:
        while self._hand_over.must_wait:
            await self._may_go_on.wait()

    async def _call(self, name: CallbackName, partitions: Sequence[TopicPartition]) -> None:
        hook = self._hooks[name]
        if hook is None:
            return
        self._hand_over.on_callback_began()
        try:
            await self._reader_work.call_hook(name, hook, partitions)
        finally:
            self._hand_over.on_callback_ended()
