"""Keeps the ISR up to date by sending AlterPartition requests to the controller, one at a time."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import partial
from itertools import chain, islice
from typing import TypeVar

from pegel.protocol.errors import ErrorCode
from pegel.runtime import Clock
from pegel.runtime.logging.log_events import Event
from pegel.runtime.scheduling.ticks import TICK, next_tick
from pegel.runtime.scheduling.timeouts import end_tasks
from pegel_broker.replication.partition.async_replicas import describe_steps
from pegel_broker.replication.partition.follower_links import FollowerLinks
from pegel_broker.replication.partition.metadata_cache import MetadataCache
from pegel_broker.replication.partition.pace import ReplicaPace
from pegel_broker.replication.partition.partition import Leader
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_broker.replication.partition.replicas import LocalReplicas
from pegel_controller.rpc.framing import RpcError
from pegel_controller.rpc.messages import (
    AlterPartitionItem,
    AlterPartitionRequest,
    AlterPartitionResponse,
    AlterPartitionResult,
    IsrMember,
)

_log = logging.getLogger("pegel.broker")

RETRY_DELAY = 0.050
# Seconds to pause after an unexpected error, meaning one that does not come from the controller or
# the network.
FAILURE_DELAY = 1.0
# The maximum number of partitions that are checked in one turn of the event loop and sent in one
# request.
CONSIDERED_AT_ONCE = 500
# The maximum number of ISR changes per request that are logged individually.
TOLD_MAX = 50
# These errors prove that the ISR change was not made, so there is no need to wait for a metadata
# update.
_DEFINITE = {ErrorCode.INELIGIBLE_REPLICA, ErrorCode.INVALID_REQUEST}

T = TypeVar("T")
Alter = Callable[[AlterPartitionRequest], Awaitable[AlterPartitionResponse]]


class AlterPartitionManager:
    """Proposes ISR changes for the partitions that this broker leads.

    After an unexpected error, the manager logs the error, pauses, and skips the affected partition
    until its next check. It is safe to repeat or lose a proposal, because a replica that is
    proposed for the ISR counts as in sync until the proposal is known to have failed. It would be
    worse to let the error end the background task: no ISR would change until the node restarts, and
    acks=all would wait for a follower that is gone.
    """

    def __init__(
        self,
        clock: Clock,
        metadata: MetadataCache,
        partitions: LocalReplicas,
        alter: Alter,
        lag_time_max: float,
        links: FollowerLinks,
        pace: ReplicaPace,
        heard_at: Callable[[], Mapping[int, float]],
    ) -> None:
        """Start the task that sends ISR changes.

        ``alter`` sends a request to the active controller. ``lag_time_max`` is in seconds.
        ``heard_at()`` returns when each follower was last heard, for ``FollowerLinks.look``.
        """
        self._links = links
        self._pace = pace
        self._heard_at = heard_at
        self._look_at = 0.0  # when the next check is due
        self._look_timer: asyncio.TimerHandle | None = None
        self._clock = clock
        self._metadata = metadata
        self._partitions = partitions
        self._alter = alter
        self._lag_time_max = lag_time_max
        self._gone: set[int] = set()  # brokers that are fenced or shutting down
        self._considered: dict[LocalReplica, None] = {}
        self._wake = asyncio.Event()
        # The partitions with a follower that is behind. Only these are checked for lag.
        self._lagging: dict[LocalReplica, None] = {}
        self._lag_check_at = 0.0
        # The followers that are outside an ISR and have a ``Trouble``. The timer watches them,
        # because an idle partition has no fetch that would let them rejoin. The same goes for those
        # inside an ISR, once an asynchronous replica may have stepped in for them.
        self._kept_out: set[int] = set()
        # The partitions whose high watermark waits for a follower to join. The timer ends the wait.
        self._joining: dict[LocalReplica, None] = {}
        self._failed = False  # Whether an error has occurred in the current round of checks.
        self._task = asyncio.create_task(self._run(), name="isr-sync")

    def consider(self, replica: LocalReplica) -> None:
        """Check this partition's ISR soon."""
        self._considered[replica] = None
        self._wake.set()

    def on_brokers_changed(self) -> None:
        """Remove fenced or stopping brokers from the ISRs of the partitions that are in use.

        The controller removes these brokers too. But with thousands of partitions it needs several
        steps, and writes with acks=all would have to wait until the last step.
        """
        brokers = self._metadata.image.brokers
        before, self._gone = self._gone, {b for b, known in brokers.items() if not known.eligible}
        for broker in sorted(self._gone - before):
            self._pace.on_gone(broker)
        if self._gone - before:
            self._consider_joining()
            now_ms = self._clock.wall_ms()
            for replica in self._partitions.unsorted():
                if replica.is_in_use(now_ms):
                    self._consider_if_waiting(replica)

    def on_room(self, follower: int, *, has_room: bool) -> None:
        """Record whether a follower's disk has room.

        Producers must not have to wait for a follower whose disk is full.
        """
        full = self._links.full
        if has_room:
            full.discard(follower)
        elif follower not in full:
            full.add(follower)
            self.on_troubled_follower()

    def on_troubled_follower(self) -> None:
        """Check the ISRs, so that producers need not wait for a follower with a ``Trouble``."""
        self._consider_joining()
        for replica in self._lagging:
            self._consider_if_waiting(replica)

    def _consider_joining(self) -> None:
        """End the waits that are over. The task may be busy with a request that has no answer."""
        for replica in list(self._joining):
            self._guard(replica, self._await_joining)
            self.consider(replica)

    def _consider_if_waiting(self, replica: LocalReplica) -> None:
        """Check the ISR if it has a broker that is gone, or has a ``Trouble``."""
        known, links = self._metadata.image.partition(*replica.key), self._links
        if known is None or known.leader != self._metadata.node_id:
            return
        troubled = chain(self._gone, links.silent, links.full, links.slow, links.stalled)
        if any(broker in known.isr for broker in troubled) or any(
            broker in links.silent or broker in links.full for broker in known.async_replicas
        ):
            self.consider(replica)

    def watch_lag(self, replica: LocalReplica) -> None:
        """Start watching this partition, to remove followers from its ISR if they lag too long."""
        if self._gone or self._links.full or self._links.slow:
            self._consider_if_waiting(replica)
        self._pace.on_written(replica)
        if not self._lagging:
            self._lag_check_at = self._clock.monotonic() + self._lag_time_max / 2
        self._lagging[replica] = None
        if self._look_timer is None:
            self._look_soon()

    def on_broker_eligible(self, broker_id: int) -> None:
        """Let a returning broker rejoin the ISR of each partition on which it has caught up."""
        for replica in self._partitions.sorted():
            state = replica.core.state
            if isinstance(state, Leader) and broker_id in state.followers:
                self.consider(replica)

    def forget(self, replica: LocalReplica) -> None:
        self._considered.pop(replica, None)
        self._lagging.pop(replica, None)
        self._joining.pop(replica, None)

    async def close(self) -> None:
        if self._look_timer is not None:
            self._look_timer.cancel()
        await end_tasks([self._task])

    def _look_soon(self) -> None:
        now = self._clock.monotonic()
        self._look_at = next_tick(now, min(TICK, max(self._lag_time_max / 2, RETRY_DELAY)))
        loop = asyncio.get_running_loop()
        self._look_timer = loop.call_later(self._look_at - now, self._check_followers)

    def _check_followers(self) -> None:
        """Check for followers that have become silent, have recovered, or lag."""
        self._look_at_links()
        now = self._clock.monotonic()
        self._look_for_stalls(now)
        self._look_for_stuck(now)
        if self._links.silent or self._links.stalled:
            self.on_troubled_follower()
        self._kept_out -= self._gone
        for follower in sorted(f for f in self._kept_out if not self._links.trouble(f, now)):
            self._kept_out.remove(follower)
            self.on_broker_eligible(follower)
        if now >= self._lag_check_at:
            self._check_lag()
        self._consider_joining()
        self._look_timer = None
        if self._lagging or self._kept_out or self._joining:
            self._look_soon()

    def _look_at_links(self) -> None:
        now = self._clock.monotonic()
        if self._look_timer is not None:
            self._links.pauses.on_timer(now, self._look_at)
        self._links.look(now, self._heard_at())

    def _look_for_stalls(self, now: float) -> None:
        """Find the followers that fetch, but whose syncs do not end."""
        links = self._links
        since = now - links.silence_max
        links.stalled = set()
        if links.pauses.awake_since < since:
            for replica in self._lagging:
                links.stalled.update(
                    replica.core.stalled_followers(since, replica.log.stored_offset)
                )

    def _look_for_stuck(self, now: float) -> None:
        """Check the ISRs in which an asynchronous replica could replace a stuck follower."""
        for replica in self._lagging:
            core, end = replica.core, replica.log.log_end_offset
            if core.async_brokers and core.stuck_followers(now, end, self._links):
                self.consider(replica)

    def _check_lag(self) -> None:
        lagging, self._lagging = self._lagging, {}
        for replica in lagging:
            if replica.core.followers_behind(replica.log.log_end_offset):
                self.consider(replica)
                self.watch_lag(replica)

    async def _run(self) -> None:
        while True:
            await self._wake.wait()
            considered = list(islice(self._considered, CONSIDERED_AT_ONCE))
            for each in considered:
                del self._considered[each]
            if self._considered:
                await asyncio.sleep(0)
            else:
                self._wake.clear()
            self._failed = False
            self._look_at_links()
            items = [i for h in considered if (i := self._guard(h, self._review)) is not None]
            _tell(items)
            while items:
                request = AlterPartitionRequest(
                    self._metadata.node_id,
                    self._metadata.broker_epoch(),
                    tuple(item for _, item in items),
                )
                try:
                    response = await self._alter(request)
                except RpcError as error:
                    _log.info("the controller did not accept ISR changes: %s", error)
                    response = None
                except Exception:
                    _log.exception("asking for ISR changes failed")
                    response = None
                    await asyncio.sleep(FAILURE_DELAY)
                if response is not None and not response.error:
                    break
                # It is unknown whether the controller has made the change. Repeating the request is
                # safe, because it takes effect only if the partition epoch is unchanged.
                await asyncio.sleep(RETRY_DELAY)
                items = [(h, item) for h, item in items if _still_proposed(h, item)]
            if items:
                assert response is not None
                by_key = {(h.topic_id, h.core.partition): h for h, _ in items}
                for result in response.partitions:
                    replica = by_key.get((result.topic_id, result.partition))
                    if replica is not None:
                        self._guard(replica, partial(self._apply_result, result=result))
            if self._failed:
                await asyncio.sleep(FAILURE_DELAY)

    def _guard(self, replica: LocalReplica, step: Callable[[LocalReplica], T]) -> T | None:
        """Run one step for one partition, so that an error does not affect other partitions."""
        try:
            return step(replica)
        except Exception:
            self._failed = True
            _log.exception("cannot maintain the ISR of %s", replica.name)
            return None

    def _review(self, replica: LocalReplica) -> tuple[LocalReplica, AlterPartitionItem] | None:
        """Propose the ISR that is due, and decide which other followers writes wait for."""
        proposal = self._propose(replica)
        self._await_joining(replica)
        return proposal

    def _await_joining(self, replica: LocalReplica) -> None:
        core, now, end = replica.core, self._clock.monotonic(), replica.log.log_end_offset
        for follower in core.await_joining(now, end, self._lag_time_max, self._links):
            self._links.on_join_failed(follower, now)
        was_waiting = replica in self._joining
        if isinstance(core.state, Leader) and core.state.joining:
            self._joining[replica] = None
            if self._look_timer is None:
                self._look_soon()
        else:
            self._joining.pop(replica, None)
        if was_waiting:
            replica.advance()

    def _propose(self, replica: LocalReplica) -> tuple[LocalReplica, AlterPartitionItem] | None:
        state = replica.core.state
        if replica not in self._partitions or not isinstance(state, Leader):
            return None
        core, now, end = replica.core, self._clock.monotonic(), replica.log.log_end_offset
        in_use = bool(self._gone) and replica.is_in_use(self._clock.wall_ms())
        watched = (f for f in state.followers if f not in state.isr or core.async_brokers)
        self._kept_out.update(f for f in watched if self._links.trouble(f, now))
        if self._kept_out and self._look_timer is None:
            self._look_soon()
        wanted = core.wanted_isr(
            now,
            end,
            self._lag_time_max,
            remove_ineligible=in_use or bool(core.async_brokers or state.async_replicas),
            links=self._links,
            min_insync_replicas=replica.min_insync_replicas,
            is_awaited=replica.is_last_write_awaited,
        )
        if not state.may_propose:
            return None
        async_replicas = core.wanted_async_replicas(
            now,
            end,
            self._lag_time_max,
            wanted or state.isr,
            self._links,
            replica.min_insync_replicas,
        )
        if wanted is None and async_replicas == state.async_replicas:
            return None
        wanted = wanted or state.isr
        staying = wanted + async_replicas
        self._links.on_removed(set(state.isr + state.async_replicas) - set(staying))
        steps = describe_steps(state.isr, state.async_replicas, wanted, async_replicas)
        detail = ", ".join(filter(None, (core.describe_lag(now, end, staying, self._links), steps)))
        members = tuple(IsrMember(broker, epoch) for broker, epoch in core.propose(wanted))
        return replica, AlterPartitionItem(
            replica.topic_id,
            core.partition,
            state.epoch,
            state.partition_epoch,
            members,
            detail=detail,
            async_replicas=async_replicas,
        )

    def _apply_result(self, replica: LocalReplica, result: AlterPartitionResult) -> None:
        core = replica.core
        if not result.error:
            now, state = self._clock.monotonic(), core.state
            # A controller that has been rolled back to 0.9.0 ignores asynchronous replicas.
            is_ignored = (
                isinstance(state, Leader) and state.partition_epoch == result.partition_epoch
            )
            core.on_isr_accepted(
                now, result.leader_epoch, result.partition_epoch, result.isr, result.async_replicas
            )
            replica.advance()
            if not (is_ignored and core.async_brokers):
                self.consider(replica)
            return
        _log.info(
            Event(
                "isr_refused",
                partition=replica.name,
                epoch=core.state.epoch,
                error=ErrorCode(result.error).name,
            )
        )
        core.on_isr_refused(core.state.epoch, definite=result.error in _DEFINITE)
        # If the proposal was dropped, the high watermark may be able to advance, because it no
        # longer waits for the replica that was proposed for the ISR.
        replica.advance()


def _tell(asked: Sequence[tuple[LocalReplica, AlterPartitionItem]]) -> None:
    for replica, item in asked[:TOLD_MAX]:
        state = replica.core.state
        assert isinstance(state, Leader)
        _log.info(
            Event(
                "isr_asked",
                partition=replica.name,
                epoch=item.leader_epoch,
                isr=[member.broker_id for member in item.new_isr],
                before=list(state.isr),
                detail=item.detail,
            )
        )
    if len(asked) > TOLD_MAX:
        _log.info(Event("isr_asked_many", partitions=len(asked)))


def _still_proposed(replica: LocalReplica, item: AlterPartitionItem) -> bool:
    state = replica.core.state
    return (
        isinstance(state, Leader)
        and state.proposed is not None
        and state.epoch == item.leader_epoch
        and state.partition_epoch == item.partition_epoch
    )
