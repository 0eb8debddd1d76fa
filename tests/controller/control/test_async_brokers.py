"""``async.brokers``: when it may be set, and how it changes placement and elections."""

from collections import Counter

import pytest

from pegel.monitoring.reasons import Reason
from pegel_controller.metadata.features import REPLICATION, level_of
from pegel_controller.metadata.image import RESOURCE_BROKER, RESOURCE_TOPIC
from pegel_controller.rpc import messages as m
from pegel_controller.rpc.feature_messages import FeatureUpdate, UpdateFeaturesRequest
from tests.controller.control.harness import Harness

NEW = ((REPLICATION, 1),)
KEY = "async.brokers"


def upgraded(*brokers, **more):
    h = Harness(**more)
    h.start(*brokers or (1, 2, 3), features=NEW)
    return h


def semi_synchronous():
    """The topic "t" is led by broker 1, and does not wait for broker 3."""
    h = upgraded()
    assert not h.create("t", async_brokers="3").error
    assert not h.move((1, 3, 2))
    h.elect_preferred()
    assert not h.alter((1, 2), async_replicas=(3,))
    return h


def refusal(h, key, value, name="", kind=None):
    kind = kind or (RESOURCE_TOPIC if name else RESOURCE_BROKER)
    resource = m.ConfigResource(kind, name, (m.ConfigOperation(key, 0, value),))
    result = h.commit(h.controller.alter_configs(h.now, m.AlterConfigsRequest((resource,))))
    return result.response.resources[0].message or ""


def test_it_is_refused_until_the_last_broker_is_upgraded():
    h = Harness()
    h.start(3)
    h.start(1, 2, features=NEW)
    h.create("t")
    assert REPLICATION in refusal(h, KEY, "3")
    assert REPLICATION in refusal(h, KEY, "3", "t")
    assert REPLICATION in h.create("new", async_brokers="3").message
    h.kill(3)
    h.start(3, features=NEW)
    assert not refusal(h, KEY, "3")


def test_it_is_refused_once_a_controller_has_been_rolled_back():
    h = upgraded()
    h.controller.brokers.controllers = {9: {}}
    h.commit(h.controller.settle_features())
    assert REPLICATION in refusal(h, KEY, "3")


def test_a_value_in_a_file_has_no_effect_beside_an_old_broker():
    h = Harness(static={KEY: "3"})
    h.start(1, 2, 3)
    h.create("t", 3)
    assert {p.leader for p in h.image.topics_by_name["t"].partitions} == {1, 2, 3}


def test_an_old_broker_joins_only_while_nothing_uses_it():
    h = semi_synchronous()
    assert REPLICATION in h.register(4).message
    lower = UpdateFeaturesRequest((FeatureUpdate(REPLICATION, 0, 2),))
    assert "topic t needs it" in h.controller.update_features(h.now, lower).response.message
    h.configure(KEY, "", "t")
    assert h.register(4).error  # The partition still has an asynchronous replica.
    h.alter((1, 2, 3))
    h.start(4)
    assert level_of(h.image, REPLICATION) <= 0


def test_whatever_could_leave_a_record_on_one_disk_is_refused():
    h = upgraded()
    assert "one disk" in h.create("both", async_brokers="3", min_insync_replicas="1").message
    h.create("one", min_insync_replicas="1")
    assert "one disk" in refusal(h, KEY, "3", "one")
    assert "raise it for one," in refusal(h, KEY, "3")
    h.configure(KEY, "", "one")
    h.configure(KEY, "3")
    h.create("t")
    assert "one disk" in refusal(h, "min.insync.replicas", "1", "t")
    assert "one disk" in h.create("late", min_insync_replicas="1").message
    assert not h.create("pair", factor=2, min_insync_replicas="1").error  # It waits for both.


def test_the_clusters_minimum_stays_while_a_topic_with_the_setting_inherits_it():
    h = upgraded()
    h.configure("min.insync.replicas", "2")
    assert not h.create("t", async_brokers="3").error
    assert "raise it for t," in refusal(h, "min.insync.replicas", "1")


def test_an_id_that_no_broker_has_is_refused():
    h = upgraded()
    assert "broker 33, but the brokers are 1, 2, 3" in refusal(h, KEY, "2, 33")
    assert "broker 4" in h.create("t", async_brokers="4").message


@pytest.mark.parametrize("value", ["far", "-1", "3,", "1.5"])
def test_only_ids_are_accepted(value):
    assert "ids of brokers" in refusal(upgraded(), KEY, value)


def test_it_cannot_differ_between_brokers():
    assert "not for one broker" in refusal(upgraded(), KEY, "3", "1", RESOURCE_BROKER)


def test_placement_gives_each_partition_a_near_leader_and_a_near_follower():
    h = upgraded(1, 2, 3, 4, 5)
    h.create("t", 30, async_brokers="4,5")
    partitions = h.image.topics_by_name["t"].partitions
    assert Counter(p.leader for p in partitions) == {1: 10, 2: 10, 3: 10}
    assert all(p.leader == p.replicas[0] for p in partitions)
    assert not any({4, 5} <= set(p.replicas) for p in partitions)
    assert {4, 5} <= {r for p in partitions for r in p.replicas}


def test_an_asynchronous_replica_is_not_elected():
    h = semi_synchronous()
    assert h.partition().reason == Reason.STEPPED_BACK
    h.kill(1)
    assert (h.partition().leader, h.partition().async_replicas) == (2, (3,))
    h.kill(2)
    assert (h.partition().leader, h.partition().async_replicas) == (-1, ())
    h.elect_uncleanly()
    assert h.partition().leader == 3


@pytest.mark.parametrize("failure", ["killed", "damaged"])
def test_a_replica_that_has_stepped_in_is_the_last_choice(failure):
    h = semi_synchronous()
    h.alter((1, 2, 3))
    assert h.partition().reason == Reason.STEPPED_IN
    if failure == "killed":
        h.kill(1)
    else:
        h.fail_logs(1, 0)
    assert h.partition().leader == 2


@pytest.mark.parametrize("failure", ["killed", "damaged"])
def test_a_failed_replica_no_longer_counts_as_keeping_up(failure):
    h = semi_synchronous()
    if failure == "killed":
        h.kill(3)
    else:
        h.fail_logs(3, 0)
    assert h.partition().keeping_up == (1, 2)
    h.alter((1, 2), async_replicas=(3,))
    assert h.partition().keeping_up == (1, 2)


def test_a_leader_that_is_named_hands_over_for_good():
    h = upgraded(static={"auto.leader.rebalance.enable": "false"})
    h.create("t", 3)
    h.configure(KEY, "3")
    h.let_pass(0.5, 1, 2, 3)
    h.drain_handovers()
    h.elect_preferred()
    partitions = h.image.topics_by_name["t"].partitions
    assert {p.leader for p in partitions} == {1, 2}
    assert Reason.LEADER_IS_ASYNC in {p.reason for p in partitions}
