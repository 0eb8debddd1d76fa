"""A consumer in a group: carries out what its member decides, between batches.

The member speaks the consumer protocol (``modern_member``) or the classic one (``classic_member``).

Partitions are revoked only after the reader has come back for more records ("at rest"): by then it
has processed everything that it was given, so all of it can be committed. An open transaction gets
some time to commit what it has read. A step with a rebalance hook is done by the reader itself,
inside a call of the consumer, so that no hook runs beside the program. Heartbeats are independent
of all this (``cluster/keep_alive.py``).
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from functools import partial

from pegel.cluster.cluster import Cluster
from pegel.cluster.coordinator import Coordinator
from pegel.cluster.keep_alive import HeartbeatRunner
from pegel.cluster.network.backoff import Backoff
from pegel.config import ConsumerOptions
from pegel.consumer.commits.group_offsets import NewOffsets
from pegel.consumer.commits.offsets import Keep
from pegel.consumer.commits.topic_ids import TopicIds
from pegel.consumer.fetching.fetcher import Fetcher
from pegel.consumer.group.hooks import Hook, ReaderWork, RebalanceCallbacks
from pegel.consumer.group.idle_members import LocalMember
from pegel.consumer.members.classic_heartbeats import PollTimer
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
    without,
)
from pegel.consumer.members.modern_heartbeats import fits
from pegel.consumer.members.modern_member import ModernMember
from pegel.consumer.reading.progress import Progress
from pegel.consumer.subscription import Subscription
from pegel.consumer.topics import Topics
from pegel.errors import CommitFailedError, GroupError, PegelError, in_words
from pegel.metrics.clients import ConsumerStats
from pegel.protocol.errors import ErrorCode
from pegel.runtime.limited_log import LimitedLog, some
from pegel.runtime.timeouts import BroadcastEvent
from pegel.types import CommittedOffset, TopicPartition

_log = logging.getLogger("pegel.consumer")

_FEATURE = "group.version"  # finalized at 1 or more: all brokers know the consumer protocol
# Seconds for which a rebalance waits for a transaction whose reader keeps asking for more records.
_TRANSACTION_GRACE = 10.0
_CANCELLED = (
    "on_revoked was cancelled with the read that ran it, and may not have stored its records; "
    "open a new consumer to read them again"
)


class GroupSession:
    """One consumer's membership in one group.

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
        self._cluster, self._subscription, self._options = cluster, subscription, options
        self._keep = keep
        self._hooks, self._progress = hooks, progress
        self._changed, self._fetcher, self._stats = changed, fetcher, stats
        self._log = LimitedLog(_log, cluster.clock)
        self._loop = asyncio.get_running_loop()
        self._coordinator = Coordinator(cluster, options.group, needs="read")
        self._reader = PollTimer(options.max_poll_interval, cluster.clock, progress)
        self._context = MemberContext(
            cluster=cluster,
            options=options,
            topics=topics,
            heartbeat_runner=heartbeat_runner,
            coordinator=self._coordinator,
            reader=self._reader,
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
        self.offsets = new_offsets(self._coordinator, self.send_commit)
        self._waiting = 0  # calls between ``came_back`` and ``went_away``
        self._is_reader_busy = False
        self._reader_changed = BroadcastEvent()
        self._wake = asyncio.Event()
        self.stable = asyncio.Event()
        self._stepped = asyncio.Event()
        self._must_revoke = False  # the member's next step needs the reader at rest
        self._step_needs_rest = False  # its current step does
        self._is_grace_over = False  # that step no longer waits for a transaction
        self.is_in_hook = False
        self._has_parting_failed = False  # ``on_revoked`` or ``on_lost``, since the last read
        self._is_cancellation_unreported = False  # of ``on_revoked``
        self.reader_work = ReaderWork(
            self._wake_reader, self._fetcher.fail, options.max_poll_interval
        )
        self._unannounced: list[TopicPartition] = []  # assigned, and waiting for ``on_assigned``
        self._task: asyncio.Task[None] | None = None
        self._has_begun = False
        self._joined_as: tuple[str, int] | None = None  # member id, and earlier memberships
        self._crash: PegelError | None = None
        self._ended = False
        where = cluster.metadata.view.cluster_id, options.group
        self._local_member = LocalMember(where, subscription, self._reader)

    def start(self) -> None:
        """Join in the background."""
        self._task = self._loop.create_task(self._run())

    @property
    def core(self) -> MemberState:
        """The state of the member."""
        return self._member.core

    # -- called by the reader

    def came_back(self) -> None:
        """The reader waits for more records, so it has processed what it was given.

        Raises:
            GroupError: once after ``on_revoked`` was cancelled, which the program may have taken
                for a read without records.
        """
        if self._is_cancellation_unreported:
            self._is_cancellation_unreported = False
            raise GroupError(f"group {self._context.group!r}: {_CANCELLED}")
        self._member.came_back()
        self._has_parting_failed = False
        self._is_reader_busy = False
        self._reader_changed.notify_all()
        self._waiting += 1
        self._reader.polling = True

    def went_away(self, *, busy: bool) -> None:
        """The reader leaves, with records to process (``busy``) or without."""
        self._reader.touch()
        self._waiting -= 1
        self._reader.polling = self._waiting > 0
        if busy:
            self._is_reader_busy = True

    def check_positions(self) -> None:
        """Raise CommitFailedError if the program may have dropped records without knowing it."""
        if self._is_cancellation_unreported:
            raise CommitFailedError(f"group {self._context.group!r} took no commit: {_CANCELLED}")

    def on_transaction_end(self) -> None:
        """A rebalance that has waited for the transaction can go on."""
        if not self.is_ready:
            self._progress.interrupt()
        self._reader_changed.notify_all()

    @property
    def failure(self) -> PegelError | None:
        """Why no more records are returned: other members may own the partitions now."""
        return self._crash or self.core.failure

    async def settle(self, ends: float | None) -> bool:
        """Wait for the end of a rebalance, or for an error; False if the time ``ends`` before."""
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
                    async with asyncio.timeout_at(ends):
                        await self._stepped.wait()
                except TimeoutError:
                    return False

    @property
    def is_ready(self) -> bool:
        """Whether the reader may get records, or has to rest for a revocation or a hook."""
        return not (self._must_revoke or self._step_needs_rest) or self._waits_for_transaction

    @property
    def _waits_for_transaction(self) -> bool:
        """Whether an open transaction has read records, and can still commit them."""
        return (
            self._progress.in_transaction
            and not self._is_grace_over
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
        ends = self._loop.time() + timeout
        while True:
            who = self._member.identity
            if who.generation == NO_GENERATION:
                raise CommitFailedError(
                    f"group {who.group!r} took no commit: this consumer is not a member now; what "
                    "was read since the last one will be read again, maybe by another member"
                )
            try:
                return await keep(self._coordinator, offsets, who, ends - self._loop.time(), ids)
            except CommitFailedError as error:  # other errors concern the offsets, not this member
                left = ends - self._loop.time()
                repeats = await self._member.on_commit_refused(who, error, left)
                if error.code is ErrorCode.ILLEGAL_GENERATION and self._ended:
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
                    async with asyncio.timeout(timeout / 4):
                        # The group keeps its start even if no read has run ``on_assigned``.
                        await self.offsets.find_positions(self._unannounced, timeout / 4)
                with suppress(PegelError):
                    await self.offsets.flush(timeout / 4)
                timeout *= 1 / 2 if self._unannounced else 3 / 4
            await self._end()
            if self.core.generation != NO_GENERATION and self.core.owned:
                await self.offsets.hand_over(timeout / 2)
            try:
                await self._call_last_hook()
            finally:
                await self._leave(timeout / 2)
        finally:  # even if the caller is cancelled
            await self._end()
            await self.offsets.close()
            self._member.end()

    async def _end(self) -> None:
        """Stop the member's task, once."""
        if self._task is not None and not self._ended:
            self._ended = True
            self._task.cancel()
            await asyncio.wait([self._task])

    async def _call_last_hook(self) -> None:
        """Tell the program that it gives up all its partitions. A failure is logged."""
        partitions = without(tuple(self._subscription.states), self._unannounced)
        if not partitions or self.is_in_hook:
            return
        # A failed ``on_revoked`` may have dropped records of any partition, which a second call
        # would commit.
        lost = self.core.generation == NO_GENERATION or self._has_parting_failed
        name, hook = self._parting_hook(lost=lost)
        try:
            await self._call(name, hook, partitions)
        except BaseException as error:
            self._drop(partitions)
            if not isinstance(error, Exception):
                raise
            _log.exception("group %r: %s failed", self._context.group, name)

    async def _leave(self, timeout: float) -> None:
        if not self._has_begun:
            return
        try:
            async with asyncio.timeout(timeout):
                await self._member.leave(timeout)
        except (TimeoutError, PegelError) as error:
            _log.warning(
                "group %r: this member could not say that it leaves, so the others get its "
                "partitions only when its session ends: %s",
                self._context.group,
                in_words(error),
            )
        else:
            _log.info("group %r: left, because the consumer was closed", self._context.group)

    # -- the member's task

    async def _run(self) -> None:
        options = self._cluster.options
        pause = Backoff(options.retry_backoff, options.retry_backoff_max, self._cluster.random)
        while not self._ended:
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
        self._has_begun = False
        self._member.end()
        self._progress.interrupt()
        self._report(self._crash)

    async def _step(self) -> bool:
        """Carry out one step; False if it was the last."""
        if not self._has_begun:
            await self.offsets.before_joining(self._cluster.options.request_timeout)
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
                await self._revoke(step)
            case None:
                await self._member.work()
            case UseClassic(reason=reason):
                _log.info("group %r: classic protocol, because %s", self._context.group, reason)
                with suppress(PegelError, TimeoutError):  # otherwise its session ends later
                    await self._member.leave(self._cluster.options.request_timeout)
                self._member.end()
                self._member = ClassicMember(self._context)
                self._member.begin()
            case Take():
                await self._add_partitions(step, self._cluster.options.request_timeout)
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

    async def _revoke(self, step: Revoke) -> None:
        self.stable.clear()
        # Partitions that were just being added are lost too: the user has been told about them.
        partitions = tuple(self._subscription.states) if step.lost else step.partitions
        if not partitions:
            self.core.on_revoked(step)
            return
        async with self._reader_at_rest():
            if not step.lost and self._member.next_step() == step:
                await self.offsets.hand_over(self._cluster.options.request_timeout)
            _, hook = self._parting_hook(lost=step.lost)
            if hook is None:
                await self._give_up(step, partitions)
            else:
                await self.reader_work.submit(partial(self._give_up, step, partitions))

    def _parting_hook(self, *, lost: bool) -> tuple[str, Hook | None]:
        return ("on_lost", self._hooks.lost) if lost else ("on_revoked", self._hooks.revoked)

    async def _give_up(self, step: Revoke, partitions: Sequence[TopicPartition]) -> None:
        if self._member.next_step() != step:
            return  # the partitions were lost while this step waited for the reader or a commit
        if step.lost:
            _log.warning(
                "group %r went on without this member, which has lost %s; what was processed since "
                "the last commit will be read again",
                self._context.group,
                some(partitions),
            )
        else:
            _log.info("group %r: revoked %s", self._context.group, some(partitions))
        try:
            await self._call(*self._parting_hook(lost=step.lost), partitions)
        except BaseException as error:
            self._has_parting_failed = True
            keeps_some = len(partitions) < len(self._subscription.states)
            if keeps_some and self._options.commit == "manual":
                self._is_cancellation_unreported = isinstance(error, asyncio.CancelledError)
            raise
        finally:  # before the program gets the hook's error, and perhaps commits
            self._drop(partitions)
            self.core.on_revoked(step)

    def _drop(self, partitions: Sequence[TopicPartition]) -> None:
        """Read and commit nothing more of these partitions."""
        self.offsets.forget(partitions)
        self._progress.on_revoked(partitions)
        for tp in partitions:
            self._subscription.revoke(tp)
        self._changed()

    async def _add_partitions(self, step: Take, timeout: float) -> None:
        new = [tp for tp in step.added if tp not in self._subscription.states]
        self._subscription.add(new, None)
        if new:  # otherwise this step is a retry, and the hook has run already
            _log.info("group %r: assigned %s", self._context.group, some(new))
            if self._hooks.assigned is not None:
                self._unannounced = new
                async with self._reader_at_rest():
                    while self._unannounced:
                        await self.reader_work.submit(self._announce)
        await self.offsets.find_positions(step.added, timeout)
        self._stats.rebalances += 1
        self.core.on_taken(step)
        self._changed()

    async def _announce(self) -> None:
        partitions, self._unannounced = self._unannounced, []
        try:
            await self._call("on_assigned", self._hooks.assigned, partitions)
        except asyncio.CancelledError:  # no error tells the program that its seeks are missing
            self._unannounced = partitions
            raise

    @asynccontextmanager
    async def _reader_at_rest(self) -> AsyncIterator[None]:
        """Wait until the reader has processed its records; it gets no more during the block."""
        self._step_needs_rest = True
        self._progress.interrupt()
        try:
            grace = min(_TRANSACTION_GRACE, self._options.max_poll_interval / 2)
            with suppress(TimeoutError):
                async with asyncio.timeout(grace):
                    while self._is_reader_busy or self._waits_for_transaction:
                        await self._reader_changed.wait()
            self._is_grace_over = True
            self._progress.interrupt()
            while self._is_reader_busy:
                await self._reader_changed.wait()
            yield
        finally:
            self._step_needs_rest = self._is_grace_over = False
            self._fetcher.wake_readers()

    async def _call(
        self, name: str, hook: Hook | None, partitions: Sequence[TopicPartition]
    ) -> None:
        if hook is None:
            return
        self.is_in_hook = True
        try:
            await self.reader_work.call_hook(name, hook, partitions)
        finally:
            self.is_in_hook = False

    def _wake_reader(self) -> None:
        self._fetcher.wake_readers()
        self._stepped.set()

    def _publish(self) -> None:
        had_to_revoke, self._must_revoke = self._must_revoke, self.core.gives_back
        if self._must_revoke or self.failure is not None:
            self._progress.interrupt()
            self._reader_changed.notify_all()  # lost partitions do not wait for a transaction
        elif had_to_revoke:
            self._fetcher.wake_readers()
        self._member.publish()

    def _woken(self) -> None:
        self._publish()
        self._wake.set()
