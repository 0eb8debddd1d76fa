"""A consumer in a group: carries out what its member decides, between batches.

The member speaks the consumer protocol (``modern_member``) or the classic one (``classic_member``).

A task asks the member for one step after another. The steps that move partitions go to
``HandOverRunner``. Heartbeats are independent of all this (``cluster/keep_alive.py``).
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Mapping
from contextlib import suppress

from pegel.cluster.cancelled_tasks import cancelled_message, on_cancelled
from pegel.cluster.cluster import Cluster
from pegel.cluster.coordinator import Coordinator
from pegel.cluster.keep_alive import HeartbeatRunner
from pegel.cluster.network.backoff import Backoff
from pegel.config import ConsumerOptions
from pegel.consumer.commits.group_offsets import NewOffsets
from pegel.consumer.commits.offsets import Keep
from pegel.consumer.commits.topic_ids import TopicIds
from pegel.consumer.fetching.fetcher import Fetcher
from pegel.consumer.group.hand_over import HandOver
from pegel.consumer.group.hand_over_runner import HandOverRunner
from pegel.consumer.group.hooks import ReaderWork, RebalanceCallbacks
from pegel.consumer.group.idle_members import LocalMember
from pegel.consumer.members.classic_heartbeats import Identity, PollTimer
from pegel.consumer.members.classic_member import ClassicMember
from pegel.consumer.members.group_protocol import NO_GENERATION
from pegel.consumer.members.member import Member, MemberContext
from pegel.consumer.members.member_steps import (
    Fail,
    MemberState,
    Revoke,
    Take,
    UseClassic,
    Wait,
)
from pegel.consumer.members.modern_heartbeats import fits
from pegel.consumer.members.modern_member import ModernMember
from pegel.consumer.reading.progress import Progress
from pegel.consumer.subscription import Subscription
from pegel.consumer.topics import Topics
from pegel.errors import CommitFailedError, GroupError, PegelError
from pegel.metrics.clients import ConsumerStats
from pegel.protocol.errors import ErrorCode
from pegel.runtime.logging.limited_log import LimitedLog
from pegel.runtime.scheduling.timeouts import time_limit, time_limit_at
from pegel.types import CommittedOffset, TopicPartition

_log = logging.getLogger("pegel.consumer")

_FEATURE = "group.version"  # finalized at 1 or more: all brokers know the consumer protocol


class GroupSession:
    """One consumer's membership in one group. It begins to join as soon as it is created.

    Args:
        progress: interrupted when the reader has to come back in the middle of a batch.
        changed: called after the partitions of ``subscription`` have changed.
        fetcher: gets errors for the reader, and wakes the reader after each step.
        keep: commits offsets, except those of transactions.
    """

    def __init__(
        self,
        *,
        cluster: Cluster,
        subscription: Subscription,
        options: ConsumerOptions,
        topics: Topics,
        hooks: RebalanceCallbacks,
        heartbeat_runner: HeartbeatRunner,
        progress: Progress,
        changed: Callable[[], None],
        fetcher: Fetcher,
        new_offsets: NewOffsets,
        stats: ConsumerStats,
        keep: Keep,
    ) -> None:
        assert options.group is not None
        self._cluster, self._options, self._keep = cluster, options, keep
        self._progress, self._fetcher, self._stats = progress, fetcher, stats
        self._log = LimitedLog(_log, cluster.clock)
        coordinator = Coordinator(cluster, options.group, needs="read")
        self._poll_timer = PollTimer(options.max_poll_interval, cluster.clock, progress)
        self._context = MemberContext(
            cluster=cluster,
            options=options,
            topics=topics,
            heartbeat_runner=heartbeat_runner,
            coordinator=coordinator,
            reader=self._poll_timer,
            woken=self._woken,
            fail=self._report,
        )
        self._member: Member
        automatic = options.group_protocol == "auto"
        is_offered = cluster.pool.features.get(_FEATURE, 0) >= 1 and fits(len(topics.names), {})
        if options.needs_classic or (automatic and not is_offered):
            self._member = ClassicMember(self._context)
        else:
            self._member = ModernMember(self._context, may_use_classic=automatic)
        self.offsets = new_offsets(coordinator, self.send_commit)
        self.reader_work = ReaderWork(self._wake_reader, fetcher.fail, options.max_poll_interval)
        self._hand_over = HandOver(self._transaction_has_reads)  # only the runner changes it
        self._runner = HandOverRunner(
            self._hand_over,
            options=options,
            hooks=hooks,
            reader_work=self.reader_work,
            subscription=subscription,
            progress=progress,
            offsets=self.offsets,
            fetcher=fetcher,
            changed=changed,
        )
        self.stable = asyncio.Event()  # no rebalance is in progress
        self._wake = asyncio.Event()  # the member may have a new step
        self._stepped = asyncio.Event()  # ``settle`` has to look again
        self._has_begun = False  # the member sends heartbeats, and has to leave in the end
        self._is_ending = False  # closing has cancelled the task
        self._joined_as: tuple[str, int] | None = None  # member id, and earlier memberships
        self._crash: PegelError | None = None
        self._has_raised_crash = False
        where = cluster.metadata.view.cluster_id, options.group
        self._local_member = LocalMember(where, subscription, self._poll_timer)
        self._task = asyncio.create_task(self._run())
        on_cancelled(self._task, self._on_cancelled)

    @property
    def core(self) -> MemberState:
        """The state of the member."""
        return self._member.core

    # -- called by the reader

    def came_back(self) -> None:
        """The reader waits for more records, so it has processed what it was given.

        Raises:
            GroupError: once after ``on_revoked`` was cancelled.
        """
        if self._has_raised_crash:  # the program ignores the error, and must not block the group
            self._end_heartbeats()
        self._runner.on_came_back()
        self._member.came_back()
        self._poll_timer.on_came_back()

    def went_away(self, *, busy: bool) -> None:
        """The reader leaves, with records to process (``busy``) or without."""
        self._poll_timer.on_went_away()
        self._has_raised_crash = self._crash is not None
        if busy:
            self._runner.on_got_records()

    @property
    def identity(self) -> Identity:
        """The identity with which offsets are committed."""
        return self._member.identity

    def check_positions(self) -> None:
        """Raise CommitFailedError if the program may have dropped records without knowing it."""
        self._runner.check_positions()

    def on_transaction_end(self) -> None:
        """A rebalance that has waited for the transaction can go on."""
        self._runner.on_transaction_end()

    @property
    def is_ready(self) -> bool:
        """Whether the program may get records; false while a rebalance moves partitions."""
        return self._hand_over.may_read

    @property
    def is_in_hook(self) -> bool:
        """Whether a rebalance callback is running."""
        return self._hand_over.is_in_callback

    @property
    def failure(self) -> PegelError | None:
        """Why no more records are returned: other members may own the partitions now."""
        return self._crash or self.core.failure

    async def settle(self, ends: float | None) -> bool:
        """Wait for the end of a rebalance, or for an error; False if the time ``ends`` before."""
        self.came_back()
        try:
            return await self._run_hooks_until_stable(ends)
        finally:
            self.went_away(busy=self._progress.busy)

    async def _run_hooks_until_stable(self, ends: float | None) -> bool:
        runs_hooks = not self._progress.is_read_by_another()
        while True:
            if runs_hooks and self.reader_work.due is not None:
                await self.reader_work.run()
            elif self.stable.is_set() or self._fetcher.error is not None:
                return True
            elif self.failure is not None:
                raise self.failure.with_traceback(None)
            else:
                self._stepped.clear()
                try:
                    async with time_limit_at(ends):
                        await self._stepped.wait()
                except TimeoutError:
                    return False

    def _transaction_has_reads(self) -> bool:
        """Whether an open transaction has read records, and can still commit them."""
        return (
            self._progress.in_transaction
            and self.core.generation != NO_GENERATION
            and bool(self._progress.read_since())
        )

    async def send_commit(
        self,
        offsets: Mapping[TopicPartition, CommittedOffset],
        timeout: float,
        ids: TopicIds,
        keep: Keep | None = None,
    ) -> None:
        """Commit as this member.

        Raises:
            CommitFailedError: the group is rebalancing, or went on without this member. The error
                is retriable if the member stays in the group.
            PegelError: not committed.
        """
        keep = keep or self._keep
        loop, coordinator = asyncio.get_running_loop(), self._context.coordinator
        ends = loop.time() + timeout
        while True:
            who = self._member.identity
            if who.generation == NO_GENERATION:
                raise CommitFailedError(
                    f"the commit for group {who.group!r} was refused: this consumer is not a "
                    "member at the moment; records read since the last commit will be read again, "
                    "maybe by another member"
                )
            try:
                return await keep(coordinator, offsets, who, ends - loop.time(), ids)
            except CommitFailedError as error:  # other errors concern the offsets, not this member
                left = ends - loop.time()
                repeats = await self._member.on_commit_refused(who, error, left)
                if error.code is ErrorCode.ILLEGAL_GENERATION and self._is_ending:
                    error.retriable = False
                if not repeats or not offsets.keys() <= set(self.core.owned):
                    raise

    # -- leaving

    async def close(self, timeout: float) -> None:
        """Commit what was processed, revoke all partitions, and leave.

        That takes at most ``timeout`` seconds, and the time of the user's hook.
        """
        self._member.fall_silent()
        self._local_member.end()
        try:
            await self.reader_work.wait_for_other_caller(timeout)
            if self._options.commit == "batch":
                # During a rebalance, the group accepts commits only from members that rejoin.
                with suppress(PegelError, TimeoutError):
                    async with time_limit(timeout / 4):
                        # The group keeps its start even if no read has run ``on_assigned``.
                        await self.offsets.find_positions(self._hand_over.unannounced, timeout / 4)
                with suppress(PegelError):
                    await self.offsets.flush(timeout / 4)
                timeout *= 1 / 2 if self._hand_over.unannounced else 3 / 4
            await self._end()
            if self.core.generation != NO_GENERATION and self.core.owned:
                await self.offsets.hand_over(timeout / 2)
            try:
                await self._runner.run_last_callback(
                    is_member=self.core.generation != NO_GENERATION
                )
            finally:
                await self._leave(timeout / 2)
        finally:  # even if the caller is cancelled
            try:
                await self._end()
                await self.offsets.close()
            finally:  # also after another cancellation
                self._member.end()

    async def _end(self) -> None:
        """Stop the member's task, once."""
        if not self._is_ending:
            self._is_ending = True
            self._task.cancel()
            await asyncio.wait([self._task])

    async def _leave(self, timeout: float) -> None:
        if not self._has_begun:
            return
        try:
            async with time_limit(timeout):
                await self._member.leave(timeout)
        except (TimeoutError, PegelError) as error:
            _log.warning(
                "group %r: this consumer could not leave the group, so its partitions are "
                "reassigned only after its session has timed out: %s",
                self._context.group,
                str(error) or "the coordinator did not answer in time",
            )
        else:
            _log.info("group %r: left, because the consumer was closed", self._context.group)

    # -- the member's task

    async def _run(self) -> None:
        options = self._cluster.options
        pause = Backoff(options.retry_backoff, options.retry_backoff_max, self._cluster.random)
        while not self._is_ending:
            try:
                self._publish()
                self._stepped.set()
                if not await self._step():
                    return
                pause.reset()
            except PegelError as error:
                self._report(error)
                await asyncio.sleep(pause.next())
            except Exception as error:
                self._on_crash(error)
                return

    def _report(self, error: Exception) -> None:
        """Pass an error to the reader. A consumer that has joined once outlasts any outage."""
        if self._joined_as and isinstance(error, PegelError) and error.retriable:
            self._log.warning("group %r: %s; still trying", self._context.group, error)
        else:
            self._log.info("group %r: %s", self._context.group, error)
            self._fetcher.fail(error)
            self._stepped.set()

    def _on_crash(self, error: Exception) -> None:
        """Stop the heartbeats too, or this member would keep partitions that it does not read."""
        _log.error("group %r: this member has failed", self._context.group, exc_info=error)
        self._crash = GroupError(
            f"group {self._context.group!r}: this member has failed with {error!r}; close the "
            "consumer, and open a new one"
        )
        self._crash.__cause__ = error
        self._end_heartbeats()
        self._progress.interrupt()
        self._report(self._crash)

    def _on_cancelled(self) -> None:
        """Fail all reads. The heartbeats go on, so that closing can still commit and leave."""
        if not self._is_ending:
            why = cancelled_message("consumer")
            self._crash = GroupError(f"group {self._context.group!r}: {why}")
            self.stable.clear()
            self._progress.interrupt()
            self._wake_reader()

    def _end_heartbeats(self) -> None:
        self._has_begun = False
        self._member.end()

    async def _step(self) -> bool:
        """Carry out one step; False if it was the last."""
        timeout = self._cluster.options.request_timeout
        if not self._has_begun:
            await self.offsets.before_joining(timeout)
            _log.debug("group %r: joining", self._context.group)
            self._member.begin()
            self._has_begun = True
        self._note_join()
        step = self._member.next_step()
        match step:
            case Wait(settled=settled):
                if settled:
                    self.stable.set()
                self._stepped.set()
                self._wake.clear()
                await self._wake.wait()
            case Revoke():
                self.stable.clear()
                await self._runner.revoke(step, self._member, timeout)
            case None:
                await self._member.work()
            case UseClassic(reason=reason):
                _log.info(
                    "group %r: switching to the classic protocol, because %s",
                    self._context.group,
                    reason,
                )
                with suppress(PegelError, TimeoutError):  # otherwise its session ends later
                    await self._member.leave(timeout)
                self._member.end()
                self._member = ClassicMember(self._context)
                self._member.begin()
            case Take():
                await self._runner.take(step, self._member, timeout)
                self._stats.rebalances += 1
            case Fail(error=error):
                self._fetcher.fail(error)
                self._stepped.set()
                return False
        return True

    def _note_join(self) -> None:
        member = self._member.identity.member_id, self.core.counts.lost
        if self.core.generation != NO_GENERATION and member != self._joined_as:
            self._joined_as = member
            _log.info(
                "group %r: joined as member %s, with the %s protocol",
                self._context.group,
                member[0],
                "classic" if isinstance(self._member, ClassicMember) else "consumer",
            )

    def _wake_reader(self) -> None:
        self._fetcher.wake_readers()
        self._stepped.set()

    def _publish(self) -> None:
        """Pass the member's new state on to the hand-over and the heartbeats."""
        self._runner.on_member_changed(
            gives_back=self.core.gives_back, has_failed=self.failure is not None
        )
        self._member.publish()

    def _woken(self) -> None:
        self._publish()
        self._wake.set()
