"""Sequences of requests to Apache Kafka and to Pegel, whose responses are compared."""
