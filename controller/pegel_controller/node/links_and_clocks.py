"""Links, clocks and versions of the nodes, from their reports to the active controller."""

from __future__ import annotations

from dataclasses import replace
from math import ceil, isinf
from statistics import median_high, median_low

from pegel.runtime.clock import Clock
from pegel.runtime.version import NUMBER
from pegel_controller.control.controller import Controller
from pegel_controller.node.second_processes import SecondProcesses
from pegel_controller.raft.runner import RaftRunner
from pegel_controller.raft.views import FollowerView
from pegel_controller.rpc.messages import HeartbeatRequest
from pegel_controller.rpc.node_messages import ClusterTime, Countdown, NodesResponse, NodeStatus

# A controller that votes reports several times a second.
HEARD_WITHIN = 2.0
# Seconds for which the clock of a silent broker still counts.
CLOCK_KNOWN_FOR = 10.0
# Versions that are remembered, and the length of each: peers choose both.
VERSIONS_MAX = 10_000
VERSION_MAX = 64


class NodeLinks:
    """Collects the reports. They are not in the log, so a new active controller has none."""

    def __init__(self, controller: Controller, raft: RaftRunner, clock: Clock) -> None:
        self._controller = controller
        self._raft = raft
        self._clock = clock
        self._leads_since = 0.0
        # Reports of controllers that are not brokers, and so send no heartbeats: when they
        # reported, and which nodes they cannot reach.
        self._reports: dict[int, tuple[float, tuple[int, ...]]] = {}
        # Of each node that has connected since this one was started, the latest last.
        self._versions: dict[int, str] = {}
        # By broker: when its latest heartbeat arrived, and that heartbeat.
        self._heartbeats: dict[int, tuple[float, HeartbeatRequest]] = {}
        self.second_processes = SecondProcesses()

    def on_heartbeat(self, request: HeartbeatRequest) -> None:
        self._heartbeats[request.broker_id] = self._clock.monotonic(), request

    def cluster_time(self) -> ClusterTime | None:
        """Compare this node's clock with the brokers'. None while other brokers are unheard."""
        now, own = self._clock.monotonic(), self._raft.node_id
        times = [
            heartbeat.wall_ms + round((now - at) * 1000)
            for node_id, (at, heartbeat) in self._heartbeats.items()
            if node_id != own and heartbeat.wall_ms >= 0 and now - at < CLOCK_KNOWN_FOR
        ]
        if not times and self._controller.committed.brokers.keys() - {own}:
            return None
        times.append(self._clock.wall_ms())
        return ClusterTime(median_low(times), median_high(times), len(times))

    def on_unreachable_reported(self, node_id: int, unreachable: tuple[int, ...]) -> None:
        """A controller is alive, and cannot reach the nodes in ``unreachable``."""
        self._reports[node_id] = self._clock.monotonic(), unreachable

    def on_hello(self, node_id: int, version: str) -> None:
        """A node has connected to this one."""
        self._versions.pop(node_id, None)
        self._versions[node_id] = version[:VERSION_MAX]
        if len(self._versions) > VERSIONS_MAX:
            del self._versions[next(iter(self._versions))]

    def on_leadership(self, now: float) -> None:
        """This controller has become the active one."""
        self._leads_since = now

    def behind(self) -> dict[int, float]:
        """For how many seconds each other controller has lacked metadata, or its vote.

        For one that has never been seen to have all of it, the time counts from when this
        controller became the leader. Empty if this controller does not lead.
        """
        now = self._clock.monotonic()

        def well_at(follower: FollowerView) -> float:
            caught_up_at, without_vote = follower.caught_up_at, follower.lacks_vote_since
            return caught_up_at if without_vote is None else min(caught_up_at, without_vote)

        return {
            node_id: max(0.0, now - max(well_at(follower), self._leads_since))
            for node_id, follower in self._raft.followers().items()
        }

    def describe(self) -> NodesResponse:
        """Every live node. A node that cannot reach a dead one does not have a broken link."""
        live, now = self._live(), self._clock.monotonic()
        found = {
            node_id: NodeStatus(node_id, session.clock_ahead_ms, session.unreachable)
            for node_id, session in self._controller.brokers.sessions.copy().items()
        }
        for node_id, (at, unreachable) in self._reports.copy().items():
            if now - at < HEARD_WITHIN:
                found.setdefault(node_id, NodeStatus(node_id, 0, unreachable))
        own = self._raft.node_id
        found.setdefault(own, NodeStatus(own))
        versions = self._versions | {own: NUMBER}
        second_hosts = self.second_processes.hosts(now)
        slowness = self._controller.brokers.slowness
        slow, overloaded = slowness.slow, slowness.overloaded(now)
        return NodesResponse(
            nodes=tuple(
                replace(
                    self._with_heartbeat(node),
                    unreachable=tuple(i for i in node.unreachable if i in live),
                    version=versions.get(node_id, ""),
                    second_process=second_hosts.get(node_id, ""),
                    slow=slow.get(node_id, ""),
                    overloaded=overloaded.get(node_id, ""),
                )
                for node_id, node in sorted(found.items())
                if node_id in live
            ),
            countdowns=tuple(
                Countdown(node_id, -1 if isinf(left) else min(ceil(left * 1000), 2**63 - 1))
                for node_id, left in self._controller.replacements.countdowns(now).items()
                if node_id not in live
            ),
        )

    def _with_heartbeat(self, node: NodeStatus) -> NodeStatus:
        if node.node_id not in self._heartbeats:
            return node
        _, said = self._heartbeats[node.node_id]
        return replace(
            node,
            set_aside=said.set_aside,
            disk_full=said.disk_full,
            precautions=said.precautions,
            replicas_max=said.capacity.replicas_max,
        )

    def _live(self) -> set[int]:
        now = self._clock.monotonic()
        image = self._controller.committed
        heard = {i for i, f in self._raft.followers().items() if now - f.heard_at < HEARD_WITHIN}
        return {
            self._raft.node_id,
            *(node_id for node_id, broker in image.brokers.items() if not broker.fenced),
            *(heard - image.brokers.keys()),
        }
