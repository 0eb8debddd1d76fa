"""The list of groups is computed in the broker's event loop, and must not hold up other clients."""

from __future__ import annotations

from dev.support.calls import counting_turns
from pegel.runtime.scheduling import turns
from pegel.types import TopicPartition
from pegel_addons.page.site.answers import answers
from pegel_addons.page.site.arguments import Arguments
from pegel_broker.monitoring.metrics import group_lag
from pegel_tools.health.collecting import group_survey
from tests.addons.backups.cluster import new_cluster

GROUPS, PARTITIONS, RECORDS = 100, 20, 200


async def test_the_lags_of_many_groups_are_right_and_take_many_short_turns(monkeypatch):
    monkeypatch.setattr(turns, "ELEMENTS_PER_TURN", PARTITIONS)
    monkeypatch.setattr(group_survey, "_GROUPS_AT_ONCE", 2)
    monkeypatch.setattr(group_lag, "_SLICE", PARTITIONS)  # the broker's own work counts too
    async with new_cluster() as client:
        await client.create_topic("orders", partitions=PARTITIONS)
        partitions = [TopicPartition("orders", number) for number in range(PARTITIONS)]
        for tp in partitions:
            await client.send_many("orders", [b"x"] * RECORDS, partition=tp.partition)
        for offset in range(GROUPS):
            commits = dict.fromkeys(partitions, offset)
            await client.admin.alter_group_offsets(f"group-{offset:03}", commits)
        list_groups = answers()["groups"].answer
        await list_groups(client, Arguments({}))  # compiles the codecs
        with counting_turns() as calls:
            told = await list_groups(client, Arguments({}))
    assert told["unchecked"] == []
    lags = [group["lag"] for group in told["groups"]]
    assert lags == [(RECORDS - offset) * PARTITIONS for offset in range(GROUPS)]
    assert calls.most < calls.total / 20
