"""Pairs of tests, of which the first leaves something behind; run with ``kafka_env=BROKERS``."""

import os

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

SETTINGS = {"bootstrap.servers": os.environ["BROKERS"]}
LINGERING = Producer(SETTINGS | {"linger.ms": 200_000, "enable.idempotence": True})
LINGERING.list_topics(timeout=120)  # as some libraries do, before any test has begun
left = {}


def values(kafka):
    return [record.value for record in kafka.read("orders")]


def send(producer, value):
    producer.produce("orders", value)
    assert producer.flush(60) == 0


def test_leaves_records(kafka):
    send(LINGERING, b"first")
    kafka.delay("Metadata", 200, times=100)
    left["own"], left["asking"] = Producer(kafka.confluent_kafka()), Producer(SETTINGS)
    for producer in (LINGERING, *left.values()):
        producer.produce("orders", b"late")


def test_gets_none_of_them(kafka):
    kafka.topic("orders")
    assert left["own"].flush(0.2) == 1
    assert left.pop("asking").flush(60) == 0
    send(LINGERING, b"second")
    send(LINGERING, b"third")
    assert values(kafka) == [b"second", b"third"]


def test_creates_a_topic_that_a_kept_client_has_just_asked_for(kafka):
    LINGERING.list_topics("raced", timeout=60)
    kafka.topic("raced", partitions=3, config={"retention.ms": -1})
    kafka.write("raced", b"1", partition=2)
    assert [record.partition for record in kafka.read("raced")] == [2]


def test_writes_without_the_fixture():
    send(LINGERING, b"outside")


def test_begins_empty_and_returns_to_a_snapshot(kafka):
    send(LINGERING, b"before")
    with kafka.snapshot():
        send(LINGERING, b"undone")
    send(LINGERING, b"after")
    assert values(kafka) == [b"before", b"after"]


@pytest.mark.parametrize("value", [b"1", b"2"])
def test_a_forgotten_member_takes_nothing_from_a_new_one(kafka, value):
    kafka.write("orders", value)
    settings = SETTINGS | {"group.id": "g", "auto.offset.reset": "earliest"}
    consumer = left[value] = Consumer(settings)
    consumer.subscribe(["orders"])
    assert consumer.poll(60).value() == value


@pytest.mark.parametrize(("count", "offsets"), [(1, [0]), (3, [1, 2, 3])])
def test_a_consumer_of_the_latest_records_misses_none(kafka, count, offsets):
    kafka.write("orders", *[b"%d" % number for number in range(count)])
    if "latest" not in left:

        def rewind_once(consumer, partitions):
            if left.pop("is_new", False):
                partitions[0].offset = 0
                consumer.assign(partitions)

        left.update(is_new=True, latest=Consumer(SETTINGS | {"group.id": "latest"}))
        left["latest"].subscribe(["orders"], on_assign=rewind_once)
    assert [left["latest"].poll(60).offset() for _ in range(count)] == offsets
    left["latest"].commit(asynchronous=False)
    kafka.wait_until_done("latest")


@pytest.mark.parametrize("value", [b"1", b"2"])
def test_a_position_in_an_earlier_test_leads_to_the_first_record(kafka, value):
    if "seeking" not in left:
        left["seeking"] = Consumer(SETTINGS | {"group.id": "seeking", "client.id": "seeking"})
    consumer, start = left["seeking"], TopicPartition("events", 0, 0)
    kafka.write("events", value)
    consumer.assign([start])
    record = consumer.poll(60)
    assert record.value() == value
    assert consumer.get_watermark_offsets(start, 60) == (record.offset(), record.offset() + 1)


class TestMixedScopes:
    def test_wide(self, class_kafka):
        send(LINGERING, b"wide")

    def test_both(self, class_kafka, kafka):
        send(LINGERING, b"narrow")
        assert (values(class_kafka), values(kafka)) == ([b"wide"], [b"narrow"])

    def test_wide_again(self, class_kafka):
        send(LINGERING, b"again")
        assert values(class_kafka) == [b"wide", b"again"]
