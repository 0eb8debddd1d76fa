"""The components of the broker, as request handlers see them."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import InitVar, dataclass, field
from typing import Protocol, TypeVar, cast

from pegel.runtime import World
from pegel_broker.coordinator.feature_levels import SupportedFeatures, supported_features
from pegel_broker.coordinator.group.lost_records import LostRecords
from pegel_broker.coordinator.group.sessions import MemberConnections
from pegel_broker.coordinator.inter_broker_client import InterBrokerClient
from pegel_broker.coordinator.manager import CoordinatorManager
from pegel_broker.coordinator.producer_ids import ProducerIds
from pegel_broker.coordinator.transaction_verification import TransactionVerification
from pegel_broker.coordinator.transactional_produce import TransactionalProduce
from pegel_broker.handlers.services import BrokerService
from pegel_broker.handlers.topic_descriptions import DescribedTopics
from pegel_broker.quota.clients import ClientQuotas
from pegel_broker.quota.rate import Windows
from pegel_broker.replication.leader.fetch_session import FetchSessionCache
from pegel_broker.replication.manager import ReplicaManager
from pegel_broker.security.authorizer import BrokerAuthorizer
from pegel_controller.config import Value, value_now
from pegel_controller.metadata import BrokerState, MetadataDelta, MetadataImage
from pegel_controller.metadata.quotas import kept
from pegel_controller.metadata.wire import Wire

# Seconds; long enough for clients to learn about the new leaders first.
LISTED_AFTER_FENCED = 5.0

# A controller whose process has ended is replaced within this time.
FAILOVER_SECONDS = 0.5

Service = TypeVar("Service", bound=BrokerService)


class Controllers(Protocol):
    """The connection to the active controller."""

    controller_id: int

    async def call(
        self,
        method: str,
        request: Wire,
        timeout: float,
        *,
        response_type: type[Wire] | None = None,
    ) -> Wire: ...

    async def finds_leader(self, within: float) -> bool: ...

    def searching_for(self) -> float: ...

    def controllers(self) -> dict[int, tuple[tuple[str, int], bool]]: ...


@dataclass(slots=True)
class Broker:
    """The broker as its handlers see it; ``image`` is replaced with each metadata change."""

    world: World
    node_id: int
    image: MetadataImage
    replicas: ReplicaManager
    controllers: Controllers
    fetch_sessions: FetchSessionCache
    producer_ids: ProducerIds
    # This node's static configs, by Kafka's names.
    static_configs: Mapping[str, str]
    coordinators: CoordinatorManager
    peers: InterBrokerClient
    # The name of the inter-broker listener.
    listener: str = ""
    # The authorizer; None if there is none, so that everybody may do everything.
    authorizer: BrokerAuthorizer | None = None
    quotas: ClientQuotas = field(default_factory=lambda: ClientQuotas(Windows()))
    supported_features: SupportedFeatures = field(default_factory=supported_features)
    # Says why this node cannot run with some dynamic broker configs; "" if it can.
    settings_problem: Callable[[Mapping[str, str]], str] = lambda _settings: ""
    # Internal topics that are being created, by name.
    creating: dict[str, asyncio.Future[None]] = field(default_factory=dict)
    # When active brokers were fenced, by this node's monotonic clock.
    fenced_at: dict[int, float] = field(default_factory=dict)
    # The host:port of clients that were refused while this broker had no lease.
    refused_clients: set[str] = field(default_factory=set)
    described: DescribedTopics = field(default_factory=DescribedTopics)
    # Set when the image changes.
    changed: asyncio.Event = field(default_factory=asyncio.Event)
    # Create the state of add-ons, as the last step of the construction.
    new_services: InitVar[Sequence[Callable[[Broker], BrokerService]]] = ()
    lost_records: LostRecords = field(init=False, default_factory=LostRecords)
    member_connections: MemberConnections = field(init=False)
    # Verifies transactions, and holds the batches that are waiting for that.
    verification: TransactionVerification = field(init=False)
    transactional_produce: TransactionalProduce = field(init=False)
    services: dict[type[BrokerService], BrokerService] = field(init=False)

    def __post_init__(self, new_services: Sequence[Callable[[Broker], BrokerService]]) -> None:
        self.member_connections = MemberConnections(self.world.clock)
        self.verification = TransactionVerification(self.coordinators, self.peers)
        self.transactional_produce = TransactionalProduce(
            self.world.clock, self.replicas, self.verification
        )
        self.services = {type(service): service for service in (new(self) for new in new_services)}

    def service(self, kind: type[Service]) -> Service:
        """The state of an add-on, by its class."""
        return cast("Service", self.services[kind])

    def on_metadata(self, delta: MetadataDelta, image: MetadataImage) -> None:
        """Use this image for all requests from now on."""
        self.image = image
        if self.authorizer is not None:
            self.authorizer.follow(image)
        self.quotas.set_limits(kept(image))
        for service in self.services.values():
            service.on_metadata(image)
        self.changed.set()
        for broker_id, change in delta.brokers_changed.items():
            if change.old and change.new and change.new.fenced and not change.old.fenced:
                self.fenced_at[broker_id] = self.world.clock.monotonic()
            elif change.new is None or not change.new.fenced:
                self.fenced_at.pop(broker_id, None)

    async def knows_controller(self) -> bool:
        """Whether there is an active controller to ask on behalf of a producer or consumer.

        Responses leave in order, so a request that waited for a controller would hold up all the
        writes and reads behind it. Only the first moments of a failover are waited out.
        """
        return await self.controllers.finds_leader(FAILOVER_SECONDS)

    def on_disconnected(self, peer: str) -> None:
        """The connection of the client at this host:port has closed."""
        for service in self.services.values():
            service.on_disconnected(peer)
        self.member_connections.on_disconnected(peer)
        self.fetch_sessions.on_disconnected(peer)
        self.replicas.on_disconnected(peer)
        self.refused_clients.discard(peer)

    def on_node_suspected(self) -> None:
        """This node's controller has lost its connection to another node."""
        for service in self.services.values():
            service.on_node_suspected()

    async def close(self) -> None:
        """Stop the coordinators and the add-ons. Requests that wait for them get an error."""
        await self.coordinators.close()
        await self.verification.close()
        for service in self.services.values():
            await service.close()

    def value_now(self, name: str, listener: str = "") -> Value:
        """This node's current value of a broker config; ``listener`` may have its own."""
        return value_now(
            self.image, self.static_configs, name, broker_id=self.node_id, listener=listener
        )

    def number_now(self, name: str) -> int:
        """``value_now`` of a setting that is an integer."""
        value = self.value_now(name)
        assert isinstance(value, int)
        return value

    def listed(self) -> Iterator[tuple[int, BrokerState]]:
        """The brokers that clients should see: active ones, and those fenced only recently.

        librdkafka loses track of a partition's new leader if the same response that names it omits
        the old one: it removes the old broker with all of its partitions, and asks again a second
        later. Listing a dead broker for a little longer does no harm.
        """
        now = self.world.clock.monotonic()
        for broker_id, state in sorted(self.image.brokers.items()):
            at = self.fenced_at.get(broker_id)
            if not state.fenced or (at is not None and now < at + LISTED_AFTER_FENCED):
                yield broker_id, state
