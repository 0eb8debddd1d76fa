"""The live page of a node: a client of the cluster that connects to the local broker first."""

from __future__ import annotations

import random
from collections.abc import Collection
from functools import cache

from pegel.client import AsyncClient
from pegel.config import ClientOptions
from pegel.errors import PegelError
from pegel.metrics.access import Access
from pegel.metrics.listener import ListenerCounters
from pegel.runtime import Clock
from pegel.runtime.version import NUMBER
from pegel.schemas.reader import Schemas
from pegel.schemas.registry import Registry
from pegel.security.credentials import Credentials
from pegel.text.parsing.addresses import write_address
from pegel_addons.page.broker.viewers import ViewersClients
from pegel_addons.page.site.answers import answers
from pegel_addons.page.site.live import Live
from pegel_addons.page.site.site import PageSite
from pegel_broker.config.node_config import NodeConfig
from pegel_broker.extension.addon import SiteContext
from pegel_broker.monitoring.http.access import access_of, may_show_groups
from pegel_broker.monitoring.metrics.components import NodeComponents
from pegel_broker.security.sasl.sasl import BrokerCredentials
from pegel_controller.config.broker_keys import REGISTRY_URL, REGISTRY_USER
from pegel_controller.metadata import MetadataImage


def new_page(node: SiteContext) -> PageSite:
    world, config, networks, components = node.world, node.config, node.networks, node.components

    def is_encrypted(host: str, port: int) -> bool:
        brokers = _image(components()).brokers.values()
        return any(b.encrypted for b in brokers if (b.host, b.port) == (host, port))

    def open_client(credentials: Credentials | None) -> AsyncClient:
        """Raises PegelError."""
        brokers = sorted(
            _image(components()).brokers.values(),
            key=lambda b: (b.fenced, b.node_id != config.node_id, b.node_id),
        )
        if not brokers:
            raise PegelError("this node does not know any broker yet")
        encrypted = networks.of_broker(
            config.listeners[0].name, is_encrypted, ListenerCounters, encrypted=False
        )
        return AsyncClient(
            ",".join(write_address(b.host, b.port) for b in brokers),
            options=ClientOptions(client_id="page", credentials=credentials),
            network=encrypted.network,
            clock=world.clock,
            rng=random.Random(world.random.getrandbits(64)),
        )

    def open_own() -> AsyncClient:
        return open_client(BrokerCredentials.of(_image(components())))

    @cache  # each request asks, and these configs never change
    def look_up() -> tuple[Access, Collection[str]]:
        return access_of(config), _hosts(config)

    clients = ViewersClients(config, open_own, open_client)
    live = Live(
        open_own,
        world.clock,
        shows_groups=may_show_groups(config),
        is_outdated=lambda: components().is_out_of_touch,
    )
    about = {"node": config.node_id, "version": NUMBER}
    return PageSite(live, clients, look_up, about, answers(schemas_of(config, world.clock)))


def schemas_of(config: NodeConfig, clock: Clock) -> Schemas | None:
    """None if no schema registry is configured."""
    url = config.value_at_start(REGISTRY_URL)
    if not url:
        return None
    return Schemas(Registry(str(url), str(config.value_at_start(REGISTRY_USER) or "")), clock)


def _image(components: NodeComponents) -> MetadataImage:
    if components.session is not None:
        return components.session.image
    return components.controller.image if components.controller is not None else MetadataImage()


def _hosts(config: NodeConfig) -> Collection[str]:
    """The names in ``page.hosts``, and those that the node has in its own addresses."""
    addresses = [config.http, config.controller_listen, config.controllers.get(config.node_id)]
    addresses += [one.advertise or one.address for one in config.listeners]
    names = [address[0] for address in addresses if address and address[0]]
    if isinstance(named := config.value_at_start("page.hosts"), list):
        names += map(str, named)
    return {name.lower().rstrip(".") for name in names}
