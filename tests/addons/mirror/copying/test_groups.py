"""A group that changes clusters continues with its next record."""

from __future__ import annotations

from dataclasses import replace
from types import SimpleNamespace

import pytest

import pegel
from pegel_addons.mirror.checking import switching
from pegel_addons.mirror.copying.groups import Accuracy, GroupTranslator
from pegel_addons.mirror.routing.routes import MirrorError, Route
from tests.addons.mirror.sites import (
    ROUTE,
    Sites,
    read,
    values,
    with_sites,
    write,
    write_transactions,
)

TP = pegel.TopicPartition("t", 0)
MOVE = Route("a", "b", same_names=True)


async def require_exact(sites: Sites, route: Route, ours: str, theirs: str) -> None:
    """From every offset, a group has the same records ahead of it on both sides."""
    seen, tp = sites.inspect(route), pegel.TopicPartition(ours, 0)
    here, there = await read(seen.source, ours), await read(seen.destination, theirs)
    groups = {str(n): {tp: pegel.CommittedOffset(n)} for n in range(here[-1].offset + 2)}
    found = await GroupTranslator(seen.source, seen.destination, route).translate(groups)
    for offset, translated in found.items():
        to = translated[tp]
        assert (to.tp.topic, to.accuracy) == (theirs, Accuracy.EXACT)
        ahead = [record.value for record in here if record.offset >= int(offset)]
        assert [record.value for record in there if record.offset >= to.offset] == ahead


async def unread(client: pegel.AsyncClient, group: str, topic: str) -> list[int]:
    offsets = await client.admin.group_offsets(group, missing_ok=True)
    return await values(client, topic, start=offsets[pegel.TopicPartition(topic, 0)].offset)


@pytest.mark.ci
@with_sites
async def test_every_offset_is_translated_exactly_in_both_directions(sites: Sites) -> None:
    for topic in ("t", "noise"):
        await sites.a.create_topic(topic, partitions=1)
    async with sites.mirror():
        for start in range(0, 24, 6):
            await write_transactions(sites.a, "t", range(start, start + 4))
            await write(sites.a, "t", range(start + 4, start + 6))
            await write(sites.a, "noise", [0])
            await sites.copied()
    await require_exact(sites, ROUTE, "t", "a.t")
    await require_exact(sites, ROUTE.reversed(), "a.t", "t")


@with_sites
async def test_a_cluster_moves_there_and_back_and_there_with_a_lagging_group(sites: Sites) -> None:
    await sites.a.create_topic("t", partitions=1)
    await sites.a.admin.alter_group_offsets("g", {TP: pegel.CommittedOffset(4, -1, "note")})
    for number, route in enumerate([MOVE, MOVE.reversed(), MOVE]):
        seen = sites.inspect(route)
        await write_transactions(seen.source, "t", range(6 * number, 6 * number + 6))
        async with sites.mirror(route):
            assert "moved g: 1 partition" in await sites.switch(route)
        assert await values(seen.destination, "t") == list(range(6 * number + 6))
        assert await unread(seen.destination, "g", "t") == list(range(1, 6 * number + 6))
        await require_exact(sites, route, "t", "t")
    assert (await sites.b.admin.group_offsets("g", missing_ok=True))[TP].metadata == "note"


@pytest.mark.long
@with_sites
async def test_same_names_in_both_directions_do_not_make_records_go_round(sites: Sites) -> None:
    await sites.a.create_topic("t", partitions=1)
    await write(sites.a, "t", [1])
    async with sites.mirror(MOVE) as forth:
        await sites.copied(MOVE)
        await write(sites.b, "t", [2])
        async with sites.mirror(MOVE.reversed()):
            await sites.until(lambda: forth.ledger.positions[TP].offset > 1)
    assert await values(sites.a, "t") == await values(sites.b, "t") == [1, 2]


@with_sites
async def test_groups_follow_but_offsets_that_others_committed_never_go_back(sites: Sites) -> None:
    a, b, copy = sites.a, sites.b, pegel.TopicPartition("a.t", 0)
    await a.create_topic("t", partitions=1)
    await write_transactions(a, "t", range(6))
    await sites.copy()
    offset = (await read(a, "t"))[4].offset
    for group in ("g-1", "g-2", "other"):
        await a.admin.alter_group_offsets(group, {TP: offset})
    await b.admin.alter_group_offsets("g-1", {copy: (await read(b, "a.t"))[5].offset})
    async with sites.mirror(replace(ROUTE, groups=("g-*",))):
        await sites.until(lambda: b.admin.group_offsets("g-2", missing_ok=True))
    assert (await unread(b, "g-1", "a.t"), await unread(b, "g-2", "a.t")) == ([5], [4, 5])
    assert not await b.admin.group_offsets("other", missing_ok=True)
    with pytest.raises(MirrorError, match="its offset is already further ahead in b"):
        await sites.switch(replace(ROUTE, groups=("g-1",)))


@pytest.mark.ci
@with_sites
async def test_a_group_does_not_follow_to_records_that_the_copy_has_deleted(sites: Sites) -> None:
    a, b, copy = sites.a, sites.b, pegel.TopicPartition("a.t", 0)
    route = replace(ROUTE, groups=("g", "moved", "typo"))
    await a.create_topic("t", partitions=1)
    await write(a, "t", range(4))
    await sites.copy()
    await b.admin.delete_records({copy: 2})
    for group in ("g", "moved"):
        await a.admin.alter_group_offsets(group, {TP: 1})
    await b.admin.alter_group_offsets("moved", {copy: 3})
    typo = "no group typo in a has offsets in a mirrored topic"
    loss = "g would miss records of t-0, because b has deleted them"
    head = "t: the copy has deleted old records that the source still has (1 partition)"
    async with sites.mirror(route) as mirror:
        await sites.until(lambda: len(mirror.verdict().alarms) == 3)
        assert [line.partition(";")[0] for line in mirror.verdict().alarms] == [typo, loss, head]
        assert (await sites.inspect(route).status()).alarms == mirror.verdict().alarms
        assert not await b.admin.group_offsets("g", missing_ok=True)
        await a.admin.alter_group_offsets("g", {TP: 2})
        await sites.until(lambda: mirror.verdict().alarms == [typo, head])
        assert await unread(b, "g", "a.t") == [2, 3]
        await b.admin.delete_records({copy: 3})
        await sites.until(lambda: any(loss in line for line in mirror.verdict().alarms))


@pytest.mark.ci
@with_sites
async def test_a_switch_leaves_out_neither_a_group_nor_records(sites: Sites) -> None:
    await sites.a.create_topic("t", partitions=1)
    await write(sites.a, "t", range(3))
    await sites.copy()
    await sites.a.admin.alter_group_offsets("g", {TP: 1})
    with pytest.raises(MirrorError, match="no group typo in a"):
        await sites.switch(replace(ROUTE, groups=("g", "typo")))
    await sites.b.admin.delete_records({pegel.TopicPartition("a.t", 0): -1})
    with pytest.raises(MirrorError, match="the copy has deleted old records"):
        await sites.switch(ROUTE)
    await sites.b.admin.alter_config("topic", "a.t", {"retention.ms": 1000})  # so it is meant
    with pytest.raises(MirrorError, match="g would miss records of t-0"):
        await sites.switch(ROUTE)
    assert not await sites.b.admin.group_offsets("g", missing_ok=True)
    await sites.a.admin.delete_records({TP: 2})  # the group would continue at offset 2 there
    with pytest.raises(MirrorError, match="g would miss records of t-0"):
        await sites.switch(ROUTE)
    await sites.a.admin.alter_group_offsets("g", {TP: 3})
    assert "moved g: 1 partition" in await sites.switch(ROUTE)


@pytest.mark.ci
@with_sites
async def test_a_switch_refuses_what_would_not_be_exact(sites: Sites) -> None:
    a, b, route = sites.a, sites.b, replace(ROUTE, groups=("g",))
    await a.create_topic("t", partitions=1)
    await write(a, "t", range(3))
    await sites.copy()
    await write(a, "t", [3])
    async with a.consumer("t", group="g", offset_reset="earliest", commit="manual") as consumer:
        while not consumer.reached({TP: 4}):
            await consumer.next_batch(timeout=0.05)
        await consumer.commit()
        with pytest.raises(MirrorError, match="stop the consumers of g in a"):
            await sites.switch(route, wait=0)
    with pytest.raises(MirrorError, match="has read records that are not copied yet"):
        await sites.switch(route, wait=0)
    await a.admin.alter_group_offsets("g", {TP: 1})
    await b.admin.delete_records({pegel.TopicPartition(ROUTE.offsets_topic, 0): -1})
    with pytest.raises(MirrorError, match="older than the offset map"):
        await sites.switch(route)
    assert not await b.admin.group_offsets("g", missing_ok=True)
    await sites.switch(route, force=True)
    assert await unread(b, "g", "a.t") == [0, 1, 2]


@pytest.mark.ci
@with_sites
async def test_a_group_that_commits_without_members_is_not_moved(sites: Sites) -> None:
    await sites.a.create_topic("t", partitions=1)
    await write(sites.a, "t", range(3))
    await sites.copy()
    await sites.a.admin.alter_group_offsets("g", {TP: 1})
    seen = sites.inspect(replace(ROUTE, groups=("g",)))

    async def commit_meanwhile(_seconds: float) -> None:
        await sites.a.admin.alter_group_offsets("g", {TP: 2})

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(switching, "asyncio", SimpleNamespace(sleep=commit_meanwhile))
        with pytest.raises(MirrorError, match="consumers of g still commit"):
            await switching.Switch(seen, wait=60, quiet=3, force=False, say=print).run()
    assert not await sites.b.admin.group_offsets("g", missing_ok=True)
    assert "moved g: 1 partition" in await sites.switch(seen.route)
