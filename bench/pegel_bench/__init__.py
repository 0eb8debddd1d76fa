"""Benchmarks, fault-injection campaigns and demos for any Kafka-compatible cluster."""

from pegel import _aliases
from pegel_bench import _former_names

_aliases.install(__name__, _former_names.MOVED, {})
