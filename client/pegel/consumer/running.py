"""Puts together the parts that a consumer has once it has started, and closes them."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from functools import partial
from typing import Generic

from pegel.cluster.cluster import Cluster
from pegel.cluster.ending import within_deadline
from pegel.cluster.keep_alive import HeartbeatRunner
from pegel.cluster.list_offsets import EARLIEST, LATEST
from pegel.cluster.patience import SHORT_WAIT
from pegel.config import ConsumerOptions
from pegel.consumer.choice import Choice
from pegel.consumer.commits.group_offsets import GroupOffsets
from pegel.consumer.commits.latest import Ends
from pegel.consumer.commits.offsets import Keep
from pegel.consumer.commits.output_gate import ConsumerResults
from pegel.consumer.fetching.fetcher import Fetcher
from pegel.consumer.group.hooks import RebalanceCallbacks
from pegel.consumer.group.session import GroupSession
from pegel.consumer.group.standalone import StandaloneGroup
from pegel.consumer.lifecycle import Lifecycle
from pegel.consumer.opening import Origin
from pegel.consumer.polling import Poller
from pegel.consumer.reading.deserialized import Deserializers
from pegel.consumer.reading.fetch_buffer import FetchBuffer
from pegel.consumer.reading.progress import Progress
from pegel.consumer.seeking import Seeker
from pegel.consumer.subscription import UNKNOWN, PartitionState, Subscription
from pegel.errors import CommitFailedError
from pegel.metrics.clients import ConsumerStats
from pegel.types import K, TopicPartition, V


class RunningConsumer(Generic[K, V]):
    """A consumer whose look-ups are done. A member begins to join its group at once.

    Args:
        keep: commits offsets, except those of transactions.
        ends: for ``offset_reset="latest"``.

    Attributes:
        group: ``None`` only for a consumer without a group id.
        is_leaving: closing is in progress, and ``on_revoked`` may still commit.
    """

    def __init__(
        self,
        *,
        cluster: Cluster,
        options: ConsumerOptions,
        lifecycle: Lifecycle,
        choice: Choice,
        subscription: Subscription,
        progress: Progress,
        stats: ConsumerStats,
        hooks: RebalanceCallbacks,
        heartbeat_runner: HeartbeatRunner | None,
        deserializers: Deserializers[K, V] | None,
        transaction_wait: Callable[[], float],
        keep: Keep,
        ends: Ends | None,
    ) -> None:
        self._lifecycle, self._choice, self._subscription = lifecycle, choice, subscription
        self.is_leaving = False
        self.fetcher = fetcher = Fetcher(cluster, subscription, options, self._on_moved)
        self.buffer = buffer = FetchBuffer(
            fetcher, stats, cluster.clock, options=options, moved=self._on_moved
        )
        self._progress = progress
        self.results = ConsumerResults(cluster.outbox, self._on_failed_send, self._has_uncommitted)
        new_offsets = partial(
            GroupOffsets,
            cluster=cluster,
            options=options,
            subscription=subscription,
            progress=progress,
            fetcher=fetcher,
            results=self.results,
            ends=ends,
            transaction_wait=transaction_wait,
        )
        self.group: GroupSession | StandaloneGroup | None = None
        if choice.is_left_to_group:
            assert heartbeat_runner is not None
            self.group = GroupSession(
                cluster=cluster,
                subscription=subscription,
                options=options,
                topics=choice.topics,
                hooks=hooks,
                heartbeat_runner=heartbeat_runner,
                progress=progress,
                changed=buffer.drop_stale,
                fetcher=fetcher,
                new_offsets=new_offsets,
                stats=stats,
                keep=keep,
            )
        elif options.group is not None:
            self.group = StandaloneGroup(
                cluster=cluster,
                group=options.group,
                fetcher=fetcher,
                new_offsets=new_offsets,
                keep=keep,
            )
        self.poller = Poller(
            clock=cluster.clock,
            options=options,
            lifecycle=lifecycle,
            subscription=subscription,
            progress=progress,
            fetcher=fetcher,
            buffer=buffer,
            group=self.group,
            results=self.results,
            deserializers=deserializers,
        )
        self.seeker = Seeker(
            cluster=cluster,
            isolation_level=options.isolation_level,
            lifecycle=lifecycle,
            subscription=subscription,
            progress=progress,
            fetcher=fetcher,
            buffer=buffer,
            offsets=None if self.group is None else self.group.offsets,
        )

    def _on_failed_send(self) -> None:
        self._progress.interrupt()
        self.fetcher.wake_readers()

    def _has_uncommitted(self) -> bool:
        return self.group is not None and self.group.offsets.has_uncommitted()

    def _on_moved(self, state: PartitionState, before: int) -> None:
        if self.group is not None:
            self.group.offsets.on_moved(state, before)

    # -- the partitions that the program has chosen

    async def start_at(self, origin: Origin, timeout: float) -> None:
        """Give the partitions their first positions. A member does that after each rebalance."""
        states = self._subscription.states
        if isinstance(self.group, StandaloneGroup):
            await self.group.offsets.start_at(list(states.values()), origin.committed, timeout)
        elif self.group is None and origin.ends is not None:
            for tp, state in states.items():
                if state.position != UNKNOWN:
                    continue
                if (start := origin.ends.start(tp)) in {EARLIEST, LATEST}:
                    state.request_reset(start)
                else:
                    state.seek(start)
        if any(state.reset_time == LATEST for state in states.values()):
            self.fetcher.wake()  # the longer the look-up waits, the more records it skips

    def assign(self, partitions: Sequence[TopicPartition]) -> None:
        """Read exactly these partitions from now on; not for a member of a group."""
        if isinstance(self.group, StandaloneGroup):
            self.group.offsets.note_processed()
            self._choice.replace(partitions)
            self.group.on_assigned(partitions)
        else:
            self._choice.replace(partitions)
        self.buffer.drop_stale()

    # -- closing

    def on_closing(self) -> None:
        """Decide on the commits that are held back; call this in the task that asks to close."""
        if self.group is not None:
            self.group.offsets.note_processed()
            self.group.offsets.on_closing()

    async def flush_commits(self) -> None:
        """Commit what has been processed, but stay open. A failure is logged."""
        if self.group is not None:
            self.group.offsets.note_processed()
            await self.group.offsets.flush_or_warn(SHORT_WAIT)

    async def close(self, timeout: float | None) -> None:
        """Stop fetching, commit, and leave the group; see ``Consumer.close``."""
        self.poller.close()
        self._choice.end()
        self.fetcher.close()
        if self.group is not None:
            self.is_leaving = True
            try:
                await self._leave(self.group, timeout)
            finally:
                self.is_leaving = False

    async def _leave(self, group: GroupSession | StandaloneGroup, timeout: float | None) -> None:
        lifecycle = self._lifecycle
        try:
            if timeout is None:
                await group.offsets.deliver_commits(is_stopped=lifecycle.is_stopped)
        except (asyncio.CancelledError, CommitFailedError):  # there is no time for anything else
            timeout = 0.0
            raise
        finally:
            timeout = within_deadline(SHORT_WAIT if timeout is None else timeout)
            lifecycle.request_timeout = min(lifecycle.request_timeout, timeout)
            await group.close(timeout)
