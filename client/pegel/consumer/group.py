"""A consumer in a group: carries out what its member decides, between batches.

The member speaks the consumer protocol (``modern_member``) or the classic one (``classic_member``).

Partitions are revoked, and the user's rebalance hooks run, only while the reader waits here for
more records ("at rest"): by then it has processed everything that it was given, so all of it can be
committed. Heartbeats are independent of this (``cluster/keep_alive.py``).
"""

from __future__ import annotations

import asyncio
import inspect
import logging
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass

from pegel.cluster.cluster import Cluster
from pegel.cluster.coordinator import Coordinator
from pegel.cluster.keep_alive import HeartbeatRunner
from pegel.cluster.list_offsets import EARLIEST, LATEST
from pegel.cluster.network.backoff import Backoff
from pegel.config import ConsumerOptions
from pegel.consumer.classic_heartbeats import PollTimer
from pegel.consumer.classic_member import ClassicMember
from pegel.consumer.group_protocol import NO_GENERATION
from pegel.consumer.member import Member, MemberContext
from pegel.consumer.member_steps import Fail, MemberState, Revoke, Take, UseClassic, Wait
from pegel.consumer.modern_heartbeats import fits
from pegel.consumer.modern_member import ModernMember
from pegel.consumer.offsets import (
    AutoCommit,
    Keep,
    by_hand,
    commit_offsets,
    fetch_offsets,
    not_deleted,
)
from pegel.consumer.progress import Progress
from pegel.consumer.subscription import UNKNOWN, PartitionState, Subscription
from pegel.consumer.topics import Topics
from pegel.errors import CommitFailedError, NoOffsetError, PegelError, in_words
from pegel.metrics.clients import ConsumerStats
from pegel.protocol.errors import ErrorCode
from pegel.types import CommittedOffset, TopicPartition

_log = logging.getLogger("pegel.consumer")

Hook = Callable[[list[TopicPartition]], Awaitable[None] | None]
_FEATURE = "group.version"  # finalized at 1 or more: all brokers know the consumer protocol


@dataclass(frozen=True, slots=True)
class RebalanceCallbacks:
    """The user's rebalance callbacks; plain or async functions."""

    assigned: Hook | None = None
    revoked: Hook | None = None
    lost: Hook | None = None


class GroupSession:
    """One consumer's membership in one group.

    Args:
        progress: interrupted when the reader has to come back in the middle of a batch.
        changed: called after the partitions of ``subscription`` have changed.
        fail: called with an error for the reader; its next call raises it.
        stop: called with a partition that cannot be read, and the reason.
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
        fail: Callable[[Exception], None],
        stop: Callable[[PartitionState, PegelError], None],
        stats: ConsumerStats,
        keep: Keep = commit_offsets,
    ) -> None:
        assert options.group is not None
        self._cluster, self._subscription, self._options = cluster, subscription, options
        self._keep = keep
        self._hooks, self._progress = hooks, progress
        self._changed, self._fail, self._stop, self._stats = changed, fail, stop, stats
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
            fail=fail,
        )
        self._member: Member
        automatic = options.group_protocol == "auto"
        is_offered = cluster.pool.features.get(_FEATURE, 0) >= 1 and fits(len(topics.names), {})
        if options.needs_classic or (automatic and not is_offered):
            self._member = ClassicMember(self._context)
        else:
            self._member = ModernMember(self._context, may_use_classic=automatic)
        self._auto = AutoCommit(self._start_commit, fail) if options.commit == "batch" else None
        # Whether processed records are committed automatically.
        self.commits_by_itself = self._auto is not None
        self._waiting = 0  # calls between ``came_back`` and ``went_away``
        self._wake = asyncio.Event()
        self._processed = asyncio.Event()
        self._processed.set()
        self.open = asyncio.Event()  # while it is not set, no records are returned
        self.open.set()
        self.stable = asyncio.Event()
        self._stepped = asyncio.Event()
        # Whether partitions must be revoked as soon as the reader is at rest.
        self.wants_rest = False
        self._task: asyncio.Task[None] | None = None
        self._ended = False

    def start(self) -> None:
        """Join in the background."""
        self._member.begin()
        self._task = self._loop.create_task(self._run())

    @property
    def core(self) -> MemberState:
        """The state of the member."""
        return self._member.core

    # -- called by the reader

    def came_back(self) -> None:
        """The reader waits for more records, so it has processed what it was given."""
        self._member.came_back()
        self._processed.set()
        self._waiting += 1
        self._reader.polling = True

    def went_away(self, *, busy: bool) -> None:
        """The reader leaves, with records to process (``busy``) or without."""
        self._reader.touch()
        self._waiting -= 1
        self._reader.polling = self._waiting > 0
        if busy:
            self._processed.clear()

    @property
    def failure(self) -> PegelError | None:
        """Why no more records are returned: other members may own the partitions now."""
        return self.core.failure

    async def stepped(self) -> None:
        """Return after the member's next step, or after a failure."""
        self._stepped.clear()
        await self._stepped.wait()

    @property
    def is_ready(self) -> bool:
        """Whether the reader may get records, i.e. no partitions have to be revoked first."""
        return not self.wants_rest and self.open.is_set()

    async def ready(self) -> None:
        """Return once ``is_ready``."""
        while not self.is_ready:
            await self.stepped()

    def finished(self, tp: TopicPartition, committed: CommittedOffset) -> None:
        """Everything before ``committed`` has been processed."""
        if self._auto and self.commits_by_itself and tp in self._subscription.states:
            self._auto.finished(tp, committed)

    # -- committed offsets

    async def commit(
        self, offsets: Mapping[TopicPartition, CommittedOffset], timeout: float
    ) -> None:
        """Commit explicitly, as this member.

        Raises:
            CommitFailedError: the group went on without this member, or is rebalancing. Never retry
                with the same offsets: by then a partition may have a new owner that has committed
                higher ones.
            PegelError: not committed.
        """
        try:
            async with by_hand(self._auto, offsets, timeout) as left:
                await self._commit(offsets, left)
        except CommitFailedError as error:
            error.retriable = False
            raise

    async def commit_in_transaction(
        self, offsets: Mapping[TopicPartition, CommittedOffset], timeout: float, keep: Keep
    ) -> None:
        """Commit as this member, in a transaction, while the reader still holds what it read.

        So no partition is revoked before this returns, and a commit that is too late for one
        generation can be repeated in the next.

        Raises:
            CommitFailedError: the group went on without this member. PegelError: not committed.
        """
        async with by_hand(self._auto, offsets, timeout) as left:
            ends = self._loop.time() + left
            while True:
                try:
                    return await self._commit(offsets, ends - self._loop.time(), keep)
                except CommitFailedError as error:
                    kept = offsets.keys() <= set(self.core.owned)
                    if not error.retriable or not kept or self._loop.time() >= ends:
                        raise
                await asyncio.sleep(self._cluster.retry_pause(0))

    async def _commit(
        self,
        offsets: Mapping[TopicPartition, CommittedOffset],
        timeout: float,
        keep: Keep | None = None,
    ) -> None:
        """The error is retriable if this member stays in the group and keeps the partitions."""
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
                return await keep(self._coordinator, offsets, who, ends - self._loop.time())
            except CommitFailedError as error:  # other errors concern the offsets, not this member
                left = ends - self._loop.time()
                repeats = await self._member.on_commit_refused(who, error, left)
                if error.code is ErrorCode.ILLEGAL_GENERATION and self._ended:
                    error.retriable = False
                if not repeats or not offsets.keys() <= set(self.core.owned):
                    raise

    async def committed(
        self, partitions: Sequence[TopicPartition], timeout: float
    ) -> dict[TopicPartition, CommittedOffset]:
        return await fetch_offsets(self._coordinator, partitions, timeout=timeout)

    def _start_commit(
        self, offsets: Mapping[TopicPartition, CommittedOffset]
    ) -> asyncio.Task[None]:
        # Revoked partitions have new owners, which may have committed higher offsets already.
        ours = {tp: o for tp, o in offsets.items() if tp in self.core.owned}
        ours = not_deleted(self._cluster.metadata, ours)
        return self._loop.create_task(self._commit_ours(ours))

    async def _commit_ours(self, offsets: Mapping[TopicPartition, CommittedOffset]) -> None:
        if offsets:
            await self._commit(offsets, self._cluster.options.request_timeout)

    # -- leaving

    async def close(self, timeout: float) -> None:
        """Commit what was processed, revoke all partitions, leave; within ``timeout`` seconds."""
        self._member.fall_silent()
        try:
            if self._auto is not None:
                # During a rebalance, the group accepts commits only from members that rejoin.
                with suppress(PegelError):
                    await self._auto.flush(timeout / 4)
                timeout *= 3 / 4
            await self._end()
            async with asyncio.timeout(timeout):
                await self._depart(timeout)
        except (TimeoutError, PegelError) as error:
            _log.warning(
                "group %r: this member could not say that it leaves, so the others get its "
                "partitions only when its session ends: %s",
                self._context.group,
                in_words(error),
            )
        finally:  # even if the caller is cancelled
            await self._end()
            if self._auto is not None:
                await self._auto.close()
            self._member.end()

    async def _end(self) -> None:
        """Stop the member's task, once."""
        if self._task is not None and not self._ended:
            self._ended = True
            self._task.cancel()
            await asyncio.wait([self._task])

    async def _depart(self, timeout: float) -> None:
        core = self.core
        if core.generation != NO_GENERATION and core.owned:
            await self._flush(timeout / 2)
            if core.owned:
                await self._call(self._hooks.revoked, core.owned)
        await self._member.leave(timeout / 2)

    # -- the member's task

    async def _run(self) -> None:
        options = self._cluster.options
        pause = Backoff(options.retry_backoff, options.retry_backoff_max, self._cluster.random)
        while True:
            self._publish()
            self._stepped.set()
            try:
                if not await self._step():
                    return
                pause.reset()
            except PegelError as error:
                _log.info("group %r: %s", self._context.group, error)
                self._fail(error)
                self._stepped.set()
                await asyncio.sleep(pause.next())

    async def _step(self) -> bool:
        """Carry out one step; False if it was the last."""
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
                self._fail(error)
                self._stepped.set()
                return False
        return True

    async def _revoke(self, step: Revoke) -> None:
        core = self.core
        self.stable.clear()
        # Partitions that were just being added are lost too: the user has been told about them.
        partitions = tuple(self._subscription.states) if step.lost else step.partitions
        if partitions:
            await self._wait_until_processed()
            if self._member.next_step() != step:
                return  # lost while the reader was busy
            self.open.clear()
            try:
                if not step.lost:
                    await self._flush(self._cluster.options.request_timeout)
                    if self._member.next_step() != step:
                        return  # the commit revealed that they are lost
                if self._auto is not None:
                    self._auto.forget(partitions)
                hook = self._hooks.lost if step.lost else self._hooks.revoked
                await self._call(hook, partitions)
                for tp in partitions:
                    self._subscription.revoke(tp)
            finally:
                self.open.set()
                self._changed()
        core.on_revoked(step)

    async def _add_partitions(self, step: Take, timeout: float) -> None:
        new = [tp for tp in step.added if tp not in self._subscription.states]
        self._subscription.add(new, None)
        if new:  # otherwise this step is a retry, and the hook has run already
            if self._hooks.assigned is not None:
                await self._wait_until_processed()
                self.open.clear()
            try:
                await self._call(self._hooks.assigned, new)
            finally:
                self.open.set()
        if step.added:
            await self._find_positions(step.added, timeout)
        self._stats.rebalances += 1
        self.core.on_taken(step)
        self._changed()

    async def _find_positions(self, partitions: Sequence[TopicPartition], timeout: float) -> None:
        """Start at the committed offsets; without one, follow ``offset_reset``."""
        states = self._subscription.states
        # The hook may have set a position already.
        unset = [tp for tp in partitions if tp in states and states[tp].position == UNKNOWN]
        found: dict[TopicPartition, CommittedOffset] = {}
        while self._options.commit != "none" and unset:
            try:
                found = await self.committed(unset, timeout)
                break
            except PegelError as error:
                self._fail(error)
                if not error.retriable:
                    raise
                await asyncio.sleep(self._cluster.retry_pause(20))
        set_positions(self._subscription, self._options, unset, found, self._stop)

    async def _flush(self, timeout: float) -> None:
        if self._auto is None:
            return
        try:
            await self._auto.flush(timeout)
        except PegelError as error:
            _log.warning("%s", error)

    async def _wait_until_processed(self) -> None:
        while not self._processed.is_set():
            await self._processed.wait()

    async def _call(self, hook: Hook | None, partitions: Sequence[TopicPartition]) -> None:
        """Call a hook. If it fails, the reader gets the error, and the member carries on."""
        if hook is None or not partitions:
            return
        try:
            result = hook(list(partitions))
            if inspect.isawaitable(result):
                await result
        except Exception as error:
            self._fail(error)

    def _publish(self) -> None:
        self.wants_rest = self.core.gives_back
        if self.wants_rest or self.failure is not None:
            self._progress.interrupt()
        self._member.publish()

    def _woken(self) -> None:
        self._publish()
        self._wake.set()


def set_positions(
    subscription: Subscription,
    options: ConsumerOptions,
    partitions: Sequence[TopicPartition],
    found: Mapping[TopicPartition, CommittedOffset],
    stop: Callable[[PartitionState, PegelError], None],
) -> None:
    """Start at the committed offsets, or else follow ``offset_reset``; if it is "none", stop."""
    for tp in partitions:
        state = subscription.states.get(tp)
        if state is None or state.position != UNKNOWN:
            continue
        committed = found.get(tp)
        if committed is not None:
            state.seek(committed.offset, committed.leader_epoch)
        elif options.offset_reset == "none":
            stop(
                state,
                NoOffsetError(
                    f"group {options.group!r} has no offset for {tp}: seek it, or set offset_reset "
                    "to earliest or latest"
                ),
            )
        else:
            state.request_reset(EARLIEST if options.offset_reset == "earliest" else LATEST)
