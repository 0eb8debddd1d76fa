"""A producer commits the offsets of a kept consumer; run with ``kafka_env=BROKERS``."""

from contextlib import closing

import pytest
from confluent_kafka import Producer, TopicPartition
from continuity import BROKERS, WAIT, new_consumer

ORDERS = TopicPartition("orders", 0)


@pytest.fixture(scope="module", params=["subscribed", "assigned"])
def clients(request):
    settings = {"bootstrap.servers": BROKERS, "transactional.id": request.param}
    with (
        closing(Producer(settings)) as producer,
        new_consumer(request.param, client_id=request.param) as consumer,
    ):
        producer.init_transactions(WAIT)
        yield request.param, producer, consumer


@pytest.mark.parametrize("turn", range(2))
def test_the_commit_covers_only_what_was_read(kafka, clients, turn):
    group, producer, consumer = clients
    kafka.write("orders", b"1", b"2")
    if not turn and group == "subscribed":
        consumer.subscribe(["orders"])
    elif not turn:
        consumer.assign([ORDERS])
    for value in (b"1", b"2"):
        assert consumer.poll(WAIT).value() == value
        with pytest.raises(TimeoutError):
            kafka.wait_until_done(group, timeout=0.2)
        producer.begin_transaction()
        metadata = consumer.consumer_group_metadata()
        producer.send_offsets_to_transaction(consumer.position([ORDERS]), metadata, WAIT)
        producer.commit_transaction(WAIT)
    kafka.wait_until_done(group)
