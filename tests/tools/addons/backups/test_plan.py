"""A restore overwrites only what it was asked for, and refuses to destroy what a cluster has."""

from dataclasses import replace

import pytest

from pegel.types import TopicPartition
from pegel_tools.addons.backups.format import Extent, GroupOffset, Moment, TopicBackup, ValueBackup
from pegel_tools.addons.backups.plan import (
    CheckedPartition,
    CheckedTopic,
    ExistingGroup,
    ExistingTopic,
    Plan,
    Survey,
    obstacles,
    plan_restore,
)
from pegel_tools.copying.settings import FENCING_LOCK, RESTORE_LOCK, TopicSettings

OWN = {"cleanup.policy": "compact"}
INHERITED = {"retention.ms": "-1", "retention.bytes": "-1"}
ORDERS = TopicBackup("orders", "id", 1, 3, OWN, (Extent(0, 10),), INHERITED)
PARTITION = CheckedPartition(end=10, size=100)
CHECKED = CheckedTopic("orders", ORDERS, (PARTITION,))
IN_ORDERS, ELSEWHERE = GroupOffset("orders", 0, 5, ""), GroupOffset("other", 0, 7, "")
GROUPS = {"billing": (IN_ORDERS, ELSEWHERE), "shipping": (IN_ORDERS,), "bystander": (ELSEWHERE,)}
MOMENT = Moment(
    "cluster", 1, 1, 1, (ORDERS,), GROUPS, (), (), (), shared_state=(ValueBackup("key", "MQ=="),)
)

CLUSTER = Survey(brokers=3, same_offsets=True, can_fence=True)
EMPTY_TOPIC = ExistingTopic(replication=3, settings=TopicSettings({}, {}), ends=(0,))
IDLE_GROUP = ExistingGroup(0, is_share=False, placed=frozenset({TopicPartition("orders", 0)}))


def planned(survey: Survey, checked: CheckedTopic = CHECKED) -> Plan:
    return plan_restore(MOMENT, [checked], survey, {}, is_whole=True, now_ms=2)


def is_refused(survey: Survey, checked: CheckedTopic = CHECKED) -> bool:
    return any(obstacles(planned(survey, checked), survey))


def test_offsets_are_set_only_in_restored_topics():
    plan = planned(replace(CLUSTER, groups={"billing": IDLE_GROUP}))
    assert plan.groups == {"billing": (IN_ORDERS,), "shipping": (IN_ORDERS,)}


def test_a_copy_under_another_name_moves_no_group():
    assert planned(CLUSTER, CHECKED._replace(name="other")).groups == {}


def test_a_second_restore_keeps_the_settings_and_offsets_of_the_cluster():
    own = {"retention.ms": "5"}
    complete = ExistingTopic(replication=3, settings=TopicSettings(own, {}), ends=(10,))
    plan = planned(replace(CLUSTER, topics={"orders": complete}, groups={"billing": IDLE_GROUP}))
    (topic,) = plan.topics
    assert (topic.is_complete, topic.settings, topic.meanwhile) == (True, own, own)
    assert plan.groups == {"shipping": (IN_ORDERS,)}


def test_a_new_topic_keeps_its_former_retention_and_is_fenced_meanwhile():
    (topic,) = planned(replace(CLUSTER, defaults=INHERITED | {"retention.ms": "5"})).topics
    assert topic.settings == OWN | {"retention.ms": "-1"}
    assert topic.meanwhile == {**topic.settings, FENCING_LOCK: RESTORE_LOCK}


@pytest.mark.parametrize(
    ("field", "name", "harmless", "conflicting"),
    [
        ("topics", "orders", EMPTY_TOPIC, EMPTY_TOPIC._replace(ends=(0, 0))),
        ("topics", "orders", EMPTY_TOPIC, EMPTY_TOPIC._replace(replication=2)),
        ("groups", "billing", IDLE_GROUP, IDLE_GROUP._replace(members=1)),
        ("groups", "billing", IDLE_GROUP, IDLE_GROUP._replace(is_share=True)),
        ("values", "key", "MQ==", "Mg=="),
    ],
    ids=["more partitions", "fewer replicas", "members", "another type", "another value"],
)
def test_a_conflict_counts_only_in_what_is_restored(field, name, harmless, conflicting):
    assert is_refused(replace(CLUSTER, **{field: {name: conflicting}}))
    assert not is_refused(replace(CLUSTER, **{field: {name: harmless, "bystander": conflicting}}))


@pytest.mark.parametrize("finding", ["has_others", "has_deleted"])
def test_a_topic_with_other_contents_is_refused(finding):
    checked = CHECKED._replace(partitions=(PARTITION._replace(**{finding: True}),))
    assert is_refused(replace(CLUSTER, topics={"orders": EMPTY_TOPIC}), checked)
