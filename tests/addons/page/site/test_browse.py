"""Paging through a topic gives the records that ``pegel consume`` prints, each of them once."""

import json
import random
import time

import pytest

from dev.support.tiers import quick_first
from pegel_addons.page.site.arguments import Arguments
from pegel_addons.page.site.browse import records
from tests.tools.cli.harness import node_and_commands


async def pages(client, rng, **asked):
    """Read to the end, in pages of random sizes; return partition, offset and value of each."""
    found, cursor = [], ""
    while True:
        given = {"topic": "t", "cursor": cursor, "limit": rng.choice([1, 3, 7, 50, 200])} | asked
        page = await records(None, client, Arguments(given))
        assert len(page["records"]) <= given["limit"]
        found += [(r["partition"], r["offset"], r["value"]["text"]) for r in page["records"]]
        cursor = ",".join(f"{p}:{offset}" for p, offset in page["cursor"].items())
        if page["at_end"]:
            return found


async def write_at_random(client, rng, partitions):
    """Markers and aborted transactions leave gaps, some of them longer than a page."""
    now = int(time.time() * 1000)

    async def send(producer, count):
        await producer.send_many(
            "t",
            [b"%d" % rng.randrange(10**6) for _ in range(count)],
            partition=rng.randrange(partitions),
            timestamps=[now - rng.randrange(30_000) for _ in range(count)],
        )

    async with client.producer(transactional_id="writer") as producer:
        for _ in range(12):
            await send(client, rng.choice([1, 5, 40]))
            is_aborted = rng.random() < 0.5
            await producer.begin_transaction()
            for _ in range(rng.randint(1, 3)):
                await send(producer, rng.choice([1, 20, 450] if is_aborted else [1, 20]))
                await send(client, 1)
            await (producer.abort_transaction() if is_aborted else producer.commit_transaction())
    while (await records(None, client, Arguments({"topic": "t"})))["held_back"]:
        pass  # the last markers are on their way
    first = (await client.admin.describe_topic("t", offsets=True)).partitions[0]
    await client.admin.delete_records({("t", 0): rng.randint(0, first.end_offset)})


@pytest.mark.process
@pytest.mark.parametrize("seed", quick_first(range(8), 1))
async def test_pages_in_both_directions_have_what_a_consumer_gets(seed):
    rng = random.Random(seed)
    async with node_and_commands() as (client, run):
        partitions = [3, 1, 2, 25][seed % 4]
        await client.create_topic("t", partitions=partitions)
        await write_at_random(client, rng, partitions)
        printed = (await run("consume t --from-beginning --exit-at-end --json")).out.splitlines()
        consumed = sorted(
            (r["partition"], r["offset"], str(r["value"])) for r in map(json.loads, printed)
        )
        assert len(consumed) > 10
        for text in ("", "7"):
            wanted = [record for record in consumed if text in record[2]]
            oldest = await pages(client, rng, at="oldest", text=text)
            newest = await pages(client, rng, at="newest", text=text)
            # Sorting is stable, so this also checks the order within each partition.
            assert sorted(oldest, key=lambda record: record[0]) == wanted
            newest.reverse()
            assert sorted(newest, key=lambda record: record[0]) == wanted


async def test_a_quiet_partition_does_not_come_before_newer_records_of_a_busy_one():
    async with node_and_commands() as (client, _):
        await client.create_topic("t", partitions=10)
        now = int(time.time() * 1000)
        await client.send_many("t", [b"old"] * 30, partition=0, timestamps=[now - 1000] * 30)
        await client.send_many("t", [b"new"] * 100, partition=1, timestamps=[now] * 100)
        found = await pages(client, random.Random(0), at="newest", limit=50)
        assert [value for _, _, value in found] == ["new"] * 100 + ["old"] * 30
