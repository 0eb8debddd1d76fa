"""A switch commits offsets only when all its conditions hold, on fake sites."""

from __future__ import annotations

from dataclasses import dataclass, replace
from types import SimpleNamespace

import pytest

from pegel import CommittedOffset, TopicPartition
from pegel_addons.mirror.checking import switching
from pegel_addons.mirror.progress.offset_map import Entry, Pair, Run
from pegel_addons.mirror.progress.positions import Problem
from pegel_addons.mirror.progress.source import Source, SourceTopic
from pegel_addons.mirror.progress.verdict import Seen, assess
from pegel_addons.mirror.routing.routes import MirrorError, Route
from tests.addons.mirror.fake_site import COPY, ROUTE, TP, FakeSite

WAIT, QUIET = 0.05, 3
ONLY_G = replace(ROUTE, groups=("g",))
G_MOVED = {"g": {COPY: CommittedOffset(2, -1, "note")}}
H_MOVED = {"h": {TopicPartition("a.well", 0): CommittedOffset(4, -1, "note")}}


class FakeClock:
    """``events``: what happens during each of the next pauses."""

    def __init__(self) -> None:
        self.pauses: list[float] = []
        self.events = []

    def monotonic(self) -> float:
        return sum(self.pauses)

    async def sleep(self, seconds: float) -> None:
        self.pauses.append(seconds)
        assert self.monotonic() < 10 * QUIET
        if self.events:
            self.events.pop(0)()


@dataclass
class FakeInspection:
    route: Route
    source: FakeSite
    destination: FakeSite
    clock: FakeClock

    def _seen(self) -> Seen:
        listed, ledger = self.source.topics, self.destination.ledger
        topics = {
            name: SourceTopic(listed[name].topic_id, 1, {})
            for name in self.route.chosen_topics(listed)
        }
        return Seen(
            0, Source(topics, frozenset(listed), frozenset()), ledger.owner, ledger.positions
        )

    async def status(self):
        return assess(self.route, self._seen())

    async def ends(self):
        source = self._seen().source
        return source, await self.source.ends(source.partitions)

    async def wait_until_copied(self, source, ends, seconds):
        assert (source, ends, seconds) == (*await self.ends(), WAIT)
        return self._seen()


@pytest.fixture
def clock(monkeypatch) -> FakeClock:
    clock = FakeClock()
    monkeypatch.setattr(switching, "asyncio", SimpleNamespace(sleep=clock.sleep))
    return clock


@pytest.fixture
def said() -> list[str]:
    return []


@pytest.fixture
def switch(a, b, clock, said):
    """Returns whether the switch has succeeded; a refusal must change nothing."""
    a.commit("h", TopicPartition("well", 0), 14)
    a.commit("g", TP, 12)

    async def switch(route: Route, *, force: bool = False) -> bool:
        source, destination = (a, b) if route.source == "a" else (b, a)
        ours, theirs = set(source.groups), dict(destination.groups)
        seen = FakeInspection(route, source, destination, clock)
        clock.pauses.clear()
        try:
            await switching.Switch(seen, wait=WAIT, quiet=QUIET, force=force, say=said.append).run()
        except MirrorError:
            assert destination.groups == theirs
            return False
        assert set(source.groups) == ours
        return True

    return switch


async def test_only_the_named_groups_move(switch, b, clock):
    assert await switch(ONLY_G)
    assert (b.groups, clock.pauses) == (G_MOVED, [2 * QUIET])
    assert await switch(ROUTE)
    assert (b.groups, clock.pauses) == (G_MOVED | H_MOVED, [QUIET, 2 * QUIET])


async def test_a_group_moves_against_the_direction_of_the_route(switch, a, b):
    b.commit("g", COPY, 4)
    assert await switch(ONLY_G.reversed())
    assert a.groups["g"][TP].offset == 14


async def test_an_offline_group_stops_only_a_switch_that_may_include_it(switch, a, b):
    a.offline_groups.append("h")
    assert not await switch(ROUTE)
    assert not await switch(replace(ROUTE, groups=("*",)))
    assert not await switch(replace(ROUTE, groups=("g", "h")), force=True)
    assert await switch(ONLY_G)
    assert await switch(ROUTE, force=True)
    assert b.groups == G_MOVED


async def test_a_switch_waits_for_the_election_of_a_coordinator(switch, a, b, clock):
    a.offline_groups.append("h")
    clock.events.append(a.offline_groups.clear)
    assert await switch(replace(ROUTE, groups=("*",)))
    assert b.groups == G_MOVED | H_MOVED


async def test_a_mistyped_name_stops_the_switch(switch):
    assert not await switch(replace(ROUTE, groups=("g", "typo")), force=True)
    assert not await switch(replace(ROUTE, topics=("t", "typo")), force=True)
    assert not await switch(replace(ROUTE, topics=("t", "typo*")))
    assert await switch(replace(ROUTE, topics=("t", "typo*")), force=True)


@pytest.mark.parametrize("route", [ROUTE, ONLY_G])
async def test_a_loss_needs_force(switch, b, route):
    b.ledger.positions[COPY] = replace(b.ledger.positions[COPY], incident="records are gone")
    assert not await switch(route)
    assert await switch(route, force=True)


async def test_a_stopped_partition_holds_back_the_cluster_and_its_own_readers(switch, b):
    b.ledger.positions[COPY] = b.ledger.positions[COPY].stopped_by(Problem("stopped"))
    assert not await switch(ROUTE, force=True)
    assert not await switch(ONLY_G)
    assert await switch(replace(ROUTE, groups=("h",)))
    assert b.groups == H_MOVED
    assert await switch(ONLY_G, force=True)


@pytest.mark.parametrize("quiet_pauses", [0, 1])
async def test_a_producer_that_still_writes_stops_the_switch(switch, a, clock, quiet_pauses):
    clock.events = [lambda: None] * quiet_pauses + [a.log(TP).append]
    assert not await switch(ROUTE, force=True)


async def test_it_waits_for_the_consumers_on_both_sides(switch, a, b, clock):
    for site in a, b:
        site.members["g"].append("consumer")
        assert not await switch(ONLY_G, force=True)
        clock.events = [site.members.clear]
        assert await switch(ONLY_G)


async def test_a_commit_without_members_stops_the_switch(switch, a, clock):
    clock.events = [lambda: a.commit("g", TP, 13)]
    assert not await switch(ONLY_G, force=True)


@pytest.mark.parametrize(
    ("trouble", "offset"),
    [("not copied", 5), ("not in the map", 0), ("deleted", 2), ("further", 2)],
)
async def test_no_group_moves_without_force_unless_all_are_exact(switch, a, b, trouble, offset):
    match trouble:
        case "not copied":
            a.commit("g", TP, 17)
        case "not in the map":
            b.entries[COPY] = Entry(Pair(13, 3), [Run(13, 3, 2)])
        case "deleted":
            b.log(COPY).start = 3
        case "further":
            b.commit("g", COPY, 3)
    a.groups["g"] = a.groups["h"] | a.groups["g"]  # an exact partition comes first
    assert not await switch(ROUTE)
    assert await switch(ROUTE, force=True)
    assert b.groups["g"][COPY].offset == offset


async def test_what_stays_behind_is_named(switch, a, said):
    a.add("uncopied")
    a.add("__internal")
    a.commit("g", TopicPartition("also-read", 0), 0)
    a.share_groups.append("workers")
    a.topics["t"].settings["message.timestamp.type"] = "LogAppendTime"
    assert await switch(replace(ROUTE, topics=("t", "well")))
    words = set(" ".join(said).replace(",", "").split())
    assert {"10", "uncopied", "also-read", "workers", "a.t"} <= words
    assert words.isdisjoint({"__internal", "a.well", "None"})
