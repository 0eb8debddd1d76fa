"""One small interface for other clients, so that each scenario is written once.

The clients are unmodified, and only their public interfaces are used.
"""

from __future__ import annotations

from collections.abc import Callable

from tests.system.interop.drivers.aiokafka import AioKafka
from tests.system.interop.drivers.confluent import Confluent
from tests.system.interop.drivers.interface import Driver, Pair, Received
from tests.system.interop.drivers.kafka_python import KafkaPython

__all__ = ["DRIVERS", "Driver", "Pair", "Received"]

DRIVERS: dict[str, Callable[[str], Driver]] = {
    "confluent": Confluent,
    "kafka_python": KafkaPython,
    "aiokafka": AioKafka,
}
