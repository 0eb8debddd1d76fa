"""A reader that starts at a time gets the records that arrive while that time is looked up."""

import asyncio

from dev.simulation.cluster.story import story


def write_after_the_first_search(told, monkeypatch):
    """Delay the result of the leader's first search by time, and write a record meanwhile."""
    replicas = told.cluster.nodes[told.leader].node.replicas
    list_offset, searches = type(replicas).list_offset, []

    async def delayed(search):
        result = await search
        assert result.offset == -1
        searches.append(result)
        await asyncio.sleep(1.0)
        return result

    def slow_list_offset(self, topic, partition, timestamp, **options):
        found = list_offset(self, topic, partition, timestamp, **options)
        return found if searches or timestamp < 0 else asyncio.ensure_future(delayed(found))

    async def write():
        while not searches:
            await asyncio.sleep(0.01)
        await writer.send_many("t", [b"meanwhile"], partition=0)

    monkeypatch.setattr(type(replicas), "list_offset", slow_list_offset)
    loop, writer, _ = told.cluster.client("writer")
    loop.start(write())


def test_a_consumer_that_seeks_to_a_time_skips_nothing(monkeypatch):
    async def read(client):
        async with client.consumer("t") as consumer:
            await consumer.seek_to_time(client._cluster.clock.wall_ms() - 3_600_000)
            return (await anext(consumer)).value

    with story() as told:
        write_after_the_first_search(told, monkeypatch)
        assert told.run(read(told.client)) == b"meanwhile"


def test_a_share_group_that_starts_by_duration_skips_nothing(monkeypatch):
    async def work(client):
        settings = {"share.auto.offset.reset": "by_duration:PT1H"}
        await client.admin.alter_config("group", "workers", settings)
        async with client.queue("t", group="workers") as queue:
            return (await anext(queue)).value

    with story() as told:
        write_after_the_first_search(told, monkeypatch)
        assert told.run(work(told.client)) == b"meanwhile"
