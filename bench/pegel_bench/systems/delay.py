"""A cluster whose brokers are some milliseconds apart, as in several zones or regions."""

from __future__ import annotations

import time
from collections.abc import Mapping
from itertools import permutations

from pegel.testing import FaultyNetwork, ProxiedCluster
from pegel.testing.network import OUTSIDE
from pegel_bench.load.selector import exact_selector
from pegel_bench.load.spec import LoadResult

# The proxies share one thread. With this share of a core, data waits for them.
_BUSY_PERCENT = 25.0


def delayed_cluster(
    brokers: int,
    settings: Mapping[str, str],
    delay_ms: float,
    *,
    tls: bool,
    distant: int | None = None,
) -> ProxiedCluster:
    """Return a cluster, not started yet, with this delay each way between any two nodes.

    If a ``distant`` broker is given, only the links to and from that broker have the delay.
    Clients reach the brokers directly, so they pay neither the delay nor the proxies.
    """
    network = delayed_network(brokers, delay_ms, distant)
    return ProxiedCluster(brokers, settings=settings, tls=tls, direct_clients=True, network=network)


def delayed_network(brokers: int, delay_ms: float, distant: int | None = None) -> FaultyNetwork:
    network = FaultyNetwork(exact_selector())
    # A proxy takes a broker for OUTSIDE if it cannot read the broker's name, as with TLS.
    for source, target in permutations((OUTSIDE, *range(1, brokers + 1)), 2):
        if distant in {None, source, target}:
            network.delay(source, target, delay_ms / 1000)
    return network


class ProxyLoad:
    """Measures the processor time of this process during a load: nearly all is the proxies'."""

    def __init__(self) -> None:
        # The first and the latest (time, processor time) of the measurement, in seconds.
        self._first = self._latest = (0.0, 0.0)

    def sample(self, phase: str) -> None:
        """Call this with each progress message of the load."""
        if phase == "measure":
            self._latest = time.monotonic(), time.process_time()
            if not self._first[0]:
                self._first = self._latest

    def add_to(self, result: LoadResult) -> None:
        (began, cpu_before), (ended, cpu) = self._first, self._latest
        if ended <= began:
            return
        result.figures["proxy_cpu_percent"] = 100 * (cpu - cpu_before) / (ended - began)
        result.notes += notes(result.figures)


def notes(figures: Mapping[str, float]) -> list[str]:
    """A warning if the proxies were busy enough to affect these figures."""
    if (percent := figures.get("proxy_cpu_percent", 0.0)) <= _BUSY_PERCENT:
        return []
    return [
        (
            f"the proxies that delay the brokers took {percent:.0f} % of a core, so the figures "
            "include their cost: --delay-ms 0 shows that cost alone"
        )
    ]
