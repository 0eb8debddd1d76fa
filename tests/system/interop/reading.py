"""Reading with librdkafka."""

from __future__ import annotations

from confluent_kafka import Consumer, KafkaError

MOVING = {
    KafkaError.NOT_COORDINATOR,
    KafkaError.COORDINATOR_NOT_AVAILABLE,
    KafkaError.COORDINATOR_LOAD_IN_PROGRESS,
}


def read_values(reader: Consumer, count: int, patience: float = 180.0) -> list[bytes]:
    """The next ``count`` values; any error ends it, except that the coordinator is moving."""
    found: list[bytes] = []
    while len(found) < count:
        message = reader.poll(patience)
        assert message is not None
        error = message.error()
        if error is None:
            found.append(message.value())
        else:  # librdkafka reports it, and retries
            assert error.code() in MOVING, error
    return found
