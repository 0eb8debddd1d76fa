"""Each fault of the fixture ``kafka``, as the code under test meets it."""

from __future__ import annotations

from collections.abc import Callable

import pytest
from confluent_kafka import Producer

import pegel
from pegel.testing.suite.kafka import Kafka
from pegel.testing.suite.shared_cluster.home import SharedClusterError

pytestmark = pytest.mark.process


def values(kafka: Kafka, topic: str) -> list[bytes | None]:
    return [record.value for record in kafka.read(topic)]


@pytest.mark.nightly
def test_a_killed_leader_is_replaced_and_comes_back(kafka: Kafka) -> None:
    topic = kafka.topic("orders")
    with pegel.Client(**kafka.pegel()) as client:
        client.send(topic, b"before")
        leader = kafka.leader(topic)
        first = leader.id
        with leader.kill():
            client.send(topic, b"meanwhile")
            assert leader.id != first
        client.send(topic, b"after")
    assert values(kafka, topic) == [b"before", b"meanwhile", b"after"]


def test_the_next_requests_fail_and_are_repeated_by_a_client_that_does_so(kafka: Kafka) -> None:
    topic = kafka.topic("orders")
    producer = Producer(kafka.confluent_kafka(enable_idempotence=True))
    errors: list[object] = []
    with kafka.fail("Produce", "NOT_LEADER_OR_FOLLOWER", times=2):
        producer.produce(topic, b"1", on_delivery=lambda error, _: errors.append(error))
        assert producer.flush(60) == 0
    kafka.fail("Produce", "TOPIC_AUTHORIZATION_FAILED")
    producer.produce(topic, b"2", on_delivery=lambda error, _: errors.append(error))
    producer.flush(60)
    assert errors[0] is None
    assert errors[1].name() == "TOPIC_AUTHORIZATION_FAILED"
    assert values(kafka, topic) == [b"1"]


@pytest.mark.ci
def test_a_lost_answer_doubles_what_is_not_idempotent(kafka: Kafka) -> None:
    topic = kafka.topic("orders")
    for idempotent, value in ((True, b"once"), (False, b"twice")):
        with (
            pegel.Client(**kafka.pegel()) as client,
            client.producer(idempotent=idempotent) as producer,
        ):
            kafka.lose_answer("Produce")
            producer.send(topic, value)
    assert values(kafka, topic) == [b"once", b"twice", b"twice"]
    (found,) = kafka.deliveries.problems
    assert "'twice' is there 2 times, at 1 and 2" in str(found)
    assert kafka.deliveries.acknowledged == [b"once", b"twice"]


@pytest.mark.ci
def test_something_happens_while_a_request_is_on_its_way(kafka: Kafka) -> None:
    topic = kafka.topic("orders")
    happened = []
    kafka.during("Produce", lambda: happened.append(values(kafka, topic)))
    with pegel.Client(**kafka.pegel()) as client:
        client.send(topic, b"1")
    assert happened == [[]]


def test_a_broker_that_is_cut_off_is_silent_until_it_is_not(kafka: Kafka) -> None:
    topic = kafka.topic("orders")
    with pegel.Client(**kafka.pegel()) as client:
        client.send(topic, b"1")
        for fault in (kafka.leader(topic).cut, lambda: kafka.leader(topic).slow(60)):
            with fault(), pytest.raises(pegel.PegelError):
                client.send(topic, b"2", timeout=0.3)
        client.send(topic, b"3")


@pytest.mark.ci
def test_a_consumer_outlives_a_rebalance_and_a_lost_session(kafka: Kafka) -> None:
    topic = kafka.topic("orders")
    with pegel.Client(**kafka.pegel()) as client:
        events: list[str] = []
        with client.consumer(
            topic,
            group="billing",
            offset_reset="earliest",
            heartbeat_interval=0.05,
            on_assigned=lambda _: events.append("assigned"),
            on_lost=lambda _: events.append("lost"),
        ) as consumer:
            topic.write(b"1")
            assert next(iter(consumer)).value == b"1"
            with kafka.rebalance("billing"), kafka.expire_session("billing"):
                topic.write(b"2")
            while "lost" not in events or events[-1] != "assigned":
                consumer.next_batch(timeout=0.1)


@pytest.mark.ci
def test_retention_deletes_what_was_not_read(kafka: Kafka) -> None:
    topic = kafka.topic("orders")
    topic.write(b"old")
    kafka.expire_records(topic)
    topic.write(b"new")
    assert values(kafka, topic) == [b"new"]


@pytest.mark.ci
def test_what_a_broker_without_links_acknowledges_alone_is_lost(kafka: Kafka) -> None:
    topic = kafka.topic("orders")
    with (
        pegel.Client(**kafka.pegel()) as client,
        client.producer(acks=1, idempotent=False) as careless,
    ):
        while not kafka.deliveries.lost:  # if it stood still for longer than its lease it refuses
            with kafka.leader(topic).cut_link():
                careless.send(topic, b"10 euros", timeout=120)
                client.send(topic, b"20 euros", timeout=120)  # by then another one leads
                # The one before still answers readers, and has never heard of it.
                assert b"20 euros" in values(kafka, topic)
    (lost,) = kafka.deliveries.lost
    assert "'10 euros' was acknowledged by its leader alone" in str(lost)
    assert "cut off from all others" in str(lost)
    assert b"20 euros" in values(kafka, topic)


@pytest.mark.nightly
@pytest.mark.parametrize("fault", ["fill_disk", "hang_disk"])
def test_another_broker_leads_where_a_disk_is_of_no_use(kafka: Kafka, fault: str) -> None:
    topic = kafka.topic("orders")
    with pegel.Client(**kafka.pegel()) as client:
        client.send(topic, b"0")
        leader = kafka.leader(topic)
        first = leader.id
        with getattr(leader, fault)():
            written = 1
            while leader.id == first:
                client.send(topic, b"%d" % written, timeout=120)
                written += 1
    assert len(kafka.read(topic)) == written


@pytest.mark.ci
def test_a_week_later_retention_has_deleted_what_it_does_not_keep(kafka: Kafka) -> None:
    kafka.topic("orders", config={"retention.ms": 3 * 86_400_000})
    kafka.topic("bills")
    kafka.topic("customers", config={"cleanup.policy": "compact"})
    with pegel.Client(**kafka.pegel()) as client:
        for topic in ("orders", "bills", "customers"):
            client.send(topic, b"old", key=b"k")
        client.admin.alter_group_offsets("billing", {("bills", 0): 1})
        kafka.jump_time(5 * 86_400)
        assert [values(kafka, t) for t in ("orders", "bills")] == [[], [b"old"]]
        kafka.jump_time(8 * 86_400)
        assert [values(kafka, t) for t in ("bills", "customers")] == [[], [b"old"]]
        assert not client.admin.group_offsets("billing")


@pytest.mark.ci
def test_what_is_over_at_once_may_have_a_block_too(kafka: Kafka) -> None:
    assert kafka.coordinator("billing").id in {1, 2, 3}, "its consumer may start later"
    kafka.write("orders", b"old")
    with pegel.Client(**kafka.pegel()) as client:
        client.admin.alter_group_offsets("billing", {("orders", 0): 0})
        with kafka.expire_session("billing"), kafka.jump_time(1):
            assert values(kafka, "orders") == [b"old"]
        assert "no members" in kafka.warnings.pop()
        with kafka.expire_records("orders"):
            assert not values(kafka, "orders")
        with kafka.leader("orders").restart() as fault:
            client.send("orders", b"new")
        assert "shut down" in fault.text
    assert values(kafka, "orders") == [b"new"]


@pytest.mark.ci
@pytest.mark.parametrize(
    ("mistake", "told"),
    [
        (
            lambda kafka: kafka.leader("order").kill(),
            "there is no topic 'order'; this test has 'bills', 'orders'",
        ),
        (
            lambda kafka: kafka.leader("orders", 3).cut(),
            "topic 'orders' has only partition 0, not 3",
        ),
        (
            lambda kafka: kafka.rebalance("billing"),
            "there is no group 'billing'; this test has 'bill'",
        ),
        (
            lambda kafka: kafka.expire_session("billing"),
            "there is no group 'billing'; this test has 'bill'",
        ),
        (
            lambda kafka: kafka.coordinator("billing").kill(),
            "there is no group 'billing'; this test has 'bill'",
        ),
        (lambda kafka: kafka.broker(9).kill(), "there is no broker 9; the brokers are 1, 2, 3"),
        (
            lambda kafka: kafka.broker(1).cut_link(to=9),
            "there is no broker 9; the brokers are 1, 2, 3",
        ),
        (lambda kafka: kafka.broker(9).cut(), "there is no broker 9; the brokers are 1, 2, 3"),
    ],
)
def test_a_mistake_is_told_in_the_names_of_the_test_and_at_its_line(
    kafka: Kafka, mistake: Callable[[Kafka], object], told: str
) -> None:
    kafka.topic("orders")
    kafka.topic("bills")
    with pegel.Client(**kafka.pegel()) as client:
        client.admin.alter_group_offsets("bill", {("orders", 0): 0})
    with pytest.raises((pegel.PegelError, SharedClusterError)) as caught:
        mistake(kafka)
    assert str(caught.value).startswith(told)
    assert str(caught.traceback.filter(caught)[-1].path) == __file__
