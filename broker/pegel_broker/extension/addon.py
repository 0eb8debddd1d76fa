"""What an add-on can contribute to a node. ``node/installed.py`` finds the add-ons.

An add-on imports whatever it needs of the core. A node knows it only as a ``NodeAddOn``.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from types import ModuleType
from typing import Any, Protocol

from pegel.metrics.site import Site
from pegel.runtime import World
from pegel_broker.config.node_config import NodeConfig
from pegel_broker.coordinator.manager import GroupKind
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.services import BrokerService
from pegel_broker.log.append_check import AppendCheck
from pegel_broker.monitoring.metrics.collector import Readings
from pegel_broker.monitoring.metrics.components import NodeComponents
from pegel_broker.monitoring.metrics.group_positions import GroupProgress
from pegel_broker.replication.partition.metadata_cache import MetadataCache
from pegel_broker.security.tls import NodeNetworks
from pegel_controller.node.extension import ControllerExtension


@dataclass(frozen=True, slots=True)
class SiteContext:
    """What HTTP routes are built from.

    A node answers HTTP requests before it has a controller or a broker, so routes call
    ``components`` for each request.
    """

    world: World
    config: NodeConfig
    networks: NodeNetworks
    components: Callable[[], NodeComponents]


class AddOnSite(Site, Protocol):
    """HTTP routes of an add-on."""

    async def close(self) -> None:
        """End all work in progress. Called when the node stops, before its broker does."""
        ...


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeAddOn:
    """The contributions of one add-on to a node; each is optional.

    Attributes:
        handlers: modules with request handlers, which ``@handles`` registers when they are
            imported. Their API keys and the rights that they need are in the core's tables.
        service: creates the add-on's state on a broker, while that is assembled. Handlers get it
            with ``Broker.service``, and it is closed when the broker stops.
            It can add a coordinator with ``CoordinatorManager.add``.
        group_kind: a further kind of group, which the group coordinator stores and keeps alive.
        group_progress: says how far such groups have got, for the metrics of consumer lag.
        append_check: creates a rule that leaders apply to the batches of clients. Only one add-on
            can have this.
        controller: its state in the metadata, and its part of a controller. Likewise.
        page: creates routes for browsers. Likewise.
        api: creates routes for programs, which check rights themselves. Likewise.
        readings: the current values of the add-on's metrics. Runs beside the event loop, under the
            rules of ``monitoring/metrics/collector.py``.
        setting_problems: checks the add-on's settings before a node starts, and returns a line for
            each problem. The settings are declared in the core's tables.
    """

    handlers: Sequence[ModuleType] = ()
    service: Callable[[Broker], BrokerService] | None = None
    group_kind: GroupKind | None = None
    group_progress: Callable[[Broker], GroupProgress] | None = None
    append_check: Callable[[MetadataCache], AppendCheck[Any]] | None = None
    controller: ControllerExtension | None = None
    page: Callable[[SiteContext], AddOnSite] | None = None
    api: Callable[[SiteContext], AddOnSite] | None = None
    readings: Readings | None = None
    setting_problems: Callable[[Mapping[str, str]], Iterable[str]] | None = None
