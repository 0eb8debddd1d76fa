"""Puts a broker of Pegel or Apache Kafka behind a link with a long round trip."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from pegel.config import parse_bootstrap
from pegel.runtime.networks.free_ports import HOST, Ports
from pegel.testing.network import OUTSIDE, FaultyNetwork
from pegel_bench.systems.kafka import KafkaNode
from pegel_bench.systems.targets import Target

_SETTING = "advertised.listeners"


@contextlib.contextmanager
def distant(target: Target, node_id: int, round_trip: float) -> Iterator[None]:
    """Restart the broker, so that clients and followers reach it through a proxy.

    The proxy ends with the block, so the cluster can only be stopped afterwards.

    Raises:
        OSError, ClusterError.
    """
    assert target.cluster is not None
    node = target.cluster.nodes[node_id]
    if isinstance(node, KafkaNode):
        properties, listener = node.properties, "CLIENT"
    else:
        properties, listener = node.data_dir / "server.properties", "PLAINTEXT"
    with Ports() as ports, contextlib.closing(FaultyNetwork()) as network:
        (port,) = ports.find(1)
        network.door(port, node_id, "client", parse_bootstrap(node.client)[0], source=OUTSIDE)
        # Requests get the whole delay: they are small, and the proxy has to store what it delays.
        network.delay(OUTSIDE, node_id, round_trip)
        target.cluster.terminate(node_id)
        kept = [x for x in properties.read_text().splitlines() if not x.startswith(_SETTING)]
        properties.write_text("\n".join([*kept, f"{_SETTING}={listener}://{HOST}:{port}\n"]))
        target.cluster.restart(node_id)
        yield
