"""The pure controller: one method per RPC, each returning metadata records and a response."""

from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import wraps
from random import Random
from typing import Concatenate, ParamSpec, TypeVar

from pegel.monitoring.reasons import Reason
from pegel.protocol.errors import ErrorCode
from pegel.runtime.scheduling.steps import Steps
from pegel_controller.config import is_secret
from pegel_controller.config.topic_keys import ASYNC_BROKERS
from pegel_controller.control import (
    elections,
    features,
    growth,
    handover,
    minimums,
    reassignment,
    replacement,
)
from pegel_controller.control.brokers import BrokerControl, check_epoch
from pegel_controller.control.capacity import check_room, new_replicas
from pegel_controller.control.configs import named_twice, plan_configs
from pegel_controller.control.credentials import plan_credentials
from pegel_controller.control.drafts import current_plan
from pegel_controller.control.extension import NewControlExtension
from pegel_controller.control.move_limit import MoveLimit
from pegel_controller.control.mutations import Mutations
from pegel_controller.control.options import UPKEEP_INTERVAL, ControllerOptions, ControllerResult
from pegel_controller.control.proposed_state import ProposedState
from pegel_controller.control.quotas import plan_quotas
from pegel_controller.control.rack_return import RackReturn
from pegel_controller.control.recovery import Recoveries
from pegel_controller.control.rights import RightsDraft, draft_rights
from pegel_controller.control.topics import (
    DUPLICATE_NAME,
    TopicError,
    TopicsDraft,
    deletion_enabled,
    draft_topics,
    plan_deletions,
    plan_growth,
)
from pegel_controller.metadata import records as r
from pegel_controller.metadata.history import History
from pegel_controller.metadata.image import INTERNAL_TOPICS, RESOURCE_BROKER, MetadataImage
from pegel_controller.metadata.log_id import log_id_record
from pegel_controller.metadata.replication_defaults import MIN_ISR, cordon, declaration, declared_by
from pegel_controller.metadata.wire import Wire
from pegel_controller.rpc import messages as m
from pegel_controller.rpc.credential_messages import (
    AlterCredentialsRequest,
    AlterCredentialsResponse,
)
from pegel_controller.rpc.feature_messages import UpdateFeaturesRequest
from pegel_controller.rpc.quota_messages import AlterQuotasRequest, AlterQuotasResponse
from pegel_controller.rpc.reassignment_messages import AlterReassignmentsRequest
from pegel_controller.rpc.recovery_messages import ReportLogEndsRequest, ReportLogEndsResponse
from pegel_controller.rpc.rights_messages import AlterRightsRequest

T = TypeVar("T")
P = ParamSpec("P")
Handler = Callable[Concatenate["Controller", P], ControllerResult]


class NotActiveError(RuntimeError):
    """This controller is not the active one; the caller must redirect."""


def _atomic(handler: Handler[P]) -> Handler[P]:
    """Wrap a handler so that the proposed state is rolled back if the handler raises.

    The records of a failed handler are never proposed, so their effects must not remain.
    """

    @wraps(handler)
    def guarded(self: "Controller", /, *args: P.args, **kwargs: P.kwargs) -> ControllerResult:
        before = None if self._proposed is None else self._proposed.image
        try:
            return handler(self, *args, **kwargs)
        except Exception:
            if before is not None:
                self._proposed = ProposedState(before, self.options.static_configs)
                self.brokers.on_failure(before)
                if self.extension is not None:
                    self.extension.on_failure(before)
            raise

    return guarded


class Controller:
    """Makes all decisions about the metadata.

    Each decision builds on the proposed state, which includes uncommitted records. So each result
    must be proposed as one Raft entry, in order.

    The controller is inactive until ``on_leadership`` is called. ``on_leadership_lost`` drops the
    proposed state, because the records in that state might never be committed.
    """

    def __init__(
        self,
        random: Random,
        options: ControllerOptions | None = None,
        extension: NewControlExtension | None = None,
    ) -> None:
        self.options = options or ControllerOptions()
        self.committed = MetadataImage()
        self.history = History()
        self.brokers = BrokerControl(self.options)
        self.handovers = handover.Handovers()
        self.replacements = replacement.Replacements()
        self.rack_return = RackReturn()
        self.growth = growth.Growth()
        self.move_limit = MoveLimit()
        self.recoveries = Recoveries(self.options.recovery_timeout, self.brokers.came_or_went_at)
        self.mutations = Mutations(self.options.mutation_span)
        self.extension = None if extension is None else extension(random, self.brokers)
        self._random = random
        self._proposed: ProposedState | None = None
        self._next_balance = 0.0
        self._next_upkeep = 0.0
        self._next_advance = 0.0

    @property
    def active(self) -> bool:
        return self._proposed is not None

    @property
    def proposed(self) -> ProposedState:
        """The state with all proposed records.

        Raises ``NotActiveError`` unless this controller leads.
        """
        if self._proposed is None:
            raise NotActiveError("this controller is not the active one")
        return self._proposed

    @_atomic
    def bootstrap(self, cluster_id: str, log_id: str) -> ControllerResult:
        """Return a new cluster's first entry, which enables ELR and sets min.insync.replicas.

        The value of min.insync.replicas comes from this controller's own configuration. From then
        on, operators and brokers change it (see ``minimums``).
        """
        minimum = self.options.static_configs.get(MIN_ISR, "1").strip()
        return self._done(
            [
                r.ClusterIdRecord(cluster_id),
                log_id_record(log_id),
                r.FeatureRecord("eligible.leader.replicas.version", 1),
                r.ConfigRecord(RESOURCE_BROKER, "", MIN_ISR, minimum),
            ],
            None,
        )

    def on_leadership(self, now: float, image: MetadataImage, *, lull: float = 0.0) -> None:
        """Become the active controller.

        Each broker gets a grace period in which to contact this controller. That period is extended
        by the longest time for which a live node has recently been silent (``lull``, in seconds).
        """
        self.committed = image
        self._proposed = ProposedState(image, self.options.static_configs)
        self.brokers.take_over(now, self._proposed, lull)
        self.handovers.clear()
        self.replacements.clear()
        self.move_limit.clear()
        self.recoveries.clear()
        self.mutations.clear()
        if self.extension is not None:
            self.extension.take_over(now, image)
        # The wait covers the brokers that have restarted under the previous controller.
        self._next_balance = now + self.options.balance_interval
        self._next_upkeep = min(self._next_balance, now + UPKEEP_INTERVAL)
        self._next_advance = now

    def on_leadership_lost(self) -> None:
        self._proposed = None
        self.brokers.sessions = {}
        self.brokers.deferred_changes.clear()

    def replay(self, records: Sequence[r.Record], index: int) -> None:
        """Apply a committed entry; called on every controller, in log order."""
        before = self.committed
        self.history.append(before, records, index, is_secret)
        self.committed = before.apply(records, index)
        for record in records:
            if isinstance(record, r.PartitionChangeRecord):
                self.brokers.shutdowns.on_committed(before, record, index)
            elif not isinstance(record, r.PartitionRecord):
                self.brokers.replayed(record, index)

    def restore(self, image: MetadataImage, history: History) -> None:
        """Replace the committed image and its history with those of a snapshot.

        This must not be called while the controller is active.
        """
        assert self._proposed is None
        self.committed, self.history = image, history

    def _done(self, records: list[r.Record], response: Wire | None) -> ControllerResult:
        self.proposed.apply(records)
        return ControllerResult(tuple(records), response)

    def _moved(self, records: list[r.Record], response: Wire | None) -> ControllerResult:
        """Return the result for applied records that may have finished reassignments."""
        return ControllerResult((*records, *growth.on_reassigned(self.proposed, records)), response)

    @_atomic
    def note(self, record: r.Record) -> ControllerResult:
        """Commit a record that this node has created on its own initiative, without a request."""
        return self._done([record], None)

    # -- brokers

    @_atomic
    def register_broker(self, now: float, request: m.RegisterBrokerRequest) -> ControllerResult:
        records, response = self.brokers.register(now, self.proposed, request)
        return ControllerResult(tuple(records), response)

    @_atomic
    def heartbeat(self, now: float, request: m.HeartbeatRequest) -> ControllerResult:
        slow_before = set(self.brokers.slowness.slow)
        records, response = self.brokers.heartbeat(now, self.proposed, self.committed, request)
        if request.replication is not None and not response.error:
            settings = dict(request.replication)
            records += minimums.on_declared(self.proposed, request.broker_id, settings)
            if records:  # The broker may have joined.
                self.growth.due_at = now
        slow = self.brokers.slowness.slow
        if slow.keys() - slow_before:
            # Ask a slow leader to hand over its partitions right away, because producers are
            # waiting.
            self._relieve(now)
        if slow and not response.error:
            response = replace(response, slow_brokers=tuple(sorted(slow.items())))
        if len(self.handovers) and not response.error:
            asked = handover.wire(self.handovers.of(self.proposed, request.broker_id))
            response = replace(response, hand_over=asked)
        if not response.error and (
            wanted := self.recoveries.wanted(self.proposed, request.broker_id)
        ):
            response = replace(response, ends_wanted=wanted)
        return ControllerResult(tuple(records), response)

    @_atomic
    def resign(self, now: float, request: m.ResignRequest) -> ControllerResult:
        """Elect successors for a live leader that has stopped accepting writes."""
        error = check_epoch(self.proposed, request.broker_id, request.broker_epoch)
        if error:
            return ControllerResult((), m.ResignResponse(error))
        known = self.proposed.image.topics_by_id
        partitions = [
            ((topic_id, number), epoch)
            for topic_id, number, epoch in request.partitions
            if topic_id in known and 0 <= number < len(known[topic_id].partitions)
        ]
        handicaps = self.brokers.handicaps(request.shortfalls)
        records = self.handovers.resigned(
            now, self.proposed, request.broker_id, partitions, handicaps
        )
        for key, _ in partitions:
            records += reassignment.advance(self.proposed, self.handovers, key)
        return self._moved(records, m.ResignResponse())

    def on_broker_connection_lost(self, now: float, broker_id: int) -> bool:
        """Note that the connection to a broker was lost.

        If this returns True, the caller should probe the broker's listener and then call
        ``on_probe_result``.
        """
        session = self.brokers.sessions.get(broker_id)
        if self._proposed is None or session is None:
            return False
        session.connection_lost = True
        return True

    @_atomic
    def on_probe_result(self, now: float, broker_id: int, refused: bool) -> ControllerResult:
        """Fence a disconnected broker at once if it has refused a test connection (the probe).

        A refused connection shows that the broker's process is dead.
        """
        session = self.brokers.sessions.get(broker_id)
        broker = self.proposed.image.brokers.get(broker_id)
        if not refused or session is None or not session.connection_lost or broker is None:
            return ControllerResult()
        del self.brokers.sessions[broker_id]
        if broker.fenced:
            return ControllerResult()
        return ControllerResult(
            tuple(self.brokers.fence(now, self.proposed, broker_id, Reason.KILLED))
        )

    def brokers_behind(self, index: int) -> list[int]:
        """Return the live brokers that have not applied ``index``. CreateTopics waits for them."""
        return self.brokers.behind(self.proposed, index)

    def on_metadata_applied(self, broker_id: int, index: int) -> None:
        """Note that a broker has applied the metadata up to ``index``."""
        session = self.brokers.sessions.get(broker_id)
        if session is not None:
            session.applied_index = max(session.applied_index, index)

    @_atomic
    def unregister_broker(self, now: float, request: m.UnregisterBrokerRequest) -> ControllerResult:
        broker = self.proposed.image.brokers.get(request.broker_id)
        if broker is None:
            message = f"The cluster has no broker {request.broker_id}"
            code = ErrorCode.BROKER_ID_NOT_REGISTERED
            return ControllerResult((), m.UnregisterBrokerResponse(code, message))
        records: list[r.Record] = []
        if not broker.fenced:
            records += self.brokers.fence(
                now, self.proposed, request.broker_id, Reason.UNREGISTERED
            )
        gone: list[r.Record] = [r.BrokerUnregisteredRecord(request.broker_id, broker.broker_epoch)]
        if declared_by(self.proposed.image, request.broker_id) is not None:
            gone.append(declaration(request.broker_id, None))
        if request.broker_id not in self.proposed.members:
            gone.append(cordon(request.broker_id, None))
        self.proposed.apply(gone)
        self.growth.due_at = now
        self.brokers.forget(request.broker_id)
        settled = self._settle()
        return ControllerResult((*records, *gone, *settled), m.UnregisterBrokerResponse())

    @_atomic
    def update_features(self, now: float, request: UpdateFeaturesRequest) -> ControllerResult:
        supported, controllers = self.brokers.supported_features(), self.brokers.controllers
        records, response = features.update(self.proposed, supported, controllers, request)
        return ControllerResult(tuple(records), response)

    def _settle(self) -> list[r.Record]:
        supported, controllers = self.brokers.supported_features(), self.brokers.controllers
        return features.settle(self.proposed, supported, controllers)

    @_atomic
    def settle_features(self) -> ControllerResult:
        """Adjust the feature levels, after another controller has reported what it supports."""
        return ControllerResult(tuple(self._settle()))

    @_atomic
    def update_offline_replicas(
        self, now: float, request: m.UpdateOfflineReplicasRequest
    ) -> ControllerResult:
        """If a replica's log has failed, remove the replica from the ISR and the ELR at once."""
        error = check_epoch(self.proposed, request.broker_id, request.broker_epoch)
        if error:
            return ControllerResult((), m.UpdateOfflineReplicasResponse(error))
        records = elections.offline_replicas(self.proposed, request)
        return ControllerResult(tuple(records), m.UpdateOfflineReplicasResponse())

    # -- partitions

    @_atomic
    def report_log_ends(self, now: float, request: ReportLogEndsRequest) -> ControllerResult:
        """Note the log ends that a broker reports for leaderless partitions.

        Leaders are then elected where that has become possible.
        """
        error = check_epoch(self.proposed, request.broker_id, request.broker_epoch)
        if error:
            return ControllerResult((), ReportLogEndsResponse(error))
        records = self.recoveries.take(now, self.proposed, request)
        return ControllerResult(tuple(records), ReportLogEndsResponse())

    @_atomic
    def alter_partition(self, now: float, request: m.AlterPartitionRequest) -> ControllerResult:
        error = check_epoch(self.proposed, request.broker_id, request.broker_epoch)
        if error:
            return ControllerResult((), m.AlterPartitionResponse(error))
        records, results = elections.alter_partitions(self.proposed, request, self.handovers)
        return self._moved(records, m.AlterPartitionResponse(partitions=tuple(results)))

    @_atomic
    def elect_leaders(self, now: float, request: m.ElectLeadersRequest) -> ControllerResult:
        records, response = elections.elect_leaders(
            self.proposed, request, self.handovers, self.recoveries
        )
        return ControllerResult(tuple(records), response)

    @_atomic
    def alter_reassignments(
        self, now: float, request: AlterReassignmentsRequest
    ) -> ControllerResult:
        """Start, change or cancel reassignments (KIP-455), or cordon a broker."""
        before, records = self.proposed.image, list[r.Record]()
        if (broker := before.brokers.get(request.cordoned)) is not None:
            records.append(cordon(broker.node_id, broker.incarnation))
            self.proposed.apply(records)
        moves, response = reassignment.alter_all(self.proposed, self.handovers, request)
        records += moves + growth.on_requested(self.proposed, before, request, moves)
        return self._moved(records, response)

    # -- topics and configs

    def draft_topics(self, request: m.CreateTopicsRequest) -> Steps[TopicsDraft]:
        return draft_topics(self.proposed, request, self._random, self.options)

    @_atomic
    def create_topics(
        self, now: float, request: m.CreateTopicsRequest, draft: TopicsDraft | None = None
    ) -> ControllerResult:
        allowance = self.mutations.allowance(now, self.proposed.image, request.quota_client)
        # The records are applied together, because each ``apply`` copies the map of all topics.
        records: list[r.Record] = []
        results = []
        added = Counter[int]()
        for result, made in current_plan(self.proposed.image, draft, self.draft_topics(request)):
            try:
                if made:
                    needed = new_replicas(made)
                    # Without its internal topics, a full cluster would have no consumer groups.
                    if result.name not in INTERNAL_TOPICS:
                        check_room(self.proposed, needed, added)
                    allowance.take(result.num_partitions)
                    added += needed
            except TopicError as e:
                results.append(m.CreateTopicResult(result.name, error=e.code, message=e.message))
            else:
                results.append(result)
                if not request.validate_only:
                    records += made
        response = m.CreateTopicsResponse(tuple(results), throttle_ms=allowance.wait_ms)
        return self._done(records, response)

    @_atomic
    def delete_topics(self, now: float, request: m.DeleteTopicsRequest) -> ControllerResult:
        if not deletion_enabled(self.proposed):
            code = ErrorCode.TOPIC_DELETION_DISABLED
            return ControllerResult(
                (),
                m.DeleteTopicsResponse(
                    tuple(
                        m.DeleteTopicResult(t.name, t.topic_id, code, code.message)
                        for t in request.topics
                    )
                ),
            )
        allowance = self.mutations.allowance(now, self.proposed.image, request.quota_client)
        records, results = plan_deletions(self.proposed.image, request.topics, allowance.take)
        response = m.DeleteTopicsResponse(tuple(results), throttle_ms=allowance.wait_ms)
        return self._done(records, response)

    @_atomic
    def create_partitions(self, now: float, request: m.CreatePartitionsRequest) -> ControllerResult:
        room = self.options.partitions_per_request_max
        named = Counter(topic.name for topic in request.topics)
        allowance = self.mutations.allowance(now, self.proposed.image, request.quota_client)
        records: list[r.Record] = []
        results = []
        added = Counter[int]()

        def plan(topic: m.CreatePartitionsTopic) -> list[r.Record]:
            made = plan_growth(self.proposed, topic, room, added, self._random)
            needed = new_replicas(made)
            check_room(self.proposed, needed, added)
            allowance.take(len(made))
            added.update(needed)
            return made

        for topic in request.topics:
            if named[topic.name] > 1:
                continue
            made, error = _attempt(lambda t=topic: plan(t))  # type: ignore[misc]
            if error is None and not request.validate_only:
                records += made or []
            room -= len(made or [])
            results.append(_topic_result(topic.name, error))
        twice = TopicError(ErrorCode.INVALID_REQUEST, DUPLICATE_NAME)
        results += [_topic_result(name, twice) for name, times in named.items() if times > 1]
        response = m.CreatePartitionsResponse(tuple(results), throttle_ms=allowance.wait_ms)
        return self._done(records, response)

    @_atomic
    def alter_configs(self, now: float, request: m.AlterConfigsRequest) -> ControllerResult:
        records: list[r.Record] = []
        results = []
        twice = named_twice(request.resources)
        for resource in request.resources:
            code, message = 0, ""
            try:
                made = plan_configs(self.proposed, resource, request.full, twice)
            except TopicError as e:
                code, message = int(e.code), e.message
            else:
                if not request.validate_only:
                    records += minimums.on_altered(self.proposed, resource, made, full=request.full)
                    records += elections.elect_where_allowed(self.proposed, made, self.recoveries)
                    if any(isinstance(x, r.ConfigRecord) and x.key == ASYNC_BROKERS for x in made):
                        self._next_upkeep = now
            kind, name = resource.resource_type, resource.resource_name
            results.append(m.ConfigResourceResult(kind, name, code, message))
        return ControllerResult(tuple(records), m.AlterConfigsResponse(tuple(results)))

    @_atomic
    def alter_credentials(self, now: float, request: AlterCredentialsRequest) -> ControllerResult:
        records, results = plan_credentials(self.proposed, request)
        return self._done(records, AlterCredentialsResponse(tuple(results)))

    @_atomic
    def alter_rights(
        self, now: float, request: AlterRightsRequest, draft: RightsDraft | None = None
    ) -> ControllerResult:
        anew = draft_rights(self.proposed, request)
        return self._done(*current_plan(self.proposed.image, draft, anew))

    @_atomic
    def alter_quotas(self, now: float, request: AlterQuotasRequest) -> ControllerResult:
        records, results = plan_quotas(self.proposed, request)
        return self._done(records, AlterQuotasResponse(tuple(results)))

    @_atomic
    def allocate_producer_ids(
        self, now: float, request: m.AllocateProducerIdsRequest
    ) -> ControllerResult:
        error = check_epoch(self.proposed, request.broker_id, request.broker_epoch)
        if error:
            return ControllerResult((), m.AllocateProducerIdsResponse(error))
        first, count = self.proposed.image.next_producer_id, self.options.producer_id_block
        record = r.ProducerIdsRecord(request.broker_id, request.broker_epoch, first + count)
        return self._done([record], m.AllocateProducerIdsResponse(0, "", first, count))

    # -- add-on

    @_atomic
    def decide_in_extension(self, now: float, now_ms: int, request: Wire) -> ControllerResult:
        """Pass an add-on's request to that add-on, which decides on the change."""
        assert self.extension is not None
        index = self.committed.index
        records, response = self.extension.decide(now, now_ms, self.proposed, index, request)
        return ControllerResult(tuple(records), response)

    # -- time

    @property
    def unfinished(self) -> bool:
        """Whether deferred partition changes remain. If so, call `next_deferred_batch` soon."""
        return self._proposed is not None and bool(self.brokers.deferred_changes)

    @property
    def is_awaited(self) -> bool:
        """Whether clients or brokers are waiting for the deferred partition changes."""
        return self.brokers.deferred_changes.is_awaited(self.proposed)

    @_atomic
    def next_deferred_batch(self) -> ControllerResult:
        """Return the next batch of deferred partition changes."""
        return ControllerResult(
            tuple(self.brokers.deferred_changes.next_deferred_batch(self.proposed))
        )

    @_atomic
    def tick(self, now: float) -> ControllerResult:
        """Run the periodic work that is due.

        This covers session expiry, recoveries, reassignments, replacements and preferred elections.
        """
        records = self.brokers.expire(now, self.proposed)
        if self.extension is not None:
            records += self.extension.expire(now, self.proposed, self.committed.index)
        if now >= self._next_advance:
            self._next_advance = now + self.options.reassignment_check_interval
            records += self.recoveries.advance(now, self.proposed)
            records += reassignment.advance_all(self.proposed, self.handovers)
            records += self.replacements.plan(now, self.proposed, self.handovers)
            records += self.rack_return.plan(self.proposed, self.handovers, self._unfit(now))
            records += self.move_limit.expire(now, self.proposed)
        if now >= min(self.growth.due_at, self._next_upkeep):
            records += self.growth.plan(now, self.proposed, self.handovers, self._unfit(now))
        if now >= self._next_upkeep:
            self._next_upkeep = now + min(self.options.balance_interval, UPKEEP_INTERVAL)
            # Check the feature levels again. A controller with an older release may have prevented
            # a higher level, and may have left the cluster since.
            records += self._settle()
            self._relieve(now)
        if self.brokers.end_restarts(now) or now >= self._next_balance:
            self._next_balance = now + self.options.balance_interval
            if elections.balances(self.proposed):
                most, loading = self.options.balance_batch_max, self.brokers.loading()
                unfit = self._unfit(now).union(self.brokers.restarted)
                elections.balance(self.proposed, most, self.handovers, unfit, loading)
        return self._moved(records, None)

    def _relieve(self, now: float) -> None:
        """Ask leaders that are slow, full or asynchronous to hand over their partitions."""
        most = self.options.balance_batch_max
        handicaps = self.brokers.handicaps()
        unfit = self._unfit(now).union(self.brokers.restarted)
        elections.relieve(self.proposed, most, self.handovers, handicaps, unfit)

    def _unfit(self, now: float) -> frozenset[int]:
        """Return the live brokers that should not become leaders or get new replicas.

        These are the brokers that have a full disk, are slow, are stopping, or are in a crash loop.
        """
        impaired = self.brokers.handicaps().impaired
        return impaired | self.brokers.stopping() | self.brokers.crash_loops.waiting(now)

    def next_deadline(self) -> float | None:
        if self._proposed is None:
            return None
        deadlines = [self._next_balance, self._next_upkeep, self.brokers.next_deadline()]
        deadlines.append(self.growth.due_at)
        if self.extension is not None:
            deadlines.append(self.extension.next_deadline())
        unfinished = self._proposed.moving or self._proposed.absent or self._proposed.leaderless
        limited = self.move_limit.is_set(self._proposed)
        if unfinished or limited or self.replacements.is_behind(self._proposed):
            deadlines.append(self._next_advance)
        return min(at for at in deadlines if at is not None)


def _attempt(plan: Callable[[], T]) -> tuple[T | None, TopicError | None]:
    try:
        return plan(), None
    except TopicError as error:
        return None, error


def _topic_result(name: str, error: TopicError | None) -> m.TopicResult:
    return m.TopicResult(name) if error is None else m.TopicResult(name, error.code, error.message)
