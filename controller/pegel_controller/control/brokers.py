"""Broker life cycle: register → fenced → unfenced → controlled shutdown → fenced."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace

from pegel.monitoring.reasons import Reason
from pegel.protocol.errors import ErrorCode
from pegel_controller.control import features as levels
from pegel_controller.control.crash_loops import CrashLoops
from pegel_controller.control.deferred_changes import DeferredChanges
from pegel_controller.control.directory_verdict import DirectoryVerdict, judge_registration
from pegel_controller.control.heartbeat_gaps import SILENCE_MAX, HeartbeatGaps
from pegel_controller.control.options import ControllerOptions
from pegel_controller.control.partitions import DETAIL_LENGTH_MAX
from pegel_controller.control.proposed_state import PartitionKey, ProposedState
from pegel_controller.control.shutdowns import Shutdowns
from pegel_controller.control.slow_brokers import SlowBrokers
from pegel_controller.control.slow_disks import should_keep_partitions
from pegel_controller.control.successors import Handicaps, Replica
from pegel_controller.metadata.image import MetadataImage
from pegel_controller.metadata.records import (
    BrokerFencedRecord,
    BrokerRegisteredRecord,
    BrokerShutdownRequestedRecord,
    BrokerUnfencedRecord,
    Record,
)
from pegel_controller.rpc.messages import (
    HeartbeatRequest,
    HeartbeatResponse,
    RegisterBrokerRequest,
    RegisterBrokerResponse,
    Shortfall,
    SlowBroker,
)
from pegel_controller.rpc.node_messages import NO_LOAD, UNREACHABLE_MAX, ProcessorLoad

NEVER = 2**62
LONG_AGO = 0.0  # A monotonic time that is earlier than any event.


@dataclass(slots=True)
class Session:
    """The controller's in-memory state of one broker. A new active controller starts afresh.

    ``serve_from_index``, ``shutdown_index`` and ``unfenced_index`` are Raft indexes. Each is
    ``NEVER`` until the corresponding entry is committed.

    ``serve_from_index`` is the index of the broker's registration or of its latest fencing,
    whichever is later. A broker gets no lease until it has applied this index, because until then
    it may believe that it still leads partitions that have a new leader.

    ``shutdown_index`` is the index of the broker's request for a controlled shutdown.

    ``unfenced_index`` is the index at which the broker was last unfenced. If the broker asks to be
    fenced before it has applied this index, its request is ignored. The reason is that such a
    request predates the unfencing, and the broker has been granted a lease since.

    ``heard_at`` is the time of the broker's latest heartbeat, or of this controller's takeover.

    ``replaceable_at`` is set if the session outlasts the broker's lease. From that time on, a new
    process with the same id may register without waiting for the ``deadline``.

    ``claimed_at`` is when such a process first tried to register, since the latest heartbeat.

    ``is_inherited`` is true until a session from the previous controller gets its first heartbeat.

    The attribute ``features`` is None until the broker has reported which features it supports.
    ``NodeStatus`` explains the attributes ``clock_ahead_ms`` and ``unreachable``.
    """

    deadline: float
    serve_from_index: int = NEVER
    shutdown_index: int = NEVER
    unfenced_index: int = NEVER
    applied_index: int = -1
    connection_lost: bool = False
    disk_full: bool = False
    is_stopping: bool = False
    loading: tuple[PartitionKey, ...] = ()
    features: levels.SupportedFeatures | None = None
    clock_ahead_ms: int = 0
    unreachable: tuple[int, ...] = ()
    slow_brokers: tuple[SlowBroker, ...] = ()
    load: ProcessorLoad = NO_LOAD
    replaceable_at: float = float("inf")
    heard_at: float = float("inf")
    claimed_at: float = float("inf")
    is_inherited: bool = False
    is_extended: bool = False  # whether the deadline was extended because fencing would not help

    def on_heard(self, now: float) -> None:
        self.heard_at = now
        self.connection_lost = self.is_extended = self.is_inherited = False
        self.replaceable_at = self.claimed_at = float("inf")


class BrokerControl:
    """Handles registrations, heartbeats and fencing."""

    def __init__(self, options: ControllerOptions) -> None:
        self.options = options
        self.deferred_changes = DeferredChanges()
        self.crash_loops = CrashLoops()
        self.shutdowns = Shutdowns()
        self.slowness = SlowBrokers()
        self.sessions: dict[int, Session] = {}
        # Until this time, a restarted broker is elected only if no other replica can lead. The
        # broker may have a new address, while DNS caches still have the old one.
        self.restarted: dict[int, float] = {}
        # When each broker last returned or fell silent, or else when this controller took over.
        self.came_or_went_at: dict[int, float] = {}
        self._gaps: dict[int, HeartbeatGaps] = {}
        self._heard_at = LONG_AGO  # the latest heartbeat of any broker
        self._slow_at = float("-inf")  # the latest evidence of a slow machine
        # The brokers whose latest heartbeat reported some broker as slow. The set is usually empty,
        # in which case the controller can skip the search for slow brokers when it handles a
        # heartbeat.
        self._reporting_slow: set[int] = set()
        self._slow_disks: dict[int, int] = {}  # each one's latest ``slow_disk_ms``
        # This maps each of the other controllers to the feature levels that it supports, or to None
        # if that controller has not been heard from.
        self.controllers: dict[int, levels.SupportedFeatures | None] = {}

    def take_over(self, now: float, proposed: ProposedState, recent_silence: float) -> None:
        """Give every unfenced broker a grace period, because this controller has become active.

        The grace period outlasts the leases that the previous controller granted. It is extended by
        ``recent_silence``, the most seconds for which a live node has recently been silent.
        """
        image = proposed.image
        self._gaps.clear()
        self._heard_at = now
        self.restarted.clear()
        self.came_or_went_at.clear()
        self.came_or_went_at.update(dict.fromkeys(image.brokers, now))
        self.slowness = SlowBrokers()
        self.shutdowns.take_over(image)
        self.deferred_changes.take_over(proposed)
        self.sessions = {
            node_id: Session(
                now + self.options.first_heartbeat_timeout + recent_silence,
                image.index,
                image.index if broker.shutting_down else NEVER,
                image.index,
                replaceable_at=now + self.options.takeover_grace + recent_silence,
                heard_at=now,
                is_inherited=True,
            )
            for node_id, broker in sorted(image.brokers.items())
            if not broker.fenced
        }

    def on_failure(self, image: MetadataImage) -> None:
        """Make the sessions match ``image`` again after a handler has failed.

        Every unfenced broker must have a session; without one, the controller would never notice
        that the broker is gone. A broker that the handler was fencing gets an expired session, so
        it is fenced again later.
        """
        for node_id, broker in sorted(image.brokers.items()):
            if not broker.fenced:
                self.sessions.setdefault(node_id, Session(LONG_AGO))

    def register(
        self, now: float, proposed: ProposedState, request: RegisterBrokerRequest
    ) -> tuple[list[Record], RegisterBrokerResponse]:
        cluster_id = proposed.image.cluster_id
        if request.cluster_id and request.cluster_id != cluster_id:
            return [], RegisterBrokerResponse(
                ErrorCode.INCONSISTENT_CLUSTER_ID,
                f"This is cluster {cluster_id}, but the broker belongs to {request.cluster_id}",
            )
        supported_features = dict(request.features)
        why_not = levels.why_not(proposed, supported_features)
        if why_not:
            return [], RegisterBrokerResponse(ErrorCode.UNSUPPORTED_VERSION, why_not)
        old = proposed.image.brokers.get(request.broker_id)
        session = self.sessions.get(request.broker_id)
        records: list[Record] = []
        verdict: DirectoryVerdict | None = None
        if old is not None:
            if old.incarnation == request.incarnation:
                if session is not None:
                    session.deadline = now + self.options.session_timeout
                    session.on_heard(now)
                    return [], RegisterBrokerResponse(0, "", old.broker_epoch, cluster_id)
            elif session is not None and now < min(session.deadline, session.replaceable_at):
                session.claimed_at = min(session.claimed_at, now)
                return [], RegisterBrokerResponse(
                    ErrorCode.DUPLICATE_BROKER_REGISTRATION,
                    f"Another process still has a session as broker {request.broker_id}. After a "
                    "restart, wait until that session ends; otherwise, give each broker its own "
                    "node.id.",
                )
            if not old.fenced:
                reasons = {request.broker_id: Reason.RESTARTED}
                for silent in self._silent_with(now, proposed, request.broker_id):
                    is_claimed = self.sessions[silent].claimed_at <= now
                    reasons[silent] = Reason.RESTARTED if is_claimed else Reason.HUNG
                records += self._fence_together(now, proposed, reasons)
            returned_at = now if session is None else min(now, session.claimed_at)
            self.came_or_went_at[request.broker_id] = returned_at
            if old.incarnation != request.incarnation:
                verdict = judge_registration(old, request)
            if verdict not in {None, DirectoryVerdict.INTACT}:
                emptied = verdict is not DirectoryVerdict.MAY_LACK_END
                lost = proposed.without(
                    request.broker_id, Reason.PAGE_CACHE_LOST, lost=True, emptied=emptied
                )
                proposed.apply(lost)
                records += lost
            self.restarted[request.broker_id] = now + self.options.balance_interval
        epoch = proposed.image.last_broker_epoch + 1
        registered = BrokerRegisteredRecord(
            node_id=request.broker_id,
            broker_epoch=epoch,
            incarnation=request.incarnation,
            host=request.host,
            port=request.port,
            rack=request.rack,
            boot_id="",
            log_dirs=request.log_dirs,
            advertised_http_port=request.advertised_http_port,
            encrypted=request.encrypted,
            listeners=request.listeners,
            capacity=request.capacity,
        )
        proposed.apply([registered])
        session = Session(now + self.options.session_timeout, features=supported_features)
        self.sessions[request.broker_id] = session
        self._gaps[request.broker_id] = HeartbeatGaps(now)
        settled = levels.settle(proposed, self.supported_features(), self.controllers)
        response = RegisterBrokerResponse(0, "", epoch, cluster_id, verdict=str(verdict or ""))
        return [*records, registered, *settled], response

    def _silent_with(self, now: float, proposed: ProposedState, restarted: int) -> list[int]:
        """Return the brokers that may have gone down together with the ``restarted`` one.

        These share an ISR with it, and this controller has heard from none of them. If one stayed
        unfenced, it could become the only in-sync replica. Its partitions would then wait for a
        host that may never return, although nothing was acknowledged without the restarted broker.
        """
        silent = {
            broker
            for broker, session in self.sessions.items()
            if session.is_inherited and now >= session.replaceable_at and proposed.eligible(broker)
        }
        if restarted not in silent or len(silent) == 1:
            return []
        isrs = {proposed.partition(key).isr for key in proposed.partitions_of(restarted)}
        peers = {broker for isr in isrs if restarted in isr for broker in isr}
        return sorted(silent & peers - {restarted})

    def heartbeat(
        self,
        now: float,
        proposed: ProposedState,
        committed: MetadataImage,
        request: HeartbeatRequest,
    ) -> tuple[list[Record], HeartbeatResponse]:
        broker_id = request.broker_id
        error = check_epoch(proposed, broker_id, request.broker_epoch)
        if error:
            return [], HeartbeatResponse(error)
        session = self.sessions.get(broker_id)
        if session is None:
            # A broker without a session is fenced, but its fence record might not be committed yet.
            known = committed.brokers.get(broker_id)
            fence_committed = known is not None and known.fenced
            session = Session(now, committed.index if fence_committed else NEVER)
            self.sessions[broker_id] = session
        gaps = self._gaps.setdefault(broker_id, HeartbeatGaps(now))
        gaps.on_heartbeat(now)
        session.deadline = now + self._timeout_of(broker_id)
        session.on_heard(now)
        self._check_for_silence(now)
        self._heard_at = now
        session.applied_index = max(session.applied_index, request.applied_index)
        session.disk_full = request.disk_full
        session.loading = request.loading
        proposed.damaged[broker_id] = {(d.topic, d.partition) for d in request.precautions.damaged}
        session.clock_ahead_ms = request.clock_ahead_ms
        session.unreachable = request.unreachable[:UNREACHABLE_MAX]
        session.slow_brokers = request.slow_brokers[:UNREACHABLE_MAX]
        if session.slow_brokers:
            self._reporting_slow.add(broker_id)
        else:
            self._reporting_slow.discard(broker_id)
        if request.slow_disk_ms:
            self._slow_disks[broker_id] = request.slow_disk_ms
        else:
            self._slow_disks.pop(broker_id, None)
        session.load = request.load
        self._judge_slowness(now, proposed)
        caught_up = request.applied_index >= session.serve_from_index
        broker = proposed.image.brokers[broker_id]
        records: list[Record] = []
        done = awaits_successors = False
        if request.wants_shutdown:
            session.is_stopping = True
            may_wait = request.may_wait and broker.eligible
            awaits_successors = may_wait and self.shutdowns.could_lose_records(
                proposed, committed, request
            )
            if awaits_successors:
                handicaps = self.handicaps(request.shortfalls)
                records = self.shutdowns.move_complete(
                    proposed, committed, request, handicaps, self.stopping()
                )
            else:
                records, done = self._shut_down(now, proposed, broker_id, request.shortfalls)
        elif request.wants_fence and not broker.fenced:
            if request.applied_index >= session.unfenced_index:
                records = self.fence(
                    now, proposed, broker_id, Reason.DISK_STALLED, request.shortfalls
                )
        elif broker.fenced and not request.wants_fence and caught_up and not broker.shutting_down:
            session.unfenced_index = NEVER
            unfenced = BrokerUnfencedRecord(broker_id, broker.broker_epoch)
            proposed.apply([unfenced])
            self.crash_loops.on_unfenced(now, broker_id)
            records = [unfenced, *self.deferred_changes.on_broker_returned(proposed, broker_id)]
        supported_features = dict(request.features)
        if session.features != supported_features:
            session.features = supported_features
            settled = levels.settle(proposed, self.supported_features(), self.controllers)
            records = [*records, *settled]
        fenced = proposed.image.brokers[broker_id].fenced
        # Grant no lease once the broker's fencing is proposed, because another broker may be about
        # to take over the fenced broker's partitions.
        lease_ms = 0 if fenced else int(self.options.lease * 1000)
        response = HeartbeatResponse(
            0, "", caught_up, fenced, done, lease_ms, awaits_successors=awaits_successors
        )
        return records, self._with_other_disks(proposed, broker_id, response)

    def _with_other_disks(
        self, proposed: ProposedState, broker_id: int, response: HeartbeatResponse
    ) -> HeartbeatResponse:
        """Say how the other brokers' disks are doing, because they may be the same device."""
        slow = self._slow_disks
        if not slow:
            return response
        should_try = any(other != broker_id and proposed.eligible(other) for other in slow)
        if broker_id not in slow:
            return replace(response, should_try_disk=should_try)
        known = {
            other: slow.get(other, 0)
            for other, session in self.sessions.items()
            if proposed.eligible(other) and not session.is_inherited
        }
        should_keep = should_keep_partitions(proposed, broker_id, slow[broker_id], known)
        return replace(response, should_try_disk=should_try, should_keep_partitions=should_keep)

    def _shut_down(
        self, now: float, proposed: ProposedState, broker_id: int, shortfalls: Iterable[Shortfall]
    ) -> tuple[list[Record], bool]:
        """Move leadership away from a broker that is stopping.

        The shutdown is complete once every live broker has applied these changes.
        """
        broker = proposed.image.brokers[broker_id]
        if broker.fenced:
            return [], True
        if not broker.shutting_down:
            asked = BrokerShutdownRequestedRecord(broker_id, broker.broker_epoch)
            proposed.apply([asked])
            changes = self.deferred_changes.on_broker_left(
                proposed, broker_id, Reason.SHUTDOWN, self.handicaps(shortfalls)
            )
            return [asked, *changes], False
        if broker_id in self.deferred_changes:
            return [], False
        if self.behind(proposed, self.sessions[broker_id].shutdown_index):
            return [], False
        return self.fence(now, proposed, broker_id, Reason.SHUTDOWN), True

    def behind(self, proposed: ProposedState, index: int) -> list[int]:
        """Unfenced brokers that have not yet applied `index`."""
        return [
            node_id
            for node_id, broker in sorted(proposed.image.brokers.items())
            if not broker.fenced
            and (node_id not in self.sessions or self.sessions[node_id].applied_index < index)
        ]

    def fence(
        self,
        now: float,
        proposed: ProposedState,
        broker_id: int,
        reason: Reason,
        shortfalls: Iterable[Shortfall] = (),
    ) -> list[Record]:
        """Fence a broker. Return the fence record and the first batch of partition changes.

        The records are already applied to ``proposed``.
        """
        return self._fence_together(now, proposed, {broker_id: reason}, shortfalls)

    def _fence_together(
        self,
        now: float,
        proposed: ProposedState,
        reasons: Mapping[int, Reason],
        shortfalls: Iterable[Shortfall] = (),
    ) -> list[Record]:
        """Like ``fence``, for several brokers. They leave each ISR in a single change.

        If that ISR is then too small, all of them stay eligible, and not only the last ones.
        """
        records: list[Record] = [
            BrokerFencedRecord(broker, proposed.brokers[broker].broker_epoch, reason)
            for broker, reason in reasons.items()
        ]
        proposed.apply(records)
        handicaps = self.handicaps(shortfalls)
        for broker, reason in reasons.items():
            self.crash_loops.on_fenced(now, broker, planned=reason == Reason.SHUTDOWN)
            session = self.sessions.get(broker)
            self.came_or_went_at[broker] = now if session is None else min(now, session.heard_at)
            if session is not None:
                session.serve_from_index = NEVER
            if len(reasons) > 1:
                # An election names the reason of the former leader, so elections come first.
                led = proposed.led_by(broker)
                elections = proposed.without(broker, reason, led, handicaps=handicaps)
                proposed.apply(elections)
                records += elections
        for broker, reason in reasons.items():
            records += self.deferred_changes.on_broker_left(proposed, broker, reason, handicaps)
        return records

    def expire(self, now: float, proposed: ProposedState) -> list[Record]:
        """Fence every broker whose session has expired.

        Where fencing would not help, the session is first extended to ``SILENCE_MAX``.
        """
        self._check_for_silence(now)
        expired: dict[int, Reason] = {}
        for broker_id in sorted(self.sessions):
            session = self.sessions[broker_id]
            if (
                now >= session.deadline
                and not session.is_extended
                and not self._would_fencing_help(proposed, broker_id)
            ):
                session.is_extended, session.replaceable_at = True, now
                session.deadline += max(0.0, SILENCE_MAX - self._timeout_of(broker_id))
            if now < session.deadline:
                continue
            del self.sessions[broker_id]
            broker = proposed.image.brokers.get(broker_id)
            if broker is not None and not broker.fenced:
                expired[broker_id] = Reason.HUNG
        return self._fence_together(now, proposed, expired) if expired else []

    def on_late(self, at: float) -> None:
        """Note that this controller could not read or answer heartbeats in time until ``at``."""
        self._slow_at = max(self._slow_at, at)

    def on_paused(self, now: float, seconds: float) -> None:
        """Note a pause of this process, which says nothing about how regular the brokers are."""
        for gaps in self._gaps.values():
            gaps.on_paused(now, seconds)

    def _check_for_silence(self, now: float) -> None:
        """If no broker has been heard for as long as a lease lasts, every broker is late."""
        if now - self._heard_at > self.options.lease:
            self._slow_at = now

    def _would_fencing_help(self, proposed: ProposedState, broker_id: int) -> bool:
        """Whether other brokers would do better with the partitions of this silent one.

        If this controller or every broker has been late during the silence, the machines are
        probably slow, and moving partitions would only add to their load.
        """
        is_slow = self._slow_at > self.sessions[broker_id].heard_at
        return not is_slow and not _is_sole_replica(proposed, broker_id)

    def _timeout_of(self, broker_id: int) -> float:
        """Return the seconds for which a heartbeat extends this broker's session."""
        gaps = self._gaps.get(broker_id)
        return max(self.options.session_timeout, gaps.expected if gaps else 0.0)

    def forget(self, broker_id: int) -> None:
        """Forget a broker that is no longer registered."""
        self.sessions.pop(broker_id, None)
        self._gaps.pop(broker_id, None)
        self.came_or_went_at.pop(broker_id, None)

    def supported_features(self) -> dict[int, levels.SupportedFeatures]:
        """Return the feature levels that each broker supports, if the broker has reported them."""
        return {i: s.features for i, s in self.sessions.items() if s.features is not None}

    def handicaps(self, shortfalls: Iterable[Shortfall] = ()) -> Handicaps:
        """Return the reasons to prefer other replicas in an election.

        ``shortfalls`` says how many records each follower lacks, according to the old leader.
        """
        return Handicaps(
            missing={((s.topic_id, s.partition), s.broker_id): s.records for s in shortfalls},
            full=self.full(),
            slow=frozenset(self.slowness.slow),
            loading=self.loading(),
            restarted=frozenset(self.restarted),
        )

    def end_restarts(self, now: float) -> bool:
        """Remove the expired entries of ``restarted``; return whether there were any."""
        before = len(self.restarted)
        self.restarted = {b: until for b, until in self.restarted.items() if now < until}
        return len(self.restarted) < before

    def stopping(self) -> frozenset[int]:
        """Brokers that have asked to shut down, and so accept no more writes."""
        return frozenset(broker for broker, s in self.sessions.items() if s.is_stopping)

    def full(self) -> frozenset[int]:
        """Brokers that reject records because their disk is full."""
        return frozenset(broker for broker, s in self.sessions.items() if s.disk_full)

    def _judge_slowness(self, now: float, proposed: ProposedState) -> None:
        """Update which brokers count as slow, from the reports of unfenced leaders."""
        brokers = proposed.brokers if self._reporting_slow else {}
        live = {
            i: self.sessions[i]
            for i, broker in brokers.items()
            if not broker.fenced and i in self.sessions
        }
        blamed = {
            slow: evidence[:DETAIL_LENGTH_MAX]
            for leader in sorted(self._reporting_slow & live.keys())
            for slow, evidence in live[leader].slow_brokers
            if slow in live
        }
        self.slowness.judge(now, blamed, {i: session.load for i, session in live.items()})

    def loading(self) -> frozenset[Replica]:
        """Return the replicas that are still loading, and so cannot serve as coordinators yet."""
        return frozenset((key, broker) for broker, s in self.sessions.items() for key in s.loading)

    def replayed(self, record: Record, index: int) -> None:
        """Note the index at which a registration, fencing, unfencing or shutdown was committed."""
        if (
            isinstance(record, BrokerRegisteredRecord | BrokerFencedRecord)
            and record.node_id in self.sessions
        ):
            self.sessions[record.node_id].serve_from_index = index
        elif isinstance(record, BrokerUnfencedRecord) and record.node_id in self.sessions:
            self.sessions[record.node_id].unfenced_index = index
        elif isinstance(record, BrokerShutdownRequestedRecord) and record.node_id in self.sessions:
            self.sessions[record.node_id].shutdown_index = index

    def applied_indexes(self) -> dict[int, int]:
        """The metadata index that each broker with a session has applied."""
        return {i: s.applied_index for i, s in sorted(self.sessions.items())}

    def next_deadline(self) -> float | None:
        deadlines = [s.deadline for s in self.sessions.values()]
        return min([*deadlines, *self.restarted.values()], default=None)


def check_epoch(proposed: ProposedState, broker_id: int, broker_epoch: int) -> int:
    """Return 0 if the broker's epoch is current, or else the error code."""
    broker = proposed.image.brokers.get(broker_id)
    if broker is None:
        return ErrorCode.BROKER_ID_NOT_REGISTERED
    return 0 if broker.broker_epoch == broker_epoch else ErrorCode.STALE_BROKER_EPOCH


def _is_sole_replica(proposed: ProposedState, broker_id: int) -> bool:
    """Whether this live broker has partitions, and is the only replica of each."""
    keys = proposed.partitions_of(broker_id) if proposed.eligible(broker_id) else []
    return bool(keys) and all(len(proposed.partition(key).replicas) == 1 for key in keys)
