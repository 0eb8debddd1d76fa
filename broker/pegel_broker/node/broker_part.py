"""The broker of a node: assembles replicas, coordinators, listeners and the session, and runs them.

Several components need each other, such as the replicas and the session. The one that is created
first gets a method of ``BrokerPart``, or a lambda, which looks the other up when it is called.
"""

from __future__ import annotations

import logging
import uuid
from collections.abc import Callable
from dataclasses import replace
from functools import cached_property, partial

from pegel.protocol.schema import Message
from pegel.runtime import World
from pegel.runtime.entry_points import REINSTALL
from pegel.runtime.logging.log_events import Event
from pegel.runtime.scheduling.ticks import TICK
from pegel.text.parsing.addresses import is_loopback, write_address
from pegel_broker.config.node_config import ListenerConfig, NodeConfigError
from pegel_broker.coordinator.feature_levels import supported_features
from pegel_broker.coordinator.group.options import GroupOptions
from pegel_broker.coordinator.inter_broker_client import InterBrokerClient
from pegel_broker.coordinator.manager import CoordinatorManager
from pegel_broker.coordinator.producer_ids import ProducerIds
from pegel_broker.coordinator.runtime.kinds import SHARE_STATES
from pegel_broker.coordinator.transaction.options import TransactionOptions
from pegel_broker.handlers.authorization.gate import answer_here
from pegel_broker.handlers.context import Broker
from pegel_broker.log.open_files import advise_on_connections
from pegel_broker.membership.address_check import AdvertisedAddress
from pegel_broker.membership.broker_lifecycle import BrokerSession
from pegel_broker.membership.link_checks import LinkChecks
from pegel_broker.membership.reachability import Reachability
from pegel_broker.membership.session_hooks import BrokerStatus, SessionListener
from pegel_broker.monitoring.metrics.group_lag import GroupLag
from pegel_broker.network.authentication import new_sasl_server, prepare_users, reset_users
from pegel_broker.network.listener import ClientListener, ListenerOptions
from pegel_broker.network.listeners import advertised_addresses, new_endpoint, principal_mapper
from pegel_broker.node.context import NodeContext
from pegel_broker.node.data_directory import DataDirectory
from pegel_broker.node.declared_topics import DeclaredTopics
from pegel_broker.node.first_start_settings import log_ignored
from pegel_broker.node.listening import (
    OPEN_TO_ALL,
    Address,
    binding,
    dynamic_settings_problem,
    warn_unencrypted,
)
from pegel_broker.node.log_maintenance import LogMaintenance
from pegel_broker.node.offline_replicas import OfflineReport
from pegel_broker.node.storage_part import StoragePart
from pegel_broker.node.unused_groups import UnusedGroups
from pegel_broker.quota.clients import ClientQuotas
from pegel_broker.quota.rate import Windows
from pegel_broker.replication.leader.fetch_session import FetchSessionCache
from pegel_broker.replication.manager import ReplicaManager, ReplicationOptions
from pegel_broker.replication.partition.pending_replicas import PendingReplicas
from pegel_broker.security.authorizer import new_authorizer
from pegel_controller.control.heartbeat_gaps import SILENCE_MAX
from pegel_controller.metadata import MetadataDelta, MetadataImage
from pegel_controller.metadata.features import SHARE_GROUPS, level_of
from pegel_controller.metadata.image import RESOURCE_BROKER
from pegel_controller.metadata.log_id import log_id_of
from pegel_controller.metadata.replication_defaults import to_declare
from pegel_controller.node.controller_addresses import Controllers
from pegel_controller.node.node import ControllerNode
from pegel_controller.rpc import messages as m
from pegel_controller.rpc.channel import ControllerChannel
from pegel_controller.rpc.framing import RpcRefusedError
from pegel_controller.rpc.node_messages import SET_ASIDE_NAMED_MAX, Precautions, SetAside

_log = logging.getLogger("pegel.broker")

# How long a node that is stopping waits for the controller to move its leaders away. The controller
# may be gone as well.
CONTROLLED_SHUTDOWN_TIMEOUT = 1.0
# Seconds to wait for acknowledgements of earlier writes when handing over a partition: a heartbeat
# must not take longer than the lease allows.
HAND_OVER_TIMEOUT = 0.25
# Seconds for which a stopping broker waits if no follower has all records that were acknowledged
# with acks=1. Container runtimes kill a process ten seconds after they have asked it to stop.
SUCCESSOR_TIMEOUT = 6.0
RPC_TIMEOUT = 5.0


class BrokerPart:
    """Everything of a broker above its logs, which must be open.

    Args:
        controller: the one in this process, if there is one.
        http_port: of this node's HTTP listener; -1 if it has none.
        on_controllers: called with the controllers that joined or left.
    """

    def __init__(
        self,
        context: NodeContext,
        *,
        directory: DataDirectory,
        storage: StoragePart,
        channel: ControllerChannel,
        controller: ControllerNode | None,
        http_port: int,
        on_controllers: Callable[[Controllers], None],
    ) -> None:
        self._context = context
        self._config = config = context.config
        self._directory = directory
        self._storage = storage
        self._channel = channel
        self._controller = controller
        self._http_port = http_port
        self._on_controllers = on_controllers
        world = self._world_at(config.listeners[0])
        self.offline: OfflineReport = OfflineReport(
            config.node_id, channel, self._broker_epoch, lambda: self.replicas.offline
        )
        self.replicas: ReplicaManager = self._new_replicas(world)
        self.peers = InterBrokerClient(
            world, config.node_id, lambda: self.replicas.image, self._answer_here
        )
        self._link_checks = LinkChecks(self.peers.ask, self._brokers_to_check, world.clock)
        self._reachability = Reachability()
        self.broker: Broker = self._new_broker(world)
        self.listener: ClientListener = self._new_listener(world)
        self._advertised: list[Address] = []  # for each listener, once it is bound
        self._own_address = AdvertisedAddress(
            world.network,
            lambda: self._advertised[0],
            arrivals=lambda: self.listener.counters.accepted + self.listener.counters.refused,
            is_registered=lambda: self.session.broker_epoch >= 0,
            on_result=self._on_address_checked,
        )
        self.obstacle = ""  # why this process must not be the broker
        self.session: BrokerSession = self._new_session()
        self.maintenance = LogMaintenance(context, self.broker, storage)
        self.group_lag = GroupLag(
            world,
            self.replicas,
            self.broker.coordinators,
            [addon.group_progress(self.broker) for addon in context.addons if addon.group_progress],
            self.broker.lost_records,
            self.broker.static_configs,
        )

    # -- assembly

    def _world_at(self, listener: ListenerConfig) -> World:
        """The node's world, with the network of this listener and the checked clock."""
        world = self._context.networks.of_broker(
            listener.name,
            self._is_encrypted,
            lambda: self.listener.counters,
            encrypted=listener.encrypted,
            on_refused=self._on_failed_handshake,
        )
        return replace(world, clock=self._storage.clock)

    def _on_failed_handshake(self, peer: str) -> None:
        self.listener.accounting.clients.on_failed_handshake(peer)

    def _new_replicas(self, world: World) -> ReplicaManager:
        config, number = self._config, self._config.number_at_start
        addons = self._context.addons
        return ReplicaManager(
            world,
            config.node_id,
            self._storage.logs,
            ReplicationOptions(
                lag_time_max=number("replica.lag.time.max.ms") / 1000,
                silence_max=1.25 * number("broker.session.timeout.ms") / 1000,
                fetch_wait_max_ms=number("replica.fetch.wait.max.ms"),
                fetch_max_bytes=number("replica.fetch.max.bytes"),
                fetch_response_max_bytes=number("replica.fetch.response.max.bytes"),
                answer_max_bytes=number("fetch.max.bytes"),
                static_configs=config.settings,
            ),
            alter_partition=self._alter_partition,
            broker_epoch=self._broker_epoch,
            on_offline=self.offline.wake,
            pending_replicas=PendingReplicas(
                on_all_here=self.wake_session, on_failed=self._on_metadata_not_applied
            ),
            new_append_check=next((a.append_check for a in addons if a.append_check), None),
            ask_broker=self._ask_broker,
            send_heartbeat=self.wake_session,
        )

    def _new_broker(self, world: World) -> Broker:
        config, number = self._config, self._config.number_at_start
        addons = self._context.addons
        producer_ids = ProducerIds(self._allocate_producer_ids)
        coordinators = CoordinatorManager(
            world,
            self.replicas,
            options=GroupOptions.from_numbers(number),
            transactions=TransactionOptions.from_numbers(number),
            peers=self.peers,
            producer_ids=producer_ids,
            commit_timeout=number("offsets.commit.timeout.ms") / 1000,
            static_configs=config.settings,
            node_id=config.node_id,
            group_kinds=[addon.group_kind for addon in addons if addon.group_kind],
            expiry_ms=self._storage.clock.expiry_ms,
            jumps=self._storage.clock.jumps,
            has_lost_power=self._storage.has_lost_power,
        )
        return Broker(
            world=world,
            node_id=config.node_id,
            image=MetadataImage(),
            replicas=self.replicas,
            controllers=self._channel,
            fetch_sessions=FetchSessionCache(
                world.random, number("max.incremental.fetch.session.cache.slots")
            ),
            producer_ids=producer_ids,
            static_configs=config.settings,
            coordinators=coordinators,
            peers=self.peers,
            listener=config.listeners[0].name,
            authorizer=new_authorizer(config.value_at_start, world.clock.monotonic),
            quotas=ClientQuotas(
                Windows(number("quota.window.num"), number("quota.window.size.seconds"))
            ),
            supported_features=supported_features(
                has_extension=self._context.controller_extension is not None
            ),
            settings_problem=partial(dynamic_settings_problem, config, self._context.tls),
            new_services=[addon.service for addon in addons if addon.service],
        )

    def _new_listener(self, world: World) -> ClientListener:
        config, files, broker = self._config, self._context.files, self.broker
        if advice := advise_on_connections(files, broker.number_now("max.connections")):
            _log.warning(advice)
        return ClientListener(
            world,
            broker,
            ListenerOptions.from_numbers(config.number_at_start, files.connections),
            new_sasl_server(config, world, broker, self._context.issuers),
            name=broker.listener,
            called=principal_mapper(config, broker.listener),
        )

    def _new_session(self) -> BrokerSession:
        replicas, logs, controller = self.replicas, self._storage.logs, self._controller
        number = self._config.number_at_start
        extension = self._context.controller_extension
        return BrokerSession(
            self._context.world,
            self._channel,
            replication=to_declare(self._config.settings),
            registration=lambda: self._registration,
            listener=SessionListener(
                on_metadata=self._on_metadata,
                on_lease=replicas.authority.on_lease,
                on_lost=replicas.authority.resign,
                on_hand_over=replicas.authority.hand_over,
                on_slow_brokers=replicas.on_slow_brokers,
                try_disk=logs.try_disks,
                on_cluster_time=self._storage.clock.on_cluster_time,
                acknowledge=partial(replicas.succession.acknowledge, timeout=HAND_OVER_TIMEOUT),
                on_silence=self._on_silence,
                on_rival=self._own_address.on_rival,
                on_failed=self._context.fail,
            ),
            status=BrokerStatus(
                disk_stalled=logs.stalled_seconds,
                disk_full=lambda: logs.is_full,
                has_unreported_failures=self.offline.pending,
                has_pending_replicas=replicas.pending_replicas.pending,
                loading=self._not_ready_to_lead,
                unreachable=self._unreachable,
                slow_brokers=replicas.slow_brokers,
                shortfalls=replicas.succession.shortfalls,
                log_ends=replicas.log_ends,
                set_aside=self._set_aside,
                precautions=self._precautions,
                address_check=lambda: self._own_address.check,
            ),
            interval=number("broker.heartbeat.interval.ms") / 1000,
            disk_timeout=number("broker.disk.timeout.ms") / 1000,
            extension=extension.metadata if extension else None,
            image_at=controller.image_at if controller else lambda _index, _term: None,
        )

    # -- start

    async def start(self) -> list[Address]:
        """Listen and register, and return the bound address of each client listener.

        Clients are served once the broker has caught up with the metadata. Raises NodeError.
        """
        config, spawn = self._config, self._context.spawn
        spawn(self.offline.run(), "offline-report")
        bound = [await self._listen(listener) for listener in config.listeners]
        self._advertised += advertised_addresses(config.listeners, bound)
        log_path = self._directory.log_path
        self.broker.static_configs = config.described(bound, self._advertised, log_path)
        self.session.start()
        spawn(self._become_ready(bound[0]), "ready")
        self.maintenance.start(self.session.caught_up)
        spawn(self._link_checks.run(), "link-checks")
        spawn(self._own_address.run(), "address-check")
        spawn(self.group_lag.run(), "group-lag")
        spawn(UnusedGroups(self.broker, config.memory_bytes).run(), "unused-groups")
        return bound

    async def _listen(self, listener: ListenerConfig) -> Address:
        if listener.name == self.broker.listener:
            listen = self.listener.start
        else:
            world, issuers = self._world_at(listener), self._context.issuers
            endpoint = new_endpoint(self._config, listener, world, self.broker, issuers)
            listen = partial(self.listener.open, endpoint)
        if not is_loopback(listener.address[0]):
            self._warn_if_unsafe(listener)
        with binding(listener.address):
            return await listen(*listener.address)

    def _warn_if_unsafe(self, listener: ListenerConfig) -> None:
        needs_certificate = (
            listener.encrypted
            and self.broker.value_now("ssl.client.auth", listener.name) == "required"
        )
        if not needs_certificate and not listener.protocol.startswith("SASL_"):
            _log.warning("listening on %s %s", write_address(*listener.address), OPEN_TO_ALL)
        elif not listener.encrypted:
            warn_unencrypted(listener.address)

    @cached_property
    def _registration(self) -> m.RegisterBrokerRequest:
        """Created when the session first needs it, because it contains the bound ports."""
        config, world, logs = self._config, self._context.world, self._storage.logs
        incarnation = uuid.UUID(int=world.random.getrandbits(128), version=4)
        known = self._storage.on_incarnation(incarnation)
        host, port = self._advertised[0]
        return m.RegisterBrokerRequest(
            broker_id=config.node_id,
            incarnation=incarnation,
            host=host,
            port=port,
            rack=config.rack,
            cluster_id=self._storage.cluster_id,
            log_dirs=tuple(sorted(logs.directory_ids.values())),
            advertised_http_port=self._http_port,
            features=self.broker.supported_features,
            encrypted=config.encrypts_clients,
            listeners=tuple(
                (listener.name, *address)
                for listener, address in zip(config.listeners, self._advertised, strict=True)
            ),
            known_incarnations=known,
            capacity=config.capacity,
            verdict=self._storage.verdict.value,
        )

    async def _become_ready(self, address: Address) -> None:
        config, world, session = self._config, self._context.world, self.session
        await session.caught_up.wait()
        self._storage.on_registered(session.incarnation, session.verdict)
        if self._stop_without_queues():
            return
        # An earlier release, or a broker with other settings, may have accepted them.
        stored = self.broker.image.configs.get((RESOURCE_BROKER, str(config.node_id)), {})
        if problem := self.broker.settings_problem(stored):
            self._context.fail(problem)
            return
        try:
            await prepare_users(config, world, self.broker)
        except NodeConfigError as error:
            self._context.fail(str(error))
            return
        await reset_users(config, world, self.broker)
        self.listener.begin_serving()
        await session.unfenced.wait()
        voters = self._controller.status().voters if self._controller else ()
        log_ignored(config, self.broker.image, voters)
        topics = DeclaredTopics(config, self.broker)
        try:
            await topics.create()
        except NodeConfigError as error:
            self._context.fail(str(error))
            return
        _log.info(Event("serves", listener=write_address(*address)))
        self._context.ready.set()
        await topics.create_remaining()

    # -- stop

    async def close(self, *, controlled: bool) -> int:
        """Stop serving; ``controlled`` moves leaders away first.

        Returns the epoch of the registration under which the logs were written last, or -1.
        """
        self.replicas.authority.retire()
        await self.replicas.repairs.close()
        if controlled and not self.session.fenced:
            await self.replicas.succession.acknowledge_all(HAND_OVER_TIMEOUT)
            moved = await self.session.shut_down(CONTROLLED_SHUTDOWN_TIMEOUT, SUCCESSOR_TIMEOUT)
            _log.info(
                "leadership handed over" if moved else "the controller did not answer in time"
            )
        broker_epoch = self.session.broker_epoch
        self.listener.stop_accepting()
        await self.broker.close()
        await self.peers.close()
        await self.replicas.close()
        await self.listener.close()
        await self.session.close()
        self.maintenance.cleaner.close()
        return broker_epoch

    # -- events

    def wake_session(self) -> None:
        """Send the next heartbeat now."""
        self.session.wake()

    def _on_metadata(self, delta: MetadataDelta, image: MetadataImage) -> None:
        before = self.broker.image
        self.broker.on_metadata(delta, image)
        if image.differs_only_in_extension(before):
            self.replicas.apply_extension(image)
            return
        if (
            before.credentials is not image.credentials
            or before.secret_renewal != image.secret_renewal
            or before.inter_broker_secret != image.inter_broker_secret
        ):
            self.listener.dismiss()
        self._directory.save_log_id(log_id_of(image))
        self._on_controllers(image.controllers)
        self._directory.save_departures(delta, image.index)
        self.replicas.apply(delta, image)
        self.offline.on_metadata(image)
        self.peers.on_metadata(delta)
        self.broker.coordinators.apply(delta, image)
        if self.session.caught_up.is_set():
            self._stop_without_queues()
        if delta.configs_changed:
            self.maintenance.on_configs_changed()

    def _stop_without_queues(self) -> bool:
        """Stop if the cluster uses queues, and this broker lacks their add-on; return whether.

        The queues whose partitions or state this broker leads would stand still without a sign.
        """
        image, topic = self.broker.image, SHARE_STATES.topic
        is_missing = (
            topic in image.topics_by_name
            and level_of(image, SHARE_GROUPS) > 0
            and all(runtime.topic != topic for runtime in self.broker.coordinators.runtimes)
        )
        if is_missing:
            self._context.fail(
                f"the topic {topic} needs the add-on for queues, which this node does not have: "
                f"{REINSTALL}"
            )
        return is_missing

    def _on_address_checked(self, problem: str) -> None:
        self.obstacle = problem
        if self._controller is not None:
            self._controller.is_second_process = bool(problem)
        if problem and self.session.broker_epoch >= 0:
            self._context.fail(problem)

    def _on_metadata_not_applied(self, error: Exception) -> None:
        self.session.on_metadata_not_applied(error)

    def _on_silence(self) -> None:
        """No controller responds. Once others may be leading, disconnect refused clients.

        This broker cannot know who the new leaders are. Clients that only get errors would keep
        asking this broker, because they prefer existing connections.

        A starved broker probably causes the silence itself. Clients that connect again would add to
        its load, so it waits for as long as the controller may.
        """
        self.replicas.authority.on_controllers_silent()
        if self.session.was_starved and self.session.unanswered_for() < SILENCE_MAX:
            return
        number = self._config.number_at_start
        session_timeout = number("broker.session.timeout.ms") / 1000
        # The session started together with the lease, and the controller notices its end up to one
        # tick later.
        over_after = session_timeout - number("broker.lease.ms") / 1000 + TICK
        lapsed_for = self.replicas.authority.lease_lapsed_for(self._context.world.clock.monotonic())
        # A broker that has heard of its fencing has no lease that could lapse.
        if lapsed_for > over_after or self.session.unanswered_for() > session_timeout + TICK:
            self.listener.send_refused_away(session_timeout)

    # -- what the components ask each other

    def _broker_epoch(self) -> int:
        return self.session.broker_epoch

    def _is_encrypted(self, host: str, port: int) -> bool:
        """Whether the broker that registered this address uses TLS there."""
        if (host, port) in self._advertised[:1]:  # this one may not be registered yet
            return self._config.encrypts_clients
        brokers = self.replicas.image.brokers.values()
        return any(b.encrypted for b in brokers if (b.host, b.port) == (host, port))

    def _not_ready_to_lead(self) -> tuple[tuple[uuid.UUID, int], ...]:
        return self.broker.coordinators.loading() + self.replicas.repairs.unfit_to_lead()

    def _set_aside(self) -> SetAside | None:
        of_repairs = self.replicas.repairs.old_files.names()
        paths = [
            p for p in self._storage.logs.set_aside() if p.rpartition("/")[2] not in of_repairs
        ]
        return SetAside(len(paths), tuple(paths[:SET_ASIDE_NAMED_MAX])) if paths else None

    def _precautions(self) -> Precautions:
        count, latest = self.broker.coordinators.corrections.recent()
        return Precautions(
            self._storage.clock.held_back_ms(), count, latest, self.replicas.repairs.damaged()
        )

    def _unreachable(self) -> tuple[int, ...]:
        now = self._context.world.clock.monotonic()
        unanswered = self.replicas.unanswered(now)
        if self._controller is not None:
            unanswered |= self._controller.unreachable()
        unanswered |= self._link_checks.unanswered
        return self._reachability.unreachable(now, unanswered)

    def _brokers_to_check(self) -> list[int]:
        """Live brokers to which this node's controller has no connection of its own."""
        controllers = self._controller.controllers if self._controller else ()
        checked = {self._config.node_id, *controllers}
        brokers = self.replicas.image.brokers
        return [i for i, broker in brokers.items() if not broker.fenced and i not in checked]

    async def _ask_broker(self, node_id: int, message: Message, timeout: float) -> Message:
        return await self.peers.ask(node_id, message, timeout)

    async def _answer_here(self, message: Message) -> Message:
        return await answer_here(self.broker, message)

    async def _alter_partition(self, request: m.AlterPartitionRequest) -> m.AlterPartitionResponse:
        response = await self._channel.call("alter_partition", request, RPC_TIMEOUT)
        assert isinstance(response, m.AlterPartitionResponse)
        return response

    async def _allocate_producer_ids(self) -> tuple[int, int]:
        request = m.AllocateProducerIdsRequest(self._config.node_id, self.session.broker_epoch)
        response = await self._channel.call("allocate_producer_ids", request, RPC_TIMEOUT)
        assert isinstance(response, m.AllocateProducerIdsResponse)
        if response.error:
            raise RpcRefusedError(response.error, "no producer ids")
        return response.first_producer_id, response.count
