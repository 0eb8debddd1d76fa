"""Which offset a group gets in the destination, and how accurate that is, on fake sites."""

from dataclasses import replace

import pytest

from pegel import CommittedOffset, TopicPartition
from pegel_addons.mirror.copying.groups import Accuracy, GroupTranslator
from pegel_addons.mirror.progress.offset_map import Entry, Pair, Run
from pegel_addons.mirror.routing.routes import Route
from tests.addons.mirror.fake_site import COPY, ROUTE, TP

WITH_GROUPS = replace(ROUTE, groups=("g*",))
WELL, COPY_OF_WELL = TopicPartition("well", 0), TopicPartition("a.well", 0)


async def translated(source, destination, offset, tp=TP):
    translator = GroupTranslator(source, destination, destination.incoming)
    return (await translator.translate({"g": {tp: CommittedOffset(offset)}}))["g"].get(tp)


def moved(offset: int) -> CommittedOffset:
    return CommittedOffset(offset, -1, "note")


@pytest.mark.parametrize(("here", "there"), [(3, 0), (12, 2), (15, 5), (16, 5)])
async def test_a_group_continues_with_its_next_record(a, b, here, there):
    assert await translated(a, b, here) == (COPY, there, Accuracy.EXACT)
    assert await translated(b, a, there, COPY) == (TP, 10 + there, Accuracy.EXACT)


async def test_a_group_may_be_ahead_of_the_mirror(a, b):
    assert await translated(a, b, 17) == (COPY, 5, Accuracy.NOT_COPIED_YET)
    a.log(TP).append()
    assert await translated(a, b, 17) == (COPY, 5, Accuracy.NOT_COPIED_YET)
    assert await translated(a, b, 16) == (COPY, 5, Accuracy.EXACT)


async def test_an_offset_before_the_map_becomes_the_start_of_the_copy(a, b):
    b.entries[COPY], b.log(COPY).start = Entry(Pair(13, 3), [Run(13, 3, 2)]), 1
    assert await translated(a, b, 12) == (COPY, 1, Accuracy.NOT_IN_MAP)
    a.commit("g", TP, 12)
    offsets, (problem,) = await GroupTranslator(a, b, WITH_GROUPS).plan_takeover()
    assert offsets == {"g": {COPY: moved(1)}}
    assert {"g", "t-0"} <= set(problem.split())


@pytest.mark.parametrize("name", ["t", "a.t"])
async def test_the_map_does_not_hold_for_a_topic_that_was_created_again(a, b, name):
    (a.topics | b.topics)[name].topic_id = "later"
    assert await translated(a, b, 12) == (COPY, -1, Accuracy.NOT_COPIED_YET)
    assert await translated(a, b, 12, WELL) == (COPY_OF_WELL, 2, Accuracy.EXACT)


async def test_other_topics_are_left_out_unless_both_sites_have_them_from_a_third(a, b):
    for name in "other", "c.shared", "c.only-here", Route("c", "a").positions_topic:
        a.add(name)
    b.add("other")
    b.add("c.shared")
    for name in "other", "c.only-here", "t-deleted":
        assert await translated(a, b, 0, TopicPartition(name, 0)) is None
    shared = TopicPartition("c.shared", 0)
    assert await translated(a, b, 0, shared) == (shared, -1, Accuracy.THIRD_SITE)


@pytest.mark.parametrize(
    ("source_start", "copy_start", "accuracy"),
    [
        (10, 1, Accuracy.EXACT),
        (10, 2, Accuracy.DELETED),
        (12, 2, Accuracy.EXACT),
        (12, 3, Accuracy.DELETED),
        (15, 6, Accuracy.EXACT),
    ],
)
async def test_a_group_misses_what_only_the_copy_has_deleted(
    a, b, source_start, copy_start, accuracy
):
    a.log(TP).start, b.log(COPY).start = source_start, copy_start
    assert await translated(a, b, 11) == (COPY, 1, accuracy)


async def test_only_the_groups_of_the_route_follow(a, b):
    a.commit("g", TP, 10)
    a.commit("other", TP, 12)
    a.share_groups.append("g-share")
    translator = GroupTranslator(a, b, WITH_GROUPS)
    assert await translator.read_groups(("g*",)) == ({"g": a.groups["g"]}, "")
    assert await translator.plan_takeover() == ({"g": {COPY: moved(0)}}, [])
    offsets, problems = await GroupTranslator(a, b, replace(ROUTE, groups=("x",))).plan_takeover()
    assert (offsets, len(problems)) == ({}, 1)


async def test_an_offline_group_is_a_problem_and_the_others_still_follow(a, b):
    a.commit("g", TP, 10)
    a.commit("g-offline", TP, 12)
    a.offline_groups.append("g-offline")
    offsets, problems = await GroupTranslator(a, b, WITH_GROUPS).plan_takeover()
    assert (offsets, len(problems)) == ({"g": {COPY: moved(0)}}, 1)


async def test_only_an_offset_of_the_mirror_goes_back(a, b):
    translator = GroupTranslator(a, b, WITH_GROUPS)
    a.commit("g", TP, 13)
    b.commit("g", COPY, 3)
    assert await translator.plan_takeover() == ({}, [])
    a.commit("g", TP, 11)
    assert await translator.plan_takeover() == ({"g": {COPY: moved(1)}}, [])
    b.commit("g", COPY, 4)
    offsets, problems = await translator.plan_takeover()
    assert (offsets, len(problems)) == ({}, 1)
    b.members["g"].append("a consumer that has moved")
    assert await translator.plan_takeover() == ({}, [])


async def test_a_group_that_is_further_by_a_marker_skips_nothing(a, b):
    a.commit("g", TP, 15)
    b.commit("g", COPY, 6)
    assert await GroupTranslator(a, b, WITH_GROUPS).plan_takeover() == ({}, [])


async def test_a_group_does_not_follow_to_deleted_records(a, b):
    a.commit("g", TP, 11)
    a.commit("g", WELL, 11)
    b.log(COPY).start = 2
    translator = GroupTranslator(a, b, WITH_GROUPS)
    offsets, problems = await translator.plan_takeover()
    assert (offsets, len(problems)) == ({"g": {COPY_OF_WELL: moved(1)}}, 1)
    b.commit("g", COPY, 1)
    assert await translator.plan_takeover() == (offsets, problems)
    b.commit("g", COPY, 2)
    assert await translator.plan_takeover() == (offsets, [])
