"""Benchmarks, fault-injection campaigns and demos for any Kafka-compatible cluster."""
