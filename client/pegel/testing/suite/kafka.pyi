# Type checkers cannot follow an entry point.
from pegel_addons.fixture.suite.kafka import Kafka, Snapshot, Topic

__all__ = ["Kafka", "Snapshot", "Topic"]
