"""The components of a node at one moment, for its pages and metrics."""

from __future__ import annotations

from dataclasses import dataclass

from pegel.metrics.authenticator import HttpAuthenticator
from pegel.metrics.listener import ListenerCounters
from pegel.runtime.clock import Clock
from pegel.security.x509 import Certificate
from pegel_broker.config.node_config import NodeConfig
from pegel_broker.coordinator.manager import CoordinatorManager
from pegel_broker.handlers.context import Broker
from pegel_broker.log.manager.log_manager import LogManager
from pegel_broker.membership.broker_lifecycle import BrokerSession
from pegel_broker.membership.obstacles import obstacle
from pegel_broker.monitoring.metrics.group_lag import GroupLag
from pegel_broker.monitoring.metrics.process_stats import ProcessStats
from pegel_broker.network.listener import ClientListener
from pegel_broker.replication.manager import ReplicaManager
from pegel_controller.node.node import ControllerNode
from pegel_controller.node.obstacles import no_active_controller
from pegel_controller.rpc.channel import ControllerChannel

# Seconds. An election, or the first round through the controllers, takes less.
_SEARCH_IS_LONG = 2.0


@dataclass(frozen=True, slots=True)
class NodeComponents:
    """The components of a node, for metrics and HTTP pages.

    A component is None if the node's roles do not include it, or while the node is starting and
    has not created it yet.
    """

    config: NodeConfig
    clock: Clock
    process_stats: ProcessStats
    http_counters: ListenerCounters
    ready: bool
    stopping: bool
    failure: str | None  # why the node cannot continue
    controller: ControllerNode | None
    channel: ControllerChannel | None
    logs: LogManager | None
    broker: Broker | None
    replicas: ReplicaManager | None
    coordinators: CoordinatorManager | None
    listener: ClientListener | None
    session: BrokerSession | None
    group_lag: GroupLag | None
    certificate: Certificate | None  # the first to expire, of the node's own and its CAs'
    authenticator: HttpAuthenticator | None  # if its pages may require authentication
    broker_obstacle: str = ""  # why this process must not be the broker

    @property
    def is_out_of_touch(self) -> bool:
        """Whether this node's metadata may be out of date, because no active controller answers.

        After a session timeout, the controller may have fenced the broker and removed it from every
        ISR, and the broker would be the last to know.
        """
        timeout = self.config.number_at_start("broker.session.timeout.ms") / 1000
        if self.session is not None:
            return self.session.unanswered_for() > timeout
        return not self.knows_raft_leader

    @property
    def knows_raft_leader(self) -> bool:
        """Whether this node has a controller that leads, or follows a leader."""
        controller = self.controller
        if controller is None or not controller.raft.running:
            return False
        return controller.status().leader_id is not None

    @property
    def obstacle(self) -> str:
        """What keeps the node from its cluster until an operator acts; empty if nothing does."""
        has_joined = self.session is not None and self.session.caught_up.is_set()
        is_answered = has_joined and not self.is_out_of_touch
        return self.broker_obstacle or obstacle(
            self.controller, self.channel, is_answered=is_answered
        )

    @property
    def search(self) -> str:
        """Where the node looks for an active controller in vain; empty if it has found one.

        Unlike an obstacle, this does not make a running node unready.
        """
        if self.stopping:
            return ""
        if self.channel is not None:
            is_long = self.channel.searching_for() > _SEARCH_IS_LONG
            return no_active_controller(self.channel.attempts()) if is_long else ""
        if self.controller is None or not self.controller.raft.running or self.knows_raft_leader:
            return ""
        return no_active_controller(self.controller.links.attempts())
