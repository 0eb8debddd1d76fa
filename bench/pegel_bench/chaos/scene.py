"""The context in which faults act, and the registry of faults."""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass, field
from random import Random

import pegel
from pegel.testing.proxied import ProxiedCluster
from pegel_bench.chaos.health_promise import Span, take_at_its_word
from pegel_bench.chaos.hosts import HostsCluster
from pegel_bench.chaos.transactional_copy import transactional_id
from pegel_bench.load.access import access

Cluster = ProxiedCluster | HostsCluster


@dataclass(slots=True)
class InjectedFault:
    """One fault that was injected; times of ``time.time``."""

    name: str
    text: str
    began: float
    ended: float = 0.0


@dataclass(slots=True)
class Scene:
    """What a fault acts on. ``random`` decides targets and durations."""

    cluster: Cluster
    topic: str
    random: Random
    happened: list[InjectedFault] = field(default_factory=list)
    # Topics created during the faults, with the records acknowledged in them.
    aside: dict[str, list[bytes]] = field(default_factory=dict)
    # Periods in which writes had to continue.
    spans: list[Span] = field(default_factory=list)

    @property
    def hosts(self) -> HostsCluster:
        """The cluster, for faults that need hosts."""
        assert isinstance(self.cluster, HostsCluster)
        return self.cluster

    @property
    def proxies(self) -> ProxiedCluster:
        """The cluster, for faults that distinguish listeners or need a delay."""
        assert isinstance(self.cluster, ProxiedCluster)
        return self.cluster

    def leader(self) -> int:
        """The leader of partition 0, whose prober is certain to be affected."""
        return self.cluster.leader_of(self.topic, 0)

    def controller(self) -> int:
        return self.cluster.active_controller()

    def coordinator(self) -> int:
        """The coordinator of one of the transactional copiers; others may have a different one."""
        name = transactional_id(self.topic)
        with pegel.Client(self.cluster.bootstrap, **access()) as client:
            known = client.admin.describe_transactions([name])
        return known[name].coordinator if name in known else self.leader()

    def lose_another(self) -> None:
        """Take down another host, if `health` says that it may fail. Only healthy ones may."""
        span = take_at_its_word(self.hosts, self.random)
        if span is not None:
            self.spans.append(span)

    def write_aside(self) -> None:
        """Write some records to a new topic, which only the nodes that are up can know."""
        name, values = f"{self.topic}-aside-{len(self.aside)}", [b"%d" % n for n in range(100)]
        with pegel.Client(self.cluster.bootstrap, **access()) as client:
            config = {"min.insync.replicas": "2"}
            client.create_topic(name, partitions=1, replication=3, config=config)
            client.send_many(name, values)
        self.aside[name] = values

    def follower(self) -> int:
        leader = self.leader()
        return self.random.choice([n for n in sorted(self.cluster.nodes) if n != leader])

    def others(self, node_id: int) -> list[int]:
        return [n for n in sorted(self.cluster.nodes) if n != node_id]

    def between(self, low: float, high: float) -> float:
        return self.random.uniform(low, high)

    def now(self, text: str) -> None:
        """Mark the actual start of the fault."""
        name = self.happened[-1].name
        self.happened[-1] = InjectedFault(name, text, time.time())

    def wait(self, low: float, high: float) -> None:
        time.sleep(self.between(low, high))


@dataclass(frozen=True, slots=True)
class Fault:
    """A kind of fault in the registry."""

    name: str
    what: str
    act: Callable[[Scene], None]
    # Why it is unavailable here; "" if it is available.
    missing: str = ""
    # The release that the cluster runs at first; "" for the current one.
    begins_with: str = ""


FAULTS: dict[str, Fault] = {}


# The faults for clusters with their own hosts.
HOST_FAULTS: dict[str, Fault] = {}


def fault(
    missing: str = "", faults: dict[str, Fault] = FAULTS, begins_with: str = ""
) -> Callable[[Callable[[Scene], None]], Callable[[Scene], None]]:
    """Register a function under its name; its docstring is shown to users."""

    def register(act: Callable[[Scene], None]) -> Callable[[Scene], None]:
        name = act.__name__.replace("_", "-")
        what = (act.__doc__ or "").strip().splitlines()[0].rstrip(".")
        faults[name] = Fault(name, what, act, missing, begins_with)
        return act

    return register
