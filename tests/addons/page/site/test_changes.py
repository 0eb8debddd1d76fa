"""The live page makes exactly the change that it has shown, and only with ``execute``."""

from types import SimpleNamespace
from unittest.mock import ANY, AsyncMock, call

import pytest

from pegel import CommittedOffset, TopicPartition
from pegel.admin.types import ConfigResourceType
from pegel.errors import PegelError
from pegel_addons.page.site import changes
from pegel_addons.page.site.arguments import ArgumentError, Arguments

TP = TopicPartition("t", 0)
TOPIC, BROKER = ConfigResourceType.TOPIC, ConfigResourceType.BROKER


async def shown_and_done(change, given):
    """Returns the values before and after of each line, and the calls that change something."""
    admin = AsyncMock()
    admin.describe_config.return_value = [SimpleNamespace(name="flush.ms", value="1")]
    admin.describe_topic.return_value.partitions = [
        SimpleNamespace(partition=number, leader=1, start_offset=start, end_offset=end)
        for number, (start, end) in enumerate([(2, 9), (0, 1), (4, 4)])
    ]
    if given.get("offline"):
        vars(admin.describe_topic.return_value.partitions[1]).update(
            leader=-1, start_offset=None, end_offset=None
        )
    admin.topic_settings.return_value = {"t": given.get("policy", "delete")}
    admin._offsets_if_any.return_value = dict.fromkeys(
        [TP, TopicPartition("other", 0)], CommittedOffset(5)
    )
    admin._lag_if_any.return_value = [SimpleNamespace(committed=offset) for offset in (5, 5, None)]
    result = await change(
        SimpleNamespace(admin=admin), Arguments({"topic": "t", "group": "g"} | given)
    )
    assert result["executed"] == ("execute" in given)
    done = []
    for made in admin.method_calls:
        assert made.kwargs.pop("timeout") == changes.TIMEOUT
        if not made.kwargs.pop("validate_only", False) and not made[0].startswith(
            ("describe", "_lag", "_offsets", "topic_settings")
        ):
            done.append(made)
    return [(before, after) for _, before, after in result["lines"]], done


@pytest.mark.parametrize(
    ("change", "given", "shown", "done"),
    [
        (
            changes.create_topic,
            {"partitions": 1, "settings": [["flush.ms", "2"]]},
            [(None, "t"), (None, "1"), (None, "default"), (None, "2")],
            call.create_topic("t", partitions=1, replication=-1, config={"flush.ms": "2"}),
        ),
        (
            changes.create_topic,
            {"replicas": 3, "settings": []},
            [(None, "t"), (None, "default"), (None, "3")],
            call.create_topic("t", partitions=-1, replication=3, config={}),
        ),
        (
            changes.alter_topic,
            {"name": "flush.ms", "value": "2"},
            [("1", "2")],
            call.alter_config(TOPIC, "t", {"flush.ms": "2"}),
        ),
        (
            changes.alter_broker,
            {"broker": 0, "name": "flush.ms", "value": None},
            [("1", "default")],
            call.alter_config(BROKER, "0", {"flush.ms": None}),
        ),
        (changes.grow_topic, {"partitions": 4}, [("3", "4"), ANY], call.grow_topic("t", 4)),
        (
            changes.empty_topic,
            {},
            [("8", "0")],
            call.delete_records({TP: 9, ("t", 1): 1, ("t", 2): 4}),
        ),
        (changes.delete_topic, {}, [("t", None), ("8", None)], call.delete_topic("t")),
        (
            changes.delete_topic,
            {"offline": True},
            [("t", None), ("7", None), ("1", None)],
            call.delete_topic("t"),
        ),
        (changes.delete_group, {}, [("g", None), ("2", None)], call.delete_group("g")),
        (changes.forget_topic, {}, [("5", None)], call.delete_group_offsets("g", [TP])),
    ],
)
async def test_a_change_is_shown_first(change, given, shown, done):
    assert await shown_and_done(change, given) == (shown, [])
    assert await shown_and_done(change, given | {"execute": True}) == (shown, [done])


@pytest.mark.parametrize(
    ("change", "given"),
    [
        (changes.create_topic, {"partitions": -2}),
        (changes.create_topic, {"partitions": 100_001}),
        (changes.create_topic, {"replicas": -2}),
        (changes.create_topic, {"replicas": 1001}),
        (changes.create_topic, {"settings": [["retention.ms", ""]]}),
        (changes.alter_topic, {"name": "typo", "value": "2"}),
        (changes.alter_broker, {"broker": -1, "name": "flush.ms", "value": "2"}),
        (changes.alter_broker, {"broker": 2**31, "name": "flush.ms", "value": "2"}),
        (changes.grow_topic, {"partitions": 3}),
        (changes.grow_topic, {"partitions": 100_001}),
        (changes.forget_topic, {"topic": "unread"}),
    ],
)
async def test_a_senseless_change_is_refused(change, given):
    with pytest.raises(ArgumentError):
        await shown_and_done(change, {"settings": []} | given)


@pytest.mark.parametrize(
    ("given", "why"),
    [
        ({"offline": True}, "t-1 has no leader"),
        ({"offline": True, "execute": True}, "t-1 has no leader"),
        ({"policy": "compact"}, "cleanup.policy=compact"),
    ],
)
async def test_records_are_deleted_only_if_all_of_them_can_be(given, why):
    with pytest.raises(PegelError, match=why):
        await shown_and_done(changes.empty_topic, given)
