"""Config changes: each resource on its own, with the responses of Apache Kafka 4.3."""

from __future__ import annotations

import pytest

from pegel.protocol.errors import ErrorCode
from pegel_controller.config import GROUP_CONFIGS
from pegel_controller.config.group_keys import limits
from pegel_controller.metadata.records import ConfigRecord
from pegel_controller.metadata.replication_defaults import NOTES
from pegel_controller.rpc import messages as m
from tests.controller.control.harness import Harness

TOPIC, BROKER, LOGGER, METRICS, GROUP = 2, 4, 8, 16, 32
SET, DELETE, APPEND, SUBTRACT = range(4)
RETENTION = "retention.ms"
Operation = tuple[str, int, str | None]
Resource = tuple[int, str, list[Operation]]


def _one_broker() -> Harness:
    h = Harness()
    h.start(1)
    for name in ("t", "u"):
        assert not h.create(name, factor=1).error
    return h


def _alter(h: Harness, *resources: Resource, **more: bool) -> list[tuple[int, str]]:
    asked = tuple(
        m.ConfigResource(kind, name, tuple(m.ConfigOperation(*each) for each in operations))
        for kind, name, operations in resources
    )
    result = h.commit(h.controller.alter_configs(h.now, m.AlterConfigsRequest(asked, **more)))
    return [(r.error, r.message) for r in result.response.resources]


def _set(h: Harness, kind: int = TOPIC, name: str = "t") -> dict[str, str]:
    stored = h.controller.proposed.image.configs.get((kind, name), {})
    return {key: value for key, value in stored.items() if key not in NOTES}


@pytest.mark.parametrize(
    ("resource", "error", "why"),
    [
        ((TOPIC, "t", [("nope", SET, "1")]), 40, "Topics have no setting nope"),
        ((TOPIC, "t", [("replication.factor", SET, "3")]), 40, "give --replication to"),
        ((TOPIC, "t", [("num.partitions", SET, "3")]), 40, "give --partitions to"),
        ((TOPIC, "t", [("log.retention.ms", SET, "1")]), 40, "for a topic, use retention.ms"),
        ((TOPIC, "t", [("log.retention.hours", SET, "1")]), 40, "for a topic, use retention.ms"),
        ((TOPIC, "t", [("lo.retention.ms", SET, "1")]), 40, "did you mean retention.ms?"),
        ((TOPIC, "t", [("retention.ms ", SET, "1")]), 40, "Topics have no setting"),
        ((TOPIC, "t", [("nope", APPEND, "1")]), 40, "works only on lists"),
        ((TOPIC, "t", [(RETENTION, SUBTRACT, "1")]), 40, "works only on lists"),
        ((TOPIC, "t", [(RETENTION, SET, "1_000")]), 40, "a whole number in digits"),
        ((TOPIC, "t", [(RETENTION, SET, "week")]), 40, "in digits, without a unit"),
        ((TOPIC, "t", [(RETENTION, SET, str(2**63))]), 40, f"to {2**63 - 1}"),
        ((TOPIC, "t", [("retention.m", SET, "1")]), 40, "(did you mean retention.ms?)"),
        ((TOPIC, "t", [(RETENTION, SET, None)]), 42, "Give a value for"),
        ((TOPIC, "t", [("cleanup.policy", APPEND, None)]), 42, "Give a value for"),
        ((TOPIC, "t", [("cleanup.policy", APPEND, "")]), 40, "has an empty item"),
        ((TOPIC, "t", [(RETENTION, 9, "1")]), 42, "Unknown operation type 9"),
        ((TOPIC, "t", [(RETENTION, SET, "1"), (RETENTION, DELETE, None)]), 42, "a setting twice"),
        ((TOPIC, "t", [("remote.storage.enable", SET, "true")]), 40, "tiered storage"),
        ((TOPIC, "t", [("min.compaction.lag.ms", SET, "9"), ("max.compaction.lag.ms", SET, "5")]),
         40, "min.compaction.lag.ms is 9"),
        ((TOPIC, "missing", [(RETENTION, SET, "1")]), 3, "There is no topic"),
        ((TOPIC, "bad name", [(RETENTION, SET, "1")]), 17, "Choose another topic name"),
        ((TOPIC, "", [(RETENTION, SET, "1")]), 42, "Name a topic"),
        ((BROKER, "1", [("node.id", SET, "7")]), 42, "cannot change while a node runs"),
        ((BROKER, "1", [("log.retention.ms", SET, "x")]), 42, "a whole number in digits"),
        ((BROKER, "1", [("min.insync.replicas", DELETE, None)]), 40, "not for one broker"),
        ((BROKER, "1", [("cordoned.log.dirs", SET, "/a")]), 42, "one log directory"),
        ((BROKER, "1", [("listener.name.x.max.connections", SET, "5")]), 42, "between listeners"),
        ((BROKER, "1", [("listener.name.x.ssl.client.auth", SET, "no")]), 42, "one of required"),
        ((BROKER, "", [("listener.name.x.ssl.client.auth", SET, "none")]), 42, "give its id"),
        ((BROKER, "9", [("log.retention.ms", SET, "1")]), 42, "no broker with the id 9"),
        ((BROKER, "٣", [("log.retention.ms", SET, "1")]), 42, "a number"),
        ((GROUP, "g", [("consumer.session.timeout.ms", SET, "60001")]), 40,
         "less than or equal to group.consumer.max.session.timeout.ms (60000)"),
        ((GROUP, "g", [("consumer.session.timeout.ms", SET, "1")]), 40,
         "greater than or equal to group.consumer.min.session.timeout.ms (45000)"),
        ((GROUP, "g", [("share.nothing", SET, "1")]), 40, "Groups have no setting"),
        ((GROUP, "", [("consumer.session.timeout.ms", SET, "50000")]), 42, "Name a group"),
        ((METRICS, "m", [("interval.ms", SET, "5000")]), 42, "nothing to subscribe to"),
        ((77, "x", [(RETENTION, SET, "1")]), 42, "Unknown resource type 77"),
    ],
)  # fmt: skip
def test_an_error_rejects_only_its_resource(resource: Resource, error: int, why: str) -> None:
    h = _one_broker()
    found, good = _alter(h, resource, (TOPIC, "u", [(RETENTION, SET, "7")]))
    assert found[0] == error
    assert why in found[1]
    assert good == (0, "")
    assert _set(h, TOPIC, "u") == {RETENTION: "7"}
    assert _set(h) == {}


@pytest.mark.parametrize(
    ("resource", "stored"),
    [
        ((TOPIC, "t", [("nope", DELETE, None)]), {}),
        ((TOPIC, "t", [("nope", DELETE, "1")]), {}),
        ((TOPIC, "t", []), {}),
        ((TOPIC, "t", [("cleanup.policy", SET, "")]), {"cleanup.policy": ""}),
        ((TOPIC, "t", [("cleanup.policy", SUBTRACT, "nope")]), {"cleanup.policy": "delete"}),
        ((TOPIC, "t", [("cleanup.policy", APPEND, " compact,compact")]),
         {"cleanup.policy": "delete,compact"}),
        ((TOPIC, "t", [("remote.storage.enable", SET, "false"), ("local.retention.ms", SET, "-2")]),
         {"remote.storage.enable": "false", "local.retention.ms": "-2"}),
        ((BROKER, "1", [("num.io.threads", SET, "9"), ("a.plug-ins", SET, "x")]),
         {"num.io.threads": "9", "a.plug-ins": "x"}),
        ((BROKER, "1", [("node.id", DELETE, None)]), {}),
    ],
)  # fmt: skip
def test_valid_changes_are_accepted(resource: Resource, stored: dict[str, str]) -> None:
    h = _one_broker()
    assert _alter(h, resource) == [(0, "")]
    assert _set(h, *resource[:2]) == stored


@pytest.mark.parametrize("name", [name for name in GROUP_CONFIGS if limits(name)])
def test_limits_of_groups_are_those_of_the_properties_file(name: str) -> None:
    least, most = limits(name)
    kind = name.partition(".")[0]
    # A session has to be longer than the interval between heartbeats.
    static = {
        f"group.{kind}.session.timeout.ms": "80000",
        f"group.{kind}.heartbeat.interval.ms": "1",
    }
    h = Harness(static={**static, least: "70000", most: "70001"})

    def errors(value: str) -> int:
        ((error, _),) = _alter(h, (GROUP, "g", [(name, SET, value)]))
        return error

    assert [errors(value) for value in ("69999", "70002", "70000")] == [40, 40, 0]


def test_a_resource_listed_twice_is_not_changed() -> None:
    h = _one_broker()
    found = _alter(
        h,
        (TOPIC, "t", [(RETENTION, SET, "1")]),
        (TOPIC, "u", [(RETENTION, SET, "2")]),
        (TOPIC, "t", [("segment.ms", SET, "3")]),
    )
    assert [error for error, _ in found] == [42, 0, 42]
    assert (_set(h), _set(h, TOPIC, "u")) == ({}, {RETENTION: "2"})


def test_alter_configs_replaces_all_settings_with_the_same_checks() -> None:
    h = _one_broker()
    assert _alter(h, (TOPIC, "t", [(RETENTION, 0, "5"), ("segment.ms", 0, "6")]), full=True) == [
        (0, "")
    ]
    assert _alter(h, (TOPIC, "t", [(RETENTION, 0, None)]), full=True)[0][0] == 42
    assert _alter(h, (TOPIC, "t", [("nope", 0, "1")]), full=True)[0][0] == 40
    assert _alter(h, (TOPIC, "t", [(RETENTION, 0, "7")]), full=True, validate_only=True) == [
        (0, "")
    ]
    assert _set(h) == {RETENTION: "5", "segment.ms": "6"}
    assert _alter(h, (TOPIC, "t", []), full=True) == [(0, "")]
    assert _set(h) == {}


def test_existing_invalid_values_do_not_prevent_other_changes() -> None:
    h = _one_broker()
    h.controller.proposed.apply([ConfigRecord(TOPIC, "t", RETENTION, "1_000")])
    other = m.ConfigResource(TOPIC, "t", (m.ConfigOperation("segment.ms", SET, "5"),))
    answer = h.controller.alter_configs(h.now, m.AlterConfigsRequest((other,))).response
    assert answer.resources[0].error == 0  # type: ignore[union-attr]


def test_null_is_not_a_valid_setting_of_a_new_topic() -> None:
    h = _one_broker()
    topic = m.CreatableTopic("n", 1, 1, configs=((RETENTION, None),))
    request = m.CreateTopicsRequest((topic,))
    answer = h.commit(h.controller.create_topics(h.now, request)).response.topics[0]
    assert answer.error == ErrorCode.INVALID_CONFIG
