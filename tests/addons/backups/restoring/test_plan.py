"""A restore overwrites only what it was asked for, and refuses to destroy what a cluster has."""

from dataclasses import replace

import pytest

from pegel.types import TopicPartition
from pegel_addons.backups.restoring.plan import (
    CheckedPartition,
    CheckedTopic,
    ExistingGroup,
    ExistingTopic,
    Plan,
    Survey,
    obstacles,
    plan_restore,
)
from pegel_addons.backups.storage.format import (
    Extent,
    GroupOffset,
    Moment,
    TopicBackup,
    ValueBackup,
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


@pytest.mark.parametrize(
    ("own", "asked", "is_named"),
    [
        ({"cleanup.policy": "delete"}, {}, True),
        ({"cleanup.policy": "delete"}, {"cleanup.policy": "delete"}, False),
        ({"cleanup.policy": "compact", "segment.ms": "5"}, {}, False),
    ],
)
def test_a_setting_that_an_empty_topic_loses_is_named(own, asked, is_named):
    empty = EMPTY_TOPIC._replace(settings=TopicSettings(own, {}))
    survey = replace(CLUSTER, topics={"orders": empty})
    notes = plan_restore(MOMENT, [CHECKED], survey, asked, is_whole=True, now_ms=2).notes
    assert ["cleanup.policy=delete of orders" in note for note in notes] == [True] * is_named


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


@pytest.mark.parametrize(
    ("asked", "keeps_all"),
    [
        ({"retention.bytes": "100", "retention.ms": "30"}, True),
        ({"retention.bytes": "99"}, False),
        ({"retention.ms": "29"}, False),
        ({"retention.ms": "29", "cleanup.policy": "compact"}, True),
        ({"retention.ms": None, "retention.bytes": None}, True),
    ],
)
def test_retention_that_will_delete_restored_records_is_noted(asked, keeps_all):
    checked = CHECKED._replace(partitions=(PARTITION._replace(oldest_ms=20), PARTITION))
    asked = {"cleanup.policy": None} | asked
    plan = plan_restore(MOMENT, [checked], CLUSTER, asked, is_whole=True, now_ms=50)
    assert (plan.topics[0].keeps_all, plan.topics[0].size) == (keeps_all, 200)
    assert ["orders" in note for note in plan.notes] == ([] if keeps_all else [True])


def test_what_a_restore_cannot_bring_back_is_noted():
    behind = replace(MOMENT, behind=(("orders", 0, 1), ("other", 0, 1)))
    for plan in (
        planned(replace(CLUSTER, brokers=2)),
        planned(replace(CLUSTER, topics={"orders": EMPTY_TOPIC._replace(ends=(10,))})),
        planned(CLUSTER, CHECKED._replace(topic=replace(ORDERS, inherited={}))),
        planned(CLUSTER, CHECKED._replace(partitions=(PARTITION._replace(has_deleted=True),))),
        plan_restore(behind, [CHECKED], CLUSTER, {}, is_whole=True, now_ms=2),
    ):
        assert ["orders" in note for note in plan.notes] == [True]


def test_settings_are_adapted_to_a_smaller_cluster_of_apache_kafka():
    own = {
        "min.insync.replicas": "3",
        FENCING_LOCK: "job",
        "message.timestamp.type": "LogAppendTime",
    }
    kafka = Survey(brokers=2, same_offsets=False, can_fence=False, defaults=INHERITED)
    (topic,) = planned(kafka, CHECKED._replace(topic=replace(ORDERS, settings=own))).topics
    assert (topic.replication, topic.is_complete) == (2, False)
    assert topic.settings == {"min.insync.replicas": "2", "message.timestamp.type": "LogAppendTime"}
    assert topic.meanwhile == topic.settings | {"message.timestamp.type": "CreateTime"}


def test_a_topic_is_unfinished_as_long_as_it_is_fenced():
    fenced = ExistingTopic(3, TopicSettings({FENCING_LOCK: RESTORE_LOCK}, INHERITED), ends=(10,))
    plan = planned(replace(CLUSTER, topics={"orders": fenced}, groups={"billing": IDLE_GROUP}))
    assert (plan.topics[0].settings, plan.groups["billing"]) == (OWN, (IN_ORDERS,))


def test_an_empty_topic_is_not_fenced_and_keeps_its_offsets():
    empty = CHECKED._replace(partitions=(CheckedPartition(end=0, size=0),))
    plan = planned(replace(CLUSTER, defaults=INHERITED, groups={"billing": IDLE_GROUP}), empty)
    assert (plan.topics[0].meanwhile, list(plan.groups)) == (OWN, ["shipping"])
    assert planned(CLUSTER, CHECKED._replace(partitions=())).groups == {}


@pytest.mark.parametrize(
    ("settings", "asked", "is_undone"),
    [
        ({"retention.ms": "19"}, {}, True),
        ({"retention.ms": "19"}, {"retention.ms": "-1"}, False),
        ({"retention.ms": "19"}, {"retention.ms": "19"}, False),
        ({"retention.ms": "19"}, {"cleanup.policy": "compact"}, False),
        ({"retention.ms": "20"}, {}, False),
        ({"retention.bytes": "50", "segment.bytes": "49"}, {"retention.ms": "-1"}, True),
        ({"retention.bytes": "50", "segment.bytes": "50"}, {}, False),
    ],
)
def test_a_restore_that_retention_would_undo_is_refused(settings, asked, is_undone):
    partition = PARTITION._replace(oldest_ms=1, first_tenth_ms=80)
    checked = CheckedTopic("orders", replace(ORDERS, settings=settings), (partition,))
    plan = plan_restore(MOMENT, [checked], CLUSTER, asked, is_whole=True, now_ms=100)
    reasons = list(obstacles(plan, CLUSTER))
    assert [f"--set {next(iter(settings))}=-1" in text for text in reasons] == [True] * is_undone
