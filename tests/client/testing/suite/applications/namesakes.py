"""Kept and new clients with their library's default id; run with ``kafka_env=BROKERS``."""

import os
from contextlib import closing

import pytest
from confluent_kafka import Consumer
from confluent_kafka.admin import AdminClient

SETTINGS = {"bootstrap.servers": os.environ["BROKERS"]}


def new_consumer(group):
    consumer = Consumer(SETTINGS | {"group.id": group, "auto.offset.reset": "earliest"})
    consumer.subscribe(["orders"])
    return closing(consumer)


def next_record(consumer):
    while (record := consumer.poll(60)).error():
        pass
    consumer.commit(message=record, asynchronous=False)
    return record.offset(), record.value()


@pytest.fixture(scope="module")
def kept():
    with new_consumer("kept") as consumer:
        yield consumer


@pytest.mark.parametrize("turn", range(4))
def test_only_the_kept_consumer_continues(kafka, kept, turn):
    if turn == 2:  # The kept consumer returns to the bootstrap address, as a new one would.
        kafka.broker(1).kill()
        kafka.heal()
    kafka.write("orders", b"%d" % turn)
    assert next_record(kept) == (turn, b"%d" % turn)
    with new_consumer("new") as new:
        offset, value = next_record(new)
    assert value == b"%d" % turn
    assert offset == (turn if turn == 2 else 0)  # After a fault, only the id tells them apart.


def test_an_earlier_tests_topic_is_not_listed(kafka, kept):
    admins = [AdminClient(SETTINGS), AdminClient({"bootstrap.servers": kafka.bootstrap})]
    assert [list(admin.list_topics(timeout=60).topics) for admin in admins] == [[], []]
    kafka.topic("orders")
    assert [list(admin.list_topics(timeout=60).topics) for admin in admins] == [["orders"]] * 2
