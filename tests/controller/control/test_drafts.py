"""A plan that was made in steps is carried out only if what it rests on still holds."""

import pytest

from pegel.protocol.errors import ErrorCode
from pegel.runtime.scheduling.steps import at_once
from pegel_controller.metadata.image import RESOURCE_TOPIC
from pegel_controller.rpc import messages as m
from tests.controller.control.harness import Harness

REQUEST = m.CreateTopicsRequest((m.CreatableTopic("t", -1, 3),))


@pytest.fixture
def h():
    harness = Harness()
    harness.start(1, 2, 3)
    harness.create("other", min_insync_replicas="1")
    return harness


def create_after(h, event):
    """Return the drafted result and the real one."""
    draft = at_once(h.controller.draft_topics(REQUEST))
    event()
    done = h.commit(h.controller.create_topics(h.now, REQUEST, draft))
    return draft.plan[0][0], done.response.topics[0]


def test_a_change_of_a_partition_leaves_the_draft_valid(h):
    before = h.image
    drafted, created = create_after(h, lambda: h.move((3, 2), topic="other"))
    assert h.partition("other") != before.partition("other", 0)
    assert created == drafted


def test_a_topic_that_was_created_meanwhile_is_not_replaced(h):
    _, created = create_after(h, lambda: h.create("t", 2, 1))
    assert created.error == ErrorCode.TOPIC_ALREADY_EXISTS
    assert len(h.image.topics_by_name["t"].partitions) == 2


def test_a_broker_that_was_fenced_meanwhile_is_not_in_sync(h):
    create_after(h, lambda: h.kill(2))
    assert sorted(h.partition().isr) == [1, 3]


def test_a_setting_that_was_changed_meanwhile_applies(h):
    _, created = create_after(h, lambda: h.configure("min.insync.replicas", "3"))
    assert "min.insync.replicas" not in h.image.configs[RESOURCE_TOPIC, created.name], (
        "no override lowers the minimum"
    )
