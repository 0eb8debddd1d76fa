"""One controller: ties together Raft, the pure controller and the RPC listener.

The pure ``Controller`` turns requests into records, which are proposed to Raft as one entry. The
entry is replayed only once it is committed, and only then is the response sent.
"""

from __future__ import annotations

import asyncio
import logging
import uuid
from base64 import urlsafe_b64encode
from collections import deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from random import Random

from pegel.metrics.listener import ListenerCounters
from pegel.protocol.errors import ErrorCode
from pegel.runtime import World
from pegel.runtime.logging.log_events import Event, LogLimit
from pegel.runtime.scheduling.timeouts import time_limit
from pegel.runtime.version import NUMBER
from pegel_controller.control.controller import Controller, NotActiveError
from pegel_controller.control.options import ControllerOptions
from pegel_controller.metadata import (
    MetadataImage,
    decode_snapshot_and_history,
)
from pegel_controller.metadata.extension import SHARED_STATE
from pegel_controller.metadata.features import level_of, metadata_features
from pegel_controller.metadata.log_id import are_different, log_id_of, log_id_record, new_log_id
from pegel_controller.metadata.quorum_recovery import (
    recovery_of,
    recovery_time_of,
)
from pegel_controller.metadata.records import BrokerFencedRecord, decode_records
from pegel_controller.metadata.snapshot import snapshot_pieces
from pegel_controller.metadata.wire import Wire
from pegel_controller.node.broker_probes import BrokerProbes
from pegel_controller.node.controller_addresses import Address, ControllerAddresses, Controllers
from pegel_controller.node.events import log_events
from pegel_controller.node.extension import ControllerExtension
from pegel_controller.node.formation import Formation
from pegel_controller.node.leadership import Leadership
from pegel_controller.node.links_and_clocks import NodeLinks
from pegel_controller.node.lost_history import LostHistory
from pegel_controller.node.metadata_feed import MetadataFeed
from pegel_controller.node.moved_controllers import MovedControllers
from pegel_controller.node.obstacles import other_log, why_no_leader
from pegel_controller.node.propagation import MetadataPropagation
from pegel_controller.node.requests import ControllerRequests
from pegel_controller.node.stats import ControllerStats
from pegel_controller.node.uncalled import UncalledLeader
from pegel_controller.node.voter_changes import VoterChanges
from pegel_controller.raft.errors import RaftError
from pegel_controller.raft.interfaces import RaftStatus
from pegel_controller.raft.options import RaftOptions
from pegel_controller.raft.runner import RaftRunner
from pegel_controller.rpc import messages as m
from pegel_controller.rpc.framing import RpcConnection, RpcRefusedError
from pegel_controller.rpc.hello import ROLE_CONTROLLER, HelloRequest, HelloResponse
from pegel_controller.rpc.links import RaftLinks
from pegel_controller.rpc.old_peers import why_too_old
from pegel_controller.rpc.proof import NodeSecrets
from pegel_controller.rpc.server import MAX_CONNECTIONS, RpcServer

_log = logging.getLogger("pegel.controller")

HAND_OVER_TIMEOUT = 0.300
# For this node's own broker, which applies an entry some milliseconds earlier or later.
IMAGES_KEPT = 8
# Seconds between warnings about a controller that has another metadata log.
FOREIGN_WARNING_INTERVAL = 60.0


class ControllerNode:
    """One controller.

    Args:
        voters: addresses by node id of the controllers that a new cluster starts with. A controller
            that is not among them joins a running cluster, and votes once it has been added.
        cluster_id: as stored in the data directory. Empty on the very first start, when the first
            leader generates one.
        address: its own, if it is not among ``voters``.
        known: what ``on_controllers`` reported in an earlier run: controllers that joined, and
            (None) those that left.
        on_fatal: called if the metadata log cannot be written or applied. This node has stopped.
        on_suspicion: called when another node may have died.
        secrets: other nodes must prove that they know one of these.
        refusal_of: why a node at this IP address is refused unless it proves a secret, or "".
        may_form: false if this node is known to have belonged to a cluster. An empty log then means
            that the log was lost, so the node waits for its cluster instead of forming a new one.
        log_id: of the metadata log that this node's records belong to, if it is known. Messages
            from other logs are ignored.
        extension: that of the add-on, if this node has it.
        is_cluster_id_chosen, on_formed_again: see ``Formation``.
        on_history_lost: see ``LostHistory``.
    """

    def __init__(
        self,
        world: World,
        node_id: int,
        directory: str,
        voters: Mapping[int, Address],
        *,
        cluster_id: str = "",
        raft_options: RaftOptions | None = None,
        options: ControllerOptions | None = None,
        address: Address | None = None,
        known: Controllers | None = None,
        on_controllers: Callable[[Controllers], None] | None = None,
        on_fatal: Callable[[Exception], None] | None = None,
        on_suspicion: Callable[[], None] = lambda: None,
        strangers_max: int = MAX_CONNECTIONS,
        secrets: NodeSecrets | None = None,
        refusal_of: Callable[[str], str] = lambda _host: "",
        may_form: bool = True,
        log_id: str = "",
        extension: ControllerExtension | None = None,
        is_cluster_id_chosen: bool = False,
        on_formed_again: Callable[[str], None] = lambda _reason: None,
        on_history_lost: Callable[[str], None] = lambda _reason: None,
    ) -> None:
        own = address or voters.get(node_id) or (known or {}).get(node_id)
        if own is None:
            raise ValueError(f"controller {node_id} is not among the controllers {sorted(voters)}")
        self.node_id = node_id
        self.world = world
        self.stats = ControllerStats(node_id)
        self.feed = MetadataFeed()
        self.leader_known = asyncio.Event()  # a controller leads, or has led
        # This node seems to be a clone. It must not vote or acknowledge in the original's name.
        self.is_second_process = False
        self._on_suspicion = on_suspicion
        self._wanted_cluster_id = cluster_id
        self._wanted_log_id = log_id
        self._new_log_id = new_log_id(world.clock.wall_ms(), world.random)
        self._log_limit = LogLimit(world.clock.monotonic, FOREIGN_WARNING_INTERVAL)
        self._own = own
        self._on_controllers = on_controllers
        self._closed = False
        self._dead_leader: int | None = None  # until it is heard of again
        # The newest images, with the index and term of the entry that produced each.
        self._recent: deque[tuple[int, int, MetadataImage]] = deque(maxlen=IMAGES_KEPT)
        self._addresses = ControllerAddresses(node_id, own, voters, known or {})
        self._metadata_extension = extension.metadata if extension else None
        features = metadata_features(has_extension=extension is not None)
        methods = {**m.METHODS, **(extension.methods if extension else {})}
        self.controller = Controller(
            Random(world.random.getrandbits(64)), options, extension.control if extension else None
        )
        # What each controller supports; one may say so before it is known here.
        # Refused controllers, which can still respond on the connections that this one opens.
        self._too_old: set[int] = set()
        self._supported_features: dict[int, Mapping[str, int]] = {node_id: dict(features)}
        self._expect_controllers()
        self._server = RpcServer(world, self, strangers_max, secrets, methods, refusal_of)
        self.links = RaftLinks(
            world,
            node_id,
            self._addresses.known,
            cluster_id=self.cluster_id,
            on_connected=self._on_link,
            on_refused=self._on_peer_refused,
            incoming=self._server.controller,
            on_message=self.on_raft_message,
            secrets=secrets,
            log_id=self.log_id,
            features=features,
            recovery=self._recovery,
            recovery_time=lambda: recovery_time_of(self.image),
            on_recovery=self._on_recovery_reported,
            is_voter=lambda: self.raft.has_applied_own_vote,
        )
        self.raft: RaftRunner = RaftRunner(
            world,
            node_id,
            directory,
            voters=voters,
            transport=self.links,
            options=raft_options or RaftOptions(),
            state_machine=self,
            on_fatal=on_fatal,
            may_form=may_form,
            new_log_id=bytes.fromhex(self._new_log_id),
        )
        self._formation = Formation(
            self.raft,
            cluster_id=self.cluster_id,
            log_id=self.log_id,
            wall_ms=world.clock.wall_ms,
            configured=voters.keys(),
            new_log_id=self._new_log_id,
            is_cluster_id_chosen=is_cluster_id_chosen,
            on_formed_again=on_formed_again,
        )
        self._history = LostHistory(
            self.raft, log_id=self.log_id, image=lambda: self.image, on_lost=on_history_lost
        )
        controller, clock = self.controller, world.clock
        propagation = MetadataPropagation(controller.brokers_behind)
        self._leadership = leadership = Leadership(
            controller=controller,
            raft=self.raft,
            server=self._server,
            propagation=propagation,
            clock=clock,
        )
        self._probes = BrokerProbes(controller, leadership, self._server, world)
        self._uncalled = UncalledLeader(self.raft, self._server, self.links)
        self._moved = MovedControllers(
            node_id,
            addresses=self._addresses,
            links=self.links,
            leadership=leadership,
            on_moved=self._use_addresses,
        )
        self._membership = VoterChanges(
            controller=controller,
            leadership=leadership,
            raft=self.raft,
            links=self.links,
            addresses=self._addresses,
            clock=clock,
        )
        self.node_links = NodeLinks(controller, self.raft, clock)
        self._request_extension = (
            extension.requests(controller, leadership, propagation, clock) if extension else None
        )
        self.requests = ControllerRequests(
            controller=controller,
            leadership=leadership,
            membership=self._membership,
            feed=self.feed,
            propagation=propagation,
            clock=clock,
            node_links=self.node_links,
            methods=methods,
            extension=self._request_extension,
        )

    # -- life

    async def start(self) -> None:
        """Recover, listen, take part.

        Raises:
            OSError: the listener's address is in use.
            RaftError: the metadata log is damaged or needs an add-on, or its disk is full or fails.
        """
        await self._server.start(*self._own)
        try:
            await self.raft.start()
        except OSError as error:  # callers take an OSError for an address in use
            raise RaftError(f"the metadata log cannot be opened: {error}") from error
        except ValueError as error:
            raise RaftError(f"the metadata log cannot be read: {error}") from error
        self._formation.on_started()
        self.links.start()
        self._moved.check()

    async def close(self) -> None:
        """Hand leadership over if there is another voter, then stop; safe to call twice."""
        if self._closed:
            return
        if self.raft.is_leader and len(self.status().voters) > 1:
            try:
                async with time_limit(HAND_OVER_TIMEOUT):
                    await self.raft.transfer_leadership()
            except TimeoutError:
                _log.info("leadership was not handed over: no controller took over in time")
            except RaftError as error:
                _log.info("leadership was not handed over: %s", error)
        self._closed = True
        self._leadership.close()
        await self._probes.close()
        await self._uncalled.close()
        await self._membership.close()
        await self._moved.close()
        # Raft first: once the port refuses connections, the others know that this leader is gone.
        await self.raft.close()
        await self.links.close()
        await self._server.close()

    @property
    def listener_counters(self) -> ListenerCounters:
        """Counters of its listener; these exclude connections that it opened itself."""
        return self._server.counters

    def on_secrets_changed(self) -> None:
        """Disconnect peers that proved a secret which is no longer valid; they must reconnect."""
        self._server.on_secrets_changed()

    @property
    def image(self) -> MetadataImage:
        """The committed metadata."""
        return self.controller.committed

    def image_at(self, index: int, term: int) -> MetadataImage | None:
        """The committed metadata right after this entry, if it is still kept.

        Logs that have an entry with the same index and term are identical up to that entry (Raft,
        section 5.3), so a broker that has followed any controller can continue from this image.
        """
        for at, of, image in reversed(self._recent):
            if at == index and of == term:
                return image
        return None

    @property
    def active(self) -> bool:
        """Whether this controller may decide: it leads and has applied all earlier decisions."""
        return self._leadership.active

    @property
    def has_log(self) -> bool:
        """Whether this node has any part of the metadata log."""
        return self.raft.status().last_index > 0

    @property
    def controllers(self) -> Mapping[int, Address]:
        """The addresses of all controllers, as far as this one knows."""
        return self._addresses.known

    def unreachable(self) -> set[int]:
        """Controllers that do not respond to this one."""
        return set(self.links.unreachable())

    def status(self) -> RaftStatus:
        return self.raft.status()

    def cluster_id(self) -> str:
        """Empty until the very first leader has generated one."""
        return self.image.cluster_id or self._wanted_cluster_id

    def log_id(self) -> str:
        """The id of this controller's metadata log; empty while it has none."""
        return log_id_of(self.image) or self.raft.log_id.hex() or self._wanted_log_id

    def _recovery(self) -> str:
        return recovery_of(self.image)

    def obstacle(self) -> str:
        """Why this controller has no leader, if only an operator can change that; else empty."""
        if not self.raft.running:
            return ""
        return why_no_leader(self.status(), self.raft.answering(), self.links.attempts())

    # -- RaftStateMachine

    def apply(self, index: int, term: int, data: bytes) -> None:
        records = self._leadership.take_proposed(index, data)
        if records is None:
            extension = self._metadata_extension
            records = decode_records(data, extension.record_types if extension else None)
        before = self.image
        self.controller.replay(records, index)
        self._recent.append((index, term, self.image))
        if self.image.controllers is not before.controllers:
            self._take_controllers()
        elif self.image.controllers and self.image.brokers is not before.brokers:
            self._call_controllers()
        if level_of(before, SHARED_STATE) > 0 >= level_of(self.image, SHARED_STATE):
            self._drop_extension_records(index)
        else:
            self.feed.append(m.MetadataEntry(index, term, data))
        self._leadership.on_applied(index)
        self._history.on_applied()
        if self.controller.active:
            log_events(before, records, self.world.clock.wall_ms())
            self.stats.on_records(before, records)
            if any(isinstance(record, BrokerFencedRecord) for record in records):
                self._on_broker_suspected()
            self._leadership.arm()

    def _drop_extension_records(self, index: int) -> None:
        """The extension was disabled, so nodes without its add-on may take part from now on.

        They would stop at its records. So put a snapshot in place of those: in this controller's
        log, and for brokers.
        """
        self.feed.restart(index)
        self.raft.snapshot_soon(index)

    def snapshot_pieces(self) -> Iterable[bytes]:
        return snapshot_pieces(self.image, self.controller.history)

    def restore(self, index: int, term: int, data: bytes) -> None:
        if self.controller.active:
            self._leadership.lose()
        self.controller.restore(*decode_snapshot_and_history(data, self._metadata_extension))
        if self.image.controllers:
            self._take_controllers()
        # The last log entries may have had no metadata records; brokers never see those.
        self.feed.restart(self.image.index)

    def _take_controllers(self) -> None:
        """Apply that controllers have joined or left."""
        self._addresses.on_joined(self.image.controllers)
        self._use_addresses()
        if not self._closed:
            self._moved.check()

    def _use_addresses(self) -> None:
        self._call_controllers()
        self._expect_controllers()
        if self._on_controllers is not None:
            self._on_controllers(self._addresses.joined)

    def _call_controllers(self) -> None:
        self.links.set_peers(self._addresses.known, self._addresses.former(self.image.brokers))

    def _expect_controllers(self) -> None:
        """Features that all controllers must support depend on those that there are now."""
        self.controller.brokers.controllers = {
            i: self._supported_features.get(i) for i in self.controllers
        }

    def on_leader_change(self, leader_id: int | None, term: int, is_leader: bool) -> None:
        if self._closed:
            return
        if leader_id is not None:
            self.leader_known.set()
            if leader_id != self.node_id:
                self._probes.on_other_leader()
        now = self.world.clock.monotonic()
        self.stats.on_leader(now, leader_id, active=is_leader)
        if is_leader and not self.controller.active:
            _log.info(Event("active_controller", controller=self.node_id, term=term))
            self._leadership.begin(now)
            self.node_links.on_leadership(now)
            self.links.report_recovery()
            self._formation.check_callers(self.image)
            if not log_id_of(self.image):
                # The Raft runner must not be re-entered from its own callback.
                asyncio.get_running_loop().call_soon(self._bootstrap)
            self._leadership.arm()
            self._probes.on_takeover(self._dead_leader)
            self._uncalled.check()
        elif not is_leader and self.controller.active:
            _log.info(Event("inactive_controller", term=term, leader=leader_id))
            self._leadership.lose()

    def _bootstrap(self) -> None:
        """Write the first entry of a new cluster, or give the log of an earlier release its id."""
        if not self.active or log_id_of(self.image):
            return
        # Controllers that lack this entry go by the id in their voter set, so the two must agree.
        named = self.status().membership.log_id
        log_id = self.log_id() or named.hex() or self._new_log_id
        if self.image.cluster_id:
            self._leadership.propose_without_response(self.controller.note(log_id_record(log_id)))
        else:
            made = self._wanted_cluster_id or _new_cluster_id(self.world)
            self._leadership.propose_without_response(self.controller.bootstrap(made, log_id))

    # -- RpcService

    def greet(self, hello: HelloRequest) -> HelloResponse:
        self._refuse_old_release(hello)
        ours, is_called_back = self.cluster_id(), self._formation.on_hello(hello)
        if hello.cluster_id and ours and hello.cluster_id != ours:
            if self._log_limit.due(("cluster", hello.node_id)) is not None:
                _log.warning("refused node %d of cluster %s", hello.node_id, hello.cluster_id)
            raise RpcRefusedError(
                ErrorCode.INCONSISTENT_CLUSTER_ID,
                f"node {hello.node_id} belongs to cluster {hello.cluster_id}, but this is {ours}",
            )
        self._history.on_reported(hello)
        if self.active:
            self._formation.check_callers(self.image)
        if is_called_back:
            self._learn_controllers(hello)
        elif hello.role == ROLE_CONTROLLER:
            self._refuse_unknown(hello)
        self.node_links.on_hello(hello.node_id, hello.version)
        if hello.role == ROLE_CONTROLLER:
            self._moved.on_hello(hello)
            self._supported_features[hello.node_id] = dict(hello.features)
            self._expect_controllers()
            if self.active:
                self._leadership.propose_without_response(self.controller.settle_features())
        leader = -1 if self.raft.leader_id is None else self.raft.leader_id
        active = self.active and bool(self.image.cluster_id)
        at = self.controllers.get(leader, ("", -1))
        return HelloResponse(
            self.node_id,
            ours,
            leader,
            active,
            *at,
            log_id=self.log_id(),
            recovery=self._recovery(),
            recovery_time=recovery_time_of(self.image),
            version=NUMBER,
        )

    def _refuse_old_release(self, hello: HelloRequest) -> None:
        """Raises RpcRefusedError."""
        why = why_too_old(hello.node_id, hello.version)
        if not why:
            self._too_old.discard(hello.node_id)
            return
        if hello.node_id in self.controllers:
            self._too_old.add(hello.node_id)
        if self._log_limit.due("old release") is not None:
            _log.warning("refusing a connection: %s", why)
        raise RpcRefusedError(ErrorCode.UNSUPPORTED_VERSION, why)

    def _learn_controllers(self, hello: HelloRequest) -> None:
        """Tell this node's broker where the controllers are, if no leader sends the log here."""
        named = {node_id: (host, port) for node_id, host, port in hello.controllers}
        if named and self.node_id not in named and self._on_controllers is not None:
            self._on_controllers(named)

    def _refuse_unknown(self, hello: HelloRequest) -> None:
        """Only known controllers may send Raft messages. Raises RpcRefusedError.

        Only the active controller is sure to know all of them. Any other may lack the very entries
        that add the caller, and the caller may be the leader that would send them. So a controller
        that is not active accepts messages from any member of its cluster, as Raft requires
        (Ongaro, 2014, section 4.1).
        """
        if hello.node_id in self.controllers:
            return
        if self.active or not hello.cluster_id or hello.cluster_id != self.cluster_id():
            raise RpcRefusedError(
                ErrorCode.INVALID_REQUEST, f"node {hello.node_id} is not one of the controllers"
            )

    async def serve(self, connection: RpcConnection, method: str, request: Wire) -> Wire:
        if not self.active:
            raise self._leadership.not_controller()
        try:
            return await self.requests.dispatch(request, connection.peer_host)
        except NotActiveError:
            raise self._leadership.not_controller() from None

    def on_raft_message(self, peer_id: int, payload: bytes, log_id: str) -> None:
        """Raft must not see messages from another log. It would take that log's entries for its
        own wherever index and term happen to be the same, and replace the others."""
        if peer_id in self._too_old:
            return
        if log_id != self.log_id():
            self._formation.on_other_node(peer_id, log_id)
        self._history.check()
        if self._formation.has_formed_again or self._history.is_lost or self.is_second_process:
            return
        if not are_different(self.log_id(), log_id):
            self.raft.on_message(peer_id, payload)
        elif self._log_limit.due(peer_id) is not None:
            _log.error("%s", other_log(self.log_id(), peer_id, log_id))

    def on_ping(self, peer_id: int, unreachable: Sequence[int]) -> None:
        self.node_links.on_unreachable_reported(peer_id, tuple(unreachable))

    def on_peer_closed(self, connection: RpcConnection, reason: str) -> None:
        if connection.peer_role == ROLE_CONTROLLER:
            self.links.check(connection.peer_id)
            if not self._closed:
                self._uncalled.check()
            self._on_suspicion()
        elif not self._closed and self._probes.on_connection_closed(
            connection.peer_id, connection.peer_host
        ):
            self._on_broker_suspected()
            self._on_suspicion()

    def _on_broker_suspected(self) -> None:
        if self._request_extension is not None:
            self._request_extension.on_broker_suspected()

    # -- RaftLinks

    def _on_recovery_reported(self, response: HelloResponse) -> None:
        self._history.on_reported(response)

    def _on_link(self, peer: int) -> None:
        if peer == self._dead_leader:
            self._dead_leader = None
        self.raft.on_peer_connected(peer)

    def _on_peer_refused(self, peer: int) -> None:
        """Nothing listens at the peer's address, so if it was the leader, it no longer is."""
        if not self._closed and self.raft.leader_id == peer:
            at_ms = self.world.clock.wall_ms()
            _log.info(Event("noticed", controller=peer, what="gone", at_ms=at_ms))
            self._dead_leader = peer
        self.raft.on_peer_lost(peer)


def _new_cluster_id(world: World) -> str:
    """In Kafka's format: 16 random bytes in URL-safe base64."""
    made = uuid.UUID(int=world.random.getrandbits(128), version=4)
    return urlsafe_b64encode(made.bytes).decode().rstrip("=")
