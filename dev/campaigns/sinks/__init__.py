"""Consumers that fill a database: the manual's recipe, and five loops beside confluent-kafka."""
