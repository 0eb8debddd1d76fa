"""``pegel exporter``: Prometheus metrics of any Kafka-compatible cluster, as its clients see it.

Uses the metric names of the popular ``kafka_exporter``, so that its dashboards work unchanged, and
adds lag in seconds and the time until a group has caught up.
"""
