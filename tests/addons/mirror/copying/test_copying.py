"""Records, topics and settings arrive once, and what cannot arrive is reported."""

from __future__ import annotations

import asyncio
import itertools
from dataclasses import replace
from functools import partial
from typing import Any

import pytest

import pegel
from pegel.batches import BatchFetcher, BatchProducer, Cursor
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.record_batch import encode_batch
from pegel_addons.mirror.progress.comparing import Log, compare_keys, compare_records
from pegel_addons.mirror.progress.ledger import Owner, as_batches, owner_record
from pegel_addons.mirror.routing.routes import MirrorError, Route
from pegel_addons.mirror.running.metrics import readings
from pegel_addons.mirror.running.mirror import Mirror, ReplacedError
from pegel_addons.mirror.running.reports import Progress
from pegel_tools.copying.pace import Pace
from tests.addons.mirror.sites import (
    ROUTE,
    TIMEOUT,
    Sites,
    read,
    values,
    with_sites,
    write,
    write_transactions,
)

TP, COPY = pegel.TopicPartition("t", 0), pegel.TopicPartition("a.t", 0)


async def found_by_status(sites: Sites) -> str:
    return "\n".join((await sites.inspect().status()).alarms)


async def until_status_says(sites: Sites, text: str) -> None:
    async def says() -> bool:
        return text in await found_by_status(sites)

    await sites.until(says)


async def differences(sites: Sites) -> dict[str, str]:
    _, found = await sites.inspect().check(TIMEOUT, lambda size: None)
    return {str(tp): result.difference for tp, result in found.items() if result.difference}


def metric(mirror: Mirror, name: str) -> list[Any]:
    return [v for m, points in readings([mirror]) if m.name.endswith(name) for _, v in points]


@with_sites
async def test_committed_records_arrive_with_all_their_fields(sites: Sites) -> None:
    a, b = sites.a, sites.b
    await a.create_topic("t", partitions=2, config={"message.timestamp.type": "CreateTime"})
    await a.create_topic(
        "stamped", partitions=1, config={"message.timestamp.type": "LogAppendTime"}
    )
    await write_transactions(a, "t", range(9))
    await a.send("t", None, key=b"k", headers=[("h", b"1"), ("h", None)], partition=1, timestamp=7)
    async with a.producer(compression="zstd") as producer:
        await producer.send_many("t", [b"%d" % n**9 for n in range(5000)], partition=1)
    await a.send("stamped", b"1", timestamp=7)
    mirror = await sites.copy()
    for topic, partition in [("t", 0), ("t", 1), ("stamped", 0)]:
        ours, theirs = await read(a, topic, partition), await read(b, f"a.{topic}", partition)
        assert [replace(r, offset=0) for r in theirs] == [replace(r, offset=0) for r in ours]
    assert metric(mirror, "records_total") == [9 + 1 + 5000 + 1]
    assert await differences(sites) == {}


@pytest.mark.ci
@with_sites
async def test_each_record_arrives_once_whichever_request_or_response_is_lost(sites: Sites) -> None:
    await sites.a.create_topic("t", partitions=2)
    steps = (ApiKey.ADD_PARTITIONS_TO_TXN, ApiKey.PRODUCE, ApiKey.END_TXN)
    lose: list[Any] = []  # how many requests pass first, and whether the lost one has an effect

    def on_connect(site: str, client: pegel.AsyncClient) -> None:
        pool = client._cluster.pool
        pool.ask, pool.transfer = partial(asking, pool.ask), partial(asking, pool.transfer)

    async def asking(ask: Any, endpoint: Any, request: Any, *rest: Any, **options: Any) -> Any:
        if lose and request.api_key in steps:
            lose[0] -= 1
            if lose[0] < 0:
                _, arrives = lose.pop(0), lose.pop(0)
                if arrives:
                    await ask(endpoint, request, *rest, **options)
                raise pegel.PegelError("lost")
        return await ask(endpoint, request, *rest, **options)

    sites.on_connect = on_connect
    async with sites.mirror():
        cases = list(itertools.product(range(5), (False, True)))
        for number, case in enumerate(cases):
            lose[:] = case
            await asyncio.gather(*(write(sites.a, "t", [number], p) for p in (0, 1)))
            await sites.until(lambda: not lose)
            await sites.copied()
    for partition in (0, 1):
        assert await values(sites.b, "a.t", partition) == list(range(len(cases)))


@with_sites
async def test_a_resumed_mirror_repeats_no_record(sites: Sites) -> None:
    await sites.a.create_topic("t", partitions=2)
    await write(sites.a, "t", range(3), partition=1)
    for end in (3, 6):
        await write(sites.a, "t", range(end - 3, end))
        await sites.copy()
        assert await values(sites.b, "a.t") == list(range(end))
        assert await values(sites.b, "a.t", 1) == [0, 1, 2]


@with_sites
async def test_a_second_mirror_replaces_the_first(sites: Sites) -> None:
    await sites.a.create_topic("t", partitions=1)
    await write(sites.a, "t", range(5))
    first = asyncio.create_task(sites.new_mirror().run())
    await sites.copied()
    async with sites.mirror():
        written = 5
        while not first.done():
            await write(sites.a, "t", [written])
            written += 1
            await sites.copied()
    with pytest.raises(ReplacedError, match="another mirror has taken over"):
        await first
    assert await values(sites.b, "a.t") == list(range(written))


@with_sites
async def test_new_topics_partitions_and_changed_settings_follow(sites: Sites) -> None:
    a, b = sites.a, sites.b

    async def setting(key: str) -> str:
        return (await b.admin.topic_settings(key, ["a.t"]))["a.t"]

    async def has_new_setting() -> bool:
        return await setting("segment.ms") == "7000000"

    async with sites.mirror(Route("a", "b", topics=("t*",))):
        await a.create_topic("other", partitions=1)
        await a.create_topic("t", partitions=1, config={"retention.ms": 3_600_000})
        await sites.copied(Route("a", "b", topics=("t",)))
        assert await setting("retention.ms") == "3600000"
        await b.admin.alter_config("topic", "a.t", {"retention.ms": -1})
        await a.admin.grow_topic("t", 2)
        await a.admin.alter_config("topic", "t", {"segment.ms": 7_000_000})
        async with sites.connect("a") as fresh:
            await write(fresh, "t", [1], partition=1)
        await sites.copied(Route("a", "b", topics=("t",)))
        await sites.until(has_new_setting)
    assert await setting("retention.ms") == "-1"
    async with sites.connect("b") as fresh:
        assert await values(fresh, "a.t", 1) == [1]
    assert "a.other" not in [topic.name for topic in await b.admin.list_topics()]


@pytest.mark.ci
@with_sites
async def test_a_route_without_topics_is_not_called_up_to_date(sites: Sites) -> None:
    async with sites.mirror(replace(ROUTE, topics=("typo",))) as mirror:
        assert (
            Progress(ROUTE, mirror.totals, 0.0).line(mirror.verdict(), 1.0)
            == "a -> b: no topic matches yet"
        )


@pytest.mark.ci
@with_sites
async def test_a_mistyped_topic_beside_a_correct_one_is_named(sites: Sites) -> None:
    route, expected = replace(ROUTE, topics=("t", "typo")), "no topic of a matches typo"
    await sites.a.create_topic("t", partitions=1)
    async with sites.mirror(route) as mirror:
        assert mirror.verdict().alarms == [expected]
        seen = sites.inspect(route)
        assert (await seen.status()).alarms == [expected]
        for command in (seen.check(TIMEOUT, print), sites.switch(route)):
            with pytest.raises(MirrorError, match=expected):
                await command
        await sites.a.create_topic("typo", partitions=1)
        await sites.until(lambda: not mirror.verdict().alarms)


@pytest.mark.ci
def test_a_pattern_for_later_topics_or_for_the_opposite_route_is_no_mistake() -> None:
    route = replace(ROUTE, topics=("ours", "theirs", "later-*", "__consumer_offsets"))
    assert route.unmatched_topics(["ours", "b.theirs", "__consumer_offsets"]) == [
        "no topic of a matches __consumer_offsets"
    ]


@with_sites
async def test_both_ways_nothing_returns(sites: Sites) -> None:
    back = ROUTE.reversed()
    for client, numbers in ((sites.a, [1, 2]), (sites.b, [3])):
        await client.create_topic("t", partitions=1)
        await write(client, "t", numbers)
    for route in (ROUTE, back, ROUTE, back):
        await sites.copy(route)
    for client, other, numbers in ((sites.a, "b", [3]), (sites.b, "a", [1, 2])):
        names = [topic.name for topic in await client.admin.list_topics()]
        assert [name for name in names if name[0] != "_"] == [f"{other}.t", "t"]
        assert await values(client, f"{other}.t") == numbers


@pytest.mark.ci
@with_sites
async def test_deleted_records_and_a_recreated_topic_are_reported(sites: Sites) -> None:
    a = sites.a
    await a.create_topic("t", partitions=1)
    await write(a, "t", range(4))
    await a.admin.delete_records({TP: 1})  # inside a batch, and before the first copy
    await sites.copy()
    assert "deleted" not in await found_by_status(sites)
    await write(a, "t", range(4, 9))
    await a.admin.delete_records({TP: 6})
    mirror = await sites.copy()
    assert "t-0: offsets 4 to 5 were deleted in the source" in await found_by_status(sites)
    assert mirror.ledger.positions[COPY].incident
    with pytest.raises(MirrorError, match=r"offsets 4 to 5 were deleted .* --force accepts"):
        await sites.switch(ROUTE)
    assert "t-0: offsets 4 to 5 were deleted" in (await sites.switch(ROUTE, force=True))[0]
    await a.delete_topic("t")
    async with sites.mirror():
        await until_status_says(sites, "the source topic was deleted; records from offset 9")
    await a.create_topic("t", partitions=1)
    async with sites.connect("a") as sites.a:
        await write(sites.a, "t", range(20, 40))
        await sites.copy()
        assert "was deleted and created again" in await found_by_status(sites)
        assert await differences(sites) == {"t-0": "the copy has 6 records more"}
    assert await values(sites.b, "a.t") == [1, 2, 3, 6, 7, 8, *range(20, 40)]


@pytest.mark.ci
@with_sites
async def test_a_refused_record_stops_only_its_partition_until_it_is_accepted(sites: Sites) -> None:
    a, b = sites.a, sites.b
    await a.create_topic("t", partitions=2)
    await b.create_topic("a.t", partitions=2, config={"max.message.bytes": 10_000})
    for value in (b"1", b" " * 20_000 + b"2", b"3"):
        await a.send("t", value, partition=0)
    await write(a, "t", [4], partition=1)
    async with sites.mirror() as mirror:
        await sites.until(lambda: metric(mirror, "stopped_partitions") == [1])
        await sites.until(lambda: metric(mirror, "lag_records") == [2])
        await until_status_says(sites, "refuses the batch at offset 1 of the source")
        assert (await values(b, "a.t"), await values(b, "a.t", 1)) == ([1], [4])
        await b.admin.alter_config("topic", "a.t", {"max.message.bytes": 100_000})
        await sites.until(lambda: mirror.ledger.positions[COPY].offset == 3)
        assert not mirror.ledger.positions[COPY].problem
    assert await values(b, "a.t") == [1, 2, 3]


@pytest.mark.ci
@with_sites
async def test_a_copy_with_other_records_is_left_alone_until_it_is_deleted(sites: Sites) -> None:
    await sites.a.create_topic("t", partitions=1)
    await write(sites.a, "t", [1])
    async with sites.mirror() as mirror:
        await sites.copied()
        await write(sites.b, "a.t", [99])
        await write(sites.a, "t", [2])
        await sites.until(
            lambda: "that this route did not write" in mirror.ledger.positions[COPY].problem
        )
        assert await values(sites.b, "a.t") == [1, 99]
        await sites.b.delete_topic("a.t")
        await sites.until(lambda: mirror.ledger.positions[COPY].offset == 2)
    async with sites.connect("b") as fresh:
        assert await values(fresh, "a.t") == [1, 2]


@pytest.mark.ci
@with_sites
async def test_a_deleted_copy_of_an_idle_topic_is_noticed(sites: Sites) -> None:
    await sites.a.create_topic("t", partitions=1)
    await write(sites.a, "t", [1])
    async with sites.mirror() as mirror:
        await sites.copied()
        await sites.b.delete_topic("a.t")
        await sites.until(lambda: "the copy was deleted" in mirror.ledger.positions[COPY].incident)
        await sites.copied()
    async with sites.connect("b") as fresh:
        assert await values(fresh, "a.t") == [1]


@pytest.mark.ci
@with_sites
async def test_positions_of_a_deleted_copy_count_for_nothing(sites: Sites) -> None:
    await sites.a.create_topic("t", partitions=1)
    await write(sites.a, "t", [1])
    await sites.a.admin.alter_group_offsets("g", {TP: 1})
    await sites.copy()
    await sites.b.delete_topic("a.t")
    await sites.b.create_topic("a.t", partitions=1)
    assert "t-0: the copy was deleted" in await found_by_status(sites)
    with pytest.raises(MirrorError, match="not confirmed; t-0: the copy was deleted"):
        await sites.switch(ROUTE, wait=0)
    with pytest.raises(MirrorError, match="not copied yet"):
        await sites.switch(replace(ROUTE, groups=("g",)), wait=0)


@pytest.mark.ci
@with_sites
async def test_lost_positions_do_not_lead_to_a_second_copy(sites: Sites) -> None:
    await sites.a.create_topic("t", partitions=1)
    await write(sites.a, "t", [1])
    await sites.copy()
    await sites.b.admin.alter_config("topic", ROUTE.positions_topic, {"cleanup.policy": "delete"})
    with pytest.raises(MirrorError, match="retention could delete the positions"):
        await sites.new_mirror().run()
    await sites.b.delete_topic(ROUTE.positions_topic)
    async with sites.mirror() as mirror:
        assert mirror.ledger.positions[COPY].offset == 1
        await write(sites.a, "t", [2])
        await sites.copied()
    assert await values(sites.b, "a.t") == [1, 2]


@pytest.mark.ci
@with_sites
async def test_a_name_belongs_to_one_cluster(sites: Sites) -> None:
    await sites.a.create_topic("t", partitions=1)
    mirror = await sites.copy()
    with pytest.raises(MirrorError, match="give the source another name"):
        mirror._check_owner("another cluster")
    sites.addresses["a"] = sites.addresses["b"]
    with pytest.raises(MirrorError, match="a and b are the same cluster"):
        await sites.new_mirror().run()


@pytest.mark.ci
@with_sites
async def test_a_fetcher_notices_a_log_that_is_shorter_than_what_was_read(sites: Sites) -> None:
    await sites.a.create_topic("t", partitions=1)
    await write(sites.a, "t", range(3))
    fetcher = BatchFetcher(sites.a)
    end = (await fetcher.fetch({TP: Cursor(0)}, max_bytes=1000))[TP].next
    assert end.offset == 3
    for cursor in (Cursor(5), Cursor(5, end.epoch)):
        found = (await fetcher.fetch({TP: cursor}, max_bytes=1000))[TP]
        assert (found.is_truncated, found.next) == (True, Cursor(3))


@pytest.mark.ci
@with_sites
async def test_no_batch_follows_one_that_is_refused(sites: Sites) -> None:
    await sites.a.create_topic("t", partitions=1, config={"max.message.bytes": 1000})
    small, large = (encode_batch([value], timestamps=1) for value in (b"1", b"2" * 2000))
    producer = BatchProducer(sites.a, "id")
    await producer.start()
    for batches, offsets in (([large, small], []), ([small, small, large, small], [0, 1])):
        appended = (await producer.send({TP: batches}))[TP]
        assert appended.offsets == offsets
        assert isinstance(appended.refusal, pegel.RecordTooLargeError)
    await producer.commit()
    assert await values(sites.a, "t") == [1, 1]


@pytest.mark.ci
@with_sites
async def test_a_commit_whose_marker_is_late_is_not_forgotten(sites: Sites) -> None:
    """Otherwise, a mirror would take its predecessor for its successor, and end."""
    await sites.a.create_topic("t", partitions=1)
    ledger = (await sites.copy()).ledger
    producer = BatchProducer(sites.b, ROUTE.transactional_id)
    await producer.start()
    record = owner_record(Owner("next", "cluster", 1))
    sent = await producer.send({ledger.tp: as_batches([record], 1)})
    ledger.apply([record], sent[ledger.tp].offsets[0] + 1)
    await ledger.refresh(sites.b)
    assert ledger.owner.process == "next"


@pytest.mark.ci
@with_sites
async def test_a_rate_limit_counts_every_byte_and_keeps_transactions_small(sites: Sites) -> None:
    await sites.a.create_topic("t", partitions=1)
    for _ in range(6):
        await sites.a.send("t", bytes(9000))
    sizes: list[int] = []
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Pace, "pause", lambda pace, now, size: sizes.append(size) or 0.0)
        mirror = await sites.copy(replace(ROUTE, rate=20_000))
    assert sum(sizes) == mirror.totals.size > 6 * 9000
    assert max(sizes) <= 20_000


@pytest.mark.ci
@with_sites
async def test_a_check_allows_for_retention_and_compaction_but_for_nothing_else(
    sites: Sites,
) -> None:
    await sites.a.create_topic("t", partitions=6)
    logs = []
    for partition, text in enumerate(["a1 b2 a3", "b2 a3", "a1 b2 a4", "b2 a1 a3", "a3", "a3 b"]):
        keys = [word[:1].encode() for word in text.split()]
        contents = [word[1:].encode() or None for word in text.split()]
        await sites.a.send_many("t", contents, keys=keys, partition=partition, timestamps=1)
        tp = pegel.TopicPartition("t", partition)
        logs.append(Log(BatchFetcher(sites.a), tp, 0, len(keys), lambda size: None))
    whole, compacted, changed, reordered, without_b, b_deleted = logs
    assert await compare_records(whole, whole._replace(start=1)) == (2, "")
    assert await compare_records(whole._replace(start=2), reordered) == (1, "")
    assert await compare_records(whole, compacted) == (2, "the copy lacks 1 record")
    for other in (changed, reordered):
        assert await compare_records(whole, other) == (3, "the records differ")
    assert (
        await compare_keys(whole, compacted) == await compare_keys(b_deleted, without_b) == (2, "")
    )
    for other in (changed, without_b, b_deleted):
        assert await compare_keys(whole, other) == (2, "1 key with another last value")


@pytest.mark.ci
@with_sites
async def test_a_late_failure_of_the_watch_does_not_leave_a_copying_route_disconnected(sites):
    has_failed = asyncio.Event()
    may_fail = asyncio.Event()

    async def refuse():
        await may_fail.wait()
        has_failed.set()
        raise pegel.errors.ConnectionFailedError("refused")

    def on_connect(_site, client):
        is_watch = asyncio.current_task().get_coro().__name__ == "_watch_source"
        if is_watch and not has_failed.is_set():
            client.admin.describe_cluster = refuse

    sites.on_connect = on_connect
    async with sites.mirror() as mirror:
        may_fail.set()
        await has_failed.wait()
        await asyncio.sleep(0.1)
        assert mirror.is_connected
