"""The RPCs of the active controller: passes each to the pure controller, and handles long polls."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial

from pegel.protocol.errors import ErrorCode
from pegel.runtime.clock import Clock
from pegel.runtime.scheduling.timeouts import shielded
from pegel.runtime.scheduling.turns import completed
from pegel_controller.config import async_brokers_of
from pegel_controller.control.controller import Controller
from pegel_controller.control.growth import shrinkable_topics
from pegel_controller.control.options import ControllerResult
from pegel_controller.control.rights import draft_rights
from pegel_controller.metadata.answers import Answer, Answers
from pegel_controller.metadata.replication_defaults import cordoned
from pegel_controller.metadata.snapshot import snapshot_pieces
from pegel_controller.metadata.wire import Wire
from pegel_controller.node.answered import response_to
from pegel_controller.node.extension import RequestExtension
from pegel_controller.node.leadership import Leadership
from pegel_controller.node.links_and_clocks import NodeLinks
from pegel_controller.node.metadata_feed import MetadataFeed
from pegel_controller.node.propagation import MetadataPropagation
from pegel_controller.node.voter_changes import VoterChanges
from pegel_controller.raft.packing import pack
from pegel_controller.raft.snapshots import with_pauses
from pegel_controller.rpc import messages as m
from pegel_controller.rpc.change import Change
from pegel_controller.rpc.credential_messages import AlterCredentialsRequest
from pegel_controller.rpc.feature_messages import UpdateFeaturesRequest
from pegel_controller.rpc.framing import RpcRefusedError
from pegel_controller.rpc.node_messages import AddressCheck, NodesRequest
from pegel_controller.rpc.quorum_messages import AddVoterRequest, RemoveVoterRequest
from pegel_controller.rpc.quota_messages import AlterQuotasRequest
from pegel_controller.rpc.reassignment_messages import AlterReassignmentsRequest
from pegel_controller.rpc.recovery_messages import ReportLogEndsRequest
from pegel_controller.rpc.rights_messages import AlterRightsRequest

MAX_METADATA_WAIT = 30.0
MAX_TOPIC_WAIT = 60.0
EVENTS_PER_RESPONSE_MAX = 1_000
REQUEST_ID_BYTES_MAX = 64
# How many responses to changes without an effect are remembered, and their bytes: enough for the
# time in which a broken link between two nodes may keep a request back.
WITHOUT_EFFECT_MAX, WITHOUT_EFFECT_BYTES_MAX = 1_000, 4 * 1024 * 1024


class ControllerRequests:
    """Serves brokers and operators while this controller is active."""

    def __init__(
        self,
        *,
        controller: Controller,
        leadership: Leadership,
        membership: VoterChanges,
        feed: MetadataFeed,
        propagation: MetadataPropagation,
        clock: Clock,
        node_links: NodeLinks,
        methods: m.Methods,
        extension: RequestExtension | None,
    ) -> None:
        self._controller = controller
        self._leadership = leadership
        self._membership = membership
        self._feed = feed
        self._propagation = propagation
        self._clock = clock
        self._node_links = node_links
        self._methods = methods
        self._extension = extension
        # Keeps a small change from overtaking a large one that is being planned.
        self._changing = asyncio.Lock()
        # Changes in progress, by request id.
        self._under_way: dict[bytes, asyncio.Future[Wire]] = {}
        # Responses to changes that had no effect, so that they are not in the log. A broker that
        # hears nothing repeats a request on a new connection, but its kernel may still deliver the
        # first one, later: by then, it could have an effect.
        self._without_effect = Answers((), WITHOUT_EFFECT_MAX, WITHOUT_EFFECT_BYTES_MAX)

    async def dispatch(self, request: Wire, peer_host: str = "") -> Wire:
        """The response. A repeated request gets the same one, and is not carried out again."""
        if isinstance(request, m.RegisterBrokerRequest):
            return await self._register(request, peer_host)
        request_id = request.request_id if isinstance(request, Change) else b""
        if not request_id:
            return await self._serve(request, b"")
        if len(request_id) > REQUEST_ID_BYTES_MAX:
            raise RpcRefusedError(ErrorCode.INVALID_REQUEST, "the id of the request is too long")
        under_way = self._under_way.get(request_id)
        if under_way is not None:
            return await shielded(under_way)
        answer = self._without_effect.get(request_id)
        if answer is not None:
            return response_to(request, answer, self._methods)
        future: asyncio.Future[Wire] = asyncio.get_running_loop().create_future()
        self._under_way[request_id] = future
        try:
            response = await self._serve(request, request_id)
        except asyncio.CancelledError:
            future.cancel()
            raise
        except Exception as error:
            future.set_exception(error)
            future.exception()  # Mark as retrieved: usually, nobody has repeated the request.
            raise
        finally:
            del self._under_way[request_id]
        future.set_result(response)
        self._remember(request_id, response)
        return response

    def _remember(self, request_id: bytes, response: Wire) -> None:
        """Keep a response that is not in the log."""
        if self._extension is not None and self._extension.is_retriable(response):
            return
        if self._controller.history.answers.get(request_id) is None:
            self._without_effect.add(Answer(request_id, 0, pack(response.to_wire())))

    async def _serve(self, request: Wire, request_id: bytes) -> Wire:
        now, controller = self._clock.monotonic(), self._controller
        respond = self._leadership.respond
        if isinstance(request, AddVoterRequest | RemoveVoterRequest):
            return await self._membership.change(request)
        if self._extension is not None and self._extension.handles(request):
            return await self._extension.serve(request, request_id)
        answer = controller.history.answers.get(request_id)
        if answer is not None:
            response = response_to(request, answer, self._methods)
            await self._propagation.wait(answer.index, _timeout_of(request))
            if isinstance(request, m.ElectLeadersRequest):
                return await self._handed_over(response, now + _timeout_of(request))
            return response
        match request:
            case m.HeartbeatRequest():
                return await self._heartbeat(request)
            case m.MetadataFetchRequest():
                return await self._fetch(request)
            case m.AlterPartitionRequest():
                return await respond(controller.alter_partition(now, request))
            case m.ElectLeadersRequest():
                return await self._elect(request, request_id)
            case m.ResignRequest():
                return await respond(controller.resign(now, request))
            case ReportLogEndsRequest():
                return await respond(controller.report_log_ends(now, request))
            case m.AllocateProducerIdsRequest():
                return await respond(controller.allocate_producer_ids(now, request))
            case m.UnregisterBrokerRequest():
                result = controller.unregister_broker(now, request)
                return await respond(result, request_id=request_id)
            case m.UpdateOfflineReplicasRequest():
                return await respond(controller.update_offline_replicas(now, request))
            case m.StatusRequest():
                return self._membership.describe()
            case NodesRequest():
                topics = shrinkable_topics(controller.proposed) if request.with_topics else ()
                return replace(
                    self._node_links.describe(),
                    cordoned=tuple(cordoned(controller.committed)),
                    shrinkable_topics=tuple(topics),
                )
            case m.EventsRequest():
                return await self._events(request)
        proposed = controller.proposed
        async with self._changing:
            change = await self._prepare(request)
        if controller.proposed is not proposed:  # Another controller may have made the change.
            raise self._leadership.not_controller()
        result = change(self._clock.monotonic())
        return await self._respond_when_propagated(result, request, request_id)

    async def _prepare(self, request: Wire) -> Callable[[float], ControllerResult]:
        """Return the function that makes an admin client's change. Large plans take turns."""
        controller = self._controller
        match request:
            case m.CreateTopicsRequest():
                topics = await completed(controller.draft_topics(request))
                return partial(controller.create_topics, request=request, draft=topics)
            case AlterRightsRequest():
                rights = await completed(draft_rights(controller.proposed, request))
                return partial(controller.alter_rights, request=request, draft=rights)
            case m.DeleteTopicsRequest():
                return partial(controller.delete_topics, request=request)
            case m.CreatePartitionsRequest():
                return partial(controller.create_partitions, request=request)
            case m.AlterConfigsRequest():
                return partial(controller.alter_configs, request=request)
            case AlterCredentialsRequest():
                return partial(controller.alter_credentials, request=request)
            case AlterQuotasRequest():
                return partial(controller.alter_quotas, request=request)
            case UpdateFeaturesRequest():
                return partial(controller.update_features, request=request)
            case AlterReassignmentsRequest():
                return partial(controller.alter_reassignments, request=request)
        raise RpcRefusedError(ErrorCode.UNSUPPORTED_VERSION, f"no rule for {type(request)}")

    async def _register(self, request: m.RegisterBrokerRequest, peer_host: str) -> Wire:
        """Register a broker, unless it is a second process that nobody could reach."""
        response: Wire
        if request.address_check == AddressCheck.NOT_PASSED:
            response = m.RegisterBrokerResponse(
                ErrorCode.DUPLICATE_BROKER_REGISTRATION,
                f"Another process has run as broker {request.broker_id} at the same time, and "
                "this one cannot reach itself at its advertised address.",
            )
        else:
            result = self._controller.register_broker(self._clock.monotonic(), request)
            response = await self._leadership.respond(result)
        assert isinstance(response, m.RegisterBrokerResponse)
        second_processes = self._node_links.second_processes
        if response.error != ErrorCode.DUPLICATE_BROKER_REGISTRATION:
            second_processes.on_registered(request.incarnation)
            return response
        is_second = second_processes.on_refused(self._clock.monotonic(), request, peer_host)
        return replace(response, has_rival=is_second)

    async def _heartbeat(self, request: m.HeartbeatRequest) -> Wire:
        """Renew the broker's lease and report what it should do next.

        The lease in the response is valid: ``respond`` proves that no other controller was active
        when the request arrived. It counts from when the broker sent the request, so it ends before
        a newer controller's grace period.

        If no change of this broker is pending, it gets its response at once: the quorum's disks may
        take longer to commit other changes than its lease lasts.
        """
        controller, broker = self._controller, request.broker_id
        now = self._clock.monotonic()
        self._leadership.note_pause(now)
        result = controller.heartbeat(now, request)
        assert isinstance(result.response, m.HeartbeatResponse)
        has_rival = not result.response.error and self._note_heartbeat(request)
        self._propagation.check()
        settled = controller.proposed.image.brokers.get(broker) == controller.committed.brokers.get(
            broker
        )
        depends_on_uncommitted = not settled or bool(result.response.ends_wanted)
        response = await self._leadership.respond(
            result, depends_on_uncommitted=depends_on_uncommitted
        )
        assert isinstance(response, m.HeartbeatResponse)
        return replace(
            response,
            wall_ms=self._clock.wall_ms(),
            has_rival=has_rival,
            cluster_time=self._node_links.cluster_time(),
        )

    def _note_heartbeat(self, request: m.HeartbeatRequest) -> bool:
        """Keep what health reports. Returns whether another process claims the broker's address."""
        links, broker = self._node_links, self._controller.proposed.image.brokers[request.broker_id]
        links.on_heartbeat(request)
        address = broker.host, broker.port
        return links.second_processes.on_heartbeat(self._clock.monotonic(), broker.node_id, address)

    async def _fetch(self, request: m.MetadataFetchRequest) -> m.MetadataFetchResponse:
        """Long poll; the request also reports what the broker has applied."""
        self._controller.on_metadata_applied(request.broker_id, request.applied_index)
        self._propagation.check()
        if request.from_index > self._feed.index:
            # Either this controller was suspended and another is active, or the log really did lose
            # its end. Only in the second case must the broker go back.
            await self._leadership.confirm()
        feed = self._feed
        if request.from_index == feed.index:
            await feed.changed(min(request.max_wait_ms / 1000, MAX_METADATA_WAIT))
            if not self._leadership.active:
                raise self._leadership.not_controller()
        entries = feed.after(request.from_index, request.max_bytes)
        if entries is None:
            image = self._controller.committed
            snapshot = b"".join(await with_pauses(snapshot_pieces(image)))
            return m.MetadataFetchResponse(
                snapshot=snapshot, snapshot_index=image.index, commit_index=feed.index
            )
        return m.MetadataFetchResponse(entries=entries, commit_index=self._feed.index)

    async def _events(self, request: m.EventsRequest) -> m.EventsResponse:
        """Long poll, like the metadata fetch."""
        clock = self._clock
        deadline = clock.monotonic() + min(request.max_wait_ms / 1000, MAX_METADATA_WAIT)
        limit = max(1, min(request.limit, EVENTS_PER_RESPONSE_MAX))
        after = request.after
        while True:
            history = self._controller.history
            events, after = history.after(
                after, topic=request.topic, partition=request.partition, limit=limit
            )
            left = deadline - clock.monotonic()
            if events or left <= 0:
                return m.EventsResponse(events=events, last=after, first=history.first_sequence)
            await self._feed.changed(left)
            if not self._leadership.active:
                raise self._leadership.not_controller()

    async def _respond_when_propagated(
        self, result: ControllerResult, request: Wire, request_id: bytes
    ) -> Wire:
        """Respond when every live broker has applied the change, or the time is up."""
        response = await self._leadership.respond(result, request_id=request_id)
        if result.records:
            await self._propagation.wait(self._controller.committed.index, _timeout_of(request))
        return response

    async def _elect(self, request: m.ElectLeadersRequest, request_id: bytes) -> Wire:
        now = self._clock.monotonic()
        result = self._controller.elect_leaders(now, request)
        response = await self._respond_when_propagated(result, request, request_id)
        await asyncio.sleep(0)  # Encoding thousands of results takes as long as finding them.
        return await self._handed_over(response, now + _timeout_of(request))

    async def _handed_over(self, response: Wire, deadline: float) -> Wire:
        """Respond when live leaders have handed over and all brokers know, or the time is up."""
        assert isinstance(response, m.ElectLeadersResponse)
        while (late := self._not_led_by_preferred(response.awaited)) and self._leadership.active:
            left = deadline - self._clock.monotonic()
            if left <= 0 or self._are_called_off(late):
                break
            await self._feed.changed(left)
        if not late:
            if response.awaited:
                left = deadline - self._clock.monotonic()
                await self._propagation.wait(self._controller.committed.index, max(0.0, left))
            return replace(response, awaited=())
        code = ErrorCode.REQUEST_TIMED_OUT
        message = code.message
        if self._leadership.active and self._are_called_off(late):
            code = ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE
            message = "The preferred leader lacks records, or is slow or full; try again later."
        partitions = tuple(
            replace(p, error=code, message=message) if (p.topic, p.partition) in late else p
            for p in response.partitions
        )
        return replace(response, partitions=partitions, awaited=())

    def _are_called_off(self, partitions: set[tuple[str, int]]) -> bool:
        controller, topics = self._controller, self._controller.committed.topics_by_name
        return all(
            controller.handovers.is_called_off(controller.proposed, (topics[name].topic_id, number))
            for name, number in partitions
        )

    def _not_led_by_preferred(self, awaited: Sequence[tuple[str, int]]) -> set[tuple[str, int]]:
        late, image = set(), self._controller.committed
        for topic, number in awaited:
            state = image.partition(topic, number)
            async_brokers = async_brokers_of(image, topic, self._controller.options.static_configs)
            if state is not None and state.leader != state.preferred_leader(async_brokers):
                late.add((topic, number))
        return late


def _timeout_of(request: Wire) -> float:
    """Seconds that the client is willing to wait; not every request for a change says so."""
    timeout_ms = getattr(request, "timeout_ms", MAX_TOPIC_WAIT * 1000)
    return min(max(timeout_ms, 0) / 1000, MAX_TOPIC_WAIT)
