"""Whether the mirror and backups tell the truth.

In simulated time, random ordinary things happen to both clusters, while the mirror runs or is dead.
After each, an ordinary consumer reads both sides. If they differ, `status`, `check` and `switch`
must say so; if they are equal, none may raise an alarm. A new backup must restore to exactly what
the source has, and say what it missed.

Meanwhile, groups read on and rewind in the source. If `status` calls them healthy or `switch` moves
them, none may skip a record in the destination; if none would, neither command may raise an alarm.
"""

from __future__ import annotations

import argparse
import asyncio
import logging
import sys
import tempfile
from collections import Counter
from collections.abc import Iterable, Mapping
from contextlib import closing
from dataclasses import replace
from random import Random

import pegel
from dev.campaigns.addons.mirror.events import EVENTS, Topic, read_topic
from dev.campaigns.addons.mirror.groups import PATTERN, Groups
from dev.campaigns.addons.mirror.simulated import INTERVAL, TOOLS_HOST, Site, World
from pegel_addons.backups.creating.create import create
from pegel_addons.backups.restoring.restore import restore
from pegel_addons.backups.storage.stores import DirectoryStore, Store
from pegel_addons.backups.upkeep.verify import verify
from pegel_addons.mirror.checking.inspection import Inspection
from pegel_addons.mirror.checking.switching import Switch
from pegel_addons.mirror.routing.routes import Route

# Simulated seconds in which a running mirror notices anything, and catches up.
_SETTLE = 16 * INTERVAL
_TIMEOUT = 10.0
_RESTORED = "restored"

Values = dict[int, list[bytes | None]]


async def _values(site: Site, topic: str) -> Values:
    found = await read_topic(site, topic)
    return {number: [r.value for r in some] for number, some in found.items() if some}


def _all(values: Mapping[int, Iterable[bytes | None]]) -> set[bytes | None]:
    return {value for some in values.values() for value in some}


async def _switch(seen: Inspection) -> str:
    """Why `switch` refuses; "" if it succeeds."""
    try:
        await Switch(seen, wait=0.5, quiet=0.1, force=False, say=lambda _: None).run()
    except pegel.PegelError as error:
        return str(error)
    return ""


class Campaign:
    """One seed. ``story`` says what has happened, and ``counts`` how often each outcome came."""

    def __init__(self, seed: int, store: Store) -> None:
        self._rng, self._store = Random(seed), store
        route = Route("a", "b", groups=(PATTERN,), same_names=self._rng.random() < 0.5)
        self.world = World(seed, route)
        self.story: list[str] = []
        self.counts: Counter[str] = Counter()
        self._topic = Topic(self.world, "t0", self._rng, self._on_copied)
        self._groups = Groups(self.world, self._topic, self._rng)
        self._backed_up: set[bytes | None] = set()

    async def run(self, rounds: int) -> None:
        """Raises AssertionError at the first untruth."""
        world, rng = self.world, self._rng
        await asyncio.gather(world.a.until_led(), world.b.until_led())
        for number in range(rounds):
            is_compacted = (world.seed + number) % 2 == 0
            self.counts["compacted topics" if is_compacted else "other topics"] += 1
            # A loss is reported for a day, so each round has a topic of its own.
            topic = self._topic = Topic(
                world, f"t{number}", rng, self._on_copied, is_compacted=is_compacted
            )
            self._groups = Groups(world, topic, rng)
            self._backed_up = set()
            await topic.create()
            await topic.let_copy()
            for _ in range(rng.randint(1, 3)):
                event, is_dead = rng.choice(EVENTS), rng.random() < 0.5
                self.story.append(f"{topic.name}: {event.__name__}, mirror dead: {is_dead}")
                world.kill_mirror() if is_dead else world.start_mirror()
                await asyncio.sleep(INTERVAL)
                await event(topic)
                for _ in range(rng.choice([0, 0, 1, 3])):
                    await topic.write()
                await self._groups.move(rewind=rng.random() < 0.5)
                if is_dead:
                    await self._judge_mirror(is_settled=False)
                world.start_mirror()
                is_equal = await self._judge_when_settled()
                await self._back_up()
                if "right" in event.__name__:
                    await topic.undo.aclose()
                    is_equal = await self._judge_when_settled()
                self.counts[f"{event.__name__}: {'equal' if is_equal else 'different'}"] += 1
            world.kill_mirror()
            await topic.copy_is_deleted()
            async with world.a.client() as client:
                await client.delete_topic(topic.name)

    async def _on_copied(self) -> None:
        """Groups read on, so that a cut takes some of their commits along; and a backup is made."""
        await self._groups.move()
        await asyncio.sleep(2 * INTERVAL)
        await self._back_up()

    async def _judge_when_settled(self) -> bool:
        await asyncio.sleep(_SETTLE)
        if self._topic.was_deleted:
            await asyncio.sleep(_TIMEOUT)  # a request for a deleted topic is retried for so long
            self._topic.was_deleted = False
        return await self._judge_mirror(is_settled=True)

    async def _judge_mirror(self, *, is_settled: bool) -> bool:
        """Compare the commands' answers with a consumer's; returns whether the sides are equal."""
        world, topic = self.world, self._topic
        ours, theirs = await _values(world.a, topic.name), await _values(world.b, topic.copy)
        gone_here, gone_there = topic.expired["a"], topic.expired["b"]
        is_equal = _all(ours) <= _all(theirs) and all(
            gone_here[n] + ours.get(n, []) == gone_there[n] + theirs.get(n, [])
            for n in {*ours, *theirs, *gone_here}
        )
        await self._judge_groups(is_equal=is_equal, is_settled=is_settled)
        alarms, is_behind = await self._ask_commands()
        self.story.append(f"  source {ours}\n  copy {theirs}\n  {alarms}")
        if not alarms["switch"]:
            await self._require_moved("switch")
        self.counts["verdicts on equal sides" if is_equal else "verdicts on different sides"] += 1
        if not is_settled:  # what is not copied yet is lag, and the mirror itself may be missed
            if not is_equal:
                assert alarms["status"] or is_behind, "status says nothing"
                assert alarms["check"], "check says nothing"
                assert alarms["switch"], "switch says nothing"
            return is_equal
        for command, said in alarms.items():
            assert bool(said) != is_equal, f"{command} is wrong: the sides are equal: {is_equal}"
        verdict = world.mirror and world.mirror.verdict()
        assert verdict is not None
        assert bool(verdict.differences) != is_equal, f"the log is wrong: {verdict.differences}"
        if "may repeat" not in alarms["status"]:
            copied = [value for some in theirs.values() for value in some if value != b"foreign"]
            assert len(copied) == len(set(copied)), "records are repeated"
        if not any(t.problems for t in verdict.topics):
            assert _all(ours) <= _all(theirs) | _all(gone_there), "the mirror has skipped records"
        return is_equal

    async def _judge_groups(self, *, is_equal: bool, is_settled: bool) -> None:
        """Judge `status --group` and `switch --group`, and set back groups that would skip."""
        world, rng = self.world, self._rng
        skipped, repeated = await self._groups.failover()
        async with world.a.client(TOOLS_HOST) as a, world.b.client(TOOLS_HOST) as b:
            seen = Inspection(world.route, a, b, world.clock)
            try:
                alarms = (await seen.status()).alarms
            except pegel.PegelError as error:
                alarms = [str(error)]
            self.story.append(f"  groups would skip {skipped} and repeat {repeated}: {alarms}")
            assert alarms or not skipped, "status is healthy, but a group would skip records"
            if is_settled:
                logged = world.mirror and world.mirror.verdict()
                assert logged is not None
                assert bool(logged.alarms) == bool(alarms), f"the log is wrong: {logged.alarms}"
                assert alarms or not repeated, "status is healthy, but a group would repeat records"
                assert skipped or not (is_equal and alarms), "a false alarm about groups"
            self.counts["groups that would skip" if skipped else "groups that would not skip"] += 1
            if rng.random() < 0.5:  # or else only the mirror has moved them before a whole switch
                if refusal := await _switch(seen):
                    assert skipped or not (is_equal and is_settled), f"a false refusal: {refusal}"
                else:
                    await self._require_moved("switch --group")
        if skipped and is_settled:
            if not await self._switch_all():
                await self._require_moved("switch")
            await self._groups.forget_in_destination()
            await asyncio.sleep(4 * INTERVAL)

    async def _require_moved(self, command: str) -> None:
        skipped, repeated = await self._groups.failover()
        assert not skipped, f"after {command}, groups skip {skipped}"
        assert not repeated, f"after {command}, groups repeat {repeated}"
        self.counts[f"groups that continued exactly after {command}"] += 1

    async def _switch_all(self) -> str:
        world = self.world
        async with world.a.client(TOOLS_HOST) as a, world.b.client(TOOLS_HOST) as b:
            return await _switch(Inspection(replace(world.route, groups=()), a, b, world.clock))

    async def _ask_commands(self) -> tuple[dict[str, str], bool]:
        """By command, why it fails; and whether `status` shows a lag."""
        world, is_behind = self.world, False
        async with world.a.client(TOOLS_HOST) as a, world.b.client(TOOLS_HOST) as b:
            seen = Inspection(replace(world.route, groups=()), a, b, world.clock)

            async def status() -> list[str]:
                nonlocal is_behind
                verdict = await seen.status()
                is_behind = any(t.lag is None or t.lag.records for t in verdict.topics)
                return verdict.alarms if world.mirror else verdict.differences

            async def check() -> list[str]:
                verdict, found = await seen.check(0.5, lambda _: None)
                return verdict.differences + [c.difference for c in found.values() if c.difference]

            alarms = {}
            for command in (status, check):
                try:
                    alarms[command.__name__] = "; ".join(await command())
                except pegel.PegelError as error:
                    alarms[command.__name__] = str(error)
        return alarms | {"switch": await self._switch_all()}, is_behind

    async def _back_up(self) -> None:
        """Make a backup, restore it in the other cluster, and compare that with the source."""
        world, topic = self.world, self._topic
        try:
            async with world.a.client(TOOLS_HOST) as client:
                done = await create(client, self._store, timeout=_TIMEOUT)
        except pegel.AuthorizationError:
            self.counts["backups that were refused"] += 1
            return
        if topic.name in done.hidden:
            self.counts["backups that said a topic is hidden"] += 1
            self._backed_up = set()
            return
        assert not verify(self._store).problems
        async with world.b.client() as client:
            names = {topic.name: _RESTORED}
            await restore(client, self._store, timeout=_TIMEOUT, only=names, rename=names)
            ours, restored = await _values(world.a, topic.name), await _values(world.b, _RESTORED)
            await client.delete_topic(_RESTORED)
        assert restored == ours, f"the backup has {restored} instead of {ours}"
        missed = _all(topic.expired["a"]) - self._backed_up
        assert bool(done.missed) == bool(missed), f"it missed {missed}, and says {done.missed}"
        is_compacted = topic.is_compacted and "compact" in done.again.get(topic.name, "")
        assert topic.is_replaced or is_compacted or not done.again, f"a false alarm: {done.again}"
        topic.is_replaced = False
        self._backed_up |= _all(ours) | missed
        self.counts["backups that began again" if done.again else "backups that continued"] += 1


def run_seed(seed: int, rounds: int) -> Counter[str]:
    """Raises AssertionError, with the story as its note."""
    with tempfile.TemporaryDirectory() as folder, closing(DirectoryStore(folder, create=True)) as s:
        campaign = Campaign(seed, s)
        try:
            campaign.world.run(campaign.run(rounds))
        except Exception as error:
            error.add_note("\n".join(campaign.story[-8:]))
            raise
    return campaign.counts


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1, help="the first one")
    parser.add_argument("--seeds", type=int, default=50)
    parser.add_argument("--rounds", type=int, default=3, help="each has one to three events")
    options = parser.parse_args()
    logging.disable(logging.CRITICAL)
    counts: Counter[str] = Counter()
    failed = []
    for seed in range(options.seed, options.seed + options.seeds):
        try:
            counts += run_seed(seed, options.rounds)
        except (AssertionError, TimeoutError, pegel.PegelError) as error:
            print(f"seed {seed}: {error!r}", *error.__notes__, sep="\n", flush=True)
            failed.append(seed)
    for what, count in sorted(counts.items()):
        print(f"{count:6}  {what}")
    print(f"seeds that failed: {failed}" if failed else f"{options.seeds} seeds passed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
