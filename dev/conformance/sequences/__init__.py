"""Random sequences of requests, sent to Apache Kafka and to Pegel at the same time."""
