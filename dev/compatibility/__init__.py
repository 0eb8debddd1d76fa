"""Our client with old and new releases of Apache Kafka: what works, and what is rejected."""
