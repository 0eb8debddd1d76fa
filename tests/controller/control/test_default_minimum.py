"""min.insync.replicas of topics: their own, the cluster's, a broker's, or the default."""

from __future__ import annotations

import pytest

from pegel_controller.config.resolution import ConfigSource, describe_topic_config
from pegel_controller.control.configs import DELETE, SET
from pegel_controller.metadata.records import ConfigRecord
from pegel_controller.metadata.replication_defaults import MIN_ISR, MINIMUM_NOTE
from pegel_controller.rpc import messages as m
from tests.controller.control.harness import Harness


class _Configured(Harness):
    """Has the topics 1, 2 and 3, each with so many replicas."""

    def __init__(self, **settings: str) -> None:
        super().__init__(static={key.replace("_", "."): text for key, text in settings.items()})
        self.start(1, 2, 3)
        for factor in 1, 2, 3:
            self.create(str(factor), 1, factor)

    def minimums(self) -> list[int]:
        return [self.controller.proposed.policy(one)[0] for one in self.image.topics_by_id]

    def declare(self, minimum: str | None, *brokers: int) -> None:
        for broker in brokers or (1, 2, 3):
            self.heartbeat(broker, replication=((MIN_ISR, minimum),) if minimum else ())

    def change(
        self, kind: int, name: str, *operations: m.ConfigOperation, full: bool = False
    ) -> None:
        request = m.AlterConfigsRequest((m.ConfigResource(kind, name, operations),), full=full)
        assert (
            not self.commit(self.controller.alter_configs(self.now, request))
            .response.resources[0]
            .error
        )

    def forget_notes(self) -> None:
        """Make the topics what 0.8.0 has created."""
        for name in self.image.topics_by_name:
            for key in MIN_ISR, MINIMUM_NOTE:
                self.commit(self.controller.note(ConfigRecord(2, name, key, None)))


def test_three_replicas_need_two_unless_somebody_chooses() -> None:
    h = _Configured()
    h.create("own", 1, 3, min_insync_replicas="2")
    assert h.minimums() == [1, 1, 2, 2]
    sources = [describe_topic_config(h.image, name, {})[MIN_ISR].source for name in ("3", "own")]
    assert sources == [ConfigSource.DEFAULT_CONFIG, ConfigSource.DYNAMIC_TOPIC_CONFIG]
    for chosen in 3, 1:
        h.configure(MIN_ISR, str(chosen))
        assert h.minimums() == [chosen, chosen, chosen, 2]


@pytest.mark.parametrize("static", ["1", " 2 "])
def test_a_new_cluster_starts_with_the_configured_minimum(static: str) -> None:
    assert _Configured(min_insync_replicas=static).minimums() == [int(static)] * 3


def test_a_topic_that_loses_its_minimum_gets_the_default() -> None:
    h = _Configured()
    h.change(2, "3", m.ConfigOperation("retention.ms", SET, "5"), full=True)
    h.change(4, "", m.ConfigOperation(MIN_ISR, SET, "1"), full=True)  # it has to be repeated
    assert h.minimums()[2] == 2
    h.configure(MIN_ISR, "1", "3")
    assert h.minimums()[2] == 1
    h.change(2, "3", m.ConfigOperation(MIN_ISR, DELETE, None))
    assert h.minimums()[2] == 2


def test_the_default_follows_a_change_of_the_replicas() -> None:
    h = _Configured()
    assert not h.move(h.partition("3").replicas[:2], "3")
    assert not h.move(tuple(dict.fromkeys((h.partition("1").leader, 1, 2, 3))), "1")
    assert not h.alter((1, 2, 3), "1")
    assert h.minimums() == [2, 1, 1]


def test_the_highest_minimum_of_the_brokers_is_obeyed() -> None:
    h = _Configured()
    h.declare(None)
    h.declare("3", 2)
    h.declare("2", 1, 3)
    assert h.minimums() == [3, 3, 3]
    h.declare("2", 2)
    assert h.minimums() == [2, 2, 2]
    h.start(4)
    h.configure(MIN_ISR, "3")
    h.declare("1", 4)
    h.fail_over()
    h.declare("2")
    assert h.minimums() == [3, 3, 3], "neither a new broker nor a restart overrules the operator"


def test_a_higher_minimum_begins_a_new_partition_epoch() -> None:
    """Otherwise a leader that has the old minimum could shrink its ISR, and go on acknowledging."""
    h = _Configured()
    before = h.partition("2").partition_epoch
    h.declare("2", 1)
    assert h.partition("2").partition_epoch > before


@pytest.mark.parametrize("declared", [None, "2"])
def test_an_upgrade_leaves_the_minimum_of_existing_topics(declared: str | None) -> None:
    h = _Configured()
    h.forget_notes()
    h.declare(declared)
    h.create("new")
    assert h.minimums() == [1, 1, 1, 2]


def test_a_minimum_that_is_set_after_the_upgrade_applies_to_existing_topics() -> None:
    h = _Configured()
    h.forget_notes()
    h.declare(None)
    h.declare("2")
    assert h.minimums() == [2, 2, 2]
