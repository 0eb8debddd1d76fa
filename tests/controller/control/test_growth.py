"""Topics get the replicas that they lack only because brokers had not joined yet."""

import pytest

from pegel.protocol.errors import ErrorCode
from pegel_controller.config.resolution import describe_broker_config
from pegel_controller.metadata.records import Capacity
from tests.controller.control.harness import Harness, take_over

OFFSETS, TRANSACTIONS = "__consumer_offsets", "__transaction_state"


def join(h, *brokers, settings=(), **more):
    for broker in brokers:
        h.start(broker, **more)
        h.heartbeat(broker, replication=settings)


def settle(h, seconds=6):
    """Let time pass while all new replicas catch up."""
    for _ in range(seconds * 2):
        h.let_pass(0.5, *(b for b, state in h.image.brokers.items() if not state.fenced))
        for name, topic in h.image.topics_by_name.items():
            for number, p in enumerate(topic.partitions):
                if p.adding:
                    assert not h.alter({*p.isr, *p.adding}, name, number)


def shape(h, topic="t"):
    state = h.image.topics_by_name[topic]
    (replicas,) = {len(p.replicas) for p in state.partitions}
    return replicas, h.controller.proposed.policy(state.topic_id)[0]


@pytest.fixture
def h():
    harness = Harness()
    join(harness, 1)
    return harness


@pytest.mark.parametrize(
    ("brokers", "expected"), [(1, (1, 1)), (2, (2, 1)), (3, (3, 2)), (5, (3, 2))]
)
def test_the_default_follows_the_brokers_that_belong_to_the_cluster(h, brokers, expected):
    others = range(2, brokers + 1)
    join(h, *others)
    for broker in others:
        h.kill(broker)
    h.create("t", 2, -1)
    assert shape(h) == expected
    reported = describe_broker_config(h.image, 1, {})["default.replication.factor"]
    assert reported.value == str(expected[0])


def test_topics_grow_with_the_cluster_unless_their_replicas_were_chosen(h):
    h.create("t", 20, -1)
    h.create("own-minimum", 1, -1, min_insync_replicas="1")
    h.create("chosen", 1, 1)
    h.create(OFFSETS, 5, 1)
    h.create(TRANSACTIONS, 5, 1, min_insync_replicas="1")
    join(h, 2)
    settle(h)
    assert shape(h) == shape(h, OFFSETS) == shape(h, TRANSACTIONS) == (2, 1)
    take_over(h)
    join(h, 3, 4)
    settle(h)
    assert shape(h) == shape(h, OFFSETS) == shape(h, TRANSACTIONS) == (3, 2)
    assert (shape(h, "own-minimum"), shape(h, "chosen")) == ((3, 1), (1, 1))


def test_the_minimum_rises_only_when_every_partition_has_its_replicas(h):
    h.create("t", 2, -1)
    join(h, 2, 3)
    h.let_pass(0.5, 1, 2, 3)
    topic_id = h.image.topics_by_name["t"].topic_id
    for number, minimum in enumerate((1, 2)):
        assert not h.alter((1, 2, 3), number=number)
        assert h.controller.proposed.policy(topic_id)[0] == minimum


@pytest.mark.parametrize("topic", ["t", OFFSETS])
def test_replicas_that_an_operator_removes_do_not_come_back(h, topic):
    h.create(topic, 1, -1)
    join(h, 2)
    settle(h)
    assert not h.move((1,), topic)
    join(h, 3)
    settle(h)
    assert shape(h, topic) == (1, 1)


def test_the_settings_of_brokers_count_if_the_controller_has_none():
    h = Harness()
    settings = ("default.replication.factor", "2"), ("offsets.topic.replication.factor", "1")
    join(h, 1, settings=settings)
    assert h.create("t", 1, -1).error == ErrorCode.INVALID_REPLICATION_FACTOR
    h.create(OFFSETS, 1, 1)
    join(h, 2, 3, settings=settings)
    h.create("t", 1, -1)
    settle(h)
    assert (shape(h), shape(h, OFFSETS)) == ((2, 1), (1, 1))


def test_nothing_grows_while_a_broker_of_0_8_0_runs(h):
    h.create(OFFSETS, 1, 1)
    h.start(2)
    join(h, 3)
    settle(h)
    assert shape(h, OFFSETS) == (1, 1)
    h.heartbeat(2, replication=())
    settle(h)
    assert shape(h, OFFSETS) == (3, 2)


def test_new_replicas_go_to_other_racks_and_to_brokers_with_room():
    h = Harness()
    join(h, 1, rack="a")
    h.create("t", 2, -1)
    h.start(2, rack="a")  # nothing grows until this broker has declared its settings
    join(h, 3, rack="b")
    join(h, 4, rack="c", capacity=Capacity(1))
    h.heartbeat(2, replication=())
    settle(h)
    assert [sorted(h.partition("t", n).replicas) for n in (0, 1)] == [[1, 3, 4], [1, 2, 3]]
    assert h.partition("t", 1).stand_ins == (2,)
