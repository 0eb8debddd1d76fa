"""Tests whose clients are created once, with each library; run with ``kafka_env=BROKERS``."""

import asyncio
import os
import queue
import threading
import time
from contextlib import closing, contextmanager

import aiokafka
import confluent_kafka
import pytest
from kafka import KafkaConsumer, KafkaProducer, TopicPartition

import pegel
from pegel.protocol.api_keys import ApiKey

BROKERS = os.environ["BROKERS"]
WAIT = 120
leaders = []
LIBRARIES = ["confluent", "kafka_python", "aiokafka", "pegel"]
rounds = pytest.mark.parametrize("round_", ["first", "second", "killed", "later", "last"])


@contextmanager
def started(create):
    """Run a client of aiokafka in a loop that outlives the tests."""
    loop = asyncio.new_event_loop()
    threading.Thread(target=loop.run_forever, daemon=True).start()

    def run(work):
        return asyncio.run_coroutine_threadsafe(work, loop).result(WAIT)

    async def start():
        return await create().__aenter__()

    client = run(start())
    try:
        yield client, run
    finally:
        run(client.stop())


@pytest.fixture(scope="module", params=[f"{n}:{acks}" for n in LIBRARIES for acks in (0, -1)])
def send(request):
    library, acks = request.param.split(":")
    acks, is_safe = int(acks), acks != "0"
    settings = {"bootstrap_servers": BROKERS, "acks": acks, "enable_idempotence": is_safe}
    if library == "confluent":
        producer = confluent_kafka.Producer({k.replace("_", "."): v for k, v in settings.items()})
        yield lambda value: (producer.produce("orders", value), producer.flush(WAIT))
        producer.close()
    elif library == "kafka_python":
        with closing(KafkaProducer(**settings)) as producer:
            yield lambda value: producer.send("orders", value).get(WAIT)
    elif library == "aiokafka":
        with started(lambda: aiokafka.AIOKafkaProducer(**settings)) as (producer, run):
            yield lambda value: run(producer.send_and_wait("orders", value))
    else:
        with pegel.Client(BROKERS) as client, client.producer(acks="all" if acks else 0) as own:
            yield lambda value: own.send("orders", value)


@rounds
def test_a_producer(kafka, send, round_, request):
    if round_ != "second":
        kafka.topic("orders", partitions=3)
    if round_ == "killed" and ":-1" in request.node.name:  # acks=0 may lose records then
        kafka.leader("orders").kill()
    values = [f"{round_} {number}".encode() for number in range(4)]
    for value in values:
        send(value)
    while len(records := kafka.read("orders")) < len(values):  # nothing waits for acks=0
        pass
    assert sorted(record.value for record in records) == values


@pytest.fixture(scope="module")
def refreshing():
    with pegel.Client(BROKERS, options=pegel.ClientOptions(metadata_max_age=0.05)) as client:
        yield client


@pytest.mark.parametrize("value", [b"1", b"2"])
def test_pegel_writes_after_a_refresh_without_its_topic(kafka, refreshing, value):
    if value == b"1":
        kafka.topic("orders")
    while value == b"2" and kafka.proxy.asked[ApiKey.METADATA] < 3:
        time.sleep(0.01)
    refreshing.send("orders", value)
    assert [record.value for record in kafka.read("orders")] == [value]


def poll_confluent(kind):
    protocol = {"group.protocol": kind} if kind == "consumer" else {"heartbeat.interval.ms": 200}
    settings = {"bootstrap.servers": BROKERS, "group.id": "g", "auto.offset.reset": "earliest"}
    with closing(confluent_kafka.Consumer(settings | protocol)) as consumer:
        if kind == "assign":
            consumer.assign([confluent_kafka.TopicPartition("orders", 0)])
        else:
            consumer.subscribe(["orders"])
        while True:
            yield [one.value() for one in consumer.consume(10, 0.1)]


def python_settings(kind):
    group = {} if kind == "assign" else {"group_id": "g", "heartbeat_interval_ms": 200}
    return {"bootstrap_servers": BROKERS, "auto_offset_reset": "earliest", **group}


def poll_kafka_python(kind):
    with closing(KafkaConsumer(**python_settings(kind))) as consumer:
        if kind == "assign":
            consumer.assign([TopicPartition("orders", 0)])
        else:
            consumer.subscribe(["orders"])
        while True:
            yield [one.value for some in consumer.poll(100).values() for one in some]


def poll_aiokafka(kind):
    with started(lambda: aiokafka.AIOKafkaConsumer("orders", **python_settings(kind))) as running:
        consumer, run = running
        while True:
            found = run(consumer.getmany(timeout_ms=100))
            yield [one.value for some in found.values() for one in some]


def poll_pegel(kind):
    group = {} if kind == "assign" else {"group": "g", "group_protocol": kind}
    with pegel.Client(BROKERS) as client:
        consumer = client.consumer("orders", offset_reset="earliest", **group)
        while True:
            yield [one.value for one in consumer.next_batch(0.1) or ()]


READERS = [f"{name}:{kind}" for name in LIBRARIES for kind in ("classic", "assign")]


@pytest.fixture(scope="module", params=[*READERS, "confluent:consumer", "pegel:consumer", ":work"])
def receive(request):
    library, kind = request.param.split(":")
    received, stop = queue.Queue(), threading.Event()

    def read():
        if kind == "work":
            with pegel.Client(BROKERS) as client:
                client.work("orders", lambda job: received.put(job.value), group="g", stop=stop)
            return
        with closing(globals()[f"poll_{library}"](kind)) as polls:
            while not stop.is_set():
                for value in next(polls):
                    received.put(value)

    def get():
        if thread.ident is None:
            thread.start()
        return received.get(timeout=WAIT)

    thread = threading.Thread(target=read, daemon=True)
    yield get
    stop.set()
    thread.join(WAIT)
    assert received.empty()


@rounds
def test_a_consumer(kafka, receive, round_):
    values = [f"{round_} {number}".encode() for number in range(len(round_))]
    kafka.topic("orders")
    if round_ == "killed":
        kafka.leader("orders").kill()
    if round_ == "last":  # the consumer loses the connection on which it had its position
        kafka.broker(leaders[-1]).kill()
    kafka.write("orders", *values)
    leaders.append(kafka.leader("orders").id)
    assert [receive() for _ in values] == values
