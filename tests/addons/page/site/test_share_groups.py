"""What the live page shows of share groups."""

from __future__ import annotations

import pytest

from pegel.admin.types import ConfigResourceType
from pegel_addons.page.site.answers import answers
from pegel_addons.page.site.arguments import ArgumentError, Arguments
from tests.addons.backups.cluster import new_cluster


async def test_jobs_and_the_start_offsets_of_a_share_group() -> None:
    async with new_cluster() as client:
        await client.create_topic("jobs", partitions=1)
        beginning = {"share.auto.offset.reset": "earliest"}
        await client.admin.alter_config(ConfigResourceType.GROUP, "workers", beginning)
        await client.send_many("jobs", [b"%d" % i for i in range(10)])
        about = {"group": "workers"}
        async with client.queue("jobs", group="workers") as queue:
            (await anext(queue)).reject()
            for _ in range(2):
                (await anext(queue)).accept()
            told = await answers()["groups"].answer(client, Arguments({}))
            assert told["groups"] == [
                {
                    "group": "workers",
                    "state": "Stable",
                    "type": "share",
                    "lag": 8,
                    "lag_is_partial": False,
                    "topics": ["jobs"],
                    "members": 1,
                }
            ]
            found = await answers()["group"].answer(client, Arguments(about))
            (partition,) = found["partitions"]  # type: ignore[misc]
            assert (partition["committed"], partition["lag"]) == (2, 8)
            assert (partition["in_progress"], partition["given_up"]) == (1, 0)
            assert (partition["redelivered"], partition["rejected"]) == (0, 1)
        for order in ({}, {"execute": True}):
            forget = Arguments({**about, "topic": "jobs", **order})
            with pytest.raises(ArgumentError, match="reset here, but not deleted"):
                await answers()["forget_topic"].answer(client, forget)
        reset = Arguments({**about, "to": "earliest", "execute": True})
        done = await answers()["reset"].answer(client, reset)
        assert done["offsets"] == [{"topic": "jobs", "partition": 0, "before": 3, "after": 0}]
        (lag,) = await client.admin.group_lag("workers")
        assert lag.records == 10
