"""Clusters with racks, in which the replicas of lost brokers are rebuilt."""

from __future__ import annotations

from tests.controller.control.harness import Harness

TIMEOUT = 60.0


def cluster(racks: str = "-----", timeout_ms: int = int(TIMEOUT * 1000), seed: int = 1) -> Harness:
    """One broker per letter, which names its rack."""
    h = Harness(seed)
    for broker, rack in enumerate(racks, 1):
        h.start(broker, rack=None if rack == "-" else rack)
    h.configure("replica.replacement.timeout.ms", str(timeout_ms))
    return h


def wait(h: Harness, seconds: float, *, catch_up: bool = True) -> None:
    """Advances the clock in steps of half a second; live brokers send heartbeats, and followers
    catch up."""
    for _ in range(int(seconds * 2)):
        h.now += 0.5
        h.drain_handovers()
        if catch_up:
            for name, topic in sorted(h.image.topics_by_name.items()):
                for number, state in enumerate(topic.partitions):
                    live = {x for x in state.replicas if h.controller.proposed.eligible(x)}
                    if state.leader != -1 and live - set(state.isr):
                        h.alter(sorted(live | set(state.isr)), name, number)
        h.commit(h.controller.tick(h.now))


def loads(h: Harness) -> dict[int, int]:
    found = dict.fromkeys((b for b, s in h.image.brokers.items() if not s.fenced), 0)
    for topic in h.image.topics_by_name.values():
        for state in topic.partitions:
            for broker in state.replicas:
                found[broker] = found.get(broker, 0) + 1
    return found
