"""Time passes only for the topics and groups of one test."""

import time
from types import SimpleNamespace

from pegel import TopicPartition
from pegel.testing.suite.state.retention import let_time_pass
from tests.tools.addons.backups.cluster import new_cluster

HOUR = 3600
NAMES = SimpleNamespace(is_own=lambda name: name.startswith("own-"))
TOPICS = {
    "of-another-test": {},
    "own-compacted": {"cleanup.policy": "compact"},
    "own-eternal": {"retention.ms": -1},
    "own-orders": {},
    "own-payments": {},
}


async def test_only_expired_records_and_groups_of_the_test_are_deleted():
    async def left():
        starts = await client.admin.list_offsets({TopicPartition(name, 0): -2 for name in TOPICS})
        groups = sorted(one.group for one in await client.admin.list_groups())
        return [starts[name, 0].offset for name in TOPICS], groups

    async with new_cluster(log_retention_hours=4, offsets_retention_minutes=300) as client:
        times = [int(time.time() - age) * 1000 for age in (2 * HOUR, 0)]
        for name, config in TOPICS.items():
            await client.create_topic(name, partitions=1, config=config)
            await client.send_many(name, [b"old", b"new"], keys=[b"a", b"b"], timestamps=times)
        for group in "other", "own-group":
            await client.admin.alter_group_offsets(group, {("own-orders", 0): 0})
        assert await let_time_pass(client, NAMES, HOUR) == (0, 0)
        assert await let_time_pass(client, NAMES, 3 * HOUR) == (2, 0)
        assert await left() == ([0, 0, 0, 1, 1], ["other", "own-group"])
        assert await let_time_pass(client, NAMES, 5 * HOUR) == (2, 1)
        assert await left() == ([0, 0, 0, 2, 2], ["other"])
        assert await let_time_pass(client, NAMES, 5 * HOUR) == (0, 0)
