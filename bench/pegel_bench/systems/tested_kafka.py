"""Apache Kafka as the shared cluster of a test suite: ``pytest --kafka-version 4.1.0``.

The fixture finds it through the entry point ``pegel.testing.clusters``, and does not depend on this
package.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NoReturn

from pegel.errors import PegelError
from pegel.testing import ClusterError
from pegel_bench.load.blocking_client import BlockingClient
from pegel_bench.systems.kafka import KafkaCluster

_HEAP = "512m"
# A killed leader is replaced when its session expires: by default, after nine seconds.
_SETTINGS = {"broker.session.timeout.ms": "3000", "broker.heartbeat.interval.ms": "500"}


class TestedKafka(KafkaCluster):
    """Adds what the fixture needs from a cluster beyond the methods for benchmarks."""

    __test__ = False  # prevents pytest from collecting the class because of its name

    def __init__(self, version: str, brokers: int, settings: Mapping[str, str]) -> None:
        super().__init__(brokers, _SETTINGS | dict(settings), _HEAP, version=version)

    def is_running(self, node_id: int) -> bool:
        """Whether the node's process exists, paused or not."""
        return self.nodes[node_id].alive

    def is_whole(self) -> bool:
        """Whether every replica has caught up with its leader, according to each broker."""
        for node in self.nodes.values():
            client = BlockingClient(node.client, timeout=2.0)
            try:
                if client.broker_count() < len(self.nodes) or not client.all_in_sync():
                    return False
            except (OSError, PegelError):
                return False
            finally:
                client.close()
        return True

    def heal(self) -> None:
        """Nothing to do: only processes can be broken."""

    def heal_disk(self, node_id: int) -> None:
        """Nothing to do: disks cannot be broken."""

    def fill_disk(self, node_id: int) -> None:
        """Not supported. Raises ClusterError."""
        _unable("filling a disk is not supported with Apache Kafka")

    def hang_disk(self, node_id: int) -> None:
        """Not supported. Raises ClusterError."""
        _unable("making a disk hang is not supported with Apache Kafka")

    def cut(self, one: int, other: int) -> None:
        """Not supported. Raises ClusterError."""
        _unable("cutting a link between brokers is not supported with Apache Kafka")

    def slow(self, one: int, other: int, seconds: float) -> None:
        """Not supported, except to restore the normal speed. Raises ClusterError."""
        if seconds:
            _unable("slowing down a link between brokers is not supported with Apache Kafka")


def _unable(text: str) -> NoReturn:
    raise ClusterError(text)
