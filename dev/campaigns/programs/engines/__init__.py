"""Runs Apache Flink and Apache Spark against Pegel while brokers fail."""
