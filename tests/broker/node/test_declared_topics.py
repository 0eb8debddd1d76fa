"""Topics that nodes are started with, in a simulated cluster."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace

import pytest

from dev.simulation.cluster.cluster import Cluster, Shape
from pegel.errors import PegelError
from pegel_broker.monitoring.http.views import readiness
from pegel_broker.node.node import Node
from pegel_controller.config import topic_value


@contextmanager
def _cluster(topics: str, nodes: int = 3) -> Iterator[Cluster]:
    """Stopped nodes that all declare these topics."""
    cluster = Cluster(1, Shape(nodes=nodes, settings={"create.topics": topics}))
    yield cluster
    assert not cluster.problems()
    cluster.close()


def _simulate_until(cluster: Cluster, condition: Callable[[], object]) -> None:
    end = cluster.now + 30
    while not condition():
        assert cluster.now < end
        cluster.scheduler.run_until(cluster.now + 0.005)


def _ready(cluster: Cluster, node_id: int) -> Node:
    """The node, as soon as it is ready."""
    machine = cluster.nodes[node_id]
    machine.start_if_wanted()
    _simulate_until(cluster, lambda: machine.node and machine.node.ready.is_set())
    assert machine.node is not None
    return machine.node


def _shapes(node: Node) -> dict[str, tuple[int, int]]:
    """Partitions and replicas of the topics that the node knows."""
    assert node.broker is not None
    topics = node.broker.image.topics_by_name
    return {name: (len(t.partitions), len(t.partitions[0].replicas)) for name, t in topics.items()}


def _restart(cluster: Cluster, topics: str) -> None:
    machine = cluster.nodes[1]
    machine.kill()
    machine.config = replace(machine.config, settings={"create.topics": topics})
    machine.start()


def test_nodes_that_start_together_create_the_topics_once_on_all_brokers() -> None:
    with _cluster("orders:3:3:compact,spread:3:1") as cluster:
        for machine in cluster.nodes.values():
            machine.start()
        for node_id in cluster.nodes:
            assert _shapes(_ready(cluster, node_id)) == {"orders": (3, 3), "spread": (3, 1)}
        image = cluster.image()
        assert topic_value(image, "orders", "cleanup.policy", {}) == ["compact"]
        assert all(len(p.isr) == 3 for p in image.topics_by_name["orders"].partitions)
        assert {p.leader for p in image.topics_by_name["spread"].partitions} == {1, 2, 3}


@pytest.mark.parametrize("last_declares", [True, False])
def test_a_node_is_ready_without_the_brokers_that_wait_for_it(last_declares: bool) -> None:
    with _cluster("wide:2:2,narrow:1:1", nodes=2) as cluster:
        first, last = cluster.nodes.values()
        controllers = {1: first.config.controllers[1]}
        first.config = replace(first.config, controllers=controllers)
        last.config = replace(last.config, controllers=controllers, roles=frozenset({"broker"}))
        if not last_declares:
            last.config = replace(last.config, settings={})
        node = _ready(cluster, 1)
        assert json.loads(readiness(node.components()).body) == {"ready": True, "missing_topics": 1}
        loop, client, _ = cluster.client("early")
        with pytest.raises(PegelError):  # it must not be created with the defaults
            cluster.complete(loop, client.send("wide", b"v", timeout=0.5), 5.0)
        cluster.complete(loop, client.close(), 5.0)
        assert _shapes(node) == {"narrow": (1, 1)}
        joined = _ready(cluster, 2)
        if not last_declares:
            _simulate_until(cluster, lambda: "wide" in _shapes(joined))
        assert _shapes(joined) == {"wide": (2, 2), "narrow": (1, 1)}


def test_a_topic_that_exists_is_left_alone_and_reported(caplog: pytest.LogCaptureFixture) -> None:
    with _cluster("same:1:1:compact,other:1:1", nodes=1) as cluster:
        _ready(cluster, 1)
        before = cluster.image().topics_by_name["other"].topic_id
        _restart(cluster, "same:1:compact,other:4:2:retention.ms=5,new")
        assert _shapes(_ready(cluster, 1)) == dict.fromkeys(["same", "other", "new"], (1, 1))
        assert cluster.image().topics_by_name["other"].topic_id == before
    (reported,) = (line for line in caplog.messages if "left as it is" in line)
    assert reported == (
        "topic other exists and is left as it is, with 1 partition instead of 4; 1 replica instead "
        "of 2; retention.ms=604800000 instead of 5"
    )


def test_a_topic_that_the_controller_refuses_stops_the_start(
    caplog: pytest.LogCaptureFixture,
) -> None:
    with _cluster("a.b", nodes=1) as cluster:
        _ready(cluster, 1)
        _restart(cluster, "a_b")
        _simulate_until(cluster, lambda: cluster.nodes[1].node)
        _simulate_until(cluster, lambda: cluster.nodes[1].node is None)
    assert "cannot create topic a_b: 'a_b' collides with the topic a.b" in caplog.text
