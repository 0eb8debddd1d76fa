"""Tests that create their clients from the variable ``BROKERS``, and never close them."""

import asyncio
import os
import time

import pytest
from confluent_kafka import Consumer, Producer

import pegel
from pegel.protocol.api_keys import ApiKey

left = {}


def settings(client_id):
    return {"bootstrap.servers": os.environ["BROKERS"], "client.id": client_id}


def now_ms():
    return int(time.time() * 1000)


@pytest.mark.parametrize("value", [b"1", b"2"])
def test_a_new_producer_chooses_a_recent_timestamp(kafka, value):
    producer = left["producer", value] = Producer(settings("stamping"))
    producer.produce("orders", value, timestamp=left.setdefault("timestamp", now_ms()))
    assert producer.flush(60) == 0
    assert [record.value for record in kafka.read("orders")] == [value]


@pytest.mark.parametrize("value", [b"1", b"2"])
def test_a_new_member_keeps_all_partitions(kafka, value):
    kafka.topic("bills", partitions=2)
    group = {"group.id": "g", "auto.offset.reset": "earliest", "heartbeat.interval.ms": 50}
    consumer = Consumer(settings("billing") | group)
    consumer.subscribe(["bills"])
    while not consumer.assignment():
        consumer.poll(0.05)
    kafka.write("bills", value)
    assert consumer.poll(60).value() == value
    forgotten = left.setdefault("member", consumer)
    for _ in range(0 if forgotten is consumer else 30):
        forgotten.poll(0.05)
        consumer.poll(0.05)
        assert len(consumer.assignment()) == 2
    if forgotten is not consumer:  # or their last commits would hold up the end of the process
        consumer.close()
        forgotten.close()


def test_ends_while_a_write_is_under_way(kafka):
    kafka.topic("slow")
    kafka.delay("Produce", 200)
    left["slow"] = Producer(settings("slow"))
    left["slow"].produce("slow", b"late")
    while not kafka.proxy.asked[ApiKey.PRODUCE]:
        left["slow"].poll(0.01)


def test_ends_during_an_outage(kafka):
    """This producer runs only while a test runs its loop, as if it waited long between attempts."""

    async def send():
        options = pegel.ClientOptions(client_id="cut-off")
        producer = pegel.AsyncClient(os.environ["BROKERS"], options=options).producer()
        await producer.send("orders", b"early")
        kafka.broker(1).kill()
        return asyncio.ensure_future(producer.send("orders", b"late", timestamp=now_ms()))

    kafka.topic("orders")
    left["loop"] = asyncio.new_event_loop()
    left["cut off"] = left["loop"].run_until_complete(send())


def test_a_retry_that_is_acknowledged_is_stored(kafka):
    kafka.topic("orders")
    left["loop"].run_until_complete(left["cut off"])
    assert [record.value for record in kafka.read("orders")] == [b"late"]
