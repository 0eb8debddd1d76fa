"""The types of the pytest fixture ``kafka``."""

from pegel.runtime import entry_points

__all__ = ["Kafka", "Snapshot", "Topic"]

_fixture = entry_points.load("pegel.testing.suite", "kafka")
Kafka = _fixture.Kafka
Snapshot = _fixture.Snapshot
Topic = _fixture.Topic
