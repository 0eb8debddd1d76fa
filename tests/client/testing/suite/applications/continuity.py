"""What kept clients see from one test to the next; run with ``kafka_env=BROKERS``."""

import os
import threading
import time
from contextlib import closing, contextmanager, suppress

import pytest
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

import pegel
from pegel.errors import PegelError, TopicExistsError

BROKERS = os.environ["BROKERS"]
WAIT = 120
twice = pytest.mark.parametrize("turn", range(2))


def new_consumer(group, client_id="kept", **more):
    settings = {"bootstrap.servers": BROKERS, "group.id": group, "client.id": client_id}
    manual = {"auto.offset.reset": "earliest", "enable.auto.commit": False}
    return closing(Consumer(settings | manual | {k.replace("_", "."): v for k, v in more.items()}))


def stored(kafka, topic):
    return [(record.offset, record.value) for record in kafka.read(topic)]


@contextmanager
def serving(topic):
    """Run a member of the group "g"; yield the values that it handles, and its assignments."""
    handled, assignments, stop = [], [], threading.Event()

    def serve():
        with new_consumer("g", heartbeat_interval_ms=200) as consumer:
            consumer.subscribe([topic], on_assign=lambda _, places: assignments.append(places))
            while not stop.is_set():
                if (record := consumer.poll(0.05)) is not None and not record.error():
                    handled.append(record.value())
                    with suppress(KafkaException):  # during a rebalance
                        consumer.commit(message=record, asynchronous=False)

    thread = threading.Thread(target=serve, daemon=True)
    thread.start()
    yield handled, assignments
    stop.set()
    thread.join(WAIT)


@pytest.fixture(scope="class")
def client():
    with pegel.Client(BROKERS) as kept:
        yield kept


class TestKeptClient:
    @twice
    def test_offsets_and_groups_begin_anew(self, kafka, client, turn):
        client.create_topic("orders", partitions=1)
        with pytest.raises(TopicExistsError):
            kafka.topic("orders")
        assert client.send("orders", b"%d" % turn).offset == 0
        with new_consumer("new") as consumer:
            assert consumer.committed([TopicPartition("orders", 0)], WAIT)[0].offset < 0
            consumer.subscribe(["orders"])
            assert consumer.poll(WAIT).offset() == 0
            consumer.commit(asynchronous=False)
            kafka.wait_until_done("new")
        assert stored(kafka, "orders") == [(0, b"%d" % turn)]

    @twice
    def test_its_short_lived_consumers_are_not_kept(self, kafka, client, turn):
        kafka.write("orders", b"1")
        with client.consumer("orders", group="short", offset_reset="earliest") as consumer:
            assert [record.offset for record in consumer.next_batch(WAIT)] == [0]

    @twice
    def test_a_new_worker_gets_only_new_jobs(self, kafka, client, turn):
        def work():
            with pegel.Client(kafka.bootstrap) as own:
                own.work("orders", lambda job: offsets.append(job.offset), group="workers")

        offsets = []
        client.send_many("orders", [b"1", b"2"])
        with kafka.running(work):
            kafka.wait_until_done("workers")
        assert offsets == [0, 1]
        assert not kafka.deliveries.problems

    def test_earlier_records_do_not_count_as_written(self, kafka, client):
        kafka.topic("orders")
        assert len(kafka.deliveries.problems) == 1

    @pytest.mark.parametrize("age_ms", [101, 501, 2001])
    def test_the_time_of_an_event_may_be_before_the_test(self, kafka, client, age_ms):
        client.send("orders", b"1", timestamp=int(time.time() * 1000) - age_ms)
        assert stored(kafka, "orders") == [(0, b"1")]

    @pytest.mark.parametrize(("count", "policy"), [(2, "compact"), (3, ""), (1, "")])
    def test_a_topic_is_what_each_test_asks_for(self, kafka, client, count, policy):
        kafka.topic("shapes", partitions=count, config={"cleanup.policy": policy} if policy else {})
        client.send("shapes", b"1", key=b"key" if policy else None, partition=0)
        assert len(client.admin.describe_topic("shapes").partitions) == count
        assert stored(kafka, "shapes") == [(0, b"1")]

    @twice
    def test_an_open_transaction_ends_with_its_test(self, kafka, client, turn):
        client.send("orders", b"plain")
        producer = Producer(kafka.confluent_kafka(transactional_id=f"open-{turn}"))
        producer.init_transactions(WAIT)
        producer.begin_transaction()
        producer.produce("orders", b"open")
        assert producer.flush(WAIT) == 0
        assert stored(kafka, "orders") == [(0, b"plain")]


class TestKeptTransactions:
    @pytest.fixture(scope="class")
    @staticmethod
    def producer():
        with closing(Producer({"bootstrap.servers": BROKERS, "transactional.id": "kept"})) as kept:
            kept.init_transactions(WAIT)
            yield kept

    @twice
    def test_it_commits_in_each_test(self, kafka, producer, turn):
        producer.begin_transaction()
        producer.produce("payments", b"1")
        producer.commit_transaction(WAIT)
        assert stored(kafka, "payments") == [(0, b"1")]


class TestAssignedConsumer:
    @pytest.fixture(scope="class")
    @staticmethod
    def consumer():
        with new_consumer("assigned") as kept:
            yield kept

    @pytest.mark.parametrize("first", [0, 2, 4])
    def test_its_offsets_continue_and_no_seek_or_commit_is_lost(self, kafka, consumer, first):
        kafka.write("events", b"a", b"b")
        if not first:
            consumer.assign([TopicPartition("events", 0)])
        second = TopicPartition("events", 0, first + 1)
        consumer.commit(offsets=[second], asynchronous=False)
        assert consumer.committed([TopicPartition("events", 0)], WAIT)[0].offset == first + 1
        while consumer.poll(WAIT).offset() != first + 1:
            pass
        consumer.seek(second)
        assert consumer.poll(WAIT).value() == b"b"
        consumer.commit(asynchronous=False)
        kafka.wait_until_done("assigned")
        with new_consumer("other", client_id="new") as other:
            other.assign([TopicPartition("events", 0, 1)])
            assert other.poll(WAIT).value() == b"b"


class TestKeptMember:
    @pytest.fixture(scope="class")
    @staticmethod
    def member(client):
        client.create_topic("bills", partitions=1)
        with serving("bills") as (handled, assignments):
            while not assignments:
                time.sleep(0.01)
            yield handled, assignments

    @pytest.fixture
    def handled(self, member):
        member[0].clear()
        return member[0]

    @twice
    def test_it_reads_once_and_without_joining_again(self, kafka, member, handled, turn):
        kafka.write("bills", b"1", b"2")
        kafka.wait_until_done("g")
        assert (handled, len(member[1])) == ([b"1", b"2"], 1)

    def test_earlier_commits_are_no_evidence(self, kafka, handled):
        with pytest.raises(TimeoutError):
            kafka.wait_until_done("g", timeout=0.5)

    def test_a_snapshot_has_its_offsets(self, kafka, handled):
        kafka.write("bills", b"before")
        kafka.wait_until_done("g")
        with kafka.snapshot():
            kafka.write("bills", b"undone")
            kafka.wait_until_done("g")
        kafka.write("bills", b"after")
        kafka.wait_until_done("g")
        assert handled == [b"before", b"undone", b"after"]
        assert stored(kafka, "bills") == [(0, b"before"), (1, b"after")]

    @pytest.mark.parametrize("value", [b"1", b"2"])
    def test_it_follows_the_narrower_fixture(self, class_kafka, kafka, handled, value):
        class_kafka.write("bills", b"wide")
        kafka.write("bills", value)
        kafka.wait_until_done("g")
        assert handled == [value]

    def test_it_returns_to_the_wider_fixture(self, class_kafka, member):
        class_kafka.wait_until_done("g")
        assert member[0][-3:] == [b"2", b"wide", b"wide"]


class TestTopicOfTheApplication:
    @pytest.fixture(scope="class", autouse=True)
    @staticmethod
    def started(client):
        client.create_topic("prices", partitions=3, config={"cleanup.policy": "compact"})

    @twice
    def test_it_is_empty_and_has_its_settings(self, kafka, client, turn):
        with pytest.raises(PegelError):
            client.send("prices", b"without a key")
        client.send("prices", b"10", key=b"tea", partition=2)
        assert stored(kafka, "prices") == [(0, b"10")]
        config = {one.name: one.value for one in client.admin.describe_config("topic", "prices")}
        assert config["cleanup.policy"] == "compact"
