"""A broker's session with the active controller: registration, heartbeats, lease, metadata."""

from __future__ import annotations

import asyncio
import logging
import uuid
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace

from pegel.errors import error_name
from pegel.protocol.errors import ErrorCode
from pegel.runtime import World
from pegel.runtime.logging.log_events import Event, LogLimit
from pegel.runtime.scheduling.ticks import next_tick
from pegel.runtime.scheduling.timeouts import BroadcastEvent, end_tasks, time_limit
from pegel_broker.membership.load_meter import LoadMeter
from pegel_broker.membership.session_hooks import BrokerStatus, SessionListener
from pegel_controller.control.heartbeat_gaps import SILENCE_MAX
from pegel_controller.control.slow_brokers import BUSY_PERCENT
from pegel_controller.metadata import MetadataDelta, MetadataImage, decode_records, decode_snapshot
from pegel_controller.metadata.extension import MetadataExtension
from pegel_controller.rpc import messages as m
from pegel_controller.rpc.channel import ControllerChannel, ControllerUnavailableError
from pegel_controller.rpc.framing import RpcError, RpcRefusedError
from pegel_controller.rpc.node_messages import ahead_at_least_ms
from pegel_controller.rpc.recovery_messages import ReportLogEndsRequest, Wanted

_log = logging.getLogger("pegel.broker")

# Heartbeat interval while the broker waits to be unfenced, so that startup is fast.
EAGER_INTERVAL = 0.010
# Heartbeat interval while the controller asks for log ends: there may be more, or some logs may
# still be changing.
LOG_ENDS_INTERVAL = 0.050
REGISTER_TIMEOUT = 5.0
REGISTER_RETRY = 0.100
# Seconds after which a response is late. The broker then looks for another active controller, and
# prepares for the end of its lease, but it goes on waiting for the response.
HEARTBEAT_LATE_AFTER = 0.600
# If an operation on its disk has not returned for this long (broker.disk.timeout.ms), a
# broker asks to be fenced, so that others become leaders: it cannot acknowledge anything, or can
# serve only what is in memory. It keeps its session, and returns as soon as the disk responds.
# It keeps its partitions if no other replica is better off, as when all share one device.
DISK_STALL_MAX = 10.0
METADATA_WAIT_MS = 10_000
METADATA_TIMEOUT = 15.0
# Seconds. A controller that follows the log may learn of a commit later than its broker.
SETTLED_AFTER = 3.0
KNOWN_MAX = 20


class BrokerSession:
    """Follows the metadata log and keeps the broker registered.

    Args:
        registration: returns the request that registers this broker. Not called before ``start``.
        interval: seconds between heartbeats.
        disk_timeout: after its disk has stalled for so many seconds, the broker asks to be fenced.
        replication: the settings for replication that this broker declares to the controller.
        extension: decodes an add-on's part of the metadata, if this node has the add-on.
        image_at: returns the image after the entry with this index and term, if a controller in
            this process has it already. Sharing it saves time and memory.
    """

    def __init__(
        self,
        world: World,
        channel: ControllerChannel,
        *,
        registration: Callable[[], m.RegisterBrokerRequest],
        listener: SessionListener,
        status: BrokerStatus,
        interval: float,
        disk_timeout: float = DISK_STALL_MAX,
        replication: tuple[tuple[str, str], ...] = (),
        extension: MetadataExtension | None = None,
        image_at: Callable[[int, int], MetadataImage | None] = lambda _index, _term: None,
    ) -> None:
        self.image = MetadataImage()
        self.broker_epoch = -1
        self.fenced = True
        self.unfenced = asyncio.Event()
        self.caught_up = asyncio.Event()
        self._world = world
        self._load_meter = LoadMeter(world)
        self._log_limit = LogLimit(world.clock.monotonic)
        self._channel = channel
        self._get_registration = registration
        self._interval = interval
        self._listener = listener
        self._status = status
        self._replication = replication
        self._extension = extension
        self._image_at = image_at
        # By how much this broker's wall clock is ahead of the active controller's, at least.
        self.clock_ahead_ms = 0
        # For recent heartbeats: when the response arrived, and the metadata index at that time.
        self._known: deque[tuple[float, int]] = deque(maxlen=KNOWN_MAX)
        self._answered_at = world.clock.monotonic()
        # Whether the event loop has mostly waited for a processor, at some time since the last
        # response to a heartbeat.
        self.was_starved = False
        self.verdict = ""  # the controller's on the data directory, if it has told one
        self._first_index = -1  # when startup was complete
        self.disk_timeout = disk_timeout
        # When a heartbeat first found that the disk had used up half of that time.
        self._disk_doubted_at = float("inf")
        self._disk_tried_at = float("-inf")
        # The recent heartbeats that found a slow disk operation: their time, and its age.
        self._disk_stalls: deque[tuple[float, float]] = deque()
        self._should_keep_partitions = False  # according to the latest response
        self._applied_index = self.image.index
        # The latest fetched image, and the log end when this session started to fetch.
        self._fetched = self.image
        self._history_end: int | None = None
        self._wants_shutdown = False
        # Until this time, the controller may put off the shutdown so that followers can catch up.
        self._may_wait_until = float("-inf")
        self._awaits_successors = False
        # It has asked to be fenced and does not know yet whether it is: until then it must not
        # accept a lease.
        self._has_asked_for_fence = False
        self._may_leave = asyncio.Event()
        self._woken = False
        self._wakeup = BroadcastEvent()  # ends the wait for the next heartbeat
        self._tasks: list[asyncio.Task[None]] = []
        self._silence: asyncio.TimerHandle  # while a heartbeat waits for its response

    @property
    def _registration(self) -> m.RegisterBrokerRequest:
        """Not needed before ``start``: a broker knows its ports only once it listens."""
        return self._get_registration()

    @property
    def incarnation(self) -> uuid.UUID:
        return self._registration.incarnation

    @property
    def fetched(self) -> MetadataImage:
        """The latest metadata that has arrived; ``image`` lags behind it during the start."""
        return self._fetched

    @property
    def applied_index(self) -> int:
        """Up to where this broker has applied the metadata. CreateTopics waits for this."""
        if not self._status.has_pending_replicas():
            self._applied_index = self.image.index
        return self._applied_index

    @property
    def settled_index(self) -> int:
        """Up to where a controller on this node must have the metadata log by now.

        That is the index at which startup was complete, or a later one that the active controller
        sent some time ago.
        """
        since = self._world.clock.monotonic() - SETTLED_AFTER
        return max((index for at, index in self._known if at <= since), default=self._first_index)

    def unanswered_for(self) -> float:
        """Seconds since the active controller last answered a heartbeat, or since the start."""
        return self._world.clock.monotonic() - self._answered_at

    def start(self) -> None:
        self._tasks = [
            asyncio.create_task(self._follow(), name="metadata"),
            asyncio.create_task(self._beat(), name="heartbeats"),
        ]
        for task in self._tasks:
            task.add_done_callback(self._on_end)

    def _on_end(self, task: asyncio.Task[None]) -> None:
        """If one of the session's tasks fails, the session ends, and the node with it.

        Otherwise it would only look alive. The metadata may be partly applied: the broker would act
        in roles that nobody assigned, and report to the controller that it has applied everything.
        """
        if task.cancelled() or (error := task.exception()) is None:
            return
        self._fail(f"the task {task.get_name()} of this broker failed", error)

    def on_metadata_not_applied(self, error: Exception) -> None:
        """Metadata could not be applied to some replicas: treat it like a failed task."""
        self._fail("this broker cannot apply the metadata", error)

    def _fail(self, what: str, error: BaseException) -> None:
        _log.critical(what, exc_info=error)
        for other in self._tasks:
            other.cancel()
        self._listener.on_lost()
        self._listener.on_failed(f"{what}: {type(error).__name__}: {error}")

    async def close(self) -> None:
        await end_tasks(self._tasks)

    def wake(self) -> None:
        """Send a heartbeat now: a new controller does not know this broker yet."""
        self._woken = True
        self._wakeup.notify_all()

    async def shut_down(self, timeout: float, successor_timeout: float = 0.0) -> bool:
        """Ask the controller to move every leader away. Returns whether it did so in time.

        If followers lack acknowledged records, they get ``successor_timeout`` seconds more.
        """
        self._wants_shutdown = True
        self._may_wait_until = self._world.clock.monotonic() + successor_timeout
        self.wake()
        if await self._may_leave_within(timeout):
            return True
        is_needed = self._awaits_successors or bool(self._status.shortfalls())
        return is_needed and await self._may_leave_within(successor_timeout)

    async def _may_leave_within(self, timeout: float) -> bool:
        try:
            async with time_limit(timeout):
                await self._may_leave.wait()
        except TimeoutError:
            return False
        return True

    # -- registration and heartbeats

    async def _beat(self) -> None:
        while True:
            self._woken = False
            try:
                if self.broker_epoch < 0:
                    await self._register()
                interval = await self._heartbeat()
            except RpcError as error:
                _log.info("heartbeat failed: %s", error)
                self._listener.on_silence()
                interval = EAGER_INTERVAL * 5
            if not self._woken:
                with suppress(TimeoutError):
                    await self._wakeup.wait(interval)

    async def _register(self) -> None:
        obstacle = ""
        while True:
            request = replace(self._registration, address_check=self._status.address_check())
            try:
                response = await self._channel.call("register_broker", request, REGISTER_TIMEOUT)
            except ControllerUnavailableError:
                self._channel.doubt()  # another controller may be active by now
                raise
            assert isinstance(response, m.RegisterBrokerResponse)
            if response.has_rival:
                self._listener.on_rival()
            if not response.error:
                self.broker_epoch, self.verdict = response.broker_epoch, response.verdict
                broker, epoch = self._registration.broker_id, response.broker_epoch
                _log.info(Event("registered", broker=broker, broker_epoch=epoch))
                return
            if response.message != obstacle:
                obstacle = response.message
                _log.info("not registered yet: %s", obstacle)
            await asyncio.sleep(REGISTER_RETRY)

    async def _heartbeat(self) -> float:
        """Send one heartbeat. Returns the time until the next one."""
        sent_at, sent_ms = self._world.clock.monotonic(), self._world.clock.wall_ms()
        wants_fence = self._wants_fence()
        if wants_fence and not self.fenced:
            # The controller elects others as soon as it reads this, so there must be no append
            # afterwards.
            self._has_asked_for_fence = True
            self._listener.on_lost()
        request = m.HeartbeatRequest(
            self._registration.broker_id,
            self.broker_epoch,
            self.applied_index,
            wants_fence=wants_fence,
            wants_shutdown=self._wants_shutdown,
            disk_full=self._status.disk_full(),
            features=self._registration.features,
            clock_ahead_ms=self.clock_ahead_ms,
            unreachable=self._status.unreachable(),
            loading=self._status.loading(),
            set_aside=self._status.set_aside(),
            slow_brokers=self._status.slow_brokers(),
            wall_ms=sent_ms,
            precautions=self._status.precautions(),
            shortfalls=self._status.shortfalls() if wants_fence or self._wants_shutdown else (),
            may_wait=sent_at < self._may_wait_until,
            load=self._load_meter.read(),
            capacity=self._registration.capacity,
            slow_disk_ms=self._slow_disk_ms(sent_at),
            replication=self._replication,
        )
        if self._awaits_successors and not request.may_wait:
            _log.warning(
                "this broker is stopping, but no follower has caught up with it: the newest "
                "records that were written with acks=1 may be lost"
            )
        self._expect_response()
        try:
            response = await self._channel.call("heartbeat", request, SILENCE_MAX)
        finally:
            self._silence.cancel()
        assert isinstance(response, m.HeartbeatResponse)
        now = self._world.clock.monotonic()
        self._known.append((now, self.image.index))
        self._answered_at, self.was_starved = now, False
        if response.cluster_time is not None:
            self._listener.on_cluster_time(response.cluster_time)
        if response.wall_ms >= 0:
            # Use the clock that shows more: a host that was suspended, or whose time was changed,
            # must not blame others.
            wall_ms = self._world.clock.wall_ms()
            elapsed_ms = max(round((now - sent_at) * 1000), wall_ms - sent_ms)
            self.clock_ahead_ms = ahead_at_least_ms(sent_ms, elapsed_ms, response.wall_ms)
        if response.error in {ErrorCode.STALE_BROKER_EPOCH, ErrorCode.BROKER_ID_NOT_REGISTERED}:
            _log.warning("no longer registered (%s): registering again", error_name(response.error))
            self.broker_epoch = -1
            self._set_fenced(True)
            self._listener.on_lost()
            return 0.0
        if response.has_rival:
            self._listener.on_rival()
        self._awaits_successors = response.awaits_successors
        if response.should_shut_down:
            self._may_leave.set()
        if response.caught_up and not self.caught_up.is_set():
            self._first_index = self.image.index
            self.caught_up.set()
        self._set_fenced(response.fenced)
        if response.lease_ms > 0 and not wants_fence:
            # The call may have been repeated, so count from the first attempt to be safe.
            self._listener.on_lease(sent_at + response.lease_ms / 1000)
        self._listener.on_slow_brokers(response.slow_brokers)
        self._should_keep_partitions = response.should_keep_partitions
        if response.should_try_disk and now >= self._disk_tried_at + self.disk_timeout / 4:
            self._disk_tried_at = now
            self._listener.try_disk()
        resigned = self._listener.on_hand_over(response.hand_over)
        if resigned:
            if response.hand_over and self._listener.acknowledge is not None:
                await self._listener.acknowledge(response.hand_over)
            resign = m.ResignRequest(
                self._registration.broker_id, self.broker_epoch, resigned, self._status.shortfalls()
            )
            await self._channel.call("resign", resign, HEARTBEAT_LATE_AFTER)
        if response.ends_wanted:
            await self._report_log_ends(response.ends_wanted)
            return LOG_ENDS_INTERVAL
        if wants_fence and not self._wants_shutdown:
            return self._until_next_beat()
        if self._wants_shutdown or (self.fenced and not self._may_leave.is_set()):
            return EAGER_INTERVAL
        return self._until_next_beat()

    def _expect_response(self) -> None:
        """However long this heartbeat may take, its broker learns of the silence in time."""
        loop = asyncio.get_running_loop()
        self._silence = loop.call_later(HEARTBEAT_LATE_AFTER, self._on_no_response)

    def _on_no_response(self) -> None:
        if self._log_limit.due("late") is not None:
            silence = self.unanswered_for()
            _log.info("heartbeat is late: no active controller answered for %.1f s", silence)
        load = self._load_meter.read()
        self.was_starved |= load.waiting > max(load.running, BUSY_PERCENT)
        self._channel.doubt()
        self._listener.on_silence()
        self._expect_response()

    async def _report_log_ends(self, wanted: tuple[Wanted, ...]) -> None:
        """Report log ends for leaderless partitions.

        The controller soon asks again for any that are missing.
        """
        ends = self._status.log_ends(wanted)
        if ends:
            request = ReportLogEndsRequest(self._registration.broker_id, self.broker_epoch, ends)
            await self._channel.call("report_log_ends", request, HEARTBEAT_LATE_AFTER)

    def _until_next_beat(self) -> float:
        now = self._world.clock.monotonic()
        return next_tick(now, self._interval) - now

    def _slow_disk_ms(self, now: float) -> int:
        """Return the longest slow disk operation of the last ``disk_timeout`` seconds, or 0.

        The current operation alone would make a slow disk look fast whenever one has just begun.
        """
        stalls = self._disk_stalls
        if (stalled := self._status.disk_stalled()) >= self.disk_timeout / 4:
            stalls.append((now, stalled))
        while stalls and stalls[0][0] < now - self.disk_timeout:
            stalls.popleft()
        return int(max((seconds for _, seconds in stalls), default=0.0) * 1000)

    def _wants_fence(self) -> bool:
        """Whether to ask for fencing, so that this broker does not lead.

        Either its disk hangs and others are better off, or it is fenced and the controller does not
        know yet which replicas have failed.

        Once requested, the request is repeated until the broker learns that it is fenced, even if
        the disk recovers: an earlier request may have been read, or may yet be.
        """
        if self._has_asked_for_fence or (self.fenced and self._status.has_unreported_failures()):
            return True
        stalled, now = self._status.disk_stalled(), self._world.clock.monotonic()
        is_doubted = stalled >= self.disk_timeout / 2
        self._disk_doubted_at = min(self._disk_doubted_at, now) if is_doubted else float("inf")
        # After a pause of this process, any disk operation in progress seems to have taken long.
        if stalled < self.disk_timeout or now - self._disk_doubted_at < self.disk_timeout / 4:
            return False
        if self._should_keep_partitions and not self.fenced:
            if self._log_limit.due("disks") is not None:
                _log.warning("the disk is slow, but no replica is better off: keeping partitions")
            return False
        own = self._registration.broker_id
        others = any(b.eligible for i, b in self.image.brokers.items() if i != own)
        if others and not self.fenced:
            _log.warning("disk unresponsive for %.1f s; handing leadership to others", stalled)
        return others

    def _set_fenced(self, fenced: bool) -> None:
        if fenced != self.fenced:
            self.fenced = fenced
            broker = self._registration.broker_id
            _log.info(Event("fenced_here" if fenced else "unfenced_here", broker=broker))
        if fenced:
            self._has_asked_for_fence = False
            self.unfenced.clear()
            self._listener.on_lost()
        else:
            self.unfenced.set()

    # -- metadata

    async def _follow(self) -> None:
        while True:
            request = m.MetadataFetchRequest(
                broker_id=self._registration.broker_id,
                from_index=self._fetched.index,
                max_wait_ms=METADATA_WAIT_MS,
                applied_index=self.applied_index,
            )
            try:
                response = await self._channel.call("metadata_fetch", request, METADATA_TIMEOUT)
            except ControllerUnavailableError:
                continue
            except (RpcError, RpcRefusedError) as error:
                _log.info("cannot fetch metadata: %s", error)
                await asyncio.sleep(EAGER_INTERVAL)
                continue
            assert isinstance(response, m.MetadataFetchResponse)
            self._apply_fetched(response)

    def _apply_fetched(self, response: m.MetadataFetchResponse) -> None:
        new = self._fetched
        if response.snapshot is not None:
            new = decode_snapshot(response.snapshot, self._extension)
        entries = [entry for entry in response.entries if entry.index > new.index]
        for count in range(len(entries), 0, -1):  # this node's controller may lack the last ones
            known = self._image_at(entries[count - 1].index, entries[count - 1].term)
            if known is not None:
                new, entries = known, entries[count:]
                break
        extension_types = self._extension.record_types if self._extension else None
        for entry in entries:
            new = new.apply(decode_records(entry.data, extension_types), entry.index)
        self._fetched = new
        if self._history_end is None:
            self._history_end = response.commit_index
        # The log's history is applied in one step: halfway through, topics of logs on this broker
        # may not exist yet, and their files would be treated as strays.
        if (
            new is not self.image
            and new.index >= self._history_end
            and self._has_this_incarnation(new)
        ):
            self._adopt(new)

    def _adopt(self, image: MetadataImage) -> None:
        old, self.image = self.image, image
        self._listener.on_metadata(MetadataDelta.between(old, image), image)
        if self.fenced:
            self.wake()

    def _has_this_incarnation(self, image: MetadataImage) -> bool:
        """Whether the metadata is about this process, and not about its predecessor.

        Until the registration of a restarted broker is committed, the metadata may name it as the
        leader of partitions that it led before. If it took that role after losing the end of its
        log, the old leader epoch would get a new start offset, which would later cause a truncation
        in the wrong place.
        """
        broker = image.brokers.get(self._registration.broker_id)
        return broker is not None and broker.incarnation == self._registration.incarnation
