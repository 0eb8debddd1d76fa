"""One node of a cluster: assembles, starts and stops its controller, broker or both."""

from __future__ import annotations

import asyncio
import logging
import uuid
from collections.abc import Coroutine
from dataclasses import dataclass
from functools import lru_cache, partial

import pegel_broker.handlers  # noqa: F401 (registers every handler)
from pegel.metrics.authenticator import HttpAuthenticator
from pegel.metrics.http import HttpServer
from pegel.metrics.listener import ListenerCounters
from pegel.protocol.errors import ErrorCode
from pegel.protocol.schema import Message
from pegel.runtime import World
from pegel.runtime.certificates import PemError
from pegel.runtime.disk import Lock, LockedError
from pegel.runtime.disk_retry import lacks_room
from pegel.runtime.log_events import Event
from pegel.runtime.parsing.addresses import write_address
from pegel.runtime.ticks import TICK
from pegel.runtime.timeouts import end_tasks
from pegel_broker.addons.locks.etcd.gateway import EtcdGateway
from pegel_broker.addons.page.routes import new_page
from pegel_broker.config.node_config import (
    CONTROLLER_PREFIX,
    LOOPBACK_HOSTS,
    ROLE_BROKER,
    ROLE_CONTROLLER,
    ListenerConfig,
    NodeConfig,
    NodeConfigError,
)
from pegel_broker.coordinator.abilities import abilities
from pegel_broker.coordinator.group.options import GroupOptions
from pegel_broker.coordinator.inter_broker_client import InterBrokerClient
from pegel_broker.coordinator.manager import CoordinatorManager
from pegel_broker.coordinator.producer_ids import ProducerIds
from pegel_broker.coordinator.transaction.options import TransactionOptions
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.registry import answer_here
from pegel_broker.log.checkpoint_files import (
    META_PROPERTIES_FILE,
    CheckpointError,
    decode_properties,
    encode_uuid,
)
from pegel_broker.log.compaction.cleaner import Cleaner
from pegel_broker.log.errors import LogDirectoryError
from pegel_broker.log.manager.log_manager import LogManager
from pegel_broker.log.open_files import UNLIMITED_FILES, OpenFiles, advise_on_connections
from pegel_broker.membership import past_incarnations
from pegel_broker.membership.broker_lifecycle import BrokerSession
from pegel_broker.membership.known_controllers import read_controllers, write_controllers
from pegel_broker.membership.link_checks import LinkChecks
from pegel_broker.membership.log_id_file import has_joined, read_log_id, write_log_id
from pegel_broker.membership.obstacles import log_obstacles
from pegel_broker.membership.reachability import Reachability
from pegel_broker.membership.removed_brokers_file import (
    Departures,
    read_departures,
    with_news,
    write_departures,
)
from pegel_broker.monitoring.http.access import open_to_all, state_refusal
from pegel_broker.monitoring.http.authenticator import new_authenticator
from pegel_broker.monitoring.http.server import last_page, new_server
from pegel_broker.monitoring.metrics.components import NodeComponents
from pegel_broker.monitoring.metrics.group_lag import GroupLag
from pegel_broker.monitoring.metrics.process_stats import ProcessStats
from pegel_broker.network.authentication import new_sasl_server, prepare_users
from pegel_broker.network.listener import ClientListener, ListenerOptions
from pegel_broker.network.listeners import addresses_told, caller, new_endpoint
from pegel_broker.node.first_start_settings import tell_ignored
from pegel_broker.node.offline_replicas import OfflineReport, on_metadata_log_failed
from pegel_broker.node.os_error_hints import advise
from pegel_broker.quota.clients import ClientQuotas
from pegel_broker.quota.rate import Windows
from pegel_broker.replication.leader.fetch_session import FetchSessionCache
from pegel_broker.replication.manager import ReplicaManager, ReplicationOptions
from pegel_broker.security.authorizer import new_authorizer
from pegel_broker.security.node_secrets import keep_secrets, read_secrets
from pegel_broker.security.tls import NodeNetworks, NodeTls, describe
from pegel_broker.security.token_issuers import Issuers
from pegel_controller.config import Value, value_now
from pegel_controller.control.options import ControllerOptions
from pegel_controller.metadata import MetadataDelta, MetadataImage
from pegel_controller.metadata.log_id import log_id_of
from pegel_controller.node.controller_addresses import Controllers, merge_controllers
from pegel_controller.node.node import ControllerNode
from pegel_controller.raft.errors import RaftError
from pegel_controller.rpc import messages as m
from pegel_controller.rpc.channel import ControllerChannel
from pegel_controller.rpc.framing import RpcRefusedError
from pegel_controller.rpc.messages import AlterPartitionRequest, AlterPartitionResponse
from pegel_controller.rpc.proof import NodeSecrets
from pegel_tools.addons.page.site import PageSite

_log = logging.getLogger("pegel.broker")

BOOT_ID_PATH = "/proc/sys/kernel/random/boot_id"
BOOT_ID_FILE = "boot-id"
LOCK_FILE = "node.lock"
# How long a node that is stopping waits for the controller to move its leaders away. The controller
# may be gone as well.
CONTROLLED_SHUTDOWN_TIMEOUT = 1.0
# Seconds to wait for acknowledgements of earlier writes when handing over a partition: a heartbeat
# must not take longer than the lease allows.
HAND_OVER_TIMEOUT = 0.25
RPC_TIMEOUT = 5.0
_OPEN = "without authentication: anyone who can reach it can read, write and delete everything"


class NodeError(Exception):
    """The node cannot start or continue. The text is one line for people."""


@dataclass(slots=True)
class NodeAddresses:
    """The bound addresses; None for listeners that this node does not have."""

    client: tuple[str, int] | None = None
    further: tuple[tuple[str, int], ...] = ()  # of additional client listeners
    controller: tuple[str, int] | None = None
    http: tuple[str, int] | None = None


class Node:
    """Call ``await start()``, then ``await ready.wait()``.

    ``failed`` gets an error if the node must stop.
    """

    def __init__(
        self, world: World, config: NodeConfig, files: OpenFiles = UNLIMITED_FILES
    ) -> None:
        self.world = world
        self.config = config
        self.files = files
        self.addresses = NodeAddresses()
        self.ready = asyncio.Event()
        self.failed: asyncio.Future[NodeError] = asyncio.get_running_loop().create_future()
        self.controller: ControllerNode | None = None
        self.broker: Broker | None = None
        self.session: BrokerSession | None = None
        self.replicas: ReplicaManager | None = None
        self.coordinators: CoordinatorManager | None = None
        self.peers: InterBrokerClient | None = None
        self.listener: ClientListener | None = None
        self.logs: LogManager | None = None
        self.channel: ControllerChannel | None = None
        self.offline: OfflineReport | None = None
        self.encryptions = NodeTls(world.disk.read_small, self._value_now)
        self._networks = NodeNetworks(world, self.encryptions)
        self._broker_world = world
        self.process_stats = ProcessStats(world)
        self.http_counters = ListenerCounters()
        self.authenticator: HttpAuthenticator | None = None
        self._issuers = Issuers(config, world)
        self.group_lag: GroupLag | None = None
        self._http: HttpServer | None = None
        self._etcd: EtcdGateway | None = None
        self._page: PageSite | None = None
        self._cleaner: Cleaner | None = None
        self._lock: Lock | None = None
        self._tasks: list[asyncio.Task[None]] = []
        self.stopping = False
        self.hurried = False  # told to stop, whatever it is doing
        # Controllers that joined or left since the node was configured, from the metadata log.
        self._known: Controllers = {}
        self._departures: Departures = {}
        self._secrets: NodeSecrets | None = None
        self._belongs = False  # whether the data directory already belongs to a cluster
        self._stored_log_id = ""  # of the metadata log that this broker's records belong to
        self._reachability = Reachability()
        self._link_checks: LinkChecks | None = None

    def components(self) -> NodeComponents:
        """A snapshot of the components for the HTTP pages."""
        return NodeComponents(
            self.config,
            self.world.clock,
            self.process_stats,
            self.http_counters,
            ready=self.ready.is_set(),
            stopping=self.stopping,
            failure=str(self.failed.result()) if self.failed.done() else None,
            controller=self.controller,
            channel=self.channel,
            logs=self.logs,
            replicas=self.replicas,
            coordinators=self.coordinators,
            share_groups=None if self.broker is None else self.broker.share_groups,
            listener=self.listener,
            session=self.session,
            group_lag=self.group_lag,
            certificate=self.encryptions.own,
            authenticator=self.authenticator,
        )

    # -- start

    async def start(self) -> None:
        """Start all components. A broker serves clients once ``ready`` is set.

        Raises:
            NodeError: the reason, in one line; nothing is left running.
        """
        try:
            await self._start()
        except BaseException as error:
            await self.stop(controlled=False)
            if isinstance(error, OSError):
                raise NodeError(advise(error)) from error
            if isinstance(error, LogDirectoryError | RaftError | NodeConfigError):
                raise NodeError(str(error)) from error
            raise

    async def _start(self) -> None:
        config, disk = self.config, self.world.disk
        if config.idle_settings:
            _log.info(
                "these settings have no effect in Pegel (docs/settings.md says why): %s",
                ", ".join(config.idle_settings),
            )
        if config.has_certificate:
            self._look_at_certificates()
            self._tasks.append(
                asyncio.create_task(self.encryptions.keep_fresh(), name="certificates")
            )
        disk.make_directories(config.data_dir)
        try:
            self._lock = disk.lock(f"{config.data_dir}/{LOCK_FILE}")
        except LockedError as error:
            raise NodeError(
                f"the data directory {config.data_dir} is used by {error.advice}, or use another "
                "directory (--data-dir)"
            ) from None
        cluster_id = self._known_cluster_id()
        self._belongs = has_joined(disk, self._log_dir)
        self._stored_log_id = read_log_id(disk, self._log_dir)
        self._secrets = read_secrets(config, self.world)
        if self._secrets is not None:
            self._tasks.append(
                asyncio.create_task(
                    keep_secrets(self._secrets, config, self.world, self._on_secrets),
                    name="secrets",
                )
            )
        self._known = read_controllers(disk, config.data_dir)
        self._departures = read_departures(disk, config.data_dir)
        self._tasks += [
            asyncio.create_task(issuer.run(), name="issuer") for issuer in self._issuers.all()
        ]
        if config.http is not None:
            self.process_stats.start()  # without this listener nobody could read them
            world = self._networks.of_pages(self.http_counters, encrypted=config.encrypts_pages)
            try:
                self.authenticator = new_authenticator(
                    config, self.world, self.components, self._issuers.at()
                )
            except NodeConfigError as error:
                raise NodeError(str(error)) from None
            self._page = new_page(self.world, self._networks, self.components)
            refusal = lru_cache(partial(state_refusal, config))  # these configs never change
            self._etcd = EtcdGateway(lambda: self.listener, refusal)
            self._http = new_server(
                world,
                self.http_counters,
                self.components,
                self.authenticator,
                self._page,
                self._etcd,
            )
            self.addresses.http = await self._bind(self._http.start(*config.http), config.http)
        watching = log_obstacles(lambda: self.components().obstacle)
        self._tasks.append(asyncio.create_task(watching, name="obstacles"))
        if ROLE_CONTROLLER in config.roles:
            await self._start_controller(cluster_id)
        if ROLE_BROKER in config.roles:
            await self._start_broker(cluster_id)
        else:
            self._tasks.append(asyncio.create_task(self._controller_ready(), name="ready"))

    def _look_at_certificates(self) -> None:
        """Check the configured certificates. Raises NodeError."""
        config, said = self.config, dict[str, int]()
        encrypted = {each.name: each.encrypted for each in config.listeners}
        encrypted |= {"": config.encrypts_pages, CONTROLLER_PREFIX: config.encrypts_controllers}
        for listener, is_encrypted in encrypted.items():
            if not config.has_certificate_at(listener):
                continue
            try:
                own = self.encryptions.at(listener).contexts.own
            except PemError as error:
                if is_encrypted:
                    raise NodeError(str(error)) from None
                said[f"TLS is not available: {error}"] = logging.WARNING
            else:
                said[f"encrypting with {describe(own)}"] = logging.INFO
        for words, level in said.items():
            _log.log(level, "%s", words)

    async def _bind(
        self,
        starting: Coroutine[None, None, tuple[str, int]],
        address: tuple[str, int],
        listener: ListenerConfig | None = None,
    ) -> tuple[str, int]:
        """``listener`` is None for the HTTP pages."""
        where = write_address(*address)
        if address[0] not in LOOPBACK_HOSTS:
            if listener is None:
                knows = bool(self.config.value_at_start("http.authentication"))
                encrypted = self.config.encrypts_pages
            else:
                knows, encrypted = self._knows_clients(listener), listener.encrypted
            if not knows and listener is None:
                _log.warning(
                    "HTTP pages on %s without authentication: %s", where, open_to_all(self.config)
                )
            elif not knows:
                _log.warning("listening on %s %s", where, _OPEN)
            elif not encrypted:
                _log.warning(
                    "listening on %s without encryption: others may be able to read the traffic",
                    where,
                )
        try:
            return await starting
        except OSError as error:
            raise NodeError(
                f"cannot listen on {where}: {error.strerror or error}; choose another port"
            ) from error

    def _knows_clients(self, listener: ListenerConfig) -> bool:
        """Whether clients have to authenticate, by SASL or with a certificate."""
        shown = self._value_now("ssl.client.auth", listener.name)
        return listener.protocol.startswith("SASL_") or (listener.encrypted and shown == "required")

    def _known_cluster_id(self) -> str:
        """From the data directory, or else from the configuration.

        Raises NodeError if they differ.
        """
        config, disk = self.config, self.world.disk
        path = f"{self._log_dir}/{META_PROPERTIES_FILE}"
        if not disk.exists(path):
            return config.cluster_id
        try:
            meta = decode_properties(disk.read_file(path))
        except CheckpointError as error:
            raise NodeError(f"{path}: {error}; {self._identity_help()}") from error
        found, node_id = meta.get("cluster.id", ""), meta.get("node.id", "")
        if config.cluster_id and found != config.cluster_id:
            raise NodeError(
                f"{config.data_dir} belongs to cluster {found}, not to {config.cluster_id}: "
                "use another data directory"
            )
        if node_id != str(config.node_id):
            raise NodeError(f"{config.data_dir} belongs to node {node_id}, not {config.node_id}")
        return found

    def _identity_help(self) -> str:
        """How to restore a damaged ``meta.properties``."""
        cluster = self.config.cluster_id or "ID (`pegel cluster describe` on another node shows it)"
        directory = encode_uuid(uuid.UUID(int=self.world.random.getrandbits(128), version=4))
        return (
            "restore it from a backup, or create it again with a line for each of: version=1 "
            f"cluster.id={cluster} node.id={self.config.node_id} directory.id={directory}"
        )

    def _log_id(self) -> str:
        """The id of the metadata log that this node's data belongs to; empty if it is not known."""
        return self._stored_log_id or (self.controller.log_id() if self.controller else "")

    def _store_log_id(self, log_id: str) -> None:
        if log_id and not self._stored_log_id:
            try:
                write_log_id(self.world.disk, self._log_dir, log_id)
                self._stored_log_id = log_id
            except OSError as error:  # retried with the next metadata change
                _log.error("cannot save the id of the metadata log: %s", advise(error))

    @property
    def _log_dir(self) -> str:
        return f"{self.config.data_dir}/log"

    async def _start_controller(self, cluster_id: str) -> None:
        config = self.config
        options = ControllerOptions(
            lease=config.number_at_start("broker.lease.ms") / 1000,
            session_timeout=config.number_at_start("broker.session.timeout.ms") / 1000,
            recovery_timeout=config.number_at_start("unclean.recovery.timeout.ms") / 1000,
            balance_interval=config.number_at_start("leader.imbalance.check.interval.seconds"),
            static_configs=config.settings,
            mutation_span=config.number_at_start("controller.quota.window.num")
            * config.number_at_start("controller.quota.window.size.seconds"),
        )
        self.controller = ControllerNode(
            self._networks.between_controllers(encrypted=config.encrypts_controllers),
            config.node_id,
            f"{config.data_dir}/raft",
            config.controllers,
            cluster_id=cluster_id,
            options=options,
            address=config.controller_listen,
            known=self._known,
            on_controllers=self._on_controllers,
            on_fatal=partial(
                on_metadata_log_failed, self.process_stats, self._fail, config.data_dir
            ),
            strangers_max=self.files.strangers,
            secrets=self._secrets,
            may_form=not self._belongs,
            log_id=self._stored_log_id,
        )
        address = self.controller.controllers[config.node_id]
        knows = (self._secrets is not None and self._secrets.required) or (
            config.encrypts_controllers
            and config.value_at_start("listener.name.controller.ssl.client.auth") == "required"
        )
        if address[0] not in LOOPBACK_HOSTS and not knows:
            _log.warning(
                "the controller listens on %s %s; let only the other nodes reach it",
                write_address(*address),
                _OPEN,
            )
        try:
            await self.controller.start()
        except OSError as error:
            raise NodeError(
                f"cannot listen on {write_address(*address)}: {error.strerror or error}; "
                "choose another port"
            ) from error
        if self._belongs and not self.controller.has_log:
            self._on_lost_log()
        self.addresses.controller = address
        self.process_stats.watch_raft(f"{config.data_dir}/raft")

    def _on_lost_log(self) -> None:
        """The metadata log is gone. This controller must not start an empty one.

        It would know none of the topics whose records are on this node.

        Raises:
            NodeError: no other controller has the log.
        """
        assert self.controller is not None
        lost = f"the metadata log of this node, {self.config.data_dir}/raft, is missing"
        if set(self.controller.controllers) == {self.config.node_id}:
            raise NodeError(
                f"{lost}, and no other controller has one: restore it from a backup, or start a "
                "new cluster in another directory (--data-dir)"
            )
        _log.warning(
            "%s: the controller has no vote until it has copied the log from the others. If too "
            "few of them are left to elect a leader, restore the log from a backup",
            lost,
        )

    async def _start_broker(self, cluster_id: str) -> None:
        config, world = self.config, self.world
        self.channel = ControllerChannel(
            self._networks.between_controllers(encrypted=config.encrypts_controllers),
            config.node_id,
            merge_controllers(config.controllers, self._known),
            lambda: cluster_id,
            on_connected=self._on_controller,
            on_refused_hello=self._on_refused,
            secrets=self._secrets,
            log_id=self._log_id,
        )
        self.channel.start()
        if not cluster_id:
            await self._or_failure(self.channel.wait_connected())
            cluster_id = self.channel.cluster_id
        boot_id, page_cache_lost = self._boot_id()
        self.logs = LogManager(
            world,
            [self._log_dir],
            files=self.files,
            reserve=config.number_at_start("log.dir.reserved.bytes"),
        )
        self.logs.on_directory_offline = self._on_directory_offline
        await self.logs.start(cluster_id, config.node_id, page_cache_lost=page_cache_lost)
        self.process_stats.watch(self.logs)
        self._write_boot_id(boot_id.encode())
        self._assemble_broker()
        assert self.listener is not None
        assert self.broker is not None
        bound = await self._listen(self.listener, self.broker)
        listeners = config.listeners
        told = addresses_told(listeners, bound)
        host, port = told[0]
        self.broker.static_configs = config.described(bound, told, self._log_dir)
        incarnation = uuid.UUID(int=world.random.getrandbits(128), version=4)
        registration = m.RegisterBrokerRequest(
            config.node_id,
            incarnation,
            host,
            port,
            config.rack,
            boot_id,
            self.logs.was_clean and self.logs.last_broker_epoch >= 0,
            cluster_id,
            tuple(sorted(self.logs.directory_ids.values())),
            self.addresses.http[1] if self.addresses.http else -1,
            abilities(),
            config.encrypts_clients,
            tuple((each.name, *address) for each, address in zip(listeners, told, strict=True)),
            past_incarnations.on_start(world.disk, self._log_dir, incarnation),
        )
        assert self.replicas is not None
        assert self.offline is not None
        self.session = BrokerSession(
            world,
            self.channel,
            registration,
            config.number_at_start("broker.heartbeat.interval.ms") / 1000,
            self._on_metadata,
            self.replicas.on_lease,
            self.replicas.resign,
            self.replicas.hand_over,
            self.logs.stalled_seconds,
            self.offline.pending,
            self.replicas.pending_replicas.pending,
            self.replicas.log_ends,
            lambda: self.logs is not None and self.logs.is_full,
            partial(self.replicas.acknowledge, timeout=HAND_OVER_TIMEOUT),
            self.controller.image_at if self.controller else lambda _index, _term: None,
            self._unreachable,
            config.number_at_start("broker.disk.timeout.ms") / 1000,
            self.broker.coordinators.is_loading,
        )
        self.replicas.pending_replicas.on_all_here = self.session.wake
        self.replicas.pending_replicas.on_failed = self.session.on_untaken
        if self.controller is not None:
            self.controller.on_suspicion = self.broker.state.small_reads.pause
        self.session.start()
        self.session.on_failed = self._fail
        self.session.on_silence = self._on_silence
        self._tasks.append(asyncio.create_task(self._broker_ready(), name="ready"))
        self._tasks.append(asyncio.create_task(self._apply_retention(), name="retention"))
        assert self._link_checks is not None
        self._tasks.append(asyncio.create_task(self._link_checks.run(), name="link-checks"))
        if config.value_at_start("log.cleaner.enable"):
            self._cleaner = Cleaner(
                world,
                self.logs,
                self.replicas.are_all_in_sync,
                table_bytes=self._compaction_memory,
                interval=self._compaction_interval,
                bytes_per_second=self._compaction_limit,
                topic_stats=self.replicas.topic_stats,
            )
            self._tasks.append(asyncio.create_task(self._cleaner.run(), name="compaction"))
        if self._http is not None:
            self._watch_groups()

    def _compaction_memory(self) -> int:
        assert self.broker is not None
        return self.broker.number_now("log.cleaner.dedupe.buffer.size")

    def _compaction_interval(self) -> float:
        assert self.broker is not None
        return self.broker.number_now("log.cleaner.backoff.ms") / 1000

    def _compaction_limit(self) -> float:
        assert self.broker is not None
        value = self.broker.value_now("log.cleaner.io.max.bytes.per.second")
        assert isinstance(value, int | float)
        return value

    def _unreachable(self) -> tuple[int, ...]:
        assert self.replicas is not None
        now = self.world.clock.monotonic()
        unanswered = self.replicas.unanswered(now)
        if self.controller is not None:
            unanswered |= self.controller.unreachable()
        if self._link_checks is not None:
            unanswered |= self._link_checks.unanswered
        return self._reachability.unreachable(now, unanswered)

    def _without_checks(self) -> list[int]:
        """Live brokers to which this node's controller has no connection of its own."""
        assert self.replicas is not None
        checked = {self.config.node_id, *(self.controller.controllers if self.controller else ())}
        brokers = self.replicas.image.brokers
        return [i for i, broker in brokers.items() if not broker.fenced and i not in checked]

    def _on_silence(self) -> None:
        """No controller responds.

        Once others must be leading, disconnect producers so that they look for them.

        This broker cannot know who the new leaders are. Clients that only get errors would keep
        asking this broker, because they prefer existing connections.
        """
        assert self.replicas is not None
        assert self.listener is not None
        session_timeout = self.config.number_at_start("broker.session.timeout.ms") / 1000
        # The session started together with the lease, and the controller notices its end up to one
        # beat later.
        over_after = session_timeout - self.config.number_at_start("broker.lease.ms") / 1000 + TICK
        if self.replicas.lease_lapsed_for(self.world.clock.monotonic()) > over_after:
            self.listener.send_writers_away(session_timeout)

    async def _listen(self, listener: ClientListener, broker: Broker) -> list[tuple[str, int]]:
        """Open all client listeners and return their addresses. Raises NodeError."""
        first, *others = self.config.listeners
        bound = [await self._bind(listener.start(*first.address), first.address, first)]
        for each in others:
            world = self._networks.of_broker(
                each.name, self._is_encrypted, self._listener_counters, encrypted=each.encrypted
            )
            endpoint = new_endpoint(self.config, each, world, broker, self._issuers)
            opening = listener.open(endpoint, *each.address)
            bound.append(await self._bind(opening, each.address, each))
        self.addresses.client, *further = bound
        self.addresses.further = tuple(further)
        return bound

    def _value_now(self, name: str, listener: str = "") -> Value:
        if self.broker is None:
            return value_now(MetadataImage(), self.config.settings, name, listener=listener)
        return self.broker.value_now(name, listener)

    def _is_encrypted(self, host: str, port: int) -> bool:
        """Whether the broker that registered this address uses TLS there."""
        assert self.replicas is not None
        brokers = self.replicas.image.brokers.values()
        return any(b.encrypted for b in brokers if (b.host, b.port) == (host, port))

    def _listener_counters(self) -> ListenerCounters:
        assert self.listener is not None
        return self.listener.counters

    def _assemble_broker(self) -> None:
        config = self.config
        world = self._broker_world = self._networks.of_broker(
            config.listeners[0].name,
            self._is_encrypted,
            self._listener_counters,
            encrypted=config.encrypts_clients,
        )
        assert self.logs is not None
        assert self.channel is not None
        offline = self.offline = OfflineReport(
            config.node_id,
            self.channel,
            self._broker_epoch,
            lambda: self.replicas.offline if self.replicas is not None else {},
        )
        self._tasks.append(asyncio.create_task(offline.run(), name="offline-report"))
        replicas = self.replicas = ReplicaManager(
            world,
            config.node_id,
            self.logs,
            ReplicationOptions(
                lag_time_max=config.number_at_start("replica.lag.time.max.ms") / 1000,
                silence_max=1.25 * config.number_at_start("broker.session.timeout.ms") / 1000,
                fetch_wait_max_ms=config.number_at_start("replica.fetch.wait.max.ms"),
                fetch_max_bytes=config.number_at_start("replica.fetch.max.bytes"),
                fetch_response_max_bytes=config.number_at_start("replica.fetch.response.max.bytes"),
                answer_max_bytes=config.number_at_start("fetch.max.bytes"),
                static_configs=config.settings,
            ),
            self._alter_partition,
            self._broker_epoch,
            offline.wake,
        )
        self.peers = InterBrokerClient(
            world, config.node_id, lambda: replicas.image, self._answer_here
        )
        self._link_checks = LinkChecks(self.peers.ask, self._without_checks, world.clock)
        producer_ids = ProducerIds(self._allocate_producer_ids)
        self.coordinators = CoordinatorManager(
            world,
            self.replicas,
            GroupOptions.from_numbers(config.number_at_start),
            TransactionOptions.from_numbers(config.number_at_start),
            self.peers,
            producer_ids,
            commit_timeout=config.number_at_start("offsets.commit.timeout.ms") / 1000,
            updates_per_snapshot=config.number_at_start(
                "share.coordinator.snapshot.update.records.per.snapshot"
            ),
            static_configs=config.settings,
            node_id=config.node_id,
        )
        self.broker = Broker(
            world,
            config.node_id,
            MetadataImage(),
            self.replicas,
            self.channel,
            FetchSessionCache(
                world.random, config.number_at_start("max.incremental.fetch.session.cache.slots")
            ),
            producer_ids,
            config.settings,
            self.coordinators,
            self.peers,
            config.listeners[0].name,
            new_authorizer(config.value_at_start, world.clock.monotonic),
            ClientQuotas(
                Windows(
                    config.number_at_start("quota.window.num"),
                    config.number_at_start("quota.window.size.seconds"),
                )
            ),
        )
        if (
            advice := advise_on_connections(self.files, self.broker.number_now("max.connections"))
        ) is not None:
            _log.warning(advice)
        self.listener = ClientListener(
            world,
            self.broker,
            ListenerOptions.from_numbers(config.number_at_start, self.files.connections),
            new_sasl_server(config, world, self.broker, self._issuers),
            name=self.broker.listener,
            called=caller(config, self.broker.listener),
        )

    def _watch_groups(self) -> None:
        assert self.replicas is not None
        assert self.coordinators is not None
        assert self.broker is not None
        persister = self.broker.share_groups.persister
        self.group_lag = GroupLag(self._broker_world, self.replicas, self.coordinators, persister)
        self._tasks.append(asyncio.create_task(self.group_lag.run(), name="group-lag"))

    def _boot_id(self) -> tuple[str, bool]:
        """The host's boot id, and whether the host may have restarted since the last run."""
        disk = self.world.disk
        try:
            boot_id = disk.read_file(BOOT_ID_PATH).strip()
        except OSError:
            # Not Linux: after an unclean shutdown, assume that the page cache was lost.
            return "", True
        path = f"{self.config.data_dir}/{BOOT_ID_FILE}"
        before = disk.read_file(path).strip() if disk.exists(path) else boot_id
        return boot_id.decode(), before != boot_id

    def _write_boot_id(self, boot_id: bytes) -> None:
        """Store the boot id, even on a full disk.

        Without it, a later start would rely on a page cache that is gone.
        """
        disk, path = self.world.disk, f"{self.config.data_dir}/{BOOT_ID_FILE}"
        if disk.exists(path) and disk.read_file(path) == boot_id:
            return
        assert self.logs is not None
        try:
            disk.write_file(path, boot_id)
        except OSError as error:
            held = [d.reserved_space for d in self.logs.directories if d.reserved_space.give_back()]
            if not held or not lacks_room(error):
                raise
            disk.write_file(path, boot_id)
            for room in held:
                room.hold()

    async def _or_failure(self, waiting: Coroutine[None, None, None]) -> None:
        """Wait for ``waiting``, or raise the error with which this node failed."""
        task = asyncio.create_task(waiting)
        await asyncio.wait({task, self.failed}, return_when=asyncio.FIRST_COMPLETED)  # type: ignore[type-var]
        if not task.done():
            task.cancel()
            raise self.failed.result()
        await task

    async def _broker_ready(self) -> None:
        assert self.session is not None
        assert self.listener is not None
        assert self.broker is not None
        await self.session.caught_up.wait()
        past_incarnations.on_registered(self.world.disk, self._log_dir, self.session.incarnation)
        voters = self.controller.status().voters if self.controller else ()
        tell_ignored(self.config, self.broker.image, voters)
        try:
            await prepare_users(self.config, self.world, self.broker)
        except NodeConfigError as error:
            self._fail(str(error))
            return
        self.listener.begin_serving()
        await self.session.unfenced.wait()
        if self.config.further and not self.broker.image.brokers[self.config.node_id].listeners:
            _log.warning(
                "the active controller runs a release with one listener per broker: "
                "clients of other listeners are sent to that one. Restart this node once all "
                "nodes run its release"
            )
        host, port = self.addresses.client or ("", -1)
        _log.info(Event("serves", listener=write_address(host, port)))
        self.ready.set()

    async def _controller_ready(self) -> None:
        assert self.controller is not None
        await self.controller.leader_known.wait()
        self.ready.set()

    async def _apply_retention(self) -> None:
        assert self.logs is not None
        assert self.session is not None
        # Until then, logs do not know their topics' configs, and the default retention could delete
        # everything.
        await self.session.caught_up.wait()
        interval = self.config.number_at_start("log.retention.check.interval.ms") / 1000
        while True:
            await asyncio.sleep(interval)
            self.logs.retention(self.world.clock.wall_ms())

    # -- callbacks

    def _on_controller(self) -> None:
        if self.session is not None:
            self.session.wake()

    def _on_secrets(self) -> None:
        if self.controller is not None:
            self.controller.on_secrets_changed()

    def _on_refused(self, error: RpcRefusedError) -> None:
        if error.code == ErrorCode.INCONSISTENT_CLUSTER_ID:
            self._fail(f"{self.config.data_dir}: {error.message}")
        else:
            _log.warning("a controller rejected this node: %s", error.message)

    def _on_controllers(self, joined: Controllers) -> None:
        """Remember which controllers joined and left: configuration files may be outdated."""
        if joined == self._known:
            return
        try:
            write_controllers(self.world.disk, self.config.data_dir, joined)
            self._known = joined
        except OSError as error:  # retried with the next metadata change
            _log.error("cannot save the list of controllers: %s", advise(error))
        if self.channel is not None:
            self.channel.set_controllers(merge_controllers(self.config.controllers, joined))

    def _on_departures(self, known: Departures) -> None:
        """Remember which brokers were removed, so that `pegel up` does not start them again."""
        if known is self._departures:
            return
        self._departures = known
        try:
            write_departures(self.world.disk, self.config.data_dir, known)
        except OSError as error:  # other nodes have it as well
            _log.error("cannot save the list of removed brokers: %s", advise(error))

    def _broker_epoch(self) -> int:
        return self.session.broker_epoch if self.session is not None else -1

    def _on_metadata(self, delta: MetadataDelta, image: MetadataImage) -> None:
        assert self.broker is not None
        assert self.replicas is not None
        assert self.offline is not None
        assert self.peers is not None
        assert self.coordinators is not None
        before = self.broker.image
        self.broker.on_metadata(delta, image)
        if image.state is not before.state and image.is_same_but_state(before):
            self.replicas.on_shared_state(image)
            return
        if self.listener is not None and (
            before.credentials is not image.credentials
            or before.secret_renewal != image.secret_renewal
            or before.inter_broker_secret != image.inter_broker_secret
        ):
            self.listener.dismiss()
        self._store_log_id(log_id_of(image))
        self._on_controllers(image.controllers)
        self._on_departures(with_news(self._departures, delta, image.index))
        self.replicas.apply(delta, image)
        self.offline.on_metadata(image)
        self.peers.on_metadata(delta)
        self.coordinators.apply(delta, image)
        if delta.configs_changed and self._cleaner is not None:
            self._cleaner.on_configs_changed()

    async def _alter_partition(self, request: AlterPartitionRequest) -> AlterPartitionResponse:
        assert self.channel is not None
        response = await self.channel.call("alter_partition", request, RPC_TIMEOUT)
        assert isinstance(response, AlterPartitionResponse)
        return response

    async def _answer_here(self, message: Message) -> Message:
        assert self.broker is not None
        return await answer_here(self.broker, message)

    async def _allocate_producer_ids(self) -> tuple[int, int]:
        assert self.channel is not None
        assert self.session is not None
        request = m.AllocateProducerIdsRequest(self.config.node_id, self.session.broker_epoch)
        response = await self.channel.call("allocate_producer_ids", request, RPC_TIMEOUT)
        assert isinstance(response, m.AllocateProducerIdsResponse)
        if response.error:
            raise RpcRefusedError(response.error, "no producer ids")
        return response.first_producer_id, response.count

    def _on_directory_offline(self, path: str, reason: str) -> None:
        assert self.logs is not None
        if self.stopping and any(d.path == path and d.lacks for d in self.logs.directories):
            _log.warning("%s is not shut down cleanly: %s", path, reason)
            return
        _log.error(Event("log_directory_offline", dir=path, reason=reason))
        if all(d.offline is not None for d in self.logs.directories):
            self._fail(f"no log directory is left: {path}: {reason}")

    def _fail(self, reason: str) -> None:
        if not self.failed.done():
            _log.critical("%s", reason)
            self.failed.set_result(NodeError(reason))

    # -- stop

    async def stop(self, *, controlled: bool = True) -> None:
        """Shut down cleanly; ``controlled`` moves leaders away first. Safe to call twice."""
        if self.stopping:
            return
        self.stopping = True
        await end_tasks(self._tasks)
        if self._page is not None:
            await self._page.close()
        if self._etcd is not None:
            await self._etcd.close()
        if self.replicas is not None:
            self.replicas.retire()
        if controlled and self.session is not None and not self.session.fenced:
            if self.replicas is not None:
                await self.replicas.acknowledge_all(HAND_OVER_TIMEOUT)
            moved = await self.session.shut_down(CONTROLLED_SHUTDOWN_TIMEOUT)
            _log.info(
                "leadership handed over" if moved else "the controller did not answer in time"
            )
        broker_epoch = self.session.broker_epoch if self.session is not None else -1
        if self.listener is not None:
            self.listener.stop_accepting()
        if self.coordinators is not None:
            await self.coordinators.close()
        if self.broker is not None:
            await self.broker.verification.close()
            await self.broker.share_groups.close()
            await self.broker.state.close()
        if self.peers is not None:
            await self.peers.close()
        if self.replicas is not None:
            await self.replicas.close()
        if self.listener is not None:
            await self.listener.close()
        if self.session is not None:
            await self.session.close()
        self.process_stats.close()  # it queries the disks, whose queues end with the logs
        if self._cleaner is not None:
            self._cleaner.close()
        if self.logs is not None:
            await self.logs.close(broker_epoch=broker_epoch)
        if self.channel is not None:
            await self.channel.close()
        if self.controller is not None:
            await self.controller.close()
        if self._http is not None:
            if self.failed.done():
                await last_page(self.process_stats, self.world.clock, lambda: self.hurried)
            await self._http.close()
        if self._lock is not None:
            self._lock.close()
