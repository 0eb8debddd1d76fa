"""The process that runs a test suite's shared cluster for as long as test processes use it.

``home`` starts this module with the arguments ``KEY SOCKET BROKERS VERSION [NAME=VALUE …]``.
Without a version of Apache Kafka, the brokers are Pegel's. The process forks immediately to detach
from its parent. Each JSON line that it receives is answered with another.
"""

from __future__ import annotations

import json
import os
import selectors
import socket
import sys
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from importlib.metadata import entry_points
from pathlib import Path
from typing import Any, Protocol

from pegel.testing.breakable import BreakableCluster
from pegel.testing.cluster import ClusterError
from pegel.testing.suite.shared_cluster.home import ClusterHome
from pegel.testing.suite.shared_cluster.scheduling import Scheduler

# How long a healed broker may take to catch up.
_CATCH_UP_TIMEOUT = 20.0
_RETRY_SECONDS = 0.05
# Tests do not wait for later members, few groups need few partitions, a hanging disk is to be
# detected sooner than after ten seconds, and workers are to hear of changes soon.
_SETTINGS = {
    "group.initial.rebalance.delay.ms": "0",
    "offsets.topic.num.partitions": "3",
    # Tests may freeze their clocks in the future. Timestamps in microseconds are still refused.
    "log.message.timestamp.after.max.ms": str(1000 * 365 * 86_400_000),
}
_OWN_SETTINGS = {
    "broker.disk.timeout.ms": "2500",
    "share.coordinator.state.topic.num.partitions": "3",
    "group.share.min.heartbeat.interval.ms": "200",
    "group.share.heartbeat.interval.ms": "200",
}


class Brokers(Protocol):
    """What ``ClusterServer`` needs from a cluster. Unknown node ids raise KeyError."""

    bootstrap: str

    @property
    def nodes(self) -> Mapping[int, Any]: ...
    def start(self) -> None: ...
    def stop(self) -> None: ...
    def kill(self, node_id: int) -> None: ...
    def kill_all(self) -> None: ...
    def pause(self, node_id: int) -> None: ...
    def resume(self, node_id: int) -> None: ...
    def terminate(self, node_id: int) -> None: ...
    def restart(self, *node_ids: int) -> None: ...
    def is_running(self, node_id: int) -> bool: ...
    def is_whole(self) -> bool: ...
    def fill_disk(self, node_id: int) -> None: ...
    def hang_disk(self, node_id: int) -> None: ...
    def heal_disk(self, node_id: int) -> None: ...
    def cut(self, one: int, other: int) -> None: ...
    def slow(self, one: int, other: int, seconds: float) -> None: ...
    def heal(self) -> None: ...


class _OwnBrokers(BreakableCluster):
    def is_whole(self) -> bool:
        """Whether every broker is serving and fully caught up."""
        for node_id in self.nodes:
            try:
                broker = self.view(node_id)["broker"]
            except OSError:
                return False
            if broker["fenced"]:
                return False
            for partition in broker["partitions"]:
                if len(partition.get("isr", ())) < len(partition.get("replicas", ())):
                    return False
        return True


def _brokers(version: str, count: int, data: Path, settings: Mapping[str, str]) -> Brokers:
    """Raises ClusterError: the package that starts Apache Kafka is not installed."""
    if not version:
        own = _OwnBrokers(count, data, _OWN_SETTINGS | dict(settings))
        own.skips_syncs = True
        return own
    for entry in entry_points(group="pegel.testing.clusters", name="kafka"):
        found: Brokers = entry.load()(version, count, settings)
        return found
    raise ClusterError("this installation of Pegel cannot start Apache Kafka; reinstall it")


@dataclass(eq=False, slots=True)
class _Member:
    """A test process."""

    number: int
    connection: socket.socket
    received: bytes = b""
    asked: int = 0  # its last request; it has one at a time

    def answer(self, **found: object) -> None:
        with suppress(OSError):  # it is gone; its connection will report that
            self.connection.sendall(json.dumps({"id": self.asked, **found}).encode() + b"\n")


class ClusterServer:
    """Serves its members until ``keep`` seconds after the last one has left."""

    def __init__(self, home: ClusterHome, listener: socket.socket, cluster: Brokers) -> None:
        self._home = home
        self._listener = listener
        self._cluster = cluster
        self._selector = selectors.DefaultSelector()
        self._selector.register(listener, selectors.EVENT_READ)
        self._members: dict[int, _Member] = {}
        self._joined = 0
        self._turns = Scheduler()
        self._keep = 0.0
        # Each is called with the broker and its other arguments.
        self._deeds: dict[str, Callable[..., None]] = {
            "kill": cluster.kill,
            "pause": cluster.pause,
            "terminate": cluster.terminate,
            "mend": self.mend,
            "fill_disk": cluster.fill_disk,
            "hang_disk": cluster.hang_disk,
            "heal_disk": self.heal_disk,
            "set_links": self.set_links,
            "heal": lambda _: self.heal(),
        }

    def serve(self) -> None:
        """Run until nobody is left; then stop and remove everything."""
        alone_since = time.monotonic()
        while True:
            if self._members:
                timeout = None
                alone_since = 0.0
            else:
                alone_since = alone_since or time.monotonic()
                timeout = max(0.0, alone_since + self._keep - time.monotonic())
                if not timeout:
                    with self._home.locked(wait=False) as alone:
                        # Otherwise somebody is joining, or has just joined.
                        if alone and not self._selector.select(0):
                            self.end()
                            return
                    timeout = _RETRY_SECONDS
            for key, _ in self._selector.select(timeout):
                if key.data is None:
                    self._admit()
                else:
                    self._hear(key.data)

    def end(self) -> None:
        """Kill the cluster: no data is worth an orderly shutdown."""
        self._listener.close()
        with suppress(ClusterError):
            self._cluster.kill_all()
        self._cluster.stop()
        self._home.remove()

    def refuse(self, text: str) -> None:
        """Tell everybody who is waiting that there is no cluster."""
        self._listener.setblocking(False)
        with suppress(BlockingIOError):
            while True:
                self._admit()
        for member in self._members.values():
            member.connection.settimeout(1.0)
            with suppress(OSError, ValueError):
                member.asked = json.loads(member.connection.recv(4096))["id"]
            member.answer(error=text)
        self.end()

    def _admit(self) -> None:
        connection, _ = self._listener.accept()
        self._joined += 1
        member = self._members[self._joined] = _Member(self._joined, connection)
        self._selector.register(connection, selectors.EVENT_READ, member)

    def _hear(self, member: _Member) -> None:
        try:
            data = member.connection.recv(4096)
        except OSError:
            data = b""
        if not data:
            self._dismiss(member)
            return
        member.received += data
        while b"\n" in member.received:
            line, _, member.received = member.received.partition(b"\n")
            self._do(member, json.loads(line))

    def _dismiss(self, member: _Member) -> None:
        self._selector.unregister(member.connection)
        member.connection.close()
        del self._members[member.number]
        self._next(member)

    def _do(self, member: _Member, wish: dict[str, Any]) -> None:
        what, member.asked = wish["do"], wish["id"]
        if what == "join":
            self._keep = float(wish["keep"])
            nodes = [{"id": n.node_id, "client": n.client} for n in self._cluster.nodes.values()]
            member.answer(bootstrap=self._cluster.bootstrap, nodes=nodes)
        elif what in {"use", "break"}:
            self._turns.ask(member.number, what)
            if self._turns.breaker == member.number:
                member.answer(turn=what)
            self._grant()
        elif what == "end":
            self._next(member)
            member.answer(turn=None)
        elif self._turns.breaker != member.number:
            member.answer(error=f"{what}: it is not this test's turn to break the cluster")
        else:
            try:
                self._deeds[what](int(wish["node"]), *wish["more"])
                member.answer(done=what)
            except KeyError as error:  # a test may name any node id
                known = ", ".join(map(str, self._cluster.nodes))
                member.answer(error=f"there is no broker {error}; the brokers are {known}")
            except (ClusterError, OSError, ValueError) as error:
                member.answer(error=str(error))

    def _next(self, member: _Member) -> None:
        """End the turn of ``member``."""
        if self._turns.end(member.number) and self._members:
            self.heal()
        self._grant()

    def _grant(self) -> None:
        for number in self._turns.grant():
            self._members[number].answer(turn="use" if number in self._turns.users else "break")

    def heal(self) -> None:
        """Restart all brokers, heal their disks and links, and wait until they have caught up."""
        self._cluster.heal()
        self.mend(*self._cluster.nodes)

    def heal_disk(self, node_id: int) -> None:
        """Heal the disk, and wait until the broker has caught up."""
        self._cluster.heal_disk(node_id)
        self._catch_up()

    def set_links(self, node_id: int, others: list[int], seconds: float | None) -> None:
        """Delay the links to ``others``, or to all, by this much each way, or cut them (None)."""
        for other in others or [one for one in self._cluster.nodes if one != node_id]:
            if seconds is None:
                self._cluster.cut(node_id, other)
            else:
                self._cluster.slow(node_id, other, seconds)
        if seconds == 0:
            self._catch_up()

    def mend(self, *node_ids: int) -> None:
        """Restart these nodes; if all are running then, wait until each has caught up."""
        cluster = self._cluster
        for node_id in node_ids:
            if cluster.nodes[node_id].paused and cluster.is_running(node_id):
                cluster.resume(node_id)
        down = [node_id for node_id in node_ids if not cluster.is_running(node_id)]
        if down:
            cluster.restart(*down)
        self._catch_up()

    def _catch_up(self) -> None:
        """If all nodes are running, wait until each has caught up."""
        deadline = time.monotonic() + _CATCH_UP_TIMEOUT
        while time.monotonic() < deadline and self._all_run() and not self._cluster.is_whole():
            time.sleep(0.01)

    def _all_run(self) -> bool:
        nodes = self._cluster.nodes.values()
        return all(self._cluster.is_running(n.node_id) and not n.paused for n in nodes)


def main(arguments: list[str]) -> None:
    key, number, brokers, version, *settings = arguments
    if os.fork():
        os._exit(0)  # the process that started this waits no longer
    home, listener = ClusterHome(key), socket.socket(fileno=int(number))
    chosen = dict(one.split("=", 1) for one in settings)
    cluster = _brokers(version, int(brokers), home.data / "cluster", _SETTINGS | chosen)
    server = ClusterServer(home, listener, cluster)
    try:
        cluster.start()
    except Exception as error:
        with home.locked():
            # The output of a command with invalid arguments has the actual error at the end.
            server.refuse(str(error).rpartition("\nError: ")[2])
        return
    server.serve()


if __name__ == "__main__":
    main(sys.argv[1:])
