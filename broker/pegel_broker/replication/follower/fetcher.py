"""The replica fetcher: replicates all partitions led by one other broker, over one connection.

Each round sends an incremental fetch (KIP-227), appends the records, waits until they are written
and fetches again. A fetch offset promises that the follower has everything before it, so the
fetcher never fetches past what it has written.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from dataclasses import dataclass

from pegel.errors import PegelError, in_words
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.fetch import (
    FetchRequest,
    FetchResponse,
    PartitionData,
    ReplicaState,
)
from pegel.runtime import World
from pegel.runtime.log_events import Event
from pegel.runtime.timeouts import end_tasks
from pegel_broker.log.errors import LogError, NoRoomError
from pegel_broker.log.stats import ReplicationStats
from pegel_broker.replication.follower.fetcher_session import FetchedPartition, FetcherSession, Key
from pegel_broker.replication.follower.leader_connection import Answer, LeaderConnection
from pegel_broker.replication.leader.fetch_session import FINAL_EPOCH, NO_SESSION
from pegel_broker.replication.options import ReplicationOptions
from pegel_broker.replication.partition.follower_links import NO_ROOM_BYTES
from pegel_broker.replication.partition.metadata_cache import MetadataCache
from pegel_broker.replication.partition.partition import Follower
from pegel_broker.replication.partition.pending_replicas import PendingReplicas
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_broker.replication.partition.throttle import (
    ClientActivity,
    RateLimit,
    ReassignmentPace,
    ResponseDelays,
)
from pegel_controller.metadata.quorum_recovery import predates_recovery

_log = logging.getLogger("pegel.broker")

# Seconds between keep-alive requests while a slow local disk delays the next fetch.
KEEP_ALIVE_INTERVAL = 1.0
BACK_OFF_MIN = 0.010
BACK_OFF_MAX = 0.250
# Seconds to delay the next fetch of a partition after an error. An error usually means that the
# leader and this broker have different metadata. The delay doubles with each further error, because
# the leader may still have to apply changes to thousands of partitions.
PARTITION_BACK_OFF = 0.020
PARTITION_BACK_OFF_MAX = 0.500
# Seconds to delay the next fetch of a partition if the local disk is full.
NO_ROOM_BACK_OFF = 1.0
# While this follower's disk is full, fetches that return nothing are at least this many seconds
# apart. The follower has to pause by itself, because leaders running release 0.2.0 answer such
# fetches at once.
NO_ROOM_FETCH_INTERVAL = 0.5
# When a partition is added, the fetch in flight is interrupted after this many seconds. The delay
# lets partitions that are added together (a new topic, a failover) go into one request.
INTERRUPT_DELAY = 0.002
# The longest time for which a leader may hold a throttled fetch. The time is short because only one
# throttled fetcher works at a time, so a leader that hangs or has no records would keep the other
# fetchers waiting.
THROTTLED_WAIT_MS = 20
THROTTLED_REQUEST_TIMEOUT = 2.0
# The longest sleep, in seconds, before the quota is checked again. A higher quota or a cancelled
# reassignment takes effect within this time.
REST_MAX = 1.0
REST_MIN = 0.001
# The maximum number of fetched batches to append in one turn of the event loop. Appending this many
# small batches takes about 5 ms.
TAKEN_AT_ONCE = 200
# A throttled fetcher appends fewer batches per turn of the event loop, because no producer is
# waiting for those batches.
THROTTLED_AT_ONCE = 50
# The most partitions of a response, and the most seconds, in one turn of the event loop. Each
# further turn delays the acknowledgement, and needs a write of its own.
PARTITIONS_AT_ONCE, TURN_SECONDS = 100, 0.005
THROTTLED_TURN_SECONDS = 0.001
_INVALID_BATCH = (
    ErrorCode.CORRUPT_MESSAGE,
    ErrorCode.INVALID_RECORD,
    ErrorCode.OFFSET_OUT_OF_RANGE,
)


@dataclass(frozen=True, slots=True)
class ThrottledFetchers:
    """The state that all throttled fetchers of a broker share, such as the KIP-73 quota.

    Only the fetcher that holds the lock ``turn`` may fetch, and it keeps the lock during the pause
    that follows. Otherwise a broker that receives replicas from many leaders would keep all of
    those leaders busy. ``on_caught_up`` is called when a replica has reached the high watermark.
    """

    limit: RateLimit
    turn: asyncio.Lock
    pace: ReassignmentPace
    clients: ClientActivity
    # This function returns three totals: the sum of the log end offsets of the replicas being
    # copied, the number of records still to be copied, and the number of brokers that are receiving
    # replicas.
    copy_progress: Callable[[], tuple[int, int, int]]
    on_caught_up: Callable[[LocalReplica], None]


class ReplicaFetcher:
    """Replicates the partitions that broker ``leader_id`` leads, until ``close`` is called.

    ``throttled`` is None for a regular fetcher. It is set if the fetcher copies throttled replicas,
    which are those that a reassignment adds and those under a replication quota (KIP-73).
    ``has_room`` returns whether this broker's disk can take more records. While the disk is full,
    the fetcher tells the leader so by sending ``NO_ROOM_BYTES`` as its byte limit.

    ``on_refused(replica, leader_id)`` is called when the leader has sent an invalid batch.
    """

    def __init__(
        self,
        leader_id: int,
        world: World,
        options: ReplicationOptions,
        metadata: MetadataCache,
        pending_replicas: PendingReplicas,
        stats: ReplicationStats,
        throttled: ThrottledFetchers | None = None,
        has_room: Callable[[], bool] = lambda: True,
        on_refused: Callable[[LocalReplica, int], None] = lambda _replica, _leader: None,
    ) -> None:
        self.leader_id = leader_id
        self._clock = world.clock
        self._options = options
        self._metadata = metadata
        self._pending_replicas = pending_replicas
        self._stats = stats
        self._throttled = throttled
        self._has_room = has_room
        self._on_refused = on_refused
        self._reported_no_room = False  # whether the latest request said that the disk is full
        self._delays = ResponseDelays()
        self._loop = asyncio.get_running_loop()
        self._followed = FetcherSession(options.fetch_max_bytes)
        # Partitions with appended records that might not be written yet.
        self._appended: dict[Key, FetchedPartition] = {}
        timeout = None if throttled is None else THROTTLED_REQUEST_TIMEOUT
        self._leader = LeaderConnection(leader_id, world, metadata, timeout)
        self._taken = 0
        # Whether the current response has brought records or a higher log start offset.
        self._has_stored = False
        self._round_began = 0.0
        self._asks_since: float | None = None  # The time when the first unanswered fetch was sent.
        self._answered_at = 0.0
        self._changed = asyncio.Event()  # This event is set when there may be something to fetch.
        # The response to an extra request that was sent to interrupt the request in flight.
        self._interrupting_answer: asyncio.Future[Answer] | None = None
        self._may_wait = True  # Whether the leader may delay its response to the request in flight.
        # Seconds for which the leader may delay its response to the request in flight.
        self._longest_wait = 0.0
        self._interrupt_timer: asyncio.TimerHandle | None = None
        self._task = asyncio.create_task(
            self._run(),
            name=f"replica-fetcher-{leader_id}{'' if throttled is None else '-throttled'}",
        )

    def silent_seconds(self, now: float) -> float:
        """Return for how many seconds the leader has not responded."""
        return 0.0 if self._asks_since is None else now - self._asks_since

    def __len__(self) -> int:
        return len(self._followed.partitions)

    def add(self, replica: LocalReplica) -> None:
        """Replicate this partition in its current leader epoch."""
        key = (replica.topic_id.int, replica.core.partition)
        following = FetchedPartition(replica, replica.core.state.epoch)
        self._followed.add(key, following)
        # The log may have unwritten records from an earlier leader or another fetcher. The first
        # fetch must wait until they are written, because it would acknowledge them.
        self._appended[key] = following
        replica.on_copied = self._changed.set
        self._changed.set()
        self._on_change()
        truncation = replica.log.truncation
        if truncation is not None:
            # A truncation that began under an earlier leader is still running. Do not fetch yet,
            # because the log end offset is about to change.
            following.truncating = True
            truncation.done.add_done_callback(lambda _: self._on_truncated(key, following))
        # The leader may be delaying its response to the current request. Interrupt the request, so
        # that the new partition does not have to wait.
        self._interrupt_soon()

    def _interrupt_soon(self) -> None:
        if self._pending_replicas:
            # More replicas are about to be added: wait for them, so that one request includes them
            # all.
            self._pending_replicas.afterwards(self._interrupt_soon)
        elif self._interrupt_timer is None and not self._task.done():
            self._interrupt_timer = self._loop.call_later(
                INTERRUPT_DELAY, self._interrupt_if_unsent
            )

    def _interrupt_if_unsent(self) -> None:
        self._interrupt_timer = None
        if self._pending_replicas:
            self._interrupt_soon()
        elif self._followed.dirty and self._may_wait:
            self._interrupt_request()

    def remove(self, replica: LocalReplica) -> None:
        key = (replica.topic_id.int, replica.core.partition)
        if self._followed.remove(key):
            replica.on_copied = None
            self._on_change()
            self._changed.set()

    def _on_change(self) -> None:
        if self._throttled is not None:
            self._throttled.pace.on_change()

    def on_no_room(self) -> None:
        """Tell the leader at once that this broker's disk is full.

        The leader would not learn of the full disk otherwise, because no regular fetch is sent
        while all partitions are waiting for disk space.
        """
        if not self._reported_no_room:
            self._keep_alive()

    async def close(self) -> None:
        if self._interrupt_timer is not None:
            self._interrupt_timer.cancel()
        await end_tasks([self._task])
        self._disconnect()

    def _touch(self, key: Key) -> None:
        self._followed.dirty[key] = None
        self._changed.set()

    # -- rounds

    async def _run(self) -> None:
        back_off = BACK_OFF_MIN
        while True:
            if not self._followed.may_fetch or self._unwritten():
                await self._wait_for_change()
                continue
            if self._asks_since is None:
                self._asks_since = self._clock.monotonic()
            try:
                if self._leader.is_current:
                    self._has_stored = False
                    if self._throttled is None:
                        await self._round()
                    else:
                        await self._throttled_round(self._throttled)
                    if self._reported_no_room and self._may_wait and not self._has_stored:
                        await self._pause_without_room()
                    back_off = BACK_OFF_MIN
                    continue
                self._disconnect()
                if await self._leader.open():
                    # Check the partitions again before fetching, because one may have been added
                    # while the fetcher was connecting.
                    continue
            except (PegelError, OSError) as error:
                _log.debug("fetching from broker %d: %s", self.leader_id, in_words(error))
            except Exception:
                _log.exception("fetching from broker %d failed", self.leader_id)
            self._disconnect()
            await asyncio.sleep(back_off)
            back_off = min(2 * back_off, BACK_OFF_MAX)

    async def _pause_without_room(self) -> None:
        """Sleep until the next fetch is due. Fetches are spaced out while the disk is full."""
        interval = min(NO_ROOM_FETCH_INTERVAL, self._options.fetch_wait_max_ms / 1000)
        remaining = self._round_began + interval - self._clock.monotonic()
        if remaining > 0:
            await asyncio.sleep(remaining)

    async def _throttled_round(self, throttled: ThrottledFetchers) -> None:
        async with throttled.turn:
            await self._wait_for_quota(throttled.limit)
            # A partition may have been removed or added during the wait.
            if self._followed.partitions and not self._unwritten():
                await self._round()
                await self._pause_for_clients(throttled)

    async def _wait_for_change(self) -> None:
        """Wait until there is a partition to fetch and all appended records are written."""
        self._asks_since = None
        self._changed.clear()
        keep_alive = self._loop.call_later(KEEP_ALIVE_INTERVAL, self._keep_alive)
        try:
            await self._changed.wait()
        finally:
            keep_alive.cancel()

    def _keep_alive(self) -> None:
        """Tell the leader that this follower is alive and only its disk is slow.

        Otherwise the leader would remove the follower from the ISR. The request is a fetch with no
        session and no partitions, so it acknowledges no records.
        """
        if self._followed.partitions and self._leader.is_open:
            request = self._request(FINAL_EPOCH, 0)
            request.session_id = NO_SESSION
            self._leader.send(request)
            # Wake the fetch loop, so that it checks the partitions again and schedules the next
            # keep-alive.
            self._changed.set()

    def _unwritten(self) -> list[Key]:
        """Return the partitions whose appended records are not written yet.

        The next fetch would acknowledge those records.
        """
        waiting = []
        for key, following in self._appended.items():
            log = following.replica.log.state
            if (
                log.offline is None
                and not log.deleted
                and self._followed.partitions.get(key) is following
                and not following.truncating
                and log.stable_offset < log.log_end_offset
            ):
                waiting.append(key)
        if not waiting:
            self._appended.clear()
        return waiting

    async def _pause_for_clients(self, throttled: ThrottledFetchers) -> None:
        """Pause after a fetch for a throttled reassignment, to leave time for clients.

        This pause is independent of the replication quotas (KIP-73).
        """
        now = self._clock.monotonic()
        taken, self._taken = self._taken, 0
        limit, pace = throttled.limit, throttled.pace
        limit.take(now, taken)
        if taken >= pace.slice_bytes // 2:
            took, appending = now - self._round_began, now - self._answered_at
            if pace.review_due(now):
                pace.review(now, *throttled.copy_progress())
            busy = self._delays.is_busy(now, took - appending, taken)
            clients = throttled.clients.present_for() > 0
            rest = pace.rest(took, appending, busy=busy, clients=clients)
            if rest > 0:
                await asyncio.sleep(rest)
        # If the response was much smaller than requested, the fetcher has caught up. The fetcher
        # must not pause then, because it has to stay close to the log end to join the ISR.

    async def _wait_for_quota(self, limit: RateLimit) -> None:
        """Wait until the KIP-73 quota, which all fetchers share, allows another fetch.

        Batches are fetched whole, so a single fetch may use up several minutes' worth of the quota.
        """
        while self._followed.partitions:
            rest = limit.wait(self._clock.monotonic())
            if rest <= 0:
                return
            await asyncio.sleep(min(max(rest, REST_MIN), REST_MAX))

    def copy_progress(self) -> tuple[int, int]:
        """Return the summed log end offsets and the total lag of this fetcher's partitions."""
        logs = [(f.replica.log.log_end_offset, f) for f in self._followed.partitions.values()]
        lag = sum(max(0, f.leader_high_watermark - end) for end, f in logs)
        return sum(end for end, _ in logs), lag

    def _disconnect(self) -> None:
        self._leader.close()
        self._interrupting_answer = None
        self._followed.reset()

    async def _round(self) -> None:
        """Send one request and process its response."""
        self._round_began = self._clock.monotonic()
        answer, self._interrupting_answer = self._interrupting_answer, None
        if answer is None:
            answer = self._leader.send(self._build())
        response = await self._leader.wait_for(answer, self._longest_wait)
        if response is None:
            # The leader hangs, or the connection was lost.
            self._disconnect()
            return
        self._answered_at, self._asks_since = self._clock.monotonic(), None
        assert isinstance(response, FetchResponse)
        if response.error_code:
            _log.debug("fetch session of broker %d: error %d", self.leader_id, response.error_code)
            was_incremental = self._followed.session_id != 0
            self._interrupting_answer = None
            self._followed.reset()
            if not was_incremental:  # a full fetch failed too, so back off before retrying
                await asyncio.sleep(BACK_OFF_MAX)
            return
        self._followed.on_answered(response.session_id)
        if self._throttled is not None:
            self._throttled.clients.on_leader_has_clients(response.throttle_time_ms / 1000)
        taken, now = 0, self._clock.monotonic
        turn = TURN_SECONDS if self._throttled is None else THROTTLED_TURN_SECONDS
        turn_ends = self._answered_at + turn
        for topic in response.responses:
            for data in topic.partitions:
                taken += 1
                if taken % PARTITIONS_AT_ONCE == 0 or now() > turn_ends:
                    await asyncio.sleep(0)
                    turn_ends = now() + turn
                key = (topic.topic_id.int, data.partition_index)
                following = self._followed.partitions.get(key)
                if following is None or following.asked is None:
                    continue
                end = following.asked[0]
                while self._process_partition(key, following, data, end):
                    end = following.replica.log.log_end_offset
                    await asyncio.sleep(0)
        for following in self._appended.values():
            following.replica.log.write_at_once()

    def _interrupt_request(self) -> None:
        """Make the leader respond to the request in flight now, with the records it has so far.

        This is done by sending another request. A session has one request at a time, so the leader
        answers the waiting request as soon as the next one arrives. The interrupting request names
        no partitions, so both responses cover the partitions that were already in the session.
        """
        if not self._leader.is_waiting:
            return
        if not self._followed.session_id:
            self._leader.abandon()
            return
        self._may_wait = False
        self._interrupting_answer = self._leader.send(self._request(self._followed.next_epoch, 0))

    def _build(self) -> FetchRequest:
        followed = self._followed
        begins = followed.begins_session
        topics, forgotten = followed.next_request()
        # The leader may delay its response only once all changed partitions have been sent to it.
        # Until then, requests follow each other without waiting. The response to a session's first
        # request must not be delayed either, because that request cannot be interrupted: the
        # session has no id yet.
        self._may_wait = not followed.dirty and not begins
        wait = self._options.fetch_wait_max_ms if self._throttled is None else THROTTLED_WAIT_MS
        wait = wait if self._may_wait else 0
        self._longest_wait = wait / 1000
        request = self._request(followed.session_epoch, wait)
        request.topics, request.forgotten_topics_data = topics, forgotten
        return request

    def _request(self, session_epoch: int, max_wait_ms: int) -> FetchRequest:
        self._reported_no_room = not self._has_room()
        if self._reported_no_room:
            max_bytes = NO_ROOM_BYTES
        elif self._throttled is not None:
            max_bytes = self._throttled.pace.slice_bytes
        else:
            max_bytes = max(1, self._options.fetch_response_max_bytes)
        return FetchRequest(
            replica_state=ReplicaState(
                replica_id=self._metadata.node_id, replica_epoch=self._metadata.broker_epoch()
            ),
            max_wait_ms=max_wait_ms,
            min_bytes=1,
            max_bytes=max_bytes,
            session_id=self._followed.session_id,
            session_epoch=session_epoch,
        )

    # -- one partition of a response

    def _process_partition(
        self, key: Key, following: FetchedPartition, data: PartitionData, end: int
    ) -> bool:
        """Process one partition of a response. Return True if records remain for another call.

        Args:
            end: the expected log end offset. On the first call, this is the log end at the time of
                the request. On later calls, it is the log end after the records that were processed
                so far.
        """
        replica = following.replica
        state = replica.core.state
        if (
            not isinstance(state, Follower)
            or self._followed.partitions.get(key) is not following
            or state.epoch != following.epoch
            or following.truncating
            or following.asked is None
        ):
            # The partition's state has changed since the request, so ignore this response and fetch
            # again.
            return False
        if end != replica.log.state.log_end_offset:
            # The response to an interrupting request repeats records that were already appended
            # from this leader. Skip those records. Still apply the high watermark, which may be
            # new, because the leader sends each high watermark only once.
            if end < replica.log.log_end_offset and not _is_refusal(data):
                self._take_offsets(key, following, data)
            return False
        try:
            if data.error_code:
                self._on_error(key, following, data)
            elif data.diverging_epoch.epoch >= 0:
                self._on_diverged(key, following, data)
            else:
                return self._append(key, following, data)
        # The log directory has already logged this error.
        except NoRoomError:
            self._on_records_refused(key, following, data)
        except LogError as error:
            _log.warning("following %s-%d: %s", *replica.key, error)
            if error.code in _INVALID_BATCH:
                self._on_refused(replica, self.leader_id)
            self._back_off(key, following)
        return False

    def _on_records_refused(
        self, key: Key, following: FetchedPartition, data: PartitionData
    ) -> None:
        """Discard the records, because the disk is full.

        Until the disk has room, fetches for this partition ask for the leader's offsets, but not
        for records.
        """
        self._take_offsets(key, following, data)
        self._delay(key, following, NO_ROOM_BACK_OFF)
        self.on_no_room()
        if not following.lacks_room:
            following.lacks_room = True
            self._loop.call_later(NO_ROOM_BACK_OFF, self._check_room, key, following)

    def _check_room(self, key: Key, following: FetchedPartition) -> None:
        if self._followed.partitions.get(key) is not following or self._task.done():
            return
        if following.replica.log.checkpoints.directory.room.refuses_all:
            self._loop.call_later(NO_ROOM_BACK_OFF, self._check_room, key, following)
        else:
            following.lacks_room = False
            self._fetch_again(key, following)

    def _append(self, key: Key, following: FetchedPartition, data: PartitionData) -> bool:
        replica = following.replica
        log = replica.log
        records, left = data.records, False
        if records is not None:
            assert isinstance(records, memoryview)
            if len(records):
                most = TAKEN_AT_ONCE if self._throttled is None else THROTTLED_AT_ONCE
                appended = log.append_as_follower(records, most)
                data.records = records[appended.size :]
                left = 0 < appended.size < len(records)
                self._taken += appended.size
                self._has_stored = True
                self._stats.received_bytes += appended.size
                self._appended[key] = following
                self._followed.dirty[key] = None
        self._take_offsets(key, following, data)
        return left

    def _take_offsets(self, key: Key, following: FetchedPartition, data: PartitionData) -> None:
        """Apply the leader's high watermark and log start offset."""
        replica = following.replica
        log = replica.log.state
        following.back_off = 0.0
        following.leader_high_watermark = data.high_watermark
        if replica.core.on_leader_high_watermark(data.high_watermark, log.log_end_offset):
            replica.on_high_watermark()
        if self._throttled is not None and log.log_end_offset >= data.high_watermark:
            # Stop throttling the replica. It joins the ISR with its next fetch, and from then on
            # writes have to wait for this replica.
            self._throttled.on_caught_up(replica)
        if data.log_start_offset > log.log_start_offset:
            start = min(data.log_start_offset, replica.core.high_watermark)
            self._has_stored |= start > log.log_start_offset
            replica.log.delete_records_before(start)
            # A DeleteRecords request may be waiting to hear of the new log start offset (KIP-107).
            self._touch(key)

    def _on_error(self, key: Key, following: FetchedPartition, data: PartitionData) -> None:
        replica = following.replica
        if data.error_code == ErrorCode.OFFSET_OUT_OF_RANGE and data.log_start_offset >= 0:
            # The leader has deleted records that this replica lacks: start again at the leader's
            # log start offset.
            _log.info(
                Event(
                    "restarted",
                    partition=replica.name,
                    epoch=following.epoch,
                    offset=data.log_start_offset,
                    reason="the leader has deleted the next records",
                )
            )
            self._truncate(key, following, data.log_start_offset, restart=True)
            return
        _log.debug("following %s-%d: error %d", *replica.key, data.error_code)
        self._back_off(key, following)

    def _back_off(self, key: Key, following: FetchedPartition) -> None:
        """Delay the partition's next fetch. The delay doubles with each further error."""
        self._delay(key, following, following.back_off or PARTITION_BACK_OFF)
        doubled = 2 * (following.back_off or PARTITION_BACK_OFF)
        following.back_off = min(doubled, PARTITION_BACK_OFF_MAX)

    def _delay(self, key: Key, following: FetchedPartition, pause: float) -> None:
        """Skip this partition for ``pause`` seconds, so that the metadata can catch up."""
        following.delayed = True
        self._followed.leave_out(key)
        self._touch(key)

        def again() -> None:
            following.delayed = False
            self._fetch_again(key, following)

        self._loop.call_later(pause, again)

    def _on_diverged(self, key: Key, following: FetchedPartition, data: PartitionData) -> None:
        offset, start = self._truncation_offset(following.replica, data), data.log_start_offset
        if start > 0 and offset <= start:
            # The leader has deleted all records that the two logs had in common. The logs may
            # diverge anywhere before the leader's log start offset, and that offset may lie within
            # a batch. So discard this log and start again at that offset.
            self._truncate(key, following, start, restart=True)
        else:
            self._truncate(key, following, offset, restart=False)

    def _truncation_offset(self, replica: LocalReplica, data: PartitionData) -> int:
        """Return the offset at which this log diverges from the leader's log.

        The result is based on one response. The next response may show that the logs diverge even
        earlier.
        """
        epoch, end = data.diverging_epoch.epoch, data.diverging_epoch.end_offset
        own_epoch, own_end = replica.log.end_offset_for_epoch(epoch)
        if own_epoch < 0:
            return min(end, replica.log.log_end_offset)
        return min(end, own_end)

    def _truncate(
        self, key: Key, following: FetchedPartition, offset: int, *, restart: bool
    ) -> None:
        replica = following.replica
        log, core = replica.log, replica.core
        if not restart and offset < core.high_watermark:
            # Committed records are being removed, which only an unclean leader election may cause.
            self._stats.high_watermark_backwards += 1
            _log.warning(
                Event(
                    "truncated_committed",
                    partition=replica.name,
                    epoch=core.state.epoch,
                    offset=offset,
                    high_watermark=core.high_watermark,
                )
            )
        following.truncating = True
        self._followed.leave_out(key)
        self._touch(key)
        before = log.log_end_offset
        # After the controller quorum was recovered from a loss of its majority, the leader may have
        # been elected from an outdated ISR. Records from before that recovery may exist only here,
        # so the truncation keeps a copy of them.
        epoch = log.epochs.epoch_for(before - 1 if restart else offset)
        is_older = predates_recovery(self._metadata.image, epoch, core.state.epoch)
        keeps_copy = log.log_start_offset < before and is_older
        if restart:
            done = log.truncate_fully_and_start_at(offset, keeps_copy=keeps_copy)
        else:
            done = log.truncate_to(offset, keeps_copy=keeps_copy)

        def finished(future: asyncio.Future[None]) -> None:
            self._on_truncated(key, following)
            error = None if future.cancelled() else future.exception()
            if error is not None:
                _log.warning("truncating %s-%d: %s", *replica.key, error)
                return
            replica.on_truncated(before, restarted=restart)

        done.add_done_callback(finished)

    def _on_truncated(self, key: Key, following: FetchedPartition) -> None:
        following.truncating = False
        self._fetch_again(key, following)

    def _fetch_again(self, key: Key, following: FetchedPartition) -> None:
        """Include the partition in the next request, and send that request now."""
        if self._followed.partitions.get(key) is following:
            self._touch(key)
            self._interrupt_if_unsent()


def _is_refusal(data: PartitionData) -> bool:
    """Whether the response is an error, or says that the logs diverge before the fetch offset."""
    return data.error_code != 0 or data.diverging_epoch.epoch >= 0
