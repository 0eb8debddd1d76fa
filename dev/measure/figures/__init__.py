"""Measures the published comparison with Apache Kafka, and writes its tables and its plot."""
