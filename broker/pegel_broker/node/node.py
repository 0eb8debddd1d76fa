"""One node of a cluster: starts and stops its parts in order, and passes events between them.

A part is complete when it is constructed. It gets the earlier parts that it needs:

1. ``DataDirectory`` locks the directory, and knows the cluster that it belongs to.
2. ``HttpPart`` serves metrics and health, also while the others start and stop.
3. ``ControllerPart`` is this node's member of the Raft quorum.
4. ``ControllerChannel`` connects the broker to the active controller, wherever that is.
5. ``StoragePart`` recovers the broker's logs.
6. ``BrokerPart`` replicates them and serves clients.

They stop in the opposite order. Which of them a node has depends on its configuration.
"""

from __future__ import annotations

import logging
from dataclasses import dataclass
from typing import Any, TypeVar

from pegel.metrics.listener import ListenerCounters
from pegel.protocol.errors import ErrorCode
from pegel.runtime import World
from pegel_broker.config.node_config import (
    ROLE_BROKER,
    ROLE_CONTROLLER,
    NodeConfig,
    NodeConfigError,
)
from pegel_broker.config.synonyms import why_outranked
from pegel_broker.coordinator.manager import CoordinatorManager
from pegel_broker.handlers.context import Broker
from pegel_broker.log.errors import LogDirectoryError
from pegel_broker.log.manager.log_manager import LogManager
from pegel_broker.log.open_files import UNLIMITED_FILES, OpenFiles
from pegel_broker.membership.broker_lifecycle import BrokerSession
from pegel_broker.membership.obstacles import log_obstacles
from pegel_broker.monitoring.metrics.components import NodeComponents
from pegel_broker.network.authentication import warn_of_unused_reset
from pegel_broker.network.listener import ClientListener
from pegel_broker.node.broker_part import BrokerPart
from pegel_broker.node.context import NodeContext
from pegel_broker.node.controller_part import ControllerPart
from pegel_broker.node.data_directory import DataDirectory
from pegel_broker.node.errors import NodeError
from pegel_broker.node.http_part import HttpPart
from pegel_broker.node.installed import ADDONS
from pegel_broker.node.listening import Address, check_certificates
from pegel_broker.node.os_error_hints import advise
from pegel_broker.node.storage_part import StoragePart
from pegel_broker.replication.manager import ReplicaManager
from pegel_broker.security.node_secrets import keep_secrets, read_secrets
from pegel_controller.config import Value, value_now
from pegel_controller.metadata import MetadataImage
from pegel_controller.metadata.quorum_recovery import is_part_of
from pegel_controller.node.controller_addresses import Controllers, merge_controllers
from pegel_controller.node.node import ControllerNode
from pegel_controller.raft.errors import RaftError
from pegel_controller.rpc.channel import ControllerChannel
from pegel_controller.rpc.framing import RpcRefusedError
from pegel_controller.rpc.proof import NodeSecrets

_log = logging.getLogger("pegel.broker")

Part = TypeVar("Part")


@dataclass(slots=True)
class NodeAddresses:
    """The bound addresses; None for listeners that this node does not have."""

    client: Address | None = None
    further: tuple[Address, ...] = ()  # of additional client listeners
    controller: Address | None = None
    http: Address | None = None


class Node:
    """A controller, a broker or both. Call ``await start()``, then ``await ready.wait()``.

    ``failed`` gets an error if the node must stop.
    """

    def __init__(
        self, world: World, config: NodeConfig, files: OpenFiles = UNLIMITED_FILES
    ) -> None:
        self.world = world
        self.config = config
        self.context = NodeContext(
            world, config, files=files, addons=ADDONS, value_now=self._value_now
        )
        self.ready = self.context.ready
        self.failed = self.context.failed
        self.addresses = NodeAddresses()
        self.hurried = False  # told to stop, whatever it is doing
        self._http_counters = ListenerCounters()
        self._configured_controllers = dict(config.controllers)
        self._parts: dict[type, Any] = {}  # those that exist so far

    def part(self, kind: type[Part]) -> Part | None:
        """The part of this class; None if the node has none, or has not got that far."""
        found: Part | None = self._parts.get(kind)
        return found

    def _add(self, part: Part) -> Part:
        """From now on, ``stop`` closes this part, even if it fails to start."""
        self._parts[type(part)] = part
        return part

    # -- start

    async def start(self) -> None:
        """Start all parts. A broker serves clients once ``ready`` is set.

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
        config, context = self.config, self.context
        for name, winner in config.outranked.items():
            _log.info("%s", why_outranked(name, winner))
        if config.idle_settings:
            _log.info(
                "these settings have no effect in Pegel (docs/reference/settings.md says why): %s",
                ", ".join(config.idle_settings),
            )
        if config.has_certificate:
            check_certificates(config, context.tls)
            context.spawn(context.tls.keep_fresh(), "certificates")
        directory = self._add(DataDirectory(self.world, config))
        warn_of_unused_reset(config, self.world)
        secrets = read_secrets(config, self.world)
        if secrets is not None:
            context.spawn(keep_secrets(secrets, config, self.world, self._on_secrets), "secrets")
        for issuer in context.issuers.all():
            context.spawn(issuer.run(), "issuer")
        if config.http is not None:
            await self._start_http(config.http)
        context.spawn(log_obstacles(self._hindrance), "obstacles")
        if ROLE_CONTROLLER in config.roles:
            await self._start_controller(directory, secrets)
        if ROLE_BROKER in config.roles:
            await self._start_broker(directory, secrets)

    def _hindrance(self) -> str:
        components = self.components()
        return components.obstacle or components.search

    async def _start_http(self, address: Address) -> None:
        self.context.process_stats.start()  # without this listener nobody could read them
        http = HttpPart(self.context, counters=self._http_counters, components=self.components)
        self.addresses.http = await self._add(http).start(address)

    async def _start_controller(
        self, directory: DataDirectory, secrets: NodeSecrets | None
    ) -> None:
        controller = ControllerPart(
            self.context,
            directory,
            secrets=secrets,
            on_controllers=self._on_controllers,
            on_suspicion=self._on_suspicion,
        )
        self.addresses.controller = await self._add(controller).start()
        if ROLE_BROKER not in self.config.roles:
            self.context.spawn(controller.become_ready(), "ready")

    async def _start_broker(self, directory: DataDirectory, secrets: NodeSecrets | None) -> None:
        config, context, controller = self.config, self.context, self.controller
        cluster_id = directory.cluster_id
        channel = ControllerChannel(
            context.networks.between_controllers(encrypted=config.encrypts_controllers),
            config.node_id,
            merge_controllers(self._configured_controllers, directory.controllers),
            lambda: cluster_id,
            on_connected=self._on_controller_found,
            on_broken=self._on_controller_disconnected,
            on_refused_hello=self._on_refused,
            secrets=secrets,
            log_id=lambda: directory.log_id or (controller.log_id() if controller else ""),
            may_follow=self._may_follow,
            configured=self._configured_controllers,
        )
        self._add(channel).start()
        if not cluster_id:
            await context.unless_failed(channel.wait_connected())
            cluster_id = channel.cluster_id
        storage = StoragePart(context, directory, cluster_id=cluster_id)
        await self._add(storage).start()
        broker = BrokerPart(
            context,
            directory=directory,
            storage=storage,
            channel=channel,
            controller=controller,
            http_port=self.addresses.http[1] if self.addresses.http else -1,
            on_controllers=self._on_controllers,
        )
        first, *further = await self._add(broker).start()
        self.addresses.client, self.addresses.further = first, tuple(further)

    # -- stop

    async def stop(self, *, controlled: bool = True) -> None:
        """Shut down cleanly; ``controlled`` moves leaders away first. Safe to call twice."""
        if self.context.stopping:
            return
        self.context.stopping = True
        await self.context.end_tasks()
        if http := self.part(HttpPart):
            await http.close_sites()
        broker_epoch = -1
        if broker := self.part(BrokerPart):
            broker_epoch = await broker.close(controlled=controlled)
        self.context.process_stats.close()  # it queries the disks, whose queues end with the logs
        if storage := self.part(StoragePart):
            await storage.close(broker_epoch=broker_epoch)
        if channel := self.part(ControllerChannel):
            await channel.close()
        if controller := self.part(ControllerPart):
            await controller.close()
        if http:
            await http.close(lambda: self.hurried)
        if directory := self.part(DataDirectory):
            directory.close()

    # -- events that concern parts which may have been created later

    def _on_suspicion(self) -> None:
        if self.broker is not None:
            self.broker.on_node_suspected()

    def _on_controller_found(self) -> None:
        if broker := self.part(BrokerPart):
            broker.wake_session()

    def _on_controller_disconnected(self) -> None:
        if self.replicas is not None:
            self.replicas.authority.on_controller_disconnected()

    def _may_follow(self, recovery: str, recovery_time: str) -> bool:
        """Stop if the broker has acted on metadata that a recovery of the quorum has given up.

        Its leaders, epochs and coordinators cannot go back while it runs.
        """
        if self.session is None or is_part_of(self.session.fetched, recovery, recovery_time):
            return True
        self.context.fail(
            "the quorum was recovered, and this broker may have metadata that was lost. Start it "
            "again: it then loads the recovered metadata, and sets aside records that do not match "
            "it"
        )
        return False

    def _on_secrets(self) -> None:
        if self.controller is not None:
            self.controller.on_secrets_changed()

    def _on_refused(self, error: RpcRefusedError) -> None:
        if error.code == ErrorCode.INCONSISTENT_CLUSTER_ID:
            directory = self.part(DataDirectory)
            assert directory is not None
            reason = f"{directory.path}: {error.message}. Check the controllers' addresses"
            self.context.fail(directory.or_restore_identity(reason))
        else:
            _log.warning("a controller rejected this node: %s", error.message)

    def _on_controllers(self, joined: Controllers) -> None:
        directory = self.part(DataDirectory)
        assert directory is not None
        if joined != directory.controllers:
            directory.save_controllers(joined)
            self._tell_channel()

    def move_controller(self, node_id: int, address: Address) -> None:
        """Replace the address that the settings have for this controller."""
        self._configured_controllers[node_id] = address
        self._tell_channel()

    def _tell_channel(self) -> None:
        directory = self.part(DataDirectory)
        if self.channel is not None and directory is not None:
            known = merge_controllers(self._configured_controllers, directory.controllers)
            self.channel.set_controllers(known)

    def _value_now(self, name: str, listener: str = "") -> Value:
        if self.broker is None:
            return value_now(MetadataImage(), self.config.settings, name, listener=listener)
        return self.broker.value_now(name, listener)

    # -- the components of the parts, for those who observe the node

    def components(self) -> NodeComponents:
        """A snapshot for metrics and HTTP pages; can be taken on another thread."""
        context, http, broker = self.context, self.part(HttpPart), self.part(BrokerPart)
        return NodeComponents(
            config=self.config,
            clock=self.world.clock,
            process_stats=context.process_stats,
            http_counters=self._http_counters,
            ready=self.ready.is_set(),
            stopping=context.stopping,
            failure=str(self.failed.result()) if self.failed.done() else None,
            controller=self.controller,
            channel=self.channel,
            logs=self.logs,
            broker=self.broker,
            replicas=self.replicas,
            coordinators=self.coordinators,
            listener=self.listener,
            session=self.session,
            group_lag=broker.group_lag if broker else None,
            broker_obstacle=broker.obstacle if broker else "",
            certificate=context.tls.expiring,
            authenticator=http.authenticator if http else None,
        )

    @property
    def controller(self) -> ControllerNode | None:
        return part.controller if (part := self.part(ControllerPart)) else None

    @property
    def channel(self) -> ControllerChannel | None:
        return self.part(ControllerChannel)

    @property
    def logs(self) -> LogManager | None:
        return part.logs if (part := self.part(StoragePart)) else None

    @property
    def broker(self) -> Broker | None:
        return part.broker if (part := self.part(BrokerPart)) else None

    @property
    def replicas(self) -> ReplicaManager | None:
        return part.replicas if (part := self.part(BrokerPart)) else None

    @property
    def coordinators(self) -> CoordinatorManager | None:
        return part.broker.coordinators if (part := self.part(BrokerPart)) else None

    @property
    def listener(self) -> ClientListener | None:
        return part.listener if (part := self.part(BrokerPart)) else None

    @property
    def session(self) -> BrokerSession | None:
        return part.session if (part := self.part(BrokerPart)) else None
