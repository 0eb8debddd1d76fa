# Type checkers cannot tell which add-on is installed.
from pegel_addons.fixture.suite.kafka import Kafka, Snapshot, Topic

__all__ = ["Kafka", "Snapshot", "Topic"]
