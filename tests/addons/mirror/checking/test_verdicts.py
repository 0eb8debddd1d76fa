"""Nothing is called healthy, equal or switched unless both clusters confirm it."""

from __future__ import annotations

import asyncio
from dataclasses import replace

import pytest
from click.testing import CliRunner

import pegel
from pegel.batches import BatchFetcher
from pegel.runtime.clock import RealClock
from pegel_addons.mirror.cli import command
from pegel_addons.mirror.copying.groups import Accuracy, GroupTranslator
from pegel_addons.mirror.copying.session import Totals
from pegel_addons.mirror.progress import ledger, offset_map
from pegel_addons.mirror.progress.ledger import Owner, create_ledger
from pegel_addons.mirror.progress.source import Source, SourceTopic
from pegel_addons.mirror.progress.verdict import Finding, Kind, Seen, Verdict, assess
from pegel_addons.mirror.routing.routes import MirrorError, Route
from pegel_addons.mirror.running import metrics, service
from pegel_addons.mirror.running.metrics import readings
from pegel_addons.mirror.running.mirror import ReplacedError
from pegel_addons.mirror.running.reports import Progress, print_check, status_document
from tests.addons.mirror.sites import ROUTE, TIMEOUT, Sites, read, values, with_sites, write

TP, COPY = pegel.TopicPartition("t", 0), pegel.TopicPartition("a.t", 0)
MOVE = Route("a", "b", same_names=True)


async def alarms(sites: Sites, route: Route = ROUTE) -> str:
    return "\n".join((await sites.inspect(route).status()).alarms)


async def with_records(sites: Sites, topic: str = "t", count: int = 3) -> None:
    await sites.a.create_topic(topic, partitions=1)
    await write(sites.a, topic, range(count))


@pytest.mark.ci
@with_sites
async def test_a_copy_that_a_client_has_created_gets_the_settings(sites: Sites) -> None:
    await sites.a.create_topic("t", partitions=1, config={"cleanup.policy": "compact"})
    await sites.b.create_topic("a.t", partitions=1)
    await sites.copy()
    assert await sites.b.admin.topic_settings("cleanup.policy", ["a.t"]) == {"a.t": "compact"}
    await sites.b.admin.alter_config("topic", "a.t", {"cleanup.policy": None})
    assert "retains fewer records, with cleanup.policy=delete, the default of b" in await alarms(
        sites
    )
    await sites.b.admin.alter_config("topic", "a.t", {"cleanup.policy": "delete"})
    verdict = await sites.inspect().status()
    assert not verdict.alarms
    assert verdict.notes == [
        "t: the copy retains fewer records, with cleanup.policy=delete instead of compact"
    ]


@pytest.mark.ci
@with_sites
async def test_somebody_elses_topic_is_left_as_it_is(sites: Sites) -> None:
    await sites.a.create_topic("t", partitions=4, config={"retention.ms": 1000})
    await sites.b.create_topic("t", partitions=2)
    await write(sites.a, "t", [1])
    await write(sites.b, "t", [99], partition=1)
    before = await sites.b.admin.describe_config("topic", "t")
    async with sites.mirror(MOVE) as mirror:
        (topic,) = mirror.verdict().topics
    assert len(topic.problems) == 4
    assert "Deleting it there would lose those records" in topic.problems[0]
    assert len((await sites.b.admin.describe_topic("t")).partitions) == 2
    assert await sites.b.admin.describe_config("topic", "t") == before
    assert await values(sites.b, "t") == []


@pytest.mark.ci
@with_sites
async def test_records_that_are_deleted_while_their_topic_is_refused_are_a_loss(
    sites: Sites,
) -> None:
    await with_records(sites)
    await sites.a.admin.delete_records({pegel.TopicPartition("t", 0): 1})
    await sites.b.create_topic("a.t", partitions=1)
    await write(sites.b, "a.t", [99])
    async with sites.mirror(ROUTE) as mirror:
        assert mirror.verdict().topics[0].problems
    await sites.a.admin.delete_records({pegel.TopicPartition("t", 0): 2})
    await sites.b.delete_topic("a.t")
    await sites.copy()
    assert "t-0: offsets 1 to 1 were deleted in the source" in await alarms(sites)


@pytest.mark.ci
@with_sites
async def test_a_new_topic_owes_all_records_unless_the_route_asks_for_it_later(
    sites: Sites,
) -> None:
    narrow = replace(ROUTE, topics=("t*",))
    await with_records(sites)
    await sites.copy(narrow)
    for topic in ("t2", "other"):
        await with_records(sites, topic)
        await sites.a.admin.delete_records({pegel.TopicPartition(topic, 0): 2})
    assert (await alarms(sites)).splitlines() == [
        "other-0: it has no copy: restart the mirror, which was started with other topics or names",
        "t2-0: it has no copy yet",
    ]
    await sites.copy()
    verdict, _ = await sites.inspect().check(TIMEOUT, lambda size: None)
    (loss,) = verdict.differences
    assert "t2-0: offsets 0 to 1 were deleted in the source before they were copied" in loss


@pytest.mark.ci
@with_sites
async def test_copies_under_earlier_names_are_no_loss(sites: Sites) -> None:
    await with_records(sites)
    await sites.copy()
    mirror = await sites.copy(MOVE)
    assert not await alarms(sites, MOVE)
    assert not any(position.incident for position in mirror.ledger.positions.values())


@pytest.mark.ci
def test_copies_do_not_go_round_between_routes_with_and_without_prefixes() -> None:
    names = ["t", "b.t", "c.t", "__mirror.b.positions", "__mirror.c.positions"]
    assert MOVE.chosen_topics(names) == ["c.t", "t"]
    assert ROUTE.chosen_topics(["t", "a.t", "a.own", "__mirror.c.positions"]) == ["a.own", "t"]


@pytest.mark.ci
@with_sites
async def test_a_switch_says_what_it_compared_and_what_it_cannot_see(sites: Sites) -> None:
    route = replace(MOVE, topics=("t", "paymnets-*"))
    await with_records(sites)
    await with_records(sites, "payments-eu")
    await sites.copy(route)
    with pytest.raises(MirrorError, match=r"no topic of a matches paymnets-\*; --force"):
        await sites.switch(route)
    said = "\n".join(await sites.switch(route, force=True))
    for expected in (
        "copied: 3 records of 1 topic",
        "compared the ends of 1 partition",
        "found 0 groups in a, and moved 0",
        "make sure that all producers in a are stopped",
        "make sure that the user may see all groups",
        "not copied by this route: payments-eu",
    ):
        assert expected in said
    assert "fencing tokens" not in said
    async with sites.a.lock("ledger"):
        assert "fencing tokens" in "\n".join(await sites.switch(route, force=True))


@pytest.mark.ci
@with_sites
async def test_records_behind_an_open_transaction_count_as_lag(sites: Sites) -> None:
    await with_records(sites)
    async with sites.a.producer(transactional_id="slow") as producer:
        await producer.begin_transaction()
        await write(producer, "t", [3])
        await write(sites.a, "t", [4, 5])
        async with sites.mirror() as mirror:
            await sites.until(lambda: mirror.ledger.positions[COPY].offset == 3)
            assert (await sites.inspect().status()).topics[0].lag.records == 3
            with pytest.raises(MirrorError, match="3 offsets cannot be copied until an open"):
                await sites.switch(ROUTE, wait=0)
        await producer.abort_transaction()


@pytest.mark.ci
def test_an_unknown_lag_is_not_zero() -> None:
    source = Source({"t": SourceTopic("id", 1, {})}, frozenset({"t"}), frozenset())
    verdict = assess(ROUTE, Seen(0, source, Owner("process", "cluster", 0), {}, is_inside=True))
    assert status_document(ROUTE, verdict)["topics"][0]["lag_records"] is None
    assert Progress(ROUTE, Totals(), 0.0).line(verdict, 1.0) is None


@pytest.mark.ci
@with_sites
async def test_a_group_that_is_set_back_follows_or_is_reported(sites: Sites) -> None:
    route = replace(ROUTE, groups=("g",))
    await with_records(sites)

    async def is_at(offset: int) -> bool:
        found = await sites.b.admin.group_offsets("g", missing_ok=True)
        return COPY in found and found[COPY].offset == offset

    async with sites.mirror(route):
        for offset in (3, 2):
            await sites.a.admin.alter_group_offsets("g", {TP: offset})
            await sites.until(lambda: is_at(offset))  # noqa: B023 (it is awaited at once)
    await sites.a.admin.alter_group_offsets("g", {TP: 1})
    assert "g would skip records of t-0, because its offset is further ahead in b" in await alarms(
        sites, route
    )


@pytest.mark.ci
@with_sites
async def test_a_group_moves_against_the_direction_of_a_route(sites: Sites) -> None:
    await with_records(sites)
    await sites.copy()
    await sites.b.admin.alter_group_offsets("g", {COPY: 2})
    assert "moved g: 1 partition" in await sites.switch(replace(ROUTE.reversed(), groups=("g",)))
    assert (await sites.a.admin.group_offsets("g", missing_ok=True))[TP].offset == 2


@pytest.mark.ci
@with_sites
async def test_a_group_is_not_moved_without_its_offsets_in_a_third_sites_copy(sites: Sites) -> None:
    route = replace(ROUTE, groups=("g",))
    await with_records(sites)
    for client in (sites.a, sites.b):
        await create_ledger(client, Route("c", "a"), [])
        await client.create_topic("c.t", partitions=1)
    await sites.copy()
    await sites.a.admin.alter_group_offsets("g", {TP: 1, ("c.t", 0): 0})
    assert "g would read records of c.t-0 again" in await alarms(sites, route)
    with pytest.raises(MirrorError, match="a copy from a third site"):
        await sites.switch(route)
    assert not await sites.b.admin.group_offsets("g", missing_ok=True)
    assert "g got no offsets for c.t" in await sites.switch(route, force=True)


@pytest.mark.ci
@with_sites
async def test_a_search_in_the_offset_map_reads_a_few_blocks_whatever_its_age(sites: Sites) -> None:
    await with_records(sites)
    await sites.a.create_topic("busy", partitions=1)
    blocks, original = [], BatchFetcher.read

    def counting(fetcher, tp, *rest, **options):
        blocks.append(tp.topic)
        return original(fetcher, tp, *rest, **options)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(ledger, "_BLOCK", 8)
        patch.setattr(offset_map, "_REPEAT_AFTER", 8)
        async with sites.mirror() as mirror:
            for number in range(64):
                await write(sites.a, "busy", [number])
                await sites.until(lambda: mirror.totals.records == 4 + number)  # noqa: B023
        patch.setattr(BatchFetcher, "read", counting)
        groups = {str(offset): {TP: pegel.CommittedOffset(offset)} for offset in range(3)}
        found = await GroupTranslator(sites.a, sites.b, ROUTE).translate(groups)
    assert [to[TP] for to in found.values()] == [(COPY, n, Accuracy.EXACT) for n in range(3)]
    assert blocks.count(ROUTE.offsets_topic) <= 10  # of 19


@pytest.mark.ci
@with_sites
async def test_a_large_batch_is_split_while_the_link_is_not_known_to_be_fast(sites: Sites) -> None:
    await sites.a.create_topic("t", partitions=1)
    await sites.a.send_many("t", [b"%1000d" % number for number in range(300)])
    await sites.copy()
    sizes = [len(batch.data) async for batch in BatchFetcher(sites.b).read(COPY, 0, 300)]
    assert max(sizes) <= 64 << 10
    assert await values(sites.b, "a.t") == list(range(300))


@pytest.mark.ci
@with_sites
async def test_large_records_do_not_starve_another_topic(sites: Sites) -> None:
    await sites.a.create_topic("large", partitions=2)  # one of them stays idle
    await with_records(sites, "small", 1)
    for _ in range(4):
        await sites.a.send("large", bytes(100_000), partition=1)
    await sites.copy()
    entries = [record.key.split(b"/")[0] for record in await read(sites.b, ROUTE.offsets_topic)]
    assert entries.index(b"a.small") <= 1


@pytest.mark.ci
@with_sites
async def test_a_route_that_fails_does_not_end_the_others(sites: Sites) -> None:
    await with_records(sites)
    sites.addresses["same"] = sites.addresses["b"]
    good, bad = sites.new_mirror(), sites.new_mirror(Route("same", "b"))
    serving = asyncio.create_task(service.serve([bad, good], asyncio.Event(), RealClock()))
    await sites.copied()
    await write(sites.a, "t", [3])
    await sites.copied()
    assert [value for _, value in next(readings([bad, good]))[1]] == [0, 1]
    async with sites.mirror():
        await write(sites.a, "t", [4])
        with pytest.raises(ReplacedError):
            await serving


@pytest.mark.ci
@with_sites
async def test_one_expired_record_does_not_excuse_the_loss_of_others(sites: Sites) -> None:
    await sites.a.create_topic("t", partitions=1, config={"retention.ms": 3_600_000})
    await sites.a.send("t", b"0", timestamp=RealClock().wall_ms() - 7_200_000)
    await write(sites.a, "t", [1, 2])
    await sites.copy()
    await sites.b.admin.delete_records({COPY: 1})
    assert not await alarms(sites)
    await sites.b.admin.delete_records({COPY: 2})
    assert "the copy has deleted old records" in await alarms(sites)


@pytest.mark.ci
@with_sites
async def test_deleted_records_are_missed_although_the_offset_map_is_shorter(sites: Sites) -> None:
    await with_records(sites)
    await sites.copy()
    await sites.b.admin.delete_records({pegel.TopicPartition(ROUTE.offsets_topic, 0): 1})
    await write(sites.a, "t", [3, 4])
    await sites.copy()
    await sites.b.admin.delete_records({COPY: 5})
    assert "the copy has deleted old records" in await alarms(sites)


@with_sites
async def test_the_log_and_the_metrics_say_what_status_says_of_a_copy(sites: Sites) -> None:
    await sites.a.create_topic("t", partitions=1, config={"retention.ms": -1})
    await write(sites.a, "t", range(3))
    async with sites.mirror() as mirror:
        await sites.copied()
        await sites.b.admin.alter_config("topic", "a.t", {"retention.ms": None})
        await sites.b.admin.delete_records({COPY: 2})
        expected = (await sites.inspect().status()).alarms
        assert len(expected) == 2
        await sites.until(lambda: mirror.verdict().alarms == expected)
        assert dict(readings([mirror]))[metrics.alarms] == [(("a", "b"), 2)]
        assert "needs attention" in Progress(ROUTE, mirror.totals, 0.0).line(mirror.verdict(), 1.0)


@pytest.mark.ci
@with_sites
async def test_only_a_running_mirror_advises_deleting_a_copy_with_more_records(
    sites: Sites,
) -> None:
    await with_records(sites)
    await sites.copy()
    await write(sites.b, "a.t", [99])
    assert (await alarms(sites)).endswith("a running mirror can")
    async with sites.mirror():
        assert "To copy the topic again, delete a.t in b" in await alarms(sites)


@pytest.mark.ci
@pytest.mark.parametrize("are_all_lost", [False, True])
def test_without_positions_and_map_no_command_can_tell_and_the_remedy_works(are_all_lost) -> None:
    async def test(sites: Sites) -> None:
        async def said_by_all(seen) -> list[str]:
            with pytest.raises(MirrorError) as checking:
                await seen.check(0, lambda _: None)
            with pytest.raises(MirrorError) as switching:
                await sites.switch(ROUTE, wait=0, force=True)
            return [await alarms(sites), str(checking.value), str(switching.value)]

        await with_records(sites)
        key, earlier = ledger.position_record(COPY, (await sites.copy()).ledger.positions[COPY])
        await write(sites.a, "t", [3])
        await sites.copy()
        await sites.b.admin.delete_records({pegel.TopicPartition(ROUTE.offsets_topic, 0): -1})
        if are_all_lost:
            await sites.b.admin.delete_topic(ROUTE.positions_topic)
        else:
            await sites.b.send(ROUTE.positions_topic, earlier, key=key)
        for said in await said_by_all(sites.inspect()):
            assert "cannot tell" in said
            assert "not copied to the end" not in said
        async with sites.mirror():
            pass
        for said in await said_by_all(sites.inspect()):
            assert "cannot tell" in said
            assert "what others wrote" in said
            assert "offsets of groups" in said
        await sites.b.admin.delete_topic("a.t")
        for said in await said_by_all(sites.inspect()):  # nobody may delete the next copy too
            assert "what others wrote" not in said
        await sites.copy()
        assert await values(sites.b, "a.t") == [0, 1, 2, 3]
        assert not await alarms(sites)

    with_sites(test)()


@pytest.mark.ci
def test_check_does_not_call_different_what_it_could_not_compare(capsys) -> None:
    stopped = Verdict(None, [], [Finding(Kind.BROKEN, "t-0: it has no leader", "t")])
    assert not print_check(ROUTE, stopped, {})
    assert "a -> b: not confirmed; compared 0 records" in capsys.readouterr().out


@with_sites
async def test_swapped_or_equal_sites_are_named(sites: Sites) -> None:
    await with_records(sites)
    await sites.copy()
    assert "FROM and TO may be swapped" in await alarms(sites, ROUTE.reversed())
    words = ["status", *(f"{name}={sites.addresses['a']}" for name in "ab")]
    done = await asyncio.to_thread(CliRunner().invoke, command.mirror, words)
    assert (done.exit_code, done.output) == (1, "a -> b: a and b are the same cluster\n")
