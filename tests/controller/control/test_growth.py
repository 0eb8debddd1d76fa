"""A number of replicas that nobody has chosen follows the brokers of the cluster."""

import pytest

from pegel.protocol.errors import ErrorCode
from pegel_controller.config.resolution import describe_broker_config
from pegel_controller.control.growth import shrinkable_topics
from pegel_controller.metadata.records import Capacity
from pegel_controller.rpc import messages as m
from pegel_controller.rpc.reassignment_messages import (
    AlterReassignmentsRequest,
    ReassignablePartition,
)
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


def test_nothing_grows_until_each_broker_has_declared_its_settings(h):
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


def cordon(h, broker):
    h.commit(
        h.controller.alter_reassignments(h.now, AlterReassignmentsRequest((), cordoned=broker))
    )


def drain(h, broker):
    cordon(h, broker)
    for name in shrinkable_topics(h.controller.proposed):
        for number, p in enumerate(h.image.topics_by_name[name].partitions):
            rest = tuple(replica for replica in p.replicas if replica != broker)
            assert not h.move(rest, name, number, keeps_defaults=True)
    h.drain_handovers()


def unregister(h, broker):
    h.commit(h.controller.unregister_broker(h.now, m.UnregisterBrokerRequest(broker)))


@pytest.fixture
def three(h):
    join(h, 2, 3)
    h.create("t", 3, -1)
    h.create(OFFSETS, 2, 3)
    h.create(TRANSACTIONS, 2, 3, min_insync_replicas="2")
    return h


def shapes(h):
    return {shape(h, name) for name in ("t", OFFSETS, TRANSACTIONS)}


def test_default_numbers_follow_a_drain_and_the_next_broker(three):
    drain(three, 1)
    take_over(three)
    settle(three)
    assert shapes(three) == {(2, 1)}
    join(three, 4)
    settle(three)
    assert shapes(three) == {(3, 2)}
    assert not three.controller.proposed.partitions_of(1)


def test_a_cordoned_broker_gets_no_replicas_until_it_is_restarted(three):
    drain(three, 1)
    three.create("new", 3, -1)
    three.create("pair", 3, 2)
    refusal = three.create("triple", 1, 3)
    assert "Broker 1 is being drained" in refusal.message
    settle(three)
    assert not three.controller.proposed.partitions_of(1)
    three.kill(1)
    join(three, 1)
    settle(three)
    assert (shape(three, "new"), shape(three, "pair")) == ((3, 2), (2, 1))


def test_only_an_operator_lowers_a_default_number(three):
    three.create("chosen", 1, 3)
    three.kill(3)
    three.configure("replica.replacement.timeout.ms", "1000")
    settle(three)
    assert shapes(three) == {(3, 2)}
    unregister(three, 3)
    settle(three)
    assert (shapes(three), shape(three, "chosen")) == ({(2, 1)}, (3, 2))


def test_a_spare_broker_takes_over_from_an_unregistered_one(three):
    join(three, 4)
    three.kill(3)
    unregister(three, 3)
    settle(three)
    assert shapes(three) == {(3, 2)}


def test_a_number_in_the_settings_is_chosen(three):
    assert sorted(shrinkable_topics(three.controller.proposed)) == [OFFSETS, TRANSACTIONS, "t"]
    settings = ("default.replication.factor", "3"), ("offsets.topic.replication.factor", "3")
    three.heartbeat(1, replication=settings)
    assert shrinkable_topics(three.controller.proposed) == [TRANSACTIONS]


def test_a_higher_default_leaves_existing_topics_alone(three):
    join(three, 4, settings=(("default.replication.factor", "4"),))
    settle(three)
    assert shape(three) == (3, 2)


@pytest.mark.parametrize("topic", ["t", TRANSACTIONS])
def test_a_chosen_minimum_stays_when_the_replicas_shrink(three, topic):
    three.configure("min.insync.replicas", "2", topic)
    drain(three, 1)
    assert shape(three, topic) == (2, 2)
    assert topic not in shrinkable_topics(three.controller.proposed)
    three.kill(2)
    unregister(three, 2)
    settle(three)
    assert shape(three, topic) == (2, 2), "acks=all must not be content with one copy"


def test_an_operator_can_choose_the_present_number(three):
    same = ReassignablePartition("t", 0, three.partition().replicas)
    for chooses in False, True:
        request = AlterReassignmentsRequest((same,), chooses_replicas=chooses)
        three.commit(three.controller.alter_reassignments(three.now, request))
        assert ("t" in shrinkable_topics(three.controller.proposed)) is not chooses


def test_an_outdated_plan_of_a_rebalance_chooses_no_number(three):
    assert not three.move(three.partition().replicas[:2], keeps_defaults=True)
    settle(three)
    assert shape(three) == (3, 2)


def test_the_minimum_falls_only_when_no_partition_can_spare_a_replica(three):
    topic_id = three.image.topics_by_name["t"].topic_id
    for number, minimum in enumerate((2, 2, 1)):
        assert not three.move(three.partition("t", number).replicas[:2], number=number)
        assert three.controller.proposed.policy(topic_id)[0] == minimum
