"""The types of the pytest fixture ``kafka``."""

from pegel.runtime import addons

__all__ = ["Kafka", "Snapshot", "Topic"]

_load = addons.named("fixture").fixture_types
assert _load is not None
_types = _load()
Kafka = _types["Kafka"]
Snapshot = _types["Snapshot"]
Topic = _types["Topic"]
